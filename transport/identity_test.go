package transport

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// A site is a receiver whose certificate a test can replace, and a transport whose clock for
// certificates it can move.
type site struct {
	*testing.T
	tr       *Transport
	addr     netip.AddrPort
	cert     shared[tls.Certificate]
	requests atomic.Int32
	paths    atomic.Int32 // that x509 has built to the root
	ahead    atomic.Int64 // the clock, in nanoseconds
	resumes  bool
}

// eachKindOfHandshake runs test against receivers that close the connection after each response.
func eachKindOfHandshake(t *testing.T, test func(s *site, ca *authority)) {
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		for _, resumes := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s,resumes=%t", tls.VersionName(version), resumes), func(t *testing.T) {
				ca := newAuthority(t)
				test(newSite(t, ca, &tls.Config{MaxVersion: version, SessionTicketsDisabled: !resumes}, "Connection: close"), ca)
			})
		}
	}
}

func newSite(t *testing.T, ca *authority, config *tls.Config, headers ...string) *site {
	s := &site{T: t, resumes: !config.SessionTicketsDisabled}
	s.cert.set(ca.issue(nil, "127.0.0.1"))
	config.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return s.cert.p.Load(), nil }
	s.addr = receiver(t, ca.secure(config, func(c *tls.Conn) {
		responding(func(*http.Request, string) string { s.requests.Add(1); return reply(200, "", headers...) })(c)
	}))
	roots := x509.NewCertPool()
	roots.AddCertWithConstraint(ca.cert, func([]*x509.Certificate) error { s.paths.Add(1); return nil })
	s.tr = open(t, func(o *Options) { o.RootCAs = roots })
	s.tr.handshakes.identity.Load().now = func() time.Time { return time.Now().Add(time.Duration(s.ahead.Load())) }
	return s
}

func (s *site) request(host string) *Request {
	req := overTLS(to(s.addr, "POST", "/", "{}"))
	req.Host = host
	return req
}

func (s *site) wantDelivery(host string) *Result {
	s.Helper()
	res := do(s.tr, s.request(host))
	if res.Outcome != Delivered {
		s.Fatalf("%s: %s", host, res.Error())
	}
	return res
}

// warm makes three deliveries, of which only the first may verify a path.
func (s *site) warm() {
	s.Helper()
	for i := range 3 {
		if res := s.wantDelivery("127.0.0.1"); res.Timing.Resumed != (s.resumes && i > 0) {
			s.Fatalf("connection %d: Resumed is %t", i, res.Timing.Resumed)
		}
	}
	if n := s.paths.Load(); n != 1 {
		s.Fatalf("%d paths were verified for three connections, want 1", n)
	}
}

// wantRefusal makes two attempts, because the first must leave nothing behind for the second.
func (s *site) wantRefusal(host, detail string) {
	s.Helper()
	before := s.requests.Load()
	for range 2 {
		if res := do(s.tr, s.request(host)); res.Code != CodeTLSFailure || !strings.Contains(res.Detail, detail) {
			s.Fatalf("got %v %q, want a refusal with %q", res.Outcome, res.Error(), detail)
		}
	}
	if s.requests.Load() != before {
		s.Fatal("the receiver got a request")
	}
}

func chainOf(leaf tls.Certificate, issuer *authority) tls.Certificate {
	leaf.Certificate = append(leaf.Certificate, issuer.cert.Raw)
	return leaf
}

// An expired certificate is refused, also after its chain was accepted.
func TestRememberedChainEndsWithEachOfItsCertificates(t *testing.T) {
	lasting := func(d time.Duration) func(*x509.Certificate) {
		return func(c *x509.Certificate) { c.NotBefore, c.NotAfter = time.Now().Add(-d), time.Now().Add(d) }
	}
	const short, long = 20 * time.Minute, 3 * time.Hour // the root has an hour
	for _, tc := range []struct {
		name                string
		leaf, issuer, ahead time.Duration
		want                string
	}{
		{"leaf", short, long, 2 * short, "the certificate for 127.0.0.1 expired on"},
		{"issuer", long, short, 2 * short, `the intermediate certificate "I1 of Test b" for 127.0.0.1 expired on`},
		{"root", long, long, 2 * time.Hour, `"Test authority" for 127.0.0.1 expired on`},
		{"clock set back", long, short, -2 * short, "is not valid before"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			eachKindOfHandshake(t, func(s *site, ca *authority) {
				issuer := ca.intermediate(lasting(tc.issuer))
				s.cert.set(chainOf(issuer.issue(lasting(tc.leaf), "127.0.0.1"), issuer))
				s.warm()
				s.ahead.Store(int64(tc.ahead))
				s.wantRefusal("127.0.0.1", tc.want)
			})
		})
	}
}

