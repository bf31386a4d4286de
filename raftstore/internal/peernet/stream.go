package peernet

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// StreamOptions configures a StreamLayer.
type StreamOptions struct {
	// Bind is the host:port to listen on. Port 0 picks a free port.
	Bind string
	// Advertise is the host:port that other nodes dial; the host may be a name. It defaults to the
	// bound address, and is required if that is a wildcard.
	Advertise string
	// TLS holds this node's certificate. If it is nil, connections are neither encrypted nor
	// authenticated, and only loopback addresses are allowed.
	TLS *ClusterTLS
	// NodeID is this node's id. It must match the certificate.
	NodeID string
	// NodeOf returns the node that raft expects at an address, so that another node's responses are
	// not attributed to it. If NodeOf is nil or returns "", any node of the CA is accepted.
	// Internal HTTP always accepts any node, because it is used for discovery. NodeOf is called for
	// each raft dial, from any goroutine.
	NodeOf func(address string) (id string, ok bool)
	// HandshakeTimeout bounds the handshake of an accepted connection, including the byte that
	// selects the protocol. Default 5 s.
	HandshakeTimeout time.Duration
	// Handshakes bounds the concurrent handshakes. A further connection evicts the oldest handshake
	// of the busiest address. Default 64.
	Handshakes int
	// IdleTimeout bounds each read on an accepted raft connection. raft's main goroutine reads
	// snapshots and cannot vote meanwhile, so a frozen sender must not block it forever. Unused
	// connections time out too, and raft redials. Default 15 s.
	IdleTimeout time.Duration
	// Conns bounds the established inbound connections. Further ones are closed. Default 1024.
	Conns int
	// Logger reports refused connections. Default: slog.Default().
	Logger *slog.Logger
}

func (o *StreamOptions) setDefaults() {
	if o.NodeOf == nil {
		o.NodeOf = func(string) (string, bool) { return "", false }
	}
	o.HandshakeTimeout = cmp.Or(o.HandshakeTimeout, 5*time.Second)
	o.IdleTimeout = cmp.Or(o.IdleTimeout, 15*time.Second)
	o.Handshakes = cmp.Or(o.Handshakes, 64)
	o.Conns = cmp.Or(o.Conns, 1024)
	o.Logger = cmp.Or(o.Logger, slog.Default())
}

// The dialer's first byte selects the protocol, and the acceptor confirms it.
//
//	dialer                             acceptor
//	  ├── TLS 1.3, both certificates ────►│
//	  ├── 'R' or 'H' ────────────────────►│
//	  │◄──────────────────────────── '+' ─┤
//	  │        raft's frames, or HTTP     │
//
// In TLS 1.3 the client finishes its handshake before the server checks the client's certificate.
// Without the confirmation, a refused dialer would fail on its first request and not know whether
// that was processed. The cost is one round trip per pooled connection.
const (
	kindRaft = 'R'
	kindHTTP = 'H'
	accepted = '+'
	wantsTLS = 'T' // sent instead of accepted to a dialer without TLS

	tlsHandshakeRecord = 0x16 // the first byte of a TLS connection
)

// queuedConns bounds the connections of each kind that wait for Accept. Further ones are closed.
const queuedConns = 128

// withoutTLS is the advice in errors about non-loopback addresses.
const withoutTLS = "without certificates nodes are reached on loopback only, since any client of this port can read and replace all data: " +
	"give --cluster-cert, --cluster-key and --cluster-ca (harepost cluster certs makes them)"

// A StreamLayer is a node's cluster port. It implements raft.StreamLayer and also carries internal
// HTTP.
//
//	layer, err := Listen(StreamOptions{...})
//	transport := raft.NewNetworkTransportWithConfig(... Stream: layer ...)
//	server := ServeInternal(layer.HTTPListener(), handler, InternalServerOptions{})
//	client := NewInternalClient(layer, InternalClientOptions{})
//
// Only nodes with a certificate from the cluster's CA pass the handshake; see ClusterTLS.
// Handshakes run concurrently and have a deadline, so a slow client does not delay others.
//
// The layer runs one accept goroutine and one goroutine per handshake. Close stops them and closes
// all connections. Closing a raft.NetworkTransport closes its layer, so shut down the internal
// server first.
type StreamLayer struct {
	o         StreamOptions
	listener  *net.TCPListener
	advertise streamAddr
	log       *limitedLog

	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	wg     sync.WaitGroup

	raft chan net.Conn // written by handshakes, read by Accept
	http *httpListener

	resolver *net.Resolver // nil, which is the default, except in tests
	resolved sync.Map      // from a peer's address to the IP address and port at which it last responded

	mu       sync.Mutex
	closed   bool
	pending  []*handshake           // oldest first
	conns    map[*peerConn]struct{} // accepted and dialed
	accepted int                    // number of inbound connections in conns
}

