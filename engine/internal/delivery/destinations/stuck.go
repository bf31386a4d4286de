package destinations

import (
	"fmt"
	"math"
	"time"

	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/views/stats"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/scheduler"
)

// A send is stuck if it keeps failing although its receiver accepts others, or while it blocks an ordering key.
// It becomes a dead letter only after hours, and late only after minutes, so a person hears of it from here.

// reportStuck reports the stuck sends of a lane, and returns those whose failures are their own.
func (r *Reporter) reportStuck(s *condition.Survey, f *stats.FailingLane, v *scheduler.LaneView) (stuck []delivery.ID) {
	isReported := r.LateLanes(f.Account)[f.Lane] != nil
	for i := range f.Deliveries {
		streak := &f.Deliveries[i]
		if !streak.Isolated && !streak.IsOrdered {
			continue
		}
		s.Examined(1)
		d, err := r.readPending(f.Lane, streak.Delivery)
		if err != nil || !r.hasFailedOften(&d, f.Lane, v) { // it may have been canceled, or replayed since
			continue
		}
		since := d.failures()[0].StartedAt
		isAlone := streak.Isolated && !isRandom(v, len(d.failures()), v.Failures, v.Successes)
		blocks := streak.IsOrdered && (isAlone || d.UpdatedAt.Sub(since) >= passingFailure)
		if streak.Isolated || blocks && d.LastStatus != 0 {
			stuck = append(stuck, d.ID)
		}
		subject, text := r.subject(f.Account, f.Name)
		c := condition.Condition{Since: since, Code: d.Cause(), Receiver: subject.ID, Command: condition.Command("deliveries get", d.ID.String())}
		switch {
		case blocks:
			c.Kind, c.Subject = condition.OrderBlocked, condition.Subject{Type: condition.OfDelivery, ID: d.ID.String(), Account: subject.Account}
			c.Cause = fmt.Sprintf("The delivery %s blocks the ordering key %q: it %s.", d.ID, d.OrderingKey, d.describeFailures())
			c.Advice = "Remove the cause, and run the delivery now; or cancel it to let the later sends go."
		case isAlone && !isReported:
			c.Kind, c.Subject, c.Count, isReported = condition.DeliveriesOverdue, subject, 1, true
			c.Cause = fmt.Sprintf("%s accepts other deliveries, but %s %s.", text, d.ID, d.describeFailures())
			c.Advice = "Find out why the receiver fails this one. Then run it now, or cancel it."
		default:
			continue
		}
		s.Add(c)
	}
	return stuck
}

// hasFailedOften reports whether a send has had five failures, or has kept failing after it may have done its
// work. Such a send is retried so seldom that five failures would take over an hour. Two can be chance even
// if the last minute has had no other, so they are compared with the receiver's day.
func (r *Reporter) hasFailedOften(d *pendingRow, l state.Lane, v *scheduler.LaneView) bool {
	failures := d.failures()
	switch n := len(failures); {
	case n >= delivery.BriefAttempts:
		return true
	case d.row.Tally(failures).Worked < 2 || d.UpdatedAt.Sub(failures[0].StartedAt) < passingFailure:
		return false
	case n >= minFailures:
		return true
	}
	day := r.sources.Stats.ReceiverPeriod(stats.OfDestination(l.Account, l.Destination), 24*time.Hour).Totals
	return !isRandom(v, len(failures), int(day.FailedAttempts), int(day.Delivered))
}

// isRandom reports whether chance would make a delivery fail n times in a row, at a lane with these results.
// The failed retries of other deliveries lengthen that row, because each delivery may be retried only seldom.
func isRandom(v *scheduler.LaneView, n, failures, successes int) bool {
	share := min(float64(max(failures-n, 0))/float64(max(successes+failures, 1)), maxRandomShare)
	return math.Pow(share, float64(max(n, 1+v.FailedRetries)))*v.Throughput*chanceHorizon.Seconds() >= 1
}
