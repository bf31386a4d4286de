package events

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/outage"
	"github.com/harepost/harepost/engine/internal/schedbridge"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/quota"
	"github.com/harepost/harepost/scheduler"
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
	appOf   AppFunc
	send    SendFunc

	mu       sync.Mutex // guards the fields below
	breakers reportedBreakers
	failing  reportedFailures
	lag      overLimit
	rate     deadRate
	deadOver overLimit
	leapt    bool            // the last event about the clock reported a leap
	outages  []outage.Outage // reported as begun
	scanned  time.Time
	shares   shares
	queue    []event // events not yet accepted as deliveries

	dropped   map[account.ID]drops   // since the last report of their number
	summaries *quota.Limiter[source] // of those reports
}

// drops counts the dropped events of an account.
type drops struct {
	count int
	app   fanout.ID // the last application that exceeded its own share, or zero
}

const (
	pollInterval = time.Second
	// scanInterval is how often all lanes are scanned.
	scanInterval = 15 * time.Second
	// maxQueuedEvents bounds the events that wait to be accepted.
	maxQueuedEvents = 1024
	// maxGoneLanes bounds the removed lanes whose open breaker is remembered.
	maxGoneLanes = 4096
)

// An AppFunc returns the application of an endpoint, or zero.
type AppFunc func(a account.ID, endpoint fanout.ID) fanout.ID

// A SendFunc accepts an encoded event for delivery.
type SendFunc func(ctx context.Context, eventType string, body []byte) error

// New returns a Reporter. inspect returns the current term's scheduler, and nameOf a lane's name.
func New(c *core.Core, o Options, inspect func() *schedbridge.Inspector, nameOf func(state.Lane) lane.Name, appOf AppFunc, send SendFunc) *Reporter {
	o.withDefaults()
	return &Reporter{
		core: c, opts: o, inspect: inspect, nameOf: nameOf, appOf: appOf, send: send,
		shares: newShares(), dropped: make(map[account.ID]drops),
		summaries: quota.New[source](quota.Rate{Burst: 1, Units: 1, Interval: time.Minute}),
	}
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
	r.checkOutages(now)
	r.reportDropped(now)
	r.flush(ctx)
}

// reportDropped reports the number of each account's dropped events, at most once a minute. It
// reports one account for each call, which bounds these events too.
func (r *Reporter) reportDropped(now time.Time) {
	if len(r.queue) >= maxQueuedEvents {
		return
	}
	for a, d := range r.dropped {
		if r.summaries.Take(source{account: a}, 1, now) > 0 {
			continue
		}
		ev := event{Type: eventDropped, At: now, Count: d.count, AppID: formatApp(d.app)}
		if a != 0 {
			ev.AccountID = a.String()
		}
		delete(r.dropped, a)
		r.report(ev)
		return
	}
}

// drop counts an event that is not sent. The account is 0 for an event about the server.
func (r *Reporter) drop(a account.ID, over fanout.ID) {
	r.core.Metrics.EventsDropped.Inc()
	d := r.dropped[a]
	r.dropped[a] = drops{d.count + 1, cmp.Or(over, d.app)}
}

// ReportCertificate reports the expiry of the certificates of an endpoint, or else of a stored credential.
// It returns false if the event was dropped.
func (r *Reporter) ReportCertificate(a account.ID, endpoint fanout.ID, credential string, expiresAt time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	ev := event{Type: eventCertificate, At: r.core.Now(), AccountID: a.String(), Credential: credential, ExpiresAt: &expiresAt}
	if credential == "" {
		ev.Destination = lane.FlowPrefix + fanout.EndpointPrefix.Format(endpoint)
	}
	return r.reportLane(ev, scheduler.LaneKey{Account: uint64(a)}, ev.At)
}

// reportLane is report for an event about a lane. Beyond the lane's shares it drops the event, and
// returns false.
func (r *Reporter) reportLane(ev event, k scheduler.LaneKey, now time.Time) bool {
	ev.account = account.ID(k.Account)
	ok, over := r.shares.take(ev.account, func() (fanout.ID, bool) {
		endpoint, isEndpoint := fanout.EndpointPrefix.Parse(strings.TrimPrefix(ev.Destination, lane.FlowPrefix))
		if !isEndpoint {
			return fanout.ID{}, false
		}
		app := r.appOf(ev.account, endpoint)
		ev.AppID = formatApp(app)
		return app, true
	}, now)
	if ok {
		ev.describe(r.core.CustomerOf(ev.account, ev.Destination))
		r.report(ev)
	} else {
		r.drop(ev.account, over)
	}
	return ok
}

// report logs and queues an event. Those about the server need no share: their alarms do not flap.
func (r *Reporter) report(ev event) {
	ev.At = ev.At.UTC().Truncate(time.Millisecond)
	r.core.Logger.Warn("operator event", "type", ev.Type, "event", json.RawMessage(ev.encode()))
	switch {
	case r.opts.Target == nil, ev.logOnly:
	case len(r.queue) >= maxQueuedEvents:
		r.drop(ev.account, fanout.ID{})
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
