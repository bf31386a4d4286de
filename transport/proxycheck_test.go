package transport

import (
	"bufio"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/harepost/harepost/test/must"
)

// A proxySwitch stands before a testProxy, and can serve its new connections in another way.
type proxySwitch struct {
	*testProxy
	tr      *Transport
	instead atomic.Pointer[func(net.Conn)]
}

func serveSwitch(t *testing.T, scheme string, target func(net.Conn), change ...func(*Options)) *proxySwitch {
	s := &proxySwitch{testProxy: &testProxy{t: t, receiver: receiver(t, target), scheme: scheme}}
	s.addr = receiver(t, func(c net.Conn) {
		if serve := s.instead.Load(); serve != nil {
			(*serve)(c)
		} else {
			s.serve(c)
		}
	})
	s.tr = open(t, append([]func(*Options){s.use}, change...)...)
	checks := s.tr.dialer.proxy.checks
	checks.responds.pause, checks.login.pause = time.Millisecond, time.Millisecond
	return s
}

func (s *proxySwitch) become(serve func(net.Conn)) { s.instead.Store(&serve) }

// behind returns a request to a target that only the proxy reaches.
func behind(host string) *Request {
	return &Request{Scheme: "http", Host: host, Port: 80, Method: "POST", Timeout: time.Minute}
}

func resolvingProxy(o *Options) { o.ProxyResolves = true }

func TestProxyThatServesNoTargetIsAnOutage(t *testing.T) {
	t.Parallel()
	for way, scheme := range map[string]string{"CONNECT": "http", "absolute form": "http", "SOCKS5": "socks5"} {
		rejection := reply(407, "")
		if scheme == "socks5" {
			rejection = "\x05\xff"
		}
		for name, serve := range map[string]func(net.Conn){
			"closes":           func(net.Conn) {},
			"another protocol": func(c net.Conn) { io.WriteString(c, "SSH-2.0-OpenSSH\r\n\r\n"); discard(c) },
			"credentials":      func(c net.Conn) { c.Read(make([]byte, 1)); io.WriteString(c, rejection); discard(c) },
		} {
			t.Run(way+"/"+name, func(t *testing.T) {
				t.Parallel()
				s := serveSwitch(t, scheme, responding(always(reply(200, ""))), func(o *Options) { o.ProxyResolves = way == "absolute form" })
				s.become(serve)
				res := do(s.tr, behind("203.0.113.1"))
				if wantOutage(t, name, res, OutageProxy); !strings.Contains(res.Detail, "proxy") {
					t.Errorf("%q does not name the proxy", res.Detail)
				}
				s.instead.Store(nil)
				awaitDelivery(t, s.tr, behind("203.0.113.1"))
			})
		}
	}
}

// Once the outage is known, no attempt waits for the proxy, and those that need no new tunnel continue.
func TestSilentProxyDelaysOnlyTheFirstAttempts(t *testing.T) {
	t.Parallel()
	s := serveSwitch(t, "http", responding(always(reply(200, ""))), func(o *Options) { o.EgressAllow = append(o.EgressAllow, loopback...) })
	checks := s.tr.dialer.proxy.checks
	checks.timeout, checks.responds.pause = 10*time.Millisecond, time.Hour
	awaitDelivery(t, s.tr, behind("203.0.113.1"))
	s.become(discard)
	first := behind("203.0.113.2")
	first.Timeout = 10 * time.Millisecond
	wantOutage(t, "the first attempt", do(s.tr, first), OutageProxy)

	s.instead.Store(nil) // no check notices that
	wantOutage(t, "a later attempt", do(s.tr, behind("203.0.113.2")), OutageProxy)
	for name, req := range map[string]*Request{"kept tunnel": behind("203.0.113.1"), "no proxy": named(s.receiver, "127.0.0.1")} {
		if res := do(s.tr, req); res.Outcome != Delivered {
			t.Errorf("%s: %s", name, res.Error())
		}
	}
}

func TestProxyThatIsNotFoundIsAnOutage(t *testing.T) {
	t.Parallel()
	names := serveDNS(t)
	names.Fail("proxy.example", dns.RcodeServerFailure)
	proxy, err := ParseProxy("proxy.example.:3128")
	must.NoError(t, err)
	tr := open(t, names.use, resolvingProxy, func(o *Options) { o.Proxy = proxy })
	res := do(tr, behind("hooks.example.com"))
	if wantOutage(t, "its name", res, OutageProxy); res.Detail != faultProxyName.detail {
		t.Error(res.Detail)
	}
}

func TestRequestThatIsLostWithTheProxyUsesNoAttempt(t *testing.T) {
	t.Parallel()
	var s atomic.Pointer[proxySwitch]
	s.Store(serveSwitch(t, "http", func(c net.Conn) {
		c.Read(make([]byte, 1))
		s.Load().become(func(net.Conn) {})
	}))
	wantOutage(t, "a broken tunnel", do(s.Load().tr, behind("203.0.113.1")), OutageProxy)
}

// One target cannot feign an outage of the server.
func TestFailureOfOneTargetBehindTheProxyIsNoOutage(t *testing.T) {
	t.Parallel()
	for name, respond := range map[string]func(net.Conn) bool{
		"403": say(reply(403, "")), "407": say(reply(407, "")), "502": say(reply(502, "")), "503": say(reply(503, "")),
		"close":   say(""),
		"silence": func(c net.Conn) bool { discard(c); return true },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := serveSwitch(t, "http", responding(always(reply(200, ""))))
			s.become((&testProxy{t: t, receiver: s.receiver, only: "203.0.113.2:80", respond: respond}).serve)
			awaitDelivery(t, s.tr, behind("203.0.113.1"))
			req := behind("203.0.113.2")
			if name == "silence" {
				req.Timeout = 20 * time.Millisecond
			}
			wantOutage(t, name, do(s.tr, req), "")
		})
	}
	t.Run("a receiver's 407", func(t *testing.T) {
		s := serveSwitch(t, "http", responding(always(reply(407, ""))), resolvingProxy)
		wantOutage(t, "forwarded", do(s.tr, behind("hooks.example.com")), "")
	})
	t.Run("a proxy that drops all but CONNECT", func(t *testing.T) {
		s := serveSwitch(t, "http", discard)
		s.become(func(c net.Conn) {
			if r, _, err := readRequest(bufio.NewReader(c)); err == nil && r.RequestURI == controlHost+":443" {
				io.WriteString(c, reply(403, ""))
			}
		})
		wantOutage(t, "close", do(s.tr, behind("203.0.113.1")), "")
	})
}

// Such a proxy responds to a control request for an unknown target with 403, whatever the credentials.
func TestProxyWithListOfTargetsRejectsCredentials(t *testing.T) {
	t.Parallel()
	s := serveSwitch(t, "http", responding(always(reply(200, "", "Connection: close"))))
	for _, when := range []string{"from the start", "later"} {
		s.become(func(c net.Conn) {
			if r, _, err := readRequest(bufio.NewReader(c)); err == nil && strings.HasPrefix(r.Host, "203.0.113.") {
				io.WriteString(c, reply(407, ""))
			} else {
				io.WriteString(c, reply(403, ""))
			}
		})
		wantOutage(t, when, do(s.tr, behind("203.0.113.2")), OutageProxy)
		s.instead.Store(nil)
		awaitDelivery(t, s.tr, behind("203.0.113.1"))
	}
}
