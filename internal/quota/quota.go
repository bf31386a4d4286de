// Package quota limits what each of many clients may spend over time.
//
// A [Limiter] is a token bucket for each key. The caller chooses the unit, such as requests or
// bytes. It calls [Limiter.Take] if it knows the cost before the work, and [Limiter.Charge] for a
// cost that it learns afterwards. The package reads no clock and starts no goroutines.
package quota

import (
	"math"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
)

// MaxKeys bounds a Limiter's memory. A key that drops out gets a new burst.
const MaxKeys = 16384

// maxSpared is how many keys in debt one new key passes over before it replaces one of them.
const maxSpared = 64

// A Rate allows Burst units in a row, and then Units in each Interval. All must be positive.
type Rate struct {
	Burst    int64
	Units    int64
	Interval time.Duration
}

// A Limiter applies one Rate to each key. It is safe for concurrent use.
type Limiter[K comparable] struct {
	rate Rate

	mu      sync.Mutex
	buckets simplelru.LRUCache[K, *bucket]
}

type bucket struct {
	units float64 // as of at; negative for a debt
	at    time.Time
}

// New returns a Limiter in which every key has its whole burst.
func New[K comparable](r Rate) *Limiter[K] {
	buckets, _ := simplelru.NewLRU[K, *bucket](MaxKeys, nil) // fails only for a size below 1
	return &Limiter[K]{rate: r, buckets: buckets}
}

// Take spends cost and returns 0, or spends nothing and returns the time until it would succeed.
//
// A cost of 0 succeeds unless the key is in debt. A cost above the burst needs the whole burst, and
// leaves a debt.
func (l *Limiter[K]) Take(key K, cost int64, now time.Time) (wait time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	b := l.bucketLocked(key, now)
	if wait = l.waitFor(b, cost); wait == 0 {
		b.units -= float64(cost)
	}
	return wait
}

// Wait returns what Take would return, and spends nothing.
func (l *Limiter[K]) Wait(key K, cost int64, now time.Time) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.waitFor(l.bucketLocked(key, now), cost)
}

// Balance returns the units that a key may spend. It is negative for a debt.
func (l *Limiter[K]) Balance(key K, now time.Time) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return int64(math.Floor(l.bucketLocked(key, now).units))
}

// Charge spends cost even if that leaves a debt. A negative cost is a refund.
func (l *Limiter[K]) Charge(key K, cost int64, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	b := l.bucketLocked(key, now)
	b.units = min(b.units-float64(cost), float64(l.rate.Burst))
}

// bucketLocked returns the key's bucket, refilled up to now.
func (l *Limiter[K]) bucketLocked(key K, now time.Time) *bucket {
	b, ok := l.buckets.Get(key)
	if !ok {
		l.spareDebtorsLocked(now)
		b = &bucket{units: float64(l.rate.Burst), at: now}
		l.buckets.Add(key, b)
	}
	l.refill(b, now)
	return b
}

// spareDebtorsLocked makes the next key to drop out the least recently used one without a debt.
func (l *Limiter[K]) spareDebtorsLocked(now time.Time) {
	for spared := 0; spared < maxSpared && l.buckets.Len() == MaxKeys; spared++ {
		key, b, _ := l.buckets.GetOldest()
		l.refill(b, now)
		if b.units >= 0 {
			return
		}
		l.buckets.Get(key) // marks it as used
	}
}

func (l *Limiter[K]) refill(b *bucket, now time.Time) {
	// Concurrent callers pass their times slightly out of order, which must not refill twice. A clock
	// that was set back further continues from its new time.
	const maxDisorder = time.Minute
	if elapsed := now.Sub(b.at); elapsed > 0 || elapsed < -maxDisorder {
		more := float64(max(elapsed, 0)) * float64(l.rate.Units) / float64(l.rate.Interval)
		b.units, b.at = min(b.units+more, float64(l.rate.Burst)), now
	}
}

func (l *Limiter[K]) waitFor(b *bucket, cost int64) time.Duration {
	missing := float64(min(cost, l.rate.Burst)) - b.units
	// Rounding errors below a nanosecond do not count, so a Take after the returned wait succeeds.
	const tolerance = 0.01
	return time.Duration(max(math.Ceil(missing*float64(l.rate.Interval)/float64(l.rate.Units)-tolerance), 0))
}
