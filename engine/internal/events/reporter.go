package events

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/schedbridge"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
)

// Reporter detects problems and reports them in the log and as signed webhooks.
//
// Its state is in memory, so a lasting problem may be reported again after a restart. An accepted
// event is as durable as any delivery. Problems with delivering the events themselves are only
// logged.
//
// Sending those as events would let one dead receiver cause events without end. Events are ordinary
// deliveries of a reserved account, so there is no second outbound path to secure.
type Reporter struct {
	core    *core.Core
	opts    Options
	inspect func() *schedbridge.Inspector
	nameOf  func(state.Lane) lane.Name
	send    SendFunc

	mu       sync.Mutex // guards the fields below
	breakers reportedBreakers
	failing  reportedFailures
	lag      overLimit
	rate     deadRate
	deadOver overLimit
	leapt    bool // the last event about the clock reported a leap
	scanned  time.Time
	budget   eventBudget
	queue    []event // events not yet accepted as deliveries
	dropped  int     // events dropped since the last report of their number
}

const (
	pollInterval = time.Second
	// scanInterval is how often all lanes are scanned.
	scanInterval = 15 * time.Second
	// maxEventsPerMinute bounds the reported events. The others are only counted.
	maxEventsPerMinute = 60
	// maxQueuedEvents bounds the events that wait to be accepted.
	maxQueuedEvents = 256
	// maxReportedLanes bounds the lanes for which past reports are remembered.
	maxReportedLanes = 4096
)

// A SendFunc accepts an encoded event for delivery.
type SendFunc func(ctx context.Context, eventType string, body []byte) error

// New returns a Reporter. inspect returns the current term's scheduler, and nameOf a lane's name.
func New(c *core.Core, o Options, inspect func() *schedbridge.Inspector, nameOf func(state.Lane) lane.Name, send SendFunc) *Reporter {
	o.withDefaults()
	return &Reporter{core: c, opts: o, inspect: inspect, nameOf: nameOf, send: send}
}

// Run calls Poll periodically while this node is the leader, until the engine stops.
func (r *Reporter) Run() {
	ctx := r.core.Context()
	tick := time.Tick(pollInterval)
	for {
		select {
		case <-tick:
			if r.core.IsLeader() {
				r.Poll(ctx, r.core.Now())
			}
		case <-ctx.Done():
			return
		}
	}
}

// Poll detects new events and sends the queued ones.
func (r *Reporter) Poll(ctx context.Context, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.takeBreakers(now)
	if since := now.Sub(r.scanned); since >= scanInterval || since < 0 { // or the clock was set back
		r.scanned = now
		r.scanLanes(now)
	}
	r.countDead(now)
	r.checkClock(now)
	r.reportDropped(now)
	r.flush(ctx)
}

// reportDropped reports the number of dropped events, once the queue and the budget allow it.
func (r *Reporter) reportDropped(now time.Time) {
	if r.dropped > 0 && len(r.queue) < maxQueuedEvents && r.budget.take(now) {
		r.add(event{Type: eventDropped, At: now, Count: r.dropped})
		r.dropped = 0
	}
}

// report logs and queues an event, or drops it if this minute's budget is spent.
func (r *Reporter) report(ev event) {
	if r.budget.take(ev.At) {
		r.add(ev)
	} else {
		r.dropped++
	}
}

func (r *Reporter) add(ev event) {
	ev.At = ev.At.UTC().Truncate(time.Millisecond)
	r.core.Logger.Warn("operator event", "type", ev.Type, "event", json.RawMessage(ev.encode()))
	switch {
	case r.opts.Target == nil, ev.logOnly:
	case len(r.queue) >= maxQueuedEvents:
		r.dropped++
	default:
		r.queue = append(r.queue, ev)
	}
}

// flush submits the queued events in order. After a temporary error they stay queued.
func (r *Reporter) flush(ctx context.Context) {
	for len(r.queue) > 0 {
		err := r.send(ctx, r.queue[0].Type, r.queue[0].encode())
		if errors.Is(err, core.ErrOverloaded) || errors.Is(err, core.ErrStorageFull) || errors.Is(err, core.ErrUnknown) || errors.Is(err, core.ErrNotLeader) || errors.Is(err, core.ErrClosed) {
			return
		}
		if err != nil {
			r.core.Logger.Error("an operator event cannot be sent; check the events URL", "type", r.queue[0].Type, "error", err)
		}
		r.queue = r.queue[1:]
	}
	r.queue = nil
}
