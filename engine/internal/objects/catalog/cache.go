package catalog

import (
	"crypto/sha256"
	"sync"

	"github.com/harepost/harepost/engine/account"
)

// The sizes of one generation of the caches.
const (
	viewGenerationBytes     = 16 << 20
	unpackedGenerationBytes = 4 << 20 // about 2,000 applications with one endpoint
	lookupGenerationBytes   = 4 << 20
)

// entryBytes estimates the memory of a cache entry without what its value points to.
const entryBytes = 144

// A cache holds recently used values that were built from records.
//
// Using an entry moves it to the current generation. When that is full, it replaces the previous
// one. The cache therefore holds about twice generationBytes at most.
type cache[V any] struct {
	generationBytes int

	mu                sync.Mutex
	current, previous map[cacheKey]cacheEntry[V]
	currentBytes      int

	// drops counts invalidations. A value is not cached if its count changed while it was loaded,
	// because the load may have read the old records.
	drops [stripes]uint32
}

type cacheEntry[V any] struct {
	value V
	bytes int
}

// A cacheKey is the key of an account's record. It has no pointer, so an entry needs no object for
// it, and a lookup reads nothing beside the map.
type cacheKey struct {
	account account.ID
	length  uint8
	key     [39]byte // has space for a prefix and a UUID
}

// hashedLength is the length in a cacheKey that has the SHA-256 of a longer key.
const hashedLength = 0xff

func newCacheKey(a account.ID, key []byte) cacheKey {
	k := cacheKey{account: a, length: uint8(len(key))}
	if len(key) > len(k.key) {
		hash := sha256.Sum256(key)
		k.length, key = hashedLength, hash[:]
	}
	copy(k.key[:], key)
	return k
}

// notCached is the size with which a load keeps its value out of the cache.
const notCached = -1

// get returns a cached value, or calls load without holding a lock. Errors are not cached.
func (c *cache[V]) get(a account.ID, key []byte, load func() (value V, bytes int, err error)) (V, error) {
	name := newCacheKey(a, key)
	c.mu.Lock()
	entry, ok := c.current[name]
	if !ok {
		if entry, ok = c.previous[name]; ok {
			c.put(name, entry)
		}
	}
	if ok {
		c.mu.Unlock()
		return entry.value, nil
	}
	drops := &c.drops[stripeOf(a, key)]
	before := *drops
	c.mu.Unlock()

	value, bytes, err := load()
	if err != nil || bytes == notCached {
		return value, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if *drops == before {
		c.put(name, cacheEntry[V]{value, entryBytes + bytes})
	}
	return value, nil
}

// put adds an entry to the current generation. c.mu must be held.
func (c *cache[V]) put(name cacheKey, entry cacheEntry[V]) {
	c.remove(name)
	if c.current == nil || c.currentBytes+entry.bytes > c.generationBytes {
		c.previous, c.current, c.currentBytes = c.current, make(map[cacheKey]cacheEntry[V]), 0
	}
	c.current[name] = entry
	c.currentBytes += entry.bytes
}

// remove deletes an entry from both generations. c.mu must be held.
func (c *cache[V]) remove(name cacheKey) {
	c.currentBytes -= c.current[name].bytes
	delete(c.current, name)
	delete(c.previous, name)
}

// drop invalidates a key. The state must already show the new records.
func (c *cache[V]) drop(a account.ID, key []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.drops[stripeOf(a, key)]++
	c.remove(newCacheKey(a, key))
}

// update replaces a cached value with the result of change, or drops it if ok is false. Like drop,
// it discards the loads in progress. change runs without a lock, and readers get the old value
// meanwhile.
func (c *cache[V]) update(a account.ID, key []byte, change func(old V) (value V, bytes int, ok bool)) {
	name, drops := newCacheKey(a, key), &c.drops[stripeOf(a, key)]
	c.mu.Lock()
	entry, ok := c.current[name]
	if !ok {
		entry, ok = c.previous[name]
	}
	before := *drops
	c.mu.Unlock()
	if ok {
		entry.value, entry.bytes, ok = change(entry.value)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	entry.bytes += entryBytes
	if ok && *drops == before {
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
