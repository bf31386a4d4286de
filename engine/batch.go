package engine

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/limits/admission"
	"github.com/harepost/harepost/engine/internal/meter"
	"github.com/harepost/harepost/internal/panics"
)

// A SendResult is the outcome of one send of a batch.
type SendResult struct {
	Receipt Receipt
	Err     error // see Send
}

// maxBatchLookups bounds the concurrent DNS lookups of one batch.
const maxBatchLookups = admission.LookupsPerAccount

// SendBatch creates a delivery for each non-nil send, and returns when all accepted sends are
// durable. Several hundred sends share one append to the log. results[i] is the outcome of
// sends[i].
//
// A refused send does not affect the others. Overload refuses all sends or none, unless the disk
// fills. The engine keeps no reference to the sends.
// Idempotency keys also detect duplicates within the batch.
func (e *Engine) SendBatch(ctx context.Context, a AccountID, sends []*Send, results []SendResult) {
	b := batch{engine: e, account: a, term: e.core.Term(), sends: sends, results: results, now: e.opts.Now()}
	b.run(ctx)
}

func (b *batch) run(ctx context.Context) {
	e, spans := b.engine, b.beginTraces()
	if err := errors.Join(e.Ready(), e.admit(b.account)); err != nil {
		b.refuse(err)
	} else if b.isWhole {
		b.acceptWhole(ctx)
	} else {
		b.takeTokens()
		b.checkTargets(ctx)
		b.accept(ctx)
	}
	for i := range b.results {
		e.countOverload(b.results[i].Err)
	}
	for i, span := range spans {
		e.endTrace(span, b.account, b.sends[i], b.results[i].Receipt, b.results[i].Err)
	}
}

// batch holds the state of one SendBatch call.
type batch struct {
	engine  *Engine
	account AccountID
	term    uint64 // the term in which the whole batch is validated
	sends   []*Send
	results []SendResult
	now     time.Time
	wrap    func(i int, cmd []byte) []byte // if set, returns the command to commit in place of cmd
	isWhole bool                           // see SendWholeBatch

	lookupWait  time.Duration // for all DNS lookups; 0: checkWait; negative: none is made
	lookupsLate bool          // set by run if that was too short

	// The remaining fields describe the part being accepted.
	proposals []core.Command
	at        []int                 // for each proposal, its index in sends
	held      []core.IdempotencyKey // all idempotency keys that the part has to release
	followers []int                 // sends whose idempotency key another send holds
}

// eachUndecided calls fn for every send that has not been refused.
func (b *batch) eachUndecided(fn func(i int, s *Send)) {
	for i, s := range b.sends {
		if s != nil && b.results[i].Err == nil {
			fn(i, s)
		}
	}
}

func (b *batch) refuse(err error) {
	b.eachUndecided(func(i int, _ *Send) { b.results[i].Err = err })
}

// accept commits the undecided sends, part by part.
func (b *batch) accept(ctx context.Context) {
	sends, bytes := 0, 0
	b.eachUndecided(func(_ int, s *Send) { sends, bytes = sends+1, bytes+len(s.Body) })
	if sends == 0 {
		return
	}
	passage, err := b.engine.gate.EnterBatch(ctx, b.account, sends, bytes)
	if err != nil {
		b.refuse(err)
		return
	}
	defer passage.Leave()
	b.limitFlows(ctx)
	rest := make([]int, 0, sends)
	b.eachUndecided(func(i int, _ *Send) { rest = append(rest, i) })
	for len(rest) > 0 {
		n, units := b.part(rest)
		passage.AdmitPart(ctx, units)
		b.acceptPart(ctx, rest[:n])
		rest = rest[n:]
	}
}

// part returns how many sends form the next part, at least one, and their units.
func (b *batch) part(sends []int) (n, units int) {
	bytes := 0
	for _, i := range sends {
		more := admission.UnitsOf(n+1, bytes+len(b.sends[i].Body))
		if n > 0 && more > admission.MaxPartUnits {
			break
		}
		n, units, bytes = n+1, more, bytes+len(b.sends[i].Body)
	}
	return n, units
}

// acceptPart commits one part.
func (b *batch) acceptPart(ctx context.Context, sends []int) {
	b.now = b.engine.opts.Now() // DNS lookups and the gate may have taken time
	b.proposals, b.at, b.held, b.followers = b.proposals[:0], b.at[:0], b.held[:0], b.followers[:0]
	b.proposals = slices.Grow(b.proposals, len(sends))
	b.acceptFirst(sends)
	b.follow(ctx)
}

// acceptFirst accepts the sends whose idempotency key no other send holds.
func (b *batch) acceptFirst(sends []int) {
	defer func() {
		for _, key := range b.held {
			b.engine.core.Keys.Unlock(key)
		}
	}()
	defer b.engine.core.BeginWrite().Done()
	b.prepare(sends)
	b.commit()
}

