package events

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/coretest"
	"github.com/harepost/harepost/engine/internal/delivery/destinations"
	"github.com/harepost/harepost/engine/internal/views/reads"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/scheduler"
)

// An outbox collects sent events, or refuses them while err is set.
type outbox struct {
	err  error
	sent []map[string]any
}

func (o *outbox) send(_ context.Context, body []byte, _ string, _ ...string) error {
	if o.err != nil {
		return o.err
	}
	o.sent = append(o.sent, nil)
	return json.Unmarshal(body, &o.sent[len(o.sent)-1])
}

func newReporter(t *testing.T) (*Reporter, *outbox) {
	c, out := coretest.New(t), new(outbox)
	inspect := coretest.Inspect(c, scheduler.New(scheduler.Options{}))
	// Destination 0 is a host. Any other is an endpoint, whose application has the same id.
	nameOf := func(l state.Lane) lane.Name {
		if l.Destination == 0 {
			return lane.Name{}
		}
		return lane.Name{Kind: lane.Flow, Text: fanout.EndpointPrefix.Format(fanout.ID{byte(l.Destination)})}
	}
	appOf := func(_ account.ID, endpoint fanout.ID) fanout.ID { return endpoint }
	queueOf := func(state.Lane) destinations.Queue { return destinations.Queue{} }
	isCustomer := func(account.ID, fanout.ID) bool { return true }
	board := condition.NewBoard(condition.Options{Now: c.Now, Term: c.Term, Logger: c.Logger, AccountName: func(uint64) string { return "Shop" }})
	return New(c, Options{Target: &coretest.Target}, Sources{board, reads.New(c, nil, nil), inspect, nameOf, queueOf, appOf, isCustomer, "https://example.com/hooks/console", nil, nil, nil}, out.send), out
}

// flood reports n events about a destination, and returns how many are queued.
func flood(r *Reporter, a, destination uint64, n int) int {
	before, k := len(r.queue), scheduler.LaneKey{Account: a, Destination: destination}
	for range n {
		r.reportShared(r.laneEvent(eventBreakerOpened, scheduler.LaneView{Key: k}, coretest.Start), account.ID(a), coretest.Start)
	}
	return len(r.queue) - before
}

func TestEventRefusedByOverloadIsSentOnceLater(t *testing.T) {
	r, out := newReporter(t)
	r.core.Metrics.Dead.Add(101)
	for _, out.err = range []error{core.ErrOverloaded, nil, nil} {
		r.Poll(t.Context(), coretest.Start)
	}
	if len(out.sent) != 1 || out.sent[0]["type"] != eventDeadLetters {
		t.Errorf("sent %v, want one %s", out.sent, eventDeadLetters)
	}
}

// One customer or account cannot use up the operator events of the others.
func TestEachApplicationAndAccountHasItsShareOfEvents(t *testing.T) {
	r, out := newReporter(t)
	for _, c := range []struct {
		who                  string
		account, destination uint64
		events, want         int
	}{
		{"a customer", 7, 1, 200, appEventsPerMinute},
		{"its neighbour", 7, 2, 1, 1},
		{"their company", 7, 0, 200, accountEventsPerMinute},
		{"another account", 8, 0, 1, 1},
	} {
		if got := flood(r, c.account, c.destination, c.events); got != c.want {
			t.Errorf("%s got %d of %d events, want %d", c.who, got, c.events, c.want)
		}
	}
	r.Poll(t.Context(), coretest.Start)
	const dropped = 400 - accountEventsPerMinute - appEventsPerMinute
	last, app := out.sent[len(out.sent)-1], fanout.AppPrefix.Format(fanout.ID{1})
	if last["type"] != eventDropped || last["count"] != float64(dropped) || last["account_id"] != account.ID(7).String() || last["app_id"] != app {
		t.Errorf("the last event is %v, want the count of dropped events with their source", last)
	}
	if out.sent[0]["app_id"] != app || r.core.Metrics.EventsDropped.Get() != dropped {
		t.Errorf("the first event is %v, and the metric counts %d", out.sent[0], r.core.Metrics.EventsDropped.Get())
	}
	out.sent = nil
	flood(r, 7, 0, 3)
	for wait, want := range []int{0, 1} {
		if r.Poll(t.Context(), coretest.Start.Add(time.Duration(wait)*time.Minute)); len(out.sent) != want {
			t.Errorf("after %d minutes, the further drops were reported as %v", wait, out.sent)
		}
	}
}

func TestEventsOfManyAccountsAreBoundedAndHideNoAlarm(t *testing.T) {
	r, out := newReporter(t)
	for a := range uint64(20) {
		flood(r, 10+a, 0, accountEventsPerMinute)
	}
	r.core.Metrics.Dead.Add(101)
	r.Poll(t.Context(), coretest.Start)
	if n := len(out.sent); n != serverEventsPerMinute+2 || out.sent[n-2]["type"] != eventDeadLetters {
		t.Errorf("%d events were sent, of which the last two are %v", n, out.sent[n-2:])
	}
}

// The count of dropped events is kept while the queue is full.
func TestTheCountOfDroppedEventsIsNotDropped(t *testing.T) {
	now := time.Now()
	r, _ := newReporter(t)
	r.queue, r.dropped[1] = make([]event, maxQueuedEvents), drops{count: 7}
	r.reportDropped(now)
	if n := r.dropped[1].count; n != 7 {
		t.Errorf("%d events count as dropped while the queue is full, want 7", n)
	}
	r.queue = r.queue[1:]
	r.reportDropped(now)
	if last := r.queue[len(r.queue)-1]; len(r.dropped) != 0 || last.Type != eventDropped || last.Count != 7 {
		t.Errorf("%v still count as dropped; last event %+v", r.dropped, last)
	}
}
