package transport

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// serveHTTP2 starts a net/http TLS server that offers protocols, in order of preference.
func serveHTTP2(t *testing.T, ca *authority, handler http.HandlerFunc, protocols ...string) (addr netip.AddrPort, conns *atomic.Int32) {
	t.Helper()
	config := &tls.Config{Certificates: []tls.Certificate{ca.issue(nil, "127.0.0.1", "hooks.example.com")}, NextProtos: protocols}
	return serveHTTP2With(t, config, handler, protocols...)
}

func serveHTTP2With(t *testing.T, config *tls.Config, handler http.HandlerFunc, protocols ...string) (addr netip.AddrPort, conns *atomic.Int32) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	conns = new(atomic.Int32)
	server := &http.Server{
		Handler:   handler,
		Protocols: new(http.Protocols),
		TLSConfig: config,
		ErrorLog:  log.New(io.Discard, "", 0),
		ConnState: func(_ net.Conn, s http.ConnState) {
			if s == http.StateNew {
				conns.Add(1)
			}
		},
	}
	for _, p := range protocols {
		if p == "h2" {
			server.Protocols.SetHTTP2(true)
		} else {
			server.Protocols.SetHTTP1(true)
		}
	}
	var serving sync.WaitGroup
	serving.Go(func() { server.ServeTLS(ln, "", "") })
	t.Cleanup(func() { server.Close(); serving.Wait() })
	return ln.Addr().(*net.TCPAddr).AddrPort(), conns
}

// seen is a request as a handler saw it.
type seen struct {
	proto, uri, host, body string
	header                 http.Header
}

func remember(into chan<- seen) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		into <- seen{r.Proto, r.RequestURI, r.Host, string(body), r.Header}
	}
}

// A server with HTTP/2 only gets the same request as one with HTTP/1.1, on a connection
// that is kept.
func TestHTTP2OnlyServer(t *testing.T) {
	ca := newAuthority(t)
	got := make(chan seen, 1)
	old, _ := serveHTTP2(t, ca, remember(got), "http/1.1")
	addr, conns := serveHTTP2(t, ca, remember(got), "h2")
	tr := open(t, trust(ca))
	for _, change := range []func(*Request){
		func(*Request) {},
		func(r *Request) {
			r.Headers = []Header{{"Content-Type", "application/json"}, {"X-Two", "1"}, {"x-two", "2"}, {"X-Empty", ""}}
		},
		func(r *Request) {
			r.URI, r.Method, r.Body = "//a/../b;c?d[]=%zz&e", "PUT", bytes.Repeat([]byte("x"), 3<<20)
		},
		func(r *Request) { r.URI, r.Method, r.Attempt, r.IdempotencyKey = "", "GET", 12, "key" },
		func(r *Request) { r.Body, r.Secrets = nil, []string{secretA} },
		func(r *Request) { r.Method = "HEAD" },
	} {
		send := func(addr netip.AddrPort) seen {
			req := overTLS(to(addr, "POST", "/hooks?a=b", `{"a":1}`))
			change(req)
			res := do(tr, req)
			if res.Outcome != Delivered || res.Status != 200 || res.Timing.FirstByte <= 0 || res.Timing.Reused != (res.Timing.TLS == 0) {
				t.Fatalf("%+v", res)
			}
			return <-got
		}
		a, b := send(old), send(addr)
		if a.proto != "HTTP/1.1" || b.proto != "HTTP/2.0" || b.host != addr.String() {
			t.Errorf("protocols %s and %s, host %s", a.proto, b.proto, b.host)
		}
		for _, s := range []*seen{&a, &b} {
			s.proto, s.host = "", ""
			for _, name := range []string{"Webhook-Timestamp", "Webhook-Signature", "X-Harepost-Signature"} { // seconds may differ
				if s.header.Get(name) != "" {
					s.header.Set(name, "is there")
				}
			}
		}
		if fmt.Sprint(a) != fmt.Sprint(b) {
			t.Errorf("HTTP/1.1 %.500v\nHTTP/2   %.500v", a, b)
		}
	}
	if n := conns.Load(); n != 2 { // one refused HTTP/1.1
		t.Errorf("%d connections, want 2", n)
	}
}

