package client

import (
	"errors"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/harepost/harepost/internal/apicall"
)

// retryDelay is the client's apicall.Policy.
func (c *Client) retryDelay(err error, n int) (time.Duration, bool) {
	retry := n < c.options.Retries && isTemporary(err)
	if e, ok := errors.AsType[*Error](err); ok && e.RetryAfter > 0 {
		return e.RetryAfter + rand.N(e.RetryAfter/10+1), retry && e.RetryAfter <= c.options.MaxRetryAfter
	}
	return apicall.Backoff(c.options.RetryDelay, c.options.MaxRetryAfter, n), retry
}

// Temporary reports whether the request may succeed later: after 429, 502, 503, 504 and 507.
func (e *Error) Temporary() bool {
	switch e.Status {
	case http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable,
		http.StatusGatewayTimeout, http.StatusInsufficientStorage:
		return true
	}
	return false
}

// isTemporary reports whether err may be caused by a server restart or overload.
func isTemporary(err error) bool {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Temporary()
	}
	_, lost := errors.AsType[apicall.NoResponse](err)
	return lost
}
