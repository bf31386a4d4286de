package transport

import (
	"hash/maphash"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
)

// destination is the key of kept connections: scheme, host and port.
type destination struct {
	host string // normal form
	port uint16
	tls  bool

	// restricted separates the connections of Restricted requests, which pass a different guard.
	restricted bool
}

// pool keeps idle connections, newest first: a destination that needs few
// connections uses few, and the rest reach the idle timeout.
//
//	shard = hash(destination) ── destinations, LRU ── idle connections, a stack
//
// A destination is in the pool only while it has, or lately had, an idle
// connection. Connections in use are not in it.
type pool struct {
	shards [poolShards]poolShard
	seed   maphash.Seed

	hostConns int
	idleConns int64
	idleFor   time.Duration // how long a connection may be idle
	connFor   time.Duration // maximum age of a connection

	open  atomic.Int64 // connections, in use or idle
	idle  atomic.Int64
	hosts atomic.Int64

	closed atomic.Bool
}

const poolShards = 32

type poolShard struct {
	mu    sync.Mutex
	hosts *simplelru.LRU[destination, *idleStack]
}

// idleStack holds a destination's idle connections; the last is the newest.
type idleStack struct{ conns []*conn }

func newPool(o Options) *pool {
	p := &pool{
		seed:      maphash.MakeSeed(),
		hostConns: o.HostConns,
		idleConns: int64(o.IdleConns),
		idleFor:   o.IdleConnDuration,
		connFor:   o.ConnDuration,
	}
	for i := range p.shards {
		p.shards[i].hosts = newLRU[destination, *idleStack](o.Hosts / poolShards)
	}
	return p
}

func (p *pool) shard(d destination) *poolShard {
	return &p.shards[maphash.Comparable(p.seed, d)%poolShards]
}

// get removes and returns the newest idle connection to d, or nil. The caller must check that it is
// fresh.
func (p *pool) get(d destination) *conn {
	s := p.shard(d)
	s.mu.Lock()
	defer s.mu.Unlock()
	stack, ok := s.hosts.Get(d)
	if !ok || len(stack.conns) == 0 {
		return nil
	}
	last := len(stack.conns) - 1
	c := stack.conns[last]
	stack.conns[last] = nil
	stack.conns = stack.conns[:last]
	p.idle.Add(-1)
	return c
}

// put keeps c after an attempt, for the next one. c is closed instead when it is old or a
// bound is reached.
func (p *pool) put(c *conn, now time.Time) {
	if now.Sub(c.made) >= p.connFor || p.idle.Load() >= p.idleConns {
		p.drop(c)
		return
	}
	c.idle = now
	s := p.shard(c.dest)
	s.mu.Lock()
	stack, ok := s.hosts.Get(c.dest)
	var evicted *idleStack
	if !ok {
		stack = &idleStack{}
		_, oldest, _ := s.hosts.GetOldest()
		if s.hosts.Add(c.dest, stack) {
			evicted = oldest
		} else {
			p.hosts.Add(1)
		}
	}
	// closed is read under the lock, so that close finds the connections put before.
	kept := len(stack.conns) < p.hostConns && !p.closed.Load()
	if kept {
		stack.conns = append(stack.conns, c)
		p.idle.Add(1)
	}
	s.mu.Unlock()

	if !kept {
		p.drop(c)
	}
	if evicted != nil {
		p.retire(evicted.conns)
	}
}

// drop closes a connection that is not in the pool.
func (p *pool) drop(c *conn) {
	p.open.Add(-1)
	c.abort()
}

// retire closes connections that were taken out of the pool idle.
func (p *pool) retire(conns []*conn) {
	p.idle.Add(-int64(len(conns)))
	p.open.Add(-int64(len(conns)))
	for _, c := range conns {
		c.retire()
	}
}

// sweep closes connections that have been idle too long by now and drops destinations
// without idle connections.
func (p *pool) sweep(now time.Time) {
	for i := range p.shards {
		s := &p.shards[i]
		var old []*conn
		s.mu.Lock()
		for _, d := range s.hosts.Keys() {
			stack, _ := s.hosts.Peek(d)
			n := 0
			for n < len(stack.conns) && now.Sub(stack.conns[n].idle) >= p.idleFor {
				n++
			}
			old = append(old, stack.conns[:n]...)
			if stack.conns = slices.Delete(stack.conns, 0, n); len(stack.conns) == 0 {
				s.hosts.Remove(d)
				p.hosts.Add(-1)
			}
		}
		s.mu.Unlock()
		p.retire(old)
	}
}

// close closes every idle connection; those in use are closed by put.
func (p *pool) close() {
	p.closed.Store(true)
	for i := range p.shards {
		s := &p.shards[i]
		var all []*conn
		s.mu.Lock()
		for _, stack := range s.hosts.Values() {
			all = append(all, stack.conns...)
			p.hosts.Add(-1)
		}
		s.hosts.Purge()
		s.mu.Unlock()
		p.retire(all)
	}
}

// newLRU returns a cache of size entries, at least one. Its owner provides locking.
func newLRU[K comparable, V any](size int) *simplelru.LRU[K, V] {
	cache, _ := simplelru.NewLRU[K, V](max(1, size), nil) // only a size below 1 is an error
	return cache
}
