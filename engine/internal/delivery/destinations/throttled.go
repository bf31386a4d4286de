package destinations

import (
	"fmt"
	"time"

	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/delivery/schedbridge"
	"github.com/harepost/harepost/internal/phrase"
	"github.com/harepost/harepost/scheduler"
)

// throttledAfter is how long automatic throttling may delay a delivery before that is reported.
const throttledAfter = time.Minute

// reportThrottled reports the lanes whose deliveries wait for a pace, a window or a breaker.
func (r *Reporter) reportThrottled(s *condition.Survey) {
	scan := r.lastScan.Load()
	if scan == nil {
		return
	}
	for _, key := range scan.delayed {
		if s.Account != 0 && s.Account != key.Account {
			continue
		}
		s.Examined(1)
		l := schedbridge.StateLane(key)
		v, _ := r.inspect().Lane(l)
		how := r.describeThrottling(&v)
		if how == "" {
			continue
		}
		name := r.NameOf(l)
		if c := r.core.CustomerOf(l.Account, name.String()); c != nil && c.Health.State == fanout.StateFailing {
			continue // the endpoint reports that itself
		}
		subject, text := r.subject(l.Account, name)
		pending := r.pending(l, &v)
		s.Add(condition.Condition{
			Kind: condition.DestinationThrottled, Subject: subject, Count: pending,
			Cause: text + " is throttled to " + how + waiting(pending), Command: condition.Command("destinations get", subject.ID),
		})
	}
}

// describeThrottling returns the rate and the reason of a lane's throttling, or "" if something else
// delays it.
func (r *Reporter) describeThrottling(lane *scheduler.LaneView) string {
	if r.behind(lane) != nil {
		return ""
	}
	for _, u := range r.inspect().URLs(schedbridge.StateLane(lane.Key)) {
		if lagOf(&u.LaneView, r.core.Now()) <= throttledAfter {
			continue
		}
		if reason := throttlingReason(lane, &u.LaneView); reason != "" {
			if u.HeldBy == scheduler.LaneLevel || lane.Pace > 0 { // all URLs are throttled, and each may have one delivery
				return formatRate(lane.Throughput) + ", because " + reason
			}
			return formatRate(u.Throughput) + ", because " + reason
		}
	}
	return ""
}

// throttlingReason returns why Harepost delays a URL of a lane, or "" if it is not the cause.
func throttlingReason(lane, url *scheduler.LaneView) string {
	hasRate := lane.Limits.Rate != 0 || url.Limits.Rate != 0 || url.HasQuota
	hasWindow := url.HeldBy == scheduler.URLLevel && lane.Crowding.Limit == 0 &&
		(url.Limits.Parallelism == 0 || url.Limit < url.Limits.Parallelism)
	switch {
	case url.Reason == scheduler.Paused, url.Reason == scheduler.Suspended, url.Reason.IsOutage():
		return ""
	case url.Breaker != scheduler.Closed, lane.Breaker != scheduler.Closed:
		return "failures have opened its circuit breaker"
	case url.Reason == scheduler.RetryAfter:
		return "it has asked for a pause with Retry-After"
	case url.Reason == scheduler.Rate && !hasRate, url.Pace > 0 && url.Failures > 0:
		return "it has refused attempts at a higher rate"
	case url.Reason == scheduler.Concurrency && hasWindow:
		return "it handles no more with over " + phrase.Plural(url.Limit, "concurrent attempt", "concurrent attempts")
	case url.Reason == scheduler.Concurrency && lane.HasQueue:
		return "more concurrent attempts would time out there"
	}
	return ""
}

// formatRate returns a number of attempts per second as text, per minute if it is below 1.
func formatRate(perSecond float64) string {
	if perSecond < 1 {
		return phrase.Plural(int(60*perSecond+0.5), "attempt", "attempts") + " a minute"
	}
	return fmt.Sprintf("%.1f attempts a second", perSecond)
}
