package transport

import (
	"crypto/sha256"
	"runtime"
	"strconv"
	"testing"
	"time"
)

func keyOf(n int) digest { return sha256.Sum256([]byte(strconv.Itoa(n))) }

func heapBytes() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

// Each entry has a tenant of its own and a small value, so that the maps weigh most.
func TestTLSCacheStaysWithinItsBudget(t *testing.T) {
	const budget = 7 << 20
	before, now := heapBytes(), time.Now()
	c := newTLSCache(budget)
	for n := range 100_000 {
		c.put(keyOf(n), make([]byte, periodBytes), tenant(n), now)
	}
	if used := heapBytes() - before; used > budget || c.bytes > budget || c.bytes < budget*99/100 || len(c.shares) != len(c.entries) {
		t.Errorf("%d entries of %d tenants take %d bytes and count as %d; the budget is %d", len(c.entries), len(c.shares), used, c.bytes, budget)
	}
}

func TestTLSCacheKeepsOtherTenantsThroughAFlood(t *testing.T) {
	const others, flooder = 1000, tenant(1 << 40)
	c, now := newTLSCache(1<<20), time.Now()
	for n := range others {
		c.put(keyOf(n), make([]byte, 256), tenant(n), now)
	}
	for n := range 5000 {
		c.put(keyOf(others+n), make([]byte, maxSessionBytes), flooder, now.Add(time.Hour))
	}
	for n := range others {
		if c.get(keyOf(n), now) == nil {
			t.Fatalf("the entry of tenant %d was evicted", n)
		}
	}
	before := c.shares[flooder]
	for n := range others / 2 {
		if c.put(keyOf(-1-n), make([]byte, 256), tenant(n), now); c.get(keyOf(-1-n), now) == nil {
			t.Fatalf("tenant %d finds no space", n)
		}
	}
	if c.shares[flooder] >= before {
		t.Error("the largest tenant gave up no space")
	}
}

func TestTLSCacheComparesTheWholeKey(t *testing.T) {
	c, now, other := newTLSCache(1<<20), time.Now(), keyOf(0)
	other[len(other)-1]++
	if c.put(keyOf(0), []byte{1}, 1, now); c.get(other, now) != nil {
		t.Error("a key with the same prefix finds the value")
	}
}

func TestTLSCacheEvictsTheLeastRecentlyUsed(t *testing.T) {
	const size = 100
	c, now := newTLSCache(size*(cacheEntryBytes+1)), time.Now()
	for n := range 20 * size {
		now = now.Add(time.Second)
		c.put(keyOf(n), make([]byte, 1), 1, now)
		if c.get(keyOf(0), now) == nil || c.get(keyOf(n), now) == nil {
			t.Fatalf("an entry in use is gone after %d others", n)
		}
	}
}

func TestTLSCacheDropsIdleEntriesAsItIsWritten(t *testing.T) {
	c, now := newTLSCache(1<<20), time.Now()
	for n := range 100 {
		c.put(keyOf(n), make([]byte, 1), 1, now)
	}
	for range 100 {
		c.put(keyOf(-1), make([]byte, 1), 2, now.Add(cacheIdle+time.Second))
	}
	if len(c.entries) != 1 || len(c.shares) != 1 || c.bytes != cacheEntryBytes+1 {
		t.Errorf("%d entries of %d tenants remain, with %d bytes", len(c.entries), len(c.shares), c.bytes)
	}
}
