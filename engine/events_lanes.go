package engine

import (
	"github.com/harepost/harepost/scheduler"
)

// nextEvent removes the scheduler's oldest event, and returns it with the lane's current view.
func (d *dispatcher) nextEvent() (ev scheduler.Event, l scheduler.LaneView, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if ev, ok = d.sched.NextEvent(); !ok {
		return ev, l, false
	}
	l, known := d.sched.Lane(ev.Lane, d.now())
	if !known {
		l = scheduler.LaneView{Key: ev.Lane} // the lane has been removed
	}
	return ev, l, true
}
