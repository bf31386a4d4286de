package main

import (
	"strings"
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
)

func TestNewScheduleTakesTheAccountsOwnTimeout(t *testing.T) {
	s := openShop(t)
	create := "schedules create @yearly " + s.targetURL + " --paused"
	s.run(create, exit.OK, "attempts    5, and up to 25 while")
	s.run("policy set --max-attempts 15", exit.OK)
	s.run(create, exit.OK, "timeout     15m0s", "attempts    exactly 15")
	s.run("policy set --attempt-timeout 25s", exit.OK)
	s.run(create, exit.OK, "timeout     25s")
	s.run(create+" --attempt-timeout 1m", exit.OK, "timeout     1m0s")
	s.run("policy set --attempt-timeout 5m", exit.OK, "new schedules get this timeout too")
}

func TestScheduleCommandsManageASchedule(t *testing.T) {
	s := openShop(t)
	const rarely = "'0 0 29 2 */7'" // no test meets a run
	s.run("schedules create "+rarely+" "+s.targetURL+" --id nightly --timezone Asia/Tokyo --skip-if-pending -X PUT -H X-Job:report -d {} --max-attempts 1",
		exit.OK, "nightly  active", "PUT "+s.targetURL, "in Asia/Tokyo", "except while", "-02-29 00:00 +09:00",
		"at 00:00, on the 29th of the month, but only on Sunday, in February, Asia/Tokyo", "warning: a day must match both",
		"timeout     15m0s", "attempts    exactly 1", "harepost schedules set nightly --attempt-timeout")
	s.run("schedules set nightly --attempt-timeout 25s", exit.OK, "timeout     25s")
	if list := s.run("schedules list", exit.OK, "only on Sunday", "warning: nightly: a day must match both"); strings.Count(list, "-02-2") != 3 {
		t.Errorf("the list lacks the next three runs:\n%s", list)
	}
	s.run("schedules get nightly --payload", exit.OK, "X-Job: report", "Content-Type: application/json", "{}")
	s.run("schedules set nightly --description Report --no-skip-if-pending --json", exit.OK, `"description": "Report"`, `"skip_if_pending": false`, "Asia/Tokyo")
	s.run("schedules pause nightly", exit.OK, "nightly  paused")
	s.run("schedules run nightly --wait", exit.Undelivered, "dead_letter")
	s.run("schedules list", exit.OK, "nightly", "paused", "dead_letter")
	s.run("schedules resume nightly", exit.OK, "1 made, 0 skipped, 0 missed", "manual")
	s.run("find nightly --kind schedule", exit.OK, "Report")
	s.run("schedules set nightly --new-target "+s.targetURL+"/new -H X-Job:other", exit.OK, "PUT "+s.targetURL+"/new")
	s.run("schedules get nightly --payload", exit.OK, "X-Job: other", "{}")
	s.run("schedules create --cron @daily "+s.targetURL, exit.Usage, "as the first argument")
	s.run("schedules preview 0 9 a b c", exit.Usage, "in quotes")
	s.run("schedules delete nightly", exit.OK, "nightly is deleted")
	s.run("schedules create "+rarely+" "+s.targetURL, exit.OK, "scd_")
	s.run("schedules create @daily "+s.targetURL+" --rate 5", exit.Usage, "--flow-key")
	s.run("schedules preview '30 2 * * *' --timezone America/New_York --after 2027-03-13T12:00:00Z --count 2", exit.OK,
		"at 02:30, every day, America/New_York\nSun 2027-03-14 03:00 -04:00\nMon 2027-03-15 02:30 -04:00\n")
	s.run("schedules preview '0 9 ? * 2-6' --timezone utc", exit.OK, "at 09:00, Tuesday to Saturday, UTC", "warning: the day of week", "MON-FRI")
	s.run("schedules preview '0 24 * * *'", exit.Refused, "in the hour field")
}
