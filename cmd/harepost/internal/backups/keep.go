package backups

import (
	"slices"
	"time"
)

// Keep says which backups stay. A backup stays if any of the rules keeps it.
//
// Only days and weeks that have a backup count. So the passing of time alone deletes nothing, and a
// new backup displaces at most one day and one week, whatever its date.
type Keep struct {
	Last  int // the newest backups
	Days  int // the newest backup of each of that many days
	Weeks int // and of that many weeks, which begin on Monday
}

// surplus returns the backups that no rule keeps. checked is newest first, and not empty. A backup
// with a later date than the newest stays, because one of the two had a wrong clock.
func (k Keep) surplus(checked []entry, zone *time.Location) []entry {
	past := slices.DeleteFunc(slices.Clone(checked), func(e entry) bool { return e.time.After(checked[0].time) })
	kept := make(map[string]bool)
	for _, e := range past[:min(max(k.Last, 1), len(past))] {
		kept[e.name] = true
	}
	slices.SortStableFunc(past, func(a, b entry) int { return b.time.Compare(a.time) })
	keepEach := func(count int, periodOf func(time.Time) (year, number int)) {
		seen := make(map[[2]int]bool)
		for _, e := range past {
			year, number := periodOf(e.time.In(zone))
			if period := [2]int{year, number}; !seen[period] && len(seen) < count {
				seen[period], kept[e.name] = true, true
			}
		}
	}
	keepEach(k.Days, func(t time.Time) (int, int) { return t.Year(), t.YearDay() })
	keepEach(k.Weeks, time.Time.ISOWeek)
	return slices.DeleteFunc(past, func(e entry) bool { return kept[e.name] })
}
