package transport

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"
)

// idleConn returns a connection to a listener that never writes.
func idleConn(t testing.TB, ln net.Listener, host string) *conn {
	t.Helper()
	raw, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	s, err := newSocket(raw.(*net.TCPConn), false)
	if err != nil {
		t.Fatal(err)
	}
	return &conn{Conn: s, socket: s, dest: destination{host: host, port: 80}}
}

func isClosed(c *conn) bool { return c.socket.SetDeadline(time.Time{}) != nil }

type poolTest struct {
	testing.TB
	p   *pool
	ln  net.Listener
	now time.Time
}

func newPoolTest(t testing.TB, change func(*Options)) *poolTest {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	o, err := Options{}.withDefaults()
	if err != nil {
		t.Fatal(err)
	}
	change(&o)
	pt := &poolTest{t, newPool(o), ln, time.Unix(1_700_000_000, 0)}
	t.Cleanup(func() {
		pt.p.close()
		pt.counts(0, 0, 0)
		if n := pt.p.bytes.Load(); n != 0 {
			t.Errorf("an empty pool counts %d bytes", n)
		}
		for i := range pt.p.owners {
			if weight := pt.p.owners[i].Load(); weight != 0 {
				t.Errorf("in an empty pool, an owner has the weight %d", weight)
			}
		}
		ln.Close()
	})
	return pt
}

// used is a connection that an attempt has just finished with.
func (pt *poolTest) used(host string) *conn {
	c := idleConn(pt.TB, pt.ln, host)
	c.made = pt.now
	pt.p.reserve()
	pt.p.open.Add(1)
	return c
}

func (pt *poolTest) counts(open, idle, hosts int64) {
	pt.Helper()
	if a, b, c := pt.p.open.Load(), pt.p.idle.Load(), pt.p.hosts.Load(); a != open || b != idle || c != hosts {
		pt.Errorf("%d open, %d idle, %d hosts; want %d, %d, %d", a, b, c, open, idle, hosts)
	}
}

// The newest idle connection is reused first. The others are closed when their idle timeout
// expires, and no earlier.
func TestPoolUsesTheNewestAndClosesTheOldest(t *testing.T) {
	pt := newPoolTest(t, func(o *Options) { o.IdleConnDuration = 4 * time.Second })
	var conns []*conn
	for range 3 {
		conns = append(conns, pt.used("a"))
		pt.p.put(conns[len(conns)-1], pt.now)
		pt.now = pt.now.Add(time.Second)
	}
	pt.counts(3, 3, 1)
	if got := pt.p.get(conns[0].dest); got != conns[2] {
		t.Error("not the newest")
	}
	if got := pt.p.get(destination{host: "a", port: 81}); got != nil {
		t.Error("another port's connection")
	}
	if got := pt.p.get(destination{host: "a", port: 80, tls: true}); got != nil {
		t.Error("another scheme's connection")
	}
	pt.p.put(conns[2], pt.now)
	start := pt.now.Add(-3 * time.Second) // when conns[0] became idle
	pt.p.sweep(start.Add(4*time.Second - 1))
	pt.counts(3, 3, 1)
	pt.p.sweep(start.Add(4 * time.Second))
	pt.counts(2, 2, 1)
	if !isClosed(conns[0]) || isClosed(conns[1]) || isClosed(conns[2]) {
		t.Error("the wrong one was closed")
	}
	pt.p.sweep(start.Add(time.Hour))
	pt.counts(0, 0, 0)
}

// A connection is not reused beyond its maximum age, so that DNS changes take effect.
func TestPoolRetiresByAge(t *testing.T) {
	pt := newPoolTest(t, func(o *Options) { o.ConnDuration = time.Minute })
	c := pt.used("a")
	pt.p.put(c, pt.now.Add(time.Minute-1))
	pt.counts(1, 1, 1)
	pt.p.put(pt.p.get(c.dest), pt.now.Add(time.Minute))
	pt.counts(0, 0, 0)
	if !isClosed(c) {
		t.Error("kept beyond its age")
	}
}

