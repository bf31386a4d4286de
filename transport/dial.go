package transport

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/harepost/harepost/internal/syserr"
	"github.com/harepost/harepost/transport/internal/dnsclient"
)

// dialer makes connections: it resolves the name, checks every address, connects to one
// that is allowed, and does the TLS handshake. It never resolves twice.
type dialer struct {
	guard     *guard
	resolver  *resolver
	tls       *handshaker
	protocols *protocolSet
	failures  failedAddresses
	random    func(n int) int // chooses the first address
	pool      *pool           // for spare sockets
	net       net.Dialer
	proxy     *proxyDialer // nil: connections are made directly
	log       *slog.Logger
}

func newDialer(o Options, g *guard, r *resolver, h *handshaker, p *pool) *dialer {
	d := &dialer{
		guard:     g,
		resolver:  r,
		tls:       h,
		protocols: newProtocolSet(),
		random:    rand.IntN,
		pool:      p,
		proxy:     newProxyDialer(o),
		log:       o.Logger,
	}
	// No keep-alive probes, except for socket.probeWhileIdle and conn.keepAlive.
	d.net = net.Dialer{KeepAlive: -1, ControlContext: d.control}
	return d
}

// newRestrictedDialer returns the dialer for Restricted requests. Sharing r is safe, because it
// caches unfiltered addresses and each dialer checks them at every use.
func newRestrictedDialer(o Options, r *resolver, h *handshaker, p *pool) *dialer {
	o.ProxyResolves = false
	return newDialer(o, newGuard(o.PortalEgressAllow, o.Forbidden), r, h, p)
}

// newOperatorDialer returns the dialer for requests to an OperatorURL.
func newOperatorDialer(o Options, r *resolver, h *handshaker, p *pool) *dialer {
	g := newGuard(o.EgressAllow, o.Forbidden)
	g.allowsPrivate = true
	return newDialer(o, g, r, h, p)
}

