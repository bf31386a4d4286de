// Package svixapi is a client for copying data from the /api/v1 of a Svix or Harepost server. It
// retries requests, reads paged lists, and declares the objects and settings with the fields that
// package client lacks.
//
// Svix's Go library is not used: it drops unknown fields, and has no calls for the import routes.
package svixapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/internal/apicall"
)

const (
	firstRetryDelay = 250 * time.Millisecond
	maxRetryDelay   = 30 * time.Second
	maxRetryAfter   = 5 * time.Minute // a longer Retry-After ends the retries
)

// A Client calls one server with one token. It is safe for concurrent use.
type Client struct {
	remote.API

	// Retries is how often a request is repeated after a 429, a 5xx or a lost response. A client
	// with retries must make only idempotent requests.
	Retries int

	// OnRetry, if set, is called before each wait.
	OnRetry func(err error, wait time.Duration)
}

// Do is [remote.API.Do] with retries, for a path that follows /api/v1.
func (c *Client) Do(ctx context.Context, method, path string, in, out any) (response json.RawMessage, err error) {
	err = apicall.Retry(ctx, c.retryDelay, new(int), func() (err error) {
		response, err = c.API.Do(ctx, method, remote.SvixRoot+path, in, out)
		return err
	})
	if err != nil {
		return nil, cmp.Or(ctx.Err(), err)
	}
	return response, nil
}

// Get reads one object into out.
func (c *Client) Get(ctx context.Context, path string, out any) error {
	_, err := c.Do(ctx, http.MethodGet, path, nil, out)
	return err
}

// retryDelay is the client's apicall.Policy. It adds the backoff to Retry-After, so that a long
// import slows down for a server that keeps refusing.
func (c *Client) retryDelay(err error, n int) (time.Duration, bool) {
	if n >= c.Retries || !isTemporary(err) {
		return 0, false
	}
	delay := apicall.Backoff(firstRetryDelay, maxRetryDelay, n)
	if refused, ok := errors.AsType[*client.Error](err); ok {
		delay += refused.RetryAfter
	}
	if c.OnRetry != nil {
		c.OnRetry(err, delay)
	}
	return delay, true
}