// The session of an expired certificate is not offered, so the attempt does not fail.
func TestRenewedCertificateIsAcceptedImmediately(t *testing.T) {
	eachKindOfHandshake(t, func(s *site, ca *authority) {
		s.cert.set(ca.issue(func(c *x509.Certificate) { c.NotAfter = time.Now().Add(5 * time.Minute) }, "127.0.0.1"))
		s.warm()
		s.ahead.Store(int64(6 * time.Minute))
		s.cert.set(ca.issue(nil, "127.0.0.1"))
		if s.wantDelivery("127.0.0.1").Timing.Resumed {
			s.Error("the session outlived its certificate")
		}
	})
}

func TestRememberedChainServesNoOtherHost(t *testing.T) {
	eachKindOfHandshake(t, func(s *site, _ *authority) {
		s.warm()
		s.wantRefusal("localhost", "the certificate is for 127.0.0.1, not for localhost")
	})
}

func TestRememberedChainServesNoOtherCertificate(t *testing.T) {
	ca := newAuthority(t)
	s := newSite(t, ca, &tls.Config{SessionTicketsDisabled: true}, "Connection: close")
	_, loopback, _ := net.ParseCIDR("127.0.0.1/32")
	issuer := ca.intermediate(func(c *x509.Certificate) {
		c.PermittedIPRanges, c.PermittedDNSDomains = []*net.IPNet{loopback}, []string{"example.com"}
	})
	leaf := issuer.issue(nil, "127.0.0.1")
	s.cert.set(chainOf(leaf, issuer))
	s.warm()

	s.cert.set(leaf)
	s.wantRefusal("127.0.0.1", "came without its intermediate certificate")
	s.cert.set(chainOf(newAuthority(t).intermediate(nil).issue(nil, "127.0.0.1"), issuer)) // only the issuer's name is right
	s.wantRefusal("127.0.0.1", "not a trusted authority")
	s.cert.set(chainOf(issuer.issue(nil, "localhost"), issuer)) // outside the issuer's constraints
	s.wantRefusal("localhost", faultTLSCertificate.detail)

	stolen := chainOf(leaf, issuer)
	stolen.PrivateKey = newKey(t)
	s.cert.set(stolen)
	s.wantRefusal("127.0.0.1", faultTLS.detail)
}

func TestNewRootsEndSessionsAndRememberedChains(t *testing.T) {
	eachKindOfHandshake(t, func(s *site, ca *authority) {
		s.warm()
		s.tr.SetRootCAs(newAuthority(s).pool)
		s.wantRefusal("127.0.0.1", "not a trusted authority")
		s.tr.SetRootCAs(ca.pool)
		s.wantDelivery("127.0.0.1")
	})
}

// An expired or untrusted certificate is refused, also on a keep-alive connection.
func TestKeptConnectionEndsWithItsTrust(t *testing.T) {
	for name, end := range map[string]func(*site){
		"not a trusted authority": func(s *site) { s.tr.SetRootCAs(newAuthority(s).pool) },
		"expired on": func(s *site) {
			s.ahead.Store(int64(2 * time.Hour))
			c := s.tr.pool.get(destination{host: "127.0.0.1", port: s.addr.Port(), tls: true})
			c.trust.valid.until -= 2 * 3600 // attempts do not read the site's clock
			s.tr.pool.put(c, time.Now())
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, newAuthority(t), &tls.Config{})
			s.wantDelivery("127.0.0.1")
			s.wantDelivery("127.0.0.1")
			end(s)
			s.wantRefusal("127.0.0.1", name)
		})
	}
}

func TestKeyExchangeIsPostQuantum(t *testing.T) {
	ca := newAuthority(t)
	s := newSite(t, ca, &tls.Config{CurvePreferences: []tls.CurveID{tls.X25519MLKEM768}}, "Connection: close")
	s.warm()
}
