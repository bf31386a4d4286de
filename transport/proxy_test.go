package transport

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
)

// testProxy is an HTTP and SOCKS5 proxy on loopback. It connects every target to one receiver.
type testProxy struct {
	t        *testing.T
	addr     netip.AddrPort
	receiver netip.AddrPort
	scheme   string                // for use; "" is http
	respond  func(c net.Conn) bool // if set and it returns true, the proxy does not connect
	only     string                // if set, respond is only for this target

	mu    sync.Mutex
	asked []string // targets, each with the credentials
}

func serveProxy(t *testing.T, to netip.AddrPort) *testProxy {
	p := &testProxy{t: t, receiver: to}
	p.addr = receiver(t, p.serve)
	return p
}

func (p *testProxy) serve(c net.Conn) {
	br := bufio.NewReader(c)
	first, err := br.Peek(1)
	if err != nil {
		return
	}
	if first[0] == socksVersion {
		if target, credentials := acceptSOCKS(c, br); p.admit(c, target, credentials) {
			p.join(c, "\x05\x00\x00\x01\x00\x00\x00\x00\x00\x00")
		}
		return
	}
	for {
		r, body, err := readRequest(br)
		if err == nil && r.RequestURI == "*" { // a control request
			io.WriteString(c, reply(400, ""))
			return
		}
		if err != nil || !p.admit(c, r.RequestURI, r.Header.Get("Proxy-Authorization")) {
			return
		}
		if r.Method == "CONNECT" && r.Host == r.RequestURI {
			p.join(c, "HTTP/1.1 200 Connection established\r\nX-Proxy: test\r\n\r\n")
			return
		}
		if !r.URL.IsAbs() {
			p.t.Errorf("the proxy got %v", r)
			return
		}
		if !p.forward(c, r, body) {
			return
		}
	}
}

// admit records a request, and reports whether the proxy is to connect.
func (p *testProxy) admit(c net.Conn, target, credentials string) bool {
	p.mu.Lock()
	p.asked = append(p.asked, strings.TrimSpace(target+" "+credentials))
	p.mu.Unlock()
	return p.respond == nil || p.only != "" && p.only != target || !p.respond(c)
}

// join makes c a tunnel to the receiver.
func (p *testProxy) join(c net.Conn, success string) {
	to, err := net.Dial("tcp", p.receiver.String())
	if err != nil {
		p.t.Error(err)
		return
	}
	defer to.Close()
	io.WriteString(c, success)
	go func() { io.Copy(to, c); to.(*net.TCPConn).CloseWrite() }()
	io.Copy(c, to)
}

// forward passes r to the receiver, and its response to c.
func (p *testProxy) forward(c net.Conn, r *http.Request, body string) bool {
	to, err := net.Dial("tcp", p.receiver.String())
	if err != nil {
		p.t.Error(err)
		return false
	}
	defer to.Close()
	r.Header.Del("Proxy-Authorization")
	r.Body = io.NopCloser(strings.NewReader(body))
	r.Write(to)
	response, err := http.ReadResponse(bufio.NewReader(to), r)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	var whole bytes.Buffer
	response.Write(&whole)
	_, err = whole.WriteTo(c)
	return err == nil
}

// acceptSOCKS takes any password, and returns the target and the credentials as HTTP has them.
func acceptSOCKS(c net.Conn, br *bufio.Reader) (target, credentials string) {
	next := func(n int) []byte {
		b := make([]byte, n)
		io.ReadFull(br, b)
		return b
	}
	counted := func() string { return string(next(int(next(1)[0]))) }
	next(1)
	if strings.Contains(counted(), "\x02") {
		io.WriteString(c, "\x05\x02")
		next(1)
		credentials = "Basic " + base64.StdEncoding.EncodeToString([]byte(counted()+":"+counted()))
		io.WriteString(c, "\x01\x00")
	} else {
		io.WriteString(c, "\x05\x00")
	}
	var host string
	switch next(4)[3] {
	case 1:
		host = netip.AddrFrom4([4]byte(next(4))).String()
	case 4:
		host = netip.AddrFrom16([16]byte(next(16))).String()
	default:
		host = counted()
	}
	return net.JoinHostPort(host, fmt.Sprint(binary.BigEndian.Uint16(next(2)))), credentials
}

