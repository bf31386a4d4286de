package transport

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"time"
)

const (
	minDialTime = time.Second // per address, when several remain

	// raceDelay is how long a connect runs before the next address is tried beside it (RFC 8305).
	raceDelay = 250 * time.Millisecond
)

// connect opens a connection to one of addrs, and sets res.RemoteIP and res.Tried.
func (d *dialer) connect(dest destination, addrs []netip.Addr, isRetry bool, deadline time.Time, res *Result) (tcp *net.TCPConn, err error) {
	switch len(addrs) {
	case 0: // the proxy resolves the name
		ctx, cancel := context.WithDeadline(context.Background(), deadline)
		defer cancel()
		return d.proxy.connect(ctx, dest, netip.Addr{})
	case 1:
		res.RemoteIP = addrs[0]
		tcp, err = d.connectOne(context.Background(), dest, addrs[0], time.Until(deadline))
	default:
		r := dialRace{dialer: d, dest: dest, deadline: deadline, order: d.failures.candidates(dest, addrs, isRetry, d.random)}
		result := r.run()
		tcp, err = result.tcp, result.err
		res.RemoteIP, addrs = r.order[result.index], r.order[:r.started]
	}
	if err != nil && connectFault(err) != faultBlocked {
		res.Tried = slices.Clone(addrs)
	}
	return tcp, err
}

func (d *dialer) connectOne(ctx context.Context, dest destination, addr netip.Addr, share time.Duration) (*net.TCPConn, error) {
	ctx, cancel := context.WithTimeout(ctx, share)
	defer cancel()
	to := netip.AddrPortFrom(addr, dest.port)
	if d.proxy.serves(dest.host, addr, dest.port) {
		if err := d.control(ctx, "tcp", to.String(), nil); err != nil {
			return nil, err
		}
		return d.proxy.connect(ctx, dest, addr)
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

// A dialRace connects to the first of several addresses that accepts a connection.
//
// An address starts when the previous one has failed, or beside it after raceDelay. Each gets only a
// share of the remaining time, because the next address must wait in two cases:
//
//   - No socket is spare. A process without descriptors exits.
//   - It is the first IPv6 address. A receiver that allows only our IPv4 address would accept the
//     connection, and then reject the delivery permanently.
type dialRace struct {
	dialer   *dialer
	dest     destination
	deadline time.Time
	order    []netip.Addr

	started int // addresses of order
	running int // connects; the attempt has reserved the socket of one, and the others are spare
	results chan dialResult
}

// A dialResult is the end of the connect to dialRace.order[index].
type dialResult struct {
	index int
	tcp   *net.TCPConn
	err   error
}

// run returns the first connection, or else the failure of the address that started last.
// All other connects have ended by then.
func (r *dialRace) run() dialResult {
	r.results = make(chan dialResult, len(r.order))
	ctx, cancel := context.WithCancel(context.Background())
	defer r.closeLosers()
	defer cancel()
	var last dialResult
	for r.startNext(ctx); r.running > 0; r.startNext(ctx) {
		var delay <-chan time.Time
		if r.started < len(r.order) {
			delay = time.After(raceDelay)
		}
		select {
		case <-delay:
		case result := <-r.results:
			r.running--
			if result.err == nil {
				r.dialer.failures.note(r.dest, r.order[:result.index]...) // they had a head start
				return result
			}
			if r.running > 0 {
				r.dialer.pool.releaseSpare(r.socketsPerConnect())
			}
			if connectFault(result.err) == faultNoResources {
				r.order = r.order[:r.started] // further addresses would fail too
			} else {
				r.dialer.failures.note(r.dest, r.order[result.index])
			}
			if result.index >= last.index {
				last = result
			}
		}
	}
	return last
}

// startNext starts the connect to the next address, if there is one that may start now.
func (r *dialRace) startNext(ctx context.Context) {
	next, left := r.started, time.Until(r.deadline)
	if next == len(r.order) || next > 0 && left <= 0 {
		return
	}
	addr := r.order[next]
	if r.running > 0 && (addr.Is4() != r.order[next-1].Is4() || !r.dialer.pool.reserveSpare(r.socketsPerConnect())) {
		return
	}
	r.started++
	r.running++
	share := min(max(left/time.Duration(len(r.order)-next), minDialTime), left)
	go func() {
		tcp, err := r.dialer.connectOne(ctx, r.dest, addr, share)
		r.results <- dialResult{next, tcp, err}
	}()
}

// closeLosers waits for the canceled connects that have run beside the winner.
func (r *dialRace) closeLosers() {
	for range r.running {
		if result := <-r.results; result.err == nil {
			result.tcp.Close()
		}
		r.dialer.pool.releaseSpare(r.socketsPerConnect())
	}
}

func (r *dialRace) socketsPerConnect() int64 {
	if r.dialer.proxy != nil { // see withSocket
		return 2
	}
	return 1
}
