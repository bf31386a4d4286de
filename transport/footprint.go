package transport

import (
	"bytes"
	"crypto/tls"
	"reflect"
	"unsafe"
)

// The memory of an idle connection, see TestIdleConnectionsStayWithinTheirEstimate.
const (
	plainConnBytes = 2 << 10
	tlsConnBytes   = 8 << 10 // without certificates and buffers

	// A parsed certificate takes a multiple of its size. crypto/tls shares equal ones between
	// connections, which saves most of that for issuers.
	leafFactor, issuerFactor = 6, 2

	// An HTTP/2 connection also has net/http's goroutine and buffers, which grow with its use.
	http2ConnBytes      = 48 << 10
	maxHTTP2GrowthBytes = 128 << 10

	// maxIdleReceivedBytes is how much may arrive on an idle HTTP/2 connection.
	maxIdleReceivedBytes = 4 << 10

	// smallBufferBytes is the largest buffer that shrink leaves. It fits most responses.
	smallBufferBytes = 2 << 10
)

// A footprint estimates the memory that a connection holds.
type footprint struct {
	bytes          int
	certificates int
	measured       int64 // bytes received until the last measure of an HTTP/2 connection
}

// measure updates c.bytes after an attempt.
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
	} else if records, handshake, _, ok := buffersOf(c.tls); ok {
		c.bytes += records.Cap() + handshake.Cap()
	}
}

// shrink frees the large, empty buffers of an HTTP/1.1 connection over TLS.
func (c *conn) shrink() {
	records, handshake, plaintext, ok := buffersOf(c.tls)
	if !ok {
		return
	}
	if handshake.Len() == 0 {
		*handshake = bytes.Buffer{}
	}
	if records.Cap() > smallBufferBytes && records.Len() == 0 && plaintext.Len() == 0 {
		*records, *plaintext = bytes.Buffer{}, bytes.Reader{} // plaintext points into records
	}
}

// buffersOf returns the private read buffers of c, which must not be in use.
//
// crypto/tls grows them to fit the certificates and the largest record, and has no way to free
// them. That is a third of an idle connection's memory, and three quarters after a large response. If a
// release of Go changes the fields, ok is false, and TestShrinkFreesTLSBuffers fails.
func buffersOf(c *tls.Conn) (records, handshake *bytes.Buffer, plaintext *bytes.Reader, ok bool) {
	if recordsOffset < 0 || handshakeOffset < 0 || plaintextOffset < 0 {
		return nil, nil, nil, false
	}
	at := func(offset int) unsafe.Pointer { return unsafe.Add(unsafe.Pointer(c), offset) }
	return (*bytes.Buffer)(at(recordsOffset)), (*bytes.Buffer)(at(handshakeOffset)), (*bytes.Reader)(at(plaintextOffset)), true
}

var (
	recordsOffset   = tlsFieldOffset[bytes.Buffer]("rawInput")
	handshakeOffset = tlsFieldOffset[bytes.Buffer]("hand")
	plaintextOffset = tlsFieldOffset[bytes.Reader]("input")
)

// tlsFieldOffset returns the offset of a field of tls.Conn, or -1 if it has none of that type.
func tlsFieldOffset[T any](name string) int {
	field, ok := reflect.TypeFor[tls.Conn]().FieldByName(name)
	if !ok || len(field.Index) != 1 || field.Type != reflect.TypeFor[T]() {
		return -1
	}
	return int(field.Offset)
}
