package api

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"testing"
	"time"
)

// openWith opens a connection that ends with the test, and writes text to it.
func (s *testServer) openWith(text string) net.Conn {
	c := s.dial()
	s.t.Cleanup(func() { c.Close() })
	c.SetDeadline(time.Now().Add(time.Minute))
	io.WriteString(c, text)
	return c
}

func getRequest(path, key string) string {
	return fmt.Sprintf("GET %s HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\n\r\n", path, key)
}

// wantStatus makes a GET on c and checks its status.
func (s *testServer) wantStatus(c net.Conn, path, key string, status int) {
	s.t.Helper()
	io.WriteString(c, getRequest(path, key))
	if resp, body := readResponse(s.t, "GET "+path, bufio.NewReader(c)); resp.StatusCode != status {
		s.t.Fatalf("%s: %d %.200s, want %d", path, resp.StatusCode, body, status)
	}
}

// busyConn returns a connection that has shown a key and is in the middle of a request.
func (s *testServer) busyConn(key string) net.Conn {
	s.t.Helper()
	c := s.openWith("")
	s.wantStatus(c, "/v1/keys", key, 200)
	fmt.Fprintf(c, "POST /v1/send HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n", key)
	readResponse(s.t, "POST /v1/send", bufio.NewReader(c))
	return c
}

// awaitIdle waits until there are n connections, and steps them all past their grace period.
func (s *testServer) awaitIdle(n int) {
	s.t.Helper()
	eventually(s.t, fmt.Sprint(n, " connections are idle"), func() bool {
		s.conns.AdvanceIdle(time.Second)
		stats := s.conns.Stats()
		return stats.Open == n && stats.Idle == n
	})
}

func wantClosed(t *testing.T, c net.Conn) {
	t.Helper()
	if _, err := io.Copy(io.Discard, c); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatal("the connection is still open")
	}
}

func TestNewConnectionsDisplaceIdleOnesKeylessFirst(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Connections: 4, ReadTimeout: time.Hour, IdleTimeout: time.Hour}, nil)
	key := s.account()
	s.client.CloseIdleConnections()
	s.awaitIdle(0)
	keyed, used := s.openWith(""), s.openWith("")
	s.wantStatus(keyed, "/v1/keys", key, 200)
	s.awaitIdle(2)
	s.wantStatus(used, "/v1/keys", "wrong", 401)
	silent, partial := s.openWith(""), s.openWith("GET /hea")
	s.awaitIdle(4)
	for _, next := range []net.Conn{used, silent, partial, keyed} {
		s.busyConn(key)
		wantClosed(t, next)
	}
	s.wantStatus(s.openWith(""), "/v1/keys", key, 503)
}

func TestIdleTimeoutClosesConnection(t *testing.T) {
	t.Parallel()
	// The timeout also limits the wait for the first request, which a busy machine delays.
	s := startServer(t, Options{IdleTimeout: time.Second, ReadTimeout: time.Hour}, nil)
	c := s.openWith("")
	s.wantStatus(c, "/healthz", "", 200)
	wantClosed(t, c)
}
