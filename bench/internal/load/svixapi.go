package load

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/bench/internal/mark"
	"github.com/harepost/harepost/internal/wake"
)

// A SvixAPI prepares and removes the applications of a load, and looks up its sends. Creating
// applications and messages needs only what Svix's own server has. It is safe for concurrent use.
type SvixAPI struct {
	url, key string
	client   *fasthttp.HostClient
}

// ErrKeyRefused is the error for a 401.
var ErrKeyRefused = errors.New("the server refused the key")

// errNotFound is the error for a 404 of the API itself, as opposed to the page of a proxy.
var errNotFound = errors.New("not found")

// svixWorkers is the number of concurrent requests, enough to share a log's syncs.
const svixWorkers = 128

// NewSvixAPI returns a client for the server at url. ca holds extra PEM roots. The caller must
// call Close.
func NewSvixAPI(url, key, ca string) (*SvixAPI, error) {
	roots, err := CertPool(ca)
	url = strings.TrimRight(url, "/")
	scheme, host, _ := strings.Cut(url, "://")
	isTLS := scheme == "https"
	return &SvixAPI{url: url, key: key, client: &fasthttp.HostClient{
		Addr: fasthttp.AddMissingPort(host, isTLS), IsTLS: isTLS, TLSConfig: &tls.Config{RootCAs: roots},
		Dial: func(addr string) (net.Conn, error) { return net.DialTimeout("tcp", addr, ResponseWait) }, // with IPv6

		MaxIdleConnDuration: 2 * time.Second, // before the server closes it
		MaxConns:            math.MaxInt,     // each waiting poll has one
	}}, err
}

// WithKey returns a client that shares a's connections and uses another key.
func (a *SvixAPI) WithKey(key string) *SvixAPI {
	return &SvixAPI{url: a.url, key: key, client: a.client}
}

// Close closes the connections.
func (a *SvixAPI) Close() { a.client.CloseIdleConnections() }

// Recognize returns an error unless the server asks for a token as Svix's does. It sends none.
func (a *SvixAPI) Recognize() error {
	status, body, err := a.client.GetTimeout(nil, a.url+"/api/v1/app", ResponseWait)
	if err != nil {
		return fmt.Errorf("GET /api/v1/app: %w", err)
	}
	var refusal struct{ Code, Detail string }
	if status != fasthttp.StatusUnauthorized || json.Unmarshal(body, &refusal) != nil || refusal.Code == "" || refusal.Detail == "" {
		return fmt.Errorf("GET /api/v1/app without a token: status %d, want 401 with a code and a detail: %.200q", status, body)
	}
	return nil
}

// Create creates an application with an endpoint for each target.
func (a *SvixAPI) Create(ctx context.Context, uid string, targets []string) error {
	err := a.call(ctx, fasthttp.MethodPost, "/api/v1/app", fmt.Appendf(nil, `{"name":%q,"uid":%[1]q}`, uid), fasthttp.StatusCreated)
	for i := 0; i < len(targets) && err == nil; i++ {
		err = a.createEndpoint(ctx, uid, i, targets[i])
	}
	return err
}

// createEndpoint creates an endpoint. It approves the URL only if the server asks for that, because only
// Harepost has that field.
func (a *SvixAPI) createEndpoint(ctx context.Context, app string, index int, target string) error {
	var created struct{ NeedsApproval bool }
	path, members := "/api/v1/app/"+app+"/endpoint", fmt.Sprintf(`"url":%q,"uid":"e%d"`, target, index)
	err := a.fetch(ctx, fasthttp.MethodPost, path, []byte("{"+members+"}"), &created, fasthttp.StatusCreated)
	isRefused := err != nil && strings.Contains(err.Error(), "trustUrl")
	if !isRefused && !created.NeedsApproval {
		return err
	}
	approved := []byte("{" + members + `,"trustUrl":true}`)
	return a.call(ctx, fasthttp.MethodPut, fmt.Sprintf("%s/e%d", path, index), approved, fasthttp.StatusOK, fasthttp.StatusCreated)
}

// SetScript gives an application's first endpoint a handler with these statements, which may change w.
func (a *SvixAPI) SetScript(ctx context.Context, uid, statements string) error {
	body := fmt.Appendf(nil, `{"enabled":true,"code":%q}`, "function handler(w) { "+statements+"; return w }")
	return a.call(ctx, fasthttp.MethodPatch, "/api/v1/app/"+uid+"/endpoint/e0/transformation", body, fasthttp.StatusNoContent)
}

