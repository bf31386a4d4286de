package transport

import (
	"bytes"
	"crypto/tls"
	"net/http"
	"time"
)

// Up to TLS 1.2, a server asks for a client certificate for some of its paths by a second handshake
// after the request. crypto/tls makes that handshake inside Read. It verifies no chain in it, but
// requires the same certificate as before, so the connection's serverTrust still applies.

// maxRenegotiations bounds the handshakes between a request and its response head. There are none
// at other times, or with HTTP/2.
const maxRenegotiations = 2

// recordHandshake is the type of the TLS records of a handshake. TLS 1.3 hides it after the first.
const recordHandshake = 22

// allowRenegotiation is called before a request is written.
func (c *conn) allowRenegotiation(deadline time.Time) {
	if c.steps != nil {
		c.steps.renegotiations, c.steps.deadline = maxRenegotiations, deadline
	}
}

// endRenegotiation is called after the response head, and returns the time spent waiting for the CPU.
func (c *conn) endRenegotiation() (waited time.Duration) {
	if c.steps == nil {
		return 0
	}
	c.steps.renegotiations = 0
	if waited = c.steps.end(); waited > 0 {
		c.deadline = time.Time{} // the steps have moved it
	}
	return waited
}

// beginRenegotiation decides whether the ClientHello of a renegotiation may be sent.
func (s *steppedSocket) beginRenegotiation() error {
	if s.renegotiations == 0 {
		return faultRenegotiations
	}
	s.renegotiations--
	s.trust.renegotiated = true
	s.trust.forgetSession()
	s.cpu, s.more = s.queue.user(s.trust.tenant), false
	return nil
}

// explainReadFault refines the fault of reading a response head, whose error was err.
func (t *serverTrust) explainReadFault(f *fault, err error) *fault {
	switch {
	case f == faultTLSAlert && t.requiresCertificate(err):
		return t.certificateRefusal(err)
	case f == faultCertificateChanged && t.resumed:
		// The session has no certificate to compare, see cutCertificates. Giving up before the
		// ClientHello would be quicker, but Apache then processes the request.
		return faultRenegotiatesResumed
	}
	return f
}

// noPostHandshakeAuth is in the 403 with which Apache responds where it would renegotiate, if the
// connection has TLS 1.3. crypto/tls lacks that version's replacement for renegotiation.
const noPostHandshakeAuth = "Cannot perform Post-Handshake Authentication"

// noteCertificateRequests remembers what an exchange on the TLS connection c has shown about its
// server, and explains a refusal. It reports whether the request needs a connection with TLS 1.2.
func (d *dialer) noteCertificateRequests(c *conn, res *Result) (needsTLS12 bool) {
	if c.trust.renegotiated {
		c.trust.renegotiated = false
		d.protocols.addQuirks(c.dest, renegotiates, time.Now())
	}
	const nginxNoCertificate = 496
	if res.Status != http.StatusBadRequest && res.Status != http.StatusForbidden && res.Status != nginxNoCertificate {
		return false
	}
	needsTLS12 = c.trust.version == tls.VersionTLS13 && bytes.Contains(res.Body, []byte(noPostHandshakeAuth))
	if needsTLS12 {
		d.protocols.addQuirks(c.dest, onlyTLS12|renegotiates, time.Now())
	}
	if needsTLS12 || c.trust.certificateRequested {
		res.Detail += c.trust.certificateHint(time.Now())
		c.trust.forgetSession() // a resumed session would hide the cause
	}
	return needsTLS12
}
