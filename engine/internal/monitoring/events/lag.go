package events

import (
	"cmp"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/delivery/schedbridge"
	"github.com/harepost/harepost/scheduler"
)

// A lagScan finds the lane that has waited longest for capacity. The reason for a wait changes from one
// instant to the next, so a lane's lag counts only from the last scan that has found an excuse.
//
// These excuse a wait: a pause, Retry-After, an outage, a circuit breaker, a customer's slow receiver, a
// configured rate or quota, slow jobs, and a backlog that drains at a configured parallelism.
type lagScan struct {
	at    time.Time
	lanes map[scheduler.LaneKey]laneLag // those without an excuse

	worst    scheduler.LaneView
	worstLag time.Duration
}

type laneLag struct {
	excusedAt time.Time
	pending   int64 // only at a configured limit
}

// addLag adds a lane to a scan.
func (r *Reporter) addLag(scan *lagScan, l *scheduler.LaneView) {
	lag := scan.at.Sub(schedbridge.WallTime(l.OldestDue))
	if !l.Waits || lag <= 0 || account.ID(l.Key.Account) == core.OperatorAccount {
		return
	}
	// The reported lane has not caught up just because it has begun to drain.
	if isReported := r.lag.over && l.Key == r.laggingLane; !isReported || isHalted(l) {
		isExcused, hasLimit := r.explainWait(l)
		if isExcused || r.waitsForCustomer(l) {
			return
		}
		before := r.lastLagScan.lanes[l.Key]
		next := laneLag{excusedAt: cmp.Or(before.excusedAt, r.lastLagScan.at, scan.at)}
		if hasLimit {
			next.pending = r.queueOf(schedbridge.StateLane(l.Key)).Pending
		}
		if isDraining := next.pending < before.pending; isDraining || next.excusedAt.After(scan.at) { // or the clock was set back
			next.excusedAt = scan.at
		}
		scan.lanes[l.Key] = next
		lag = min(lag, scan.at.Sub(next.excusedAt))
	}
	if lag > scan.worstLag {
		scan.worst, scan.worstLag = *l, lag
	}
}

// isHalted reports whether a lane may not move for days. It must not hide the lag of others meanwhile.
func isHalted(l *scheduler.LaneView) bool {
	return l.Breaker != scheduler.Closed || l.Reason == scheduler.Paused || l.Reason == scheduler.Suspended
}

// waitsForCustomer reports whether a lane is delayed by what a customer's receiver can take.
func (r *Reporter) waitsForCustomer(l *scheduler.LaneView) bool {
	return l.Reason != scheduler.Turn && r.subjectOf(account.ID(l.Key.Account), r.nameOf(schedbridge.StateLane(l.Key)).String()).isCustomer
}

// reportLag ends a scan, and reports when its worst lag crosses the threshold.
func (r *Reporter) reportLag(scan *lagScan) {
	r.lastLagScan = *scan
	switch r.lag.update(scan.worstLag.Seconds(), r.opts.Lag.Seconds()) {
	case overNow:
		r.laggingLane = scan.worst.Key
		r.report(r.lagEvent(eventLag, scan, scan.at.Sub(schedbridge.WallTime(scan.worst.OldestDue))))
	case underNow:
		ev, reported := r.lagEvent(eventLagCleared, scan, scan.worstLag), schedbridge.StateLane(r.laggingLane)
		if v, _ := r.inspect().Lane(reported); v.Waits && isHalted(&v) {
			ev.Waiting = new(r.queueOf(reported).Pending)
		}
		r.report(ev)
	}
}

func (r *Reporter) lagEvent(kind string, scan *lagScan, lag time.Duration) event {
	ev := event{Type: kind, At: scan.at, LagSeconds: new(int64(lag.Seconds())), ThresholdSeconds: int64(r.opts.Lag.Seconds())}
	if l := &scan.worst; l.Key != (scheduler.LaneKey{}) {
		ev.AccountID = account.ID(l.Key.Account).String()
		ev.Destination = r.nameOf(schedbridge.StateLane(l.Key)).String()
		ev.WaitingFor = l.Reason.String()
		ev.describe(r.core.CustomerOf(account.ID(l.Key.Account), ev.Destination))
	}
	return ev
}
