package rest

import (
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"golang.org/x/time/rate"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/fanout"
)

// limitedApps bounds an AppLimiter's memory. An application that drops out gets a new burst.
const limitedApps = 4096

// An AppLimiter limits a kind of request for each application. It is safe for concurrent use.
type AppLimiter struct {
	burst    int
	interval time.Duration
	buckets  *lru.Cache[appKey, *rate.Limiter]
}

type appKey struct {
	account engine.AccountID
	app     fanout.ID
}

// NewAppLimiter returns a limiter that allows a burst, and then one request in each interval.
func NewAppLimiter(burst int, interval time.Duration) *AppLimiter {
	buckets, _ := lru.New[appKey, *rate.Limiter](limitedApps) // fails only for a size below 1
	return &AppLimiter{burst, interval, buckets}
}

// Allow counts a request, and reports whether it is within the limit.
func (l *AppLimiter) Allow(a engine.AccountID, app fanout.ID, now time.Time) bool {
	key := appKey{a, app}
	bucket, ok := l.buckets.Get(key)
	if !ok {
		bucket = rate.NewLimiter(rate.Every(l.interval), l.burst)
		if other, raced, _ := l.buckets.PeekOrAdd(key, bucket); raced {
			bucket = other
		}
	}
	return bucket.AllowN(now, 1)
}
