package transport

import (
	"hash/maphash"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"golang.org/x/sys/cpu"
)

// A poolShard has the idle connections of some destinations. No goroutine locks two shards together.
type poolShard struct {
	totals *poolTotals
	idle   atomic.Int64 // len(slots), for readers without the lock

	mu     sync.Mutex
	stacks simplelru.LRUCache[destination, *idleStack] // in the order of their latest returns
	slots  []idleSlot                                  // all idle connections, in no order

	_ cpu.CacheLinePad
}

// poolTotals are the sums over all shards.
type poolTotals struct {
	idle, bytes, hosts atomic.Int64

	// owners has the weight of each owner's idle connections, by the owner's hash. A map would need a
	// lock that all shards share. One owner in 16,384 shares the counter of a given greedy owner, and
	// then loses connections sooner in a full pool. The random seed prevents choosing that owner.
	owners [1 << 14]atomic.Int32
}

func (t *poolTotals) weightOf(owner tenant) *atomic.Int32 {
	return &t.owners[maphash.Comparable(hostSeed, owner)%uint64(len(t.owners))]
}

// idleStack holds a destination's idle connections; the last is the newest.
type idleStack struct {
	conns    []*conn
	weight   int
	returned time.Time // when a connection was last added
}

// An idleSlot has the time of a connection's next check, so that a sweep touches only those due.
type idleSlot struct {
	conn *conn
	due  time.Time
}

// pooled is the place of a connection in the pool. The shard of its destination guards it.
type pooled struct {
	stack *idleStack // nil unless the connection is idle
	slot  int
}

// addLocked adds c, whose first check is at due. It reports false if c's destination has maxConns.
func (s *poolShard) addLocked(c *conn, due time.Time, maxConns int) bool {
	stack, known := s.stacks.Get(c.dest)
	if !known {
		stack = new(idleStack)
		s.stacks.Add(c.dest, stack)
		s.totals.hosts.Add(1)
	}
	stack.returned = c.idle
	if len(stack.conns) >= maxConns {
		return false
	}
	c.pooled = pooled{stack: stack, slot: len(s.slots)}
	stack.conns = append(stack.conns, c)
	s.slots = append(s.slots, idleSlot{c, due})
	s.countLocked(c, 1)
	return true
}

// countLocked adds c to the totals if sign is 1, and subtracts it if sign is -1.
func (s *poolShard) countLocked(c *conn, sign int) {
	const bytesPerWeight = 64 << 10 // an unusually large connection counts as several
	weight := sign * (1 + c.bytes/bytesPerWeight)
	c.stack.weight += weight
	if c.owner != 0 {
		s.totals.weightOf(c.owner).Add(int32(weight))
	}
	s.totals.bytes.Add(int64(sign * c.bytes))
	s.totals.idle.Add(int64(sign))
	s.idle.Add(int64(sign))
}

// removeLocked takes c, which is at index i of its stack, out of the pool.
func (s *poolShard) removeLocked(c *conn, i int) {
	c.stack.conns = slices.Delete(c.stack.conns, i, i+1)
	last := len(s.slots) - 1
	s.slots[c.slot] = s.slots[last]
	s.slots[c.slot].conn.slot = c.slot
	s.slots = slices.Delete(s.slots, last, last+1)
	s.countLocked(c, -1)
	c.stack = nil
}

// evictLocked takes c out of the pool permanently, and returns it for the caller to close.
func (s *poolShard) evictLocked(c *conn) *conn {
	s.removeLocked(c, slices.Index(c.stack.conns, c))
	s.forgetEmptyLocked(c.dest)
	return c
}

func (s *poolShard) forgetEmptyLocked(d destination) {
	if stack, ok := s.stacks.Peek(d); ok && len(stack.conns) == 0 {
		s.stacks.Remove(d)
		s.totals.hosts.Add(-1)
	}
}

// evictOldestHosts removes up to n destinations, and returns their connections for the caller to close.
func (s *poolShard) evictOldestHosts(n int) (evicted []*conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for range min(n, s.stacks.Len()) {
		_, oldest, _ := s.stacks.RemoveOldest()
		s.totals.hosts.Add(-1)
		for len(oldest.conns) > 0 {
			evicted = append(evicted, s.evictLocked(oldest.conns[0]))
		}
	}
	return evicted
}

// appendDue appends the connections whose check is due by now.
func (s *poolShard) appendDue(due []*conn, now time.Time) []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, slot := range s.slots {
		if !slot.due.After(now) {
			due = append(due, slot.conn)
		}
	}
	return due
}
