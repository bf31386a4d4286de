package transport

import (
	"context"
	"errors"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/internal/tcp"
	"github.com/harepost/harepost/internal/weburl"
	"github.com/harepost/harepost/transport/internal/dnsclient"
	"github.com/harepost/harepost/transport/internal/hostname"
)

// Transport makes delivery attempts. It is safe for concurrent use.
type Transport struct {
	writes     tcp.Batcher
	options    Options
	guard      *guard
	resolver   *resolver
	dialer     *dialer
	restricted *dialer // for Restricted requests
	operator   *dialer // for an OperatorURL
	handshakes *handshaker
	pool       *pool
	balancers  balancers
	signers    *signers
	wayOut     wayOut

	raceWindow, listenAfter, stallTime time.Duration // tests change them

	dials, reuses, resends, stale, blocked atomic.Uint64

	closed  atomic.Bool
	closing sync.Once
	stop    chan struct{} // closed by Close; ends sweepIdle
	done    chan struct{} // closed by sweepIdle when it returns
}

// New returns a Transport and starts its one long-lived goroutine, which
// Close ends. The error names the option that cannot be used.
func New(options Options) (*Transport, error) {
	o, err := options.withDefaults()
	if err != nil {
		return nil, err
	}
	t := &Transport{
		options: o,
		guard:   newGuard(o.EgressAllow, o.Forbidden),
		pool:    newPool(o),
		signers: newSigners(),
		stop:    make(chan struct{}),
		done:    make(chan struct{}),

		raceWindow:  raceWindow,
		listenAfter: listenAfter,
		stallTime:   stallTime,
	}
	var servers []string
	if o.Resolver != "" {
		servers = []string{o.Resolver}
	}
	t.resolver = newResolver(dnsclient.New(servers...), o.Lookups, o.LookupsPerSecond, o.DNSEntries)
	t.handshakes = newHandshaker(o)
	t.dialer = newDialer(o, t.guard, t.resolver, t.handshakes, t.pool)
	t.restricted = newRestrictedDialer(o, t.resolver, t.handshakes, t.pool)
	t.operator = newOperatorDialer(o, t.resolver, t.handshakes, t.pool)
	if o.Proxy != nil {
		t.restricted.proxy.checks = t.dialer.proxy.checks
		t.operator.proxy.checks = t.dialer.proxy.checks
	}
	go t.sweepIdle()
	return t, nil
}

// sweepIdle periodically checks the idle connections.
func (t *Transport) sweepIdle() {
	defer close(t.done)
	ticker := time.NewTicker(min(max(t.options.IdleConnDuration/4, time.Millisecond), time.Second))
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			t.pool.sweep(time.Now())
		case <-t.stop:
			return
		}
	}
}

// Close closes idle connections, cancels lookups and waits for t's goroutines. Running attempts
// continue until their deadline and then close their connection. Later attempts fail immediately.
// Close may be called more than once.
func (t *Transport) Close() {
	t.closing.Do(func() {
		t.closed.Store(true)
		close(t.stop)
	})
	<-t.done
	t.resolver.close()
	if proxy := t.dialer.proxy; proxy != nil {
		proxy.checks.close()
	}
	t.pool.close()
}

// Do makes one attempt and overwrites res with the result. It returns by the attempt's deadline, or
// at most 1/64 of its timeout or a second later; a TLS handshake's wait for the CPU, up to 5 s, does not count.
// Nor does the control request after a failure that an Outage could have caused, some seconds at worst. Do recovers
// from panics, so that a response cannot crash the process.
func (t *Transport) Do(req *Request, res *Result) {
	*res = Result{Started: time.Now()}
	f := t.attempt(req, res)
	t.wayOut.note(req.Host, f, res)
	if f != nil {
		t.noteFault(f, req, res)
	}
	if res.Outcome == Failed {
		res.Failure = failureOf(res, f)
	}
}

// noteFault completes the result of an attempt that has no usable response.
func (t *Transport) noteFault(f *fault, req *Request, res *Result) {
	if res.Outcome == Delivered { // a 2xx in the record of a cut-off stream would pass for a success
		res.forgetResponse()
		res.StreamBroken = true
	}
	res.Latency = time.Since(res.Started)
	if cause := t.outageBehind(f, req, res); cause != nil {
		f, res.Outage = cause, cause.outage()
	}
	res.Outcome, res.Code, res.Detail = Failed, f.publicCode(), f.detail
	res.TimedOut = f.isRequestTimeout()
	res.Local = f.isLocal() || res.Outage != ""
	res.Postponed = res.Outage != "" || f == faultNoCPU && !res.Connected && !res.Timing.Resent
	if f.code == CodeDNSFailure && !req.Restricted {
		res.ServiceName = t.resolver.client.ServiceName(hostname.Normalize(req.Host))
	}
	if f.code == CodeAddressBlocked {
		t.noteBlocked(req, res)
	}
}