// A server may also refuse the handshake when HTTP/1.1 is offered alone.
func TestHTTP2AfterRefusedHandshake(t *testing.T) {
	ca := newAuthority(t)
	cert := ca.issue(nil, "127.0.0.1")
	got := make(chan seen, 1)
	addr, conns := serveHTTP2With(t, &tls.Config{GetConfigForClient: func(h *tls.ClientHelloInfo) (*tls.Config, error) {
		config := &tls.Config{Certificates: []tls.Certificate{cert}, NextProtos: []string{"h2"}}
		if !slices.Contains(h.SupportedProtos, "h2") {
			config.NextProtos = []string{"other"} // crypto/tls responds with no_application_protocol
		}
		return config, nil
	}}, remember(got), "h2")
	tr := open(t, trust(ca))
	for range 2 {
		if res := do(tr, overTLS(to(addr, "POST", "/", "{}"))); res.Outcome != Delivered {
			t.Fatal(res.Error())
		}
		if s := <-got; s.proto != "HTTP/2.0" {
			t.Errorf("spoke %s", s.proto)
		}
	}
	if n := conns.Load(); n != 2 {
		t.Errorf("%d connections, want 2", n)
	}
}

// HTTP/1.1 is used even if the server prefers HTTP/2.
func TestHTTP1IsPreferred(t *testing.T) {
	ca := newAuthority(t)
	got := make(chan seen, 1)
	addr, conns := serveHTTP2(t, ca, remember(got), "h2", "http/1.1")
	tr := open(t, trust(ca))
	for range 2 {
		if res := do(tr, overTLS(to(addr, "POST", "/", "{}"))); res.Outcome != Delivered {
			t.Fatal(res.Error())
		}
		if s := <-got; s.proto != "HTTP/1.1" {
			t.Errorf("spoke %s", s.proto)
		}
	}
	if n := conns.Load(); n != 1 {
		t.Errorf("%d connections, want 1", n)
	}
}

// A host's cached protocol choice expires.
func TestProtocolSet(t *testing.T) {
	s, now := newProtocolSet(), time.Now()
	a, b := destination{host: "a.example", port: 443, tls: true}, destination{host: "b.example", port: 443, tls: true}
	s.set(a, bothHTTPs, now)
	for _, tc := range []struct {
		d     destination
		after time.Duration
		offer int
		known bool
	}{{a, protocolMemory - 1, 2, true}, {a, protocolMemory, 1, false}, {b, 0, 1, false}} {
		if offer, known := s.get(tc.d, now.Add(tc.after)); len(offer) != tc.offer || known != tc.known {
			t.Errorf("%s after %s: %v, known %t", tc.d.host, tc.after, offer, known)
		}
	}
}

// A server that selects no protocol may speak HTTP/2 only, as some of net/http do. It is
// offered that only after a request in HTTP/1.1 has failed.
func TestServerWithoutALPN(t *testing.T) {
	ca := newAuthority(t)
	cert := ca.issue(nil, "127.0.0.1")
	var mu sync.Mutex
	var offered []string
	config := &tls.Config{GetConfigForClient: func(h *tls.ClientHelloInfo) (*tls.Config, error) {
		mu.Lock()
		defer mu.Unlock()
		offered = append(offered, strings.Join(h.SupportedProtos, ","))
		return &tls.Config{Certificates: []tls.Certificate{cert}}, nil
	}}
	old := receiver(t, ca.secure(config, func(c *tls.Conn) { responding(always(reply(200, "", "Connection: close")))(c) }))
	tr := open(t, trust(ca))
	for range 2 {
		if res := do(tr, overTLS(to(old, "POST", "/", "{}"))); res.Outcome != Delivered {
			t.Fatal(res.Error())
		}
	}
	if got := strings.Join(offered, " "); got != "http/1.1 http/1.1" {
		t.Errorf("offered %s", got)
	}

	// A server that uses HTTP/2 without selecting it gets a specific error.
	odd := receiver(t, ca.secure(config, func(c *tls.Conn) {
		io.WriteString(c, "\x00\x00\x06\x04\x00\x00\x00\x00\x00\x00\x03\x00\x00\x00\x64")
		bufio.NewReader(c).ReadString('\n')
	}))
	if res := do(tr, overTLS(to(odd, "POST", "/", "{}"))); res.Code != CodeInvalidResponse || res.Detail != faultHTTP2.detail {
		t.Errorf("%v %s", res.Outcome, res.Error())
	}
}

