package conns

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/internal/tcp"
)

const (
	// DefaultSpares is the default number of spare connections. A spare connection is accepted
	// above the limit and serves one request, so that a busy server is not killed for failing a
	// liveness probe. When all are in use, the oldest that is not serving a probe is evicted. While
	// evicted connections close, twice as many may be open; further ones are closed without a
	// response.
	DefaultSpares = 64
	// spareTimeout is the time that a spare connection has to send its request.
	spareTimeout = 2 * time.Second
	// minLingerBytes and lingerBodies limit how much of a refused request is discarded. Many
	// clients read the response only after writing the whole body, even an oversized one.
	minLingerBytes = 256 << 10
	lingerBodies   = 2 // times the largest allowed body
	// lingerTimeouts limits the total time, since each read extends the deadline.
	lingerTimeouts = 20 // times Config.LingerTimeout
	// appConnectionShare divides the connections into an application's share; 32 by default.
	appConnectionShare = 128
)

// Errors for requests on spare connections.
var (
	errConnections = &problem.Problem{
		Status:     fasthttp.StatusServiceUnavailable,
		Message:    "overloaded",
		Detail:     "the server has too many open connections; reuse connections or retry later",
		RetryAfter: time.Second,
	}
	errAddressConnections = &problem.Problem{
		Status:     fasthttp.StatusServiceUnavailable,
		Message:    "overloaded",
		Detail:     "this address has too many open connections (the server's --max-connections-per-address); reuse or close some",
		RetryAfter: time.Second,
	}
)

// A Tracker tracks and limits the open connections of a server. fasthttp has a limit too, but it
// responds in plain text without Retry-After, and leaves connections open when its shutdown times
// out.
type Tracker struct {
	maxConns    int
	linger      time.Duration
	lingerBytes int64 // see lingerBodies
	refused     *metrics.Counter
	bodies      bodyBudget

	idleTimeout, readTimeout time.Duration

	maxSpares    int
	maxPerSource int // 0: no limit
	displaced    *metrics.Counter
	refusedPolls *metrics.Counter
	responses    responseBudget
	writes       tcp.Batcher

	tick      time.Duration  // interval of the deadline loop
	lastTick  atomic.Int64   // time of its last tick, in nanoseconds since epoch
	startLoop sync.Once      // starts the loop
	loopDone  chan struct{}  // closed by CloseAll to stop the loop
	stopLoop  sync.Once      // closes loopDone
	loop      sync.WaitGroup // waits for the loop

	serving   atomic.Int64 // goroutines that Serve has started
	accepting atomic.Int64 // calls of Serve that have not returned

	mu        sync.Mutex
	open      map[*Conn]struct{}
	spares    []*Conn            // open connections above the limit, oldest first
	bySource  map[netip.Addr]int // open connections, excluding spares; has no zero entries
	customers ledger             // connections on which a customer's key counts
	polls     ledger             // polls that wait
	listeners []net.Listener
	stopping  chan struct{} // closed by Stop, under mu
	log       *slog.Logger
}

// New returns a Tracker and registers its metrics in set.
func New(o *Config, set *metrics.Set) *Tracker {
	tr := &Tracker{}
	tr.maxConns, tr.linger, tr.log = o.Connections, o.LingerTimeout, o.Logger
	tr.lingerBytes = max(minLingerBytes, lingerBodies*int64(o.MaxBodyBytes))
	tr.maxSpares, tr.maxPerSource = o.SpareConnections, o.AddressConnections
	tr.idleTimeout, tr.readTimeout = o.IdleTimeout, o.ReadTimeout
	tr.bodies.init(o)
	tr.responses.init(o)
	tr.bySource = map[netip.Addr]int{}
	total := int64(o.Connections)
	tr.customers = newLedger(total, 0, total/appConnectionShare, 1)
	tr.polls = newPollLedger(total)
	tr.open = map[*Conn]struct{}{}
	tr.stopping = make(chan struct{})
	tr.loopDone = make(chan struct{})
	tr.tick = min(max(o.MinTimeout/16, minDeadlineTick), maxDeadlineTick)
	tr.registerMetrics(set)
	return tr
}

func (tr *Tracker) stopped() bool {
	select {
	case <-tr.stopping:
		return true
	default:
		return false
	}
}

// Admit registers a new connection, or refuses it and returns nil.
func (tr *Tracker) Admit(nc net.Conn) *Conn {
	c := tr.newConn(nc)
	displaced, ok := tr.register(c)
	if !ok {
		nc.Close()
		return nil
	}
	if displaced != nil {
		displaced.socket.Close() // before the next accept, which needs a descriptor
	}
	return c
}

