package cron

import (
	"math/bits"
	"time"
)

const (
	daySeconds = 24 * 60 * 60

	// horizonSeconds ends a search. 29 February falls on a given weekday at least every 40 years.
	horizonSeconds = 41 * 366 * daySeconds
)

// In this file, a wall time is a reading of the zone's clocks, as the Unix time of that reading in UTC.

// Next returns the first time after the given one, in UTC. It is zero if there is none, as for an
// expression that follows real time and names only an hour that its zone skips.
func (e *Expression) Next(after time.Time) time.Time {
	for at, horizon := after.Unix()+1, after.Unix()+horizonSeconds; at < horizon; {
		p := periodAt(e.zone, at)
		from, end := at+p.offset, min(p.end, horizon)
		if e.fixed && p.start != noStart {
			// Continuing where the clocks stood before their change includes a gap, and leaves out a repeat.
			if reached := p.start + periodAt(e.zone, p.start-1).offset; at == p.start || from < reached {
				from = reached
			}
		}
		if wall, ok := e.firstWall(from, end+p.offset); ok {
			return time.Unix(max(wall-p.offset, at), 0).UTC()
		}
		at = end
	}
	return time.Time{}
}

// Has reports whether t is one of the times.
func (e *Expression) Has(t time.Time) bool { return e.Next(t.Add(-time.Second)).Equal(t) }

// Upcoming returns the next n times after the given one, or as many as there are.
func (e *Expression) Upcoming(after time.Time, n int) (times []time.Time) {
	for len(times) < n {
		if after = e.Next(after); after.IsZero() {
			break
		}
		times = append(times, after)
	}
	return times
}

// Through returns the last time up to and including until, and the number of times from first to
// that one. first counts as a time, and must not be after until. The work grows with the
// days between them, not with the times.
func (e *Expression) Through(first, until time.Time) (last time.Time, count int) {
	for next := first; !next.IsZero() && !next.After(until); next = e.Next(last) {
		at := next.Unix()
		p := periodAt(e.zone, at)
		second := mod(at+p.offset, daySeconds)
		midnight := at - second
		last, count = next, count+1
		if !e.matchesDay(time.Unix(midnight+p.offset, 0).UTC()) { // a gap has moved the time into this day
			continue
		}
		end := min(until.Unix(), p.end-1, midnight+daySeconds-1) - midnight
		if minute, n := e.countMinutes(int(second/60)+1, int(end/60)); n > 0 {
			last, count = time.Unix(midnight+60*int64(minute), 0).UTC(), count+n
		}
	}
	return last, count
}

// countMinutes returns the last matching minute of a day in [from, to], and how many match.
func (e *Expression) countMinutes(from, to int) (last, count int) {
	for hour := e.hours.from(from / 60); hour <= to/60; hour = e.hours.from(hour + 1) {
		lowest, highest := max(from-60*hour, 0), min(to-60*hour, 59)
		if minutes := uint64(e.minutes>>lowest<<lowest) & (2<<highest - 1); minutes != 0 {
			last, count = 60*hour+bits.Len64(minutes)-1, count+bits.OnesCount64(minutes)
		}
	}
	return last, count
}

// firstWall returns the first matching wall time in [from, end).
func (e *Expression) firstWall(from, end int64) (wall int64, ok bool) {
	midnight := from - mod(from, daySeconds)
	for minute := int(from-midnight+59) / 60; midnight < end; midnight, minute = midnight+daySeconds, 0 {
		if date := time.Unix(midnight, 0).UTC(); !e.matchesDay(date) {
			if _, month, day := date.Date(); day < 28 && !e.months.has(int(month)) {
				midnight += int64(28-day) * daySeconds // every month has these days
			}
			continue
		}
		for hour := e.hours.from(minute / 60); hour < 24; hour = e.hours.from(hour + 1) {
			if m := e.minutes.from(max(minute-60*hour, 0)); m < 60 {
				wall = midnight + int64(3600*hour+60*m)
				return wall, wall < end
			}
		}
	}
	return 0, false
}