// A connection that the server is about to close carries no further request.
func TestHTTP2ConnectionIsLeftAfterGoAway(t *testing.T) {
	ca := newAuthority(t)
	addr, _ := serveHTTP2(t, ca, func(w http.ResponseWriter, r *http.Request) {
		io.ReadAll(r.Body)
		w.Header().Set("Connection", "close")
	}, "h2")
	tr := open(t, trust(ca))
	for range 3 {
		if res := do(tr, overTLS(to(addr, "POST", "/", "{}"))); res.Outcome != Delivered || res.Timing.Reused {
			t.Fatalf("%+v", res)
		}
		c := tr.pool.get(destination{host: "127.0.0.1", port: addr.Port(), tls: true})
		for c.http2.Available() > 0 { // until GOAWAY has arrived
			runtime.Gosched()
		}
		tr.pool.put(c, time.Now())
	}
}

// Many attempts to one server, some of which time out, get the responses to their own requests.
func TestHTTP2ResponsesBelongToTheirRequests(t *testing.T) {
	ca := newAuthority(t)
	addr, _ := serveHTTP2(t, ca, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if strings.HasSuffix(string(body), "0") {
			<-r.Context().Done()
		}
		w.WriteHeader(500)
		w.Write(body)
	}, "h2")
	tr := open(t, trust(ca))
	var senders sync.WaitGroup
	for sender := range 8 {
		senders.Go(func() {
			for n := range 40 {
				token := fmt.Sprintf("%d-%d", sender, n)
				req := overTLS(to(addr, "POST", "/", token))
				if n%10 == 0 {
					req.Timeout = 20 * time.Millisecond
				}
				res := do(tr, req)
				if n%10 == 0 && res.Code != CodeTimeout || n%10 != 0 && (res.Status != 500 || string(res.Body) != token) {
					t.Errorf("%s: %s, body %q", token, res.Error(), res.Body)
				}
				clear(req.Body)
			}
		})
	}
	senders.Wait()
}

