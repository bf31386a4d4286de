package api

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/web"
)

// head opens a connection and sends the head of a POST on it.
func (s *testServer) head(path, key, framing string) net.Conn {
	s.t.Helper()
	c := s.dial()
	s.t.Cleanup(func() { c.Close() })
	c.SetDeadline(time.Now().Add(time.Minute)) // fail instead of hanging
	fmt.Fprintf(c, "POST %s HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\n%s\r\n\r\n", path, key, framing)
	return c
}

// awaitBodyBytes waits until exactly n bytes are reserved for large bodies.
func (s *testServer) awaitBodyBytes(what string, n int64) {
	s.t.Helper()
	eventually(s.t, fmt.Sprintf("%s: %d bytes are held", what, n), func() bool { return s.conns.Stats().BodyBytes == n })
}

const mebi = 1 << 20

// Bodies beyond the total or per-account budget are refused before they are read. The reservation
// is released however the request ends.
func TestLargeBodiesAreBounded(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{BatchBytes: mebi, RequestBytes: mebi, AccountBodyBytes: 2 * mebi, BodyBytes: 3 * mebi}, nil)
	one, two := s.account(), s.account()
	length := fmt.Sprintf("Content-Length: %d", mebi)
	response := func(what string, c net.Conn, status int) *http.Response {
		t.Helper()
		resp, body := readResponse(t, "POST /v1/send/batch", bufio.NewReader(c)) // /v1/send documents the same errors
		if resp.StatusCode != status {
			t.Errorf("%s: %d %s, want %d", what, resp.StatusCode, body, status)
		}
		return resp
	}
	full := func(what string, c net.Conn) {
		t.Helper()
		if resp := response(what, c, 503); resp.Header.Get("Retry-After") == "" {
			t.Errorf("%s: no Retry-After", what)
		}
	}
	first := s.head("/v1/send/batch", one, length)
	second := s.head("/v1/send", one, length)
	s.awaitBodyBytes("two of one account", 2*mebi)
	full("above the account's budget", s.head("/v1/send/batch", one, length))
	full("a chunked one", func() net.Conn {
		c := s.head("/v1/send/batch", one, "Transfer-Encoding: chunked")
		go io.WriteString(c, "10000\r\n"+strings.Repeat(" ", 0x10000)) // fails when refused early
		return c
	}())
	c := s.head("/v1/send/batch", one, "Transfer-Encoding: chunked")
	io.WriteString(c, "2\r\n[]\r\n0\r\n\r\n")
	response("a small chunked one", c, 202)
	s.do("POST", "/v1/send/batch", one, "[]").want(202)

	chunked := s.head("/v1/send", two, "Transfer-Encoding: chunked")
	io.WriteString(chunked, "10000\r\n")
	s.awaitBodyBytes("a chunked body reserves the maximum", 3*mebi)
	full("above the total budget", s.head("/v1/send/batch", two, length))
	if n := s.conns.Stats().RefusedBodies; n != 3 {
		t.Errorf("%d refused, want 3", n)
	}

	chunked.Close()
	s.awaitBodyBytes("a client disconnected before its first chunk", 2*mebi)
	io.WriteString(second, "half of it")
	second.Close()
	s.awaitBodyBytes("a client disconnected within its body", mebi)
	io.WriteString(first, "[]"+strings.Repeat(" ", mebi-2))
	response("a whole batch", first, 202)
	s.awaitBodyBytes("after the response, with the connection open", 0)

	s.router.Match([]byte("/v1/send")).Resource.Routes[0].Handle = func(*web.Call) error { panic("on purpose") }
	c = s.head("/v1/send", one, length)
	io.WriteString(c, strings.Repeat(" ", mebi))
	response("a panic", c, 500)
	s.awaitBodyBytes("a panic", 0)
}

// A body that times out releases its reservation.
func TestStalledBody(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{ReadTimeout: 100 * time.Millisecond}, nil)
	c := s.head("/v1/send", s.accountWithoutRequest(), "Content-Length: 100000")
	resp, body := readResponse(t, "POST /v1/send", bufio.NewReader(c))
	if resp.StatusCode != 408 || !strings.Contains(body, "100ms") {
		t.Errorf("%d %s", resp.StatusCode, body)
	}
	s.awaitBodyBytes("it took too long", 0)
}

// The timeout of a large body grows with its size, up to ReadTimeout.
func TestBodyTimeout(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{BodyBytesPerSecond: 100_000, ReadTimeout: time.Minute}, nil)
	key := s.account()
	f := func(length int, want time.Duration) {
		t.Helper()
		cs, h := s.newConnServer(), new(fasthttp.RequestHeader)
		cs.conn = s.conns.Admit(&memoryConn{})
		defer cs.conn.Close()
		h.SetMethod("POST")
		h.SetRequestURI("/v1/send/batch")
		h.Set("Authorization", "Bearer "+key)
		h.SetContentLength(length)
		if got := cs.limitBody(h).ReadTimeout; got != want {
			t.Errorf("%d bytes may take %s, want %s", length, got, want)
		}
	}
	f(16<<10, 0) // the default timeout
	f(100_000, 6*time.Second)
	f(1_000_000, 15*time.Second)
	f(10_000_000, time.Minute)
}

