package transport

import (
	"crypto/fips140"
	"crypto/tls"
)

// The memory of an idle connection, see TestIdleConnectionsStayWithinTheirEstimate.
const (
	plainConnBytes = 2 << 10
	tlsConnBytes   = 8 << 10 // without certificates and buffers

	// A certificate takes a multiple of its size, parsed and in the handshake's buffer. crypto/tls
	// shares equal ones between connections, which saves the former for issuers.
	parsedFactor, bufferedFactor = 7, 2

	// An HTTP/2 connection also has net/http's goroutine and buffers, which grow with its use.
	http2ConnBytes      = 48 << 10
	maxHTTP2GrowthBytes = 128 << 10

	// maxIdleReceivedBytes is how much may arrive on an idle HTTP/2 connection.
	maxIdleReceivedBytes = 4 << 10
)

// A footprint estimates the memory that a connection holds.
type footprint struct {
	bytes        int
	certificates int
	measured     int64 // bytes received until the last measure of an HTTP/2 connection
}

// releaseLeaf frees the server's certificate after the handshake, and weighs what is left of its chain.
//
// A parsed certificate is a third of an idle connection's memory, and full of pointers. With TLS
// 1.3, crypto/tls only copies it into sessions, from which cutCertificates removes it. It has no call
// to drop it, but ConnectionState returns its own slice. That is against its documentation:
// TestConnectionReleasesItsLeaf fails if it changes. Earlier versions need it for a renegotiation.
func (c *conn) releaseLeaf(state *tls.ConnectionState) {
	sent := state.PeerCertificates
	for _, cert := range sent {
		c.certificates += bufferedFactor * len(cert.Raw)
	}
	if stub := placeholder(); stub != nil && state.Version >= tls.VersionTLS13 && !fips140.Enabled() {
		sent[0], c.trust.leaf = stub, stub
	} else {
		c.certificates += (parsedFactor - bufferedFactor) * len(sent[0].Raw)
	}
}

// measure updates c.bytes after an attempt. crypto/tls grows its buffer to fit the largest record
// and never frees it, so one large response makes a connection larger for good.
func (c *conn) measure() {
	c.bytes = plainConnBytes
	if c.tls == nil {
		return
	}
	c.bytes = tlsConnBytes + c.certificates
	if c.http2 != nil {
		c.measured = c.socket.received.Load()
		c.bytes += http2ConnBytes + int(min(2*c.measured, maxHTTP2GrowthBytes))
	} else {
		c.bytes += c.socket.largestRead * 3 / 2 // Read sees only the free part
	}
}
