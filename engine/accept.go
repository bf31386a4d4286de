package engine

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/transport"
)

// youngDelay is the longest delay of a first attempt for which the delivery stays in memory.
const youngDelay = 2 * time.Second

// Send creates a delivery from s and returns when it is durable.
//
// A refused send returns a [*RateLimitedError], [*AddressBlockedError], [*DomainNotVerifiedError]
// or [ErrSuspended]; [ErrUnauthorized] if the account was just deleted; [ErrTooMany] if the
// account cannot store settings for another flow; [ErrTooLarge] if the send exceeds the log's
// limit; or an [*UpgradeError] if a node of the cluster cannot read Policy.RetryOn.
// [ErrOverloaded] means that it was not tried, and [ErrUnknown] that it may or may not have been
// accepted.
func (e *Engine) Send(ctx context.Context, a AccountID, s *Send) (Receipt, error) {
	term := e.term.Load() // first, so that all checks belong to this term
	if err := e.Ready(); err != nil {
		e.metrics.countOverload(err)
		return Receipt{}, err
	}
	if err := e.admit(a); err != nil {
		return Receipt{}, err
	}
	now := e.opts.Now()
	if wait := e.limiter.take(a, now); wait > 0 {
		e.metrics.refused(refusedRate)
		return Receipt{}, &RateLimitedError{RetryAfter: wait}
	}
	waited, err := e.checkTarget(ctx, a, &s.Target)
	if err != nil {
		e.metrics.refused(refusedTarget)
		return Receipt{}, err
	}
	// The gate comes after the target check, whose DNS lookup may take seconds.
	permit, err := e.gate.enter(ctx, a, unitsOf(1, len(s.Body)))
	if err != nil {
		e.metrics.countOverload(err)
		return Receipt{}, err
	}
	defer e.gate.leave(permit)
	if waited || permit.waited {
		now = e.opts.Now()
	}
	if err := e.limitFlow(ctx, a, s, now); err != nil {
		e.metrics.countOverload(err)
		return Receipt{}, err
	}
	var r Receipt
	if s.IdempotencyKey == "" {
		r, err = e.accept(a, s, nil, now, term)
	} else {
		r, err = e.acceptOnce(ctx, a, s, now, term)
	}
	e.metrics.countOverload(err)
	return r, err
}

// CheckLoad returns [ErrOverloaded] if too many sends wait for the account to add one.
// A caller can use it to refuse a request before it spends time on decoding it.
func (e *Engine) CheckLoad(a AccountID) error {
	err := e.gate.refusal(a)
	if err != nil {
		e.metrics.countOverload(err)
	}
	return err
}

// admit returns an error if the account is deleted or suspended.
func (e *Engine) admit(a AccountID) error {
	owner, ok := e.state().Directory().Account(a)
	if !ok {
		return ErrUnauthorized // deleted since authentication
	}
	if owner.Suspended {
		e.metrics.refused(refusedSuspended)
		return ErrSuspended
	}
	return nil
}

// ratePerMinute returns an account's rate limit. Zero or less means no limit.
func (e *Engine) ratePerMinute(a AccountID) int {
	if owner, ok := e.state().Directory().Account(a); ok && owner.RatePerMinute != 0 {
		return owner.RatePerMinute
	}
	return e.opts.RatePerMinute
}

// checkTarget checks that the account may send to the target and that its address is allowed. It
// reports whether it waited for a DNS lookup.
//
// An IP literal is checked first, since no domain could cover it. A name is resolved only after it
// is known to belong to the account. A name that does not resolve is accepted: DNS failures are
// often temporary, and the attempt reports those that are not.
func (e *Engine) checkTarget(ctx context.Context, a AccountID, t *Target) (waited bool, err error) {
	_, isLiteral := transport.ParseLiteral(t.Host)
	if isLiteral {
		if waited, err := e.checkAddress(ctx, a, t); err != nil {
			return waited, err
		}
	}
	if !e.covers(a, t.Host) {
		return false, &DomainNotVerifiedError{Host: t.Host}
	}
	if isLiteral {
		return false, nil
	}
	return e.checkAddress(ctx, a, t)
}

func (e *Engine) checkAddress(ctx context.Context, a AccountID, t *Target) (waited bool, err error) {
	known, err := e.opts.Transport.CheckKnown(t.Host, t.Port)
	if !known {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, checkWait)
		defer cancel()
		if !e.lookups.begin(ctx, a) {
			return true, nil
		}
		defer e.lookups.end(a)
		err = e.opts.Transport.CheckHost(ctx, t.Host, t.Port)
	}
	if blocked, ok := errors.AsType[*transport.BlockedError](err); ok {
		return !known, &AddressBlockedError{Host: t.Host, Reason: e.refusals.report(e, a, blocked)}
	}
	return !known, nil
}

// covers reports whether the account may send to the host, if the address guard allows it.
func (e *Engine) covers(a AccountID, host string) bool {
	return e.state().Directory().Covers(a, host) || e.opts.DevLoopback && isLoopback(host) || e.isEventsHost(a, host) || e.Trusted(a)
}

