package cron

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"
)

func mustParse(t testing.TB, text, zone string) *Expression {
	t.Helper()
	e, err := Parse(text, zone)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

const timeLayout = "2006-01-02 15:04 Z07:00"

func at(t testing.TB, text string) time.Time {
	t.Helper()
	v, err := time.Parse(timeLayout, text)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func TestNextReturnsTheTimesOfCron(t *testing.T) {
	const newYork, santiago, lordHowe = "America/New_York", "America/Santiago", "Australia/Lord_Howe"
	for _, c := range []struct{ text, zone, after, want string }{
		{"*/20 * * * *", "", "2027-01-01 10:20 Z", "2027-01-01 10:40 Z, 2027-01-01 11:00 Z"},
		{"5/30 9-10 * * *", "", "2027-01-01 10:05 Z", "2027-01-01 10:35 Z, 2027-01-02 09:05 Z"},
		{"0 0 13 * 5", "", "2027-01-07 00:00 Z", "2027-01-08 00:00 Z, 2027-01-13 00:00 Z, 2027-01-15 00:00 Z"},
		{"0 0 */2 * 5", "", "2027-01-01 00:00 Z", "2027-01-15 00:00 Z, 2027-01-29 00:00 Z"},
		{"0 0 ? * 7", "", "2027-01-01 00:00 Z", "2027-01-03 00:00 Z, 2027-01-10 00:00 Z"},
		{"0 0 * jan Sat-SUN", "", "2027-01-29 00:00 Z", "2027-01-30 00:00 Z, 2027-01-31 00:00 Z, 2028-01-01 00:00 Z"},
		{"0 0 31 * *", "", "2027-01-31 00:00 Z", "2027-03-31 00:00 Z"},
		{"0 0 30 2 1", "", "2027-01-31 00:00 Z", "2027-02-01 00:00 Z"},
		{"0 0 29 2 */7", "", "2088-03-01 00:00 Z", "2128-02-29 00:00 Z"},
		{" @Weekly ", "", "2027-01-01 00:00 Z", "2027-01-03 00:00 Z"},
		{"CRON_TZ=Asia/Kathmandu @daily", "", "2027-01-01 00:00 Z", "2027-01-02 00:00 +05:45"},
		{"TZ=Asia/Tokyo 0 9 * * *", "Asia/Tokyo", "2027-01-01 00:00 Z", "2027-01-02 09:00 +09:00"},

		{"0 9 L * *", "", "2028-01-31 09:00 Z", "2028-02-29 09:00 Z, 2028-03-31 09:00 Z, 2028-04-30 09:00 Z"},
		{"0 9 1,L-2 2 *", "", "2027-01-01 00:00 Z", "2027-02-01 09:00 Z, 2027-02-26 09:00 Z, 2028-02-01 09:00 Z, 2028-02-27 09:00 Z"},
		{"0 9 LW * *", "", "2027-01-01 00:00 Z", "2027-01-29 09:00 Z, 2027-02-26 09:00 Z, 2027-03-31 09:00 Z"},
		{"0 9 15W 5-8 *", "", "2027-01-01 00:00 Z", "2027-05-14 09:00 Z, 2027-06-15 09:00 Z, 2027-07-15 09:00 Z, 2027-08-16 09:00 Z"},
		{"0 9 1W * *", "", "2027-04-02 00:00 Z", "2027-05-03 09:00 Z, 2027-06-01 09:00 Z"},
		{"0 9 31W * *", "", "2027-04-01 00:00 Z", "2027-05-31 09:00 Z, 2027-07-30 09:00 Z, 2027-08-31 09:00 Z, 2027-10-29 09:00 Z"},
		{"0 9 * * MON#1", "", "2027-01-01 00:00 Z", "2027-01-04 09:00 Z, 2027-02-01 09:00 Z, 2027-03-01 09:00 Z"},
		{"0 9 * * mon#5", "", "2024-10-22 00:00 Z", "2024-12-30 09:00 Z, 2025-03-31 09:00 Z"},
		{"0 9 * * 7L", "", "2027-01-01 00:00 Z", "2027-01-31 09:00 Z, 2027-02-28 09:00 Z, 2027-03-28 09:00 Z"},
		{"cron(15 10 ? * 6L *)", "", "2027-01-01 00:00 Z", "2027-01-29 10:15 Z, 2027-02-26 10:15 Z"},
		{"0 22-2/2 * * *", "", "2027-01-01 03:00 Z", "2027-01-01 22:00 Z, 2027-01-02 00:00 Z, 2027-01-02 02:00 Z, 2027-01-02 22:00 Z"},
		{"0 9 * * *", "UTC+2", "2027-07-01 00:00 Z", "2027-07-01 09:00 +02:00"},
		{"0 9 * * *", "gmt-0:30", "2027-07-01 00:00 Z", "2027-07-01 09:00 -00:30"},

		{"30 2 * * *", newYork, "2027-03-13 03:00 -05:00", "2027-03-14 03:00 -04:00, 2027-03-15 02:30 -04:00"},
		{"0,30 2,3 * * *", newYork, "2027-03-14 01:59 -05:00", "2027-03-14 03:00 -04:00, 2027-03-14 03:30 -04:00"},
		{"30 * * * *", newYork, "2027-03-14 01:00 -05:00", "2027-03-14 01:30 -05:00, 2027-03-14 03:30 -04:00"},
		{"30 1 * * *", newYork, "2027-11-07 00:00 -04:00", "2027-11-07 01:30 -04:00, 2027-11-08 01:30 -05:00"},
		{"30 1 * * *", newYork, "2027-11-07 01:10 -05:00", "2027-11-08 01:30 -05:00"},
		{"30 * * * *", newYork, "2027-11-07 01:00 -04:00", "2027-11-07 01:30 -04:00, 2027-11-07 01:30 -05:00, 2027-11-07 02:30 -05:00"},
		{"0 12 * * *", newYork, "2040-12-30 13:00 -05:00", "2040-12-31 12:00 -05:00, 2041-01-01 12:00 -05:00"},
		{"@daily", santiago, "2027-09-04 12:00 -04:00", "2027-09-05 01:00 -03:00, 2027-09-06 00:00 -03:00"},
		{"30 23 * * *", santiago, "2027-04-03 12:00 -03:00", "2027-04-03 23:30 -03:00, 2027-04-04 23:30 -04:00"},
		{"15 2 * * *", lordHowe, "2027-10-02 12:00 +10:30", "2027-10-03 02:30 +11:00, 2027-10-04 02:15 +11:00"},
		{"0 9 * * *", lordHowe, "2027-10-02 12:00 +10:30", "2027-10-03 09:00 +11:00, 2027-10-04 09:00 +11:00"},
		{"45 1 * * *", lordHowe, "2027-04-03 12:00 +11:00", "2027-04-04 01:45 +11:00, 2027-04-05 01:45 +10:30"},
	} {
		e := mustParse(t, c.text, c.zone)
		var got []string
		for _, next := range e.Upcoming(at(t, c.after), strings.Count(c.want, ",")+1) {
			got = append(got, next.In(e.Zone()).Format(timeLayout))
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%q in %q after %s:\n got %s\nwant %s", c.text, c.zone, c.after, strings.Join(got, ", "), c.want)
		}
	}
}

func TestNextIsZeroIfTheZoneSkipsAllTimes(t *testing.T) {
	if next := mustParse(t, "* 2 8-14 3 */7", "America/New_York").Next(at(t, "2027-01-01 00:00 Z")); !next.IsZero() {
		t.Errorf("the next time is %s", next)
	}
}

func TestParseNamesTheFieldOfAnError(t *testing.T) {
	for _, c := range []struct{ text, zone, want string }{
		{"60 * * * *", "", `in the minute field, "60" must be a number from 0 to 59`},
		{"* 24 * * *", "", `in the hour field, "24" must be a number from 0 to 23`},
		{"* * 0 * *", "", `in the day of month field, "0" must be a number from 1 to 31`},
		{"* * W * *", "", `in the day of month field, "W" must be like L`},
		{"* * 32W * *", "", `"32W" must be like L`},
		{"* * L-31 * *", "", `"L-31" must be like L`},
		{"* * L3 * *", "", `"L3" must be like L`},
		{"* * 1-5W * *", "", `"1-5W" must be like L`},
		{"* * * * L", "", `in the day of week field, "L" must be like FRI#1`},
		{"* * * * MON#6", "", `"MON#6" must be like FRI#1`},
		{"* * * * 1-5#1", "", `"1-5" must be a number from 0 to 7`},
		{"cron(0 9 ? * 0 *)", "", `"0" must be a number from 1 to 7`},
		{"H 9 * * *", "", `in the minute field, "H"`},
		{"H(0-29) 9 * * *", "", "Jenkins chooses a fixed value"},
		{"* * 5-0 * *", "", `in the day of month field, "0"`},
		{"* * * JANUAR1 *", "", `in the month field, "JANUAR1" must be a number from 1 to 12, or a name from JAN to DEC`},
		{"* * * * 8", "", `in the day of week field, "8"`},
		{"? * * * *", "", `in the minute field, "?"`},
		{"1,,2 * * * *", "", `in the minute field, ""`},
		{"+1 * * * *", "", `in the minute field, "+1"`},
		{"*/0 * * * *", "", `the step of "*/0" must be from 1 to 60`},
		{"*/90 * * * *", "", `the step of "*/90" must be from 1 to 60`},
		{"0 0 30W 2 *", "", "it would never run: no date is on the weekday nearest the 30th of the month, in February"},
		{"0 0 */20 * MON#2", "", "it would never run"},
		{"0 0 30,31 2 *", "", "it would never run: the day of month field begins at 30"},
		{"0 0 31 4,6 */2", "", "it would never run"},
		{"", "", "it must have 5 fields"},
		{"0 0 0 * * * * *", "", "not 8"},
		{"*/10 * * * * *", "", `the first of 6 fields is the second, and must be 0, not "*/10"`},
		{"0 0 25 * * *", "", `in the hour field, "25"`},
		{"0 9 1 1 ? 2030", "", `the last field is the year, and must be *, not "2030"`},
		{"0 0 9 1 1 ? 2030-2032", "", "the last field is the year"},
		{"0 9 * * * /usr/bin/report", "", `"/usr/bin/report" is no field and no time zone`},
		{"0 9 * * * # daily", "", "leave out a command or a comment"},
		{"0 9 * * * PST", "", "write America/Los_Angeles"},
		{"0 9 * * * Asia/Tokyo", "UTC", `it names the time zone "Asia/Tokyo"`},
		{"rate(5 minutes)", "", "for an interval, use a step"},
		{"CRON_TZ=UTC", "", "not 0"},
		{"@every 5m", "", "the macros are"},
		{"CRON_TZ= @daily", "", "it names the time zone"},
		{"CRON_TZ=Mars/Base @daily", "", `the time zone "Mars/Base" is unknown`},
		{"CRON_TZ=UTC @daily", "Europe/Berlin", `make it "CRON_TZ=Europe/Berlin"`},
		{strings.Repeat("1,", MaxBytes) + "1 * * * *", "", "longer than 512 bytes"},
	} {
		_, err := Parse(c.text, c.zone)
		if e, ok := errors.AsType[*Error](err); !ok || e.InZone || !strings.Contains(e.Reason, c.want) {
			t.Errorf("%.40q: %v; want %s", c.text, err, c.want)
		}
	}
	for zone, want := range map[string]string{
		"Mars/Base": "such as", "Local": "such as", "localtime": "such as", "Europe": "such as", "UTC+15": "such as", "UTC+5.5": "such as",
		"Europe//Berlin": "write Europe/Berlin", "../UTC": "write UTC", "berlin": "write Europe/Berlin", "New York": "write America/New_York",
		"pst": "write America/Los_Angeles", "IST": "Asia/Kolkata, Asia/Jerusalem or", "Eastern Standard Time": "such as",
	} {
		_, err := Parse("@daily", zone)
		if e, ok := errors.AsType[*Error](err); !ok || !e.InZone || !strings.Contains(e.Reason, want) {
			t.Errorf("the zone %q: %v", zone, err)
		}
	}
}

// byMinute returns the times in (after, until] as a daemon does that reads the clock every minute.
func byMinute(e *Expression, after, until time.Time) (times []time.Time) {
	wallOf := func(t time.Time) time.Time {
		_, offset := t.In(e.zone).Zone()
		return t.UTC().Add(time.Duration(offset) * time.Second)
	}
	matches := func(wall time.Time) bool {
		return e.matchesDay(wall) && e.hours.has(wall.Hour()) && e.minutes.has(wall.Minute())
	}
	start := after.UTC().Truncate(time.Minute).Add(-3 * time.Hour)
	for t, reached := start, wallOf(start); !t.After(until); t = t.Add(time.Minute) {
		due := !e.fixed && matches(wallOf(t))
		for e.fixed && reached.Before(wallOf(t)) {
			reached = reached.Add(time.Minute)
			due = due || matches(reached)
		}
		if due && t.After(after) {
			times = append(times, t)
		}
	}
	return times
}

// FuzzExpressionAgreesWithADaemon compares Next and Through with byMinute, around a change of the clocks.
func FuzzExpressionAgreesWithADaemon(f *testing.F) {
	zones := []string{"America/New_York", "America/Santiago", "Australia/Lord_Howe", "America/Nuuk", "Europe/Dublin", "Antarctica/Troll"}
	for i, text := range []string{"* * * * *", "0-59 0-23 * * *", "15,45 0-3,23 * * *", "*/7 2 * * 0", "30 0,23 * * SAT", "@daily", "1-/", "0 0 0-3 ? * 1L,7#2", "30 23-2 LW,L-3 * *"} {
		for zone := range zones {
			f.Add(text, uint8(zone), uint16(400+183*(i+zone)), uint16(977*i))
		}
	}
	f.Fuzz(func(t *testing.T, text string, zone uint8, day, second uint16) {
		e, err := Parse(text, zones[int(zone)%len(zones)])
		if err != nil {
			return
		}
		e.Warnings() // neither may panic
		e.Words()
		change := time.Date(2026, 1, 1+int(day), 0, 0, 0, 0, e.zone)
		if _, end := change.ZoneBounds(); !end.IsZero() {
			change = end
		}
		after := change.Add(time.Duration(int(second)-60_000) * time.Second)
		until := after.Add(30 * time.Hour)
		want := byMinute(e, after, until)
		got := e.Upcoming(after, len(want)+1)
		if n := len(got) - 1; n >= 0 && got[n].After(until) {
			got = got[:n]
		}
		if !slices.Equal(got, want) {
			t.Fatalf("after %s:\n got %v\nwant %v", after, got, want)
		}
		if len(want) > 0 {
			if last, n := e.Through(want[0], until); n != len(want) || !last.Equal(want[len(want)-1]) {
				t.Fatalf("from %s: %d times up to %s, want %d up to %s", want[0], n, last, len(want), want[len(want)-1])
			}
		}
	})
}

func TestThroughCountsAYear(t *testing.T) {
	first, until := at(t, "2027-01-01 00:00 -05:00"), at(t, "2027-12-31 23:59 -05:00")
	for text, want := range map[string]int{"* * * * *": 365 * 1440, "0-59 0-23 * * *": 365*1440 - 60, "0 0-2 * * *": 3 * 365} {
		if _, n := mustParse(t, text, "America/New_York").Through(first, until); n != want {
			t.Errorf("%q has %d times, want %d", text, n, want)
		}
	}
}

func BenchmarkThroughAYearOfMinutes(b *testing.B) {
	e, first := mustParse(b, "* * * * *", "America/New_York"), at(b, "2027-01-01 00:00 Z")
	for b.Loop() {
		e.Through(first, first.AddDate(1, 0, 0))
	}
}
