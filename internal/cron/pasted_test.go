package cron

import (
	"fmt"
	"hash/crc32"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"
)

// Each case has the words of its times, and a part of each of its warnings.
var pastedCases = []struct {
	text, zone, words string
	warnings          []string
}{
	{"0 9 * * 2-6", "Europe/Berlin", "at 09:00, Tuesday to Saturday, Europe/Berlin", nil},
	{"* * * * *", "", "every minute, UTC", nil},
	{"@hourly", "", "every hour at minute 0, UTC", nil},
	{"@yearly", "", "at 00:00, on the 1st of the month, in January, UTC", nil},
	{"*/15 9-17 * * 0-4", "", "every 15 minutes from 09:00 to 17:45, Sunday to Thursday, UTC", nil},
	{"30 */2 * * 6,7", "", "every 2 hours from 00:30 to 22:30, on Saturday and Sunday, UTC", nil},
	{"0,30 9,17 2,11-13,23 3-10 *", "", "at 09:00, 09:30, 17:00 and 17:30, on the 2nd, 11th to 13th and 23rd of the month, in March to October, UTC", nil},
	{"5/20 0-5,22 * * *", "", "at the minutes 5, 25 and 45 of each hour in the hours 0 to 5 and 22, every day, UTC", nil},
	{"* 9 * * 7", "", "every minute from 09:00 to 09:59, on Sunday, UTC", nil},

	// The numbers of the days of the week.
	{"0 9 ? * 2-6", "", "at 09:00, Tuesday to Saturday, UTC", []string{
		`the day of week "2-6" runs Tuesday to Saturday; in Quartz and EventBridge, where 1 is Sunday, it runs Monday to Friday: write TUE-SAT to keep these days, or MON-FRI for those`}},
	{"0 9 ? * 7", "", "at 09:00, on Sunday, UTC", []string{"it runs on Saturday"}},
	{"0 9 ? * MON-FRI", "", "at 09:00, Monday to Friday, UTC", nil},
	{"0 9 ? * 1-7", "", "at 09:00, every day, UTC", nil},
	{"0 9 ? * 0,3", "", "at 09:00, on Wednesday and Sunday, UTC", nil},
	{"cron(0 9 ? * 2-6 *)", "", "at 09:00, Monday to Friday, UTC", nil},
	{"0 9 ? * 2-6 *", "", "at 09:00, Monday to Friday, UTC", nil},
	{"0 0 9 ? * 2-6 *", "", "at 09:00, Monday to Friday, UTC", nil},
	{"0 0 9 ? * 2-6", "", "at 09:00, Monday to Friday, UTC", []string{"in Spring and crontab, where 1 is Monday, it runs Tuesday to Saturday"}},
	{"0 0 9 ? * 0-4", "", "at 09:00, Sunday to Thursday, UTC", nil},
	{"0 0 9 * * 1-5", "", "at 09:00, Monday to Friday, UTC", nil},
	{"0 0 9 * * 1-5 *", "", "at 09:00, Monday to Friday, UTC", []string{"it runs Sunday to Thursday"}},
	{"cron('0 9 * * 1-5')", "", "at 09:00, Monday to Friday, UTC", nil},

	// Seconds and years.
	{"0 0/5 * * * ?", "", "every 5 minutes, UTC", nil},
	{"0 0 12 1/1 * ? *", "", "at 12:00, every day, UTC", nil},
	{"cron(0/15 * * * ? *)", "", "every 15 minutes, UTC", nil},
	{"30 9 * * MON *", "", "at 09:30, on Monday, UTC", nil},
	{"0 30 9 * * *", "", "at 09:30, every day, UTC", nil},
	{"0 9 * * * *", "", "every hour at minute 9, UTC", []string{`if the last is a year, it means at 09:00, every day: write "9 * * * *" to keep these times, or "0 9 * * *" for those`}},

	// Steps.
	{"0 9 * * MON/2", "", "at 09:00, on Monday, Wednesday, Friday and Sunday, UTC", []string{"write MON,WED,FRI,SUN to keep Sunday, or MON,WED,FRI to leave it out"}},
	{"0 9 ? * MON/2", "", "at 09:00, on Monday, Wednesday, Friday and Sunday, UTC", []string{"to leave it out"}},
	{"0 9 * * TUE/2", "", "at 09:00, on Tuesday, Thursday and Saturday, UTC", []string{"counts days, not weeks"}},
	{"0 0 9 ? * MON/2 *", "", "at 09:00, on Monday, Wednesday and Friday, UTC", []string{"counts days, not weeks"}},
	{"0 9 * * MON-FRI/2", "", "at 09:00, on Monday, Wednesday and Friday, UTC", nil},
	{"0 9 * * */2", "", "at 09:00, on Tuesday, Thursday, Saturday and Sunday, UTC", []string{"one gap is 1 day: write 0-6/2"}},
	{"*/45 * * * *", "", "at the minutes 0 and 45 of each hour, UTC", []string{
		`the minute "*/45" does not run every 45 minutes, because a step starts again in each hour, so one gap is 15 minutes: write 0-59/45 to keep these times`}},
	{"0-59/45 * * * *", "", "at the minutes 0 and 45 of each hour, UTC", nil},
	{"0 1/5 * * *", "", "at 01:00, 06:00, 11:00, 16:00 and 21:00, every day, UTC", []string{"one gap is 4 hours: write 1-23/5"}},
	{"0 0 */2 * *", "", "at 00:00, on the 1st, 3rd and so on to the 31st of the month, UTC", []string{"one gap is 1 day after a month of 31"}},
	{"0 0 1 */5 *", "", "at 00:00, on the 1st of the month, in January, June and November, UTC", []string{"one gap is 2 months"}},
	{"* */12 * * *", "", "every minute in the hours 0 and 12, every day, UTC", []string{"it runs 60 times"}},

	// Both day fields.
	{"0 9 1-7 * MON", "", "at 09:00, on the 1st to 7th of the month and also on Monday, UTC", []string{"and not only when both match"}},
	{"0 9 1-31 * MON", "", "at 09:00, every day, UTC", []string{"so it runs every day"}},
	{"0 9 1-7 * */7", "", "at 09:00, on the 1st to 7th of the month, but only on Sunday, UTC", []string{"other programs run when either matches"}},

	// Days that some months lack.
	{"0 9 31 * *", "", "at 09:00, on the 31st of the month, UTC", []string{
		"there is no 31st in February, April, June, September and November, so that run is skipped: write L for the last day of each month"}},
	{"0 9 30 2,3 *", "", "at 09:00, on the 30th of the month, in February and March, UTC", []string{
		"there is no 30th in February, so that run is skipped: write a day up to 28, or L for the last day of each month"}},
	{"0 9 15,29 * *", "", "at 09:00, on the 15th and 29th of the month, UTC", []string{"there is no 29th in February outside leap years"}},
	{"0 9 30-31 * *", "", "at 09:00, on the 30th and 31st of the month, UTC", []string{"there is no 30th in February,"}},
	{"0 9 31W 3,4 *", "", "at 09:00, on the weekday nearest the 31st of the month, in March and April, UTC", []string{"in April, so that run is skipped: write LW for the last weekday"}},
	{"0 9 31 1,3 *", "", "at 09:00, on the 31st of the month, in January and March, UTC", nil},
	{"0 9 28 * *", "", "at 09:00, on the 28th of the month, UTC", nil},
	{"0 9 28,29,30,31 * *", "", "at 09:00, on the 28th to 31st of the month, UTC", nil},
	{"0 9 30,L * *", "", "at 09:00, on the 30th and last day of the month, UTC", nil},

	// L, W, # and names.
	{"0 9 L * *", "", "at 09:00, on the last day of the month, UTC", nil},
	{"0 9 15,l-3 * ?", "", "at 09:00, on the 15th and 3rd day before the last of the month, UTC", nil},
	{"0 9 15W,LW * *", "", "at 09:00, on the weekday nearest the 15th and last weekday of the month, UTC", nil},
	{"0 9 * * MON#1", "", "at 09:00, on the first Monday of the month, UTC", nil},
	{"0 9 * * FRIL,sat#L,LSUN", "", "at 09:00, on the last Friday, last Saturday and last Sunday of the month, UTC", nil},
	{"0 9 * * 5L", "", "at 09:00, on the last Friday of the month, UTC", []string{"write FRIL to keep these days, or THUL for those"}},
	{"cron(0 9 ? * 3#2 *)", "", "at 09:00, on the second Tuesday of the month, UTC", nil},
	{"0 9 * April,Sept Monday", "", "at 09:00, on Monday, in April and September, UTC", nil},
	{"0 9 * NOV-FEB Fri-Tues", "", "at 09:00, on Monday, Tuesday and Friday to Sunday, in January, February, November and December, UTC", nil},

	// Documents.
	{"“0 9 * * MON–FRI”", "'Europe/Berlin'", "at 09:00, Monday to Friday, Europe/Berlin", nil},
	{"\ufeff`0\u00a09 \\* \\* MON, WED - FRI`\r\n", "", "at 09:00, on Monday and Wednesday to Friday, UTC", nil},

	// Zones.
	{"0 9 * * *", "utc", "at 09:00, every day, UTC", nil},
	{"0 9 * * *", "Z", "at 09:00, every day, UTC", nil},
	{"0 9 * * *", "+00:00", "at 09:00, every day, UTC", nil},
	{"0 9 * * *", "america/new york", "at 09:00, every day, America/New_York", nil},
	{`cron_tz="europe/berlin" 0 9 * * *`, "Europe/Berlin", "at 09:00, every day, Europe/Berlin", nil},
	{"0 9 * * MON Europe/Monaco", "", "at 09:00, on Monday, Europe/Monaco", nil},
	{"cron(0 9 * * ? *)", "CET", "at 09:00, every day, CET", nil},
	{"0 9 * * *", "EST", "at 09:00, every day, EST", []string{
		"the time zone EST is UTC-05:00 all year, so in summer its 09:00 is 10:00 in America/New_York: write America/New_York to follow the clocks there"}},
	{"TZ=MST @daily", "", "at 00:00, every day, MST", []string{"is 01:00 in America/Denver"}},
	{"0 9 * * *", "gmt", "at 09:00, every day, GMT", []string{"is 10:00 in Europe/London"}},
	{"*/5 * * * *", "EST", "every 5 minutes, EST", nil},
	{"0 9 * * *", "Etc/GMT+2", "at 09:00, every day, Etc/GMT+2", []string{"is UTC-02:00, not UTC+02:00, because such names have the opposite sign, so its 09:00 is 11:00 UTC"}},
	{"0 9 * * *", "UTC+2", "at 09:00, every day, UTC+02:00", []string{"has no summer time, so its 09:00 is 07:00 UTC all year"}},
	{"0 9 * * *", "GMT −03:30", "at 09:00, every day, UTC-03:30", []string{"is 12:30 UTC"}},
}