var _ raft.StreamLayer = (*StreamLayer)(nil)

// A handshake is an accepted connection that has not selected its protocol yet.
type handshake struct {
	conn net.Conn
	from netip.Addr
}

// Listen binds o.Bind and starts accepting. Connections are queued for Accept and HTTPListener.
func Listen(o StreamOptions) (*StreamLayer, error) {
	o.setDefaults()
	if err := ValidNodeID(o.NodeID); err != nil {
		return nil, err
	}
	if o.TLS != nil && o.TLS.NodeID() != o.NodeID {
		return nil, fmt.Errorf("raftstore: the certificate %s is for node %q, and this is node %q", o.TLS.files.Cert, o.TLS.NodeID(), o.NodeID)
	}
	if err := checkAddresses(o); err != nil {
		return nil, err
	}
	ln, err := listenTCP(o.Bind)
	if err != nil {
		return nil, fmt.Errorf("raftstore: --cluster-addr: %w", err)
	}
	advertise, err := advertised(o.Advertise, ln.Addr().(*net.TCPAddr))
	if err != nil {
		ln.Close()
		return nil, err
	}
	l := &StreamLayer{
		o:         o,
		listener:  ln,
		advertise: advertise,
		log:       newLimitedLog(o.Logger),
		raft:      make(chan net.Conn, queuedConns),
		conns:     make(map[*peerConn]struct{}),
	}
	l.http = &httpListener{layer: l, queue: make(chan net.Conn, queuedConns), done: make(chan struct{})}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	if o.TLS == nil {
		o.Logger.Warn("nodes reach each other without TLS, on loopback only", "address", ln.Addr().String())
	}
	l.wg.Go(l.acceptLoop)
	return l, nil
}

// checkAddresses rejects malformed addresses and, without TLS, non-loopback addresses.
func checkAddresses(o StreamOptions) error {
	for _, address := range []string{o.Bind, o.Advertise} {
		if address == "" && o.Bind != "" {
			continue
		}
		host, port, err := net.SplitHostPort(address)
		if err != nil {
			return fmt.Errorf("raftstore: cluster address %q: %w", address, err)
		}
		if _, err := strconv.ParseUint(port, 10, 16); err != nil {
			return fmt.Errorf("raftstore: cluster address %q: the port is not a number from 0 to 65535", address)
		}
		if o.TLS == nil && !loopback(host) {
			return fmt.Errorf("raftstore: cluster address %s is not on loopback: %s", address, withoutTLS)
		}
	}
	return nil
}

// loopback reports whether host is a loopback address or the name localhost.
func loopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	if err != nil {
		return host == "localhost"
	}
	return ip.Unmap().IsLoopback()
}

// listenTCP listens on address. It restricts an IPv4 address to IPv4, because package net treats
// 0.0.0.0 as dual-stack.
func listenTCP(address string) (*net.TCPListener, error) {
	network := "tcp"
	host, _, _ := net.SplitHostPort(address)
	if ip, err := netip.ParseAddr(host); err == nil && ip.Is4() {
		network = "tcp4"
	}
	ln, err := net.Listen(network, address)
	if err != nil {
		return nil, err
	}
	return ln.(*net.TCPListener), nil
}

// A streamAddr is an advertised address, whose host may be a name.
type streamAddr string

// Network is part of net.Addr.
func (streamAddr) Network() string { return "tcp" }

// String is part of net.Addr.
func (a streamAddr) String() string { return string(a) }

