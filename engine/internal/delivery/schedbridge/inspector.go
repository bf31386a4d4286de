package schedbridge

import (
	"slices"
	"sync"
	"time"

	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/scheduler"
)

// An Inspector queries a scheduler under its owner's lock. It is safe for concurrent use.
type Inspector struct {
	mu    *sync.Mutex
	sched *scheduler.Scheduler
	clock func() time.Time
}

// NewInspector returns an Inspector for sched, which is guarded by mu.
func NewInspector(mu *sync.Mutex, sched *scheduler.Scheduler, clock func() time.Time) *Inspector {
	return &Inspector{mu: mu, sched: sched, clock: clock}
}

func (in *Inspector) now() scheduler.Time { return Time(in.clock()) }

// LanesPerLock is how many lanes are read while holding the scheduler's lock once. That takes less
// time than an attempt.
const LanesPerLock = 256

// EachLane calls fn for every lane, without holding the scheduler's lock during the calls.
func (in *Inspector) EachLane(fn func(*scheduler.LaneView)) {
	var part []scheduler.LaneView
	for from := uint32(0); ; {
		part, from = in.appendLanes(part[:0], from)
		for i := range part {
			fn(&part[i])
		}
		if from == 0 {
			return
		}
	}
}

// appendLanes appends the next lanes from a position, and returns the next position, or 0 at the end.
func (in *Inspector) appendLanes(part []scheduler.LaneView, from uint32) ([]scheduler.LaneView, uint32) {
	in.mu.Lock()
	defer in.mu.Unlock()
	next := in.sched.Lanes(from, LanesPerLock, in.now(), func(v scheduler.LaneView) { part = append(part, v) })
	return part, next
}

// Lane returns the scheduler's view of a lane, and whether the lane is active.
func (in *Inspector) Lane(l state.Lane) (v scheduler.LaneView, ok bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.sched.Lane(LaneKey(l), in.now())
}

// Usage returns the usage of the quota of a lane or URL.
func (in *Inspector) Usage(l state.Lane) lane.Usage {
	in.mu.Lock()
	defer in.mu.Unlock()
	u := in.sched.QuotaUsage(LaneKey(l), in.now())
	return lane.Usage{Period: u.Period, Since: int64(u.Since), Attempts: int(u.Starts)}
}

// LanesAfter returns the IDs of the next lanes of l's account, at most LanesPerLock.
func (in *Inspector) LanesAfter(l state.Lane) []uint64 {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.sched.LanesAfter(LaneKey(l), LanesPerLock)
}

// URLs returns the scheduler's views of a lane's URLs.
func (in *Inspector) URLs(l state.Lane) []scheduler.URLView {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.sched.URLs(LaneKey(l), in.now())
}

// WithoutBusy deletes from a page the attempts that are in flight or not yet recorded.
func (in *Inspector) WithoutBusy(page []state.Queued) []state.Queued {
	in.mu.Lock()
	defer in.mu.Unlock()
	return slices.DeleteFunc(page, func(q state.Queued) bool { return in.sched.Busy(scheduler.ID(q.ID)) })
}

// NextEvent removes the scheduler's oldest event, and returns it with the lane's current view.
func (in *Inspector) NextEvent() (ev scheduler.Event, l scheduler.LaneView, ok bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if ev, ok = in.sched.NextEvent(); !ok {
		return ev, l, false
	}
	l, known := in.sched.Lane(ev.Lane, in.now())
	if !known {
		l = scheduler.LaneView{Key: ev.Lane} // the lane has been removed
	}
	return ev, l, true
}

// WaitingFor returns why an attempt has not started, and the scope of that reason. waiting is false
// if the attempt is in flight.
func (in *Inspector) WaitingFor(l state.Lane, it scheduler.Item) (reason scheduler.Reason, level scheduler.Level, waiting bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.sched.Busy(it.ID) {
		return reason, level, false
	}
	reason, level = in.sched.WaitingForItem(LaneKey(l), it, in.now())
	return reason, level, true
}
