package destinations

import (
	"slices"

	"github.com/harepost/harepost/engine/internal/delivery/schedbridge"
	"github.com/harepost/harepost/scheduler"
)

// ExplainWait says whether a lane's due deliveries wait for something other than capacity: a breaker, an
// outage, a pause, Retry-After, or a configured rate or quota. Slow jobs are meant to wait for a configured
// parallelism too. hasLimit is true if a rate or a parallelism is configured.
func (s *Service) ExplainWait(v *scheduler.LaneView) (isExcused, hasLimit bool) {
	l := schedbridge.StateLane(v.Key)
	var urls []scheduler.URLView
	if v.HeldBy == scheduler.URLLevel {
		urls = s.inspect().URLs(l)
	}
	hasRate := v.Limits.Rate != 0 || slices.ContainsFunc(urls, func(u scheduler.URLView) bool { return u.Waits && u.Limits.Rate != 0 })
	hasParallelism := v.Limits.Parallelism != 0 || slices.ContainsFunc(urls, func(u scheduler.URLView) bool { return u.Waits && u.Limits.Parallelism != 0 })

	// Short pauses fall between two scans, and leave an adaptive pace behind.
	note, _ := s.lanes.get(l)
	followsRetryAfter := note.error.hasRetryAfter && (v.Failures > 0 || v.Reason == scheduler.Rate)

	switch v.Reason {
	case scheduler.Turn:
	case scheduler.Concurrency:
		isExcused = hasParallelism && v.Long > 0
	case scheduler.Rate:
		isExcused = hasRate
	default:
		isExcused = true
	}
	return isExcused || followsRetryAfter || v.HasQuota, hasRate || hasParallelism
}
