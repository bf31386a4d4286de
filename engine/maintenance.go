package engine

import (
	"time"

	"github.com/harepost/harepost/engine/internal/catalog"
	"github.com/harepost/harepost/engine/internal/destinations"
	"github.com/harepost/harepost/engine/internal/protocol"
	"github.com/harepost/harepost/engine/internal/queues"
	"github.com/harepost/harepost/engine/internal/retention"
	"github.com/harepost/harepost/engine/state"
)

// checkInterval is how often the free disk space and the data limit are checked.
const checkInterval = time.Second

// maintain is the maintenance loop. It runs periodic tasks until the engine stops.
func (e *Engine) maintain() {
	check := time.Tick(checkInterval)
	retain := time.Tick(retention.Interval)
	lanes := time.Tick(destinations.MetricsInterval)
	expirer := catalog.NewExpirer(e.catalog)
	for {
		select {
		case <-check:
			e.core.WithState(e.space.Check)
			e.core.WithState(func(st *state.State) { e.quota.Check(st, checkInterval) })
			e.gate.Tidy()
			e.upgradeFanOut()
			e.trail.StartIfDue()
		case <-retain:
			if e.core.IsLeader() {
				e.core.WithState(e.retention.DropExpired)
				e.core.WithState(expirer.Step)
				e.core.WithState(e.trail.DropExpired)
			}
			e.core.WithState(e.retention.ReleaseOrders)
			e.accounts.SaveLastUseIfDue()
			e.dispatcher().Trim()
			e.retention.SweepSoon() // retries a failed step
		case <-lanes:
			e.destinations.UpdateMetrics()
			e.customers.UpdateMetrics()
			queues.UpdateMetrics(e.queues)
		case <-e.retention.SweepRequests():
			e.core.WithState(e.retention.Sweep)
		case done := <-e.expireRequests:
			e.core.WithState(e.retention.DropExpiredPayloads)
			close(done)
		case <-e.core.Context().Done():
			return
		}
	}
}

// upgradeFanOut puts protocol.Views into effect on a server that has applications, as soon as
// all nodes support it. Until then, messages behave as in the previous release.
func (e *Engine) upgradeFanOut() {
	if e.core.IsLeader() && e.state().Records().Used() {
		_, _ = e.core.TryProtocol(protocol.Views) // the maintenance loop tries again
	}
}

// release truncates the log below low. The state calls it after each flush.
func (e *Engine) release(_, low uint64) {
	select {
	case <-e.started:
	default:
		return // still replaying; the next flush will do it
	}
	if !e.backups.held(low) {
		if err := e.log.Release(low); err != nil && e.core.Err() == nil {
			e.core.Fail(err)
		}
	}
	e.commits.flushed()
}

// resumeUndecided calls the dispatcher's ResumeUndecided if necessary.
func (e *Engine) resumeUndecided() {
	if e.dispatcher().HasUndecided() {
		_ = e.commits.between(func() error { // fails only if the engine has
			e.dispatcher().ResumeUndecided(e.state())
			return nil
		})
	}
}
