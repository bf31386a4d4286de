package stats

import (
	"bytes"
	"time"
)

// A day is reported by the hour, and a week in blocks of hours.
const (
	dayHours   = Buckets
	blockHours = 6
	weekHours  = 7 * dayHours
)

// A series holds the buckets of one account, or of the server. No two have the same hour.
//
// An hour that is over a day old is merged into the first hour of its block. Releases that know
// only the last day read such a bucket as an expired hour.
//
// An entry's hour comes from the system clock, which may have jumped. The trusted time, core.TrustedNow,
// ignores such a jump. A bucket is merged or dropped only if it is old by both, so that one entry from a
// wrong clock cannot erase the week.
type series struct {
	current bucket // the last one used
	others  []byte // encoded; replaced, never changed

	minutes   *minuteLog      // nil after an hour without traffic
	customers *customerCounts // nil until it has a message

	index       uint64 // the last entry counted
	loadedIndex uint64 // index as read from the file
}

// buckets iterates over all hours, in no particular order.
func (s *series) buckets(yield func(bucket) bool) { eachBucket(s.others, s.current)(yield) }

// at returns the bucket of an hour. It allocates, and calls trusted, only when the hour changes.
func (s *series) at(hour int64, trusted func() time.Time) *bucket {
	if s.current.slot != hour {
		s.moveTo(hour, hourOf(trusted().UnixMilli()))
	}
	return &s.current
}

// moveTo makes an hour current. A bucket stays as it is within a day of that hour or the trusted
// one, and in its block for a week. The times in the log are not strictly in order, and may come
// from a wrong clock.
func (s *series) moveTo(hour, trusted int64) {
	kept := make([]bucket, 1, dayHours+weekHours/blockHours)
	kept[0].slot = hour
	for b := range s.buckets {
		if !withinDay(b.slot, hour) && !withinDay(b.slot, trusted) {
			if !inWeekUpTo(b.slot, hour) && !inWeekUpTo(b.slot, trusted) {
				continue
			}
			b.slot -= b.slot % blockHours
		}
		i := len(kept) - 1
		for i >= 0 && kept[i].slot != b.slot {
			i--
		}
		if i < 0 {
			kept = append(kept, b)
		} else {
			kept[i].merge(&b)
		}
	}
	others := make([]byte, 0, 2048)
	for i := 1; i < len(kept); i++ {
		others = kept[i].append(others)
	}
	s.current, s.others = kept[0], bytes.Clone(others)
}

// expire drops the minutes after an idle hour, and the rankings after an idle day. It reports
// whether the series has been idle for a week.
func (s *series) expire(now, trusted time.Time) bool {
	if s.minutes != nil && s.minutes.endedBy(minuteOf(now.UnixMilli())) {
		s.minutes = nil
	}
	hours := [...]int64{hourOf(now.UnixMilli()), hourOf(trusted.UnixMilli())}
	if withinDay(s.current.slot, hours[0]) {
		return false // the usual case needs no decoding
	}
	if s.minutes == nil && s.customers == nil && inWeekUpTo(s.current.slot, hours[0]) {
		return false
	}
	inWeek := false
	for b := range s.buckets {
		for _, hour := range hours {
			if withinDay(b.slot, hour) {
				return false
			}
			inWeek = inWeek || inWeekUpTo(b.slot, hour)
		}
	}
	s.minutes, s.customers = nil, nil
	return !inWeek
}

func withinDay(x, y int64) bool { return max(x-y, y-x) < dayHours }

func inWeekUpTo(hour, last int64) bool { return hour <= last && last-hour < weekHours }
