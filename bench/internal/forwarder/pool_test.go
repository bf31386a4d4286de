package forwarder

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/must"
)

// A poolTest has a pool on a stepped clock, and an HTTPS server for all hosts of example.com.
type poolTest struct {
	*testing.T
	pool     *connPool
	now      time.Time
	server   *httptest.Server
	names    *harness.NameServer
	script   chan http.HandlerFunc // for the next requests; others get a 200
	requests chan string           // the kind of each request's connection
}

func newPoolTest(t *testing.T, maxConns int) *poolTest {
	p := &poolTest{T: t, now: time.Now(), script: make(chan http.HandlerFunc, maxAttempts), requests: make(chan string, maxAttempts)}
	seen := make(chan map[string]bool, 1)
	seen <- map[string]bool{}
	p.server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.TLS.CurveID != tls.X25519MLKEM768 {
			t.Errorf("the key exchange is %v, want the post-quantum default", r.TLS.CurveID)
		}
		conns, kind := <-seen, "new"
		if conns[r.RemoteAddr] {
			kind = "kept"
		} else if r.TLS.DidResume {
			kind = "resumed"
		}
		conns[r.RemoteAddr] = true
		seen <- conns
		p.requests <- kind
		select {
		case respond := <-p.script:
			respond(w, r)
		default:
		}
	}))
	p.server.Config.ErrorLog = log.New(io.Discard, "", 0)
	p.server.StartTLS()
	var err error
	p.names, err = harness.NewNameServer("127.0.0.1")
	must.NoError(t, err)
	p.pool = &connPool{resolver: p.names.Addr(), roots: x509.NewCertPool(), maxConns: maxConns, now: func() time.Time { return p.now }}
	p.pool.dialing = make(chan struct{}, 1)
	p.pool.roots.AddCert(p.server.Certificate())
	t.Cleanup(func() { p.pool.sweep(p.now.Add(maxIdle)); p.server.Close(); p.names.Close() })
	return p
}

func (p *poolTest) endpoint(name string) *endpoint {
	must.NoError(p, p.names.Set(name, name+". 100 IN A 127.0.0.1"))
	e, err := newEndpoint(strings.Replace(p.server.URL, "127.0.0.1", name, 1))
	must.NoError(p, err)
	return e
}

func (p *poolTest) deliver(e *endpoint) error {
	return p.pool.deliver(&e.host, e.appendHead(nil, 0), new(fasthttp.Response))
}

// expect advances the clock, delivers to e, and checks the connections that this has used.
func (p *poolTest) expect(after time.Duration, e *endpoint, want ...string) {
	p.Helper()
	p.now = p.now.Add(after)
	must.NoError(p, p.deliver(e))
	var got []string
	for len(p.requests) > 0 {
		got = append(got, <-p.requests)
	}
	must.Equal(p, "connections", got, want)
}

func TestPoolKeepsConnectionsAndAddressesForTheirTimes(t *testing.T) {
	p := newPoolTest(t, 10)
	e := p.endpoint("a.example.com")
	announce := func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Keep-Alive", "timeout=5, max=100") }
	p.expect(0, e, "new")
	p.script <- announce
	p.script <- announce
	p.expect(59*time.Second, e, "kept")
	p.expect(3*time.Second, e, "kept")
	p.expect(4*time.Second, e, "resumed")
	must.Equal(t, "queries within the TTL", p.names.Queries(), 1)
	p.expect(maxIdle, e, "resumed")
	must.Equal(t, "queries after the TTL", p.names.Queries(), 2)
}

func TestPoolRepeatsFailedRequests(t *testing.T) {
	p := newPoolTest(t, 10)
	e := p.endpoint("a.example.com")
	fail := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) }
	p.script <- fail
	p.expect(0, e, "new", "kept")
	p.script <- func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) } // closes the connection
	p.expect(0, e, "kept", "resumed")
	for range maxAttempts {
		p.script <- fail
	}
	if err := p.deliver(e); err == nil {
		t.Error("a delivery succeeds although each of its attempts has failed")
	}
}

func TestFullPoolClosesLeastRecentlyUsedConnection(t *testing.T) {
	p := newPoolTest(t, 2)
	a, b, c := p.endpoint("a.example.com"), p.endpoint("b.example.com"), p.endpoint("c.example.com")
	p.expect(0, a, "new")
	p.expect(0, b, "new")
	oldest := b.idle[0]
	p.expect(0, a, "kept")
	p.expect(0, c, "new")
	if oldest.socket.Close() == nil {
		t.Error("the evicted connection was open")
	}
	p.expect(0, a, "kept")
	p.expect(0, b, "resumed")
}

func TestRequestThatWaitsToDialTakesConnectionThatBecameIdle(t *testing.T) {
	p := newPoolTest(t, 10)
	e := p.endpoint("a.example.com")
	p.expect(0, e, "new")
	busy := p.pool.get(&e.host)
	synctest.Test(t, func(t *testing.T) {
		p.pool.dialing = make(chan struct{}, 1)
		p.pool.dialing <- struct{}{}
		var got *conn
		go func() { got, _ = p.pool.connect(&e.host, true) }()
		synctest.Wait()
		p.pool.put(busy, maxIdle)
		<-p.pool.dialing
		if synctest.Wait(); got != busy {
			t.Error("the request has opened a connection")
		}
	})
	busy.close()
}

func TestSweepReleasesConnectionThatReceiverHasClosed(t *testing.T) {
	p := newPoolTest(t, 10)
	p.expect(0, p.endpoint("a.example.com"), "new")
	p.pool.sweep(p.now)
	must.Equal(t, "idle connections", p.pool.idle.Len(), 1)
	p.server.CloseClientConnections()
	for began := time.Now(); p.pool.idle.Len() > 0; runtime.Gosched() {
		if p.pool.sweep(p.now); time.Since(began) > time.Minute {
			t.Fatal("the connection stays in the pool")
		}
	}
}

func TestPoolVerifiesEachCertificateOfAHostOnce(t *testing.T) {
	p := newPoolTest(t, 0)
	if err := p.deliver(p.endpoint("a.example.org")); !errors.As(err, new(x509.HostnameError)) {
		t.Errorf("with the certificate of another host: %v", err)
	}
	known := p.endpoint("a.example.com")
	p.expect(0, known, "new")
	p.pool.roots = x509.NewCertPool()
	known.session.Store(nil)
	p.expect(0, known, "new")
	known.session.Store(nil)
	known.verified.Load()[0]++ // as if the host had changed its certificate
	if err := p.deliver(known); !errors.As(err, new(x509.UnknownAuthorityError)) {
		t.Errorf("without the root: %v", err)
	}
}
