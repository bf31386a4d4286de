package cron

import (
	"strings"
	"time"
)

// monthDays are the days that the day of month field selects.
type monthDays struct {
	dates          set
	beforeLast     set // L is 0, and L-3 is 3
	nearDates      set // 15W: the day from Monday to Friday that is nearest in the same month
	nearBeforeLast set // LW is 0
}

// weekdays are the days that the day of week field selects. Sunday is 0.
type weekdays struct {
	every set
	nth   [6]set // MON#1 is at 1, and MONL at 0
}

func (p *parser) parseMonthDays(text string) (d monthDays) {
	if text == "?" {
		text = "*"
	}
	for item := range strings.SplitSeq(text, ",") {
		day, isNear := strings.CutSuffix(strings.ToUpper(item), "W")
		offset, isLast := strings.CutPrefix(day, "L")
		if !isNear && !isLast {
			d.dates |= p.parse(&dayField, item)
			continue
		}
		date, isDate := number(day)
		before, isBefore := number(strings.TrimPrefix(offset, "-"))
		switch isLast = isLast && (offset == "" || offset[0] == '-' && isBefore && before <= 30); {
		case isLast && isNear:
			d.nearBeforeLast |= 1 << before
		case isLast:
			d.beforeLast |= 1 << before
		case isDate && date >= 1 && date <= 31:
			d.nearDates |= 1 << date
		default:
			p.fail(&dayField, "%q must be like L for the last day, L-3 for three days before it, LW for the last weekday, or 15W for the weekday nearest the 15th", item)
		}
	}
	return d
}

// weekdayFieldOf returns the day of week field in one of its two numberings.
func weekdayFieldOf(isSundayOne bool) *field {
	if isSundayOne {
		return &quartzField
	}
	return &weekdayField
}

func (p *parser) parseWeekdays(text string, isSundayOne bool) (w weekdays) {
	f := weekdayFieldOf(isSundayOne)
	if text == "?" {
		text = "*"
	}
	for item := range strings.SplitSeq(text, ",") {
		upper := strings.ToUpper(item)
		day, which, isNth := strings.Cut(upper, "#")
		if bare := strings.Trim(upper, "L"); !isNth && len(bare) == len(upper)-1 { // 5L, or L5 as in Python's croniter
			day, which, isNth = bare, "L", true
		}
		if !isNth {
			w.every |= p.parse(f, item) >> f.min
			continue
		}
		n, _ := number(which)
		if day == "" || which != "L" && (n < 1 || n > 5) {
			p.fail(f, "%q must be like FRI#1 to FRI#5 for a month's first to fifth Friday, or FRIL for its last", item)
			continue
		}
		w.nth[n] |= 1 << ((p.parseValue(f, day) - f.min) % 7)
	}
	return w
}

func (e *Expression) matchesDay(date time.Time) bool {
	year, month, day := date.Date()
	if !e.months.has(int(month)) {
		return false
	}
	weekday, last := date.Weekday(), daysIn(year, month)
	byDay := e.days.has(day, last, weekday)
	w := &e.weekdays
	byWeekday := (w.every | w.nth[(day+6)/7]).has(int(weekday)) || day+7 > last && w.nth[0].has(int(weekday))
	return byDay && byWeekday || e.eitherDay && (byDay || byWeekday)
}

// has reports whether a day is selected in a month that ends with the day last.
func (d *monthDays) has(day, last int, weekday time.Weekday) bool {
	if d.dates.has(day) || d.beforeLast.has(last-day) {
		return true
	}
	isTarget := func(n int) bool { return n >= 1 && n <= last && (d.nearDates.has(n) || d.nearBeforeLast.has(last-n)) }
	switch weekday {
	case time.Saturday, time.Sunday:
		return false
	case time.Monday: // also for a Saturday that begins the month
		return isTarget(day) || isTarget(day-1) || day == 3 && isTarget(1)
	case time.Friday: // also for a Sunday that ends it
		return isTarget(day) || isTarget(day+1) || day+2 == last && isTarget(last)
	}
	return isTarget(day)
}

func daysIn(year int, month time.Month) int {
	return time.Date(year, month+1, 0, 0, 0, 0, 0, time.UTC).Day()
}
