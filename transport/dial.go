package transport

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/harepost/harepost/internal/syserr"
	"github.com/harepost/harepost/transport/internal/dnsclient"
)

const (
	maxDials    = 4           // addresses tried for one attempt
	minDialTime = time.Second // per address, when several remain
	// sessionEntries is how many TLS sessions are kept for resumption, one
	// per server name.
	sessionEntries = 8192
)

// dialer makes connections: it resolves the name, checks every address, connects to one
// that is allowed, and does the TLS handshake. It never resolves twice.
type dialer struct {
	guard     *guard
	resolver  *resolver
	tls       atomic.Pointer[tls.Config] // cloned for each handshake
	protocols *protocolSet
	net       net.Dialer
	proxy     *proxyDialer // nil: connections are made directly
	log       *slog.Logger
}

func newDialer(o Options, g *guard, r *resolver) *dialer {
	d := &dialer{
		guard:     g,
		resolver:  r,
		protocols: newProtocolSet(),
		proxy:     newProxyDialer(o),
		log:       o.Logger,
	}
	d.trust(o.RootCAs)
	// Connections live a few idle seconds at most: no keep-alive probes.
	d.net = net.Dialer{KeepAlive: -1, ControlContext: d.control}
	return d
}

// newRestrictedDialer returns the dialer for Restricted requests. Sharing r is safe, because it
// caches unfiltered addresses and each dialer checks them at every use.
func newRestrictedDialer(o Options, r *resolver) *dialer {
	o.ProxyResolves = false
	return newDialer(o, newGuard(o.PortalEgressAllow, o.Forbidden), r)
}

// dialerOf returns the dialer whose guard applies to dest.
func (t *Transport) dialerOf(dest destination) *dialer {
	if dest.restricted {
		return t.restricted
	}
	return t.dialer
}

// trust sets the root CAs for later handshakes and clears the session cache.
func (d *dialer) trust(roots *x509.CertPool) {
	d.tls.Store(&tls.Config{
		RootCAs:            roots,
		MinVersion:         tls.VersionTLS12,
		ClientSessionCache: tls.NewLRUClientSessionCache(sessionEntries),
	})
}

// SetRootCAs replaces Options.RootCAs for new connections to targets. Open ones stay in use.
func (t *Transport) SetRootCAs(roots *x509.CertPool) {
	t.dialer.trust(roots)
	t.restricted.trust(roots)
}

// control checks the address that the kernel is about to connect to. addrs has checked
// it already, so a refusal here means that the code between the two is wrong.
func (d *dialer) control(_ context.Context, _, address string, _ syscall.RawConn) error {
	ap, err := netip.ParseAddrPort(address)
	if err != nil || !d.guard.allowed(ap.Addr(), ap.Port()) {
		d.log.Error("transport: an unchecked address reached the dialer", "address", address)
		return faultBlocked
	}
	return nil
}

// addrs returns the allowed addresses of host and when to resolve it again (zero: never). It
// returns faultBlocked if all addresses are forbidden. The caller must not modify the slice.
func (d *dialer) addrs(ctx context.Context, host string, port uint16) ([]netip.Addr, time.Time, error) {
	return d.addrsBy(host, port, func() ([]netip.Addr, time.Time, error) { return d.resolver.addresses(ctx, host) })
}

// errNotKnown is returned by checkKnown when the name is not cached.
var errNotKnown = errors.New("not looked up yet")

// checkKnown checks whether host has an allowed address, without a lookup.
func (d *dialer) checkKnown(host string, port uint16) error {
	if a, ok := ParseLiteral(host); ok {
		if !d.guard.allowed(a, port) {
			return &refusal{a}
		}
		return nil
	}
	_, _, err := d.addrsBy(host, port, func() ([]netip.Addr, time.Time, error) { return d.resolver.known(host) })
	return err
}

