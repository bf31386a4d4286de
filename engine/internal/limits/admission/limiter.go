package admission

import (
	"sync"
	"time"

	"github.com/harepost/harepost/engine/account"
)

// Limiter is a token bucket per account. It deletes a bucket after one or two idle minutes, when it
// would be full anyway.
//
// A token has as many parts as a minute has nanoseconds. Each nanosecond thus adds a whole number
// of parts, the rate per minute, and the returned waits are exact.
type Limiter struct {
	// rate returns an account's tokens per minute. Zero or less means no limit.
	rate func(account.ID) int

	mu      sync.Mutex
	buckets map[account.ID]*bucket
	swept   time.Time
}

// NewLimiter returns a Limiter that calls rate for an account's sends per minute.
func NewLimiter(rate func(account.ID) int) *Limiter { return &Limiter{rate: rate} }

type bucket struct {
	parts int64 // as of at
	at    time.Time
}

// tokenParts is how many parts make a token.
const tokenParts = int64(time.Minute)

// MaxRatePerMinute is the highest rate limit; higher values are clamped. It keeps a full token
// bucket within an int64.
const MaxRatePerMinute = 50_000_000

// Take takes n tokens and returns 0, or takes none and returns the time until there are n. More than
// a minute's tokens are never there.
func (l *Limiter) Take(a account.ID, n int, now time.Time) time.Duration {
	_, wait := l.take(a, n, n, now)
	return wait
}

// TakeUpTo takes up to n tokens. If it takes fewer, wait is the time until the next token.
func (l *Limiter) TakeUpTo(a account.ID, n int, now time.Time) (taken int, wait time.Duration) {
	return l.take(a, 1, n, now)
}

// take takes from least to n tokens, or none. If it takes fewer than n, wait is the time until there are least.
func (l *Limiter) take(a account.ID, least, n int, now time.Time) (taken int, wait time.Duration) {
	rate := int64(min(l.rate(a), MaxRatePerMinute))
	if rate <= 0 {
		return n, 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	b := l.bucket(a, rate, now)
	if b.parts >= int64(least)*tokenParts {
		taken = int(min(int64(n), b.parts/tokenParts))
	}
	b.parts -= int64(taken) * tokenParts
	if taken < n {
		wait = time.Duration((int64(least)*tokenParts - b.parts + rate - 1) / rate)
	}
	return taken, wait
}

// bucket returns the account's bucket, refilled up to now. An empty bucket fills in a minute.
func (l *Limiter) bucket(a account.ID, rate int64, now time.Time) *bucket {
	if l.buckets == nil {
		l.buckets = make(map[account.ID]*bucket)
	}
	if now.Sub(l.swept).Abs() > time.Minute {
		l.sweep(now)
	}
	full := rate * tokenParts
	b := l.buckets[a]
	if b == nil {
		b = &bucket{parts: full, at: now}
		l.buckets[a] = b
	}
	// If the clock was set back, add no tokens and continue from the new time.
	gone := min(max(now.Sub(b.at), 0), time.Minute)
	b.parts = min(full, b.parts+min(int64(gone)*rate, full))
	b.at = now
	return b
}

func (l *Limiter) sweep(now time.Time) {
	l.swept = now
	for a, b := range l.buckets {
		if now.Sub(b.at) > time.Minute {
			delete(l.buckets, a)
		}
	}
}
