package stats

import (
	"time"

	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/wire"
)

const (
	minutesKept = 60

	// maxLateMinutes is how late an entry can be and still count in the current minute. An earlier
	// time means that the clock was set back.
	maxLateMinutes = 5
)

// A minuteLog holds the last minutes in which a series had traffic. It is not saved.
//
// Unlike a series, it never reopens a bucket. A new minute therefore costs the applier the encoding
// of one bucket and the decoding of another. After a step of the clock, two can have the same minute.
type minuteLog struct {
	current bucket
	earlier []byte // encoded, oldest first; only appended to and cut at the front
	count   int    // of buckets in earlier
}

func minuteOf(unixMilli int64) int64 { return unixMilli / time.Minute.Milliseconds() }

// minute returns the bucket in which to count a minute's event.
func (s *series) minute(minute int64) *bucket {
	if s.minutes == nil {
		s.minutes = &minuteLog{current: bucket{slot: minute}}
	}
	m := s.minutes
	if !m.current.takesMinute(minute) {
		m.begin(minute)
	}
	return &m.current
}

// takesMinute reports whether an event of a minute counts in b, which is the current minute's bucket.
func (b *bucket) takesMinute(minute int64) bool {
	late := b.slot - minute
	return late >= 0 && late <= maxLateMinutes
}

func (m *minuteLog) begin(minute int64) {
	m.count++
	if m.count > minutesKept {
		r := wire.NewReader(m.earlier)
		codec.Read(&r, bucketFields)
		m.earlier, m.count = m.earlier[len(m.earlier)-len(r.Rest()):], minutesKept
	}
	m.earlier, m.current = m.current.append(m.earlier), bucket{slot: minute}
}

// endedBy reports whether an hour has passed since the current bucket.
func (m *minuteLog) endedBy(minute int64) bool { return minute-m.current.slot >= minutesKept }
