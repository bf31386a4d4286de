package messages

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
)

const (
	// maxStreaks bounds the endpoints whose failures are remembered. Beyond it an arbitrary one is
	// forgotten, which only delays its report.
	maxStreaks = 1 << 17

	// maxStreakGap is the longest time without an attempt that a streak survives. It is above the
	// longest delay of the default schedule.
	maxStreakGap = 24 * time.Hour
)

// streaks remembers since when endpoints have failed without a success. It is only in memory, so
// that an endpoint which fails now and then costs no writes. The zero value is ready to use.
type streaks struct {
	mu   sync.Mutex
	term uint64 // another leader may have seen a success since
	m    map[endpointKey]streak
	len  atomic.Int64 // of m; saves the lock while no endpoint fails
}

type endpointKey struct {
	account  account.ID
	endpoint fanout.ID
}

type streak struct{ first, last time.Time }

// extend adds a failure, and returns the time of the streak's first failure.
func (s *streaks) extend(term uint64, a account.ID, endpoint fanout.ID, now time.Time) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.m == nil || s.term != term {
		s.term, s.m = term, make(map[endpointKey]streak)
	}
	key := endpointKey{a, endpoint}
	st, known := s.m[key]
	if !known && len(s.m) >= maxStreaks {
		for other := range s.m {
			delete(s.m, other)
			break
		}
	}
	if !known || now.Sub(st.last) > maxStreakGap || now.Before(st.first) {
		st.first = now
	}
	st.last = now
	s.m[key] = st
	s.len.Store(int64(len(s.m)))
	return st.first
}

// end forgets an endpoint's failures.
func (s *streaks) end(a account.ID, endpoint fanout.ID) {
	if s.len.Load() == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.m, endpointKey{a, endpoint})
	s.len.Store(int64(len(s.m)))
}
