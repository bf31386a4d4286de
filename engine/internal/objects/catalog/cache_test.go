package catalog

import (
	"fmt"
	"strings"
	"testing"
)

// No cache hides an acknowledged change.
func TestCacheDiscardsLoadThatRacedWithChange(t *testing.T) {
	c, key := &cache[string]{generationBytes: 1 << 10}, []byte("key")
	for _, invalidate := range []func(){func() { c.drop(1, key) }, c.dropAll} {
		invalidate()
		must(c.get(1, key, func() (string, int, error) {
			invalidate()
			return "old", 0, nil
		}))
		equal(t, must(c.get(1, key, func() (string, int, error) { return "new", 0, nil })), "new")
	}
}

func TestCacheIsBoundedAndKeepsUsedEntries(t *testing.T) {
	c, loads := &cache[int]{generationBytes: 10_000}, 0
	load := func() (int, int, error) {
		loads++
		return loads, 1000, nil
	}
	for i := range 100 {
		equal(t, must(c.get(1, []byte("hot"), load)), 1)
		must(c.get(1, fmt.Append(nil, i), load))
	}
	if n := len(c.current) + len(c.previous); n > 20 {
		t.Errorf("the cache has %d entries, want at most 20", n)
	}
}

func TestCacheTellsKeysOfAnyLengthApart(t *testing.T) {
	c := &cache[string]{generationBytes: 1 << 20}
	for range 2 {
		for n := range 300 {
			for _, key := range []string{strings.Repeat("\x00", n), strings.Repeat("\x00", n) + "a"} {
				equal(t, must(c.get(1, []byte(key), func() (string, int, error) { return key, 0, nil })), key)
			}
		}
	}
	equal(t, len(c.current), 600)
}
