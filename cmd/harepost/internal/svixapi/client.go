// Package svixapi is the command line's client for /api/v1, on Harepost or on Svix.
//
// It returns refusals as [client.Error], so that they get the same exit statuses as refusals of
// /v1. Svix's Go library is not used: it drops unknown fields, which --json prints, and has no
// calls for the import routes.
package svixapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/internal/apicall"
	"github.com/harepost/harepost/internal/weburl"
)

const (
	maxResponseBytes = 64 << 20
	firstRetryDelay  = 250 * time.Millisecond
	maxRetryDelay    = 30 * time.Second
	maxRetryAfter    = 5 * time.Minute // a longer Retry-After ends the retries
)

// A Client calls one server with one token. It is safe for concurrent use.
type Client struct {
	Base      string // the server's URL, without /api/v1
	Token     string
	UserAgent string
	HTTP      *http.Client

	// Retries is how often a request is repeated after a 429, a 5xx or a lost response. A client
	// with retries must make only idempotent requests.
	Retries int

	// OnRetry, if set, is called before each wait.
	OnRetry func(err error, wait time.Duration)
}

// Do makes a request and returns the response's JSON, or {} for a response without content. path
// follows /api/v1. A json.RawMessage as in is sent byte for byte. in and out may be nil.
func (c *Client) Do(ctx context.Context, method, path string, in, out any) (json.RawMessage, error) {
	req := apicall.Request{Method: method, URL: c.Base + "/api/v1" + path, Bearer: c.Token, UserAgent: c.UserAgent}
	var err error
	if body, encoded := in.(json.RawMessage); encoded || in == nil {
		req.Body = body
	} else if req.Body, err = apicall.Encode(in); err != nil {
		return nil, fmt.Errorf("%s %s: %w", method, path, err)
	}
	var response []byte
	err = apicall.Retry(ctx, c.retryDelay, new(int), func() (err error) {
		response, err = c.try(ctx, req, out)
		return err
	})
	if err != nil {
		return nil, cmp.Or(ctx.Err(), err)
	}
	if len(response) == 0 {
		return json.RawMessage("{}"), nil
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

// try makes a request once, and decodes the response into out.
func (c *Client) try(ctx context.Context, req apicall.Request, out any) ([]byte, error) {
	resp, err := req.Start(ctx, *c.HTTP)
	if err != nil {
		return nil, err
	}
	response, err := apicall.Read(resp, maxResponseBytes)
	switch {
	case errors.Is(err, apicall.ErrTooLarge):
		return nil, err
	case err != nil:
		return nil, &url.Error{Op: req.Method, URL: weburl.Mask(req.URL), Err: err}
	case resp.StatusCode < 200 || resp.StatusCode > 299:
		return nil, newRefusal(resp, response)
	}
	if err := apicall.Decode(resp, response, out); err != nil {
		return nil, fmt.Errorf("%s %s: %w", req.Method, strings.TrimPrefix(req.URL, c.Base), err)
	}
	return response, nil
}
