package destinations

import (
	"cmp"
	"fmt"
	"time"

	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/internal/delivery/schedbridge"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/scheduler"
	"github.com/harepost/harepost/transport"
)

// The scheduler does not find every queue at a receiver. A receiver that it floods still has some successes,
// so no streak of failures shows the trouble, and only a person can state its number of workers.

const (
	// A lane is flooded if condition.ManyTimeouts, and one in floodedShare of its attempts, time out in a minute.
	floodedShare = 3

	// The timeouts within firstWave do not count. A burst has some before the scheduler can limit it.
	firstWave = 25 * time.Second

	// trialParallelism is suggested for a flooded lane. One worker of half a second serves it within the default timeout.
	trialParallelism = 16
)

// A timeoutWatch counts the timeouts of a lane with many failures, minute by minute.
type timeoutWatch struct {
	since           time.Time
	countedAt       time.Time
	timeouts, ended uint32 // LaneError.timeouts and LaneView.Ended at countedAt
	flooded         int    // the timeouts of the minute before countedAt; 0 until a minute is counted
}

// watchTimeouts continues a lane's watch from the last scan, or begins one. It returns false if the lane needs none.
func (s *Service) watchTimeouts(v *scheduler.LaneView, now time.Time) (w timeoutWatch, isWatched bool) {
	if last := s.lastScan.Load(); last != nil {
		w, isWatched = last.timeouts[v.Key]
	}
	if v.HasFutileRetries { // the deliveries are the cause, and a parallelism would let them delay the others
		return w, false
	}
	if !isWatched && v.Failures < condition.ManyTimeouts {
		return w, false
	}
	note, _ := s.lanes.get(schedbridge.StateLane(v.Key))
	next := timeoutWatch{since: cmp.Or(w.since, now), countedAt: now, timeouts: note.error.timeouts, ended: v.Ended}
	if now.Sub(next.since).Abs() < firstWave {
		return next, true
	}
	if now.Sub(w.countedAt).Abs() < time.Minute {
		return w, true
	}
	next.flooded = int(int32(next.timeouts - w.timeouts)) // the counters wrap around, and may have begun anew
	attempts := int(int32(next.ended - w.ended))
	return next, next.flooded >= condition.ManyTimeouts && floodedShare*next.flooded >= attempts
}

// reportTimeouts reports the lanes of sends that the last scan has found flooded. An endpoint has a single URL,
// which the scheduler paces.
func (r *Reporter) reportTimeouts(s *condition.Survey, explained map[state.Lane]bool) {
	scan := r.lastScan.Load()
	if scan == nil {
		return
	}
	for key, w := range scan.timeouts {
		l := schedbridge.StateLane(key)
		if w.flooded == 0 || s.Account != 0 && s.Account != key.Account {
			continue
		}
		s.Examined(1)
		name := r.NameOf(l)
		if isOfEndpoint(name) || r.isStopped(l) {
			continue
		}
		v, _ := r.inspect().Lane(l)
		subject, text := r.subject(l.Account, name)
		pending, parallelism := r.pending(l, &v), minNonZero(trialParallelism, (v.Limits.Parallelism+1)/2)
		s.Add(condition.Condition{
			Kind: condition.DestinationFailing, Subject: subject, Since: w.since, Count: pending, Code: string(transport.CodeTimeout), Receiver: subject.ID,
			Cause:   fmt.Sprintf("%s is failing: %d attempts have timed out within a minute%s", text, w.flooded, waiting(pending)),
			Advice:  condition.TimeoutAdvice + " Otherwise repair the receiver.",
			Command: condition.Command(fmt.Sprint("destinations set --parallelism ", parallelism), subject.ID),
		})
		explained[l] = true
	}
}
