package svix

import (
	"fmt"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/valyala/fasthttp"
	"golang.org/x/time/rate"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/fanout"
)

const (
	customerWriteBurst = 300
	customerWriteEvery = time.Second // after the burst
	limitedApps        = 4096        // an application that drops out gets a new burst
)

var errTooManyWrites = &problem.Problem{
	Status:     fasthttp.StatusTooManyRequests,
	Message:    fmt.Sprintf("an application's tokens may make %d changes in a row, and then one every %s", customerWriteBurst, customerWriteEvery),
	RetryAfter: customerWriteEvery,
}

// A writeLimiter limits the changes by each application's tokens. A change can leave data behind: a
// stored response, a deleted endpoint, an operational webhook. All customers share that disk.
type writeLimiter struct {
	buckets *lru.Cache[appKey, *rate.Limiter]
}

type appKey struct {
	account engine.AccountID
	app     fanout.ID
}

func newWriteLimiter() writeLimiter {
	buckets, _ := lru.New[appKey, *rate.Limiter](limitedApps) // fails only for a size below 1
	return writeLimiter{buckets}
}

// allow counts a change, and reports whether it is within the limit.
func (l writeLimiter) allow(key appKey, now time.Time) bool {
	bucket, ok := l.buckets.Get(key)
	if !ok {
		bucket = rate.NewLimiter(rate.Every(customerWriteEvery), customerWriteBurst)
		if other, raced, _ := l.buckets.PeekOrAdd(key, bucket); raced {
			bucket = other
		}
	}
	return bucket.AllowN(now, 1)
}
