package dispatch

import (
	"errors"

	"github.com/harepost/harepost/engine/internal/delivery/schedbridge"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/scheduler"
)

// errUndecided means that a send has expired by a doubted clock or by the own time, but not by both.
var errUndecided = errors.New("the clock is not trusted")

// undecided tracks the sends that got errUndecided. They can be neither sent nor given up, so they
// leave the scheduler until the doubt ends. The dispatcher's mu guards it.
type undecided struct {
	first     map[scheduler.LaneKey]scheduler.Position // the first such send of each lane
	unpaced   bool                                     // some of them are
	rewinding bool                                     // the doubt has ended; no page read may begin
}

// add notes that an attempt was not made.
func (u *undecided) add(next *scheduler.Dispatch) {
	if u.first == nil {
		u.first = make(map[scheduler.LaneKey]scheduler.Position)
	}
	u.unpaced = u.unpaced || next.Item.Unpaced
	if first, ok := u.first[next.Lane]; !ok || next.Item.Position().Compare(first) < 0 {
		u.first[next.Lane] = next.Item.Position()
	}
}

// HasUndecided reports whether ResumeUndecided has work.
func (d *Dispatcher) HasUndecided() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.undecided.first) > 0
}

// ResumeUndecided schedules the sends again that waited for a doubted clock. Only the applier may
// call it.
func (d *Dispatcher) ResumeUndecided(st *state.State) {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := d.now()
	st.EachInMemory(func(y *state.InMemory) {
		if _, ok := d.undecided.first[schedbridge.LaneKey(y.Lane())]; ok {
			d.addInMemory(y, y.Index(), now)
		}
	})
	d.undecided.rewinding = true
	d.rewound()
	d.kick(d.sched.Stats().ReadyLanes)
}

// rewound completes ResumeUndecided for the disk queues, and reports whether pages may be read. A
// lane's cursor can move back only while no page is being read. d.mu must be held.
func (d *Dispatcher) rewound() bool {
	if d.undecided.rewinding && d.pages == 0 {
		now := d.now()
		for l, first := range d.undecided.first {
			d.sched.Restore(l, first, now)
			if d.undecided.unpaced {
				d.sched.RestoreUnpaced(l, first, now)
			}
		}
		d.undecided = undecided{}
	}
	return !d.undecided.rewinding
}

// EndWaits ends all waits for a probe or a Retry-After, after the clock has gone back. They were
// computed by the wrong clock. The scheduler corrects its paces by itself.
func (d *Dispatcher) EndWaits() {
	d.inspector.EachLane(func(l *scheduler.LaneView) { d.Probe(schedbridge.StateLane(l.Key)) })
}
