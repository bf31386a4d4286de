package target

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// An endpoint is one port of a receiver: a net.Listener that can go down and come back while a
// server accepts from it.
type endpoint struct {
	index   int
	hosts   int
	addr    netip.AddrPort
	reserve int // a bound socket that never listens; see newEndpoint
	// override, if not nil, replaces the behaviour in the request path.
	override            atomic.Pointer[behaviour]
	accepted, exhausted atomic.Uint64 // see Counters

	mu       sync.Mutex
	changed  sync.Cond    // listener or closed has changed
	listener net.Listener // nil while the endpoint is down
	conns    map[*endpointConn]struct{}
	closed   bool
}

// An endpointConn is a connection accepted by an endpoint.
type endpointConn struct {
	*net.TCPConn
	endpoint *endpoint
	lane     int // index of its destination in the receiver
	closed   atomic.Bool

	idle      time.Duration // how long a read may wait; 0: forever
	keepAlive string        // the Keep-Alive header of responses; empty: none
}

// maxHosts bounds the addresses of a receiver.
const maxHosts = 1 << 20

// hostAddress returns the address of a numbered host. A single host has the address that the
// receiver listens on. Others are in 127.0.0.0/8, all of which Linux routes to loopback.
func hostAddress(host, hosts int, listen netip.Addr) netip.Addr {
	if hosts == 1 {
		return listen
	}
	return netip.AddrFrom4([4]byte{127, byte(1 + host>>16), byte(host >> 8), byte(host)})
}

// hostNumber is the inverse of hostAddress. It reports false for any other address.
func hostNumber(a netip.Addr, hosts int) (int, bool) {
	if hosts == 1 {
		return 0, true
	}
	b := a.Unmap().As4()
	host := (int(b[1])-1)<<16 | int(b[2])<<8 | int(b[3])
	return host, b[0] == 127 && host >= 0 && host < hosts
}

// open starts listening, unless the endpoint is already listening or closed.
func (d *endpoint) open() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.listener != nil || d.closed {
		return nil
	}
	c := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) error {
		var tied error
		err := raw.Control(func(fd uintptr) { tied = stayOnLoopback(int(fd), d.hosts) })
		return errors.Join(err, tied)
	}}
	network := "tcp6" // "tcp" would make "::" listen on IPv4 too
	if d.addr.Addr().Is4() {
		network = "tcp4"
	}
	l, err := c.Listen(context.Background(), network, d.addr.String())
	if err != nil {
		return fmt.Errorf("bench: receiver: open %s: %w", d.addr, err)
	}
	d.listener = l
	d.changed.Broadcast()
	return nil
}

// goDown refuses new connections and closes the existing ones.
func (d *endpoint) goDown() error {
	d.mu.Lock()
	l := d.listener
	d.listener = nil
	conns := slices.Collect(maps.Keys(d.conns))
	d.mu.Unlock()
	var err error
	if l != nil {
		err = l.Close()
	}
	for _, c := range conns {
		_ = c.Close() // it may be closed already
	}
	return err
}

// Close stops listening permanently and releases the port.
func (d *endpoint) Close() error {
	d.mu.Lock()
	if d.closed {
		d.mu.Unlock()
		return nil
	}
	d.closed = true
	l := d.listener
	d.listener = nil
	d.changed.Broadcast()
	d.mu.Unlock()
	err := d.releasePort()
	if l != nil {
		err = errors.Join(err, l.Close())
	}
	return err
}

// Addr returns the listening address.
func (d *endpoint) Addr() net.Addr { return net.TCPAddrFromAddrPort(d.addr) }

// acceptPause is the wait before retrying when the process is out of file descriptors.
const acceptPause = 10 * time.Millisecond

// Accept returns the next connection. It blocks while the endpoint is down.
func (d *endpoint) Accept() (net.Conn, error) {
	for {
		l := d.await()
		if l == nil {
			return nil, net.ErrClosed
		}
		c, err := l.Accept()
		if errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) {
			d.exhausted.Add(1)
			<-time.After(acceptPause)
			continue
		}
		if errors.Is(err, net.ErrClosed) {
			continue // await distinguishes down from closed
		}
		if err != nil {
			return nil, fmt.Errorf("bench: receiver: accept: %w", err)
		}
		if conn, ok := d.admit(l, c.(*net.TCPConn)); ok {
			return conn, nil
		}
	}
}

// await waits for a listener. It returns nil once the endpoint is closed.
func (d *endpoint) await() net.Listener {
	d.mu.Lock()
	defer d.mu.Unlock()
	for d.listener == nil && !d.closed {
		d.changed.Wait()
	}
	return d.listener
}

// admit registers a connection, or closes it if the endpoint went down or the host is unknown.
func (d *endpoint) admit(l net.Listener, c *net.TCPConn) (net.Conn, bool) {
	host, ok := hostNumber(c.LocalAddr().(*net.TCPAddr).AddrPort().Addr(), d.hosts)
	conn := &endpointConn{TCPConn: c, endpoint: d, lane: d.index*d.hosts + host}
	d.mu.Lock()
	defer d.mu.Unlock()
	if !ok || d.listener != l {
		_ = c.Close()
		return nil, false
	}
	d.conns[conn] = struct{}{}
	d.accepted.Add(1)
	return conn, true
}

func (d *endpoint) openConns() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.conns)
}

// Read fails after the connection's idle time, which makes the server close it.
func (c *endpointConn) Read(p []byte) (int, error) {
	if c.idle > 0 {
		if err := c.SetReadDeadline(time.Now().Add(c.idle)); err != nil {
			return 0, err
		}
	}
	return c.TCPConn.Read(p)
}

// Close is idempotent, because fasthttp closes a connection again after the handler has.
func (c *endpointConn) Close() error {
	if c.closed.Swap(true) {
		return nil
	}
	c.endpoint.mu.Lock()
	delete(c.endpoint.conns, c)
	c.endpoint.mu.Unlock()
	return c.TCPConn.Close()
}

// reset closes the connection with a RST, discarding unsent data.
func (c *endpointConn) reset() {
	_ = c.SetLinger(0) // fails only if the connection is already closed
	_ = c.Close()
}

// endpointConnOf unwraps a server connection, which may use TLS.
func endpointConnOf(c net.Conn) *endpointConn {
	if t, ok := c.(*tls.Conn); ok {
		c = t.NetConn()
	}
	return c.(*endpointConn)
}
