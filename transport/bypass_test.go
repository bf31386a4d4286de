package transport

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestBypassListMatches(t *testing.T) {
	for list, targets := range map[string]string{ // ! marks the targets that do not match
		"":                       "!example.com:80 !10.0.0.1:80",
		" , ,":                   "!example.com:80",
		"*":                      "example.com:80 10.0.0.1:80",
		"*:8080":                 "example.com:8080 !example.com:80",
		"Example.COM.":           "example.com:80 a.b.example.com:443 !badexample.com:80 !example.com.evil.test:80 !com:80",
		".example.com,*.a.test":  "a.example.com:80 !example.com:80 b.a.test:80 !a.test:80",
		"orders:3000 \n billing": "orders:3000 !orders:80 billing:80",
		"10.1.2.3,10.2.0.0/16":   "10.1.2.3:80 !10.1.2.4:80 10.2.255.255:80 !10.3.0.0:80 !example.com:80",
		"10.0.0.0/8:443":         "10.1.2.3:443 !10.1.2.3:80",
		"0.0.0.0/0":              "10.1.2.3:80 !fd00::1:80 !example.com:80",
		"::ffff:10.0.0.0/104":    "10.1.2.3:80",
		"fd00::1,[fd00::2]:443":  "fd00::1:80 fd00::2:443 !fd00::2:80",
		"fd00::/8,[fc00::1]":     "fd12::1:80 fc00::1:80 !fc00::2:80",
	} {
		p, err := new(Proxy).WithBypass(list)
		if err != nil {
			t.Errorf("%q: %v", list, err)
			continue
		}
		for target := range strings.FieldsSeq(targets) {
			target, excluded := strings.CutPrefix(target, "!")
			colon := strings.LastIndexByte(target, ':')
			var port uint16
			fmt.Sscan(target[colon+1:], &port)
			addr, _ := ParseLiteral(target[:colon])
			if p.bypass.has(target[:colon], addr, port) == excluded {
				t.Errorf("%q has %s: %t", list, target, excluded)
			}
		}
	}
}

func TestBadBypassEntryIsNamed(t *testing.T) {
	for entry, want := range map[string]string{
		"https://example.com":  `"https://example.com" is a URL`,
		"example.com:0":        `"example.com:0" has no port`,
		"example.com:http":     "has no port",
		"10.0.0.1/8":           "did you mean 10.0.0.0/8?",
		"10.0.0.0/33":          "is not an ASCII name",
		"10.*":                 "10.0.0.0/8",
		"192.168.":             "10.0.0.0/8",
		"a.*.com":              "is not an ASCII name",
		".":                    "is not an ASCII name",
		":80":                  "is not an ASCII name",
		"fe80::1%eth0":         "is not an ASCII name",
		"bücher.example":       "is not an ASCII name",
		"a.example;b.example":  "is not an ASCII name",
		"u:secret@example.com": "has an entry with an @",

		strings.Repeat("a,", maxBypassRules): "has 1001 entries, more than 1000",
	} {
		_, err := new(Proxy).WithBypass("good.example", entry)
		if text := fmt.Sprint(err); !strings.Contains(text, want) || strings.Contains(text, "secret") {
			t.Errorf("%.40q: %v, want %s", entry, err, want)
		}
	}
}

func bypassing(t *testing.T, list string) func(*Options) {
	return func(o *Options) {
		var err error
		if o.Proxy, err = o.Proxy.WithBypass(list); err != nil {
			t.Fatal(err)
		}
	}
}

// Every kind of proxy, with and without ProxyResolves, a bypass list and a restriction. Direct
// connections are recorded and stopped before they begin, and the proxy connects only to a receiver.
func TestGuardHoldsOnEveryRoute(t *testing.T) {
	t.Parallel()
	dns := serveDNS(t)
	dns.set("good.example.com", "198.51.100.1", "203.0.113.1")
	dns.set("bad.example.com", "198.51.100.1")
	dns.set("own.example.com", "203.0.113.2")
	for _, scheme := range []string{"http", "socks5", "socks5h"} {
		proxy := serveProxy(t, receiver(t, responding(always(reply(200, "")))))
		proxy.scheme = scheme
		for _, resolves := range []bool{false, true} {
			for _, bypass := range []string{"", "*", "example.com", "example.com:1", "198.51.100.0/24,203.0.113.0/24"} {
				tr := open(t, dns.use, proxy.use, bypassing(t, bypass), func(o *Options) {
					o.ProxyResolves, o.PortalEgressAllow = resolves, o.EgressAllow
					o.Forbidden = []netip.AddrPort{netip.MustParseAddrPort("203.0.113.2:8080")}
				})
				checkRoutes(t, tr, proxy, bypass)
			}
		}
	}
}

