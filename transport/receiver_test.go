package transport

import (
	"bufio"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

var loopback = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::1/128")}

// patience is the timeout of an attempt that must not time out. It only ends a test that hangs.
const patience = 30 * time.Second

// open returns a Transport that may connect to loopback. Test cleanup closes it and checks
// that no connection is left open.
func open(t testing.TB, change ...func(*Options)) *Transport {
	t.Helper()
	o := Options{EgressAllow: loopback, BodyDuration: time.Minute} // a stalled test is no slow body
	for _, f := range change {
		f(&o)
	}
	tr, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	if proxy := tr.dialer.proxy; proxy != nil {
		proxy.checks.timeout = time.Minute // a stalled test is no outage
	}
	t.Cleanup(func() {
		tr.Close()
		tr.Close() // twice is allowed
		if s := tr.Stats(); s.OpenConns != 0 || s.IdleConns != 0 || s.Hosts != 0 {
			t.Errorf("connections outlived Close: %+v", s)
		}
		if n := tr.pool.sockets.Load(); n != 0 {
			t.Errorf("%d sockets are reserved after Close", n)
		}
		if n := tr.pool.spares.Load(); n != int64(tr.options.SpareConns) {
			t.Errorf("%d of %d sockets are spare after Close", n, tr.options.SpareConns)
		}
	})
	return tr
}

// receiver starts a server that calls serve for each connection. Test cleanup closes the listener
// and all connections.
func receiver(t testing.TB, serve func(net.Conn)) netip.AddrPort {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return receiverOn(t, ln, serve)
}

func receiverOn(t testing.TB, ln net.Listener, serve func(net.Conn)) netip.AddrPort {
	t.Helper()
	var (
		wg    sync.WaitGroup
		mu    sync.Mutex
		conns = map[net.Conn]bool{}
		over  bool
	)
	wg.Go(func() {
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			mu.Lock()
			conns[c] = true
			if over {
				c.Close()
			}
			mu.Unlock()
			wg.Go(func() {
				serve(c)
				c.Close()
				mu.Lock()
				delete(conns, c)
				mu.Unlock()
			})
		}
	})
	t.Cleanup(func() {
		ln.Close()
		mu.Lock()
		over = true
		for c := range conns {
			c.Close()
		}
		mu.Unlock()
		wg.Wait()
	})
	return ln.Addr().(*net.TCPAddr).AddrPort()
}

// to returns a request for the receiver at addr.
func to(addr netip.AddrPort, method, uri, body string) *Request {
	return &Request{
		Scheme: "http", Host: addr.Addr().String(), Port: addr.Port(), URI: uri,
		Method: method, Body: []byte(body), Timeout: patience, Job: true,
		DeliveryID: "hr_test", Attempt: 1,
	}
}

func do(tr *Transport, req *Request) *Result {
	res := &Result{Body: []byte("left over from an earlier attempt"), Status: 999, HasRetryAfter: true}
	tr.Do(req, res)
	return res
}

// readRequest reads one request as a server would.
func readRequest(br *bufio.Reader) (*http.Request, string, error) {
	r, err := http.ReadRequest(br)
	if err != nil {
		return nil, "", err
	}
	body, err := io.ReadAll(r.Body)
	return r, string(body), err
}

// responding serves requests in sequence with the raw responses that the given function returns.
func responding(response func(r *http.Request, body string) string) func(net.Conn) {
	return func(c net.Conn) {
		br := bufio.NewReader(c)
		for {
			r, body, err := readRequest(br)
			if err != nil {
				return
			}
			if _, err := io.WriteString(c, response(r, body)); err != nil {
				return
			}
		}
	}
}

// reply returns a raw HTTP response.
func reply(status int, body string, headers ...string) string {
	var b strings.Builder
	b.WriteString("HTTP/1.1 " + strconv.Itoa(status) + " Whatever\r\n")
	for _, h := range headers {
		b.WriteString(h + "\r\n")
	}
	b.WriteString("Content-Length: " + strconv.Itoa(len(body)) + "\r\n\r\n" + body)
	return b.String()
}

// discard reads until the other side is gone.
func discard(c net.Conn) { io.Copy(io.Discard, c) }

func always(response string) func(*http.Request, string) string {
	return func(*http.Request, string) string { return response }
}

// timeouts lists the faults of a timeout in the order of an attempt's phases.
var timeouts = []*fault{faultTimeoutDNS, faultTimeoutConnect, faultTLSSilent, faultTimeoutTLS, faultTimeoutWrite, faultTimeoutRead, faultTimeoutStream}

// timeOut makes an attempt to a peer that hangs in the phase of want, and checks that req's timeout
// ends it. The time to reach that phase depends on the machine, so the timeout doubles for as long
// as it expires in an earlier phase.
func timeOut(t *testing.T, tr *Transport, req *Request, want *fault) *Result {
	t.Helper()
	earlier := timeouts[:slices.Index(timeouts, want)]
	for req.Timeout = 50 * time.Millisecond; ; req.Timeout *= 2 {
		done := make(chan *Result, 1)
		go func() { done <- do(tr, req) }()
		var res *Result
		select {
		case res = <-done:
		case <-time.After(req.Timeout + patience):
			t.Fatalf("the attempt still waits long after its timeout of %v", req.Timeout)
		}
		if res.Latency+res.BodyDuration < req.Timeout {
			t.Errorf("gave up after %v of %v: %s", res.Latency, req.Timeout, res.Error())
		}
		if res.Latency >= defaultTimeout && req.Timeout < time.Second {
			t.Errorf("the default timeout has fired instead of %v: %s after %v", req.Timeout, res.Error(), res.Latency)
		}
		tooEarly := slices.ContainsFunc(earlier, func(f *fault) bool { return f.detail == res.Detail })
		// The timer of HTTP/2 may fire between the head and its extension for the stream.
		metTheHead := req.StreamTimeout > 0 && res.StreamBroken && res.Code != CodeTimeout && res.BodyDuration < slowStream
		if !tooEarly && !metTheHead || req.Timeout > patience/2 {
			return res
		}
	}
}

// shared is a value that a test changes while a receiver reads it.
type shared[T any] struct{ p atomic.Pointer[T] }

func (s *shared[T]) set(v T) { s.p.Store(&v) }
func (s *shared[T]) get() T  { return *s.p.Load() }

// quiet drops the log of a test that breaks invariants on purpose.
func quiet(o *Options) { o.Logger = slog.New(slog.DiscardHandler) }
