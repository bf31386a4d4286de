package conns

import (
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/problem"
)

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
	tr := New(&Config{Connections: 100, SpareConnections: 10, AddressConnections: 1}, metrics.NewSet())
	admit := func(remote string, want *problem.Problem) *Conn {
		t.Helper()
		c := tr.Admit(remoteConn{remote: remote})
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
	if first.BeginRequest(false) == nil || other.BeginRequest(false) != nil {
		t.Error("want requests refused on the displaced connection, and only there")
	}
	first.Close()
	admit("192.0.2.1", errAddressConnections)
	second.Close()
	admit("192.0.2.1", nil)
}

func TestLingerDeadlineIsExtendedUpToLimit(t *testing.T) {
	inner := &endlessConn{}
	tr := New(&Config{Connections: 100, SpareConnections: 10, LingerTimeout: time.Second}, metrics.NewSet())
	c := &Conn{Conn: inner, tracker: tr}
	began := time.Now()
	l := &lingerReader{c: c, began: began.Add(-5 * time.Second)}
	l.Read(make([]byte, 10))
	if wait := inner.deadline.Sub(began); wait < time.Second {
		t.Errorf("after five seconds of bytes it waits %s for more", wait)
	}
	l.began = began.Add(-lingerTimeouts * time.Second)
	l.Read(make([]byte, 10))
	if inner.deadline.After(time.Now()) {
		t.Error("the deadline is extended without limit")
	}
	tr.Stop()
	l.began = began.Add(-5 * time.Second)
	l.Read(make([]byte, 10))
	if inner.deadline.After(time.Now()) {
		t.Error("lingering delays shutdown")
	}
}

// A endlessConn always has data to read.
type endlessConn struct {
	net.Conn
	deadline time.Time
}

func (c *endlessConn) SetReadDeadline(t time.Time) error { c.deadline = t; return nil }

func (c *endlessConn) Read(p []byte) (int, error) { return len(p), nil }

func TestConnectionKeepsNoLargeResponseBuffer(t *testing.T) {
	c := &Conn{tracker: New(&Config{}, metrics.NewSet())}
	resp := fasthttp.Response{KeepBodyBuffer: true}
	text := strings.Repeat("x", 10*KeptBytes)
	resp.AppendBodyString(text)
	if c.countResponse(&resp); string(resp.Body()) != text {
		t.Error("the body has changed")
	}
	if resp.ResetBody(); cap(resp.Body()) > KeptBytes {
		t.Errorf("a buffer of %d bytes is kept", cap(resp.Body()))
	}
}
