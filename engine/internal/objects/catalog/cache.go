package catalog

import (
	"encoding/binary"
	"sync"

	"github.com/harepost/harepost/engine/account"
)

// The sizes of one generation of the caches.
const (
	viewGenerationBytes   = 16 << 20
	lookupGenerationBytes = 4 << 20
)

// entryBytes estimates the memory of a cache entry without its key and value.
const entryBytes = 96

// A cache holds recently used values that were built from records.
//
// Using an entry moves it to the current generation. When that is full, it replaces the previous
// one. The cache therefore holds about twice generationBytes at most.
type cache[V any] struct {
	generationBytes int

	mu                sync.Mutex
	current, previous map[string]cacheEntry[V]
	currentBytes      int

	// drops counts invalidations. A value is not cached if its count changed while it was loaded,
	// because the load may have read the old records.
	drops [stripes]uint32
}

type cacheEntry[V any] struct {
	value V
	bytes int
}

func cacheKey(a account.ID, key []byte) []byte {
	return append(binary.BigEndian.AppendUint64(make([]byte, 0, 72), uint64(a)), key...)
}

// get returns a cached value, or calls load without holding a lock. Errors are not cached.
func (c *cache[V]) get(a account.ID, key []byte, load func() (value V, bytes int, err error)) (V, error) {
	name, drops := cacheKey(a, key), &c.drops[stripeOf(a, key)]
	c.mu.Lock()
	entry, ok := c.current[string(name)]
	if !ok {
		if entry, ok = c.previous[string(name)]; ok {
			c.put(name, entry)
		}
	}
	before := *drops
	c.mu.Unlock()
	if ok {
		return entry.value, nil
	}

	value, bytes, err := load()
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil && *drops == before {
		c.put(name, cacheEntry[V]{value, entryBytes + len(name) + bytes})
	}
	return value, err
}

// put adds an entry to the current generation. c.mu must be held.
func (c *cache[V]) put(name []byte, entry cacheEntry[V]) {
	c.remove(name)
	if c.current == nil || c.currentBytes+entry.bytes > c.generationBytes {
		c.previous, c.current, c.currentBytes = c.current, make(map[string]cacheEntry[V]), 0
	}
	c.current[string(name)] = entry
	c.currentBytes += entry.bytes
}

// remove deletes an entry from both generations. c.mu must be held.
func (c *cache[V]) remove(name []byte) {
	c.currentBytes -= c.current[string(name)].bytes
	delete(c.current, string(name))
	delete(c.previous, string(name))
}

// drop invalidates a key. The state must already show the new records.
func (c *cache[V]) drop(a account.ID, key []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.drops[stripeOf(a, key)]++
	c.remove(cacheKey(a, key))
}

// update replaces a cached value with the result of change, or drops it if ok is false. Like drop,
// it discards the loads in progress. change runs without a lock, and readers get the old value
// meanwhile.
func (c *cache[V]) update(a account.ID, key []byte, change func(old V) (value V, bytes int, ok bool)) {
	name, drops := cacheKey(a, key), &c.drops[stripeOf(a, key)]
	c.mu.Lock()
	entry, ok := c.current[string(name)]
	if !ok {
		entry, ok = c.previous[string(name)]
	}
	before := *drops
	c.mu.Unlock()
	if ok {
		entry.value, entry.bytes, ok = change(entry.value)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if entry.bytes += entryBytes + len(name); ok && *drops == before {
		c.put(name, entry)
	} else {
		c.remove(name)
	}
	*drops++
}

// dropAll invalidates all keys.
func (c *cache[V]) dropAll() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range c.drops {
		c.drops[i]++
	}
	c.current, c.previous, c.currentBytes = nil, nil, 0
}
