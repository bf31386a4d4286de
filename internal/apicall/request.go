package apicall

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/harepost/harepost/internal/weburl"
)

// CommandLineAgent begins the User-Agent of the command line. Its version follows.
const CommandLineAgent = "harepost-cli/"

// ErrTooLarge means that a response body exceeded its limit.
var ErrTooLarge = errors.New("response is too large")

// ErrPath means that a request was not sent, because a name in its path would change that path.
var ErrPath = errors.New(weburl.DotsRule)

// NoResponse wraps an error that leaves the outcome unknown: the request may have arrived.
type NoResponse struct{ Err error }

func (e NoResponse) Error() string { return e.Err.Error() }
func (e NoResponse) Unwrap() error { return e.Err }

// A Request is one call of an API. It may be sent repeatedly.
type Request struct {
	Method, URL string
	Bearer      string // empty: no Authorization header
	UserAgent   string
	Body        []byte // nil: none
	ContentType string // default JSON
	Accept      string // default JSON

	IdempotencyKey string // empty: no such header
}

// Start sends the request and returns the response with its body unread.
func (r Request) Start(ctx context.Context, h http.Client) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, r.Method, r.URL, bytes.NewReader(r.Body))
	if err != nil {
		return nil, err
	}
	for name := range strings.SplitSeq(req.URL.EscapedPath(), "/") {
		if weburl.ChangesPath(name) {
			return nil, fmt.Errorf("the name %q %w", name, ErrPath)
		}
	}
	if r.Body != nil {
		req.Header.Set("Content-Type", cmp.Or(r.ContentType, "application/json"))
	}
	if r.Bearer != "" {
		req.Header.Set("Authorization", "Bearer "+r.Bearer)
	}
	if r.IdempotencyKey != "" {
		req.Header.Set("Idempotency-Key", r.IdempotencyKey)
	}
	req.Header.Set("Accept", cmp.Or(r.Accept, "application/json"))
	req.Header.Set("User-Agent", r.UserAgent)
	// A redirect could leak the bearer or turn a POST into a GET.
	h.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	resp, err := h.Do(req)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		failed.URL = weburl.Mask(failed.URL) // net/http hides only the password
		if errors.Is(err, ErrForeign) {
			return nil, failed.Err // the transport has refused to send it
		}
	}
	if err != nil {
		return nil, NoResponse{err}
	}
	return resp, nil
}

// Read reads and closes a response body of at most maxBytes.
func Read(resp *http.Response, maxBytes int64) ([]byte, error) {
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxBytes+1))
	switch {
	case err != nil:
		return nil, NoResponse{err}
	case int64(len(body)) > maxBytes:
		return nil, ErrTooLarge
	}
	return body, nil
}

// Encode marshals v without escaping <, > and &, because the server keeps JSON as it is written.
func Encode(v any) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		return nil, err
	}
	return b.Bytes(), nil
}
