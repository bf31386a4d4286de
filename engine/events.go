package engine

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"github.com/harepost/harepost/scheduler"
)

// EventOptions configure which problems are reported to the operator, and where. The zero value of
// a field selects its default.
type EventOptions struct {
	// Target receives the events, as deliveries of the operator's account. Its host needs no
	// verified domain, but the address guard applies. If it is nil, events are only logged.
	Target *Target

	// Secret signs the events and immediately replaces the previous secret. If it is empty, the
	// stored secret is kept or a new one is generated.
	Secret string

	// FailingAfter lists, in ascending order, the durations without a success after which a
	// destination is reported. Default 1 h, 6 h and 24 h. An empty non-nil slice disables the
	// event.
	FailingAfter []time.Duration

	// Lag is how long a due delivery may wait for capacity before it is reported. Default 5 min. A
	// negative value disables the event.
	Lag time.Duration

	// DeadLetters is how many deliveries, across all accounts, may become dead letters or be
	// rejected within an hour before that is reported. Default 100. A negative value disables the
	// event.
	DeadLetters int
}

func (o *EventOptions) withDefaults() {
	if o.FailingAfter == nil {
		o.FailingAfter = []time.Duration{time.Hour, 6 * time.Hour, 24 * time.Hour}
	}
	setDefault(&o.Lag, 5*time.Minute)
	setDefault(&o.DeadLetters, 100)
}

// events detects problems and reports them in the log and as signed webhooks.
//
// Its state is in memory, so a lasting problem may be reported again after a restart. An accepted
// event is as durable as any delivery. Problems with delivering the events themselves are only
// logged.
type events struct {
	engine   *Engine
	mu       sync.Mutex // guards the fields below
	breakers reportedBreakers
	failing  reportedFailures
	lag      overLimit
	rate     deadRate
	deadOver overLimit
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

// eventPolicy retries long enough for a receiver that is down overnight.
var eventPolicy = Policy{
	MaxAttempts: 20, BaseDelay: time.Second, MaxDelay: time.Hour, Timeout: 10 * time.Second, RespectRetryAfter: true,
}

// An event is the JSON body of a report to the operator.
type event struct {
	Type             string     `json:"type"`
	At               time.Time  `json:"at"`
	AccountID        string     `json:"account_id,omitempty"`
	Destination      string     `json:"destination,omitempty"` // as in https://host:port
	FailingSince     *time.Time `json:"failing_since,omitempty"`
	FailingSeconds   int64      `json:"failing_seconds,omitempty"`
	Failures         *int       `json:"failures_last_minute,omitempty"`
	Successes        *int       `json:"successes_last_minute,omitempty"`
	ProbeAt          *time.Time `json:"probe_at,omitempty"`
	LagSeconds       *int64     `json:"lag_seconds,omitempty"`
	WaitingFor       string     `json:"waiting_for,omitempty"`
	DeadLetters      *int       `json:"dead_letters_last_hour,omitempty"`
	ThresholdSeconds int64      `json:"threshold_seconds,omitempty"`
	Threshold        int        `json:"threshold,omitempty"`
	Count            int        `json:"count,omitempty"`

	logOnly bool // concerns the delivery of events, so it is only logged
}

// The types of events.
const (
	eventBreakerOpened      = "destination.breaker_opened"
	eventBreakerClosed      = "destination.breaker_closed"
	eventFailing            = "destination.failing"
	eventRecovered          = "destination.recovered"
	eventLag                = "deliveries.lagging"
	eventLagCleared         = "deliveries.lag_cleared"
	eventDeadLetters        = "dead_letters.many"
	eventDeadLettersCleared = "dead_letters.cleared"
	eventDropped            = "events.dropped"
)

func (e *Engine) watchEvents() {
	ctx := e.ctx
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			if e.isLeader() {
				e.withState(func() { e.events.poll(ctx, e.opts.Now()) })
			}
		case <-ctx.Done():
			return
		}
	}
}

