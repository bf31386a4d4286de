package events

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/coretest"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/scheduler"
)

// An outbox collects sent events, or refuses them while err is set.
type outbox struct {
	err  error
	sent []map[string]any
}

func (o *outbox) send(_ context.Context, _ string, body []byte) error {
	if o.err != nil {
		return o.err
	}
	o.sent = append(o.sent, nil)
	return json.Unmarshal(body, &o.sent[len(o.sent)-1])
}

func newReporter(t *testing.T) (*Reporter, *outbox) {
	c, out := coretest.New(t), new(outbox)
	inspect := coretest.Inspect(c, scheduler.New(scheduler.Options{}))
	return New(c, Options{Target: &coretest.Target}, inspect, func(state.Lane) lane.Name { return lane.Name{} }, out.send), out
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

// Events beyond the limit per minute are dropped, and their number is reported later.
func TestEventsAreBounded(t *testing.T) {
	r, out := newReporter(t)
	for i := range 200 {
		r.report(r.laneEvent(eventBreakerOpened, scheduler.LaneView{Key: laneOf(i)}, coretest.Start))
	}
	r.Poll(t.Context(), coretest.Start)
	if len(out.sent) != maxEventsPerMinute {
		t.Fatalf("%d events were sent in a minute, want %d", len(out.sent), maxEventsPerMinute)
	}
	out.sent = nil
	r.Poll(t.Context(), coretest.Start.Add(time.Minute))
	if len(out.sent) != 1 || out.sent[0]["type"] != eventDropped || out.sent[0]["count"] != float64(200-maxEventsPerMinute) {
		t.Errorf("sent %v in the next minute, want the count of dropped events", out.sent)
	}
}

// The count of dropped events is kept while the queue is full.
func TestTheCountOfDroppedEventsIsNotDropped(t *testing.T) {
	now := time.Now()
	r, _ := newReporter(t)
	r.queue, r.dropped = make([]event, maxQueuedEvents), 7
	r.reportDropped(now)
	if r.dropped != 7 {
		t.Errorf("%d events count as dropped while the queue is full, want 7", r.dropped)
	}
	r.queue = r.queue[1:]
	r.reportDropped(now)
	if last := r.queue[len(r.queue)-1]; r.dropped != 0 || last.Type != eventDropped || last.Count != 7 {
		t.Errorf("%d events still count as dropped; last event %+v", r.dropped, last)
	}
}
