package peernet

import (
	"crypto/tls"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/internal/tcp"
)

// A peerConn is a connection to another node after its handshake.
type peerConn struct {
	net.Conn // the socket, or tls
	socket   *socket
	tls      *tls.Conn // nil without TLS
	peer     string    // the node id in the peer's certificate; empty without TLS

	layer    *StreamLayer
	idle     time.Duration // timeout of each read; 0 means none
	accepted bool          // inbound; set before the connection is shared
	closed   atomic.Bool
}

func newPeerConn(l *StreamLayer, c *net.TCPConn) (*peerConn, error) {
	read, err := tcp.New(c)
	if err != nil {
		return nil, err
	}
	s := &socket{Conn: read}
	s.receive = func(fd uintptr) { s.n, s.errno = tcp.ReceiveNow(fd, s.into, s.peek) }
	return &peerConn{Conn: s, socket: s, layer: l}, nil
}

// secure performs the TLS handshake of c, which wraps p's socket.
func (p *peerConn) secure(c *tls.Conn) error {
	if err := c.Handshake(); err != nil {
		return err
	}
	id, err := nodeIDOf(c.ConnectionState().PeerCertificates)
	if err != nil {
		return err
	}
	p.Conn, p.tls, p.peer = c, c, id
	return nil
}

// Read implements net.Conn with the idle timeout.
func (p *peerConn) Read(b []byte) (int, error) {
	if p.idle > 0 {
		if err := p.SetReadDeadline(time.Now().Add(p.idle)); err != nil {
			return 0, err
		}
	}
	return p.Conn.Read(b)
}

// PeerID returns the node id in the peer's certificate, or "" without TLS.
func (p *peerConn) PeerID() string { return p.peer }

// PeerID returns the node id in the certificate of c's peer. It returns "" without TLS, or if c
// does not come from a StreamLayer.
func PeerID(c net.Conn) string {
	if p, ok := c.(interface{ PeerID() string }); ok {
		return p.PeerID()
	}
	return ""
}

// Close closes the connection within closeTimeout. With TLS it tries to send a close alert, so that
// the peer can distinguish a close from a failure. It may be called more than once.
func (p *peerConn) Close() error {
	if !p.closed.CompareAndSwap(false, true) {
		return nil
	}
	p.socket.closing.Store(true)
	err := p.Conn.Close()
	p.layer.forget(p)
	if p.tls != nil {
		// crypto/tls returns an error if the alert was not sent, but the connection is closed
		// anyway.
		return nil
	}
	return err
}

// reusable reports whether an idle connection is open and has no unread data. Any data is a fault,
// since servers send no session tickets. A non-blocking read also checks crypto/tls's buffer.
func (p *peerConn) reusable() bool {
	if !p.socket.quiet() {
		return false
	}
	if p.tls == nil {
		return true
	}
	p.socket.noWait = true
	var b [1]byte
	_, err := p.tls.Read(b[:])
	p.socket.noWait = false
	return errors.Is(err, tcp.ErrWouldBlock)
}

// closeTimeout bounds Close when the send buffer is full. crypto/tls would wait for 5 s.
const closeTimeout = 100 * time.Millisecond

// A socket is a TCP connection that supports non-blocking reads and counts the bytes sent.
type socket struct {
	*tcp.Conn
	closing atomic.Bool  // caps write deadlines at closeTimeout
	sent    atomic.Int64 // bytes handed to the kernel
	noWait  bool         // makes Read return tcp.ErrWouldBlock instead of waiting; owned by the reader
	peeked  []byte       // the byte from peekByte, for the next Read; owned by the reader

	// The arguments and results of receive. They belong to the reader.
	receive func(fd uintptr)
	into    []byte
	peek    bool
	n       int
	errno   error
}

// peekByte waits for the first byte without consuming it.
func (s *socket) peekByte() (byte, error) {
	b := make([]byte, 1)
	if _, err := s.Conn.Read(b); err != nil {
		return 0, err
	}
	s.peeked = b
	return b[0], nil
}

// Read implements net.Conn. It does not block if noWait is set.
func (s *socket) Read(b []byte) (int, error) {
	if len(s.peeked) > 0 {
		n := copy(b, s.peeked)
		s.peeked = s.peeked[n:]
		return n, nil
	}
	if s.noWait && len(b) > 0 {
		return s.readNow(b, false)
	}
	return s.Conn.Read(b)
}

// Write implements net.Conn.
func (s *socket) Write(b []byte) (int, error) {
	n, err := s.Conn.Write(b)
	s.sent.Add(int64(n))
	return n, err
}

// SetWriteDeadline implements net.Conn. During Close it shortens the deadline that tls.Conn sets.
func (s *socket) SetWriteDeadline(t time.Time) error {
	if soon := time.Now().Add(closeTimeout); s.closing.Load() && (t.IsZero() || t.After(soon)) {
		t = soon
	}
	return s.Conn.SetWriteDeadline(t)
}

// quiet reports whether a read would block.
func (s *socket) quiet() bool {
	var b [1]byte
	_, err := s.readNow(b[:], true)
	return err == tcp.ErrWouldBlock
}

func (s *socket) readNow(b []byte, peek bool) (int, error) {
	s.into, s.peek, s.n, s.errno = b, peek, 0, nil
	err := s.Control(s.receive)
	s.into = nil
	if err != nil {
		return 0, err
	}
	return s.n, s.errno
}
