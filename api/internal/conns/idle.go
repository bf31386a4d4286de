package conns

import (
	"math"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"
)

// At a connection limit, a new connection displaces an idle one.
//
// A connection that has sent a valid key is idle between requests. Any other is idle whenever no
// handler is running for it, so a partial request or an unread response cannot hold a slot. Both
// get a grace period: closing a connection that is about to be used gives its client an error,
// which is worse than a 503 for the new connection.
const (
	keyedGrace   = time.Second
	keylessGrace = 100 * time.Millisecond
)

// Special values of Conn.idleFrom and Conn.closableFrom.
const (
	connBusy      = math.MaxInt64
	connDisplaced = math.MaxInt64 - 1
)

// storeUnlessDisplaced stores a value of idleFrom or closableFrom. It reports false if another
// goroutine has decided to close the connection.
func storeUnlessDisplaced(from *atomic.Int64, t int64) bool {
	old := from.Load()
	return old != connDisplaced && (old == t || from.CompareAndSwap(old, t))
}

// markBusy protects c from displacement. It reports false if that is too late.
func (c *Conn) markBusy() bool { return storeUnlessDisplaced(&c.idleFrom, connBusy) }

// markIdle lets c be displaced after a grace period.
func (c *Conn) markIdle(grace time.Duration) {
	storeUnlessDisplaced(&c.idleFrom, int64(time.Since(epoch)+grace))
}

// TrackState is called by fasthttp at a request's first byte and after its response.
func TrackState(nc net.Conn, state fasthttp.ConnState) {
	c, ok := nc.(*Conn)
	switch {
	case !ok:
	case state == fasthttp.StateActive:
		storeUnlessDisplaced(&c.closableFrom, connBusy)
		if c.keyed.Load() {
			c.markBusy()
		}
	case state == fasthttp.StateIdle:
		storeUnlessDisplaced(&c.closableFrom, 0)
		c.tracker.responses.release(&c.response)
		if c.keyed.Load() {
			c.markIdle(keyedGrace)
		}
	}
}

// displaceLocked unregisters the connection that has been idle longest, preferring those
// without a key, and returns it for closing; nil if none is idle. A valid source
// restricts the choice to that source.
func (tr *Tracker) displaceLocked(source netip.Addr) *Conn {
	now := int64(time.Since(epoch))
	for {
		var best *Conn
		var bestFrom int64
		var bestKeyed bool
		for c := range tr.open {
			from, keyed := c.idleFrom.Load(), c.keyed.Load()
			if from > now || c.spare || source.IsValid() && c.source != source {
				continue
			}
			isBetter := bestKeyed && !keyed || bestKeyed == keyed && from < bestFrom
			if best == nil || isBetter {
				best, bestFrom, bestKeyed = c, from, keyed
			}
		}
		if best == nil {
			return nil
		}
		if best.idleFrom.CompareAndSwap(bestFrom, connDisplaced) {
			tr.removeLocked(best)
			best.endWaits()
			tr.displaced.Inc()
			return best
		}
	}
}

// sourceOf returns the key for the per-address limit: the IPv4 address, or the IPv6 /64, since one
// host can use a whole /64. For a Unix socket it returns the zero Addr.
func sourceOf(remote net.Addr) netip.Addr {
	t, ok := remote.(*net.TCPAddr)
	if !ok {
		return netip.Addr{}
	}
	a := t.AddrPort().Addr().Unmap()
	if a.Is6() {
		return netip.PrefixFrom(a, 64).Masked().Addr()
	}
	return a
}