func (d *dialer) addrsBy(host string, port uint16, resolve func() ([]netip.Addr, time.Time, error)) (addrs []netip.Addr, renew time.Time, err error) {
	if a, ok := ParseLiteral(host); ok {
		if !d.guard.allowed(a, port) {
			return nil, renew, &refusal{a}
		}
		return []netip.Addr{a.Unmap()}, renew, nil
	}
	if host == "localhost" {
		if local := d.guard.localAddrs(port); len(local) > 0 {
			return local, renew, nil
		}
		return nil, renew, faultBlocked
	}
	if !d.guard.mayLookUp(host) {
		return nil, renew, faultBlocked
	}
	if d.proxy != nil && d.proxy.resolves {
		return nil, time.Now().Add(dnsclient.MaxTTL), nil // the proxy may connect elsewhere by then
	}
	if addrs, renew, err = resolve(); err != nil {
		return nil, renew, err
	}
	forbidden := func(a netip.Addr) bool { return !d.guard.allowed(a, port) }
	first := slices.IndexFunc(addrs, forbidden)
	if first < 0 {
		return addrs, renew, nil
	}
	good := slices.DeleteFunc(slices.Clone(addrs), forbidden)
	if len(good) == 0 {
		return nil, renew, &refusal{addrs[first]}
	}
	return good, renew, nil
}

// dial makes a connection to dest before deadline. The phases go into timing
// and the address into remote, also when a later phase fails.
func (d *dialer) dial(dest destination, owner uint64, deadline time.Time, timing *Timing, remote *netip.Addr) (*conn, *fault) {
	ctx, cancel := context.WithDeadline(ownedBy(owner), deadline)
	defer cancel()
	// The connection and its TLS session outlive the request, and the host name may share memory
	// with the payload.
	dest.host = strings.Clone(dest.host)

	began := time.Now()
	addrs, renew, err := d.addrs(ctx, dest.host, dest.port)
	resolved := time.Now()
	timing.DNS += resolved.Sub(began)
	if err != nil {
		return nil, lookupFault(err)
	}

	protocols, known := d.protocols.get(dest, resolved)
	c, f := d.open(ctx, dest, addrs, deadline, protocols, known, timing)
	if f == faultNotHTTP1 {
		if c.remote.IsValid() {
			addrs = []netip.Addr{c.remote}
		}
		c, f = d.open(ctx, dest, addrs, deadline, bothHTTPs, true, timing)
	}
	*remote = c.remote
	if f != nil {
		return nil, f
	}
	c.renew = renew
	return c, nil
}

// faultNotHTTP1 is returned by open when the server may support only HTTP/2.
var faultNotHTTP1 = &fault{CodeTLSFailure, "the target did not select HTTP/1.1"}

// open connects to one of addrs and does the TLS handshake. On a fault, only the conn's remote
// address is set. known is true if the server's protocols are cached; an empty ALPN selection then
// means HTTP/1.1.
func (d *dialer) open(ctx context.Context, dest destination, addrs []netip.Addr, deadline time.Time, protocols []string, known bool, timing *Timing) (*conn, *fault) {
	began := time.Now()
	tcp, addr, err := d.connect(ctx, dest, addrs, deadline)
	connected := time.Now()
	timing.Connect += connected.Sub(began)
	failed := &conn{remote: addr}
	if err != nil {
		return failed, connectFault(err)
	}
	s, err := newSocket(tcp, dest.tls)
	if err != nil {
		tcp.Close()
		return failed, faultNoResources
	}
	c := &conn{Conn: s, socket: s, dest: dest, remote: addr, made: connected}
	if dest.tls {
		err = d.handshake(ctx, c, deadline, protocols)
		timing.TLS += time.Since(connected)
		offeredBoth := len(protocols) > 1
		switch {
		case !offeredBoth && (refusesHTTP1(err) || err == nil && !known && c.protocol() == ""):
			s.Close()
			return failed, faultNotHTTP1
		case err != nil:
			s.Close()
			return failed, handshakeFault(err, dest.host, time.Now())
		case offeredBoth && c.http2 == nil:
			d.protocols.set(dest, onlyHTTP1, connected)
		case offeredBoth:
			d.protocols.set(dest, bothHTTPs, connected)
		}
	}
	c.roundTrip = s.roundTrip()
	return c, nil
}

// connect tries the addresses in order. Each gets a share of the remaining time, so that an address
// that drops packets does not fail the attempt.
func (d *dialer) connect(ctx context.Context, dest destination, addrs []netip.Addr, deadline time.Time) (tcp *net.TCPConn, addr netip.Addr, err error) {
	if len(addrs) == 0 { // the proxy resolves the name
		tcp, err = d.proxy.connect(ctx, net.JoinHostPort(dest.host, strconv.Itoa(int(dest.port))))
		return tcp, addr, err
	}
	order := candidates(addrs, rand.IntN)
	for i := range order {
		addr = order[i]
		share := max(time.Until(deadline)/time.Duration(len(order)-i), minDialTime)
		tcp, err = d.connectOne(ctx, netip.AddrPortFrom(addr, dest.port), share)
		if err == nil || ctx.Err() != nil {
			break
		}
	}
	return tcp, addr, err
}

