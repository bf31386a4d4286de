package engine

import (
	"context"
	"time"
)

// beginTerm starts accepting and delivering as the leader. It runs on the applier, after all
// earlier commits.
func (e *Engine) beginTerm(term uint64) error {
	if err := e.ended(); err != nil {
		return err
	}
	if err := e.vault.renew(e.state().Directory()); err != nil {
		return err
	}
	d := newDispatcher(e, term)
	if err := d.restore(); err != nil {
		return err
	}
	e.replaceDispatcher(d)
	d.start()
	e.term.Store(term)
	e.clerk.signal()
	e.sweepSoon()
	return nil
}

// endTerm makes this node a follower. Attempts in flight run to completion.
func (e *Engine) endTerm() error {
	e.term.Store(0)
	e.replaceDispatcher(newDispatcher(e, 0))
	return nil
}

// replaceDispatcher installs d and stops the previous dispatcher in the background.
func (e *Engine) replaceDispatcher(d *dispatcher) {
	if old := e.dispatching.Swap(d); old.term != 0 {
		old.halt()
		e.past.Go(func() {
			old.stop(0)
			old.wait()
		})
	}
}

// Quiesce prevents new attempts, and waits until those in flight are recorded or ctx ends. A new
// leader then has no attempt to repeat. Sends are still accepted. Attempts start again after Resume
// or in the next term.
func (e *Engine) Quiesce(ctx context.Context) error {
	d := e.dispatcher()
	d.setQuiesced(true)
	ticker := time.NewTicker(quiescePoll)
	defer ticker.Stop()
	for d.unfinished() > 0 {
		select {
		case <-ticker.C:
			if err := e.failedErr(); err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// Resume undoes Quiesce, even if Quiesce returned an error. It has no effect on a follower.
func (e *Engine) Resume() { e.dispatcher().setQuiesced(false) }

const quiescePoll = 5 * time.Millisecond

// unfinished returns the number of attempts that are in flight or not yet recorded.
func (d *dispatcher) unfinished() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.sched.Stats().Busy
}

// isLeader reports whether this node is the leader.
func (e *Engine) isLeader() bool { return e.term.Load() != 0 }