// poll detects new events and sends the queued ones.
func (v *events) poll(ctx context.Context, now time.Time) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.takeBreakers(now)
	if since := now.Sub(v.scanned); since >= scanInterval || since < 0 { // or the clock was set back
		v.scanned = now
		v.scanLanes(now)
	}
	v.countDead(now)
	v.reportDropped(now)
	v.send(ctx)
}

// reportDropped reports the number of dropped events, once the queue and the budget allow it.
func (v *events) reportDropped(now time.Time) {
	if v.dropped > 0 && len(v.queue) < maxQueuedEvents && v.budget.take(now) {
		v.add(event{Type: eventDropped, At: now, Count: v.dropped})
		v.dropped = 0
	}
}

// report logs and queues an event, or drops it if this minute's budget is spent.
func (v *events) report(ev event) {
	if v.budget.take(ev.At) {
		v.add(ev)
	} else {
		v.dropped++
	}
}

func (v *events) add(ev event) {
	ev.At = ev.At.UTC().Truncate(time.Millisecond)
	body, err := json.Marshal(&ev)
	if err != nil {
		panic("engine: encode an event: " + err.Error()) // numbers and text only
	}
	v.engine.opts.Logger.Warn("operator event", "type", ev.Type, "event", json.RawMessage(body))
	switch {
	case v.engine.opts.Events.Target == nil, ev.logOnly:
	case len(v.queue) >= maxQueuedEvents:
		v.dropped++
	default:
		v.queue = append(v.queue, ev)
	}
}

// send submits the queued events in order. After a temporary error they stay queued.
func (v *events) send(ctx context.Context) {
	for len(v.queue) > 0 {
		_, err := v.engine.Send(ctx, OperatorAccount, v.delivery(&v.queue[0]))
		if errors.Is(err, ErrOverloaded) || errors.Is(err, ErrStorageFull) || errors.Is(err, ErrUnknown) || errors.Is(err, ErrNotLeader) || errors.Is(err, ErrClosed) {
			return
		}
		if err != nil {
			v.engine.opts.Logger.Error("an operator event cannot be sent; check the events URL", "type", v.queue[0].Type, "error", err)
		}
		v.queue = v.queue[1:]
	}
	v.queue = nil
}

func (v *events) delivery(ev *event) *Send {
	body, err := json.Marshal(ev)
	if err != nil {
		panic("engine: encode an event: " + err.Error())
	}
	return &Send{
		Target:  *v.engine.opts.Events.Target,
		Method:  "POST",
		Headers: []Header{{Name: "Content-Type", Value: "application/json"}},
		Body:    body,
		Policy:  eventPolicy,
		Sign:    true,
		Labels:  []string{ev.Type},
	}
}

// takeBreakers reports the breakers that have opened or closed.
func (v *events) takeBreakers(now time.Time) {
	for range maxQueuedEvents {
		ev, view, ok := v.engine.dispatcher().nextEvent()
		switch {
		case !ok:
			return
		case ev.Kind == scheduler.BreakerOpened && v.breakers.opened(ev.Lane, now):
			v.report(v.laneEvent(eventBreakerOpened, view, timeOf(ev.At)))
		case ev.Kind == scheduler.BreakerClosed && v.breakers.closed(ev.Lane):
			v.report(v.laneEvent(eventBreakerClosed, view, timeOf(ev.At)))
		}
	}
}

// scanLanes checks every lane for failures and lag.
func (v *events) scanLanes(now time.Time) {
	worst := scheduler.LaneView{OldestDue: schedulerTime(now)}
	v.failing.begin()
	v.engine.dispatcher().eachView(func(l *scheduler.LaneView) {
		v.checkLane(*l, now)
		if lags(l) && l.OldestDue < worst.OldestDue {
			worst = *l
		}
	})
	v.failing.end()
	v.breakers.prune(now)
	age := now.Sub(timeOf(worst.OldestDue))
	limit := v.engine.opts.Events.Lag
	switch v.lag.update(age.Seconds(), limit.Seconds()) {
	case overNow:
		v.report(v.lagging(eventLag, worst, age, now))
	case underNow:
		v.report(v.lagging(eventLagCleared, worst, age, now))
	}
}

