// Package svixapi is the command line's client for /api/v1, on Harepost or on Svix.
//
// It returns refusals as [client.Error], so that they get the same exit statuses as refusals of
// /v1. Svix's Go library is not used: it drops unknown fields, which --json prints, and has no
// calls for the import routes.
package svixapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"time"

	"github.com/harepost/harepost/client"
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
	body, encoded := in.(json.RawMessage)
	if !encoded && in != nil {
		var text bytes.Buffer
		e := json.NewEncoder(&text)
		e.SetEscapeHTML(false) // the server stores a schema as it is written
		if err := e.Encode(in); err != nil {
			return nil, fmt.Errorf("%s %s: %w", method, path, err)
		}
		body = text.Bytes()
	}
	response, err := c.retry(ctx, func() ([]byte, error) { return c.exchange(ctx, method, path, body) })
	if err != nil {
		return nil, err
	}
	if out == nil {
		out = &struct{}{} // still require a JSON object
	}
	if err := json.Unmarshal(response, out); err != nil {
		return nil, fmt.Errorf("%s %s: the response is not the API's JSON: %w", method, path, err)
	}
	return response, nil
}

// Get reads one object into out.
func (c *Client) Get(ctx context.Context, path string, out any) error {
	_, err := c.Do(ctx, http.MethodGet, path, nil, out)
	return err
}

// retry repeats try with exponential backoff and jitter, and never sooner than Retry-After asks.
func (c *Client) retry(ctx context.Context, try func() ([]byte, error)) ([]byte, error) {
	for n, delay := 0, firstRetryDelay; ; n, delay = n+1, min(2*delay, maxRetryDelay) {
		response, err := try()
		if n >= c.Retries || ctx.Err() != nil || !isTemporary(err) {
			return response, err
		}
		wait := delay - rand.N(delay/2)
		if refused, ok := errors.AsType[*client.Error](err); ok {
			wait += refused.RetryAfter
		}
		if c.OnRetry != nil {
			c.OnRetry(err, wait)
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (c *Client) exchange(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, c.Base+"/api/v1"+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+c.Token)
	req.Header.Set("Accept", "application/json")
	req.Header.Set("User-Agent", c.UserAgent)
	if body != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	h := *c.HTTP // a redirect could leak the token or turn a POST into a GET
	h.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	resp, err := h.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	response, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes+1))
	switch {
	case err != nil:
		return nil, &url.Error{Op: method, URL: req.URL.Redacted(), Err: err}
	case len(response) > maxResponseBytes:
		return nil, client.ErrResponseTooLarge
	case resp.StatusCode < 200 || resp.StatusCode > 299:
		return nil, newRefusal(resp, response)
	case len(response) == 0 && method != http.MethodGet:
		return []byte("{}"), nil
	}
	return response, nil
}