func checkRoutes(t *testing.T, tr *Transport, proxy *testProxy, bypass string) {
	var dialed []string
	record := func(_ context.Context, _, address string, _ syscall.RawConn) error {
		dialed = append(dialed, "direct "+address)
		return faultRefused
	}
	tr.dialer.net.ControlContext, tr.restricted.net.ControlContext = record, record
	for _, restricted := range []bool{false, true} {
		for host, allowed := range map[string]bool{
			"good.example.com": true, "203.0.113.1": true,
			"bad.example.com": false, "198.51.100.1": false, "::ffff:198.51.100.1": false, "0xc6336401": false,
			"own.example.com": false, "203.0.113.2": false, "localhost": false,
		} {
			isName := strings.HasSuffix(host, ".com")
			bypassedByName := bypass == "*" || bypass == "example.com" && isName
			resolves := tr.options.ProxyResolves && !restricted
			var want []string
			switch absolute := resolves && proxy.scheme == "http"; {
			case isName && resolves && !bypassedByName: // the operator's explicit exception
				if want = []string{host + ":8080" + proxyCredentials}; absolute {
					want = []string{"http://" + host + ":8080/" + proxyCredentials}
				}
			case !allowed:
			case bypassedByName || strings.Contains(bypass, "/"):
				want = []string{"direct 203.0.113.1:8080"}
			case absolute:
				want = []string{"http://203.0.113.1:8080/" + proxyCredentials}
			default:
				want = []string{"203.0.113.1:8080" + proxyCredentials}
			}
			dialed = nil
			res := do(tr, &Request{Scheme: "http", Host: host, Port: 8080, Method: "POST", Restricted: restricted, Timeout: time.Minute})
			if got := append(proxy.targets(), dialed...); !slices.Equal(got, want) || (res.Code == CodeAddressBlocked) != (want == nil) {
				t.Errorf("%s, resolves %t, bypass %q, restricted %t, %s: %q and %q, want %q", proxy.scheme, resolves, bypass, restricted, host, got, res.Error(), want)
			}
			if !restricted && (tr.CheckHost(t.Context(), host, 8080) != nil) != (want == nil) {
				t.Errorf("%s, resolves %t, bypass %q: CheckHost(%s) disagrees", proxy.scheme, resolves, bypass, host)
			}
		}
	}
}

func TestReceiverNeverGetsProxyCredentials(t *testing.T) {
	ca, dns := newAuthority(t), serveDNS(t)
	got := make(chan seen, 1)
	receivers := map[string]netip.AddrPort{"http": receiver(t, responding(func(r *http.Request, body string) string {
		got <- seen{r.Proto, r.RequestURI, r.Host, body, r.Header}
		return reply(200, "")
	}))}
	receivers["https"], _ = serveHTTP2(t, ca, remember(got), "h2")
	dns.set("hooks.example.com", "127.0.0.1")
	for scheme, addr := range receivers {
		for _, tc := range []struct{ proxy, bypass string }{{"http", ""}, {"http", "example.com"}, {"socks5", ""}} {
			proxy := serveProxy(t, addr)
			proxy.scheme = tc.proxy
			tr := open(t, dns.use, proxy.use, trust(ca), proxyResolves, bypassing(t, tc.bypass), func(o *Options) { o.EgressAllow = loopback })
			req := toName("POST", "/hook")
			req.Scheme, req.Port = scheme, addr.Port()
			if res := do(tr, req); res.Outcome != Delivered || (len(proxy.targets()) == 0) != (tc.bypass != "") {
				t.Fatalf("%s, %+v: %+v", scheme, tc, res)
			}
			if s := <-got; s.uri != "/hook" || s.header["Proxy-Authorization"] != nil {
				t.Errorf("%s, %+v: the receiver got %+v", scheme, tc, s)
			}
		}
	}
}
