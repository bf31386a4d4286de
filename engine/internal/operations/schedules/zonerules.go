package schedules

import (
	"time"

	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/internal/cron"
)

// applyZoneRules sets a stored schedule's next time by this node's zone rules, and reports whether
// it has moved. The result may be stored only with a new plan, or if it is due.
func applyZoneRules(s *record.Schedule) (moved bool) {
	if s.Paused || !cron.NamesZone(s.Cron, s.Zone) {
		return false
	}
	times, err := cron.Parse(s.Cron, s.Zone)
	if err != nil { // this node lacks the zone, which the run reports
		return false
	}
	stored := s.NextAt
	s.NextAt = correctedNext(s, times)
	return !s.NextAt.Equal(stored)
}

// correctedNext repeats a schedule's last plan. If that had other rules, it treats their replacement
// like a change of the clocks: a wall time that has run is not repeated, and one that was planned is
// not skipped. The record does not name its rules, so the zone's recent offsets stand in for them.
func correctedNext(s *record.Schedule, times *cron.Expression) time.Time {
	if !s.UpdatedAt.Before(s.NextAt) && times.Has(s.NextAt) {
		return s.NextAt // a new expression may have kept this due time; see setTimes
	}
	next, last := nextAfter(s, times, s.PlannedFrom), lastPlannedRun(s)
	if next.Equal(s.NextAt) && (!last.After(s.UpdatedAt) || times.Has(last)) {
		return next // the rules agree
	}
	for _, shift := range times.Shifts(last) {
		if again := last.Add(shift); again.After(s.PlannedFrom) && times.Has(again) {
			return nextAfter(s, times, again) // the last run was early
		}
	}
	for _, shift := range times.Shifts(s.NextAt) {
		right := s.NextAt.Add(shift)
		if right.After(s.PlannedFrom) || !next.After(s.NextAt) || !times.Has(right) {
			continue
		}
		// The right time had passed when the plan was made. A run at that time was either this one,
		// or the previous one by the other rules.
		if !hasRun(s, right) || times.Has(right.Add(shift)) {
			return s.NextAt
		}
	}
	return next
}

// lastPlannedRun returns the time of the last run before a schedule's plan, or zero.
func lastPlannedRun(s *record.Schedule) time.Time {
	for i := range s.Recent {
		if r := &s.Recent[i]; isPlannedRun(r) && !r.PlannedAt.After(s.PlannedFrom) {
			return r.PlannedAt
		}
	}
	return time.Time{}
}