// newConn wraps an accepted connection.
func (tr *Tracker) newConn(nc net.Conn) *Conn {
	c := &Conn{Conn: nc, socket: nc, tracker: tr}
	c.waits, c.endWaits = context.WithCancel(context.Background())
	if secure, ok := nc.(interface{ NetConn() net.Conn }); ok {
		c.socket = secure.NetConn()
	}
	if t, ok := c.socket.(*net.TCPConn); ok {
		limitUnsent(t)
	}
	if t, ok := nc.(*net.TCPConn); ok {
		if fast, err := tcp.New(t); err == nil { // fails only if t is closed, which the first read reports
			c.Conn = fast
		}
	}
	if tr.maxPerSource > 0 {
		c.source = sourceOf(nc.RemoteAddr())
	}
	c.markIdle(keylessGrace)
	c.closableFrom.Store(int64(time.Since(epoch) + firstRequestGrace))
	return c
}

// register gives c a free slot, the slot of an idle connection, or a spare slot.
func (tr *Tracker) register(c *Conn) (displaced *Conn, ok bool) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	var refusal *problem.Problem
	switch {
	case tr.stopped():
		return nil, false
	case c.source.IsValid() && tr.bySource[c.source] >= tr.maxPerSource:
		displaced, refusal = tr.displaceLocked(c.source), errAddressConnections
	case len(tr.open)-len(tr.spares) >= tr.maxConns:
		displaced, refusal = tr.displaceLocked(netip.Addr{}), errConnections
	}
	switch {
	case refusal == nil || displaced != nil:
		tr.bySource[c.source]++
	case len(tr.spares) < 2*tr.maxSpares:
		c.refusal = refusal
		tr.addSpareLocked(c)
	default:
		tr.refused.Inc()
		return nil, false
	}
	tr.open[c] = struct{}{}
	return displaced, true
}

// addSpareLocked makes c a spare connection, evicting the oldest spare if necessary.
func (tr *Tracker) addSpareLocked(c *Conn) {
	c.spare, c.spareUntil = true, time.Now().Add(spareTimeout)
	staying := 0
	for _, other := range tr.spares {
		if !other.evicted.Load() {
			staying++
		}
	}
	for _, other := range tr.spares {
		if staying >= tr.maxSpares && !other.evicted.Load() && !other.probe.Load() {
			other.evict()
			break
		}
	}
	tr.spares = append(tr.spares, c)
}

func (tr *Tracker) remove(c *Conn) {
	tr.mu.Lock()
	tr.removeLocked(c)
	tr.mu.Unlock()
	if c.spare && !c.probe.Load() {
		tr.refused.Inc()
	}
}

// removeLocked frees the slot of c, if it still has one.
func (tr *Tracker) removeLocked(c *Conn) {
	if _, ok := tr.open[c]; !ok {
		return
	}
	delete(tr.open, c)
	tr.unclaimLocked(c)
	if i := slices.Index(tr.spares, c); i >= 0 {
		tr.spares = slices.Delete(tr.spares, i, i+1)
	} else {
		tr.bySource[c.source]--
		if tr.bySource[c.source] == 0 {
			delete(tr.bySource, c.source)
		}
	}
}

// claim moves c to the share of p, and reports whether it fits. Only customers have a share.
func (tr *Tracker) claim(c *Conn, p Payer) bool {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.unclaimLocked(c)
	if !p.IsCustomer() {
		return true
	}
	if _, open := tr.open[c]; !open || tr.customers.free(p) <= 0 {
		return false
	}
	tr.customers.add(p, 1)
	c.claim = p
	return true
}

func (tr *Tracker) unclaimLocked(c *Conn) {
	if c.claim != Anonymous {
		tr.customers.add(c.claim, -1)
		c.claim = Anonymous
	}
}

func (tr *Tracker) count() int {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return len(tr.open)
}

// Stop closes the listeners and refuses connections that have not been admitted yet.
func (tr *Tracker) Stop() {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	if tr.stopped() {
		return
	}
	close(tr.stopping)
	tr.closeListenersLocked()
}

// appendOpen appends the open connections to list.
func (tr *Tracker) appendOpen(list []*Conn) []*Conn {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	for c := range tr.open {
		list = append(list, c)
	}
	return list
}

// CloseAll closes the remaining connections and stops the deadline loop.
func (tr *Tracker) CloseAll() {
	defer tr.loop.Wait()
	defer tr.stopLoop.Do(func() { close(tr.loopDone) })
	for _, c := range tr.appendOpen(nil) {
		c.endWaits()
		c.linger.Store(false)
		if c.Close() != nil {
			c.Conn.Close() // interrupt a Close that is lingering
		}
	}
}
