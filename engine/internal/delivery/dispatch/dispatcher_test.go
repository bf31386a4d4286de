package dispatch

import (
	"encoding/binary"
	"log/slog"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/clock"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/delivery/schedbridge"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/scheduler"
	"github.com/harepost/harepost/transport"
)

type leasedLog struct{ core.Log }

func (leasedLog) MayDispatch() bool { return true }

func newDispatcher(o scheduler.Options) *Dispatcher {
	c := core.New(nil, clock.New(nil, nil), slog.New(slog.DiscardHandler), func(error) {})
	c.Log = leasedLog{}
	return New(&Options{Core: c, Scheduler: o}, 1)
}

// A first attempt that waited for its ordering key is not limited to the replays' share of a lane.
func TestOrderedFirstAttemptIsNotClassedAsReplay(t *testing.T) {
	t.Parallel()
	d := newDispatcher(scheduler.Options{Slots: 4, LaneConcurrency: 4})
	at := state.Lane{Account: 1, Destination: 2}
	for attempt, want := range map[uint32]scheduler.Class{1: scheduler.Fresh, 3: scheduler.Replay} {
		id := delivery.ID{byte(attempt)}
		d.applyEffect(&state.Effect{Requeued: []state.Requeued{{Lane: at, Position: state.Position{Due: 5, ID: id, Attempt: attempt}}}}, 10)
		next, ok := d.sched.Next(10)
		if !ok || delivery.ID(next.Item.ID) != id || next.Item.Class != want {
			t.Errorf("attempt %d: %+v, %t; want one of class %d", attempt, next.Item, ok, want)
		}
	}
}

// A page read can find a requeued delivery, and start its attempt, before the applier notifies the
// scheduler.
func TestReplayFoundByPageReadIsAttemptedOnce(t *testing.T) {
	t.Parallel()
	for _, attempt := range []uint32{1, 3} {
		d := newDispatcher(scheduler.Options{Slots: 4, LaneConcurrency: 4})
		at := state.Lane{Account: 1, Destination: 2}
		p := state.Position{Due: 5, ID: delivery.ID{7}, Attempt: attempt}
		d.sched.Restore(schedbridge.LaneKey(at), schedbridge.Position(p), 10)
		req, ok := d.sched.NextPage()
		if !ok {
			t.Fatal("no page is wanted")
		}
		d.sched.AddPage(req, scheduler.Page{Items: []scheduler.Item{schedbridge.Item(p, 0, false)}}, 10)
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
	d := newDispatcher(scheduler.Options{Slots: 4, LaneConcurrency: 4})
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
	d := newDispatcher(scheduler.Options{LaneConcurrency: 10})
	lane := scheduler.LaneKey{Account: 1, Destination: 1}
	for n := range 2 * maxUnrecorded {
		var id scheduler.ID
		binary.BigEndian.PutUint64(id[:], uint64(n+1))
		d.sched.Add(lane, scheduler.Item{ID: id, Due: schedbridge.Time(now), Attempt: 1}, 1, schedbridge.Time(now))
	}
	var made []scheduler.ID
	attempt := func() bool {
		next, ok := d.next(now)
		if ok {
			d.sched.Done(next.Lane, next.Item.ID, scheduler.Ended{Took: time.Millisecond}, schedbridge.Time(now))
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

func TestKickWakesBoundedNumberOfWorkers(t *testing.T) {
	t.Parallel()
	d := newDispatcher(scheduler.Options{Slots: 1000})
	defer d.Stop(time.Minute)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.sched.Add(scheduler.LaneKey{Account: 99, Destination: 1}, scheduler.Item{ID: scheduler.ID{1}, Attempt: 1, URL: 1}, 1, d.now())
	d.kick(1000)
	if d.stopping = true; d.waking != maxWaking {
		t.Errorf("%d workers are waking, want %d", d.waking, maxWaking)
	}
}

// A worker can take a delivery that has just been canceled, and find nothing to attempt. A resend
// in between must not be lost.
func TestDeliveryRequeuedWhileBusyIsScheduledIfItsAttemptLeavesNoRecord(t *testing.T) {
	t.Parallel()
	for _, unrecorded := range []bool{true, false} {
		d := newDispatcher(scheduler.Options{Slots: 4, LaneConcurrency: 4})
		r := state.Requeued{Lane: state.Lane{Account: 1, Destination: 2}, Position: state.Position{Due: 5, ID: delivery.ID{7}, Attempt: 2}}
		d.requeue(r, 10)
		taken, _ := d.sched.Next(10)
		d.applyEffect(&state.Effect{Requeued: []state.Requeued{r}}, 10)
		d.release(taken.Lane, r.ID, unrecorded, 10)
		if _, again := d.sched.Next(10); again != unrecorded || len(d.requeued) > 0 {
			t.Errorf("without a record %t: scheduled again %t, %d still noted", unrecorded, again, len(d.requeued))
		}
	}
}

// A retried 4xx concerns its delivery. It opens no breaker and slows no URL down.
func TestRetryOnIsNoVerdictAgainstURL(t *testing.T) {
	t.Parallel()
	rec := delivery.Record{Policy: delivery.Policy{RespectRetryAfter: true}}
	for status, want := range map[int]scheduler.Verdict{
		409: scheduler.Rejected, 499: scheduler.Rejected, 408: scheduler.Overloaded, 429: scheduler.Throttled, 500: scheduler.Erred, 307: scheduler.Faulty,
	} {
		res := transport.Result{Outcome: transport.Failed, Status: status, Code: transport.CodeHTTPStatus, Connected: true, HasRetryAfter: true, RetryAfter: time.Minute}
		end := verdict(&rec, &res)
		if end.Verdict != want || (end.RetryAfter != 0) != (status == 429) {
			t.Errorf("%d: verdict %v, Retry-After %v; want %v", status, end.Verdict, end.RetryAfter, want)
		}
	}
}

// A change can be applied after the scheduler has chosen a delivery, and before its worker reads it.
func TestWorkerLeavesADeliveryThatHasMovedSinceItWasChosen(t *testing.T) {
	t.Parallel()
	f := func(what string, change func(*delivery.Record, *delivery.Row), want error) {
		t.Helper()
		rec := delivery.Record{NotBefore: 5, Target: delivery.Target{Scheme: "https", Host: "a.example", Port: 443, URI: "/"}}
		var w attempter
		w.next.Lane.Destination, w.next.Item = rec.Destination(), scheduler.Item{Due: 5, URL: rec.Target.URLHash()}
		change(&rec, &w.found.Row)
		w.found.Row.Record = delivery.AppendRecord(nil, &rec)
		if err := w.checkPlace(); err != want {
			t.Errorf("%s: %v, want %v", what, err, want)
		}
	}
	f("another policy", func(r *delivery.Record, _ *delivery.Row) { r.Policy.MaxAttempts = 2 }, nil)
	f("an earlier time", func(_ *delivery.Record, w *delivery.Row) { w.MovedFrom, w.MovedTo = 5, 4 }, nil)
	f("a later time", func(_ *delivery.Record, w *delivery.Row) { w.MovedFrom, w.MovedTo = 5, 6 }, state.ErrNotFound)
	f("another host", func(r *delivery.Record, _ *delivery.Row) { r.Target.Host = "b.example" }, state.ErrNotFound)
	f("another path", func(r *delivery.Record, _ *delivery.Row) { r.Target.URI = "/b" }, state.ErrNotFound)
}
