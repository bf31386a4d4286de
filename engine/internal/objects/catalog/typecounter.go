package catalog

import (
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"
)

// A TypeCounter estimates how many event types an application's messages have had in one day. It
// forgets them when the application leaves the cache. It is safe for concurrent use; a race only
// changes the estimate.
type TypeCounter struct {
	day  atomic.Int32
	set  atomic.Int32     // the number of bits
	bits [8]atomic.Uint64 // one for each type, by its hash
}

// manyBits is reached with about 150 types. They add less than a millisecond to a page.
const manyBits = 128

// Add counts the type of a message, and reports whether the day has had many.
func (c *TypeCounter) Add(eventType string, now time.Time) (many bool) {
	if day := int32(now.Unix() / (24 * 60 * 60)); c.day.Load() != day {
		c.day.Store(day)
		for i := range c.bits {
			c.bits[i].Store(0)
		}
		c.set.Store(0)
	}
	hash := xxhash.Sum64String(eventType)
	word, bit := &c.bits[hash/64%uint64(len(c.bits))], uint64(1)<<(hash%64)
	if word.Load()&bit == 0 && word.Or(bit)&bit == 0 {
		c.set.Add(1)
	}
	return c.set.Load() > manyBits
}
