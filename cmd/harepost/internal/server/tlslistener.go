package server

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"
)

// A tlsListener defers each handshake to the connection's first read or write. A slow client
// therefore does not block Accept, and already counts towards the connection limit.
type tlsListener struct {
	net.Listener
	config *tls.Config
}

// Accept waits for a connection.
func (l *tlsListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return newTLSConn(nc, l.config), nil
}

// A tlsConn is a tls.Conn with a handshake timeout. That counts from the first byte, because a load
// balancer may open the connection long before.
type tlsConn struct {
	*tls.Conn
	socket peekedConn
	once   sync.Once
}

// A peekedConn can wait for a byte without consuming it.
type peekedConn struct {
	net.Conn
	in *bufio.Reader
}

// Read implements net.Conn. Reads that exceed the small buffer bypass it.
func (c peekedConn) Read(p []byte) (int, error) { return c.in.Read(p) }

func newTLSConn(nc net.Conn, config *tls.Config) *tlsConn {
	socket := peekedConn{nc, bufio.NewReaderSize(nc, 1)}
	return &tlsConn{Conn: tls.Server(socket, config), socket: socket}
}

// NetConn returns the socket.
func (c *tlsConn) NetConn() net.Conn { return c.socket.Conn }

func (c *tlsConn) handshake() {
	c.once.Do(func() {
		_, _ = c.socket.in.Peek(1) // the handshake meets an error again
		ctx, cancel := context.WithTimeout(context.Background(), handshakeTimeout)
		defer cancel()
		err := c.HandshakeContext(ctx) // Read and Write return it again
		if notTLS, ok := errors.AsType[tls.RecordHeaderError](err); ok && notTLS.Conn != nil {
			refusePlainText(notTLS.Conn)
		}
	})
}

// refusePlainText responds to a client that has not begun with a handshake. It ignores errors, because
// the connection is closed next.
func refusePlainText(conn net.Conn) {
	const (
		head = "HTTP/1.1 400 Bad Request\r\nContent-Type: application/json\r\nContent-Length: %d\r\nConnection: close\r\n" +
			"X-Request-Id: plain-text\r\n\r\n%s" // by which clients recognize the API
		body = `{"error":"malformed HTTP request","detail":"this port serves TLS, and the request did not begin with a handshake: use https://, without the PROXY protocol"}` + "\n"
	)
	_ = conn.SetDeadline(time.Now().Add(time.Second))
	_, _ = fmt.Fprintf(conn, head, len(body), body)
	_, _ = io.CopyN(io.Discard, conn, 1<<20) // unread bytes would cause a reset, which can destroy the response
}

// Read completes the handshake if necessary, then reads.
func (c *tlsConn) Read(p []byte) (int, error) {
	c.handshake()
	return c.Conn.Read(p)
}

// Write completes the handshake if necessary, then writes.
func (c *tlsConn) Write(p []byte) (int, error) {
	c.handshake()
	return c.Conn.Write(p)
}
