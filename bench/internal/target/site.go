package target

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// A Site describes how an HTTPS host treats connections. Unlike a behaviour, it applies before
// there is a request.
type Site struct {
	Chain Chain
	// Idle is how long a connection stays open without a request. 0 means forever.
	Idle time.Duration
	// Announces adds a Keep-Alive header with Idle to responses.
	Announces bool
	// Forgets disables the resumption of TLS sessions.
	Forgets bool
	// Classical leaves out the key exchanges with ML-KEM, as OpenSSL 3.0 does.
	Classical bool
}

// A site is a Site that is ready to serve.
type site struct {
	idle      time.Duration
	keepAlive string // the header's value; empty: none
	issuer    *issuer
	tls       *tls.Config
}

// sites serves TLS for a receiver's destinations, each with a certificate of its own.
type sites struct {
	ca           []byte // PEM
	seed         uint64
	kinds        []site
	host         func(lane int) string             // returns a destination's name or address
	certificates []atomic.Pointer[tls.Certificate] // by destination; nil until it is needed
}

func newSites(o Options, host func(lane int) string) (*sites, error) {
	kinds := o.Sites
	var chains []Chain
	for _, k := range kinds {
		chains = append(chains, k.Chain)
	}
	if len(kinds) == 0 {
		kinds = []Site{{Chain: chainShort}}
	}
	var a *authority
	var err error
	if o.Authority != "" {
		a, err = readAuthority(o.Authority)
	} else {
		a, err = newAuthority(chains)
	}
	if err != nil {
		return nil, err
	}
	s := &sites{ca: a.pem(), seed: o.Seed, host: host}
	s.certificates = make([]atomic.Pointer[tls.Certificate], (o.Targets+o.TLSTargets)*o.Hosts)
	issuers := make(map[Chain]*issuer)
	for _, k := range kinds {
		if issuers[k.Chain] == nil {
			if issuers[k.Chain], err = a.issuer(k.Chain); err != nil {
				return nil, err
			}
		}
		s.kinds = append(s.kinds, s.newSite(k, issuers[k.Chain]))
	}
	return s, nil
}

func (s *sites) newSite(k Site, i *issuer) site {
	ready := site{idle: k.Idle, issuer: i, tls: &tls.Config{
		NextProtos: []string{"http/1.1"}, SessionTicketsDisabled: k.Forgets,
		GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
			return s.certificate(endpointConnOf(hello.Conn).lane)
		},
	}}
	if k.Classical {
		ready.tls.CurvePreferences = []tls.CurveID{tls.X25519, tls.CurveP256, tls.CurveP384, tls.CurveP521}
	}
	if k.Announces {
		ready.keepAlive = fmt.Sprintf("timeout=%d", k.Idle/time.Second)
	}
	return ready
}

// of returns the kind of a destination, which depends only on the seed.
func (s *sites) of(lane int) *site {
	return &s.kinds[mix(mix(s.seed)+uint64(lane))%uint64(len(s.kinds))]
}

// certificate returns the certificate of a destination, which never changes.
func (s *sites) certificate(lane int) (*tls.Certificate, error) {
	known := &s.certificates[lane]
	if known.Load() == nil {
		c, err := s.of(lane).issuer.issue(s.host(lane))
		if err != nil {
			return nil, fmt.Errorf("create a certificate for %s: %w", s.host(lane), err)
		}
		known.CompareAndSwap(nil, c)
	}
	return known.Load(), nil
}

// issueAll signs all certificates in advance, so that signing is no part of a measurement.
func (s *sites) issueAll() error {
	errs := make([]error, runtime.GOMAXPROCS(0))
	var running sync.WaitGroup
	for worker := range errs {
		running.Go(func() {
			for lane := worker; lane < len(s.certificates) && errs[worker] == nil; lane += len(errs) {
				_, errs[worker] = s.certificate(lane)
			}
		})
	}
	running.Wait()
	return errors.Join(errs...)
}

// A siteListener starts TLS on the connections of an endpoint.
type siteListener struct {
	*endpoint
	sites *sites
}

// Accept implements net.Listener.
func (l siteListener) Accept() (net.Conn, error) {
	c, err := l.endpoint.Accept()
	if err != nil {
		return nil, err
	}
	conn := endpointConnOf(c)
	kind := l.sites.of(conn.lane)
	conn.idle, conn.keepAlive = kind.idle, kind.keepAlive
	return tls.Server(conn, kind.tls), nil
}
