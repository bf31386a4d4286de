package events

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/delivery/destinations"
	"github.com/harepost/harepost/engine/internal/delivery/schedbridge"
	"github.com/harepost/harepost/engine/internal/operations/jobs"
	"github.com/harepost/harepost/engine/internal/runner"
	"github.com/harepost/harepost/engine/internal/views/reads"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/quota"
	"github.com/harepost/harepost/scheduler"
)

// Reporter detects problems and reports them in the log and as signed webhooks.
//
// An accepted event is as durable as any delivery. Problems with delivering the events themselves
// are only logged.
//
// Sending those as events would let one dead receiver cause events without end. Events are ordinary
// deliveries of a reserved account, so there is no second outbound path to secure.
type Reporter struct {
	core    *core.Core
	opts    Options
	board   *condition.Board
	reads   *reads.Reader
	inspect func() *schedbridge.Inspector
	nameOf  func(state.Lane) lane.Name
	queueOf func(state.Lane) destinations.Queue
	send    SendFunc
	jobs    *jobs.Service
	probe   func(state.Lane)

	explainWait func(*scheduler.LaneView) (isExcused, hasLimit bool)

	consoleURL string

	appOf      AppFunc
	isCustomer func(a account.ID, app fanout.ID) bool

	mu            sync.Mutex // guards the fields below
	breakers      reportedBreakers
	lag           overLimit
	laggingLane   scheduler.LaneKey // the lane whose wait has raised the event about lag
	lastLagScan   lagScan
	unblocked     time.Time
	rate          deadRate
	deadOver      overLimit
	followed      map[string]*followed // by the condition's id; nil before the first poll of a term
	followedSince time.Time            // that poll
	watched       time.Time
	scanned       time.Time
	queue         []event // events not yet accepted as deliveries

	companyShares, customerShares shares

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
	// maxQueuedEvents bounds the events that wait to be accepted. Those about customers may take half.
	maxQueuedEvents = 1024
	// maxGoneLanes bounds the removed lanes whose open breaker is remembered.
	maxGoneLanes = 4096
)

// An AppFunc returns the application of an endpoint, or zero.
type AppFunc func(a account.ID, endpoint fanout.ID) fanout.ID

// A SendFunc accepts an encoded event for delivery.
type SendFunc func(ctx context.Context, body []byte, orderingKey string, labels ...string) error

// Sources are the parts of the engine that a Reporter reads.
type Sources struct {
	Board   *condition.Board
	Reads   *reads.Reader
	Inspect func() *schedbridge.Inspector // the current term's scheduler
	NameOf  func(state.Lane) lane.Name
	QueueOf func(state.Lane) destinations.Queue
	AppOf   AppFunc

	IsCustomer func(a account.ID, app fanout.ID) bool
	ConsoleURL string // empty if the server does not know it

	ExplainWait func(*scheduler.LaneView) (isExcused, hasLimit bool)
	Jobs        *jobs.Service
	Probe       func(state.Lane) // ends a lane's wait for its breaker
}

// New returns a Reporter.
func New(c *core.Core, o Options, s Sources, send SendFunc) *Reporter {
	o.withDefaults()
	return &Reporter{
		core: c, opts: o, board: s.Board, reads: s.Reads, inspect: s.Inspect, nameOf: s.NameOf, queueOf: s.QueueOf, appOf: s.AppOf, send: send,
		explainWait: s.ExplainWait, jobs: s.Jobs, probe: s.Probe,
		consoleURL: s.ConsoleURL, isCustomer: s.IsCustomer, companyShares: newShares(), customerShares: newShares(), dropped: make(map[account.ID]drops),
		summaries: quota.New[source](quota.Rate{Burst: 1, Units: 1, Interval: time.Minute}),
	}
}

// Task returns the leader's task, which calls Poll.
func (r *Reporter) Task() runner.Task {
	poll := func(ctx context.Context) error { r.Poll(ctx, r.core.Now()); return nil }
	return runner.Task{Name: "operator_events", Every: pollInterval, Leader: true, Step: runner.Periodic(poll), EndTerm: r.forget}
}

// forget drops what is known of conditions, because another leader continues their events.
func (r *Reporter) forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.followed, r.watched = nil, time.Time{}
	r.lastLagScan = lagScan{}
	r.queue = slices.DeleteFunc(r.queue, func(ev event) bool { return ev.Condition != nil })
}

