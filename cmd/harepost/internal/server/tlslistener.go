package server

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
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
		c.HandshakeContext(ctx) // Read and Write return its error again
	})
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
