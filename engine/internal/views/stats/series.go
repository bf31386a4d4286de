package stats

import (
	"bytes"
	"time"

	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/wire"
)

// A series holds the buckets of one account, or of the server. No two have the same hour.
type series struct {
	current bucket // the last one used
	others  []byte // encoded; replaced, never changed

	customers *customerCounts // nil until it has a message

	index       uint64 // the last entry counted
	loadedIndex uint64 // index as read from the file
}

// buckets iterates over all buckets, in no particular order.
func (s *series) buckets(yield func(bucket) bool) {
	for r := wire.NewReader(s.others); len(r.Rest()) > 0 && r.Err() == nil; {
		if !yield(codec.Read(&r, bucketFields)) {
			return
		}
	}
	yield(s.current)
}

// at returns the bucket of an hour. It allocates, and calls trusted, only when the hour changes.
func (s *series) at(hour int64, trusted func() time.Time) *bucket {
	if s.current.hour != hour {
		s.moveTo(hour, hourOf(trusted().UnixMilli()))
	}
	return &s.current
}

// moveTo makes an hour current, and drops the buckets that are a day or more away from both it and
// the trusted hour. The times in the log are not strictly in order, and may come from a wrong clock.
func (s *series) moveTo(hour, trusted int64) {
	next, others := bucket{hour: hour}, make([]byte, 0, 2048)
	for b := range s.buckets {
		if b.hour == hour {
			next = b
		} else if withinDay(b.hour, hour) || withinDay(b.hour, trusted) {
			others = b.append(others)
		}
	}
	s.current, s.others = next, bytes.Clone(others)
}

// isIdle reports whether all buckets are a day or more away from both hours.
func (s *series) isIdle(hour, trusted int64) bool {
	if withinDay(s.current.hour, hour) {
		return false // the usual case needs no decoding
	}
	for b := range s.buckets {
		if withinDay(b.hour, hour) || withinDay(b.hour, trusted) {
			return false
		}
	}
	return true
}

func withinDay(x, y int64) bool { return max(x-y, y-x) < Buckets }
