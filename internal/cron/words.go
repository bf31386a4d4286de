package cron

import (
	"fmt"
	"strconv"
	"strings"
)

// maxListedTimes is the number of a day's times above which words give their pattern.
const maxListedTimes = 6

// Words describes the times in English, such as "at 09:00, Tuesday to Saturday, Europe/Berlin".
func (e *Expression) Words() string { return e.localWords() + ", " + e.zone.String() }

// localWords is Words without the zone.
func (e *Expression) localWords() string {
	if e.isAllTheTime() {
		return e.timeWords()
	}
	return e.timeWords() + ", " + e.dateWords()
}

// isAllTheTime reports whether every hour of the year has times.
func (e *Expression) isAllTheTime() bool {
	return e.hours.count() == 24 && e.months.count() == 12 && e.dayWords() == everyDay
}

func (e *Expression) timeWords() string {
	minutes, hours := e.minutes.values(), e.hours.values()
	span := " from " + clock(hours[0], minutes[0]) + " to " + clock(hours[len(hours)-1], minutes[len(minutes)-1])
	switch hourStep := stepOf(hours); {
	case len(minutes)*len(hours) <= maxListedTimes || len(minutes) == 1 && hourStep == 0:
		var times []string
		for _, hour := range hours {
			for _, minute := range minutes {
				times = append(times, clock(hour, minute))
			}
		}
		return "at " + join(times)
	case len(minutes) == 1 && len(hours) == 24:
		return "every hour at minute " + strconv.Itoa(minutes[0])
	case len(minutes) == 1:
		return every(hourStep, "hour") + span
	case len(hours) == 24:
		span = ""
	case len(hours) > 1 && hourStep != 1:
		span = " in the hours " + join(ranges(hours, " to ", strconv.Itoa))
	}
	if step := stepOf(minutes); minutes[0] == 0 && step*len(minutes) == 60 {
		return every(step, "minute") + span
	}
	return "at the minutes " + join(ranges(minutes, " to ", strconv.Itoa)) + " of each hour" + span
}

func (e *Expression) dateWords() string {
	if e.months.count() == 12 {
		return e.dayWords()
	}
	return e.dayWords() + ", in " + join(ranges(e.months.values(), " to ", func(n int) string { return monthNames[n-1] }))
}

const everyDay = "every day"

func (e *Expression) dayWords() string {
	days, weekdays := e.days.words(), e.weekdays.words()
	switch {
	case e.eitherDay && (days == everyDay || weekdays == everyDay):
		return everyDay
	case e.eitherDay:
		return days + " and also " + weekdays
	case days == everyDay:
		return weekdays
	case weekdays == everyDay:
		return days
	}
	return days + ", but only " + weekdays
}

func (d monthDays) words() string {
	if d.dates.count() == 31 {
		return everyDay
	}
	parts := ranges(d.dates.values(), " to ", ordinal)
	if dates := d.dates.values(); len(dates) > maxListedTimes && stepOf(dates) > 1 {
		parts = []string{fmt.Sprintf("%s, %s and so on to the %s", parts[0], parts[1], parts[len(parts)-1])}
	}
	fromLast := func(n int) string {
		if n == 0 {
			return "last day"
		}
		return ordinal(n) + " day before the last"
	}
	for _, n := range d.nearDates.values() {
		parts = append(parts, "weekday nearest the "+ordinal(n))
	}
	for _, n := range d.beforeLast.values() {
		parts = append(parts, fromLast(n))
	}
	for _, n := range d.nearBeforeLast.values() {
		if n == 0 {
			parts = append(parts, "last weekday")
		} else {
			parts = append(parts, "weekday nearest the "+fromLast(n))
		}
	}
	return "on the " + join(parts) + " of the month"
}

func (w weekdays) words() string {
	if w.every.count() == 7 {
		return everyDay
	}
	parts := ranges(fromMonday(w.every), " to ", func(n int) string { return weekdayNames[n%7] })
	var nth []string
	for i, which := range []string{"first", "second", "third", "fourth", "fifth", "last"} {
		for _, n := range fromMonday(w.nth[(i+1)%6]) {
			nth = append(nth, which+" "+weekdayNames[n%7])
		}
	}
	if nth != nil {
		parts = append(parts, "the "+join(nth)+" of the month")
	} else if len(parts) == 1 && w.every.count() > 1 {
		return parts[0]
	}
	return "on " + join(parts)
}

// names returns the days as a field that all dialects read alike.
func (w weekdays) names() string {
	name := func(n int) string { return abbreviate(weekdayNames[n%7]) }
	items := ranges(fromMonday(w.every), "-", name)
	for i, suffix := range []string{"L", "#1", "#2", "#3", "#4", "#5"} {
		for _, n := range fromMonday(w.nth[i]) {
			items = append(items, name(n)+suffix)
		}
	}
	return strings.Join(items, ",")
}

// fromMonday returns days of the week with Sunday as 7, unless it begins a range such as Sunday to Thursday.
func fromMonday(days set) []int {
	if !days.has(0) || days.has(1) && days.has(2) && !days.has(6) {
		return days.values()
	}
	return (days&^1 | 1<<7).values()
}

// ranges names ascending values, and three or more consecutive ones by their ends.
func ranges(values []int, to string, name func(int) string) (parts []string) {
	for len(values) > 0 {
		n := 1
		for n < len(values) && values[n] == values[0]+n {
			n++
		}
		if n < 3 {
			parts, values = append(parts, name(values[0])), values[1:]
		} else {
			parts, values = append(parts, name(values[0])+to+name(values[n-1])), values[n:]
		}
	}
	return parts
}

// stepOf returns the distance between values if it is constant, or 0.
func stepOf(values []int) (step int) {
	for i := 1; i < len(values); i++ {
		if step = values[1] - values[0]; values[i]-values[i-1] != step {
			return 0
		}
	}
	return step
}

func every(n int, unit string) string {
	if n == 1 {
		return "every " + unit
	}
	return fmt.Sprintf("every %d %ss", n, unit)
}

func clock(hour, minute int) string { return fmt.Sprintf("%02d:%02d", hour, minute) }

func ordinal(n int) string {
	if n%10 >= 1 && n%10 <= 3 && n/10 != 1 {
		return strconv.Itoa(n) + []string{"st", "nd", "rd"}[n%10-1]
	}
	return strconv.Itoa(n) + "th"
}

func join(parts []string) string {
	if n := len(parts) - 1; n > 0 {
		return strings.Join(parts[:n], ", ") + " and " + parts[n]
	}
	return parts[0]
}
