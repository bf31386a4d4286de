package schedules

import (
	"slices"
	"time"

	"github.com/harepost/harepost/engine/internal/clock"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/internal/cron"
)

const (
	// maxRecent is the length of a schedule's list of runs. The list of deliveries has the earlier ones.
	maxRecent = 10
	// maxKept bounds that list together with the pending runs that SkipIfPending keeps beyond it.
	maxKept = 100

	// maxSetBack is how far the clock may go back while schedules just wait for their times. The
	// engine does not doubt the clocks of two leaders that differ by as much.
	maxSetBack = clock.MaxDowntime
)

// isAhead reports whether a time was read from a clock that has been set back since.
func isAhead(read, now time.Time) bool { return read.Sub(now) > maxSetBack }

// isDue reports whether a schedule's next time has come.
func isDue(s *record.Schedule, now time.Time) bool { return !s.NextAt.IsZero() && !s.NextAt.After(now) }

// plan sets a schedule's next time after now.
func plan(s *record.Schedule, times *cron.Expression, now time.Time) {
	s.NextAt, s.PlannedFrom = (time.Time{}), now
	if !s.Paused {
		s.NextAt = nextAfter(s, times, now)
	}
}

// nextAfter is times.Next without the runs that a clock which was ahead has made.
func nextAfter(s *record.Schedule, times *cron.Expression, after time.Time) time.Time {
	next := times.Next(after)
	for hasRun(s, next) {
		next = times.Next(next)
	}
	return next
}

// hasRun reports whether one of a schedule's recent runs was made for a time.
func hasRun(s *record.Schedule, at time.Time) bool {
	return slices.ContainsFunc(s.Recent, func(r record.Run) bool { return isPlannedRun(&r) && r.PlannedAt.Equal(at) })
}

// isPlannedRun reports whether a run was made, and not on request.
func isPlannedRun(r *record.Run) bool { return r.Outcome == record.RunMade && !r.Manual }

// note counts runs, and adds them to the schedule's list. It returns them.
func note(s *record.Schedule, r record.Run, now time.Time) record.Run {
	switch r.Outcome {
	case record.RunMade:
		s.Made, s.Last = s.Made+r.Count, r.Delivery
	case record.RunSkipped:
		s.Skipped += r.Count
	case record.RunMissed:
		s.Missed, s.MissedAt = s.Missed+r.Count, now
	}
	if len(s.Recent) > 0 && r.Outcome != record.RunMade && s.Recent[0].Outcome == r.Outcome && s.Recent[0].Reason == r.Reason {
		s.Recent[0].Count += r.Count
	} else {
		older := s.Recent
		s.Recent = slices.Concat([]record.Run{r}, older[:min(len(older), maxRecent-1)])
		// The run that has made up for a miss must stay for as long as the miss would be reported.
		madeUp, keepsMadeUp := makeUpRun(older), now.Sub(s.MissedAt).Abs() < missedFor && !r.Manual && !isMissedRun(r)
		for i := maxRecent - 1; i < len(older); i++ {
			if i == madeUp && keepsMadeUp || s.SkipIfPending && older[i].Outcome == record.RunMade {
				s.Recent = append(s.Recent, older[i]) // see dropFinished
			}
		}
		if len(s.Recent) > maxKept {
			s.Recent = slices.Delete(s.Recent, maxRecent, maxRecent+1) // the oldest have been pending longest
		}
	}
	return r
}

// listedRuns returns the consecutive runs in a schedule's list, without those that note has kept beyond them.
func listedRuns(s *record.Schedule) []record.Run { return s.Recent[:min(len(s.Recent), maxRecent)] }

// missDue counts the times that have passed as missed, before a change replaces them. It returns
// their number.
func missDue(s *record.Schedule, now time.Time, reason string) (missed int) {
	if !isDue(s, now) {
		return 0
	}
	missed = 1
	if times, err := cron.Parse(s.Cron, s.Zone); err == nil { // otherwise this node lacks the zone
		_, missed = times.Through(s.NextAt, now)
	}
	note(s, record.Run{PlannedAt: s.NextAt, Outcome: record.RunMissed, Count: missed, Reason: reason}, now)
	return missed
}
