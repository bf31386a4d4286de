package api

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/syserr"
	"github.com/harepost/harepost/internal/tcp"
)

const (
	// spareConns is the default number of spare connections. A spare connection is accepted above
	// the limit and serves one request, so that a busy server is not killed for failing a liveness
	// probe. When all are in use, the oldest that is not serving a probe is evicted. While evicted
	// connections close, twice as many may be open; further ones are closed without a response.
	spareConns = 64
	// spareTimeout is the time that a spare connection has to send its request.
	spareTimeout = 2 * time.Second
	// minLingerBytes and lingerBodies limit how much of a refused request is discarded. Many
	// clients read the response only after writing the whole body, even an oversized one.
	minLingerBytes = 256 << 10
	lingerBodies   = 2 // times the largest allowed body
	// lingerTimeouts limits the total time, since each read extends the deadline.
	lingerTimeouts = 20 // times Options.LingerTimeout
)

// connections tracks and limits the open connections of a server. fasthttp has a limit too, but it
// responds in plain text without Retry-After, and leaves connections open when its shutdown times
// out.
type connections struct {
	maxConns    int
	linger      time.Duration
	lingerBytes int64 // see lingerBodies
	refused     *metrics.Counter
	bodies      bodyBudget

	maxSpares    int
	maxPerSource int // 0: no limit
	displaced    *metrics.Counter
	responses    responseBudget
	writes       tcp.Batcher

	tick      time.Duration  // interval of the deadline loop
	lastTick  atomic.Int64   // time of its last tick, in nanoseconds since epoch
	startLoop sync.Once      // starts the loop
	loopDone  chan struct{}  // closed by closeAll to stop the loop
	stopLoop  sync.Once      // closes loopDone
	loop      sync.WaitGroup // waits for the loop

	mu        sync.Mutex
	open      map[*conn]struct{}
	spares    []*conn            // open connections above the limit, oldest first
	bySource  map[netip.Addr]int // open connections, excluding spares; has no zero entries
	listeners []net.Listener
	stopping  chan struct{} // closed by Stop, under mu
	log       *slog.Logger
}

func (cs *connections) init(o *Options) {
	cs.maxConns, cs.linger, cs.log = o.Connections, o.LingerTimeout, o.Logger
	cs.lingerBytes = max(minLingerBytes, lingerBodies*int64(max(o.RequestBytes, o.BatchBytes)))
	cs.maxSpares, cs.maxPerSource = o.SpareConnections, o.AddressConnections
	cs.bodies.init(o)
	cs.responses.init(o)
	cs.bySource = map[netip.Addr]int{}
	cs.open = map[*conn]struct{}{}
	cs.stopping = make(chan struct{})
	cs.loopDone = make(chan struct{})
	cs.tick = min(max(min(o.ReadTimeout, o.WriteTimeout, o.IdleTimeout)/16, minDeadlineTick), maxDeadlineTick)
}

// listen wraps ln so that its connections are tracked. After Stop, it closes ln.
func (cs *connections) listen(ln net.Listener) net.Listener {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.stopped() {
		ln.Close()
	} else {
		cs.startLoop.Do(func() {
			cs.lastTick.Store(int64(time.Since(epoch)))
			cs.loop.Go(cs.runDeadlineLoop)
		})
	}
	cs.listeners = append(cs.listeners, ln)
	return &listener{Listener: ln, conns: cs}
}

func (cs *connections) stopped() bool {
	select {
	case <-cs.stopping:
		return true
	default:
		return false
	}
}

// admit registers a new connection, or refuses it and returns nil.
func (cs *connections) admit(nc net.Conn) *conn {
	c := cs.newConn(nc)
	displaced, ok := cs.register(c)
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
func (cs *connections) newConn(nc net.Conn) *conn {
	c := &conn{Conn: nc, socket: nc, conns: cs, displaced: make(chan struct{})}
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
	if cs.maxPerSource > 0 {
		c.source = sourceOf(nc.RemoteAddr())
	}
	c.markIdle(keylessGrace)
	return c
}

// register gives c a free slot, the slot of an idle connection, or a spare slot.
func (cs *connections) register(c *conn) (displaced *conn, ok bool) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	var refusal *problem
	switch {
	case cs.stopped():
		return nil, false
	case c.source.IsValid() && cs.bySource[c.source] >= cs.maxPerSource:
		displaced, refusal = cs.displaceLocked(c.source), errAddressConnections
	case len(cs.open)-len(cs.spares) >= cs.maxConns:
		displaced, refusal = cs.displaceLocked(netip.Addr{}), errConnections
	}
	switch {
	case refusal == nil || displaced != nil:
		cs.bySource[c.source]++
	case len(cs.spares) < 2*cs.maxSpares:
		c.refusal = refusal
		cs.addSpareLocked(c)
	default:
		cs.refused.Inc()
		return nil, false
	}
	cs.open[c] = struct{}{}
	return displaced, true
}