func TestSuspendedAccountIsRefusedBeforeBodyIsRead(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, nil)
	created := s.do("POST", "/v1/accounts", adminToken, `{"name":"test"}`).want(201)
	s.do("PATCH", "/v1/accounts/"+created["account_id"].(string), adminToken, `{"suspended":true}`).want(200)
	for _, framing := range []string{"Content-Length: 1000000", "Transfer-Encoding: chunked"} {
		c := s.head("/v1/send/batch", created["api_key"].(string), framing)
		if framing != "Content-Length: 1000000" {
			io.WriteString(c, "100000\r\n")
		}
		if resp, body := readResponse(t, "POST /v1/send/batch", bufio.NewReader(c)); resp.StatusCode != 403 || !strings.Contains(body, "suspended") {
			t.Errorf("%s: %d %s", framing, resp.StatusCode, body)
		}
	}
	s.awaitBodyBytes("nothing was reserved", 0)
	s.do("POST", "/v1/send/batch", created["api_key"].(string), "[]").refused(403, "suspended") // a small one too
}

// Node sends a body in chunks after req.write. Such a body holds only its size while its handler runs.
func TestChunkedBodyReleasesWhatItDoesNotNeed(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{BatchBytes: mebi, RequestBytes: mebi, AccountBodyBytes: 2 * mebi, bodyWait: time.Minute}, nil)
	key, finish := s.account(), make(chan struct{})
	route := s.router.Match([]byte("/v1/send/batch")).Resource.Routes[0]
	handle := route.Handle
	route.Handle = func(c *web.Call) error {
		<-finish
		return handle(c)
	}
	body := "[]" + strings.Repeat(" ", 37_000)
	var clients []net.Conn
	for range 8 {
		c := s.head("/v1/send/batch", key, "Transfer-Encoding: chunked")
		fmt.Fprintf(c, "%x\r\n%s\r\n0\r\n\r\n", len(body), body)
		clients = append(clients, c)
	}
	s.awaitBodyBytes("eight handlers run", int64(8*len(body)))
	close(finish)
	for _, c := range clients {
		if resp, text := readResponse(t, "POST /v1/send/batch", bufio.NewReader(c)); resp.StatusCode != 202 {
			t.Errorf("%d %s", resp.StatusCode, text)
		}
	}
	s.awaitBodyBytes("after the responses", 0)
}

// largeChunk announces a chunk, of which only the two bytes arrive that testServer.head adds.
const largeChunk = "Transfer-Encoding: chunked\r\n\r\nf0000"

func TestSmallChunkedBodyDoesNotWaitForSlowUploads(t *testing.T) {
	t.Parallel()
	s, key := startWithSlowUpload(t, time.Hour)
	c := s.head("/v1/send/batch", key, "Transfer-Encoding: chunked\r\n\r\n2\r\n[]\r\n0") // in one write
	if resp, text := readResponse(t, "POST /v1/send/batch", bufio.NewReader(c)); resp.StatusCode != 202 {
		t.Errorf("%d %s", resp.StatusCode, text)
	}
}

func TestRequestThatWaitsForMemoryOrItsChunksIsNotDisplaced(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{BatchBytes: mebi, RequestBytes: mebi, AccountBodyBytes: mebi, BodyBytesPerSecond: 1, ReadTimeout: time.Hour, bodyWait: time.Hour}, nil)
	key := s.account()
	s.client.CloseIdleConnections()
	s.awaitIdle(0)
	s.head("/v1/send/batch", key, largeChunk)
	s.awaitBodyBytes("a slow upload holds the account's share", mebi)
	s.head("/v1/send/batch", key, largeChunk)
	s.head("/v1/send", key, "Transfer-Encoding: chunked") // its first chunk is late
	eventually(t, "all connections are busy", func() bool {
		isOpen := s.conns.Stats().Open == 3
		s.conns.AdvanceIdle(time.Second)
		return isOpen && s.conns.Stats().Idle == 0
	})
}

// startWithSlowUpload returns a server, and the key of an account whose memory for bodies is taken.
func startWithSlowUpload(t *testing.T, bodyWait time.Duration) (*testServer, string) {
	t.Helper()
	s := startServer(t, Options{BatchBytes: mebi, RequestBytes: mebi, AccountBodyBytes: mebi, BodyBytesPerSecond: 1, ReadTimeout: time.Hour, bodyWait: bodyWait}, nil)
	key := s.account()
	s.head("/v1/send/batch", key, largeChunk)
	s.awaitBodyBytes("a slow upload holds the account's share", mebi)
	return s, key
}
