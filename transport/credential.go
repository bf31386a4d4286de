package transport

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"strings"
	"sync/atomic"
	"time"
)

// A TLSCredential is a client certificate, the roots for a receiver, or both. Requests with different
// credentials share no connection, TLS session or verified chain: a server that resumes a session
// assumes the certificate of the session's first client.
type TLSCredential struct {
	number      uint64 // unique in the process, and never 0
	certificate *tls.Certificate
	roots       *x509.CertPool
}

var credentials atomic.Uint64

// NewTLSCredential returns a credential. certificate may be nil, and nil roots stand for
// Options.RootCAs. Keep the result, because connections are reused only for the same one.
func NewTLSCredential(certificate *tls.Certificate, roots *x509.CertPool) *TLSCredential {
	return &TLSCredential{credentials.Add(1), certificate, roots}
}

// id returns the part of every key that keeps credentials apart. c may be nil.
func (c *TLSCredential) id() uint64 {
	if c == nil {
		return 0
	}
	return c.number
}

func appendCredential(dst []byte, c *TLSCredential) []byte {
	return binary.BigEndian.AppendUint64(dst, c.id())
}

// with returns the identity for a credential, which shares the budgets of id's caches.
func (id *identity) with(c *TLSCredential) *identity {
	if c == nil {
		return id
	}
	own := *id
	own.credential = c
	if c.roots != nil {
		own.roots = c.roots
	}
	return &own
}

// clientCertificate is the GetClientCertificate of crypto/tls. It ignores the authorities that the
// server lists, because many servers list too few.
func (t *serverTrust) clientCertificate(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
	t.certificateRequested = true
	if c := t.identity.credential; c != nil && c.certificate != nil {
		return c.certificate, nil
	}
	return new(tls.Certificate), nil
}

// certificateRefusal returns the fault for a server that has asked for a client certificate, and has
// then ended the session with err.
func (t *serverTrust) certificateRefusal(err error) *fault {
	c := t.identity.credential
	if c == nil || c.certificate == nil {
		return faultClientCertificate
	}
	const refused = "the target refused the client certificate"
	if leaf, now := c.certificate.Leaf, t.identity.now(); leaf != nil && (now.After(leaf.NotAfter) || now.Before(leaf.NotBefore)) {
		return certificateFault("%s, which %s", refused, validity(leaf, now))
	}
	if alert := remoteAlert(err); alert != nil {
		return certificateFault("%s: %s", refused, strings.TrimPrefix(alert.Error(), "tls: "))
	}
	return certificateFault(refused)
}

// certificateHint explains an HTTP error of a server that has asked for a client certificate.
func (t *serverTrust) certificateHint(now time.Time) string {
	switch c := t.identity.credential; {
	case c == nil || c.certificate == nil:
		return "; the target asked for a client certificate, and Harepost has none"
	case c.certificate.Leaf != nil && now.After(c.certificate.Leaf.NotAfter):
		return "; the client certificate " + validity(c.certificate.Leaf, now)
	}
	return "" // the status may have any cause
}