// addSpareLocked makes c a spare connection, evicting the oldest spare if necessary.
func (cs *connections) addSpareLocked(c *conn) {
	c.spare, c.spareUntil = true, time.Now().Add(spareTimeout)
	staying := 0
	for _, other := range cs.spares {
		if !other.evicted.Load() {
			staying++
		}
	}
	for _, other := range cs.spares {
		if staying >= cs.maxSpares && !other.evicted.Load() && !other.probe.Load() {
			other.evict()
			break
		}
	}
	cs.spares = append(cs.spares, c)
}

func (cs *connections) remove(c *conn) {
	cs.mu.Lock()
	cs.removeLocked(c)
	cs.mu.Unlock()
	if c.spare && !c.probe.Load() {
		cs.refused.Inc()
	}
}

// removeLocked frees the slot of c, if it still has one.
func (cs *connections) removeLocked(c *conn) {
	if _, ok := cs.open[c]; !ok {
		return
	}
	delete(cs.open, c)
	if i := slices.Index(cs.spares, c); i >= 0 {
		cs.spares = slices.Delete(cs.spares, i, i+1)
	} else if cs.bySource[c.source]--; cs.bySource[c.source] == 0 {
		delete(cs.bySource, c.source)
	}
}

func (cs *connections) count() int {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return len(cs.open)
}

// stop closes the listeners and refuses connections that have not been admitted yet.
func (cs *connections) stop() {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.stopped() {
		return
	}
	close(cs.stopping)
	for _, ln := range cs.listeners {
		ln.Close()
	}
}

// appendOpen appends the open connections to list.
func (cs *connections) appendOpen(list []*conn) []*conn {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for c := range cs.open {
		list = append(list, c)
	}
	return list
}

// closeAll closes the remaining connections and stops the deadline loop.
func (cs *connections) closeAll() {
	defer cs.loop.Wait()
	defer cs.stopLoop.Do(func() { close(cs.loopDone) })
	for _, c := range cs.appendOpen(nil) {
		c.linger.Store(false)
		if c.Close() != nil {
			c.Conn.Close() // interrupt a Close that is lingering
		}
	}
}

type listener struct {
	net.Listener
	conns *connections
}

// Accept returns the next admitted connection. It retries temporary errors: fasthttp stops serving
// at any error other than a timeout, so a brief shortage of file descriptors would stop the server.
func (l *listener) Accept() (net.Conn, error) {
	wait := time.Duration(0)
	for {
		nc, err := l.Listener.Accept()
		switch {
		case err == nil:
			wait = 0
			if c := l.conns.admit(nc); c != nil {
				return c, nil
			}
		case !isTemporary(err):
			return nil, err
		default:
			wait = min(max(2*wait, 5*time.Millisecond), time.Second)
			l.conns.log.Warn("cannot accept a connection; if this repeats, check the open file limit (ulimit -n) and free memory", "error", err, "retry_in", wait)
			if !l.conns.pause(wait) {
				return nil, net.ErrClosed
			}
		}
	}
}

// isTemporary reports whether the listener is still usable after an error from Accept.
func isTemporary(err error) bool {
	for _, errno := range []syscall.Errno{
		syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM, syscall.ECONNABORTED, syscall.EINTR, syscall.EPERM,
	} {
		if syserr.Is(err, errno) {
			return true
		}
	}
	return false
}

// pause sleeps for d. It returns false if the server stops first.
func (cs *connections) pause(d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-cs.stopping:
		return false
	}
}

