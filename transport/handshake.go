package transport

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/internal/tcp"
)

// A handshaker makes the TLS handshakes of all dialers. Trust in a host does not depend on the guard
// that its address passed, so they share it.
type handshaker struct {
	identity atomic.Pointer[identity]
	cpu      *cpuQueue
}

func newHandshaker(roots *x509.CertPool) *handshaker {
	h := &handshaker{cpu: newCPUQueue(runtime.GOMAXPROCS(0))}
	h.identity.Store(newIdentity(roots))
	return h
}

// handshake starts TLS on c, and HTTP/2 if the server selects it. SNI and certificate verification
// use the target's host name, not the dialled address. waited is the time spent waiting for the CPU,
// by which the deadline was extended.
func (h *handshaker) handshake(c *conn, t tenant, deadline time.Time, protocols []string) (waited time.Duration, err error) {
	c.trust = &serverTrust{identity: h.identity.Load(), tenant: t, host: c.dest.host, port: c.dest.port}
	if a, ok := ParseLiteral(c.dest.host); ok {
		c.trust.host = a.Unmap().String()
	}
	config := c.trust.identity.config(c.trust.host, protocols)
	config.VerifyConnection, config.ClientSessionCache = c.trust.verify, c.trust
	s := &steppedSocket{socket: c.socket, cpu: h.cpu.user(t), deadline: deadline}
	c.tls = tls.Client(s, config)
	c.Conn = c.tls
	if waited, err = s.run(c.tls); err != nil || c.protocol() != "h2" {
		return waited, err
	}
	ctx, cancel := context.WithDeadline(context.Background(), s.deadline)
	defer cancel()
	return waited, c.startHTTP2(ctx)
}

// A steppedSocket divides a handshake into the steps of a cpuQueue. A step ends where the handshake
// may wait for the network, and the next begins when data has arrived.
type steppedSocket struct {
	*socket
	cpu      *cpuUser // nil after the handshake
	deadline time.Time
	more     bool // the last read filled its buffer
}

func (s *steppedSocket) run(c *tls.Conn) (waited time.Duration, err error) {
	cpu := s.cpu
	defer func() {
		cpu.end()
		s.cpu, waited = nil, cpu.waited
	}()
	if err := s.SetDeadline(s.deadline); err != nil {
		return 0, err
	}
	if err := s.beginStep(); err != nil {
		return 0, err
	}
	return 0, c.Handshake()
}

func (s *steppedSocket) beginStep() error {
	waited, ok := s.cpu.begin()
	if !ok {
		return faultNoCPU
	}
	if waited == 0 {
		return nil
	}
	s.deadline = s.deadline.Add(waited)
	return s.SetDeadline(s.deadline)
}

// Read implements net.Conn.
func (s *steppedSocket) Read(p []byte) (n int, err error) {
	if s.cpu == nil {
		return s.socket.Read(p)
	}
	defer func() { s.more = n == len(p) }()
	// crypto/tls reads a flight in pieces. Those that have arrived belong to the same step.
	if s.more && s.cpu.running {
		s.mode = readArrived
		n, err = s.socket.Read(p)
		s.mode = readWaiting
		if err != tcp.ErrWouldBlock {
			return n, err
		}
	}
	s.cpu.end()
	if n, err = s.socket.Read(p); err != nil {
		return n, err
	}
	if err := s.beginStep(); err != nil {
		return 0, err
	}
	return n, nil
}

// Write implements net.Conn.
func (s *steppedSocket) Write(p []byte) (int, error) {
	if s.cpu != nil {
		s.cpu.end()
	}
	return s.socket.Write(p)
}
