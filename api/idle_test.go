package api

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"testing"
	"time"

	"github.com/VictoriaMetrics/metrics"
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

// awaitIdle waits until there are n connections, all past their grace period.
func (s *testServer) awaitIdle(n int) {
	s.t.Helper()
	eventually(s.t, fmt.Sprint(n, " connections are idle"), func() bool {
		open := s.conns.appendOpen(nil)
		for _, c := range open {
			if c.idleFrom.Load() > int64(time.Since(epoch)) {
				return false
			}
		}
		return len(open) == n
	})
}

func wantClosed(t *testing.T, c net.Conn) {
	t.Helper()
	if _, err := io.Copy(io.Discard, c); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatal("the connection is still open")
	}
}

func TestNewConnectionsDisplaceIdleOnesKeylessFirst(t *testing.T) {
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
	s := startServer(t, Options{IdleTimeout: 50 * time.Millisecond, ReadTimeout: time.Hour}, nil)
	c := s.openWith("")
	s.wantStatus(c, "/healthz", "", 200)
	wantClosed(t, c)
}

// A remoteConn is a connection that has only a remote address.
type remoteConn struct {
	net.Conn
	remote string
}

func (c remoteConn) Close() error { return nil }
func (c remoteConn) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(netip.MustParseAddr(c.remote), 1))
}

func TestAddressLimitAffectsOnlyItsAddress(t *testing.T) {
	cs := &connections{refused: new(metrics.Counter), displaced: new(metrics.Counter)}
	o := Options{AddressConnections: 1}.withDefaults()
	cs.init(&o)
	admit := func(remote string, want *problem) *conn {
		t.Helper()
		c := cs.admit(remoteConn{remote: remote})
		if c.markBusy(); c.refusal != want {
			t.Fatalf("%s: refusal %v, want %v", remote, c.refusal, want)
		}
		return c
	}
	first, other := admit("192.0.2.1", nil), admit("192.0.2.2", nil)
	other.markIdle(-time.Second)
	admit("::ffff:192.0.2.1", errAddressConnections)
	admit("2001:db8::1", nil)
	admit("2001:db8::2", errAddressConnections)
	admit("2001:db8:0:1::1", nil)

	first.markIdle(0)
	second := admit("192.0.2.1", nil)
	if first.admits(nil) == nil || other.admits(nil) != nil {
		t.Error("want requests refused on the displaced connection, and only there")
	}
	first.Close()
	admit("192.0.2.1", errAddressConnections)
	second.Close()
	admit("192.0.2.1", nil)
}