func advertised(address string, bound *net.TCPAddr) (streamAddr, error) {
	if address == "" {
		if bound.IP.IsUnspecified() {
			return "", fmt.Errorf("raftstore: %s is a wildcard address: set --cluster-advertise to the address that other nodes should use", bound)
		}
		return streamAddr(bound.String()), nil
	}
	host, port, _ := net.SplitHostPort(address) // validated by checkAddresses
	if ip, err := netip.ParseAddr(host); host == "" || err == nil && ip.IsUnspecified() {
		return "", fmt.Errorf("raftstore: cluster address %s cannot be advertised: other nodes cannot connect to a wildcard address", address)
	}
	if port == "0" {
		port = strconv.Itoa(bound.Port)
	}
	return streamAddr(net.JoinHostPort(host, port)), nil
}

// Addr returns the advertised address.
func (l *StreamLayer) Addr() net.Addr { return l.advertise }

// BoundAddr returns where the layer listens.
func (l *StreamLayer) BoundAddr() net.Addr { return l.listener.Addr() }

// NodeID returns this node's id.
func (l *StreamLayer) NodeID() string { return l.o.NodeID }

// Accept returns the next raft connection, or net.ErrClosed after Close. PeerID identifies its
// dialer.
func (l *StreamLayer) Accept() (net.Conn, error) {
	select {
	case c := <-l.raft:
		return c, nil
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

// HTTPListener returns the layer's listener for internal HTTP. Closing it does not affect raft.
func (l *StreamLayer) HTTPListener() net.Listener { return l.http }

// Close stops listening, closes all connections and waits for the layer's
// goroutines. It may be called again.
func (l *StreamLayer) Close() error {
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		l.wg.Wait()
		return nil
	}
	l.closed = true
	l.cancel()
	err := l.listener.Close()
	for _, h := range l.pending {
		h.conn.Close()
	}
	for c := range l.conns {
		l.wg.Go(func() { c.Close() }) // concurrently, since each may take closeTimeout
	}
	l.mu.Unlock()
	l.wg.Wait()
	return err
}

// acceptLoop starts handshakes until Close. After an error, such as too many open files, it pauses
// and retries.
func (l *StreamLayer) acceptLoop() {
	const pause = 50 * time.Millisecond
	for {
		c, err := l.listener.AcceptTCP()
		switch {
		case err == nil:
			l.startHandshake(c)
		case errors.Is(err, net.ErrClosed):
			return
		default:
			l.log.warn("accept", "cannot accept connections on the cluster port, retrying", "error", err)
			select {
			case <-time.After(pause):
			case <-l.ctx.Done():
				return
			}
		}
	}
}

// startHandshake starts c's handshake, unless there are too many connections.
func (l *StreamLayer) startHandshake(c *net.TCPConn) {
	from := remoteIP(c)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		c.Close()
		return
	}
	if l.accepted >= l.o.Conns {
		c.Close()
		l.log.warn("conns", "closed a connection to the cluster port: too many are open", "from", from, "bound", l.o.Conns)
		return
	}
	if len(l.pending) >= l.o.Handshakes {
		i := l.handshakeToEvict()
		l.log.warn("handshakes", "aborted a handshake on the cluster port: too many are in progress", "from", l.pending[i].from, "bound", l.o.Handshakes)
		l.pending[i].conn.Close()
		l.pending = slices.Delete(l.pending, i, i+1)
	}
	h := &handshake{conn: c, from: from}
	l.pending = append(l.pending, h)
	l.wg.Go(func() { l.serveConn(c, h) })
}

// handshakeToEvict returns the oldest handshake of the address with the most handshakes. Real peers
// finish within milliseconds, and a flood from one address evicts only itself. The caller holds
// l.mu.
func (l *StreamLayer) handshakeToEvict() int {
	count := make(map[netip.Addr]int, len(l.pending))
	maxCount := 0
	for _, h := range l.pending {
		count[h.from]++
		maxCount = max(maxCount, count[h.from])
	}
	return slices.IndexFunc(l.pending, func(h *handshake) bool { return count[h.from] == maxCount })
}

// serveConn performs the handshake and queues the connection.
func (l *StreamLayer) serveConn(c *net.TCPConn, h *handshake) {
	p, kind, err := l.acceptHandshake(c)
	l.mu.Lock()
	evicted := true
	if i := slices.Index(l.pending, h); i >= 0 {
		l.pending = slices.Delete(l.pending, i, i+1)
		evicted = false
	}
	l.mu.Unlock()
	if err != nil {
		c.Close()
		if !evicted && l.ctx.Err() == nil {
			l.logRefused(h.from, err)
		}
		return
	}
	if !l.register(p, true) {
		p.Close()
		return
	}
	queue := l.raft
	if kind == kindHTTP {
		queue = l.http.queue
	} else {
		p.idle = l.o.IdleTimeout
	}
	select {
	case queue <- p:
		if kind == kindHTTP {
			l.http.drainIfClosed()
		}
	default:
		p.Close()
	}
}

