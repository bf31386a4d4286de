package backups

import (
	"slices"
	"testing"
	"time"

	"github.com/harepost/harepost/internal/cron"
	"github.com/harepost/harepost/test/must"
)

func TestKeepLeavesTheLastAndOneOfEachDayAndWeek(t *testing.T) {
	survivors := func(k Keep, schedule, zone string) (times []string) {
		planned, err := cron.Parse(schedule, zone)
		must.NoError(t, err)
		var kept []entry
		end := time.Date(2027, 1, 13, 13, 0, 0, 0, time.UTC) // a Wednesday
		for n, at := int64(1), end.Add(-60*day); !at.After(end); n, at = n+1, at.Add(time.Hour) {
			kept = slices.Insert(kept, 0, newEntry("", n, at))
			surplus := k.surplus(kept, planned)
			kept = slices.DeleteFunc(kept, func(e entry) bool { return slices.Contains(surplus, e) })
		}
		for _, e := range kept {
			times = append(times, e.time.Format("01-02 15"))
		}
		return times
	}
	must.Equal(t, "the defaults", survivors(Keep{Last: 3, Days: 7, Weeks: 4}, "@hourly", ""), []string{
		"01-13 13", "01-13 12", "01-13 11", "01-12 23", "01-11 23", "01-10 23", "01-09 23", "01-08 23", "01-07 23", "01-03 23", "12-27 23",
	})
	must.Equal(t, "in another zone", survivors(Keep{Last: 1, Days: 2}, "@hourly", "Asia/Tokyo"), []string{"01-13 13", "01-12 14"})
	must.Equal(t, "with requested backups between the scheduled ones", survivors(Keep{Last: 2}, "0 3 * * *", ""), []string{"01-13 13", "01-13 12", "01-13 03", "01-12 03"})
	must.Equal(t, "without any rule", survivors(Keep{}, "@hourly", ""), []string{"01-13 13"})
}