// A conn is an admitted connection.
type conn struct {
	net.Conn
	conns  *connections
	linger atomic.Bool // Close must discard the unread part of the request
	closed atomic.Bool
	body   body

	socket    net.Conn         // below TLS: closing it does not wait for the client
	source    netip.Addr       // see sourceOf; invalid if there is no per-address limit
	idleFrom  atomic.Int64     // when it may be displaced, nanoseconds since epoch; or connBusy, connDisplaced
	displaced chan struct{}    // closed when it is displaced
	keyed     atomic.Bool      // a request has had a valid key
	account   engine.AccountID // that key's account; owned by the connection's goroutine
	response  reservation

	reading, writing deadline

	// The remaining fields describe a spare connection.
	spare      bool
	refusal    *problem // names the limit
	spareUntil time.Time
	probe      atomic.Bool // it is serving a probe
	evicted    atomic.Bool // a newer connection needs its slot
}

// SetReadDeadline implements net.Conn. A spare connection's deadline is capped at spareUntil.
func (c *conn) SetReadDeadline(t time.Time) error {
	if !c.spare {
		return c.reading.set(c.Conn, net.Conn.SetReadDeadline, t, c.conns.lastTick.Load(), int64(c.conns.tick))
	}
	if t.IsZero() || t.After(c.spareUntil) {
		t = c.spareUntil
	}
	err := c.Conn.SetReadDeadline(t)
	if c.evicted.Load() {
		err = c.Conn.SetReadDeadline(longAgo)
	}
	return err
}

// SetWriteDeadline implements net.Conn.
func (c *conn) SetWriteDeadline(t time.Time) error {
	return c.writing.set(c.Conn, net.Conn.SetWriteDeadline, t, c.conns.lastTick.Load(), int64(c.conns.tick))
}

// SetDeadline implements net.Conn.
func (c *conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// admits marks c as busy, or returns an error if c may not serve the request. A spare connection
// serves only probes. c may be nil.
func (c *conn) admits(r *route) error {
	switch {
	case c != nil && !c.markBusy():
		return errConnections // its socket is closed, so the request must have no effect
	case c == nil || !c.spare:
		return nil
	case r != nil && r.probe:
		c.probe.Store(true)
		return nil
	}
	c.linger.Store(true)
	return c.refusal
}

// batchResponse lets the next response be sent together with those of other connections.
// c may be nil.
func (c *conn) batchResponse() {
	if c == nil {
		return
	}
	if plain, ok := c.Conn.(*tcp.Conn); ok {
		plain.BatchResponse(&c.conns.writes)
	}
}

// evict interrupts the current read and fails all later ones.
func (c *conn) evict() {
	c.evicted.Store(true) // store first: SetReadDeadline checks it after setting a deadline
	c.Conn.SetReadDeadline(longAgo)
}

// Close closes the connection. Closing a socket with unread data sends a reset, which can destroy a
// response that the client has not read yet. After Linger, Close therefore discards the unread data
// first.
func (c *conn) Close() error {
	if c.closed.Swap(true) {
		return net.ErrClosed
	}
	c.releaseBody()
	c.conns.responses.release(&c.response)
	if c.linger.Load() {
		c.discardUnread()
	}
	defer c.conns.remove(c) // afterwards: closing TLS may wait, and holds the descriptor
	return c.Conn.Close()
}

// discardUnread closes the write side and reads until EOF or a linger limit. It ignores errors because
// the connection is about to be closed.
func (c *conn) discardUnread() {
	c.reading.disable()
	w, ok := c.Conn.(interface{ CloseWrite() error })
	if !ok || w.CloseWrite() != nil {
		return
	}
	io.CopyN(io.Discard, &lingerReader{c: c, began: time.Now()}, c.conns.lingerBytes)
}

// A lingerReader reads the rest of a refused request, extending the deadline while data arrives. It
// stops extending the deadline when the server shuts down.
type lingerReader struct {
	c     *conn
	began time.Time
}

func (l *lingerReader) Read(p []byte) (int, error) {
	linger, total := l.c.conns.linger, lingerTimeouts*l.c.conns.linger
	if l.c.conns.stopped() {
		total = linger
	}
	until := time.Now().Add(linger)
	if end := l.began.Add(total); until.After(end) {
		until = end
	}
	// Use the inner connection: the response has been sent, so spareUntil no longer applies.
	// Eviction still does.
	if err := l.c.Conn.SetReadDeadline(until); err != nil || l.c.evicted.Load() {
		return 0, net.ErrClosed
	}
	return l.c.Conn.Read(p)
}