// Poll detects new events and sends the queued ones.
func (r *Reporter) Poll(ctx context.Context, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.core.IsCopy() { // it sends no events, and none about that time later
		if passed(watchInterval, r.watched, now) {
			r.watched = now
			r.observe(func() { r.board.Watch() })
		}
		return
	}
	r.observe(func() { r.takeBreakers(now) })
	if since := now.Sub(r.scanned); since >= scanInterval || since < 0 { // or the clock was set back
		r.scanned = now
		r.observe(func() { r.scanLanes(now) })
	}
	r.observe(func() { r.countDead(now) })
	r.observe(func() { r.followConditions(now) })
	r.observe(func() { r.reportDropped(now) })

	// The rest writes, so its panic must end the process.
	hasNewEvents := len(r.queue) > 0
	r.flush(ctx)
	if hasNewEvents || passed(watchInterval, r.unblocked, now) {
		r.unblocked = now
		if err := r.unblock(ctx, now); err != nil && !isTemporary(ctx, err) {
			r.core.Logger.Warn("operator events may wait behind older events that have failed", "error", err)
		}
	}
}

// observe calls a part of the detection. A panic of that part costs no event of the others.
func (r *Reporter) observe(fn func()) { r.board.Observe("an operator event", fn) }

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

// drop counts an event that is not sent.
func (r *Reporter) drop(ev *event, over fanout.ID) {
	if ev.isRetry {
		return
	}
	r.core.Metrics.EventsDropped.Inc()
	d := r.dropped[ev.account]
	r.dropped[ev.account] = drops{d.count + 1, cmp.Or(over, d.app)}
}

// A subject is what a destination stands for.
type subject struct {
	isEndpoint bool
	isCustomer bool
	app        fanout.ID // zero if the endpoint is deleted
}

func (r *Reporter) subjectOf(a account.ID, destination string) subject {
	endpoint, isEndpoint := fanout.EndpointPrefix.Parse(strings.TrimPrefix(destination, lane.FlowPrefix))
	if !isEndpoint {
		return subject{}
	}
	app := r.appOf(a, endpoint)
	return subject{isEndpoint: true, isCustomer: r.isCustomer(a, app), app: app}
}

// reportShared is report for an event about an account. It drops the event beyond the shares.
func (r *Reporter) reportShared(ev event, a account.ID, now time.Time) bool {
	about, shares := r.subjectOf(a, ev.Destination), &r.companyShares
	ev.account = a
	if about.isEndpoint {
		ev.AppID = formatApp(about.app)
	}
	if about.isCustomer {
		shares = &r.customerShares
	}
	ok, over := shares.take(a, about, now)
	if !ok || about.isCustomer && len(r.queue) >= maxQueuedEvents/2 {
		r.drop(&ev, over)
		return false
	}
	ev.describe(r.core.CustomerOf(ev.account, ev.Destination))
	return r.report(ev)
}

// report logs and queues an event, and returns false if the queue is full. Those about the server
// need no share: their alarms do not flap.
func (r *Reporter) report(ev event) bool {
	ev.At = ev.At.UTC().Truncate(time.Millisecond)
	r.core.Logger.Warn("operator event", "type", ev.Type, "event", json.RawMessage(ev.forLog().encode()))
	ev.Text = r.textOf(&ev)
	switch {
	case r.opts.Target == nil, ev.logOnly:
	case len(r.queue) >= maxQueuedEvents:
		r.drop(&ev, fanout.ID{})
		return false
	default:
		r.queue = append(r.queue, ev)
	}
	return true
}

// flush submits the queued events in order. After a temporary error they stay queued.
func (r *Reporter) flush(ctx context.Context) {
	for len(r.queue) > 0 {
		labels := []string{r.queue[0].Type}
		if r.queue[0].Condition != nil {
			labels = append(labels, conditionLabel)
		}
		err := r.send(ctx, r.queue[0].encode(), r.queue[0].orderingKey(), labels...)
		if err != nil && isTemporary(ctx, err) {
			return
		}
		if err != nil {
			r.core.Logger.Error("an operator event cannot be sent; check the events URL", "type", r.queue[0].Type, "error", err)
		}
		r.queue = r.queue[1:]
		runner.Advanced(ctx)
	}
	r.queue = nil
}

func isTemporary(ctx context.Context, err error) bool {
	return errors.Is(err, core.ErrOverloaded) || errors.Is(err, core.ErrStorageFull) || errors.Is(err, core.ErrUnknown) ||
		errors.Is(err, core.ErrNotLeader) || errors.Is(err, core.ErrClosed) || ctx.Err() != nil
}
