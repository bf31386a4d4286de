package engine

import (
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/internal/objects/catalog"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/test/must"
)

// rulesOf2025c has, for each zone, one with the offset that release 2025c gives it in January 2027.
var rulesOf2025c = map[string]string{"America/Vancouver": "Etc/GMT+8", "America/Edmonton": "Etc/GMT+7", "Africa/Casablanca": "Etc/GMT-1"}

// rename changes the stored expression of a schedule and nothing else, as if other rules had planned it.
func (p *planner) rename(id, cron string) {
	p.t.Helper()
	_, _, err := catalog.ObjectsOf(p.e.catalog, record.Schedules).Update(p.t.Context(), p.a, id, false, func(v *record.Schedule, _ time.Time) error {
		v.Cron = cron
		return nil
	})
	must.NoError(p.t, err)
}

func TestStartCorrectsRunsThatOlderZoneRulesHavePlanned(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, zone  string
		stop, start string // of the server, on 11 January; the schedule runs at nine
		runs, next  string // after the start
	}{
		{"both times ahead", "America/Vancouver", "08:00-07:00", "08:01-07:00", "", "11 09:00-07:00"},
		{"both times ahead", "America/Edmonton", "08:00-06:00", "08:01-06:00", "", "11 09:00-06:00"},
		{"the right time has passed", "America/Vancouver", "09:29-07:00", "09:30-07:00", "11 09:00", "12 09:00-07:00"},
		{"both have passed", "America/Vancouver", "09:59-07:00", "10:01-07:00", "11 09:00", "12 09:00-07:00"},
		{"the run was late", "America/Vancouver", "10:00-07:00", "10:01-07:00", "11 10:00", "12 09:00-07:00"},
		{"both times ahead", "Africa/Casablanca", "07:00Z", "07:01Z", "", "11 09:00Z"},
		{"the stored time has passed", "Africa/Casablanca", "07:59Z", "08:01Z", "", "11 09:00Z"},
		{"both have passed", "Africa/Casablanca", "07:59Z", "09:01Z", "11 09:00", "12 09:00Z"},
		{"the run was early", "Africa/Casablanca", "08:00Z", "08:01Z", "11 08:00", "12 09:00Z"},
		{"the run was early, and its time has passed", "Africa/Casablanca", "08:00Z", "09:01Z", "11 08:00", "12 09:00Z"},
	} {
		t.Run(c.zone+"/"+c.name, func(t *testing.T) {
			withPlanner(t, "2027-01-11 00:00Z", nil, func(t *testing.T, p *planner) {
				old, cron := "CRON_TZ="+rulesOf2025c[c.zone]+" 0 9 * * *", "CRON_TZ="+c.zone+" 0 9 * * *"
				p.put("s", old)
				p.put("paused", old)
				p.pause("paused", true)
				p.stepTo("2027-01-11 " + c.stop)
				p.rename("s", cron)
				p.rename("paused", cron)
				must.NoError(t, p.e.Close())
				p.stepTo("2027-01-11 " + c.start)

				next := stamp("2027-01-" + c.next).UTC()
				for range 2 {
					p.reopen()
					p.expect("s", c.runs, 0, 0)
					must.Equal(t, "next run", p.get("s").Upcoming[0], next)
					p.put("s", cron) // as a deployment does
					must.Equal(t, "next run after it is stored again", p.get("s").Upcoming[0], next)
				}
				p.pause("paused", false)
				must.Equal(t, "hour of the resumed schedule", p.get("paused").Upcoming[0].In(p.get("s").Location).Hour(), 9)

				made := p.get("s").Made
				p.stepTo(next.Add(-time.Minute).Format(stampLayout))
				must.Equal(t, "runs before the time", p.get("s").Made, made)
				p.stepTo(next.Format(stampLayout))
				must.Equal(t, "time of the run", p.get("s").Recent[0].PlannedAt, next)
				p.stepTo(next.Add(2 * time.Hour).Format(stampLayout))
				must.Equal(t, "runs made and missed", [2]int{p.get("s").Made, p.get("s").Missed}, [2]int{made + 1, 0})
			})
		})
	}
}

func TestNewLeaderCorrectsRunsThatOlderZoneRulesHavePlanned(t *testing.T) {
	t.Parallel()
	var n1, n2 *member
	join := func(o *Options) {
		l := newSharedLog(1)
		n1, n2 = l.member(), l.member()
		o.Replica = n1
	}
	withPlanner(t, "2027-01-11 08:00-07:00", join, func(t *testing.T, p *planner) {
		o := p.opts
		o.FS, o.Replica = vfs.NewMem(), n2
		second := openEngine(t, o)
		p.put("s", "CRON_TZ=Etc/GMT+8 0 9 * * *")
		p.rename("s", "CRON_TZ=America/Vancouver 0 9 * * *")
		n1.follow(t)
		n2.lead(t)
		p.e = second
		p.stepTo("2027-01-11 09:00-07:00")
		p.expect("s", "11 09:00", 0, 0)
		p.stepTo("2027-01-11 10:00-07:00")
		p.expect("s", "11 09:00", 0, 0)
	})
}

func TestPauseAfterATimeOfOlderZoneRulesMissesNoRun(t *testing.T) {
	t.Parallel()
	withPlanner(t, "2027-01-11 07:00Z", nil, func(t *testing.T, p *planner) {
		p.put("s", "CRON_TZ=Etc/GMT-1 0 9 * * *")
		p.rename("s", "CRON_TZ=Africa/Casablanca 0 9 * * *")
		p.stepTo("2027-01-11 08:30Z")
		p.pause("s", true)
		p.expect("s", "", 0, 0)
	})
}

// The kept time is not the first of the new expression after the plan, which other rules would also cause.
func TestNewExpressionKeepsADueTimeInAZone(t *testing.T) {
	t.Parallel()
	withPlanner(t, "2027-07-01 06:00-04:00", nil, func(t *testing.T, p *planner) {
		p.put("s", "CRON_TZ=America/New_York 0 9 * * *")
		succeeds(t)(p.e.Accounts().Change(t.Context(), p.a, AccountChange{Suspended: new(true)}))
		p.stepTo("2027-07-01 09:10-04:00")
		succeeds(t)(p.e.Schedules().Update(t.Context(), p.a, "s", false, func(s *ScheduleSettings) error {
			s.Cron = "CRON_TZ=America/New_York @hourly"
			return nil
		}))
		succeeds(t)(p.e.Accounts().Change(t.Context(), p.a, AccountChange{Suspended: new(false)}))
		p.reopen()
		p.expect("s", "01 09:00", 0, 0)
	})
}
