package server

import (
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
	return &tlsConn{Conn: tls.Server(nc, l.config)}, nil
}

// A tlsConn is a tls.Conn with a handshake timeout.
type tlsConn struct {
	*tls.Conn
	once sync.Once
}

func (c *tlsConn) handshake() {
	c.once.Do(func() {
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
		head = "HTTP/1.1 400 Bad Request\r\nContent-Type: application/json\r\nContent-Length: %d\r\nConnection: close\r\n\r\n%s"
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
