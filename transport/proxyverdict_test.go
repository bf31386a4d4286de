package transport

import (
	"encoding/json"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"
)

func proxyResolves(o *Options) { o.ProxyResolves = true }

// refusedWith returns the result of req at a proxy that sends response, and how often it was asked.
func refusedWith(t *testing.T, response string, req *Request, change ...func(*Options)) (*Result, int) {
	t.Helper()
	dns := serveDNS(t)
	dns.set("hooks.example.com", "203.0.113.1")
	proxy := serveProxy(t, netip.AddrPort{})
	proxy.respond = say(response)
	tr := open(t, append([]func(*Options){dns.use, proxy.use, func(o *Options) { o.PortalEgressAllow = o.EgressAllow }}, change...)...)
	req.Method, req.Timeout = "POST", time.Minute
	res := do(tr, req)
	if res.Outcome != Failed || res.Status != 0 || len(res.Body)+len(res.Headers) > 0 || res.HasRetryAfter {
		t.Errorf("the proxy's response counts as the receiver's: %+v", res)
	}
	return res, len(proxy.targets())
}

// testdata/smokescreen.json has the responses of Smokescreen 0.1.0, byte for byte, to CONNECT and to
// POST in absolute form. Only the address of its DNS server is replaced, by one of the same length.
func TestSmokescreenReasonIsShown(t *testing.T) {
	var responses map[string]string
	text, err := os.ReadFile("testdata/smokescreen.json")
	if err == nil {
		err = json.Unmarshal(text, &responses)
	}
	if err != nil {
		t.Fatal(err)
	}
	const denied = "connection_refused: the egress proxy refused the connection to the target: Egress proxying is denied to host "
	for name, tc := range map[string]struct{ host, want, hidden string }{
		"acl":     {"other", denied + "'other.example.com:41813': default rule policy used", ""},
		"address": {"inner", denied + "'inner.example.com:41813': no valid IP found among resolved addresses - *** denied by rule 'Deny: Not Global Unicast'", "127.0.0.2"},
		"role":    {"hooks", denied + "'hooks.example.com:41813': Client role cannot be determined. Ask #egress for help", ""},
		"name":    {"gone", "dns_failure: the egress proxy could not resolve the target's name: 502 Bad Gateway: Failed to resolve remote hostname: lookup gone.example.com on ***: no such host", "192.168.10.53:53"},
		"closed":  {"hooks", "connection_refused: the egress proxy could not connect to the target: 502 Bad Gateway: Failed to connect to remote host: <nil> (****)", "net.OpError"},
	} {
		for method, scheme := range map[string]string{"connect": "https", "post": "http"} {
			res, _ := refusedWith(t, responses[method+"-"+name], &Request{Scheme: scheme, Host: tc.host + ".example.com", Port: 41813}, proxyResolves)
			if res.Error() != tc.want {
				t.Errorf("%s, %s:\n got %s\nwant %s", name, method, res.Error(), tc.want)
			}
			if strings.Contains(res.ProxyDetail, "***") || !strings.Contains(res.ProxyDetail, tc.hidden) || res.ProxyDetail == "" {
				t.Errorf("%s, %s: the operator gets %q", name, method, res.ProxyDetail)
			}
		}
	}
	res, _ := refusedWith(t, responses["post-close"], &Request{Scheme: "http", Host: "hooks.example.com", Port: 41813}, proxyResolves)
	if res.Code != CodeConnectionReset || !res.Connected {
		t.Errorf("a receiver that closes: %+v", res)
	}
}

func TestProxyReasonIsCleanedAndBounded(t *testing.T) {
	for reason, want := range map[string]string{
		"a\x1b[2Jb\x00c\td \u202e\xff e":                        "a [2Jb c d e",
		"hare:p@ss/word aGFyZTpwQHNzL3dvcmQ=":                   "hare:*** ***",
		"from 10.0.0.1:53, [fd00::1]:53, fd00::2 or proxy:3128": "from ***, ***, *** or ***",
		"hooks.example.com:443 via hooks.example.com.corp":      "hooks.example.com:443 via ***",
		strings.Repeat("x", 10_000):                             strings.Repeat("x", maxReasonBytes) + "...",
	} {
		res, _ := refusedWith(t, reply(407, "", "x-smokescreen-error: "+reason), &Request{Scheme: "https", Host: "hooks.example.com", Port: 443}, proxyResolves)
		if want = proxyRefuses.detail + ": " + want; res.Detail != want {
			t.Errorf(" got %s\nwant %s", res.Detail, want)
		}
		if text := res.ProxyDetail; strings.ContainsAny(text, "\x1b\x00\t@=\u202e") || len(text) > 100+maxReasonBytes {
			t.Errorf("the operator gets %q", text)
		}
	}
}

func TestRefusedTunnelIsExplained(t *testing.T) {
	const port80 = "CONNECT to port 80, and many proxies allow only port 443"
	for _, tc := range []struct {
		scheme, host         string
		port                 uint16
		resolves, restricted bool
		cause                string
		advisesDNS           bool
	}{
		{"http", "hooks.example.com", 80, false, false, port80, true},
		{"http", "203.0.113.1", 80, false, false, port80, true},
		{"http", "hooks.example.com", 80, true, true, port80, false},
		{"https", "hooks.example.com", 8443, true, false, "CONNECT to port 8443", false},
		{"https", "hooks.example.com", 443, false, false, "address, not its name", true},
		{"https", "hooks.example.com", 443, true, true, "address, not its name", true},
	} {
		req := &Request{Scheme: tc.scheme, Host: tc.host, Port: tc.port, Restricted: tc.restricted}
		res, _ := refusedWith(t, reply(403, ""), req, func(o *Options) { o.ProxyResolves = tc.resolves })
		if !strings.Contains(res.Detail, tc.cause) || strings.Contains(res.Detail, "--egress") == tc.restricted {
			t.Errorf("%+v: the error is %q", tc, res.Detail)
		}
		if text := res.ProxyDetail; !strings.Contains(text, "--egress-proxy-bypass") || strings.Contains(text, "--egress-proxy-dns") != tc.advisesDNS {
			t.Errorf("%+v: the operator gets %q", tc, text)
		}
	}
}
