package schedules

import (
	"slices"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/internal/cron"
	"github.com/harepost/harepost/test/must"
)

// A rehearsal makes the runs of a stored schedule without an engine.
type rehearsal struct {
	t      *testing.T
	stored record.Schedule
	made   []time.Time
}

func rehearse(t *testing.T, text, zone string, from time.Time) *rehearsal {
	r := &rehearsal{t: t, stored: record.Schedule{Cron: text, Zone: zone, UpdatedAt: from}}
	plan(&r.stored, r.times(), from)
	return r
}

func (r *rehearsal) times() *cron.Expression {
	times, err := cron.Parse(r.stored.Cron, r.stored.Zone)
	must.NoError(r.t, err)
	return times
}

// run leads from one time to another, and returns how often the zone rules have moved a run.
func (r *rehearsal) run(from, until time.Time) (moves int) {
	for times, now := r.times(), from; ; {
		v := r.stored
		if applyZoneRules(&v) {
			moves++
		}
		if now = maxTime(now, v.NextAt.Add(time.Millisecond)); now.After(until) {
			return moves
		}
		planned, count := times.Through(v.NextAt, now)
		v.Missed += count - 1
		plan(&v, times, now)
		note(&v, record.Run{PlannedAt: planned, Outcome: record.RunMade, Count: 1}, now)
		r.stored, r.made = v, append(r.made, planned)
	}
}

// In January 2027, release 2025c has Vancouver at -08, Havana at -05 and Casablanca at +01.
func TestEachWallTimeRunsOnceWheneverTheRulesChange(t *testing.T) {
	for _, c := range []struct{ old, zone string }{
		{"Etc/GMT+8", "America/Vancouver"}, {"Etc/GMT+5", "America/Havana"}, {"Etc/GMT-1", "Africa/Casablanca"},
		{"Etc/GMT+7", "America/Los_Angeles"}, // a leader with 2025c follows one that has Vancouver at -07
	} {
		for text, want := range map[string]int{"0 9 * * *": 3, "0 9,11 * * *": 6, "0 9,10 * * *": 6, "0,30 9 * * *": 6, "0 */6 * * *": 12, "45 23 * * *": 3} {
			zone := rehearse(t, text, c.zone, time.Now()).times().Zone()
			start := time.Date(2027, 1, 11, 3, 0, 0, 0, zone)
			end := start.AddDate(0, 0, 3)
			for change := start.AddDate(0, 0, 1).Add(5 * time.Minute); change.Before(start.AddDate(0, 0, 2)); change = change.Add(10 * time.Minute) {
				r := rehearse(t, text, c.old, start)
				r.run(start, change)
				r.stored.Zone = c.zone
				r.run(change, end)
				// Two times can be overdue at the change, and the first is then missed.
				overtaken := r.stored.Missed == 1 && text == "0,30 9 * * *" && change.Hour() == 9 && change.Minute() > 30
				if len(r.made) != want && !(overtaken && len(r.made) == want-1) || r.stored.Missed > 0 && !overtaken ||
					!slices.IsSortedFunc(r.made, time.Time.Compare) || len(slices.Compact(slices.Clone(r.made))) != len(r.made) || !r.times().Has(r.made[len(r.made)-1]) {
					t.Errorf("%q with a change at %s: %d missed, and runs at %v; want %d", text, change, r.stored.Missed, r.made, want)
				}
			}
		}
	}
}

func TestSameRulesMoveNoRun(t *testing.T) {
	for _, zone := range []string{"America/New_York", "Australia/Lord_Howe", "Africa/Casablanca", "America/Vancouver"} {
		for _, text := range []string{"30 2 * * *", "0 1-3 * * *", "*/20 0-3 * * SUN", "@monthly"} {
			start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
			if moves := rehearse(t, text, zone, start).run(start, start.AddDate(1, 0, 0)); moves > 0 {
				t.Errorf("%q in %s has moved %d times", text, zone, moves)
			}
		}
	}
}

// Release 0.3.0 makes the run at the time that a newer leader has stored, and plans it again by its own rules.
func TestRunThatAnOlderLeaderHasPlannedAgainIsNotRepeated(t *testing.T) {
	nine := time.Date(2027, 1, 11, 16, 0, 0, 0, time.UTC)
	r := rehearse(t, "0 9 * * *", "America/Vancouver", nine.Add(-5*time.Hour))
	r.run(r.stored.PlannedFrom, nine.Add(time.Minute))
	r.stored.NextAt = nine.Add(time.Hour)
	r.run(nine.Add(time.Minute), nine.Add(25*time.Hour))
	must.Equal(t, "runs", r.made, []time.Time{nine, nine.AddDate(0, 0, 1)})
}