// say returns a value for testProxy.respond that sends text.
func say(text string) func(net.Conn) bool {
	return func(c net.Conn) bool { io.WriteString(c, text); return true }
}

// targets returns and clears the recorded targets.
func (p *testProxy) targets() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	asked := p.asked
	p.asked = nil
	return asked
}

// use configures a transport to use the proxy with credentials. Tests send to documentation
// addresses, so a bug cannot reach a real host.
func (p *testProxy) use(o *Options) {
	proxy, err := ParseProxy(cmp.Or(p.scheme, "http") + "://hare:p%40ss%2Fword@" + p.addr.String())
	if err != nil {
		p.t.Fatal(err)
	}
	o.Proxy, o.EgressAllow = proxy, []netip.Prefix{netip.MustParsePrefix("203.0.113.0/24")}
}

const proxyCredentials = " Basic aGFyZTpwQHNzL3dvcmQ="

// CONNECT names the checked address, while the request still names the host.
func TestProxyIsAskedForCheckedAddress(t *testing.T) {
	ca := newAuthority(t)
	dns := serveDNS(t)
	dns.set("hooks.example.com", "10.0.0.1", "203.0.113.1")
	got := make(chan seen, 1)
	for _, protocol := range []string{"", "http/1.1", "h2"} { // "": without TLS
		t.Run(protocol, func(t *testing.T) {
			addr := receiver(t, responding(always(reply(200, ""))))
			if protocol != "" {
				addr, _ = serveHTTP2(t, ca, remember(got), protocol)
			}
			proxy := serveProxy(t, addr)
			tr := open(t, dns.use, proxy.use, trust(ca))
			req := to(addr, "POST", "/", "{}")
			req.Host = "hooks.example.com"
			if protocol != "" {
				overTLS(req)
			}
			for i, reused := range []bool{false, true} {
				res := do(tr, req)
				if res.Outcome != Delivered || res.RemoteIP != netip.MustParseAddr("203.0.113.1") || res.Timing.Reused != reused {
					t.Fatalf("attempt %d: %+v", i, res)
				}
				if protocol != "" {
					if s := <-got; s.host != fmt.Sprintf("hooks.example.com:%d", addr.Port()) {
						t.Errorf("host %s", s.host)
					}
				}
			}
			want := fmt.Sprintf("203.0.113.1:%d%s", addr.Port(), proxyCredentials)
			asked := proxy.targets()
			if protocol == "h2" && len(asked) == 2 { // the first connection offered HTTP/1.1
				asked = asked[1:]
			}
			if !slices.Equal(asked, []string{want}) {
				t.Errorf("asked for %q, want %q", asked, want)
			}
		})
	}
}

// The egress guard also applies with a proxy. The proxy gets no CONNECT for a forbidden address
// or, with ProxyResolves, for a private name.
func TestProxyIsNotAskedForForbiddenTargets(t *testing.T) {
	dns := serveDNS(t)
	for _, resolves := range []bool{false, true} {
		proxy := serveProxy(t, netip.AddrPort{})
		tr := open(t, dns.use, proxy.use, func(o *Options) { o.EgressAllow, o.ProxyResolves = nil, resolves })
		check := func(host string) {
			t.Helper()
			if err := tr.CheckHost(context.Background(), host, 443); err == nil {
				t.Errorf("CheckHost(%s): nil", host)
			}
			if res := do(tr, &Request{Scheme: "https", Host: host, Port: 443, Method: "POST"}); res.Outcome != Rejected || res.Code != CodeAddressBlocked {
				t.Errorf("%s: %v %s", host, res.Outcome, res.Error())
			}
		}
		for i, a := range forbiddenAddrs {
			for _, host := range spellings(a) {
				check(host)
			}
			if !resolves && !a.Is4In6() {
				name := fmt.Sprintf("n%d.example.com", i)
				dns.set(name, a.String())
				check(name)
			}
		}
		for _, host := range []string{"localhost", "intranet", "metadata.google.internal", "printer.local", "a.b.svc"} {
			check(host)
		}
		if asked := proxy.targets(); len(asked) > 0 {
			t.Errorf("ProxyResolves=%t: CONNECT targets %q, want none", resolves, asked)
		}
	}
}

