package transport

import (
	"hash/maphash"
	"sync"
	"time"
)

// memoHosts is about the number of keys that a memo remembers at least. It holds twice as many.
const memoHosts = 32768

// A memo remembers a small value about each recent key. It is safe for concurrent use, and sharded
// because taking a connection from the pool reads a memo.
//
// It stores hashes of the keys, so the collector need not scan it if V has no pointers. Two keys
// share a hash too rarely to matter for a hint, and the random seed prevents choosing such names. A
// list in order of use would have pointers, so there are two generations instead.
type memo[K comparable, V any] struct {
	shards [shardCount]memoShard[V]
}

// A hostMemo is a memo about destinations.
type hostMemo[V any] = memo[destination, V]

type memoShard[V any] struct {
	mu            sync.Mutex
	recent, older map[uint64]V
}

// get returns the value of key, or the zero value.
func (m *memo[K, V]) get(key K) V {
	hash := maphash.Comparable(hostSeed, key)
	s := &m.shards[hash%shardCount]
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.getLocked(hash)
}

// change replaces the value of key by the result of f, and returns the earlier one.
func (m *memo[K, V]) change(key K, f func(V) V) (was V) {
	hash := maphash.Comparable(hostSeed, key)
	s := &m.shards[hash%shardCount]
	s.mu.Lock()
	defer s.mu.Unlock()
	was = s.getLocked(hash)
	if s.recent == nil || len(s.recent) == memoHosts/shardCount {
		s.recent, s.older = make(map[uint64]V), s.recent
	}
	s.recent[hash] = f(was)
	return was
}

func (s *memoShard[V]) getLocked(hash uint64) V {
	if v, ok := s.recent[hash]; ok {
		return v
	}
	return s.older[hash]
}

// A timeMemo remembers a time for each recent key.
type timeMemo[K comparable] struct {
	sinceStart memo[K, time.Duration] // a time.Time has a pointer
}

var processStart = time.Now()

func (m *timeMemo[K]) set(key K, t time.Time) {
	m.sinceStart.change(key, func(time.Duration) time.Duration { return t.Sub(processStart) })
}

func (m *timeMemo[K]) forget(key K) {
	if m.sinceStart.get(key) != 0 { // an unknown key must not displace others
		m.sinceStart.change(key, func(time.Duration) time.Duration { return 0 })
	}
}

// get returns the time of key, or the zero time.
func (m *timeMemo[K]) get(key K) time.Time {
	if since := m.sinceStart.get(key); since != 0 {
		return processStart.Add(since)
	}
	return time.Time{}
}