// dialerOf returns the dialer whose guard applies to dest.
func (t *Transport) dialerOf(dest destination) *dialer {
	switch {
	case dest.restricted:
		return t.restricted
	case dest.operator:
		return t.operator
	}
	return t.dialer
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
	if d.proxy != nil && d.proxy.resolves && d.proxy.serves(host, netip.Addr{}, port) {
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

// dial makes a connection to dest before the deadline of req. The phases and the address go into
// res, also when a later phase fails. res.Started advances by the time spent waiting for the CPU,
// so that the target is not blamed for it.
func (d *dialer) dial(dest destination, req *Request, res *Result) (*conn, *fault) {
	ctx, cancel := context.WithDeadline(ownedBy(req.Owner), d.resolver.lookupDeadline(req.deadline(res)))
	defer cancel()
	// The connection outlives the request, and the host name may share memory with the payload.
	dest.host = strings.Clone(dest.host)

	began := time.Now()
	addrs, renew, err := d.addrs(ctx, dest.host, dest.port)
	resolved := time.Now()
	res.Timing.DNS += resolved.Sub(began)
	if err != nil {
		return nil, lookupFault(err)
	}

	protocols, known := d.protocols.get(dest, resolved)
	c, f := d.open(dest, addrs, protocols, req, res)
	if f == faultNotHTTP1 {
		c, f = d.openForHTTP2(dest, req, res)
	}
	hasAlternative := hasOtherOfFamily(addrs, res.RemoteIP)
	if f != nil {
		if hasAlternative && !f.isLocal() && len(res.Tried) == 0 { // connect knows nothing of a failed handshake
			d.failures.note(dest, res.RemoteIP)
		}
		return nil, f
	}
	c.hasAlternative = hasAlternative
	if !c.forwarded { // otherwise the proxy resolves the name for each request
		c.renew = renew
	}
	c.guessed = dest.tls && !known && c.protocol() == ""
	return c, nil
}

// faultNotHTTP1 is returned by open when the server refuses an offer of HTTP/1.1 alone.
var faultNotHTTP1 = &fault{CodeTLSFailure, "the target did not select HTTP/1.1"}

// openForHTTP2 connects again to the address in res, and offers both protocols.
func (d *dialer) openForHTTP2(dest destination, req *Request, res *Result) (*conn, *fault) {
	return d.open(dest, sameAddress(res), bothHTTPs, req, res)
}

// sameAddress returns the address in res as a list, which is empty if the proxy resolves the name.
func sameAddress(res *Result) []netip.Addr {
	if !res.RemoteIP.IsValid() {
		return nil
	}
	return []netip.Addr{res.RemoteIP}
}

// open connects to one of addrs and does the TLS handshake. If that is refused, it tries a wider offer.
//
// Some firewalls drop a ClientHello of two packets in silence. So after a hello without a response, the next
// gets half of the time, and a short one the rest. Any other has all the time, because a host may just be slow.
func (d *dialer) open(dest destination, addrs []netip.Addr, protocols []string, req *Request, res *Result) (*conn, *fault) {
	var known, doubt quirks
	if dest.tls {
		known = d.protocols.quirks(dest, time.Now())
	}
	isLong := dest.tls && known.sendsLongHello()
	if isLong && d.tls.ignoresLongHello.get(dest) {
		doubt = doubtsLongHello
	}
	c, f, refused := d.openAsKnown(dest, addrs, protocols, known|doubt, req, res)
	isIgnored := isLong && f == faultTLSSilent
	if isIgnored && doubt != 0 {
		known |= shortHello
		c, f, refused = d.openOnce(dest, sameAddress(res), protocols, known, req, res)
		if isIgnored = f == nil || f == faultNotHTTP1 || refused; isIgnored { // the short hello has arrived
			d.protocols.addQuirks(dest, shortHello, time.Now())
		}
	}
	if isIgnored != (doubt != 0) {
		d.tls.ignoresLongHello.change(dest, func(bool) bool { return isIgnored })
	}
	if !refused || known&legacyTLS != 0 {
		return c, f
	}
	c, f, _ = d.openOnce(dest, sameAddress(res), protocols, known&^onlyTLS12|legacyTLS, req, res)
	if f == nil && outdated(c.trust.version, c.trust.suite) != "" {
		d.protocols.addQuirks(dest, legacyTLS, c.made)
	}
	return c, f
}

// openAsKnown is openOnce with the offer that has suited dest so far.
func (d *dialer) openAsKnown(dest destination, addrs []netip.Addr, protocols []string, known quirks, req *Request, res *Result) (_ *conn, _ *fault, refused bool) {
	if dest.tls && known.sendsLongHello() && d.tls.usesMLKEM.get(dest) {
		c, f, refused := d.openOnce(dest, addrs, protocols, known|expectsMLKEM, req, res)
		// With TLS 1.2, the lack of a curve can also end the handshake after the certificate.
		if f == nil || f == faultNotHTTP1 || !refused && f.code != CodeTLSFailure {
			return c, f, false
		}
		addrs = sameAddress(res)
	}
	return d.openOnce(dest, addrs, protocols, known, req, res)
}

// openOnce makes one connection. refused reports that its server accepts nothing of the TLS offer.
func (d *dialer) openOnce(dest destination, addrs []netip.Addr, protocols []string, q quirks, req *Request, res *Result) (_ *conn, _ *fault, refused bool) {
	began := time.Now()
	deadline := req.setupDeadline(res, began)
	tcp, err := d.connect(dest, addrs, req.Attempt > 1, deadline, res)
	connected := time.Now()
	res.Timing.Connect += connected.Sub(began)
	if err != nil {
		return nil, d.proxy.explain(err, dest, res), false
	}
	s, err := newSocket(tcp, dest.tls)
	if err != nil {
		tcp.Close()
		return nil, faultNoResources, false
	}
	c := &conn{Conn: s, socket: s, dest: dest, remote: res.RemoteIP, made: connected}
	isProxied := d.proxy.serves(dest.host, c.remote, dest.port)
	c.forwarded, c.mayLinger = isProxied && d.proxy.forwards(dest), seesAcks && !isProxied
	if dest.tls {
		waited, err := d.tls.handshake(c, req, deadline, protocols, q)
		res.Started = res.Started.Add(waited)
		res.Timing.TLS += time.Since(connected) - waited
		offeredBoth := len(protocols) > 1
		switch {
		case !offeredBoth && refusesHTTP1(err):
			s.Close()
			return nil, faultNotHTTP1, false
		case timedOut(err) && s.received.Load() == 0:
			s.Close()
			return nil, faultTLSSilent, false
		case err != nil:
			s.Close()
			return nil, c.trust.handshakeFault(err, dest.host), c.refusesOffer(err)
		case offeredBoth && c.http2 == nil:
			d.protocols.set(dest, onlyHTTP1, connected)
		case offeredBoth:
			d.protocols.set(dest, bothHTTPs, connected)
		}
		res.Timing.Resumed = c.trust.resumed
	}
	c.roundTrip = s.roundTrip()
	return c, nil, false
}

// lookupFault returns the attempt's fault for an error of addrs.
func lookupFault(err error) *fault {
	var f *fault
	var lookup *LookupError
	switch {
	case errors.As(err, &f):
		return f
	case syserr.NoSockets(err):
		return faultNoResources
	case errors.As(err, &lookup) && lookup.NotFound:
		return faultNotFound
	case errors.As(err, &lookup) && timedOut(err):
		return faultLookupSilent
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
	case syserr.NoSockets(err), outOfPorts(err):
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
