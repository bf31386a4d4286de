package events

import (
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/delivery/schedbridge"
	"github.com/harepost/harepost/engine/internal/views/stats"
	"github.com/harepost/harepost/scheduler"
)

// breakerGrace is how long a receiver must have failed before its open breaker is reported. Its
// conditions wait as long, so a short deploy causes no event.
const breakerGrace = stats.SuccessMemory

// takeBreakers checks the lanes whose breakers have opened or closed.
func (r *Reporter) takeBreakers(now time.Time) {
	for range maxQueuedEvents {
		_, view, ok := r.inspect().NextEvent()
		if !ok {
			return
		}
		r.checkLane(view, now)
	}
}

// reportBreaker reports the event of a breaker, unless it is a customer's, whose failure has one event.
func (r *Reporter) reportBreaker(ev event, now time.Time) (isReported bool) {
	return !r.subjectOf(ev.accountID(), ev.Destination).isCustomer && r.reportShared(ev, ev.accountID(), now)
}

// waitsForCustomer reports whether a lane is delayed by what a customer's receiver can take.
func (r *Reporter) waitsForCustomer(l *scheduler.LaneView) bool {
	name := r.nameOf(schedbridge.StateLane(l.Key))
	return l.Reason != scheduler.Turn && r.subjectOf(account.ID(l.Key.Account), name.String()).isCustomer
}

// scanLanes checks every lane for its breaker and its lag.
func (r *Reporter) scanLanes(now time.Time) {
	worst := scheduler.LaneView{OldestDue: schedbridge.Time(now)}
	r.inspect().EachLane(func(l *scheduler.LaneView) {
		r.checkLane(*l, now)
		r.breakers.visit(l.Key)
		if lags(l) && l.OldestDue < worst.OldestDue && !r.waitsForCustomer(l) {
			worst = *l
		}
	})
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

// checkLane reports changes in a lane's breaker.
func (r *Reporter) checkLane(l scheduler.LaneView, now time.Time) {
	hasLasted := l.FailingSince != 0 && now.Sub(schedbridge.WallTime(l.FailingSince)) >= breakerGrace && l.Successes == 0
	switch {
	case l.Breaker != scheduler.Closed && hasLasted && r.breakers.opened(l.Key, now):
		if !r.reportBreaker(r.laneEvent(eventBreakerOpened, l, now), now) {
			r.breakers.closed(l.Key) // so its closing is not reported either
		}
	case l.Breaker == scheduler.Closed && r.breakers.closed(l.Key):
		ev := r.laneEvent(eventBreakerClosed, l, now)
		r.addWaiting(&ev)
		r.reportBreaker(ev, now)
	}
}

// lags reports whether a lane waits for capacity, rather than for a breaker, a pause, Retry-After
// or a configured rate or quota. Slow jobs are meant to wait for a configured parallelism too.
func lags(l *scheduler.LaneView) bool {
	jobsWaitAsConfigured := l.Long > 0 && l.Limits.Parallelism != 0 && l.Reason == scheduler.Concurrency
	if !l.Waits || l.HasQuota || jobsWaitAsConfigured || account.ID(l.Key.Account) == core.OperatorAccount {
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
		logOnly:     account.ID(l.Key.Account) == core.OperatorAccount,
	}
	if l.FailingSince != 0 {
		since := schedbridge.WallTime(l.FailingSince)
		ev.FailingSince, ev.FailingSeconds = &since, int64(at.Sub(since).Seconds())
	}
	ev.addCounts(&l)
	return ev
}

// addCounts adds a lane's last minute and its next probe.
func (ev *event) addCounts(l *scheduler.LaneView) {
	ev.Failures, ev.Successes = new(l.Failures), new(l.Successes)
	if l.Breaker == scheduler.Open {
		ev.ProbeAt = new(schedbridge.WallTime(l.ProbeAt))
	}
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
