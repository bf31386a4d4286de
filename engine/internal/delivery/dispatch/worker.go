package dispatch

import (
	"errors"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/delivery/schedbridge"
	"github.com/harepost/harepost/scheduler"
)

// A worker is a goroutine that makes attempts and reads disk queues.
type worker struct {
	wake chan bool // false makes the worker exit
	attempter

	now  time.Time // when next was assigned
	page scheduler.PageRequest

	interrupted bool // interrupt has fired; guarded by Dispatcher.mu
}

// An action is a worker's next step.
type action uint8

const (
	actionTake     action = iota // ask the scheduler for work
	actionAttempt                // make the attempt in worker.next
	actionReadPage               // read the page in worker.page
	actionSleep                  // wait on worker.wake
	actionExit
)

// work is a worker's loop. It holds no lock: take, finishAttempt and finishPage each hold d.mu for
// their duration, and return the next action.
func (d *Dispatcher) work(w *worker) {
	defer d.removeWorker(w)
	for act := d.take(w, true); act != actionExit; {
		switch act {
		case actionTake:
			act = d.take(w, false)
		case actionAttempt:
			// Free the slot before queueing the record. Otherwise the record could be applied and
			// the retry started first, and finishAttempt would free the retry's slot.
			result := w.attempt(w.now)
			act = d.finishAttempt(w, result != nil)
			for result != nil {
				next := result.next // record may release the result
				d.record(result)
				result = next
			}
			w.endWrite()
		case actionReadPage:
			page, err := d.readPage(w.page)
			if err != nil {
				d.opts.Core.Logger.Error("reading a destination's queue failed and will be retried", "account", account.ID(w.page.Lane.Account), "error", err)
			}
			act = d.finishPage(w, page, err)
		case actionSleep:
			if !<-w.wake {
				return
			}
			act = d.take(w, true)
		}
	}
}

func (d *Dispatcher) removeWorker(w *worker) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.workers, w)
}

// take assigns work to w, or adds it to the idle workers. woken is set if kick has just woken or
// started w.
func (d *Dispatcher) take(w *worker, woken bool) action {
	d.mu.Lock()
	defer d.mu.Unlock()
	if woken {
		d.waking--
	}
	return d.takeLocked(w)
}

func (d *Dispatcher) takeLocked(w *worker) action {
	if d.stopping {
		return actionExit
	}
	if d.rewound() && d.pages < maxPageReads {
		if req, ok := d.sched.NextPage(); ok {
			w.page = req
			d.pages++
			d.kick(1) // w may have been woken for an attempt
			return actionReadPage
		}
	}
	if d.takeAttemptLocked(w, d.opts.Core.Now()) {
		return actionAttempt
	}
	d.idle = append(d.idle, w)
	return actionSleep
}

// takeAttemptLocked assigns the next attempt to w, and reports whether there was one.
func (d *Dispatcher) takeAttemptLocked(w *worker, now time.Time) (ok bool) {
	if w.next, ok = d.next(now); ok {
		w.now = now
		if w.interrupted {
			w.interrupted = false
			w.interrupt.Reset()
		}
		d.kick(1) // another attempt may be ready for another worker
	}
	return ok
}

// finishAttempt frees the slot of w's attempt. Under load it also assigns the next attempt, so
// that an attempt costs one acquisition of d.mu.
func (d *Dispatcher) finishAttempt(w *worker, hasRecord bool) action {
	d.mu.Lock()
	defer d.mu.Unlock()
	// Read the clock under the lock. A time older than another worker's would park due lanes.
	now := d.opts.Core.Now()
	d.endAttempt(w, hasRecord, schedbridge.Time(now))
	if !d.stopping && d.sched.Stats().PagesWanted == 0 && d.takeAttemptLocked(w, now) {
		return actionAttempt
	}
	if hasRecord {
		return actionTake // queueing the record may block, so w must not be listed as idle yet
	}
	return d.takeLocked(w)
}

// endAttempt reports the end of w's attempt to the scheduler. d.mu must be held.
func (d *Dispatcher) endAttempt(w *worker, hasRecord bool, now scheduler.Time) {
	id := w.next.Item.ID
	// A delivery that was requeued meanwhile is not deferred: release schedules it anew.
	if w.deferred && !d.isRequeued(delivery.ID(id)) {
		d.sched.Defer(id, w.claim, now)
		d.kick(0) // arms the timer that checks the claim again
		return
	}
	d.sched.Done(w.next.Lane, id, w.ended, now)
	if w.undecided {
		d.undecided.add(&w.next)
	}
	if !hasRecord {
		d.release(w.next.Lane, delivery.ID(id), true, now)
	}
}

func (d *Dispatcher) isRequeued(id delivery.ID) bool {
	_, ok := d.requeued[id]
	return ok
}

// finishPage passes the result of w's page read to the scheduler.
func (d *Dispatcher) finishPage(w *worker, page scheduler.Page, err error) action {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.pages--
	if err != nil {
		d.sched.FailPage(w.page, d.now())
		d.kick(0) // arms the timer for the retry
	} else {
		d.sched.AddPage(w.page, page, d.now())
		d.kick(len(page.Items))
	}
	return d.takeLocked(w)
}

// record queues an attempt's record for the log without waiting for the commit. If the record is
// lost in a crash, or the log has failed or is closed, the attempt is repeated later.
func (d *Dispatcher) record(done *attemptResult) {
	done.by = d
	if done.large {
		defer func() { <-d.largeReports }()
	}
	c, err := d.opts.Core, d.appendRecord(done)
	if errors.Is(err, core.ErrNotLeader) {
		done.Finish(err)
		return
	}
	if err != nil && c.Err() == nil {
		c.Fail(err)
	}
}

// appendRecord queues an attempt's record after its operational webhooks. A crash between the two
// repeats a webhook instead of losing it.
//
// The final record of an ordered delivery is appended without delay, because the next delivery of
// its order waits for it.
func (d *Dispatcher) appendRecord(done *attemptResult) error {
	for _, cmd := range done.webhooks {
		if err := d.opts.Core.Log.AppendLater(d.term, cmd, nil); err != nil {
			return err
		}
	}
	if done.urgent && d.opts.Core.Log.Append(d.term, done.cmd, done) == nil {
		return nil
	}
	return d.opts.Core.Log.AppendLater(d.term, done.cmd, done)
}