// An expression that cron dialects read differently has a warning.
func TestPastedExpressionHasItsMeaningOrAWarning(t *testing.T) {
	for _, c := range pastedCases {
		e := mustParse(t, c.text, c.zone)
		// /v2 shows the zone in the expression, and the console stores the zone as it is shown.
		for _, e := range []*Expression{e, mustParse(t, WithZone(c.text, c.zone), ""), mustParse(t, c.text, e.Zone().String())} {
			got := e.Warnings()
			ok := e.Words() == c.words && len(got) == len(c.warnings)
			for i := 0; ok && i < len(got); i++ {
				ok = strings.Contains(got[i], c.warnings[i])
			}
			if !ok {
				t.Errorf("%q in %q:\n got %s %q\nwant %s %q", e.text, c.zone, e.Words(), got, c.words, c.warnings)
				break
			}
		}
	}
}

func TestAdviceToKeepTheTimesKeepsThemWithoutTheWarning(t *testing.T) {
	advice, tried := regexp.MustCompile(`^the [a-z ]+ "(\S+)" .*: write (\S+) to keep`), 0
	for _, c := range pastedCases {
		e := mustParse(t, c.text, c.zone)
		for _, warning := range e.Warnings() {
			if m := advice.FindStringSubmatch(warning); m != nil {
				tried++
				if advised := mustParse(t, strings.Replace(c.text, m[1], m[2], 1), c.zone); digest(advised) != digest(e) || len(advised.Warnings()) > 0 {
					t.Errorf("%q became %q: %s %q", c.text, advised.text, advised.Words(), advised.Warnings())
				}
			}
		}
	}
	if tried < 10 {
		t.Errorf("only %d warnings have such advice", tried)
	}
}

// digest returns the first time in 2027, and a checksum of the first 400.
func digest(e *Expression) string {
	times, sum := e.Upcoming(time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC), 400), crc32.NewIEEE()
	for _, at := range times {
		fmt.Fprintln(sum, at.Unix())
	}
	return fmt.Sprintf("%s/%08x", times[0].Format(time.RFC3339), sum.Sum32())
}

// That release may have stored these expressions.
func TestExpressionsOfRelease030KeepTheirTimes(t *testing.T) {
	data, err := os.ReadFile("testdata/release-0.3.0.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(data)) {
		if line[0] == '#' {
			continue
		}
		var text, zone, want string
		if _, err := fmt.Sscanf(line, "%q %q %s", &text, &zone, &want); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		got := "refused"
		if e, err := Parse(text, zone); err == nil {
			got = digest(e)
		}
		if got != want {
			t.Errorf("%q in %q: %s, but in 0.3.0 %s", text, zone, got, want)
		}
	}
}
