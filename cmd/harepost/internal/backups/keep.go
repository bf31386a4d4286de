package backups

import (
	"slices"
	"time"

	"github.com/harepost/harepost/internal/cron"
)

// Keep says which backups stay. A backup stays if any of the rules keeps it.
//
// Only days and weeks that have a backup count. So the passing of time alone deletes nothing, and a
// new backup displaces at most one day and one week, whatever its date.
type Keep struct {
	Last  int // the newest backups, and the newest scheduled ones, which requested ones do not displace
	Days  int // the newest backup of each of that many days
	Weeks int // and of that many weeks, which begin on Monday
	Logs  int // the newest backups that keep the log after them; at least 1
}

// surplus returns the backups that no rule keeps. checked is newest first, and not empty. A backup
// with a later date than the newest stays, because one of the two had a wrong clock.
func (k Keep) surplus(checked []entry, schedule *cron.Expression) []entry {
	past := slices.DeleteFunc(slices.Clone(checked), func(e entry) bool { return e.time.After(checked[0].time) })
	kept := make(map[string]bool)
	last, scheduled := max(k.Last, 1), 0
	for i, e := range past {
		// A scheduled backup is the first after one of the schedule's times.
		isScheduled := i == len(past)-1 || !schedule.Next(past[i+1].time).After(e.time)
		if isScheduled {
			scheduled++
		}
		kept[e.name] = i < last || isScheduled && scheduled <= last
	}
	slices.SortStableFunc(past, func(a, b entry) int { return b.time.Compare(a.time) })
	keepEach := func(count int, periodOf func(time.Time) (year, number int)) {
		seen := make(map[[2]int]bool)
		for _, e := range past {
			year, number := periodOf(e.time.In(schedule.Zone()))
			if period := [2]int{year, number}; !seen[period] && len(seen) < count {
				seen[period], kept[e.name] = true, true
			}
		}
	}
	keepEach(k.Days, func(t time.Time) (int, int) { return t.Year(), t.YearDay() })
	keepEach(k.Weeks, time.Time.ISOWeek)
	return slices.DeleteFunc(past, func(e entry) bool { return kept[e.name] })
}