// At a limit, the pool closes the connection or evicts the least recently used destination.
func TestPoolBounds(t *testing.T) {
	pt := newPoolTest(t, func(o *Options) { o.HostConns = 2; o.IdleConns = 5 })
	for range 4 {
		pt.p.put(pt.used("a"), pt.now)
	}
	pt.counts(2, 2, 1)
	for i := range 4 {
		pt.p.put(pt.used(fmt.Sprint("b", i)), pt.now)
	}
	if idle := pt.p.idle.Load(); idle != 5 || pt.p.open.Load() != 5 {
		t.Errorf("%d idle, %d open", idle, pt.p.open.Load())
	}

	pt = newPoolTest(t, func(o *Options) { o.Hosts = 2 })
	hosts := []string{"first", "second", "third"}
	old, newer := pt.used(hosts[0]), pt.used(hosts[1])
	pt.p.put(old, pt.now)
	pt.p.put(newer, pt.now.Add(1))
	pt.p.put(pt.p.get(old.dest), pt.now.Add(2)) // old is now the one used last
	pt.p.put(pt.used(hosts[2]), pt.now.Add(3))
	pt.counts(2, 2, 2)
	if !isClosed(newer) || isClosed(old) {
		t.Error("the least recently used destination was not evicted")
	}
}

// A connection returned after close is closed.
func TestPoolClosed(t *testing.T) {
	pt := newPoolTest(t, func(*Options) {})
	idle, busy := pt.used("a"), pt.used("a")
	pt.p.put(idle, pt.now)
	pt.p.close()
	pt.p.put(busy, pt.now)
	if !isClosed(idle) || !isClosed(busy) {
		t.Error("open after close")
	}
	pt.p.sweep(pt.now)
}

func TestPoolKeepsConnectionsToManyPortsOfOneHost(t *testing.T) {
	const ports = 20
	pt := newPoolTest(t, func(o *Options) { o.Hosts = ports })
	for port := range uint16(ports) {
		c := pt.used("gateway")
		c.dest.port = port
		pt.p.put(c, pt.now)
	}
	pt.counts(ports, ports, ports)
}

func TestPoolClosesSurplusOfABurstEarly(t *testing.T) {
	pt := newPoolTest(t, func(*Options) {})
	var newest *conn
	for range 20 {
		newest = pt.used("a")
		pt.p.put(newest, pt.now)
	}
	pt.p.sweep(pt.now.Add(checkInterval))
	pt.counts(20, 20, 1)
	pt.p.sweep(pt.now.Add(surplusIdle))
	pt.counts(steadyConns, steadyConns, 1)
	pt.p.sweep(pt.now.Add(time.Minute - 1))
	if isClosed(newest) {
		t.Error("the newest connection was closed within a minute")
	}
	pt.p.sweep(pt.now.Add(time.Minute))
	pt.counts(0, 0, 0)
}

// Idle connections never keep a descriptor from an attempt.
func TestAttemptsTakeTheirSocketsBackFromIdleConnections(t *testing.T) {
	const size = 8
	pt := newPoolTest(t, func(o *Options) { o.Conns = size })
	var idle, inUse []*conn
	for i := range size {
		idle = append(idle, pt.used(fmt.Sprint("host", i)))
		pt.p.put(idle[i], pt.now)
	}
	pt.p.put(pt.p.get(idle[0].dest), pt.now) // a kept connection needs no further socket
	pt.counts(size, size, size)
	for left := size - 1; left >= 0; left-- {
		inUse = append(inUse, pt.used("busy"))
		if idle = slices.DeleteFunc(idle, isClosed); len(idle) != left {
			t.Fatalf("%d idle connections are open beside %d in use", len(idle), len(inUse))
		}
	}
	inUse = append(inUse, pt.used("busy")) // an attempt is never refused
	for _, c := range inUse {
		pt.p.drop(c, reasonFailed)
	}
	if n := pt.p.sockets.Load(); n != 0 {
		t.Errorf("%d sockets are still reserved", n)
	}
}

func TestDialAtTheBoundClosesAGreedyOwnersConnection(t *testing.T) {
	const size = 64
	pt := newPoolTest(t, func(o *Options) { o.Conns = size })
	var others []*conn
	for i := range size {
		c := pt.used(fmt.Sprint("host", i))
		if i < size/8 {
			others = append(others, c)
		} else {
			c.owner, c.proven = 7, true
		}
		pt.p.put(c, pt.now)
	}
	for range size / 4 {
		pt.p.reserve()
	}
	pt.counts(size-size/4, size-size/4, size-size/4)
	if slices.ContainsFunc(others, isClosed) {
		t.Error("an owner with one connection lost it")
	}
}