// acceptHandshake performs the server side of the handshake within HandshakeTimeout.
func (l *StreamLayer) acceptHandshake(c *net.TCPConn) (*peerConn, byte, error) {
	if err := c.SetDeadline(time.Now().Add(l.o.HandshakeTimeout)); err != nil {
		return nil, 0, err
	}
	p, err := newPeerConn(l, c)
	if err != nil {
		return nil, 0, err
	}
	if l.o.TLS != nil {
		// Check the first byte here: crypto/tls would wait for five, but a node without TLS sends
		// only one.
		if first, err := p.socket.peekByte(); err != nil {
			return nil, 0, err
		} else if first != tlsHandshakeRecord {
			p.Write([]byte{wantsTLS})
			return nil, 0, errPeerLacksTLS
		}
		if err := p.secure(tls.Server(p.socket, l.o.TLS.server())); err != nil {
			return nil, 0, err
		}
	}
	var kind [1]byte
	if _, err := p.Read(kind[:]); err != nil {
		return nil, 0, err
	}
	queue := l.raft
	switch kind[0] {
	case kindRaft:
	case kindHTTP:
		queue = l.http.queue
		if l.http.isClosed() {
			return nil, 0, errNotServing
		}
	case tlsHandshakeRecord:
		if l.o.TLS == nil {
			return nil, 0, errPeerHasTLS
		}
		fallthrough
	default:
		return nil, 0, fmt.Errorf("%w: its first byte is %#x", errNotANode, kind[0])
	}
	if len(queue) == cap(queue) { // check before confirming the connection
		return nil, 0, errQueueFull
	}
	if _, err := p.Write([]byte{accepted}); err != nil {
		return nil, 0, err
	}
	return p, kind[0], c.SetDeadline(time.Time{})
}

// register tracks p so that Close closes it. It returns false if the layer is closed or full.
func (l *StreamLayer) register(p *peerConn, accepted bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed || accepted && l.accepted >= l.o.Conns {
		return false
	}
	p.accepted = accepted
	l.conns[p] = struct{}{}
	if accepted {
		l.accepted++
	}
	return true
}

// forget is called once by a connection that was closed, registered or not.
func (l *StreamLayer) forget(p *peerConn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, ok := l.conns[p]; !ok {
		return
	}
	delete(l.conns, p)
	if p.accepted {
		l.accepted--
	}
}

func remoteIP(c net.Conn) netip.Addr {
	a, ok := c.RemoteAddr().(*net.TCPAddr)
	if !ok {
		return netip.Addr{}
	}
	return a.AddrPort().Addr().Unmap()
}

// An httpListener is the net.Listener for internal HTTP.
type httpListener struct {
	layer *StreamLayer
	queue chan net.Conn // written by handshakes, read by Accept
	once  sync.Once
	done  chan struct{}
}

// Accept waits for a connection. It returns net.ErrClosed after Close, of the
// listener or of the layer.
func (h *httpListener) Accept() (net.Conn, error) {
	if h.isClosed() {
		return nil, net.ErrClosed
	}
	select {
	case c := <-h.queue:
		return c, nil
	case <-h.done:
		return nil, net.ErrClosed
	case <-h.layer.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Close refuses further connections and closes the queued ones.
func (h *httpListener) Close() error {
	h.once.Do(func() { close(h.done) })
	h.drain()
	return nil
}

// Addr returns the layer's address.
func (h *httpListener) Addr() net.Addr { return h.layer.Addr() }

func (h *httpListener) isClosed() bool {
	select {
	case <-h.done:
		return true
	default:
		return false
	}
}

// drainIfClosed closes a connection that was queued concurrently with Close.
func (h *httpListener) drainIfClosed() {
	if h.isClosed() {
		h.drain()
	}
}

func (h *httpListener) drain() {
	for {
		select {
		case c := <-h.queue:
			c.Close()
		default:
			return
		}
	}
}