func (b *batch) takeTokens() {
	n := 0
	b.eachUndecided(func(int, *Send) { n++ })
	taken, wait := b.engine.limiter.TakeUpTo(b.account, n, b.now)
	if taken == n {
		return
	}
	b.eachUndecided(func(i int, _ *Send) {
		taken--
		if taken < 0 {
			b.engine.core.Metrics.CountRefusal(meter.RefusedRate)
			b.results[i].Err = b.engine.rateLimited(b.account, wait)
		}
	})
}

// checkTargets checks each host once, several concurrently, and all within lookupWait.
func (b *batch) checkTargets(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(b.lookupWait, checkWait))
	defer cancel()
	defer func() { b.lookupsLate = ctx.Err() != nil }()
	b.checkHosts(ctx, "", func(s *Send) *Target { return &s.Target })
	if !slices.ContainsFunc(b.sends, func(s *Send) bool { return s != nil && s.hasCallbacks() }) {
		return
	}
	for _, f := range callbackFields {
		b.checkHosts(ctx, f.name, func(s *Send) *Target {
			if c := f.of(s); c != nil {
				return &c.Target
			}
			return nil
		})
	}
}

// checkHosts checks the targets in one field of the sends. targetOf returns nil if a send has none.
func (b *batch) checkHosts(ctx context.Context, field string, targetOf func(*Send) *Target) {
	type place struct {
		host string
		port uint16
	}
	hosts := make(map[place][]int)
	b.eachUndecided(func(i int, s *Send) {
		if t := targetOf(s); t != nil {
			p := place{t.Host, t.Port}
			hosts[p] = append(hosts[p], i)
		}
	})
	work := make(chan []int, len(hosts)) // so that a checker that panics blocks nothing
	var checkers panics.Group
	for range min(maxBatchLookups, len(hosts)) {
		checkers.Go(func() {
			for sends := range work {
				_, err := b.engine.checkTarget(ctx, b.account, targetOf(b.sends[sends[0]]))
				if err == nil {
					continue
				}
				nameField(err, field)
				for _, i := range sends {
					b.results[i].Err = err
				}
				if !b.isWhole {
					b.engine.core.Metrics.CountRefusals(meter.RefusedTarget, len(sends))
				}
			}
		})
	}
	for _, sends := range hosts {
		work <- sends
	}
	close(work)
	checkers.Wait()
}

// prepare encodes the commands. It sets aside a send whose idempotency key another send holds,
// because two batches that waited for each other's keys would deadlock.
func (b *batch) prepare(sends []int) {
	for _, i := range sends {
		s := b.sends[i]
		if !s.isIdempotent() {
			b.propose(i, s, nil)
			continue
		}
		key := core.IdempotencyKey{Account: b.account, Hash: idempotencyHash(s)}
		if !b.engine.core.Keys.TryLock(key) {
			b.followers = append(b.followers, i)
			continue
		}
		b.held = append(b.held, key)
		b.proposeOnce(i, s, key.Hash)
	}
}

// proposeOnce is propose, unless the send is a duplicate. The batch holds its key.
func (b *batch) proposeOnce(i int, s *Send, hash [16]byte) {
	as := identity{hash: hash}
	if r, found, err := b.engine.acceptedBefore(b.account, s, &as); err != nil || found {
		b.results[i] = SendResult{r, err}
		return
	}
	b.propose(i, s, &as)
}

func (b *batch) propose(i int, s *Send, as *identity) {
	p, err := b.engine.prepare(b.account, s, as, b.now)
	if err == nil && b.wrap != nil {
		if p.Data = b.wrap(i, p.Data); len(p.Data) > b.engine.log.MaxCommandBytes() {
			err = ErrTooLarge
		}
	}
	if err != nil {
		b.results[i].Err = err
		return
	}
	b.engine.core.Space.Charge(len(p.Data))
	b.proposals = append(b.proposals, p)
	b.at = append(b.at, i)
}

// commit appends all commands together and waits until they are durable.
func (b *batch) commit() {
	b.engine.core.SubmitPart(b.term, b.proposals, func(n int, r core.Result) {
		result := &b.results[b.at[n]]
		result.Receipt, result.Err = receipt(b.proposals[n], r)
	})
}

// follow completes the sends that prepare set aside. The batch holds no keys by now, so it can
// wait.
func (b *batch) follow(ctx context.Context) {
	for _, i := range b.followers {
		if err := b.engine.core.Err(); err != nil {
			b.results[i].Err = err
			continue
		}
		key := core.IdempotencyKey{Account: b.account, Hash: idempotencyHash(b.sends[i])}
		if err := b.engine.core.Keys.Lock(ctx, key); err != nil {
			b.results[i].Err = core.WaitError(err)
			continue
		}
		b.proposals, b.at = b.proposals[:0], b.at[:0]
		b.proposeOnce(i, b.sends[i], key.Hash)
		b.commit()
		b.engine.core.Keys.Unlock(key)
	}
}