func TestDialClosesIdleConnectionsBeforeItConnects(t *testing.T) {
	const conns = 3
	var current atomic.Pointer[Transport]
	var mostIdle atomic.Int64 // when a connection arrived
	serve := func(c net.Conn) {
		mostIdle.Store(max(mostIdle.Load(), current.Load().Stats().IdleConns))
		responding(always(reply(200, "")))(c)
	}
	proxy := serveProxy(t, receiver(t, serve))
	for _, proxied := range []bool{false, true} {
		tr, want := open(t, func(o *Options) { o.Conns = conns }), int64(conns-1)
		if proxied { // its dial may take two sockets
			tr, want = open(t, proxy.use, func(o *Options) { o.Conns, o.ProxyResolves = conns, true }), conns-2
		}
		current.Store(tr)
		mostIdle.Store(0)
		for i := range 2 * conns {
			req := to(receiver(t, serve), "POST", "/", "{}")
			if proxied {
				req.Host = fmt.Sprintf("hooks%d.example.com", i)
			}
			if res := do(tr, req); res.Outcome != Delivered {
				t.Fatal(res.Error())
			}
		}
		if got := mostIdle.Load(); got != want {
			t.Errorf("proxied %t: %d idle connections beside a dial, want %d", proxied, got, want)
		}
	}
}

// The idle connections of one host, application or account cannot displace all others.
func TestFullPoolProtectsOthersFromOneHostOrOwner(t *testing.T) {
	const size = 64
	for name, greedy := range map[string]func(pt *poolTest, i int) *conn{
		"host": func(pt *poolTest, _ int) *conn { return pt.used("busy") },
		"owner": func(pt *poolTest, i int) *conn {
			c := pt.used(fmt.Sprint("owned", i))
			c.owner = 7
			return c
		},
	} {
		pt := newPoolTest(t, func(o *Options) { o.IdleConns = size })
		putOthers := func(n int) (others []*conn) {
			for i := range n {
				others = append(others, pt.used(fmt.Sprint("other", i)))
				pt.p.put(others[i], pt.now)
			}
			return others
		}
		others := putOthers(size)
		for i := range 2 * size {
			pt.p.put(greedy(pt, i), pt.now)
		}
		if left := slices.DeleteFunc(others, isClosed); len(left) < size-size/evictionSamples {
			t.Errorf("one %s left the others %d of %d connections", name, len(left), size)
		}

		pt = newPoolTest(t, func(o *Options) { o.IdleConns = size })
		for i := range size {
			pt.p.put(greedy(pt, i), pt.now)
		}
		if slices.ContainsFunc(putOthers(size/evictionSamples), isClosed) || pt.p.open.Load() != size {
			t.Errorf("one %s that had filled the pool kept the others out; %d open", name, pt.p.open.Load())
		}
	}
}

func TestFullPoolProtectsAnOwnersHostsFromItsGreedyOne(t *testing.T) {
	const size = 64
	pt := newPoolTest(t, func(o *Options) { o.IdleConns = size })
	put := func(host string, proven bool) *conn {
		c := pt.used(host)
		c.owner, c.proven = 7, proven
		pt.p.put(c, pt.now)
		return c
	}
	var others []*conn
	for i := range size {
		others = append(others, put(fmt.Sprint("other", i), false))
	}
	for range 2 * size {
		put("busy", true)
	}
	if left := slices.DeleteFunc(others, isClosed); len(left) < size-size/evictionSamples {
		t.Errorf("one host left the others %d of %d connections", len(left), size)
	}
}

// replay makes an attempt for each of n hosts that next returns, one every step. The response takes
// ten steps. It returns the share of the later half that found a connection.
func (pt *poolTest) replay(n int, step time.Duration, next func(i int) int) (kept float64) {
	var inUse []*conn
	closed := idleConn(pt.TB, pt.ln, "").socket // the pool only closes it
	for i := range n {
		pt.now = pt.now.Add(step)
		d := destination{host: strconv.Itoa(next(i))}
		c := pt.p.get(d)
		if c == nil {
			c = &conn{socket: closed, dest: d, made: pt.now, owner: 1}
			pt.p.reserve()
			pt.p.opened(c)
		} else if i >= n/2 {
			kept++
		}
		for inUse = append(inUse, c); len(inUse) > 10 || len(inUse) > 0 && i == n-1; inUse = inUse[1:] {
			pt.p.put(inUse[0], pt.now)
		}
	}
	return kept / float64(n-n/2)
}

