package dispatch

import (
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

// reportStream reports to the scheduler that the receiver has taken the current job, and streams its
// response. It runs in the goroutine of a timer.
func (w *attempter) reportStream() {
	d := w.dispatcher
	d.mu.Lock()
	defer d.mu.Unlock()
	d.sched.Streams(w.next.Item.ID, d.now())
	d.kick(1)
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
