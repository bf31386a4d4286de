package transport

import (
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
)

// asCustomer returns a copy of req as a message to an endpoint that a customer created.
func asCustomer(req Request) *Request {
	req.MessageID, req.Restricted = messageID, true
	return &req
}

func checkRestricted(t *testing.T, res *Result) {
	t.Helper()
	if res.Outcome != Failed || res.Code != CodeAddressBlocked || res.Connected || res.RemoteIP.IsValid() {
		t.Fatalf("a restricted request was not blocked: %+v", res)
	}
	text := res.Blocked.Reason()
	isKnown := res.Blocked.Address.IsValid() || res.Blocked.Host == "localhost" // only then can one address be opened
	if !strings.Contains(text, "--trust-target") || strings.Contains(text, "--portal-egress-allow") != isKnown || strings.Contains(text, "--egress-allow") {
		t.Errorf("%q names the wrong flag", text)
	}
	if strings.Contains(res.Detail, "--") {
		t.Errorf("%q shows a flag to a customer", res.Detail)
	}
}

// An ordinary request goes first, and leaves a cached name and an idle connection.
func TestRestrictedRequestIgnoresEgressAllow(t *testing.T) {
	ca, dns := newAuthority(t), serveDNS(t)
	dns.set("hooks.example.com", "127.0.0.1")
	dns.set("erp.internal", "127.0.0.1")
	for _, c := range []struct{ host, protocol string }{
		{"127.0.0.1", ""}, {"localhost", ""}, {"erp.internal", ""}, {"hooks.example.com", ""},
		{"hooks.example.com", "http/1.1"}, {"hooks.example.com", "h2"},
	} {
		t.Run(c.host+" "+c.protocol, func(t *testing.T) {
			req := to(receiver(t, responding(always(reply(200, "")))), "POST", "/", "{}")
			if c.protocol != "" {
				addr, _ := serveHTTP2(t, ca, func(http.ResponseWriter, *http.Request) {}, c.protocol)
				req = overTLS(to(addr, "POST", "/", "{}"))
			}
			req.Host = c.host
			tr := open(t, dns.use, trust(ca))
			if res := do(tr, req); res.Outcome != Delivered {
				t.Fatalf("ordinary request: %+v", res)
			}
			checkRestricted(t, do(tr, asCustomer(*req)))

			tr = open(t, dns.use, trust(ca), func(o *Options) { o.EgressAllow, o.PortalEgressAllow = nil, loopback })
			if res := do(tr, asCustomer(*req)); res.Outcome != Delivered {
				t.Errorf("restricted request with PortalEgressAllow: %+v", res)
			}
			if res := do(tr, req); res.Code != CodeAddressBlocked {
				t.Errorf("ordinary request with PortalEgressAllow: %+v", res)
			}
		})
	}
}

func TestRestrictedRequestIsCheckedBeforeProxy(t *testing.T) {
	dns := serveDNS(t)
	dns.set("hooks.example.com", "127.0.0.1")
	addr := receiver(t, responding(always(reply(200, ""))))
	proxy := serveProxy(t, addr)
	tr := open(t, dns.use, proxy.use, func(o *Options) { o.EgressAllow, o.ProxyResolves = loopback, true })
	req := to(addr, "POST", "/", "{}")
	req.Host = "hooks.example.com"
	if res := do(tr, req); res.Outcome != Delivered || len(proxy.targets()) != 1 {
		t.Fatalf("ordinary request through the proxy: %+v", res)
	}
	checkRestricted(t, do(tr, asCustomer(*req)))
	if asked := proxy.targets(); len(asked) > 0 {
		t.Errorf("the proxy was asked for %q", asked)
	}
}

func TestRestrictedRequestCannotReachOwnListener(t *testing.T) {
	addr := receiver(t, responding(always(reply(200, ""))))
	tr := open(t, func(o *Options) { o.PortalEgressAllow, o.Forbidden = loopback, append(o.Forbidden, addr) })
	res := do(tr, asCustomer(*to(addr, "POST", "/", "{}")))
	if res.Code != CodeAddressBlocked || res.Blocked == nil || !strings.Contains(res.Blocked.Reason(), "Harepost itself") {
		t.Errorf("%+v", res)
	}
}

// serveAtBadPort starts a receiver on the first free one of some bad ports that need no privilege.
func serveAtBadPort(t *testing.T) netip.AddrPort {
	for _, port := range []uint16{10080, 6679, 6669, 6668, 6666, 6665, 6566, 4190, 4045, 3659} {
		addr := netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), port)
		if l, err := net.Listen("tcp", addr.String()); err == nil {
			server := &httptest.Server{Listener: l, Config: &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}}
			server.Start()
			t.Cleanup(server.Close)
			return addr
		}
	}
	t.Fatal("no bad port is free")
	return netip.AddrPort{}
}

func TestRestrictedRequestIsRefusedAtPortOfAnotherProtocol(t *testing.T) {
	req := to(serveAtBadPort(t), "POST", "/", "{}")
	tr := open(t, func(o *Options) { o.PortalEgressAllow = loopback })
	if res := do(tr, req); res.Outcome != Delivered {
		t.Errorf("ordinary request: %+v", res)
	}
	res := do(tr, asCustomer(*req))
	if res.Code != CodeAddressBlocked || res.Connected || !strings.Contains(res.Detail, "port") {
		t.Fatalf("restricted request: %+v", res)
	}
	if reason := res.Blocked.Reason(); !strings.Contains(reason, "another protocol") || !strings.Contains(reason, "--trust-target") {
		t.Errorf("the reason is %q", reason)
	}
}

func TestOnlyAnOperatorURLReachesAPrivateAddress(t *testing.T) {
	addr := receiver(t, responding(always(reply(200, ""))))
	own := netip.MustParseAddrPort("127.0.0.1:1")
	tr, err := New(Options{Forbidden: []netip.AddrPort{own}})
	if err != nil {
		t.Fatal(err)
	}
	defer tr.Close()
	req := to(addr, "POST", "/", "{}")
	for _, isOperators := range []bool{false, true, false} { // the last must not use the kept connection
		req.OperatorURL = isOperators
		if res := do(tr, req); (res.Outcome == Delivered) != isOperators {
			t.Errorf("with OperatorURL %t, the result is %v", isOperators, res.Error())
		}
	}
	// This only checks the addresses, and connects to none.
	for host, want := range map[string]bool{"10.0.0.1": false, "fd00::1": false, "127.0.0.2": false, "169.254.0.1": true, "fe80::1": true, "0.0.0.0": true, "127.0.0.1": true} {
		if got := tr.CheckRequest(t.Context(), &Request{Host: host, Port: own.Port(), OperatorURL: true}, 0) != nil; got != want {
			t.Errorf("%s is blocked: %t", host, got)
		}
	}
}