// Closing the least recently used connection keeps none in the first case, and a random one a fifth.
func TestFullPoolKeepsTheConnectionsThatAreUsedAgain(t *testing.T) {
	const size = 200
	random := rand.New(rand.NewPCG(1, 2))
	for name, tc := range map[string]struct {
		next func(i int) int
		want float64
	}{
		"twice as many hosts take turns": {func(i int) int { return i % (2 * size) }, 0.33},
		"host n gets 1/n":                {func(int) int { return int(math.Pow(5*size, random.Float64())) }, 0.67},
	} {
		pt := newPoolTest(t, func(o *Options) { o.IdleConns = size })
		got := pt.replay(40_000, time.Millisecond, tc.next)
		if t.Logf("%s: %.3f", name, got); got < tc.want {
			t.Errorf("%s: %.2f of the attempts found a connection, want %.2f", name, got, tc.want)
		}
	}
}

func TestIdleConnectionCountsAgainstItsOwnerOrAccount(t *testing.T) {
	tr := open(t)
	req := to(receiver(t, responding(always(reply(200, "")))), "POST", "/", "{}")
	req.Account = 3
	for owner, want := range map[uint64]tenant{0: 3, 7: 7} {
		req.Owner = owner
		do(tr, req)
		if c := idleFor(t, tr, req, 0); c.owner != want {
			t.Errorf("owner %d: counted against %d", owner, c.owner)
		}
	}
}

func TestConnectionThatGrowsOldWhileIdleIsNotUsed(t *testing.T) {
	tr := open(t)
	req := to(receiver(t, responding(always(reply(200, "")))), "POST", "/", "{}")
	do(tr, req)
	idleFor(t, tr, req, 30*time.Second).made = time.Now().Add(-tr.options.ConnDuration)
	if res := do(tr, req); res.Outcome != Delivered || res.Timing.Reused {
		t.Errorf("%+v", res)
	}
}

func TestPoolKeepsItsBudgetOfBytes(t *testing.T) {
	pt := newPoolTest(t, func(*Options) {})
	pt.p.maxBytes = 3 * plainConnBytes
	for i := range 10 {
		c := pt.used(fmt.Sprint("host", i))
		c.owner = tenant(i)
		pt.p.put(c, pt.now)
	}
	pt.counts(3, 3, 3)
}

func TestSweepReleasesConnectionThatItsReceiverClosed(t *testing.T) {
	pt := newPoolTest(t, func(*Options) {})
	closed, kept := pt.used("a"), pt.used("b")
	pt.p.put(closed, pt.now)
	pt.p.put(kept, pt.now)
	peer, err := pt.ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	peer.Close()
	discard(closed) // until the close has arrived
	pt.p.sweep(pt.now.Add(checkInterval - 1))
	pt.counts(2, 2, 2) // a sweep does not touch every socket
	pt.p.sweep(pt.now.Add(checkInterval))
	if pt.counts(1, 1, 1); !isClosed(closed) {
		t.Error("the wrong connection was closed")
	}
}

func TestIdleConnectionsLeaveHalfOfTheFilesByDefault(t *testing.T) {
	if low, high, unknown := defaultIdleConns(1024, true), defaultIdleConns(1<<63, true), defaultIdleConns(0, false); low != 512 || high != 16384 || unknown != high {
		t.Errorf("%d of 1,024 files, %d without a limit, %d if it is unknown", low, high, unknown)
	}
}

