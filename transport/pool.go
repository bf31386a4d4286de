package transport

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
)

const (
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
type pool struct {
	hostConns  int
	idleConns  int
	maxSockets int64
	maxHosts   int
	maxBytes   int
	connFor    time.Duration // maximum age of a connection
	times      *idleTimes    // locked after mu
	openings   openings      // locked after mu

	open  atomic.Int64 // connections, in use or idle
	idle  atomic.Int64
	hosts atomic.Int64

	// sockets counts each socket from before its dial until after its close.
	sockets atomic.Int64

	mu     sync.Mutex
	stacks *simplelru.LRU[destination, *idleStack]
	slots  []idleSlot     // all idle connections, in no order
	owners map[tenant]int // the weight of each owner's idle connections
	bytes  int
	closed bool
}

// idleStack holds a destination's idle connections; the last is the newest.
type idleStack struct {
	conns  []*conn
	weight int
}

// An idleSlot has the time of a connection's next check, so that a sweep touches only those due.
type idleSlot struct {
	conn *conn
	due  time.Time
}

// pooled is the place of a connection in the pool. It is guarded by pool.mu.
type pooled struct {
	stack *idleStack // nil unless the connection is idle
	slot  int
}

func newPool(o Options) *pool {
	return &pool{
		hostConns:  o.HostConns,
		idleConns:  o.IdleConns,
		maxSockets: int64(o.Conns),
		maxHosts:   o.Hosts,
		maxBytes:   maxIdleBytes,
		connFor:    o.ConnDuration,
		times:      newIdleTimes(o.IdleConnDuration),
		stacks:     newLRU[destination, *idleStack](o.Hosts),
		owners:     make(map[tenant]int),
	}
}

// get removes and returns the newest idle connection to d, or nil. The caller must check that it is
// fresh.
func (p *pool) get(d destination) *conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	stack, ok := p.stacks.Get(d)
	if !ok || len(stack.conns) == 0 {
		return nil
	}
	c := stack.conns[len(stack.conns)-1]
	p.removeLocked(c, len(stack.conns)-1)
	c.proven = true
	return c
}

// reserve counts a socket that is about to be opened. At the bound, it first closes an idle
// connection, if there is one. The reservation ends in release, or with its connection.
func (p *pool) reserve() {
	if p.sockets.Add(1) <= p.maxSockets {
		return
	}
	p.mu.Lock()
	if len(p.slots) == 0 {
		p.mu.Unlock()
		return
	}
	c := p.evictLocked(p.victimLocked(nil))
	p.mu.Unlock()
	p.retire(c, reasonPoolFull)
}

// release ends the reservation of a socket that is closed, or was never opened.
func (p *pool) release() { p.sockets.Add(-1) }

// opened counts a new connection on a reserved socket. It must end in put or drop.
func (p *pool) opened(c *conn) {
	p.open.Add(1)
	p.openings.opened(c.dest)
}

