package engine

import (
	"time"

	"github.com/harepost/harepost/engine/command"
)

const (
	watchEvery     = time.Second
	retainInterval = time.Minute
)

// maintain is the maintenance loop. It runs periodic tasks until the engine stops.
func (e *Engine) maintain() {
	watch := time.NewTicker(watchEvery)
	defer watch.Stop()
	keep := time.NewTicker(retainInterval)
	defer keep.Stop()
	lanes := time.NewTicker(topEvery)
	defer lanes.Stop()
	var guard leapGuard
	for {
		select {
		case <-watch.C:
			e.withState(e.watchSpace)
			e.withState(e.watchQuota)
			e.gate.tidy()
		case <-keep.C:
			e.withState(func() { e.retainIfClockTrusted(&guard) })
			e.withState(e.releaseOrders)
			e.withState(e.saveLastUseIfDue)
			e.dispatcher().trim()
			e.sweepSoon() // retries a failed step
		case <-lanes.C:
			e.withState(e.updateLaneMetrics)
		case <-e.sweeping:
			e.withState(e.sweep)
		case <-e.ctx.Done():
			return
		}
	}
}

func (e *Engine) retainIfClockTrusted(g *leapGuard) {
	if !e.isLeader() {
		return
	}
	if g.last.IsZero() {
		// Clocks are most often wrong after a boot, so compare with the newest delivery.
		finished, err := e.state().Finished()
		if err != nil {
			e.opts.Logger.Error("retention cannot read the newest delivery and will retry", "error", err)
			return
		}
		if g.last = e.opts.Now(); finished != nil {
			g.last = time.UnixMilli(min(finished.Newest, g.last.UnixMilli()))
		}
	}
	trusted, leapt := g.check(e.opts.Now())
	if leapt > 0 {
		e.opts.Logger.Error("the clock has leapt ahead, so retention is paused; correct the clock if it is wrong",
			"leapt", leapt, "hold", leapHold)
	}
	if trusted {
		e.retain()
	}
}

const (
	// retainStep is the granularity of the cutoffs. Between two steps a pass has no work.
	retainStep = time.Hour

	// retainAccounts is how many accounts one command covers. Each takes the applier about 16 µs.
	retainAccounts = 256
)

// retain drops the data that is older than its retention period.
func (e *Engine) retain() {
	now := e.opts.Now()
	bound := func(age time.Duration) int64 { return now.Add(-age).Truncate(retainStep).UnixMilli() }
	pass := cutoffs{
		finished:    bound(e.opts.RetainFinished),
		dead:        bound(e.opts.RetainDead),
		idempotency: bound(e.opts.IdempotencyWindow),
	}
	if e.opts.RetainPayload > 0 {
		pass.bodies = bound(e.opts.RetainPayload)
	}
	if pass == e.retained {
		return
	}
	if err := e.retainAll(pass); err != nil {
		if e.ended() == nil {
			e.opts.Logger.Error("retention failed and will be retried", "error", err)
		}
		return
	}
	e.retained = pass
}

// cutoffs are the times before which a pass drops data, in Unix milliseconds.
type cutoffs struct{ finished, dead, idempotency, bodies int64 }

func (e *Engine) retainAll(pass cutoffs) error {
	term := e.term.Load()
	rows, bodies := int64(-1), int64(-1) // bytes dropped; -1 if no command was needed
	err := e.eachSpan(func(first, last AccountID) error {
		c := command.Retain{First: first, Last: last, Finished: pass.finished, Dead: pass.dead}
		if first == 0 {
			c.Idempotency = pass.idempotency
		}
		needed, bytes, err := e.state().NeedsRetain(c)
		if err != nil || !needed {
			return err
		}
		rows = max(rows, 0) + bytes
		return e.commits.propose(e.ctx, term, command.AppendRetain(nil, &c))
	})
	if err == nil && pass.bodies > 0 {
		err = e.eachSpan(func(first, last AccountID) error {
			c := command.DropBodies{First: first, Last: last, Before: pass.bodies}
			needed, bytes, err := e.state().NeedsDropBodies(c)
			if err != nil || !needed {
				return err
			}
			bodies = max(bodies, 0) + bytes
			return e.commits.propose(e.ctx, term, command.AppendDropBodies(nil, &c))
		})
	}
	if rows >= 0 {
		e.reportDrop(droppedForAge, rows, time.UnixMilli(pass.finished), "dead_letters_until", time.UnixMilli(pass.dead).UTC())
	}
	if bodies >= 0 {
		e.reportDrop(droppedBodies, bodies, time.UnixMilli(pass.bodies))
	}
	return err
}

// reportDrop counts and logs a pass that dropped data older than until.
func (e *Engine) reportDrop(why dropReason, diskBytes int64, until time.Time, more ...any) {
	e.metrics.dropped[why].passes.Inc()
	e.metrics.dropped[why].bytes.Add(int(diskBytes))
	e.opts.Logger.Info("retention dropped "+dropWords[why],
		append([]any{"until", until.UTC(), "bytes_about", diskBytes}, more...)...)
}

// leapGuard protects data from a clock that was set far ahead by mistake. After such a leap,
// retention pauses for leapHold so that the operator can correct the clock. A suspended machine
// also triggers it, which is harmless.
type leapGuard struct {
	last  time.Time // time of the last check; initially that of the newest delivery
	holds int       // remaining checks in which the clock is not trusted
}

const (
	maxClockGap = time.Hour // a larger gap between two checks is a leap
	leapHold    = time.Hour
)

// check reports whether the clock is trusted, and the size of a leap since the last call. It must
// be called every retainInterval.
func (g *leapGuard) check(now time.Time) (trusted bool, leapt time.Duration) {
	now = now.Round(0) // strip the monotonic reading to compare wall clock times
	if ahead := now.Sub(g.last); !g.last.IsZero() && ahead > maxClockGap {
		leapt = ahead
		g.holds = int(leapHold / retainInterval)
	}
	g.last = now
	if g.holds > 0 {
		g.holds--
		return false, leapt
	}
	return true, 0
}

// withState runs fn, and prevents the state from being replaced meanwhile.
func (e *Engine) withState(fn func()) {
	e.chores.RLock()
	defer e.chores.RUnlock()
	fn()
}

// release truncates the log below low. The state calls it after each flush.
func (e *Engine) release(_, low uint64) {
	select {
	case <-e.started:
	default:
		return // still replaying; the next flush will do it
	}
	if !e.backups.held(low) {
		if err := e.log.Release(low); err != nil && e.ended() == nil {
			e.fail(err)
		}
	}
	e.commits.flushed()
}
