package backups

import (
	"slices"
	"time"

	"github.com/harepost/harepost/internal/cron"
)

// Keep is the retention policy for backups. A backup is kept if any of the rules keeps it.
//
// Only days and weeks that have a backup count. So the passing of time alone deletes nothing, and a new
// backup, whatever its date, displaces at most one daily and one weekly backup, or a week of daily
// backups if it follows skipped nights.
type Keep struct {
	Last  int // this many newest backups, and this many newest scheduled (not requested) backups
	Days  int // the newest backup of each day, for this many days
	Weeks int // the newest backup of each week, for this many weeks; a week begins on Monday
	Logs  int // this many newest scheduled backups, with the shipped log after them; at least 1

	// SkipsNights means that the schedule is auto; see auto.go. A backup then also counts for the nights
	// that were skipped after it.
	SkipsNights bool
}

// notAfterNewest returns checked without the backups that are dated later than the most recently made
// backup. Such a backup is never deleted, because the clock was wrong for one of the two backups.
// checked must be sorted newest first, and must not be empty.
func notAfterNewest(checked []entry) []entry {
	return slices.DeleteFunc(slices.Clone(checked), func(e entry) bool { return e.time.After(checked[0].time) })
}

// scheduledOnly returns the backups that count as scheduled, newest first. A backup counts as scheduled
// if it is the first backup after one of the schedule's times.
func scheduledOnly(past []entry, schedule *cron.Expression) (scheduled []entry) {
	for i, e := range past {
		if i == len(past)-1 || !schedule.Next(past[i+1].time).After(e.time) {
			scheduled = append(scheduled, e)
		}
	}
	return scheduled
}

// withLog returns the backups after which the shipped log is kept, newest first. Manually requested
// backups do not change the result, so a request never reduces how far back a point-in-time restore can
// go.
func (k Keep) withLog(checked []entry, schedule *cron.Expression) []entry {
	scheduled := scheduledOnly(notAfterNewest(checked), schedule)
	surplus := k.surplus(scheduled, schedule)
	kept := slices.DeleteFunc(scheduled, func(e entry) bool { return slices.Contains(surplus, e) })
	return kept[:min(k.Logs, len(kept))]
}

// surplus returns the backups that Last, Days and Weeks do not keep. checked is newest first, and not empty.
func (k Keep) surplus(checked []entry, schedule *cron.Expression) []entry {
	past, kept := notAfterNewest(checked), make(map[string]bool)
	for _, list := range [][]entry{past, scheduledOnly(past, schedule)} {
		for _, e := range list[:min(max(k.Last, 1), len(list))] {
			kept[e.name] = true
		}
	}
	slices.SortStableFunc(past, func(a, b entry) int { return b.time.Compare(a.time) })
	daily, weekly := past, past
	if k.SkipsNights {
		// The first of the k.Days nights belongs to the last backup before the second.
		daily = past[:min(countWithin(past, k.Days-2, maxNights, schedule)+1, len(past))]
		// A weekly backup must not outlive k.Weeks by the next prune, which may be maxNights away. The
		// newest backups of two consecutive weeks are up to 13 nights apart.
		weekly = past[:countWithin(past, 7*k.Weeks-maxNights, 13, schedule)]
	}
	keepEach := func(list []entry, count int, periodOf func(time.Time) (year, number int)) {
		seen := make(map[[2]int]bool)
		for _, e := range list {
			year, number := periodOf(e.time.In(schedule.Zone()))
			if period := [2]int{year, number}; !seen[period] && len(seen) < count {
				seen[period], kept[e.name] = true, true
			}
		}
	}
	keepEach(daily, k.Days, func(t time.Time) (int, int) { return t.Year(), t.YearDay() })
	keepEach(weekly, k.Weeks, time.Time.ISOWeek)
	return slices.DeleteFunc(past, func(e entry) bool { return kept[e.name] })
}

// countWithin returns how many of the backups are at most maxAge nights older than the first. They are
// sorted by time, newest first. See countNights for maxGap.
func countWithin(past []entry, maxAge, maxGap int, schedule *cron.Expression) int {
	age := 0
	for i, e := range past {
		if i > 0 {
			age += countNights(e.time, past[i-1].time, maxGap, schedule)
		}
		if age > maxAge {
			return i
		}
	}
	return len(past)
}
