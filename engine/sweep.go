package engine

import "github.com/harepost/harepost/engine/command"

// sweepDeliveries is how many pending deliveries one step drops. That takes the applier a few
// milliseconds.
const sweepDeliveries = 8192

// sweepSoon asks the maintenance loop to sweep deleted accounts.
func (e *Engine) sweepSoon() {
	select {
	case e.sweeping <- struct{}{}:
	default:
	}
}

// sweep drops a part of a deleted account's data, and requests the next step. Only one step is in
// the log at a time, so sends, attempts and other maintenance run in between.
func (e *Engine) sweep() {
	deleted := e.state().Directory().Deleted()
	term := e.term.Load()
	if len(deleted) == 0 || term == 0 {
		return
	}
	err := e.state().ProbeSweep(deleted[0], sweepDeliveries)
	if err == nil {
		err = e.commits.propose(e.ctx, term, command.AppendSweepAccount(nil, deleted[0], sweepDeliveries))
	}
	if err != nil {
		if e.ended() == nil && e.isLeader() {
			e.opts.Logger.Error("dropping a deleted account's data failed and will be retried", "account", deleted[0], "error", err)
		}
		return
	}
	if e.state().Directory().IsDeleted(deleted[0]) {
		e.sweepSoon()
		return
	}
	e.opts.Logger.Info("a deleted account's data was dropped", "account", deleted[0])
	e.sweepSoon() // there may be another deleted account
}
