package transport

import (
	"crypto/tls"
	"slices"
	"strings"
)

// The first handshake with a host offers only current TLS, so a server that prefers an outdated
// cipher suite gets a good one. If the server refuses it, a second handshake adds the outdated
// versions and suites. Without Options.LegacyTLS it ends as soon as the server has chosen one of
// them, and only serves to name the cause. It also leaves out the post-quantum key share, whose
// size some servers and firewalls cannot handle.
//
// Some firewalls drop a ClientHello of two packets, and reset nothing. So a long hello gets only half
// of the time for the first byte of its response, which is one of at least two round trips. A short
// hello follows. If that works, it is remembered, because each new connection would wait as long.

// quirks are the ways in which handshakes with a host differ from the usual one.
type quirks uint8

const (
	legacyTLS    quirks = 1 << iota // offer outdated TLS too
	onlyTLS12                       // see noPostHandshakeAuth
	renegotiates                    // resume no session
	shortHello                      // offer no post-quantum key share and no session ticket

	quirkKinds = iota // that a protocolSet remembers

	expectsMLKEM    quirks = 1 << quirkKinds   // see postquantum.go
	doubtsLongHello        = expectsMLKEM << 1 // keep half of the time for a short hello; see dialer.open
)

// sendsLongHello reports whether the ClientHello has the post-quantum key share.
func (q quirks) sendsLongHello() bool { return q&(legacyTLS|onlyTLS12|shortHello) == 0 }

// apply changes the configuration of a handshake.
func (q quirks) apply(config *tls.Config) {
	if q&(renegotiates|shortHello) != 0 {
		config.ClientSessionCache = nil
	}
	if q&expectsMLKEM != 0 {
		config.CurvePreferences = postQuantumOffer
	}
	if q&legacyTLS != 0 {
		config.MinVersion, config.CipherSuites = tls.VersionTLS10, legacySuites
	}
	if q&(legacyTLS|shortHello) != 0 {
		config.CurvePreferences = []tls.CurveID{tls.X25519, tls.CurveP256, tls.CurveP384, tls.CurveP521}
	}
	if q&onlyTLS12 != 0 {
		config.MaxVersion = tls.VersionTLS12
	}
}

// legacySuites are all suites of crypto/tls, except the ones with RC4, which RFC 7465 prohibits.
var legacySuites = func() (ids []uint16) {
	for _, suite := range slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites()) {
		if !strings.Contains(suite.Name, "_RC4_") {
			ids = append(ids, suite.ID)
		}
	}
	return ids
}()

// outdated names what is outdated about a server's choice; "" if nothing is.
func outdated(version, suite uint16) string {
	name := tls.CipherSuiteName(suite)
	switch {
	case version < tls.VersionTLS12:
		return tls.VersionName(version)
	case !slices.ContainsFunc(tls.InsecureCipherSuites(), func(s *tls.CipherSuite) bool { return s.ID == suite }):
		return ""
	case strings.HasPrefix(name, "TLS_RSA_"):
		return "RSA key exchange (" + name + ")"
	case strings.HasSuffix(name, "_CBC_SHA256"):
		return "CBC with SHA-2 (" + name + ")"
	}
	return name
}

// verifyCurrent is verify for a handshake that offers outdated TLS, but must not use it.
func (t *serverTrust) verifyCurrent(state tls.ConnectionState) error {
	if what := outdated(state.Version, state.CipherSuite); what != "" {
		return certificateFault("the target needs %s, which is outdated: have it updated, or start the server with --egress-legacy-tls", what)
	}
	return t.verify(state)
}

// refusesOffer reports whether a handshake that ended in err might succeed with legacyTLS. IIS and
// some load balancers refuse by closing the connection.
func (c *conn) refusesOffer(err error) bool {
	if c.trust.leaf != nil || refusesHTTP1(err) {
		return false
	}
	return remoteAlert(err) != nil || closedByPeer(err) && c.socket.received.Load() == 0 ||
		strings.Contains(err.Error(), "server selected unsupported protocol version")
}