func isLoopback(host string) bool {
	if host == "localhost" {
		return true
	}
	addr, ok := transport.ParseLiteral(host)
	return ok && addr.Unmap().IsLoopback()
}

// accept commits a delivery and waits until it is durable. hash is its idempotency hash, or nil.
//
// The wait cannot be canceled: the send must hold its idempotency key until the result is known.
func (e *Engine) accept(a AccountID, s *Send, hash *[16]byte, now time.Time, term uint64) (Receipt, error) {
	p, err := e.prepare(a, s, hash, now)
	if err != nil {
		return Receipt{}, err
	}
	e.chargeSpace(p)
	return p.receipt(e.commits.submit(context.Background(), term, p))
}

// prepare assigns the delivery its id and encodes the command that accepts it.
func (e *Engine) prepare(a AccountID, s *Send, hash *[16]byte, now time.Time) (proposal, error) {
	if s.Policy.RetryOn != (delivery.ClientErrors{}) {
		if err := e.requireProtocol(2, "delivery.retry_on"); err != nil {
			return proposal{}, err
		}
	}
	id := e.ids.next(now)
	due := id.UnixMilli()
	if ms := s.NotBefore.UnixMilli(); !s.NotBefore.IsZero() && ms > due {
		due = ms
	}
	rec := delivery.Record{
		ID:             id,
		Account:        uint64(a),
		NotBefore:      due,
		Method:         s.Method,
		Target:         s.Target,
		Headers:        s.Headers,
		Policy:         s.Policy,
		Sign:           s.Sign,
		IdempotencyKey: s.IdempotencyKey,
		Metadata:       s.Metadata,
		Labels:         s.Labels,
		OrderingKey:    s.OrderingKey,
		SkipFailed:     s.SkipFailed,
		BodyBytes:      len(s.Body),
		BodyCRC:        delivery.BodyCRC(s.Body),
		FlowKey:        s.Flow.Key,
	}
	if !s.ExpiresAt.IsZero() {
		rec.ExpiresAt = s.ExpiresAt.UnixMilli()
	}
	body, err := e.sealSend(a, &rec, s.Body)
	if err != nil {
		return proposal{}, err
	}
	c := command.Accept{
		Stored:      due-id.UnixMilli() > youngDelay.Milliseconds(),
		Apart:       e.opts.RetainPayload > 0,
		Destination: rec.Destination(),
	}
	if hash != nil {
		c.Idempotent, c.Hash = true, *hash
	}
	if s.OrderingKey != "" {
		c.Stored, c.Ordered, c.OrderHash = true, true, delivery.HashOrder(s.OrderingKey)
	}
	cmd, recordBytes := encodeAccept(c, &rec, body)
	if len(cmd) > e.log.MostBytes() {
		return proposal{}, ErrTooLarge // checked here, so that the rest of a batch is accepted
	}
	// Point into the command, so that the delivery keeps none of the caller's memory.
	bodyAt := len(cmd) - len(body)
	c.Record, c.Body = cmd[bodyAt-recordBytes:bodyAt:bodyAt], cmd[bodyAt:]

	return proposal{cmd, state.NewYoung(id, a, due, c)}, nil
}

// encodeAccept encodes c. The command ends with recordBytes of record, followed by the body.
func encodeAccept(c command.Accept, rec *delivery.Record, body []byte) (cmd []byte, recordBytes int) {
	var buf [1024]byte // stays on the stack, as c does
	c.Record, c.Body = delivery.AppendRecord(buf[:0], rec), body
	return command.AppendAccept(make([]byte, 0, len(c.Record)+len(body)+64), &c), len(c.Record)
}

// chargeSpace counts a command against the free disk space and the data quota.
func (e *Engine) chargeSpace(p proposal) {
	e.space.taken(len(p.cmd))
	e.quota.taken(len(p.cmd))
}

// receipt converts the result of an accept command into the result of its send.
func (p proposal) receipt(r commitResult) (Receipt, error) {
	if r.err != nil {
		return Receipt{}, r.err
	}
	if r.ignored {
		return Receipt{}, ErrUnauthorized
	}
	id := p.young.ID
	return Receipt{ID: id, CreatedAt: id.Time()}, nil
}

// acceptOnce is accept for a send with an idempotency key. Among concurrent sends with the same
// key, target, method and body, one goes to the log and the others wait for its result. Later
// duplicates are found in the state. The leader decides before it appends, so applying the command
// needs no decision.
func (e *Engine) acceptOnce(ctx context.Context, a AccountID, s *Send, now time.Time, term uint64) (Receipt, error) {
	key := flightKey{a, idempotencyHash(s)}
	for {
		f, leader := e.flights.join(key)
		if leader {
			defer e.flights.land(f)
			f.receipt, f.err = e.acceptFirst(a, s, now, key.hash, term)
			return f.receipt, f.err
		}
		select {
		case <-f.landed:
		case <-ctx.Done():
			return Receipt{}, fmt.Errorf("%w: %w", ErrUnknown, ctx.Err())
		}
		if errors.Is(f.err, ErrOverloaded) {
			continue // the other send was not accepted, so try this one
		}
		return Receipt{ID: f.receipt.ID, CreatedAt: f.receipt.CreatedAt, Duplicate: true}, f.err
	}
}

