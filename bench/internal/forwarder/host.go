package forwarder

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"github.com/harepost/harepost/internal/tcp"
)

// A host is an HTTPS receiver, with its idle connections and all that makes a new one cheaper.
type host struct {
	name, port string
	idle       []*conn // the newest is last; guarded by connPool.mu

	address  atomic.Pointer[address]
	session  atomic.Pointer[tls.ClientSessionState]
	verified atomic.Pointer[[sha256.Size]byte] // the hash of a certificate that was verified for name

	usesMLKEM atomic.Bool // in its last handshake
}

// An address is the result of a lookup.
type address struct {
	ip      string
	expires time.Time
}

// Get implements tls.ClientSessionCache.
func (h *host) Get(string) (*tls.ClientSessionState, bool) {
	s := h.session.Load()
	return s, s != nil
}

// Put implements tls.ClientSessionCache.
func (h *host) Put(_ string, s *tls.ClientSessionState) { h.session.Store(s) }

// dial connects to h and makes the handshake.
func (h *host) dial(resolver string, roots *x509.CertPool, now time.Time) (*conn, error) {
	ip, err := h.resolve(resolver, now)
	if err != nil {
		return nil, err
	}
	dialer := net.Dialer{Timeout: dialWait, KeepAlive: -1}
	raw, err := dialer.Dial("tcp", net.JoinHostPort(ip, h.port))
	if err != nil {
		return nil, err
	}
	socket, err := tcp.New(raw.(*net.TCPConn))
	if err != nil {
		return nil, errors.Join(err, raw.Close())
	}
	config := &tls.Config{
		ServerName: h.name, NextProtos: []string{"http/1.1"}, ClientSessionCache: h,
		InsecureSkipVerify: true, // verify takes its place
		VerifyConnection:   func(s tls.ConnectionState) error { return h.verify(s.PeerCertificates, roots) },

		DynamicRecordSizingDisabled: true, // one write for a request
	}
	if h.usesMLKEM.Load() { // as in the server, this offer saves a P-384 key
		config.CurvePreferences = []tls.CurveID{tls.X25519MLKEM768, tls.CurveP384}
	}
	c := &conn{host: h, socket: socket, tls: tls.Client(socket, config)}
	if err := errors.Join(socket.SetDeadline(time.Now().Add(attemptWait)), c.tls.Handshake()); err != nil {
		c.close()
		return nil, err
	}
	h.usesMLKEM.Store(c.tls.ConnectionState().CurveID == tls.X25519MLKEM768)
	return c, nil
}

// verify checks a chain as crypto/tls does, but only once for each certificate of h. The signatures
// cost more than the rest of a handshake, and the server does not repeat them either.
func (h *host) verify(chain []*x509.Certificate, roots *x509.CertPool) error {
	sum := sha256.Sum256(chain[0].Raw)
	if known := h.verified.Load(); known != nil && *known == sum {
		return nil
	}
	options := x509.VerifyOptions{Roots: roots, DNSName: h.name, Intermediates: x509.NewCertPool()}
	for _, issuer := range chain[1:] {
		options.Intermediates.AddCert(issuer)
	}
	_, err := chain[0].Verify(options)
	if err == nil {
		h.verified.Store(new(sum))
	}
	return err
}

// resolve returns the address of h. It asks for the A record of a name, and keeps it for its TTL.
func (h *host) resolve(resolver string, now time.Time) (ip string, err error) {
	if a := h.address.Load(); a != nil && now.Before(a.expires) {
		return a.ip, nil
	}
	if net.ParseIP(h.name) != nil {
		return h.name, nil
	}
	reply, err := dns.Exchange(new(dns.Msg).SetQuestion(dns.Fqdn(h.name), dns.TypeA), resolver)
	if err != nil {
		return "", fmt.Errorf("look up %s: %w", h.name, err)
	}
	for _, record := range reply.Answer {
		if a, ok := record.(*dns.A); ok {
			ip = a.A.String()
			h.address.Store(&address{ip, now.Add(time.Duration(a.Hdr.Ttl) * time.Second)})
			return ip, nil
		}
	}
	return "", fmt.Errorf("look up %s: no address", h.name)
}
