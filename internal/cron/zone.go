package cron

import (
	"math"
	"slices"
	"time"
)

// offsetYears is how far Shifts looks back. Rules that are out of date continue an earlier offset.
const offsetYears = 5

// Shifts returns how far the zone's other recent offsets are ahead of the one at t. If other rules
// have put a wall time at t, these rules put it one of those durations later.
func (e *Expression) Shifts(t time.Time) (shifts []time.Duration) {
	own, since := periodAt(e.zone, t.Unix()), t.AddDate(-offsetYears, 0, 0).Unix()
	for p := own; p.start > since; {
		p = periodAt(e.zone, p.start-1)
		if shift := time.Duration(p.offset-own.offset) * time.Second; shift != 0 && !slices.Contains(shifts, shift) {
			shifts = append(shifts, shift)
		}
	}
	return shifts
}

// A period is a span of time in which a zone has one offset. All fields are seconds.
type period struct {
	start, end int64 // Unix times; end is exclusive
	offset     int64
}

const noStart = math.MinInt64

// periodAt returns the period that contains a Unix time.
func periodAt(zone *time.Location, at int64) period {
	t := time.Unix(at, 0).In(zone)
	_, offset := t.Zone()
	p := period{start: noStart, end: math.MaxInt64, offset: int64(offset)}
	start, end := t.ZoneBounds()
	if !start.IsZero() {
		p.start = start.Unix()
	}
	if !end.IsZero() {
		p.end = end.Unix()
	}
	if p.end <= at { // beyond a zone's table, ZoneBounds ends a leap year after 365 days
		p.end = at - mod(at, daySeconds) + daySeconds
	}
	return p
}

// mod returns the remainder that is not negative.
func mod(a, b int64) int64 { return (a%b + b) % b }