// noteBlocked completes the result of an attempt that the address guard refused.
func (t *Transport) noteBlocked(req *Request, res *Result) {
	t.blocked.Add(1)
	res.Outcome = req.refused()
	if req.Restricted && weburl.IsBadPort(req.Port) {
		res.Detail = faultBadPort.detail
		res.Blocked = &BlockedError{Host: req.Host, Restricted: true, badPort: req.Port}
	} else if req.Restricted {
		res.Detail = faultRestricted.detail
		err := t.restricted.checkKnown(hostname.Normalize(req.Host), req.Port)
		res.Blocked = t.newBlockedError(req.Host, req.Port, err, true)
	}
}

// attempt makes the attempt. It returns nil when there is a response with a
// usable status, and has classified it in res.
func (t *Transport) attempt(req *Request, res *Result) *fault {
	if t.closed.Load() {
		return faultClosed
	}
	if !sendable(req) {
		return faultBlocked // an invalid target is final, like a forbidden one
	}
	if req.Restricted && weburl.IsBadPort(req.Port) {
		return faultBlocked
	}
	dest := destination{
		host: hostname.Normalize(req.Host), port: req.Port, tls: req.Scheme == "https",
		restricted: req.Restricted, operator: req.OperatorURL, credential: req.TLS.id(),
	}

	f, resend := t.send(dest, req, res)
	if resend && time.Now().Before(req.deadline(res)) && req.restoreBody() {
		*res = Result{Started: res.Started, Timing: Timing{Resent: res.Connected}}
		if res.Timing.Resent {
			t.resends.Add(1)
		}
		f, _ = t.sendOnNew(dest, req, res)
	}
	if res.Timing.Reused {
		t.reuses.Add(1)
	}
	t.balancers.noteStatus(dest, res.Status)
	return f
}

// send sends req once, on a kept connection if there is one. resend reports whether it may be sent
// a second time.
func (t *Transport) send(dest destination, req *Request, res *Result) (f *fault, resend bool) {
	for {
		c := t.kept(dest, req.Owner, req.deadline(res), res)
		if c != nil && req.Attempt > 1 && (t.balancers.isSuspect(c) || t.dialerOf(dest).failures.isSuspect(c)) {
			t.pool.drop(c, reasonFailed)
			c = nil
		}
		if c == nil && dest.tls && t.handshakes.cpu.crowded(req.tenant(), req.MaxHandshakesWaiting) {
			return faultNoCPU, false
		}
		if c == nil {
			return t.sendOnNew(dest, req, res)
		}
		res.Timing.Reused, res.RemoteIP = true, c.remote
		if f, resend = t.sendOn(c, req, res); f != faultStale {
			return f, resend
		}
		t.stale.Add(1)
		*res = Result{Started: res.Started, Timing: Timing{DNS: res.Timing.DNS}}
	}
}

// sendOnNew is send on a new connection.
func (t *Transport) sendOnNew(dest destination, req *Request, res *Result) (f *fault, resend bool) {
	t.dials.Add(1)
	c, f := t.withSocket(func() (*conn, *fault) { return t.dialerOf(dest).dial(dest, req, res) })
	if f != nil {
		return f, t.mayResend(req, res, f, notLost, time.Since(res.Started))
	}
	t.pool.opened(c)
	if c.guessed {
		return t.sendOnGuess(c, req, res)
	}
	return t.sendOn(c, req, res)
}

// withSocket calls dial with a reserved socket, which stays reserved if dial returns a connection.
// A dial has one socket at a time, except for the spare ones that a dialRace reserves.
func (t *Transport) withSocket(dial func() (*conn, *fault)) (*conn, *fault) {
	if t.options.Proxy != nil { // package net may try the proxy's IPv4 and IPv6 addresses concurrently
		t.pool.reserve()
		defer t.pool.release()
	}
	t.pool.reserve()
	c, f := dial()
	if f != nil {
		t.pool.release()
	}
	return c, f
}

// faultStale reports that a kept connection was unusable and that nothing was sent on it.
// The attempt continues on another connection.
var faultStale = new(fault)