// Send creates a message with the smallest payload. The receipt is for the first endpoint.
func (a *SvixAPI) Send(ctx context.Context, uid string, m mark.Mark) (Receipt, error) {
	var created struct{ ID string }
	body := new(requestWriter).appendMessageBody(nil, m, mark.MinPayloadBytes)
	err := a.fetch(ctx, fasthttp.MethodPost, "/api/v1/app/"+uid+"/msg", body, &created, fasthttp.StatusAccepted)
	return Receipt{ID: created.ID, App: uid}, err
}

// SendOnce creates a send of Harepost's own API, which gets a single attempt of at most timeout.
func (a *SvixAPI) SendOnce(ctx context.Context, target string, m mark.Mark, timeout time.Duration) (Receipt, error) {
	var response json.RawMessage
	body := fmt.Appendf(nil, `{"target":%q,"body":%s,"delivery":{"max_attempts":1,"timeout_ms":%d}}`,
		target, mark.AppendPayload(nil, mark.MinPayloadBytes, m), timeout.Milliseconds())
	err := a.fetch(ctx, fasthttp.MethodPost, "/v1/send", body, &response, fasthttp.StatusAccepted)
	return Receipt{ID: idOf(response)}, err
}

// SendSized creates a message with a payload of one of the sizes.
func (a *SvixAPI) SendSized(ctx context.Context, uid string, m mark.Mark, sizes Sizes) error {
	body := new(requestWriter).appendMessageBody(nil, m, sizes.of(m.Sequence))
	return a.call(ctx, fasthttp.MethodPost, "/api/v1/app/"+uid+"/msg", body, fasthttp.StatusAccepted)
}

// Delete deletes an application, if it exists.
func (a *SvixAPI) Delete(ctx context.Context, uid string) error {
	return a.call(ctx, fasthttp.MethodDelete, "/api/v1/app/"+uid, nil, fasthttp.StatusNoContent, fasthttp.StatusNotFound)
}

// call is fetch for a response that is not needed.
func (a *SvixAPI) call(ctx context.Context, method, path string, body []byte, want ...int) error {
	return a.fetch(ctx, method, path, body, nil, want...)
}

// fetch makes a request, and repeats it for up to ResponseWait while the server asks for that. A
// request in flight outlasts the cancellation of ctx, so that nothing is created after the caller
// has cleaned up, but not its deadline. It decodes the response into out, unless either is empty.
func (a *SvixAPI) fetch(ctx context.Context, method, path string, body []byte, out any, want ...int) error {
	var req fasthttp.Request
	var resp fasthttp.Response
	req.SetRequestURI(a.url + path)
	req.Header.SetMethod(method)
	req.Header.Set(fasthttp.HeaderAuthorization, "Bearer "+a.key)
	if body != nil {
		req.Header.SetContentType("application/json")
		req.SetBodyRaw(body)
	}
	for began := clock.Now(); ; {
		timeout := ResponseWait
		if deadline, ok := ctx.Deadline(); ok {
			timeout = min(timeout, time.Until(deadline))
		}
		if err := a.client.DoTimeout(&req, &resp, timeout); err != nil {
			return fmt.Errorf("%s %s: %w", method, path, err)
		}
		status := resp.StatusCode()
		if slices.Contains(want, status) {
			if out == nil || len(resp.Body()) == 0 {
				return nil
			}
			return json.Unmarshal(resp.Body(), out)
		}
		if status == fasthttp.StatusUnauthorized {
			return ErrKeyRefused
		}
		if status == fasthttp.StatusNotFound && json.Valid(resp.Body()) {
			return fmt.Errorf("%s %s: %w: %#.500q", method, path, errNotFound, bytes.TrimSpace(resp.Body()))
		}
		if !isRefusal(status) || clock.Now().Sub(began) > ResponseWait {
			return fmt.Errorf("%s %s: status %d, want %d: %#.500q", method, path, status, want[0], bytes.TrimSpace(resp.Body()))
		}
		if err := wake.After(ctx, 10*refusedPause); err != nil {
			return err
		}
	}
}

// ForEach calls do concurrently for the numbers from first to below end, until a call fails or ctx
// is done. It returns the end of the numbers that it began.
func ForEach(ctx context.Context, first, end int, do func(ctx context.Context, i int) error) (begun int, err error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var taken atomic.Int64
	var running sync.WaitGroup
	for range min(svixWorkers, end-first) {
		running.Go(func() {
			for ctx.Err() == nil {
				i := first + int(taken.Add(1)) - 1
				if i >= end {
					return
				}
				if err := do(ctx, i); err != nil {
					fail(err)
				}
			}
		})
	}
	running.Wait()
	return min(first+int(taken.Load()), end), context.Cause(ctx)
}
