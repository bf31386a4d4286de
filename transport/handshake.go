package transport

import (
	"context"
	"crypto/tls"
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
	legacy   bool // Options.LegacyTLS

	usesMLKEM        hostMemo[bool]
	ignoresLongHello hostMemo[bool] // the last one got no response, and no short one has failed since
}

func newHandshaker(o Options) *handshaker {
	h := &handshaker{cpu: newCPUQueue(runtime.GOMAXPROCS(0)), legacy: o.LegacyTLS}
	h.identity.Store(newIdentity(o.RootCAs))
	return h
}

// handshake starts TLS on c, and HTTP/2 if the server selects it. SNI and certificate verification
// use the target's host name, not the dialled address. waited is the time spent waiting for the CPU,
// by which the deadline was extended.
func (h *handshaker) handshake(c *conn, req *Request, deadline time.Time, protocols []string, q quirks) (waited time.Duration, err error) {
	c.trust = &serverTrust{identity: h.identity.Load().with(req.TLS), tenant: req.tenant(), host: c.dest.host, port: c.dest.port}
	if a, ok := ParseLiteral(c.dest.host); ok {
		c.trust.host = a.Unmap().String()
	}
	config := c.trust.identity.config(c.trust.host, protocols)
	config.VerifyConnection, config.ClientSessionCache = c.trust.verify, c.trust
	config.GetClientCertificate = c.trust.clientCertificate
	q.apply(config)
	if q&legacyTLS != 0 && !h.legacy {
		config.VerifyConnection = c.trust.verifyCurrent
	}
	s := &steppedSocket{socket: c.socket, trust: c.trust, queue: h.cpu, deadline: deadline}
	if q&doubtsLongHello != 0 {
		s.reserved = time.Until(deadline) / 2
		s.deadline = deadline.Add(-s.reserved)
	}
	c.steps, c.tls = s, tls.Client(s, config)
	c.Conn = c.tls
	if waited, err = s.run(c.tls); err != nil {
		h.noteGroup(c.dest, 0)
		return waited, err
	}
	state := c.tls.ConnectionState()
	h.noteGroup(c.dest, state.CurveID)
	c.releaseLeaf(&state)
	if state.NegotiatedProtocol != "h2" {
		return waited, nil
	}
	ctx, cancel := context.WithDeadline(context.Background(), s.deadline)
	defer cancel()
	return waited, c.startHTTP2(ctx)
}

// A steppedSocket divides a handshake into the steps of a cpuQueue. A step ends where the handshake
// may wait for the network, and the next begins when data has arrived.
type steppedSocket struct {
	*socket
	trust    *serverTrust
	queue    *cpuQueue
	cpu      *cpuUser // nil between handshakes
	deadline time.Time
	reserved time.Duration // for another handshake; added to deadline when the first byte arrives
	waited   time.Duration // for the CPU, since the last call of end
	more     bool          // the last read filled its buffer

	renegotiations int // how many may still begin
}

func (s *steppedSocket) run(c *tls.Conn) (waited time.Duration, err error) {
	s.cpu = s.queue.user(s.trust.tenant)
	defer func() { waited = s.end() }()
	if err := s.SetDeadline(s.deadline); err != nil {
		return 0, err
	}
	if err := s.beginStep(); err != nil {
		return 0, err
	}
	return 0, c.Handshake()
}

// end ends the steps of a handshake, if there is one, and returns the time spent waiting for the CPU.
func (s *steppedSocket) end() (waited time.Duration) {
	if s.cpu != nil {
		s.cpu.end()
		s.cpu = nil
	}
	waited, s.waited = s.waited, 0
	return waited
}

func (s *steppedSocket) beginStep() error {
	waited, ok := s.cpu.begin()
	s.waited += waited
	if !ok {
		return faultNoCPU
	}
	return s.extend(waited)
}

// extend moves the deadline.
func (s *steppedSocket) extend(by time.Duration) error {
	if by == 0 {
		return nil
	}
	s.deadline = s.deadline.Add(by)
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
	if err := s.extend(s.reserved); err != nil {
		return 0, err
	}
	s.reserved = 0
	if err := s.beginStep(); err != nil {
		return 0, err
	}
	return n, nil
}

// Write implements net.Conn. crypto/tls writes whole records.
func (s *steppedSocket) Write(p []byte) (int, error) {
	switch {
	case s.cpu != nil:
		s.cpu.end()
		if s.trust.renegotiated { // the last flight of a renegotiation
			s.cpu = nil
		}
	case p[0] == recordHandshake:
		if err := s.beginRenegotiation(); err != nil {
			return 0, err
		}
	}
	return s.socket.Write(p)
}
