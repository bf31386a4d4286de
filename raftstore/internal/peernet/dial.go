package peernet

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
)

// dialTimeout is the default timeout of a dial.
const dialTimeout = 10 * time.Second

// keepAlive detects within 30 s that the machine behind an idle connection has died.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 15 * time.Second, Interval: 5 * time.Second, Count: 3}

// longAgo is a deadline that interrupts blocked reads and writes.
var longAgo = time.Unix(1, 0)

// Dial opens a raft connection to address. The timeout includes the handshake.
func (l *StreamLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	if timeout <= 0 {
		timeout = dialTimeout
	}
	ctx, cancel := context.WithTimeout(l.ctx, timeout)
	defer cancel()
	p, err := l.dial(ctx, string(address), kindRaft)
	if err != nil {
		return nil, err
	}
	return p, nil
}

// DialHTTP connects to the internal HTTP server at address. On an error, no request was sent.
func (l *StreamLayer) DialHTTP(ctx context.Context, address string) (net.Conn, error) {
	p, err := l.dialHTTP(ctx, address)
	if err != nil {
		return nil, err
	}
	return p, nil
}

func (l *StreamLayer) dialHTTP(ctx context.Context, address string) (*peerConn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	stop := context.AfterFunc(l.ctx, cancel)
	defer stop()
	return l.dial(ctx, address, kindHTTP)
}

// dial connects to address for kind. ctx has a deadline, and ends with the layer.
func (l *StreamLayer) dial(ctx context.Context, address string, kind byte) (*peerConn, error) {
	want := "" // internal HTTP accepts any node
	if kind == kindRaft {
		want, _ = l.o.NodeOf(address)
	}
	p, err := l.connect(ctx, address, want, kind)
	if err == nil && !l.register(p, false) {
		p.Close()
		err = net.ErrClosed
	}
	if err != nil {
		who := ""
		if want != "" {
			who = fmt.Sprintf(" (node %q)", want)
		}
		return nil, fmt.Errorf("raftstore: node %q connects to %s%s: %w", l.o.NodeID, address, who, err)
	}
	return p, nil
}

func (l *StreamLayer) connect(ctx context.Context, address, want string, kind byte) (*peerConn, error) {
	d := net.Dialer{KeepAliveConfig: keepAlive, Resolver: l.resolver}
	if l.o.TLS == nil {
		d.Control = loopbackOnly
	}
	c, err := l.dialByName(ctx, &d, address)
	if err != nil {
		return nil, err
	}
	p, err := l.dialHandshake(ctx, c.(*net.TCPConn), want, kind)
	if err != nil {
		c.Close()
		if ctx.Err() != nil {
			err = fmt.Errorf("%w (%w)", context.Cause(ctx), err)
		}
		return nil, err
	}
	l.resolved.Store(address, c.RemoteAddr().String())
	return p, nil
}

// lookupTimeout is how long DNS may take for a peer whose IP address is known. An election waits for it.
const lookupTimeout = 300 * time.Millisecond

// dialByName connects to a peer's address, or to its last known IP address while DNS fails. If that is
// outdated, and DNS is only slow, it waits for DNS after all.
func (l *StreamLayer) dialByName(ctx context.Context, d *net.Dialer, address string) (net.Conn, error) {
	if last, isKnown := l.resolved.Load(address); isKnown && !resolves(ctx, d.Resolver, address) {
		ctx, cancel := context.WithTimeout(ctx, 2*lookupTimeout)
		defer cancel()
		if c, err := d.DialContext(ctx, "tcp", last.(string)); err == nil {
			return c, nil
		}
	}
	return d.DialContext(ctx, "tcp", address)
}

func resolves(ctx context.Context, r *net.Resolver, address string) bool {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	host, _, _ := net.SplitHostPort(address) // it has been dialed before
	_, err := r.LookupHost(ctx, host)
	return err == nil
}

// dialHandshake performs the client side of the handshake. It requires the node want, unless want
// is empty.
func (l *StreamLayer) dialHandshake(ctx context.Context, c *net.TCPConn, want string, kind byte) (*peerConn, error) {
	stop := context.AfterFunc(ctx, func() { c.SetDeadline(longAgo) })
	defer stop()
	p, err := newPeerConn(l, c)
	if err != nil {
		return nil, err
	}
	if l.o.TLS != nil {
		if err := p.secure(tls.Client(p.socket, l.o.TLS.client(want))); err != nil {
			return nil, l.explainDial(p, err)
		}
	}
	if _, err := p.Write([]byte{kind}); err != nil {
		return nil, l.explainDial(p, err)
	}
	var answer [1]byte
	if _, err := p.Read(answer[:]); err != nil {
		return nil, l.explainDial(p, err)
	}
	if answer[0] != accepted {
		if l.o.TLS == nil && answer[0] == wantsTLS {
			return nil, errServerHasTLS
		}
		return nil, fmt.Errorf("%w: it responded with the byte %#x", errNotANode, answer[0])
	}
	if !stop() {
		return nil, context.Cause(ctx)
	}
	return p, nil
}

// loopbackOnly refuses to connect to other machines. It runs after name resolution.
func loopbackOnly(_, address string, _ syscall.RawConn) error {
	host, _, err := net.SplitHostPort(address)
	if err != nil || !loopback(host) {
		return fmt.Errorf("%s is not on loopback: %s", address, withoutTLS)
	}
	return nil
}
