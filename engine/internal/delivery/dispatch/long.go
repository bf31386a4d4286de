package dispatch

import (
	"time"

	"github.com/harepost/harepost/scheduler"
)

// allowLong prepares an attempt whose timeout is above scheduler.LongAfter.
func (w *attempter) allowLong() {
	d := w.dispatcher
	if !w.next.ExpectsLong && w.profile.MayBeJob {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.sched.ExpectLong(w.next.Item.ID, d.now())
		d.kick(0)
	}
}

// endEvicted interrupts the attempts that have got no long slot. They fail as timeouts. d.mu must be
// held.
func (d *Dispatcher) endEvicted() {
	ids := d.sched.Evicted()
	if len(ids) == 0 {
		return
	}
	evicted := make(map[scheduler.ID]bool, len(ids))
	for _, id := range ids {
		evicted[id] = true
	}
	for w := range d.workers {
		if evicted[w.next.Item.ID] {
			w.fireInterrupt()
		}
	}
}

// maxRecordTime is how much of a wait for the running attempts is set aside to record the streams.
const maxRecordTime = time.Second

// EndStreamsInTime ends the streamed responses, if the wait from began to deadline is nearly over.
// Their jobs are then recorded as delivered, and do not run again. It must be called throughout the
// wait, because a stream may begin late.
func (d *Dispatcher) EndStreamsInTime(began, deadline time.Time) {
	if time.Until(deadline) > min(deadline.Sub(began)/4, maxRecordTime) {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for w := range d.workers {
		w.interrupted = true
		w.interrupt.EndStream()
	}
}

// Abandon interrupts the attempts, after Stop and once no record of the term can be appended any
// more. The next leader repeats them.
func (d *Dispatcher) Abandon() {
	d.abandoned.Store(true)
	d.mu.Lock()
	defer d.mu.Unlock()
	for w := range d.workers {
		w.fireInterrupt()
	}
}

// fireInterrupt ends the worker's present attempt. The dispatcher's mu must be held.
func (w *worker) fireInterrupt() {
	w.interrupted = true
	w.interrupt.Fire()
}