// candidates returns up to maxDials addresses in the order to try them. IPv4 comes first, because
// IPv6 is broken more often. Each family starts at a random address and contributes at least one.
// addrs must list IPv4 before IPv6.
func candidates(addrs []netip.Addr, random func(n int) int) []netip.Addr {
	fours := 0
	for fours < len(addrs) && addrs[fours].Is4() {
		fours++
	}
	four, six := addrs[:fours], addrs[fours:]
	n := min(len(four), maxDials-min(len(six), 1))
	order := make([]netip.Addr, 0, maxDials)
	order = appendRotated(order, four, n, random)
	return appendRotated(order, six, min(len(six), maxDials-n), random)
}

// appendRotated appends n of addrs to order, starting at a random index.
func appendRotated(order, addrs []netip.Addr, n int, random func(n int) int) []netip.Addr {
	if n == 0 {
		return order
	}
	first := random(len(addrs))
	for i := range n {
		order = append(order, addrs[(first+i)%len(addrs)])
	}
	return order
}

func (d *dialer) connectOne(ctx context.Context, to netip.AddrPort, share time.Duration) (*net.TCPConn, error) {
	ctx, cancel := context.WithTimeout(ctx, share)
	defer cancel()
	if d.proxy != nil && !to.Addr().IsLoopback() {
		if err := d.control(ctx, "tcp", to.String(), nil); err != nil {
			return nil, err
		}
		return d.proxy.connect(ctx, to.String())
	}
	// Avoid DialTCP, which binds the socket before it connects. The kernel must then find a port,
	// among some 28,000, that is free for every destination. An unbound socket only needs a port
	// that is free for this destination.
	c, err := d.net.DialContext(ctx, "tcp", to.String())
	if err != nil {
		return nil, err
	}
	return c.(*net.TCPConn), nil
}

// handshake starts TLS on c, and HTTP/2 if the server selects it. SNI and certificate verification
// use the target's host name, not the dialled address.
func (d *dialer) handshake(ctx context.Context, c *conn, deadline time.Time, protocols []string) error {
	config := d.tls.Load().Clone()
	config.NextProtos = protocols
	config.ServerName = c.dest.host
	if a, ok := ParseLiteral(c.dest.host); ok {
		config.ServerName = a.Unmap().String() // verified, but not sent as SNI
	}
	if err := c.socket.SetDeadline(deadline); err != nil {
		return err
	}
	c.tls = tls.Client(c.socket, config)
	c.Conn = c.tls
	if err := c.tls.Handshake(); err != nil || c.protocol() != "h2" {
		return err
	}
	return c.startHTTP2(ctx)
}

// lookupFault returns the attempt's fault for an error of addrs.
func lookupFault(err error) *fault {
	var f *fault
	var lookup *LookupError
	switch {
	case errors.As(err, &f):
		return f
	case errors.As(err, &lookup) && lookup.NotFound:
		return faultNotFound
	case errors.As(err, &lookup):
		return faultLookup
	}
	return faultTimeoutDNS
}

// connectFault returns the attempt's fault for a failed TCP connect.
func connectFault(err error) *fault {
	var f *fault
	switch {
	case errors.As(err, &f):
		return f
	case timedOut(err):
		return faultTimeoutConnect
	case syserr.Is(err, syscall.ECONNREFUSED), syserr.Is(err, syscall.ECONNRESET):
		return faultRefused
	case syserr.Is(err, syscall.EMFILE), syserr.Is(err, syscall.ENFILE), syserr.Is(err, syscall.EADDRNOTAVAIL),
		syserr.Is(err, syscall.ENOBUFS), syserr.Is(err, syscall.ENOMEM):
		return faultNoResources
	}
	return faultUnreachable
}

// timedOut reports whether err is a timeout from the poller, a context or fasthttp, whose timeout
// error is not a net.Error.
func timedOut(err error) bool {
	if errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, context.DeadlineExceeded) {
		return true
	}
	var t interface{ Timeout() bool }
	return errors.As(err, &t) && t.Timeout()
}

func reset(err error) bool {
	return syserr.Is(err, syscall.ECONNRESET) || syserr.Is(err, syscall.EPIPE) || errors.Is(err, net.ErrClosed)
}
