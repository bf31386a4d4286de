package transport

// The memory of an idle connection, see TestIdleConnectionsStayWithinTheirEstimate.
const (
	plainConnBytes = 2 << 10
	tlsConnBytes   = 8 << 10 // without certificates and buffers

	// A certificate takes a multiple of its size, parsed and in the handshake's buffer. crypto/tls
	// shares equal ones between connections, which saves the former for issuers.
	leafFactor, issuerFactor = 7, 3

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

// measure updates c.bytes after an attempt. crypto/tls grows its buffer to fit the largest record
// and never frees it, so one large response makes a connection larger for good.
func (c *conn) measure() {
	if c.bytes = plainConnBytes; c.tls == nil {
		return
	}
	if c.certificates == 0 {
		factor := leafFactor
		for _, cert := range c.tls.ConnectionState().PeerCertificates {
			c.certificates += factor * len(cert.Raw)
			factor = issuerFactor
		}
	}
	c.bytes = tlsConnBytes + c.certificates
	if c.http2 != nil {
		c.measured = c.socket.received.Load()
		c.bytes += http2ConnBytes + int(min(2*c.measured, maxHTTP2GrowthBytes))
	} else {
		c.bytes += c.socket.largestRead * 3 / 2 // Read sees only the free part
	}
}
