package engine

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/admission"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/destinations"
	"github.com/harepost/harepost/engine/internal/meter"
	"github.com/harepost/harepost/engine/internal/protocol"
	"github.com/harepost/harepost/engine/state"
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
	term := e.core.Term() // first, so that all checks belong to this term
	if err := e.Ready(); err != nil {
		e.countOverload(err)
		return Receipt{}, err
	}
	if err := e.admit(a); err != nil {
		return Receipt{}, err
	}
	now := e.opts.Now()
	if err := e.takeToken(a, now); err != nil {
		return Receipt{}, err
	}
	waited, err := e.checkTarget(ctx, a, &s.Target)
	if err != nil {
		e.core.Metrics.CountRefusal(meter.RefusedTarget)
		return Receipt{}, err
	}
	// The gate comes after the target check, whose DNS lookup may take seconds.
	permit, err := e.gate.Enter(ctx, a, admission.UnitsOf(1, len(s.Body)))
	if err != nil {
		e.countOverload(err)
		return Receipt{}, err
	}
	defer e.gate.Leave(permit)
	if waited || permit.Waited {
		now = e.opts.Now()
	}
	if err := e.limitFlow(ctx, a, s); err != nil {
		e.countOverload(err)
		return Receipt{}, err
	}
	var r Receipt
	if s.IdempotencyKey == "" {
		r, err = e.accept(a, s, nil, now, term)
	} else {
		r, err = e.acceptOnce(ctx, a, s, now, term)
	}
	e.countOverload(err)
	return r, err
}

// CheckLoad returns [ErrOverloaded] if too many sends wait for the account to add one.
// A caller can use it to refuse a request before it spends time on decoding it.
func (e *Engine) CheckLoad(a AccountID) error {
	err := e.gate.Refusal(a)
	if err != nil {
		e.countOverload(err)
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
		e.core.Metrics.CountRefusal(meter.RefusedSuspended)
		return ErrSuspended
	}
	return nil
}

// takeToken counts one request against the account's rate limit.
func (e *Engine) takeToken(a AccountID, now time.Time) error {
	if wait := e.limiter.Take(a, now); wait > 0 {
		e.core.Metrics.CountRefusal(meter.RefusedRate)
		return &RateLimitedError{RetryAfter: wait}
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

// accept commits a delivery and waits until it is durable. hash is its idempotency hash, or nil.
//
// The wait cannot be canceled: the send must hold its idempotency key until the result is known.
func (e *Engine) accept(a AccountID, s *Send, hash *[16]byte, now time.Time, term uint64) (Receipt, error) {
	p, err := e.prepare(a, s, hash, now)
	if err != nil {
		return Receipt{}, err
	}
	e.chargeSpace(p)
	return receipt(p, e.core.Submit(context.Background(), term, p))
}

// prepare assigns the delivery its id and encodes the command that accepts it.
func (e *Engine) prepare(a AccountID, s *Send, hash *[16]byte, now time.Time) (core.Command, error) {
	if s.Policy.RetryOn != (delivery.ClientErrors{}) {
		if err := e.core.RequireProtocol(protocol.Trust, "delivery.retry_on"); err != nil {
			return core.Command{}, err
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
	body, err := e.vault.SealSend(a, &rec, s.Body)
	if err != nil {
		return core.Command{}, err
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
		return core.Command{}, ErrTooLarge // checked here, so that the rest of a batch is accepted
	}
	// Point into the command, so that the delivery keeps none of the caller's memory.
	bodyAt := len(cmd) - len(body)
	c.Record, c.Body = cmd[bodyAt-recordBytes:bodyAt:bodyAt], cmd[bodyAt:]

	return core.Command{Data: cmd, Young: state.NewYoung(id, a, due, c)}, nil
}

// encodeAccept encodes c. The command ends with recordBytes of record, followed by the body.
func encodeAccept(c command.Accept, rec *delivery.Record, body []byte) (cmd []byte, recordBytes int) {
	var buf [1024]byte // stays on the stack, as c does
	c.Record, c.Body = delivery.AppendRecord(buf[:0], rec), body
	return command.AppendAccept(make([]byte, 0, len(c.Record)+len(body)+64), &c), len(c.Record)
}

// chargeSpace counts a command against the free disk space and the data quota.
func (e *Engine) chargeSpace(p core.Command) {
	e.space.Charge(len(p.Data))
	e.quota.Charge(len(p.Data))
}

// receipt converts the result of an accept command into the result of its send.
func receipt(p core.Command, r core.Result) (Receipt, error) {
	if r.Err != nil {
		return Receipt{}, r.Err
	}
	if r.Ignored {
		return Receipt{}, ErrUnauthorized
	}
	id := p.Young.ID
	return Receipt{ID: id, CreatedAt: id.Time()}, nil
}

// idSource generates ids that ascend within the process, even if the clock jitters.
//
// If the clock is set back by more than idsAhead, the ids follow it. An id is also the due time of
// the first attempt, which must not be delayed by the clock's error. The random half keeps such
// ids distinct from earlier ones.
type idSource struct{ last atomic.Uint64 }

// idsAhead is how far the time in an id may be ahead of the clock.
const idsAhead = time.Second

func (s *idSource) next(now time.Time) DeliveryID {
	want, limit := delivery.Sequence(now), delivery.Sequence(now.Add(idsAhead))
	for {
		last := s.last.Load()
		seq := max(want, last+1)
		if seq > limit {
			seq = want
		}
		if s.last.CompareAndSwap(last, seq) {
			return delivery.MakeID(seq, rand.Uint64())
		}
	}
}

// observe makes later ids larger than id.
func (s *idSource) observe(id DeliveryID) {
	if seq := id.Sequence(); seq > s.last.Load() {
		s.last.Store(seq)
	}
}

// A Flow puts all sends with the same key into one lane, regardless of their targets.
type Flow = destinations.Flow

// limitFlow stores the flow limits of a send before it is accepted. Only a change costs a command.
// It returns ErrTooMany if the account cannot store another setting.
func (e *Engine) limitFlow(ctx context.Context, a AccountID, s *Send) error {
	f := &s.Flow
	if !destinations.HasLimits(f) || !e.destinations.ChangesFlow(a, f) {
		return nil
	}
	term := e.core.Term()
	if duplicate, err := e.isDuplicate(a, s); duplicate || err != nil {
		return err
	}
	c := e.destinations.NewFlowChanges(a, term)
	defer c.Close()
	if err := c.Add(f); err != nil {
		return err
	}
	return c.Commit(ctx)
}

// isDuplicate reports whether s repeats an accepted send. A duplicate must not change its flow.
func (e *Engine) isDuplicate(a AccountID, s *Send) (bool, error) {
	if s.IdempotencyKey == "" {
		return false, nil
	}
	hash := idempotencyHash(s)
	_, found, err := e.findDuplicate(a, s, &hash)
	return found, err
}

// limitFlows is limitFlow for a batch. If two sends disagree about a flow, the later one wins.
func (b *batch) limitFlows(ctx context.Context) {
	c := b.engine.destinations.NewFlowChanges(b.account, b.term)
	b.eachUndecided(func(i int, s *Send) {
		if !destinations.HasLimits(&s.Flow) {
			return
		}
		duplicate, err := b.engine.isDuplicate(b.account, s)
		if err == nil && !duplicate {
			err = c.Add(&s.Flow)
		}
		b.results[i].Err = err
	})
	defer c.Close()
	if err := c.Commit(ctx); err != nil {
		b.refuse(err)
	}
}
