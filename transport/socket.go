package transport

import (
	"net"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/internal/tcp"
)

// A readMode selects how a socket serves the TLS layer's reads.
type readMode uint8

const (
	readWaiting readMode = iota
	readArrived          // return tcp.ErrWouldBlock instead of waiting
	readNothing          // always return tcp.ErrWouldBlock, which leaves TLS with its own buffers
)

// socket is a TCP connection that can also be read without waiting.
type socket struct {
	*tcp.Conn
	records  recordCounter // over TLS: the position in the record stream
	isTLS    bool
	mode     readMode     // of Read, over TLS
	sent     int          // bytes written
	received atomic.Int64 // bytes read, over TLS

	largestRead int // the largest buffer that crypto/tls has passed to Read

	// The arguments and results of receive, in fields so that a call
	// allocates nothing.
	receive  func(fd uintptr)
	buf      []byte
	peekOnly bool
	n        int
	err      error
	one      [1]byte
}

func newSocket(c *net.TCPConn, isTLS bool) (*socket, error) {
	read, err := tcp.New(c)
	if err != nil {
		return nil, err
	}
	s := &socket{Conn: read, isTLS: isTLS}
	s.receive = func(fd uintptr) { s.n, s.err = tcp.ReceiveNow(fd, s.buf, s.peekOnly) }
	return s, nil
}

// Read implements net.Conn, except that it follows s.mode over TLS.
func (s *socket) Read(p []byte) (int, error) {
	if !s.isTLS {
		return s.Conn.Read(p)
	}
	var n int
	var err error
	switch {
	case s.mode == readWaiting || len(p) == 0:
		n, err = s.Conn.Read(p)
	case s.mode == readArrived:
		n, err = s.now(p, false)
	default:
		err = tcp.ErrWouldBlock
	}
	s.records.add(p[:n])
	s.largestRead = max(s.largestRead, len(p))
	s.received.Add(int64(n))
	return n, err
}

// Write implements net.Conn.
func (s *socket) Write(p []byte) (int, error) {
	n, err := s.Conn.Write(p)
	s.sent += n
	return n, err
}

// writeBoth writes head and body in one vectored write.
func (s *socket) writeBoth(bufs *net.Buffers) error {
	s.Flush()
	n, err := bufs.WriteTo(s.TCPConn)
	s.sent += int(n)
	return err
}

// peek checks for a pending byte without consuming it or blocking.
func (s *socket) peek() (int, error) { return s.now(s.one[:], true) }

func (s *socket) now(p []byte, peek bool) (int, error) {
	s.buf, s.peekOnly, s.n, s.err = p, peek, 0, nil
	err := s.Control(s.receive)
	s.buf = nil
	if err != nil {
		return 0, err
	}
	return s.n, s.err
}

// roundTrip returns the kernel's shortest round trip of the connection.
func (s *socket) roundTrip() (d time.Duration) {
	if err := s.Control(func(fd uintptr) { d = minRoundTrip(fd) }); err != nil {
		return 0
	}
	return d
}

// unacknowledged returns the number of written bytes that the peer has not acknowledged.
func (s *socket) unacknowledged() (bytes int) {
	if err := s.Control(func(fd uintptr) { bytes = unacknowledged(fd) }); err != nil {
		return 0
	}
	return bytes
}

// acks returns the state of the peer's acknowledgements, and false if the kernel cannot tell.
func (s *socket) acks() (state ackState, ok bool) {
	err := s.Control(func(fd uintptr) { state, ok = acks(fd) })
	return state, ok && err == nil
}

// probeWhileIdle turns on TCP keep-alive, on systems where an ackWatch cannot work. The probes keep
// a firewall from forgetting the connection, or else end it before most requests could meet it.
func (s *socket) probeWhileIdle() {
	if !seesAcks {
		s.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: 2 * time.Second, Count: 4})
	}
}

// recordCounter tracks record boundaries in a TLS stream. A record is a type, a version and a
// 16-bit length, followed by that many bytes (RFC 8446 section 5.1).
type recordCounter struct {
	header [5]byte
	have   int // bytes of header seen
	left   int // bytes of the record's body to come
}

func (r *recordCounter) add(p []byte) {
	for len(p) > 0 {
		if r.left > 0 {
			n := min(r.left, len(p))
			r.left -= n
			p = p[n:]
			continue
		}
		n := copy(r.header[r.have:], p)
		r.have += n
		p = p[n:]
		if r.have == len(r.header) {
			r.left = int(r.header[3])<<8 | int(r.header[4])
			r.have = 0
		}
	}
}

func (r *recordCounter) whole() bool { return r.have == 0 && r.left == 0 }
