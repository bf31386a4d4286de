package events

import (
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/outage"
	"github.com/harepost/harepost/engine/internal/schedbridge"
	"github.com/harepost/harepost/scheduler"
)

// takeBreakers reports the breakers that have opened or closed.
func (r *Reporter) takeBreakers(now time.Time) {
	for range maxQueuedEvents {
		ev, view, ok := r.inspect().NextEvent()
		switch {
		case !ok:
			return
		case ev.Kind == scheduler.BreakerOpened && r.breakers.opened(ev.Lane, now):
			r.reportLane(r.laneEvent(eventBreakerOpened, view, schedbridge.WallTime(ev.At)), view.Key, now)
		case ev.Kind == scheduler.BreakerClosed && r.breakers.closed(ev.Lane):
			r.reportLane(r.laneEvent(eventBreakerClosed, view, schedbridge.WallTime(ev.At)), view.Key, now)
		}
	}
}

// scanLanes checks every lane for failures and lag.
func (r *Reporter) scanLanes(now time.Time) {
	worst := scheduler.LaneView{OldestDue: schedbridge.Time(now)}
	r.failing.begin()
	r.inspect().EachLane(func(l *scheduler.LaneView) {
		r.checkLane(*l, now)
		r.breakers.visit(l.Key)
		if lags(l) && l.OldestDue < worst.OldestDue {
			worst = *l
		}
	})
	r.failing.end()
	r.breakers.prune(now)
	age := now.Sub(schedbridge.WallTime(worst.OldestDue))
	limit := r.opts.Lag
	switch r.lag.update(age.Seconds(), limit.Seconds()) {
	case overNow:
		r.report(r.lagging(eventLag, worst, age, now))
	case underNow:
		r.report(r.lagging(eventLagCleared, worst, age, now))
	}
}

// checkLane reports changes in a lane's breaker and health.
func (r *Reporter) checkLane(l scheduler.LaneView, now time.Time) {
	// takeBreakers misses a change if the scheduler dropped it, or it came during breakerPause.
	switch {
	case l.Breaker != scheduler.Closed && r.breakers.opened(l.Key, now):
		r.reportLane(r.laneEvent(eventBreakerOpened, l, now), l.Key, now)
	case l.Breaker == scheduler.Closed && r.breakers.closed(l.Key):
		r.reportLane(r.laneEvent(eventBreakerClosed, l, now), l.Key, now)
	}
	if l.FailingSince == 0 {
		if r.failing.recovered(l.Key) {
			r.reportLane(r.laneEvent(eventRecovered, l, now), l.Key, now)
		}
		return
	}
	since := now.Sub(schedbridge.WallTime(l.FailingSince))
	if l.Reason.IsOutage() { // the receiver has no chance to show that it works
		since = 0
	}
	if after := r.failing.failing(l.Key, since, r.opts.FailingAfter); after > 0 {
		ev := r.laneEvent(eventFailing, l, now)
		ev.ThresholdSeconds = int64(after.Seconds())
		r.reportLane(ev, l.Key, now)
	}
}

// lags reports whether a lane waits for capacity, rather than for a breaker, a pause, Retry-After
// or a configured rate or quota. Slow jobs are meant to wait for a configured parallelism too.
func lags(l *scheduler.LaneView) bool {
	if !l.Waits || l.HasQuota || l.Long > 0 && l.Limits.Parallelism != 0 && l.Reason == scheduler.Concurrency || account.ID(l.Key.Account) == core.OperatorAccount {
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

func (r *Reporter) lagging(kind string, l scheduler.LaneView, age time.Duration, now time.Time) event {
	ev := event{Type: kind, At: now}
	if l.Key != (scheduler.LaneKey{}) {
		ev = event{Type: kind, At: now, AccountID: account.ID(l.Key.Account).String(), Destination: r.nameOf(schedbridge.StateLane(l.Key)).String(), WaitingFor: l.Reason.String()}
		ev.describe(r.core.CustomerOf(account.ID(l.Key.Account), ev.Destination))
	}
	seconds := int64(age.Seconds())
	ev.LagSeconds, ev.ThresholdSeconds = &seconds, int64(r.opts.Lag.Seconds())
	return ev
}

// laneEvent returns an event about a lane.
func (r *Reporter) laneEvent(kind string, l scheduler.LaneView, at time.Time) event {
	ev := event{
		Type: kind, At: at,
		AccountID:   account.ID(l.Key.Account).String(),
		Destination: r.nameOf(schedbridge.StateLane(l.Key)).String(),
		Failures:    &l.Failures, Successes: &l.Successes,
		logOnly: account.ID(l.Key.Account) == core.OperatorAccount,
	}
	if l.FailingSince != 0 {
		since := schedbridge.WallTime(l.FailingSince)
		ev.FailingSince, ev.FailingSeconds = &since, int64(at.Sub(since).Seconds())
	}
	if l.Breaker == scheduler.Open {
		probe := schedbridge.WallTime(l.ProbeAt)
		ev.ProbeAt = &probe
	}
	return ev
}

// countDead reports when the last hour's dead letters cross the threshold.
func (r *Reporter) countDead(now time.Time) {
	n := r.rate.count(r.core.Metrics.Dead.Load(), now)
	limit := r.opts.DeadLetters
	kind := ""
	switch r.deadOver.update(float64(n), float64(limit)) {
	case overNow:
		kind = eventDeadLetters
	case underNow:
		kind = eventDeadLettersCleared
	default:
		return
	}
	r.report(event{Type: kind, At: now, DeadLetters: &n, Threshold: limit})
}

// checkClock reports when the system clock is doubted, and when it is trusted again.
func (r *Reporter) checkClock(now time.Time) {
	lead := r.core.Clock.Lead()
	if r.leapt == (lead != 0) {
		return
	}
	kind := eventClockTrusted
	if r.leapt = lead != 0; r.leapt {
		kind = eventClockLeapt
	}
	r.report(event{Type: kind, At: now, LeapSeconds: int64(lead.Round(time.Second).Seconds())})
}

// checkOutages reports when deliveries begin to wait for an outage, and when none waits any more.
func (r *Reporter) checkOutages(now time.Time) {
	current := r.core.Outages.Current(now)
	for _, o := range r.outages {
		if outage.Index(current, o.Cause) < 0 {
			since := o.Since.UTC().Truncate(time.Millisecond)
			r.report(event{Type: eventOutageEnded, At: now, Cause: string(o.Cause), FailingSince: &since})
		}
	}
	for _, o := range current {
		if outage.Index(r.outages, o.Cause) < 0 {
			r.report(event{Type: eventOutageBegan, At: o.Since, Cause: string(o.Cause), Detail: o.Detail})
		}
	}
	r.outages = current
}
