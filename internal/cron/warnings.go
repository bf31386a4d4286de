package cron

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/internal/phrase"
)

// Warnings returns where the times may differ from what their author meant. Each warning says what
// happens, what the same text means elsewhere or seems to mean, and what to write.
func (e *Expression) Warnings() []string {
	l := &e.layout
	return slices.DeleteFunc([]string{
		e.warnOfSeconds(), e.warnOfNumbering(), e.warnOfWeekdayStep(), e.warnOfBothDays(), e.warnOfShortMonths(), e.warnOfEveryMinute(),
		e.warnOfStep(&minuteField, l.minute), e.warnOfStep(&hourField, l.hour), e.warnOfStep(&dayField, l.day),
		e.warnOfStep(&monthField, l.month), e.warnOfStep(weekdayFieldOf(l.isSundayOne), l.weekday), e.warnOfZone(),
	}, func(text string) bool { return text == "" })
}

// warnOfSeconds concerns six fields whose last could also be a year.
func (e *Expression) warnOfSeconds() string {
	l := &e.layout
	if !l.hasSeconds || l.hasYear || l.weekday != "*" {
		return ""
	}
	meant := strings.Join([]string{"0", l.minute, l.hour, l.day, l.month}, " ")
	other, err := Parse(meant, "")
	if err != nil || l.day == "?" {
		return ""
	}
	return fmt.Sprintf("the first of the six fields is read as the second, so it runs %s; if the last is a year, it means %s: write %q to keep these times, or %q for those",
		e.localWords(), other.localWords(), meant[2:]+" *", meant)
}

// warnOfNumbering concerns numbers for the days of the week, if the dialect is in doubt.
func (e *Expression) warnOfNumbering() string {
	l, p := &e.layout, parser{}
	isLikeQuartz := l.day == "?" || l.hasYear || e.weekdays != weekdays{every: e.weekdays.every}
	other := p.parseWeekdays(l.weekday, !l.isSundayOne)
	isAmbiguous := p.err == nil && other != e.weekdays && hasWeekdayNumber(l.weekday)
	if !isLikeQuartz || !isAmbiguous || l.isSundayOne && l.hasYear {
		return ""
	}
	elsewhere := "Quartz and EventBridge, where 1 is Sunday"
	if l.isSundayOne {
		elsewhere = "Spring and crontab, where 1 is Monday"
	}
	return fmt.Sprintf("the day of week %q runs %s; in %s, it runs %s: write %s to keep these days, or %s for those",
		l.weekday, e.weekdays.words(), elsewhere, other.words(), e.weekdays.names(), other.names())
}

// hasWeekdayNumber reports whether a field has a day as a number.
func hasWeekdayNumber(text string) bool {
	return slices.ContainsFunc(strings.Split(text, ","), func(item string) bool {
		days, _, _ := strings.Cut(strings.ReplaceAll(item, "#", "/"), "/")
		return strings.ContainsAny(days, "01234567")
	})
}

// warnOfWeekdayStep concerns a step after one day, which reaches Sunday as 7, and looks like weeks.
func (e *Expression) warnOfWeekdayStep() string {
	for item := range strings.SplitSeq(e.layout.weekday, ",") {
		from, step, hasStep := strings.Cut(item, "/")
		if !hasStep || strings.ContainsAny(from, "*-") {
			continue
		}
		var p parser
		days := p.parseWeekdays(item, e.layout.isSundayOne)
		toSaturday := p.parseWeekdays(from+"-SAT/"+step, e.layout.isSundayOne)
		switch {
		case days != toSaturday && days.every.count() > 1:
			return fmt.Sprintf("the day of week %q runs %s, because its step counts days up to Sunday; other programs stop at Saturday: write %s to keep Sunday, or %s to leave it out",
				item, days.words(), days.names(), toSaturday.names())
		case step != "1":
			return fmt.Sprintf("the day of week %q runs %s in every week, because its step counts days, not weeks: write %s to keep these days, or a list like MON#1,MON#3 for some weeks of a month",
				item, days.words(), days.names())
		}
	}
	return ""
}

// restrictsBothDays reports whether the two day fields can be combined in ways that differ.
func (e *Expression) restrictsBothDays() bool {
	days, weekdays := e.days.words() != everyDay, e.weekdays.words() != everyDay
	return days && weekdays || e.eitherDay && (days || weekdays)
}