func (e *Engine) acceptFirst(a AccountID, s *Send, now time.Time, hash [16]byte, term uint64) (Receipt, error) {
	r, found, err := e.acceptedBefore(a, s, now, &hash)
	if err != nil || found {
		return r, err
	}
	return e.accept(a, s, &hash, now, term)
}

// acceptedBefore looks for the delivery of an earlier send with the hash h, and counts a
// duplicate. If there is none, it sets h to the hash under which to accept the send.
func (e *Engine) acceptedBefore(a AccountID, s *Send, now time.Time, h *[16]byte) (Receipt, bool, error) {
	r, found, err := e.findDuplicate(a, s, now, h)
	if found {
		e.metrics.duplicates.Inc()
	}
	return r, found, err
}

// findDuplicate is acceptedBefore without counting the duplicate.
func (e *Engine) findDuplicate(a AccountID, s *Send, now time.Time, h *[16]byte) (Receipt, bool, error) {
	if err := e.reads.begin(); err != nil {
		return Receipt{}, false, err
	}
	defer e.reads.end()
	id, found, err := e.findByEitherHash(a, h, now)
	if s.FormerIdempotencyKey != "" && err == nil && !found {
		former := hashWithKey(s, s.FormerIdempotencyKey)
		id, found, err = e.findByEitherHash(a, &former, now)
		if e.requireProtocol(2, "idempotency keys without quotes") != nil {
			*h = former // a node of the last release may lead next, and looks for this one
		}
	}
	if _, damaged := DamagedFile(err); damaged {
		return Receipt{}, false, err
	}
	if err != nil {
		e.fail(err)
		return Receipt{}, false, fmt.Errorf("%w: %w", ErrUnknown, err)
	}
	if !found {
		return Receipt{}, false, nil
	}
	return Receipt{ID: id, CreatedAt: id.Time(), Duplicate: true}, true, nil
}

// findByEitherHash is findByHash for both the plain and the sealed hash. If it finds nothing, it sets h
// to the hash under which to accept the send.
func (e *Engine) findByEitherHash(a AccountID, h *[16]byte, now time.Time) (DeliveryID, bool, error) {
	id, found, err := e.findByHash(a, *h, now)
	if box := e.vault.box(a); box != nil && err == nil && !found {
		// The first send may be from before encryption was turned on.
		*h = box.Hash(*h)
		id, found, err = e.findByHash(a, *h, now)
	}
	return id, found, err
}

// findByHash finds the delivery accepted under a hash within the idempotency window. It ignores a
// purged or dropped delivery, whose id could be neither read nor delivered.
func (e *Engine) findByHash(a AccountID, hash [16]byte, now time.Time) (DeliveryID, bool, error) {
	id, found, err := e.state().Idempotent(a, hash, now, e.opts.IdempotencyWindow)
	if err != nil || !found {
		return DeliveryID{}, false, err
	}
	_, err = e.state().Find(a, id)
	if errors.Is(err, state.ErrNotFound) {
		return DeliveryID{}, false, nil
	}
	return id, err == nil, err
}

// idempotencyHash returns the hash that duplicate sends have in common.
func idempotencyHash(s *Send) [16]byte { return hashWithKey(s, s.IdempotencyKey) }

// hashWithKey is idempotencyHash as if the send had another key.
func hashWithKey(s *Send, key string) (hash [16]byte) {
	h := sha256.New()
	var n [8]byte
	for _, part := range [...]string{key, s.Target.URL, s.Method} {
		binary.BigEndian.PutUint64(n[:], uint64(len(part)))
		h.Write(n[:])
		h.Write([]byte(part))
	}
	h.Write(s.Body)
	copy(hash[:], h.Sum(nil))
	return hash
}

// flights tracks the idempotency keys of the sends being committed. The gate bounds their number.
type flights struct {
	mu sync.Mutex
	m  map[flightKey]*flight
}

type flightKey struct {
	account AccountID
	hash    [16]byte
}

type flight struct {
	key     flightKey
	landed  chan struct{}
	receipt Receipt // set before landed is closed
	err     error
}

// join returns the flight of a key, and whether it is new. The caller of a new one sets its
// result and defers land. After a panic, sends with the same key then get ErrUnknown.
func (f *flights) join(key flightKey) (*flight, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if other := f.m[key]; other != nil {
		return other, false
	}
	if f.m == nil {
		f.m = make(map[flightKey]*flight)
	}
	own := &flight{key: key, landed: make(chan struct{}), err: ErrUnknown}
	f.m[key] = own
	return own, true
}

// land releases the key, and wakes the sends that wait for its result.
func (f *flights) land(own *flight) {
	f.mu.Lock()
	delete(f.m, own.key)
	f.mu.Unlock()
	close(own.landed)
}
