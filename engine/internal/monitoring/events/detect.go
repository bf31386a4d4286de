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

// scanLanes checks every lane for its breaker and its lag.
func (r *Reporter) scanLanes(now time.Time) {
	scan := lagScan{at: now, lanes: make(map[scheduler.LaneKey]laneLag)}
	r.inspect().EachLane(func(l *scheduler.LaneView) {
		r.checkLane(*l, now)
		r.breakers.visit(l.Key)
		r.addLag(&scan, l)
	})
	r.breakers.prune(now)
	r.reportLag(&scan)
}

// checkLane reports changes in a lane's breaker.
func (r *Reporter) checkLane(l scheduler.LaneView, now time.Time) {
	switch {
	case l.Breaker != scheduler.Closed && r.hasKeptFailing(&l) && r.breakers.opened(l.Key, now):
		if !r.reportBreaker(r.laneEvent(eventBreakerOpened, l, now), now) {
			r.breakers.closed(l.Key) // so its closing is not reported either
		}
	case l.Breaker == scheduler.Closed && r.breakers.closed(l.Key):
		ev := r.laneEvent(eventBreakerClosed, l, now)
		r.addWaiting(&ev)
		r.reportBreaker(ev, now)
	}
}

// hasKeptFailing reports whether two failures of a lane are breakerGrace apart, without a success since.
func (r *Reporter) hasKeptFailing(l *scheduler.LaneView) bool {
	return l.FailingSince != 0 && l.Successes == 0 &&
		r.queueOf(schedbridge.StateLane(l.Key)).FailedAt.Sub(schedbridge.WallTime(l.FailingSince)) >= breakerGrace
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