// Status, Retry-After, body and bounds mean the same as over HTTP/1.1.
func TestHTTP2Responses(t *testing.T) {
	ca := newAuthority(t)
	var asked atomic.Int32
	handler := func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/silent" { // its handler may start after the attempt has ended
			asked.Add(1)
		}
		switch r.URL.Path {
		case "/503":
			w.Header().Set("Retry-After", "7")
			w.WriteHeader(503)
			io.WriteString(w, "later")
		case "/400":
			w.WriteHeader(400)
			w.Write(bytes.Repeat([]byte("no"), 50_000))
		case "/long-header":
			w.Header().Set("X-Long", strings.Repeat("x", 2*maxHeadBytes))
		case "/many-headers":
			for i := range maxHeadBytes / 30 {
				w.Header().Set(fmt.Sprint("X-", i), "0123456789")
			}
		case "/abort":
			io.ReadAll(r.Body)
			panic(http.ErrAbortHandler)
		case "/early":
			w.WriteHeader(200) // without the body of the request
		case "/stalls":
			w.Header().Set("Content-Length", "100")
			w.WriteHeader(200)
			w.(http.Flusher).Flush()
			<-r.Context().Done()
		case "/silent":
			<-r.Context().Done()
		}
	}
	addr, _ := serveHTTP2(t, ca, handler, "h2")
	tr := open(t, trust(ca))
	large := bytes.Repeat([]byte("x"), 8<<20)
	for _, tc := range []struct {
		path    string
		body    []byte
		outcome Outcome
		want    string
	}{
		{"/503", nil, Failed, "http_status: 503 Service Unavailable"},
		{"/400", nil, Rejected, "http_status: 400 Bad Request"},
		{"/400", large, Rejected, "http_status: 400 Bad Request"},
		{"/long-header", nil, Failed, faultHTTP2Head.Error()},
		{"/many-headers", nil, Failed, faultHTTP2Head.Error()},
		{"/abort", large[:100], Failed, faultStreamReset.Error()},
		{"/early", large[:100], Delivered, ""},
		{"/early", large, Delivered, ""},
		{"/stalls", nil, Delivered, ""},
	} {
		t.Run(tc.path, func(t *testing.T) {
			before := asked.Load()
			req := overTLS(to(addr, "POST", tc.path, ""))
			req.Body = bytes.Clone(tc.body)
			tr.options.BodyDuration = time.Minute
			if tc.path == "/stalls" {
				tr.options.BodyDuration = 20 * time.Millisecond
			}
			res := do(tr, req)
			clear(req.Body) // the caller may reuse it after Do
			if res.Outcome != tc.outcome || res.Error() != strings.TrimPrefix(tc.want, "transport: ") {
				t.Errorf("%v %s, want %v %s", res.Outcome, res.Error(), tc.outcome, tc.want)
			}
			if time.Since(res.Started) >= req.Timeout {
				t.Error("only the timeout has ended the attempt")
			}
			if n := asked.Load() - before; n != 1 {
				t.Errorf("%d requests", n)
			}
			switch tc.path {
			case "/503":
				if res.RetryAfter != 7*time.Second || string(res.Body) != "later" || res.BodyTruncated {
					t.Errorf("%+v", res)
				}
			case "/400":
				if len(res.Body) != maxKeptBytes || !res.BodyTruncated {
					t.Errorf("%d bytes kept, truncated %t", len(res.Body), res.BodyTruncated)
				}
			}
		})
	}
	for want, body := range map[*fault][]byte{faultTimeoutRead: nil, faultTimeoutWrite: large} {
		t.Run("/silent", func(t *testing.T) {
			req := overTLS(to(addr, "POST", "/silent", ""))
			req.Body = bytes.Clone(body)
			res := timeOut(t, tr, req, want)
			clear(req.Body)
			if res.Outcome != Failed || res.Code != want.code || res.Detail != want.detail || res.Timing.Resent {
				t.Errorf("%v %s, sent again %t; want %s", res.Outcome, res.Error(), res.Timing.Resent, want.Error())
			}
		})
	}
}

// Data of earlier releases can have such values, so the transport trims them.
func TestHeaderValueIsSentWithoutInvisibleEnds(t *testing.T) {
	ca := newAuthority(t)
	got := make(chan seen, 1)
	tr := open(t, trust(ca))
	for _, protocol := range []string{"http/1.1", "h2"} {
		addr, _ := serveHTTP2(t, ca, remember(got), protocol)
		req := overTLS(to(addr, "POST", "/", "{}"))
		req.Headers = []Header{{"X-Space", "\tabc "}, {"X-Pasted", "\ufeffabc\u00a0"}, {"User-Agent", "abc\u200b "}}
		if res := do(tr, req); res.Outcome != Delivered {
			t.Fatalf("%s: %s", protocol, res.Error())
		}
		header := (<-got).header
		for _, h := range req.Headers {
			if value := header.Get(h.Name); value != "abc" {
				t.Errorf("%s: %s is %+q", protocol, h.Name, value)
			}
		}
	}
}
