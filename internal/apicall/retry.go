package apicall

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"net/http"
	"strconv"
	"time"

	"github.com/harepost/harepost/internal/wake"
)

// A Policy returns the delay before retry n, counted from 0, and whether err is retried at all.
type Policy func(err error, n int) (delay time.Duration, retry bool)

// Retry calls try until it succeeds or the policy ends the retries. *spent counts the retries, so
// that several calls can share a limit. It returns try's last error, even if ctx ends during a delay.
func Retry(ctx context.Context, policy Policy, spent *int, try func() error) error {
	for ; ; *spent++ {
		err := try()
		if err == nil || ctx.Err() != nil {
			return err
		}
		if delay, retry := policy(err, *spent); !retry || !WaitInTime(ctx, delay) {
			return err
		}
	}
}

// Backoff returns first doubled n times, at most longest, minus up to half as jitter.
func Backoff(first, longest time.Duration, n int) time.Duration {
	delay := first
	for ; n > 0 && delay < longest; n-- {
		delay *= 2
	}
	delay = min(delay, longest)
	return delay - rand.N(delay/2+1)
}

// RetryAfter returns a response's Retry-After in whole seconds, or 0. Harepost sends seconds, but a
// proxy may send a date.
func RetryAfter(resp *http.Response) time.Duration {
	value := resp.Header.Get("Retry-After")
	seconds, err := strconv.ParseUint(value, 10, 63)
	if err == nil || errors.Is(err, strconv.ErrRange) { // ParseUint saturates on overflow
		return Seconds(int64(seconds))
	}
	at, err := http.ParseTime(value)
	if err != nil {
		return 0
	}
	return Seconds(at.Unix() - time.Now().Unix())
}

// Seconds converts n to a duration of at most 68 years, so that adding jitter cannot overflow.
func Seconds(n int64) time.Duration {
	return time.Duration(min(max(n, 0), math.MaxInt32)) * time.Second
}

// WaitInTime waits for d. It returns false if ctx ends first, and immediately if ctx would expire first.
func WaitInTime(ctx context.Context, d time.Duration) bool {
	end, expires := ctx.Deadline()
	return (!expires || time.Until(end) >= d) && wake.After(ctx, d) == nil
}
