package transport

import (
	"fmt"
	"runtime"
	"sync"
	"testing"
	"time"
)

func TestAttemptLocksOnlyItsShard(t *testing.T) {
	tr := open(t)
	req := to(receiver(t, responding(always(reply(200, "")))), "POST", "/", "{}")
	own := tr.pool.shardOf(destination{host: req.Host, port: req.Port})
	used := map[*poolShard]bool{}
	for i := range 100 * shardCount {
		s := tr.pool.shardOf(destination{host: fmt.Sprint("host", i)})
		if s != own && !used[s] {
			s.mu.Lock()
			defer s.mu.Unlock()
		}
		used[s] = true
	}
	if len(used) != shardCount {
		t.Errorf("the destinations use %d shards", len(used))
	}
	tr.pool.evicting.Lock()
	defer tr.pool.evicting.Unlock()
	second := make(chan *Result, 1)
	go func() {
		do(tr, req)
		second <- do(tr, req)
	}()
	select {
	case res := <-second:
		if res.Outcome != Delivered || !res.Timing.Reused {
			t.Errorf("%+v", res)
		}
	case <-time.After(patience):
		t.Error("an attempt waits for a lock of other destinations")
	}
}

func TestOneShardMayFillThePool(t *testing.T) {
	const size = 20
	pt := newPoolTest(t, func(o *Options) { o.IdleConns, o.Hosts, o.Conns = size, size, size })
	pt.p.maxBytes = size * plainConnBytes
	for i, added := 0, 0; added < size; i++ {
		if host := fmt.Sprint("host", i); pt.p.shardOf(destination{host: host, port: 80}) == &pt.p.shards[0] {
			pt.p.put(pt.used(host), pt.now)
			added++
		}
	}
	pt.counts(size, size, size)
}

// concurrently runs 16 threads that each call use for 500 hosts. dial returns a new connection.
func (pt *poolTest) concurrently(use func(host int, dial func(destination) *conn)) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(16))
	shared := idleConn(pt.TB, pt.ln, "").socket // the pool only closes it
	var workers sync.WaitGroup
	for worker := range 16 {
		workers.Go(func() {
			for i := range 500 {
				use(500*worker+i, func(d destination) *conn {
					c := &conn{socket: shared, dest: d, made: pt.now, owner: tenant(worker)}
					pt.p.reserve()
					pt.p.opened(c)
					return c
				})
			}
		})
	}
	workers.Wait()
}

func TestConcurrentReturnsLeaveThePoolExactlyFull(t *testing.T) {
	const size = 100
	for name, bound := range map[string]func(*pool){
		"connections": func(p *pool) { p.idleConns = size },
		"hosts":       func(p *pool) { p.maxHosts = size },
		"bytes":       func(p *pool) { p.maxBytes = size * plainConnBytes },
	} {
		t.Run(name, func(t *testing.T) {
			pt := newPoolTest(t, func(*Options) {})
			bound(pt.p)
			for i := range size {
				pt.p.put(pt.used(fmt.Sprint("first", i)), pt.now)
			}
			pt.concurrently(func(host int, dial func(destination) *conn) {
				pt.p.put(dial(destination{host: fmt.Sprint(host)}), pt.now)
				if n := pt.p.idle.Load(); n < size && name == "connections" { // hosts and bytes are counted a moment sooner
					t.Errorf("evictions have left %d connections", n)
				}
			})
			pt.counts(size, size, size)
		})
	}
}

func TestPoolCountsEveryConnectionOnceBesideEvictions(t *testing.T) {
	pt := newPoolTest(t, func(o *Options) { o.IdleConns, o.Hosts, o.Conns = 20, 18, 24 })
	pt.concurrently(func(host int, dial func(destination) *conn) {
		d := destination{host: fmt.Sprint(host % 30)}
		c := pt.p.get(d)
		if c == nil {
			c = dial(d)
		}
		runtime.Gosched()
		pt.p.put(c, pt.now)
	})
	if idle := pt.p.idle.Load(); idle > 20 || pt.p.hosts.Load() > 18 || pt.p.open.Load() != idle || pt.p.sockets.Load() != idle {
		t.Errorf("%d idle, %d open, %d sockets, %d hosts", idle, pt.p.open.Load(), pt.p.sockets.Load(), pt.p.hosts.Load())
	}
}