// With ProxyResolves, CONNECT carries the host name and the transport makes no DNS query.
func TestProxyResolvesNames(t *testing.T) {
	ca, dns := newAuthority(t), serveDNS(t)
	addr, _ := serveHTTP2(t, ca, func(http.ResponseWriter, *http.Request) {}, "http/1.1")
	proxy := serveProxy(t, addr)
	tr := open(t, dns.use, proxy.use, trust(ca), func(o *Options) { o.ProxyResolves = true })
	if known, err := tr.CheckKnown("hooks.example.com", 80); !known || err != nil {
		t.Errorf("known %t, %v", known, err)
	}
	req := overTLS(to(addr, "POST", "/", "{}"))
	req.Host = "hooks.example.com"
	if res := do(tr, req); res.Outcome != Delivered || res.RemoteIP.IsValid() {
		t.Errorf("%+v", res)
	}
	if asked, want := proxy.targets(), fmt.Sprintf("hooks.example.com:%d%s", addr.Port(), proxyCredentials); !slices.Equal(asked, []string{want}) {
		t.Errorf("asked for %q, want %q", asked, want)
	}
	if n := dns.Queries(); n != 0 {
		t.Errorf("%d DNS queries", n)
	}
}

// The proxy's own name is looked up with the resolver of the options.
func TestProxyIsFoundByName(t *testing.T) {
	dns := serveDNS(t)
	dns.set("proxy.example", "127.0.0.1")
	addr := receiver(t, responding(always(reply(200, ""))))
	proxy := serveProxy(t, addr)
	tr := open(t, dns.use, proxy.use, func(o *Options) {
		o.Proxy = &Proxy{address: fmt.Sprintf("proxy.example:%d", proxy.addr.Port())}
	})
	req := to(addr, "POST", "/", "{}")
	req.Host = "203.0.113.1"
	if res := do(tr, req); res.Outcome != Delivered {
		t.Error(res.Error())
	}
	if asked := proxy.targets(); len(asked) != 1 || strings.Contains(asked[0], "Basic") {
		t.Errorf("asked for %q, want no credentials", asked)
	}
}

// Loopback targets bypass the proxy, because a remote proxy cannot reach them.
func TestLoopbackIsReachedWithoutProxy(t *testing.T) {
	proxy := serveProxy(t, netip.AddrPort{})
	tr := open(t, proxy.use, func(o *Options) { o.EgressAllow = loopback })
	if res := do(tr, to(receiver(t, responding(always(reply(200, "")))), "POST", "/", "{}")); res.Outcome != Delivered {
		t.Error(res.Error())
	}
	if asked := proxy.targets(); len(asked) > 0 {
		t.Errorf("asked for %q", asked)
	}
}