// sendOn makes the exchange on c, then keeps or closes c.
func (t *Transport) sendOn(c *conn, req *Request, res *Result) (f *fault, resend bool) {
	res.Connected = true
	x := exchanges.Get().(*exchange)
	keep, why := false, reasonFailed
	defer func() {
		if p := recover(); p != nil {
			t.options.Logger.Error("transport: attempt panicked", "panic", p, "stack", string(debug.Stack()))
			keep, f = false, faultHead
			x = new(exchange) // the old one may be in any state
		}
		if keep {
			c.owner = req.tenant()
			c.rest()
			t.pool.put(c, res.Started.Add(res.Latency+res.BodyDuration))
		} else {
			t.pool.drop(c, why)
		}
		x.release()
	}()
	if !req.Interrupt.attach(c) {
		return faultInterrupted, false
	}
	if req.Timeout > longTimeout {
		c.keepAlive()
	}
	began := res.Started.Add(res.Timing.DNS)
	if res.Timing.Reused && seesAcks {
		c.watch.start(c.socket, began)
	}
	keep, f = x.run(t, c, req, res, req.deadline(res))
	if f == faultStale || c.socket.Withheld() || f == nil && x.head.close {
		why = reasonReceiverClosed
	}
	if c.forwarded && f == nil {
		if f = t.dialer.proxy.ownResponse(&x.head, c.dest, res); f != nil {
			keep = false
		}
	}
	if c.watch.stop(c.busy) {
		keep = false
		if f != nil {
			f = faultSilent
		}
	}
	if req.Interrupt.detach() {
		keep = false
		if f != nil {
			return faultInterrupted, false
		}
	}
	if c.tls != nil && t.dialerOf(c.dest).noteCertificateRequests(c, res) {
		keep = false
		return nil, true
	}
	if c.hasAlternative {
		t.dialerOf(c.dest).failures.noteExchange(c, f, res)
	}
	switch {
	case f == faultStale, c.socket.Withheld():
		return faultStale, false
	case f == nil:
		return nil, false
	case f == faultHTTP2:
		t.dialerOf(c.dest).protocols.set(c.dest, bothHTTPs, time.Now())
	}
	lost := lossOf(c, f, x.responded)
	if res.Timing.Reused {
		t.learn(c, f, lost, began)
		if lost == lostClosed {
			why = reasonReceiverClosed
		}
	}
	return f, lost != notLost && t.mayResend(req, res, f, lost, time.Since(began))
}

// kept returns the newest usable idle connection, or nil.
func (t *Transport) kept(dest destination, owner uint64, deadline time.Time, res *Result) *conn {
	for {
		c := t.pool.get(dest)
		if c == nil {
			return nil
		}
		why := reasonExpired
		if c.trust.holds(res.Started) && t.current(c, owner, deadline, res) {
			now := res.Started.Add(res.Timing.DNS)
			c.busy = now.Sub(c.idle) < busyIdle && c.http2 == nil // checked later, see conn.batch
			switch {
			case now.Sub(c.made) >= t.pool.connFor:
			case now.Sub(c.idle) >= lingerAfter && deadline.Sub(now) < minLingerTimeout:
			case !t.pool.times.allows(c, now):
				why = t.pool.expiry(c, now)
			case c.hasBacklog(), c.endBy(deadline, deadline.Sub(res.Started)) != nil:
				why = reasonFailed
			case c.busy || c.fresh():
				return c
			default:
				t.pool.times.noteClosed(c, time.Now())
				why = reasonReceiverClosed
			}
		}
		t.stale.Add(1)
		t.pool.drop(c, why)
	}
}

// current reports whether the host of an idle connection still resolves to its address. It waits
// for a lookup only if the cached addresses have expired, and for at most renewWait; if DNS is
// down, the connection is kept. If a proxy resolves names, the address is unknown and the
// connection is replaced.
func (t *Transport) current(c *conn, owner uint64, deadline time.Time, res *Result) bool {
	if c.renew.IsZero() || res.Started.Before(c.renew) {
		return true
	}
	began := time.Now()
	if end := began.Add(renewWait); end.Before(deadline) {
		deadline = end
	}
	ctx, cancel := context.WithDeadline(ownedBy(owner), deadline)
	defer cancel()
	addrs, renew, err := t.dialerOf(c.dest).addrs(ctx, c.dest.host, c.dest.port)
	now := time.Now()
	res.Timing.DNS += now.Sub(began)
	if err == nil {
		c.renew, c.hasAlternative = renew, hasOtherOfFamily(addrs, c.remote)
		return slices.Contains(addrs, c.remote)
	}
	c.renew = now.Add(halfTTL)
	var lookup *LookupError
	return errors.Is(err, context.DeadlineExceeded) || errors.As(err, &lookup) && !lookup.NotFound
}

