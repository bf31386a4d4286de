package client

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"time"
)

// noResponse wraps an error that leaves the outcome unknown: the request may have arrived.
type noResponse struct{ error }

func (u noResponse) Unwrap() error { return u.error }

// retry calls try, and if safe is set, retries temporary failures until *spent reaches
// Options.Retries. It returns try's last error, even if ctx ends during a delay.
func (c *Client) retry(ctx context.Context, safe bool, spent *int, try func() error) error {
	for ; ; *spent++ {
		err := try()
		if err == nil || !safe || *spent >= c.options.Retries {
			return err
		}
		wait, again := c.retryWait(err, *spent)
		if !again || !sleep(ctx, wait) {
			return err
		}
	}
}

// retryWait returns the delay before retry n, counted from 0, and whether err is retryable.
func (c *Client) retryWait(err error, n int) (time.Duration, bool) {
	if e, ok := errors.AsType[*Error](err); ok {
		if e.RetryAfter > 0 {
			return e.RetryAfter + jitter(e.RetryAfter/10), e.Temporary() && e.RetryAfter <= c.options.MaxRetryAfter
		}
		return c.retryPause(n), e.Temporary()
	}
	_, lost := errors.AsType[noResponse](err)
	return c.retryPause(n), lost
}

// retryPause returns RetryDelay doubled n times, minus up to half as jitter.
func (c *Client) retryPause(n int) time.Duration {
	pause := c.options.RetryDelay
	for ; n > 0 && pause < c.options.MaxRetryAfter; n-- {
		pause *= 2
	}
	pause = min(pause, c.options.MaxRetryAfter)
	return pause - jitter(pause/2)
}

// jitter returns a random duration in [0, limit].
func jitter(limit time.Duration) time.Duration { return rand.N(limit + 1) }

// Temporary reports whether the request may succeed later: after 429, 502, 503, 504 and 507.
func (e *Error) Temporary() bool {
	switch e.Status {
	case http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable,
		http.StatusGatewayTimeout, http.StatusInsufficientStorage:
		return true
	}
	return false
}

// sleep is like wait, but returns false immediately if ctx would expire first.
func sleep(ctx context.Context, d time.Duration) bool {
	if end, ok := ctx.Deadline(); ok && time.Until(end) < d {
		return false
	}
	return wait(ctx, d)
}

// wait blocks for d. It returns false if ctx ends first.
func wait(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}
