package transport

import (
	"hash/maphash"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
)

const (
	// shardCount is the number of shards of the pool and of each memo: twice the cores of a large server.
	shardCount = 64

	// maxIdleBytes is the budget for the memory of idle connections, as conn.measure estimates it.
	maxIdleBytes = 256 << 20

	// checkInterval is how often the sweep looks at an idle connection.
	checkInterval = 5 * time.Second

	// A destination keeps its newest steadyConns connections for the whole idle time. Others are
	// left from a burst, and are closed at the first check after surplusIdle.
	steadyConns = 4
	surplusIdle = 10 * time.Second
)

// destination is the key of kept connections: scheme, host and port.
type destination struct {
	host string // normal form
	port uint16
	tls  bool

	// These separate the connections of Restricted requests and of an OperatorURL, which pass other guards.
	restricted bool
	operator   bool
	credential uint64 // see TLSCredential
}

// pool keeps idle connections, newest first: a destination that needs few
// connections uses few, and the rest are closed as surplus.
//
// A destination is in the pool only while it has a kept connection, idle or in use.
// Connections leave one at a time, so that few are open without being counted.
//
// The pool is sharded by destination, and taking or returning a connection locks only its shard. The
// bounds apply to the totals of all shards, because a few destinations often have most connections.
type pool struct {
	hostConns  int
	idleConns  int64
	maxSockets int64
	maxHosts   int64
	maxBytes   int64
	connFor    time.Duration // maximum age of a connection
	times      *idleTimes    // locked after a shard
	openings   openings

	shards [shardCount]poolShard
	poolTotals
	open   atomic.Int64 // connections, in use or idle
	closed atomic.Bool

	// sockets counts each socket from before its dial until after its close.
	sockets atomic.Int64
	spares  atomic.Int64 // how many of Options.SpareConns are not reserved

	// evicting keeps two goroutines from evicting for the same excess. It is locked before a shard.
	evicting sync.Mutex
}

func newPool(o Options) *pool {
	p := &pool{
		hostConns:  o.HostConns,
		idleConns:  int64(o.IdleConns),
		maxSockets: int64(o.Conns),
		maxHosts:   int64(o.Hosts),
		maxBytes:   maxIdleBytes,
		connFor:    o.ConnDuration,
		times:      newIdleTimes(o.IdleConnDuration),
	}
	p.spares.Store(int64(o.SpareConns))
	for i := range p.shards {
		p.shards[i].totals = &p.poolTotals
		p.shards[i].stacks = newLRU[destination, *idleStack](math.MaxInt) // trim enforces maxHosts
	}
	return p
}

func (p *pool) shardOf(d destination) *poolShard {
	return &p.shards[maphash.Comparable(hostSeed, d)%shardCount]
}

// get removes and returns the newest idle connection to d, or nil. The caller must check that it is
// fresh.
func (p *pool) get(d destination) *conn {
	s := p.shardOf(d)
	s.mu.Lock()
	defer s.mu.Unlock()
	stack, ok := s.stacks.Peek(d)
	if !ok || len(stack.conns) == 0 {
		return nil
	}
	c := stack.conns[len(stack.conns)-1]
	s.removeLocked(c, len(stack.conns)-1)
	c.proven = true
	return c
}

// reserve counts a socket that is about to be opened. At the bound, it first closes an idle
// connection, if there is one. The reservation ends in release, or with its connection.
func (p *pool) reserve() {
	if p.sockets.Add(1) <= p.maxSockets {
		return
	}
	for p.idle.Load() > 0 {
		if c := p.evictOne(nil); c != nil {
			p.retire(c, reasonPoolFull)
			return
		}
	}
}

// release ends the reservation of a socket that is closed, or was never opened.
func (p *pool) release() { p.sockets.Add(-1) }

// reserveSpare reserves n sockets that no attempt can need, or reports false if too few are left.
func (p *pool) reserveSpare(n int64) bool {
	if p.spares.Add(-n) < 0 {
		p.spares.Add(n)
		return false
	}
	for range n {
		p.reserve()
	}
	return true
}

// releaseSpare ends a reservation of reserveSpare.
func (p *pool) releaseSpare(n int64) {
	p.sockets.Add(-n)
	p.spares.Add(n)
}

// opened counts a new connection on a reserved socket. It must end in put or drop.
func (p *pool) opened(c *conn) {
	p.open.Add(1)
	p.openings.opened(c.dest)
}

