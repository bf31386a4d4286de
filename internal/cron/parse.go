package cron

import (
	"cmp"
	"fmt"
	"time"
)

// MaxBytes is the length of the longest expression. It has space for every minute in a list.
const MaxBytes = 512

// An Expression is a set of times. It is immutable.
type Expression struct {
	minutes, hours, months set
	days                   monthDays
	weekdays               weekdays

	eitherDay bool // a day needs to match only one of days and weekdays
	fixed     bool // see the package comment
	zone      *time.Location
	text      string
	layout    layout
}

// An Error says why an expression or its zone is refused.
type Error struct {
	InZone bool   // it concerns the argument zone rather than the expression
	Value  string // that argument
	Reason string
}

func (e *Error) Error() string { return fmt.Sprintf("%.64q: %s", e.Value, e.Reason) }

// Parse returns the expression in text, or an [*Error]. It uses the zone named in text, as with
// the prefix "CRON_TZ=Europe/Berlin ", or else zone, or else UTC.
func Parse(text, zone string) (*Expression, error) {
	refuse := func(format string, args ...any) (*Expression, error) {
		return nil, &Error{Value: text, Reason: fmt.Sprintf(format, args...)}
	}
	if len(text) > MaxBytes {
		return refuse("it is longer than %d bytes", MaxBytes)
	}
	e, s := &Expression{text: text}, split(text)
	location := findZone(zone)
	if location == nil {
		return nil, &Error{InZone: true, Value: zone, Reason: zoneAdvice(zone)}
	}
	if s.hasZone {
		named := findZone(s.zone)
		switch {
		case named == nil:
			return refuse("the time zone %q is unknown: %s", s.zone, zoneAdvice(s.zone))
		case s.zone == "" || cleanZone(zone) != "" && named.String() != location.String():
			return refuse("it names the time zone %q: remove that, or make it %q", s.zone, "CRON_TZ="+cmp.Or(cleanZone(zone), "UTC"))
		}
		location = named
	}
	var err error
	if e.layout, err = arrange(s.words); err == nil {
		e.zone = location
		err = e.parseFields()
	}
	if err != nil {
		return refuse("%v", err)
	}
	return e, nil
}

// parseFields sets the times from the layout.
func (e *Expression) parseFields() error {
	l, p := &e.layout, parser{}
	e.minutes = p.parse(&minuteField, l.minute)
	e.hours = p.parse(&hourField, l.hour)
	e.days = p.parseMonthDays(l.day)
	e.months = p.parse(&monthField, l.month)
	e.weekdays = p.parseWeekdays(l.weekday, l.isSundayOne)
	if p.err != nil {
		return p.err
	}
	isOpen := func(word string) bool { return word[0] == '*' || word == "?" }
	e.fixed, e.eitherDay = !isOpen(l.minute) && !isOpen(l.hour), !isOpen(l.day) && !isOpen(l.weekday)
	return e.checkDates()
}

// checkDates returns an error if no date matches.
func (e *Expression) checkDates() error {
	const leapYear, cycleYears = 2000, 28 // after which dates have their weekdays again
	switch {
	case e.eitherDay:
		return nil
	case e.days == monthDays{dates: e.days.dates} && e.weekdays == weekdays{every: e.weekdays.every}:
		for _, month := range e.months.values() {
			if e.days.dates.from(1) <= daysIn(leapYear, time.Month(month)) {
				return nil
			}
		}
		return fmt.Errorf("it would never run: the day of month field begins at %d, and no month in the month field is that long", e.days.dates.from(1))
	}
	for day := range cycleYears * 366 {
		if e.matchesDay(time.Date(leapYear, 1, 1+day, 0, 0, 0, 0, time.UTC)) {
			return nil
		}
	}
	return fmt.Errorf("it would never run: no date is %s", e.dateWords())
}

// NamesZone reports whether one of the two arguments of Parse names a zone.
func NamesZone(text, zone string) bool { return zone != "" || split(text).hasZone }

// WithZone returns one text for the two arguments of Parse.
func WithZone(text, zone string) string {
	if zone = cleanZone(zone); zone == "" || split(text).hasZone {
		return text
	}
	return "CRON_TZ=" + zone + " " + text
}

// Zone returns the expression's time zone.
func (e *Expression) Zone() *time.Location { return e.zone }

// NoTimesError returns the error for an expression whose Next is zero.
func (e *Expression) NoTimesError() error {
	return &Error{Value: e.text, Reason: "it would never run: the clocks of " + e.zone.String() + " skip the times in its hour field"}
}