// An attempt's error distinguishes a failure of the proxy from a failure of the target.
func TestProxyFailures(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		respond func(net.Conn) bool
		want    string
	}{
		"credentials":      {say("HTTP/1.1 407 Please\r\nProxy-Authenticate: Basic\r\nContent-Length: 2\r\n\r\nno"), "connection_refused: the egress proxy does not accept the server's credentials: 407 Proxy Authentication Required"},
		"unauthorized":     {say("HTTP/1.0 401 Unauthorized\r\n\r\n"), "connection_refused: the egress proxy does not accept the server's credentials: 401 Unauthorized"},
		"forbidden":        {say("HTTP/1.1 403 Evil text\r\n\r\n"), "connection_refused: the egress proxy refused the connection to the target: 403 Forbidden"},
		"no connection":    {say("HTTP/1.0 503 Unavailable\r\n\r\n"), "connection_refused: the egress proxy could not connect to the target: 503 Service Unavailable"},
		"no route":         {say("HTTP/1.0 500 Unable to connect\r\n\r\n"), "connection_refused: the egress proxy could not connect to the target: 500 Internal Server Error"},
		"timeout":          {say("HTTP/1.1 504 Late\r\n\r\n"), "timeout: the egress proxy could not connect to the target in time: 504 Gateway Timeout"},
		"odd status":       {say("HTTP/1.1 999 What\r\n\r\n"), "connection_refused: the egress proxy refused the connection to the target"},
		"no proxy":         {say("SSH-2.0-OpenSSH\r\n"), "connection_refused: the egress proxy did not respond as an HTTP proxy does"},
		"closes":           {say(""), "connection_refused: the egress proxy did not respond as an HTTP proxy does"},
		"sends data first": {say("HTTP/1.1 200 OK\r\n\r\nHTTP/1.1 200 OK\r\n\r\n"), "connection_refused: the egress proxy did not respond as an HTTP proxy does"},
		"endless head":     {func(c net.Conn) bool { endlessly("HTTP/1.1 200 OK\r\n", "X: y\r\n")(c); return true }, "connection_refused: the egress proxy did not respond as an HTTP proxy does"},
		"silent":           {func(c net.Conn) bool { discard(c); return true }, "timeout: no connection within the timeout"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			proxy := serveProxy(t, netip.AddrPort{})
			proxy.respond = tc.respond
			tr := open(t, proxy.use)
			req := &Request{Scheme: "https", Host: "203.0.113.1", Port: 443, Method: "POST", Timeout: patience}
			var res *Result
			if name == "silent" {
				res = timeOut(t, tr, req, faultTimeoutConnect)
			} else {
				res = do(tr, req)
			}
			if res.Outcome != Failed || res.Error() != tc.want || res.Connected {
				t.Errorf("got %v %s\nwant %s", res.Outcome, res.Error(), tc.want)
			}
		})
	}
	t.Run("not there", func(t *testing.T) {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		proxy := &testProxy{t: t, addr: ln.Addr().(*net.TCPAddr).AddrPort()}
		ln.Close()
		res := do(open(t, proxy.use), &Request{Scheme: "https", Host: "203.0.113.1", Port: 443, Method: "POST"})
		if res.Error() != "connection_refused: the egress proxy cannot be reached" {
			t.Error(res.Error())
		}
	})
}

func TestParseProxy(t *testing.T) {
	for raw, want := range map[string]string{
		"http://proxy.example.com:3128":                              "http://proxy.example.com:3128",
		"http://u:secret@10.0.0.1:3128/":                             "http://10.0.0.1:3128",
		"u:secret@[fd00::1]:3128":                                    "http://[fd00::1]:3128",
		"http://proxy.example.com":                                   "has no port",
		"http://u:secret@proxy:0":                                    "has no port",
		"https://u:secret@proxy:3128":                                "is not an http://, socks5://",
		"socks4://u:secret@proxy:1080":                               "is not an http://, socks5://",
		"socks5://u:secret@proxy:1080":                               "socks5://proxy:1080",
		" SOCKS5H://u@proxy:1080\n":                                  "socks5h://proxy:1080",
		"socks5://proxy":                                             "has no port",
		"socks5://:secret@proxy:1080":                                "give a user name",
		"socks5://u:" + strings.Repeat("secret", 43) + "@proxy:1080": "at most 255 bytes",
		"http://u:secret@":                                           "is not a proxy URL",
		"http://u:se/cret@proxy:3128":                                "percent-encoded",
		"http://u:se#cret@proxy:3128":                                "percent-encoded",
		"http://u:secret%zz@proxy:3128":                              "percent-encoded",
		"http://u:secret@proxy:3128/path":                            "is not a proxy URL",
		"http://u:secret@proxy:port":                                 "is not a proxy URL",
		"http://u:secret":                                            "is not a proxy URL",
		"http://u:1/cret@proxy:3128":                                 "is not a proxy URL",
		"":                                                           "is not a proxy URL",
		"http://u:sec@ret@proxy.example.com:":                        "has no port",
	} {
		p, err := ParseProxy(raw)
		text := fmt.Sprint(p, err)
		if !strings.Contains(text, want) || (err == nil) != (strings.HasPrefix(want, "http") || strings.HasPrefix(want, "socks")) {
			t.Errorf("%q: %s, want %s", raw, text, want)
		}
		if strings.Contains(text, "sec") || strings.Contains(text, "cret") {
			t.Errorf("%q: the text has the password: %s", raw, text)
		}
	}
}
