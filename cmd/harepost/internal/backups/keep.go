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
	Logs  int // the newest scheduled backups, which keep the log after them; at least 1
}

// notAfterNewest returns the backups without those that have a later date than the newest. Such a
// backup stays, because one of the two had a wrong clock. checked is newest first, and not empty.
func notAfterNewest(checked []entry) []entry {
	return slices.DeleteFunc(slices.Clone(checked), func(e entry) bool { return e.time.After(checked[0].time) })
}

// scheduledOnly returns the backups that are the first after one of the schedule's times, newest first.
func scheduledOnly(past []entry, schedule *cron.Expression) (scheduled []entry) {
	for i, e := range past {
		if i == len(past)-1 || !schedule.Next(past[i+1].time).After(e.time) {
			scheduled = append(scheduled, e)
		}
	}
	return scheduled
}

// withLog returns the backups that keep the log after them, newest first. They are the same with or
// without requested backups, so that a request never shortens the reach of a restore to an earlier time.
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