// expiry returns whose limit ends a connection that has been idle for too long by now.
func (p *pool) expiry(c *conn, now time.Time) reason {
	if now.Sub(c.idle) < p.times.longest || c.announced > 0 && c.announced < p.times.longest {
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
	c.idle = now
	c.measure()
	p.mu.Lock()
	evicted := p.addLocked(c)
	p.mu.Unlock()
	for _, c := range evicted {
		p.retire(c, reasonPoolFull)
	}
}

// addLocked adds c, and removes and returns the connections that exceed a bound.
func (p *pool) addLocked(c *conn) (evicted []*conn) {
	stack, known := p.stacks.Get(c.dest)
	if p.closed || known && len(stack.conns) >= p.hostConns {
		return []*conn{c}
	}
	if !known {
		if p.stacks.Len() == p.maxHosts {
			_, oldest, _ := p.stacks.RemoveOldest()
			for len(oldest.conns) > 0 {
				evicted = append(evicted, p.evictLocked(oldest.conns[0]))
			}
		}
		stack = new(idleStack)
		p.stacks.Add(c.dest, stack)
		p.hosts.Store(int64(p.stacks.Len()))
	}
	c.pooled = pooled{stack: stack, slot: len(p.slots)}
	stack.conns = append(stack.conns, c)
	p.slots = append(p.slots, idleSlot{c, c.idle.Add(min(checkInterval, p.times.longestFor(c)))})
	p.countLocked(c, 1)
	for len(p.slots) > p.idleConns || p.bytes > p.maxBytes {
		evicted = append(evicted, p.evictLocked(p.victimLocked(c)))
	}
	return evicted
}

// countLocked adds c to the totals if sign is 1, and subtracts it if sign is -1.
func (p *pool) countLocked(c *conn, sign int) {
	const bytesPerWeight = 64 << 10 // an unusually large connection counts as several
	weight := sign * (1 + c.bytes/bytesPerWeight)
	c.stack.weight += weight
	if c.owner != 0 {
		if sum := p.owners[c.owner] + weight; sum > 0 {
			p.owners[c.owner] = sum
		} else {
			delete(p.owners, c.owner)
		}
	}
	p.bytes += sign * c.bytes
	p.idle.Store(int64(len(p.slots)))
}

// removeLocked takes c, which is at index i of its stack, out of the pool.
func (p *pool) removeLocked(c *conn, i int) {
	c.stack.conns = slices.Delete(c.stack.conns, i, i+1)
	last := len(p.slots) - 1
	p.slots[c.slot] = p.slots[last]
	p.slots[c.slot].conn.slot = c.slot
	p.slots = slices.Delete(p.slots, last, last+1)
	p.countLocked(c, -1)
	c.stack = nil
}

// evictLocked takes c out of the pool for good, and returns it for the caller to close.
func (p *pool) evictLocked(c *conn) *conn {
	p.removeLocked(c, slices.Index(c.stack.conns, c))
	p.forgetEmptyLocked(c.dest)
	return c
}

func (p *pool) forgetEmptyLocked(d destination) {
	if stack, ok := p.stacks.Peek(d); ok && len(stack.conns) == 0 {
		p.stacks.Remove(d)
		p.hosts.Store(int64(p.stacks.Len()))
	}
}

// drop closes a connection that is not in the pool.
func (p *pool) drop(c *conn, why reason) {
	p.mu.Lock()
	p.forgetEmptyLocked(c.dest)
	p.mu.Unlock()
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
	for {
		p.mu.Lock()
		stack, ok := p.stacks.Peek(d)
		if !ok || len(stack.conns) == 0 || !stack.conns[0].idle.Before(t) {
			p.mu.Unlock()
			return
		}
		c := p.evictLocked(stack.conns[0])
		p.mu.Unlock()
		p.drop(c, reasonFailed)
	}
}

// sweep checks the connections that are due by now, and closes those that have no further use.
func (p *pool) sweep(now time.Time) {
	var due []*conn
	p.mu.Lock()
	for i := range p.slots {
		if !p.slots[i].due.After(now) {
			due = append(due, p.slots[i].conn)
		}
	}
	p.mu.Unlock()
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
// if c stays. The lock keeps attempts away from the socket; no call under it can block.
func (p *pool) check(c *conn, now time.Time) (why reason, closed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.stack == nil || p.slots[c.slot].due.After(now) { // an attempt has taken it meanwhile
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
	case idle >= surplusIdle && !slices.Contains(steady, c):
		why = reasonExpired
	default:
		p.slots[c.slot].due = now.Add(min(checkInterval, limit-idle))
		return reasonBusy, false
	}
	p.evictLocked(c)
	return why, closed
}

// close closes every idle connection; those in use are closed by put.
func (p *pool) close() {
	var all []*conn
	p.mu.Lock()
	p.closed = true
	for len(p.slots) > 0 {
		all = append(all, p.evictLocked(p.slots[0].conn))
	}
	p.stacks.Purge()
	p.hosts.Store(0)
	p.mu.Unlock()
	for _, c := range all {
		p.retire(c, reasonExpired)
	}
}

// newLRU returns a cache of size entries, at least one. Its owner provides locking.
func newLRU[K comparable, V any](size int) *simplelru.LRU[K, V] {
	cache, _ := simplelru.NewLRU[K, V](max(1, size), nil) // only a size below 1 is an error
	return cache
}
