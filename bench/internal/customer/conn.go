package customer

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/internal/wake"
)

type request struct{ method, path, body string }

// failure returns the error for an unexpected response.
func (r request) failure(status int, body []byte) error {
	return fmt.Errorf("%s %s: status %d: %.200s", r.method, r.path, status, bytes.TrimSpace(body))
}

// isRefusal reports whether a response names a limit.
func isRefusal(status int, body []byte) bool {
	return status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable || status == http.StatusRequestTimeout ||
		status == http.StatusBadRequest && bytes.Contains(body, []byte(`"limit_reached"`))
}

const (
	// keptBytes is the part of a response's body that is returned. The rest is discarded.
	keptBytes = 4 << 10
	// slowStep is the interval between the reads or writes of a slow connection.
	slowStep = 250 * time.Millisecond
)

// A conn makes one request at a time, and connects when necessary.
type conn struct {
	address   string
	stepBytes int // transferred in each slowStep; 0: no limit

	socket net.Conn // or nil
	in     *bufio.Reader
	buffer []byte
}

func newConn(url string, bytesPerSecond int) *conn {
	c := &conn{address: strings.TrimPrefix(url, "http://"), stepBytes: bytesPerSecond / int(time.Second/slowStep)}
	c.buffer = make([]byte, keptBytes+256<<10)
	if c.stepBytes > 0 {
		c.buffer = c.buffer[:keptBytes+c.stepBytes]
	}
	return c
}

func (c *conn) close() {
	if c.socket != nil {
		c.socket.Close()
		c.socket = nil
	}
}

// do makes a request. It returns the start of the body, which is valid until the next request, and
// the status even if the body was cut off.
func (c *conn) do(ctx context.Context, token string, r request) (status int, body []byte, err error) {
	if c.socket == nil {
		var d net.Dialer
		if c.stepBytes > 0 {
			d.Control = narrow
		}
		if c.socket, err = d.DialContext(ctx, "tcp", c.address); err != nil {
			return 0, nil, err
		}
		c.in = bufio.NewReader(c.socket)
	}
	socket := c.socket
	defer context.AfterFunc(ctx, func() { socket.Close() })()
	_ = socket.SetDeadline(time.Now().Add(2 * load.ResponseWait)) // if it is closed, the write fails
	writeErr := c.write(ctx, token, r)
	response, err := http.ReadResponse(c.in, nil) // a refusal can precede the end of the upload
	if err != nil {
		c.close()
		return 0, nil, errors.Join(writeErr, err)
	}
	body, err = c.read(ctx, response.Body)
	if writeErr != nil || err != nil || response.Close {
		c.close()
	}
	return response.StatusCode, body, err
}

func (c *conn) write(ctx context.Context, token string, r request) error {
	rest := r.body
	b := fmt.Appendf(c.buffer[:0], "%s %s HTTP/1.1\r\nHost: %s\r\nAuthorization: Bearer %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n",
		r.method, r.path, c.address, token, len(rest))
	for {
		n := len(rest)
		if c.stepBytes > 0 {
			n = min(n, c.stepBytes)
		}
		if _, err := c.socket.Write(append(b, rest[:n]...)); err != nil || n == len(rest) {
			return err
		}
		b, rest = b[:0], rest[n:]
		if err := wake.After(ctx, slowStep); err != nil {
			return err
		}
	}
}

// read reads a body to its end, and returns its first keptBytes.
func (c *conn) read(ctx context.Context, body io.Reader) ([]byte, error) {
	kept := bytes.NewBuffer(c.buffer[:0])
	_, err := io.CopyN(kept, body, keptBytes)
	for err == nil {
		if c.stepBytes == 0 {
			_, err = body.Read(c.buffer[keptBytes:])
		} else if err = wake.After(ctx, slowStep); err == nil {
			_, err = io.CopyN(io.Discard, body, int64(c.stepBytes))
		}
	}
	if err == io.EOF {
		err = nil
	}
	return kept.Bytes(), err
}

// callEach makes count requests that must succeed, concurrently. It passes the responses to use,
// if that is not nil.
func callEach(ctx context.Context, url, key string, count int, requestAt func(i int) request, use func(i int, body []byte) error) error {
	const workers = 32 // enough to share the log's syncs
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var running sync.WaitGroup
	for worker := range min(workers, count) {
		running.Go(func() {
			c := newConn(url, 0)
			defer c.close()
			for i := worker; i < count && ctx.Err() == nil; i += workers {
				r := requestAt(i)
				status, body, err := c.do(ctx, key, r)
				if err == nil && status >= http.StatusMultipleChoices {
					err = r.failure(status, body)
				}
				if err == nil && use != nil {
					err = use(i, body)
				}
				if err != nil {
					fail(err)
				}
			}
		})
	}
	running.Wait()
	return context.Cause(ctx)
}

// portalTokens returns a token with all capabilities for each of count applications.
func portalTokens(ctx context.Context, url, key string, count int, uid func(int) string) ([]string, error) {
	tokens := make([]string, count)
	return tokens, callEach(ctx, url, key, count,
		func(i int) request { return request{http.MethodPost, "/api/v1/auth/app-portal-access/" + uid(i), "{}"} },
		func(i int, body []byte) error { return json.Unmarshal(body, &struct{ Token *string }{&tokens[i]}) })
}