func (e *Expression) warnOfBothDays() string {
	switch {
	case !e.restrictsBothDays():
		return ""
	case e.eitherDay:
		return fmt.Sprintf("a day needs to match only one of the two day fields, so it runs %s, and not only when both match: write * in one of them, and MON#1 or the like for a month's first Monday",
			e.dayWords())
	}
	return fmt.Sprintf("a day must match both day fields, because one begins with *, so it runs %s; other programs run when either matches: for that, write a range instead of the *", e.dayWords())
}

// warnOfShortMonths concerns a day such as the 31st, which looks like the end of each month. A month that
// lacks the day is not skipped if L or the day before is selected too, as in 28-31.
func (e *Expression) warnOfShortMonths() string {
	const commonYear = 2001
	for item := range strings.SplitSeq(e.layout.day, ",") {
		d := new(parser).parseMonthDays(item)
		day := (d.dates | d.nearDates).from(1)
		if day > 31 || e.days.dates.has(day-1) || (e.days.beforeLast | e.days.nearBeforeLast).has(0) {
			continue
		}
		var short []string
		for _, month := range e.months.values() {
			if daysIn(commonYear, time.Month(month)) < day {
				short = append(short, monthNames[month-1])
			}
		}
		if len(short) == 0 {
			continue
		}
		months, advice := join(short), "L for the last day of each month"
		if d.nearDates != 0 {
			advice = "LW for the last weekday of each month"
		}
		if day < 31 {
			advice = "a day up to 28, or " + advice
		}
		if day == 29 {
			months += " outside leap years"
		}
		return fmt.Sprintf("there is no %s in %s, so that run is skipped: write %s", ordinal(day), months, advice)
	}
	return ""
}

// warnOfEveryMinute concerns "* */2 * * *", which looks like every two hours.
func (e *Expression) warnOfEveryMinute() string {
	if l := &e.layout; l.minute != "*" || !strings.Contains(l.hour, "/") || e.hours.count() == 24 {
		return ""
	}
	return fmt.Sprintf("the minute is *, so it runs 60 times in each of the hours %q: write 0 as the minute to run once in each, or 0-59 to keep these times", e.layout.hour)
}

// warnOfStep concerns a step that looks like an interval, but does not divide its period.
func (e *Expression) warnOfStep(f *field, text string) string {
	for item := range strings.SplitSeq(text, ",") {
		from, stepText, _ := strings.Cut(item, "/")
		step, _ := number(stepText)
		if step < 2 || strings.Contains(from, "-") {
			continue
		}
		startsOnAWeekday := f.period == "week" && from != "*"
		dividesEvenly := f.cycle%step == 0 && f != &dayField
		if startsOnAWeekday || dividesEvenly {
			continue
		}
		var p parser
		values := p.parse(f, item).values()
		first := values[0]
		gap := phrase.Plural(first+f.cycle-values[len(values)-1], f.unit, f.unit+"s")
		if f == &dayField {
			gap += " after a month of 31"
		}
		warning := fmt.Sprintf("the %s %q does not run %s, because a step starts again in each %s, so one gap is %s", f.name, item, every(step, f.unit), f.period, gap)
		if f.unit == "day" && e.restrictsBothDays() { // a range would change how the fields combine
			return warning
		}
		return fmt.Sprintf("%s: write %d-%d/%d to keep these times", warning, first, f.min+f.cycle-1, step)
	}
	return ""
}

// summerZones has the places whose winter time has a name in the database, with no summer time.
var summerZones = map[string]string{"EST": "America/New_York", "MST": "America/Denver", "GMT": "Europe/London"}

func (e *Expression) warnOfZone() string {
	name, hour, minute := e.zone.String(), e.hours.from(0), e.minutes.from(0)
	at := time.Date(2027, 1, 1, hour, minute, 0, 0, e.zone)
	_, offset := at.Zone()
	const advice = "write the zone of a place, such as Europe/Berlin"
	switch {
	case e.isAllTheTime():
	case summerZones[name] != "":
		return fmt.Sprintf("the time zone %s is %s all year, so in summer its %s is %s in %s: write %[5]s to follow the clocks there",
			name, offsetText(offset), clock(hour, minute), clock((hour+1)%24, minute), summerZones[name])
	case strings.HasPrefix(name, "Etc/GMT") && offset != 0:
		return fmt.Sprintf("the time zone %s is %s, not %s, because such names have the opposite sign, so its %s is %s UTC: %s",
			name, offsetText(offset), offsetText(-offset), clock(hour, minute), at.UTC().Format("15:04"), advice)
	case name == offsetText(offset):
		return fmt.Sprintf("the time zone %s has no summer time, so its %s is %s UTC all year: %s", name, clock(hour, minute), at.UTC().Format("15:04"), advice)
	}
	return ""
}