// BenchmarkSweep reports the cost of one second's sweep over 10,000 idle connections.
func BenchmarkSweep(b *testing.B) {
	const conns, perListener = 10_000, 100
	var pt *poolTest
	for i := range conns {
		if i%perListener == 0 { // the connections wait in the listeners' backlogs
			next := newPoolTest(b, func(o *Options) { o.IdleConns, o.IdleConnDuration = conns, math.MaxInt64 })
			pt = cmp.Or(pt, next)
			pt.ln = next.ln
		}
		pt.p.put(pt.used(fmt.Sprint("host", i)), pt.now.Add(checkInterval*time.Duration(i)/conns))
	}
	for b.Loop() {
		pt.now = pt.now.Add(time.Second)
		pt.p.sweep(pt.now)
	}
	pt.counts(conns, conns, conns)
}

// BenchmarkPoolParallel takes and returns connections of 4,096 destinations and 64 owners. To see
// which locks wait, run it with -cpu 16 and -mutexprofile.
func BenchmarkPoolParallel(b *testing.B) {
	pt := newPoolTest(b, func(o *Options) { o.IdleConns = 1 << 20 })
	shared := idleConn(b, pt.ln, "").socket // the pool only closes it
	dests := make([]destination, 4096)
	for i := range dests {
		dests[i] = destination{host: fmt.Sprintf("hooks.customer%d.example.com", i), port: 443}
	}
	b.ResetTimer()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			i := rand.IntN(len(dests))
			c := pt.p.get(dests[i])
			if c == nil {
				c = &conn{socket: shared, dest: dests[i], made: pt.now, owner: tenant(1 + i%64)}
				pt.p.reserve()
				pt.p.opened(c)
			}
			pt.p.times.allows(c, pt.now.Add(time.Second))
			pt.p.put(c, pt.now)
		}
	})
}

// Without lingering, each of these webhooks needs a new connection.
func TestLingeringSavesHandshakesAtAWebhookEveryFewMinutes(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, mayLinger := range []bool{false, true} {
		pt := newPoolTest(t, func(*Options) {})
		const webhooks = 300
		kept := 0
		for range webhooks {
			c := pt.p.get(destination{host: "a", port: 80})
			if c != nil && pt.p.times.allows(c, pt.now) && pt.now.Sub(c.made) < pt.p.connFor {
				kept++
			} else {
				if c != nil {
					pt.p.drop(c, reasonExpired)
				}
				c = pt.used("a")
				c.mayLinger = mayLinger
			}
			pt.p.put(c, pt.now)
			for range 12 + random.IntN(37) { // one to four minutes
				pt.now = pt.now.Add(checkInterval)
				pt.p.sweep(pt.now)
			}
			if !isClosed(c) && !c.keptAlive {
				t.Fatal("a connection lingers without TCP keep-alive")
			}
		}
		if t.Logf("lingering %t: %d of %d", mayLinger, kept, webhooks); mayLinger && kept < webhooks/2 || !mayLinger && kept > 0 {
			t.Errorf("lingering %t: %d of %d webhooks found a connection", mayLinger, kept, webhooks)
		}
	}
}

func TestFullPoolClosesLingeringConnectionsFirst(t *testing.T) {
	const size = 64
	pt := newPoolTest(t, func(o *Options) { o.IdleConns = size })
	add := func(name string, n int) (conns []*conn) {
		for i := range n {
			c := pt.used(fmt.Sprint(name, i))
			c.mayLinger = true
			pt.p.put(c, pt.now)
			conns = append(conns, c)
		}
		return conns
	}
	add("old", size/2)
	pt.now = pt.now.Add(lingerAfter)
	pt.p.sweep(pt.now)
	// A sample can lack a lingering one, but a random choice would close eight of the others.
	if closed := slices.DeleteFunc(add("new", size/2+size/4), func(c *conn) bool { return !isClosed(c) }); len(closed) > 2 {
		t.Errorf("%d new connections were closed while others lingered", len(closed))
	}
}

func TestRequestWithAShortTimeoutUsesNoLingeringConnection(t *testing.T) {
	tr := open(t)
	req := to(receiver(t, responding(always(reply(200, "")))), "POST", "/", "{}")
	do(tr, req)
	for _, timeout := range []time.Duration{time.Minute, minLingerTimeout - time.Second} {
		idleFor(t, tr, req, 4*time.Minute)
		req.Timeout = timeout
		if res := do(tr, req); res.Outcome != Delivered || res.Timing.Reused != (seesAcks && timeout == time.Minute) {
			t.Errorf("with a timeout of %s: %+v", timeout, res)
		}
	}
}
