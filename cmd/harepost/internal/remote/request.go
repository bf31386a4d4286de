package remote

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/internal/apicall"
	"github.com/harepost/harepost/internal/weburl"
)

// SvixRoot begins the paths of the Svix-compatible API.
const SvixRoot = "/api/v1"

// maxResponseBytes limits a response. A page of messages has up to 250 payloads.
const maxResponseBytes = 64 << 20

// An API is one server with one credential. It is safe for concurrent use.
type API struct {
	Base      string // the server's URL, without the root of an API
	Token     string
	UserAgent string
	HTTP      *http.Client
}

// Do makes one request to any route, and returns the response's JSON, or {} for a response without
// content. A json.RawMessage as in is sent byte for byte. in and out may be nil.
//
// An error response is returned as a *client.Error. All errors for /v1 have the same text as the errors
// of package client, which commands call too.
func (a API) Do(ctx context.Context, method, path string, in, out any) (json.RawMessage, error) {
	return a.do(ctx, method, path, in, out, func(string) {})
}

// do is Do, and passes the warning in a successful response's header to warn.
func (a API) do(ctx context.Context, method, path string, in, out any, warn func(string)) (_ json.RawMessage, err error) {
	req := apicall.Request{Method: method, URL: a.Base + path, Bearer: a.Token, UserAgent: a.UserAgent}
	if body, encoded := in.(json.RawMessage); encoded || in == nil {
		req.Body = body
	} else if req.Body, err = apicall.Encode(in); err != nil {
		return nil, fmt.Errorf("%s %s: %w", method, path, err)
	}
	isSvix := strings.HasPrefix(path, SvixRoot+"/")

	resp, err := req.Start(ctx, *a.HTTP)
	if err != nil && isSvix {
		return nil, err
	} else if err != nil {
		return nil, fmt.Errorf("client: %s %s: %w", method, path, err)
	}

	body, err := apicall.Read(resp, maxResponseBytes)
	switch {
	case err != nil && !isSvix:
		return nil, fmt.Errorf("client: %s %s: read response with status %d: %w", method, path, resp.StatusCode, err)
	case errors.Is(err, apicall.ErrTooLarge):
		return nil, err
	case err != nil:
		return nil, &url.Error{Op: method, URL: weburl.Mask(req.URL), Err: err}
	case resp.StatusCode < 200 || resp.StatusCode > 299:
		return nil, newRefusal(resp, body, isSvix)
	}

	if text := resp.Header.Get("X-Harepost-Warning"); text != "" {
		warn(text)
	}
	switch err := apicall.Decode(resp, body, out); {
	case err != nil && isSvix:
		return nil, fmt.Errorf("%s %s: %w", method, path, err)
	case err != nil:
		return nil, fmt.Errorf("client: %s %s: decode response with status %d: %w", method, path, resp.StatusCode, err)
	case len(body) == 0:
		return json.RawMessage("{}"), nil
	}
	return body, nil
}

// newRefusal describes a response other than 2xx. Svix's errors have no message of their own.
func newRefusal(resp *http.Response, body []byte, isSvix bool) *client.Error {
	e := &client.Error{
		Status: resp.StatusCode, Message: http.StatusText(resp.StatusCode), Detail: apicall.Detail(body),
		RetryAfter: apicall.RetryAfter(resp), RequestID: apicall.RequestID(resp), Body: body,
	}
	if !isSvix {
		var text struct{ Error string }
		_ = json.Unmarshal(body, &text) // a proxy's page has none
		e.Message = cmp.Or(text.Error, e.Message)
	} else if location := resp.Header.Get("Location"); location != "" {
		e.Detail = "the redirect to " + weburl.Mask(location) + " is not followed"
	}
	return e
}
