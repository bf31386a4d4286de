package transport

import (
	"crypto/sha256"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

const (
	// cacheEntryBytes bounds the memory of an entry besides its value: its part of the list and of
	// two maps that have just grown.
	cacheEntryBytes = 208
	// cacheIdle is how long an entry may be unused before it can be dropped from a cache with space.
	cacheIdle = 24 * time.Hour
	// cacheSample is how many entries are compared to choose one for eviction.
	cacheSample = 8
	// cacheShares divides the budget. A tenant with more than one part evicts no smaller tenant's entry.
	cacheShares = 32
)

// A digest is the key of a tlsCache.
type digest = [sha256.Size]byte

func prefixOf(key digest) uint64 { return binary.LittleEndian.Uint64(key[:]) }

// A tlsCache holds values that receivers choose, within a budget in bytes. It takes memory only as
// it fills. An entry has one pointer, to bytes without any, so the collector has little to scan.
// For that reason there is no list in order of use: the victim is the best of a random sample.
type tlsCache struct {
	budget int

	mu      sync.Mutex
	bytes   int
	entries []cacheEntry
	index   map[uint64]int // of entries, by the prefix of the key
	shares  map[tenant]int // bytes
}

type cacheEntry struct {
	key    digest
	value  []byte
	tenant tenant
	used   int64 // Unix seconds
}

func (e *cacheEntry) bytes() int { return cacheEntryBytes + cap(e.value) }

func newTLSCache(budget int) *tlsCache {
	return &tlsCache{budget: budget, index: make(map[uint64]int), shares: make(map[tenant]int)}
}

// get returns the value of key, or nil. The caller must not modify it.
func (c *tlsCache) get(key digest, now time.Time) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	i, ok := c.index[prefixOf(key)]
	if !ok || c.entries[i].key != key {
		return nil
	}
	c.entries[i].used = now.Unix()
	return c.entries[i].value
}

// put replaces the value of key, and keeps the slice. In a full cache, a tenant beyond its part
// evicts only entries of tenants that are at least as large. If it finds none, key has no value.
func (c *tlsCache) put(key digest, value []byte, t tenant, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.removeLocked(key)
	if len(c.entries) > 0 {
		if e := &c.entries[rand.IntN(len(c.entries))]; e.used < now.Add(-cacheIdle).Unix() {
			c.removeLocked(e.key)
		}
	}
	added := cacheEntry{key, value, t, now.Unix()}
	for c.bytes+added.bytes() > c.budget {
		victim := c.victimLocked()
		if victim == nil || c.excessLocked(victim.tenant) < c.excessLocked(t) {
			return
		}
		c.removeLocked(victim.key)
	}
	c.index[prefixOf(key)] = len(c.entries)
	c.entries = append(c.entries, added)
	c.bytes += added.bytes()
	c.shares[t] += added.bytes()
}

// victimLocked returns the entry of a sample whose tenant has the largest excess, and among such
// entries the least recently used. It returns nil if the cache is empty.
func (c *tlsCache) victimLocked() (victim *cacheEntry) {
	var excess int
	for range min(cacheSample, len(c.entries)) {
		e := &c.entries[rand.IntN(len(c.entries))]
		if over := c.excessLocked(e.tenant); victim == nil || over > excess || over == excess && e.used < victim.used {
			victim, excess = e, over
		}
	}
	return victim
}

// excessLocked returns the bytes that t has beyond one part of the budget.
func (c *tlsCache) excessLocked(t tenant) int { return max(c.shares[t]-c.budget/cacheShares, 0) }

func (c *tlsCache) remove(key digest) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.removeLocked(key)
}

// removeLocked removes the entry that has the prefix of key, if there is one.
func (c *tlsCache) removeLocked(key digest) {
	i, ok := c.index[prefixOf(key)]
	if !ok {
		return
	}
	e, last := c.entries[i], len(c.entries)-1
	c.entries[i], c.index[prefixOf(c.entries[last].key)] = c.entries[last], i
	c.entries = slices.Delete(c.entries, last, last+1)
	delete(c.index, prefixOf(key))
	c.bytes -= e.bytes()
	if c.shares[e.tenant] -= e.bytes(); c.shares[e.tenant] == 0 {
		delete(c.shares, e.tenant)
	}
}
