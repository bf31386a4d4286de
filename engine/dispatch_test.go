package engine

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/internal/schedule"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/scheduler"
)

// A first attempt that waited for its ordering key is not limited to the replays' share of a lane.
func TestOrderedFirstAttemptIsNotClassedAsReplay(t *testing.T) {
	t.Parallel()
	d := newDispatcher(&Engine{log: walLog{}, opts: Options{MaxInFlight: 4, LaneConcurrency: 4}}, 1)
	at := state.Lane{Account: 1, Destination: 2}
	for attempt, want := range map[uint32]scheduler.Class{1: scheduler.Fresh, 3: scheduler.Replay} {
		id := DeliveryID{byte(attempt)}
		d.applyEffect(&state.Effect{Requeued: []state.Requeued{{Lane: at, Position: state.Position{Due: 5, ID: id, Attempt: attempt}}}}, 10)
		next, ok := d.sched.Next(10)
		if !ok || DeliveryID(next.Item.ID) != id || next.Item.Class != want {
			t.Errorf("attempt %d: %+v, %t; want one of class %d", attempt, next.Item, ok, want)
		}
	}
}

// A page read can find a requeued delivery, and start its attempt, before the applier notifies the
// scheduler.
func TestReplayFoundByPageReadIsAttemptedOnce(t *testing.T) {
	t.Parallel()
	for _, attempt := range []uint32{1, 3} {
		d := newDispatcher(&Engine{log: walLog{}, opts: Options{MaxInFlight: 4, LaneConcurrency: 4}}, 1)
		at := state.Lane{Account: 1, Destination: 2}
		p := state.Position{Due: 5, ID: DeliveryID{7}, Attempt: attempt}
		d.sched.Restore(schedule.LaneKey(at), schedule.Position(p), 10)
		req, ok := d.sched.NextPage()
		if !ok {
			t.Fatal("no page is wanted")
		}
		d.sched.AddPage(req, scheduler.Page{Items: []scheduler.Item{schedule.Item(p, 0)}}, 10)
		if _, ok := d.sched.Next(10); !ok {
			t.Fatal("the page brought nothing")
		}
		d.applyEffect(&state.Effect{Requeued: []state.Requeued{{Lane: at, Position: p}}}, 10)
		if next, ok := d.sched.Next(10); ok {
			t.Errorf("attempt %d is made twice: %+v", attempt, next)
		}
	}
}

// A backlog for a failing URL does not trigger the throttle.
func TestDeliveriesToFailingURLsDoNotCountAsWaitingForCPU(t *testing.T) {
	t.Parallel()
	d := newDispatcher(&Engine{log: walLog{}, opts: Options{MaxInFlight: 4, LaneConcurrency: 4}}, 1)
	lane := scheduler.LaneKey{Account: 1, Destination: 2}
	for n := range byte(20) {
		d.sched.Add(lane, scheduler.Item{ID: scheduler.ID{15: n + 1}, Due: 5, Attempt: 1, URL: 7}, uint64(n)+1, 10)
	}
	end := func(v scheduler.Verdict) {
		t.Helper()
		next, ok := d.sched.Next(10)
		if !ok {
			t.Fatal("nothing is started")
		}
		d.sched.Done(lane, next.Item.ID, scheduler.Ended{Verdict: v}, 10)
	}
	end(scheduler.Healthy)
	if n := d.waitingForCPU(); n != 19 {
		t.Errorf("%d wait for a first attempt, want 19", n)
	}
	for range 3 {
		end(scheduler.Faulty)
	}
	if n := d.waitingForCPU(); n != 0 {
		t.Errorf("%d deliveries to a failing URL count as waiting for CPU", n)
	}
}

// Attempts pause at maxUnrecorded, and each record allows one more.
func TestAttemptsWaitForTheirRecords(t *testing.T) {
	t.Parallel()
	now := time.Now()
	d := newDispatcher(&Engine{log: walLog{}, opts: Options{LaneConcurrency: 10}}, 1)
	lane := scheduler.LaneKey{Account: 1, Destination: 1}
	for n := range 2 * maxUnrecorded {
		var id scheduler.ID
		binary.BigEndian.PutUint64(id[:], uint64(n+1))
		d.sched.Add(lane, scheduler.Item{ID: id, Due: schedule.Time(now), Attempt: 1}, 1, schedule.Time(now))
	}
	var made []scheduler.ID
	attempt := func() bool {
		next, ok := d.next(now)
		if ok {
			d.sched.Done(next.Lane, next.Item.ID, scheduler.Ended{Took: time.Millisecond}, schedule.Time(now))
			made = append(made, next.Item.ID)
		}
		return ok
	}
	for attempt() {
	}
	if len(made) != maxUnrecorded || !d.behind {
		t.Fatalf("%d attempts without a record, want %d; behind: %t", len(made), maxUnrecorded, d.behind)
	}
	for n := range 10 {
		d.sched.Recorded(lane, made[n])
		if !attempt() || attempt() {
			t.Fatalf("record %d did not let one attempt begin", n)
		}
	}
}