// expiry returns whose limit ends a connection that has been idle for too long by now.
func (p *pool) expiry(c *conn, now time.Time) reason {
	if own := p.times.ownLimit(c); now.Sub(c.idle) < own || c.announced > 0 && c.announced < own {
		return reasonReceiverClosed
	}
	return reasonExpired
}

// put keeps c after an attempt, for the next one, unless it is old. At a bound, c or other
// connections are closed.
func (p *pool) put(c *conn, now time.Time) {
	if now.Sub(c.made) >= p.connFor {
		p.drop(c, reasonExpired)
		return
	}
	c.idle, c.lingers = now, false
	c.measure()
	s, due := p.shardOf(c.dest), now.Add(min(checkInterval, p.times.longestFor(c)))
	s.mu.Lock()
	added := !p.closed.Load() && s.addLocked(c, due, p.hostConns)
	s.mu.Unlock()
	if !added {
		p.retire(c, reasonPoolFull)
		return
	}
	for _, evicted := range p.trim(c) {
		p.retire(evicted, reasonPoolFull)
	}
}

// drop closes a connection that is not in the pool.
func (p *pool) drop(c *conn, why reason) {
	s := p.shardOf(c.dest)
	s.mu.Lock()
	s.forgetEmptyLocked(c.dest)
	s.mu.Unlock()
	p.open.Add(-1)
	p.openings.ended(c.dest, why)
	c.abort()
	p.release()
}

// retire closes a connection that was evicted.
func (p *pool) retire(c *conn, why reason) {
	p.open.Add(-1)
	p.openings.ended(c.dest, why)
	c.retire()
	p.release()
}

// dropOlder closes the connections to d that have been idle since before t.
func (p *pool) dropOlder(d destination, t time.Time) {
	s := p.shardOf(d)
	for {
		s.mu.Lock()
		stack, ok := s.stacks.Peek(d)
		if !ok || len(stack.conns) == 0 || !stack.conns[0].idle.Before(t) {
			s.mu.Unlock()
			return
		}
		c := s.evictLocked(stack.conns[0])
		s.mu.Unlock()
		p.drop(c, reasonFailed)
	}
}

// sweep checks the connections that are due by now, and closes those that have no further use.
func (p *pool) sweep(now time.Time) {
	var due []*conn
	for i := range p.shards {
		due = p.shards[i].appendDue(due, now)
	}
	for _, c := range due {
		switch why, closed := p.check(c, now); {
		case closed:
			p.drop(c, why) // an alert would only be answered with a reset
		case why != reasonBusy:
			p.retire(c, why)
		}
	}
}

// check evicts c if it has expired, is surplus, or was closed by its receiver. It returns reasonBusy
// if c stays. The shard's lock keeps attempts away from the socket; no call under it can block.
func (p *pool) check(c *conn, now time.Time) (why reason, closed bool) {
	s := p.shardOf(c.dest)
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.stack == nil || s.slots[c.slot].due.After(now) { // an attempt has taken it meanwhile
		return reasonBusy, false
	}
	idle, limit := now.Sub(c.idle), p.times.limit(c, now)
	steady := c.stack.conns[max(len(c.stack.conns)-steadyConns, 0):]
	switch {
	case !c.undisturbed():
		p.times.noteClosed(c, now)
		why, closed = reasonReceiverClosed, true
	case idle >= limit:
		why = p.expiry(c, now)
	case idle >= surplusIdle && !slices.Contains(steady, c), now.Sub(c.made) >= p.connFor:
		why = reasonExpired
	default:
		if c.lingers = idle >= lingerAfter; c.lingers {
			c.keepAlive()
		}
		s.slots[c.slot].due = now.Add(min(checkInterval, limit-idle))
		return reasonBusy, false
	}
	s.evictLocked(c)
	return why, closed
}

// close closes every idle connection; those in use are closed by put.
func (p *pool) close() {
	p.closed.Store(true)
	for i := range p.shards {
		for _, c := range p.shards[i].evictOldestHosts(math.MaxInt) {
			p.retire(c, reasonExpired)
		}
	}
}

// newLRU returns a cache of size entries, at least one. Its owner provides locking.
func newLRU[K comparable, V any](size int) simplelru.LRUCache[K, V] {
	cache, _ := simplelru.NewLRU[K, V](max(1, size), nil) // only a size below 1 is an error
	return cache
}