// renewWait is how long an attempt on an idle connection waits for DNS.
const renewWait = 500 * time.Millisecond

// CheckHost checks whether an attempt would be allowed to connect to host. It returns a
// *BlockedError if host is a forbidden address or local name, or resolves only to forbidden
// addresses. It returns a *LookupError if host does not resolve, which may be temporary, and
// ctx.Err() if ctx ends first. While the resolver is down, it soon returns context.DeadlineExceeded.
// It shares the DNS cache with attempts.
func (t *Transport) CheckHost(ctx context.Context, host string, port uint16) error {
	if t.resolver.watch.down.Load() != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, outageWait)
		defer cancel()
	}
	_, _, err := t.dialer.addrs(ctx, hostname.Normalize(host), port)
	return t.checked(host, port, err)
}

// CheckKnown is like CheckHost, but never starts a lookup. known is false if one is needed.
// A name whose last lookup has just gone unanswered is known, with a *LookupError.
func (t *Transport) CheckKnown(host string, port uint16) (known bool, err error) {
	name := hostname.Normalize(host)
	switch err = t.dialer.checkKnown(name, port); {
	case err != errNotKnown:
		return true, t.checked(host, port, err)
	case t.resolver.staysUnanswered(name):
		return true, &LookupError{Name: name, Err: errUnanswered}
	}
	return false, nil
}

// CheckRequest returns why the address guard would refuse req, or nil. It reads only the host, the port,
// Restricted and OperatorURL. A name that is not cached passes, unless DNS resolves it within wait.
// Within that time it also finds the address of a refused private name, unless req is Restricted.
func (t *Transport) CheckRequest(ctx context.Context, req *Request, wait time.Duration) *BlockedError {
	if req.Restricted && weburl.IsBadPort(req.Port) {
		return &BlockedError{Host: req.Host, Restricted: true, badPort: req.Port}
	}
	d, host := t.dialerOf(destination{restricted: req.Restricted, operator: req.OperatorURL}), hostname.Normalize(req.Host)
	if wait > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, wait)
		defer cancel()
	}
	err := d.checkKnown(host, req.Port)
	if err == errNotKnown && wait > 0 {
		_, _, err = d.addrs(ctx, host, req.Port)
	}
	if !errors.Is(err, faultBlocked) {
		return nil
	}
	blocked := t.newBlockedError(req.Host, req.Port, err, req.Restricted)
	if wait > 0 && !req.Restricted {
		t.findAddress(ctx, blocked)
	}
	return blocked
}

func (t *Transport) checked(host string, port uint16, err error) error {
	if errors.Is(err, faultBlocked) {
		t.blocked.Add(1)
		return t.newBlockedError(host, port, err, false)
	}
	return err
}

// LookupTXT returns the TXT records of name, each with its strings joined.
// Aliases are followed; at most 128 records are returned, within 5 s. A name
// without such a record is a *LookupError with NotFound set. Nothing is cached.
func (t *Transport) LookupTXT(ctx context.Context, name string) ([]string, error) {
	return t.resolver.txt(ctx, name)
}

// Stats is a snapshot of a Transport's gauges (first group) and counters (second group).
type Stats struct {
	OpenConns  int64 // in use or idle
	IdleConns  int64
	Hosts      int64 // destinations with kept connections
	DNSEntries int64 // names cached

	Dials   uint64 // connections attempted
	Reuses  uint64 // attempts on a connection that had served before
	Resends uint64 // attempts whose request was sent a second time
	Stale   uint64 // idle connections found closed, expired or with unsolicited data
	Lookups uint64 // DNS lookups not served from the cache
	Blocked uint64 // attempts and checks refused by the address guard
}

// Stats returns the current statistics without locking.
func (t *Transport) Stats() Stats {
	return Stats{
		OpenConns:  t.pool.open.Load(),
		IdleConns:  t.pool.idle.Load(),
		Hosts:      t.pool.hosts.Load(),
		DNSEntries: t.resolver.entries.Load(),
		Dials:      t.dials.Load(),
		Reuses:     t.reuses.Load(),
		Resends:    t.resends.Load(),
		Stale:      t.stale.Load(),
		Lookups:    t.resolver.lookups.Load(),
		Blocked:    t.blocked.Load(),
	}
}