// checkLane reports changes in a lane's breaker and health.
func (v *events) checkLane(l scheduler.LaneView, now time.Time) {
	// takeBreakers misses a change if the scheduler dropped it, or it came during breakerPause.
	switch {
	case l.Breaker != scheduler.Closed && v.breakers.opened(l.Key, now):
		v.report(v.laneEvent(eventBreakerOpened, l, now))
	case l.Breaker == scheduler.Closed && v.breakers.closed(l.Key):
		v.report(v.laneEvent(eventBreakerClosed, l, now))
	}
	if l.FailingSince == 0 {
		if v.failing.recovered(l.Key) {
			v.report(v.laneEvent(eventRecovered, l, now))
		}
		return
	}
	since := now.Sub(timeOf(l.FailingSince))
	if after := v.failing.failing(l.Key, since, v.engine.opts.Events.FailingAfter); after > 0 {
		ev := v.laneEvent(eventFailing, l, now)
		ev.ThresholdSeconds = int64(after.Seconds())
		v.report(ev)
	}
}

// lags reports whether a lane waits for capacity, rather than for a breaker, a pause, Retry-After
// or a configured rate.
func lags(l *scheduler.LaneView) bool {
	if !l.Waits || AccountID(l.Key.Account) == OperatorAccount {
		return false
	}
	switch l.Reason {
	case scheduler.Turn, scheduler.Concurrency:
		return true
	case scheduler.Rate:
		return l.Limits.Rate == 0
	}
	return false
}

func (v *events) lagging(kind string, l scheduler.LaneView, age time.Duration, now time.Time) event {
	ev := event{Type: kind, At: now}
	if l.Key != (scheduler.LaneKey{}) {
		ev = event{Type: kind, At: now, AccountID: AccountID(l.Key.Account).String(), Destination: v.engine.nameOf(stateLane(l.Key)).String(), WaitingFor: l.Reason.String()}
	}
	seconds := int64(age.Seconds())
	ev.LagSeconds, ev.ThresholdSeconds = &seconds, int64(v.engine.opts.Events.Lag.Seconds())
	return ev
}

// laneEvent returns an event about a lane.
func (v *events) laneEvent(kind string, l scheduler.LaneView, at time.Time) event {
	ev := event{
		Type: kind, At: at,
		AccountID:   AccountID(l.Key.Account).String(),
		Destination: v.engine.nameOf(stateLane(l.Key)).String(),
		Failures:    &l.Failures, Successes: &l.Successes,
		logOnly: AccountID(l.Key.Account) == OperatorAccount,
	}
	if l.FailingSince != 0 {
		since := timeOf(l.FailingSince)
		ev.FailingSince, ev.FailingSeconds = &since, int64(at.Sub(since).Seconds())
	}
	if l.Breaker == scheduler.Open {
		probe := timeOf(l.ProbeAt)
		ev.ProbeAt = &probe
	}
	return ev
}

// countDead reports when the last hour's dead letters cross the threshold.
func (v *events) countDead(now time.Time) {
	n := v.rate.count(v.engine.metrics.dead.Load(), now)
	limit := v.engine.opts.Events.DeadLetters
	kind := ""
	switch v.deadOver.update(float64(n), float64(limit)) {
	case overNow:
		kind = eventDeadLetters
	case underNow:
		kind = eventDeadLettersCleared
	default:
		return
	}
	v.report(event{Type: kind, At: now, DeadLetters: &n, Threshold: limit})
}

func timeOf(t scheduler.Time) time.Time { return time.UnixMilli(int64(t)).UTC() }
