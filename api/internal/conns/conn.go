package conns

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/internal/tcp"
)

// A Conn is an admitted connection.
type Conn struct {
	net.Conn
	OnlyInboxes bool // its listener serves nothing else; set before the first request

	tracker *Tracker
	linger  atomic.Bool // Close must discard the unread part of the request
	closed  atomic.Bool
	body    bodyReservation

	socket   net.Conn     // below TLS: closing it does not wait for the client
	source   netip.Addr   // see sourceOf; invalid if there is no per-address limit
	idleFrom atomic.Int64 // when it may be displaced, nanoseconds since epoch; or connBusy, connDisplaced
	keyed    atomic.Bool  // a request has had a valid key; for a customer, see SetPayer
	payer    Payer        // that key's payer; owned by the connection's goroutine
	claim    Payer        // the customer whose share it uses, or Anonymous; guarded by the tracker's mu
	response reservation
	shared   *byte // see ShareResponse; owned by the connection's goroutine

	readBuffer, unread []byte // see ReadBuffer and Unread; owned by the connection's goroutine
	filled             int    // bytes of readBuffer; see RequestStart
	reads              int    // see Reads

	waits    context.Context // for a request that waits; it ends at displacement and at CloseAll
	endWaits context.CancelFunc

	reading, writing deadline
	closableFrom     atomic.Int64 // when a shutdown may close it, nanoseconds since epoch; or connBusy, connDisplaced

	// The remaining fields describe a spare connection.
	spare      bool
	refusal    *problem.Problem // names the limit
	spareUntil time.Time
	probe      atomic.Bool // it is serving a probe
	evicted    atomic.Bool // a newer connection needs its slot
}

// SetReadDeadline implements net.Conn. A spare connection's deadline is capped at spareUntil.
func (c *Conn) SetReadDeadline(t time.Time) error {
	if !c.spare {
		return c.reading.set(c.Conn, net.Conn.SetReadDeadline, t, c.tracker.lastTick.Load(), int64(c.tracker.tick))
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
func (c *Conn) SetWriteDeadline(t time.Time) error {
	return c.writing.set(c.Conn, net.Conn.SetWriteDeadline, t, c.tracker.lastTick.Load(), int64(c.tracker.tick))
}

// SetDeadline implements net.Conn.
func (c *Conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// BeginRequest marks c as busy, or returns an error if c may not serve the request. A spare
// connection serves only probes. c may be nil.
func (c *Conn) BeginRequest(probe bool) error {
	c.setArriving(false)
	switch {
	case c != nil && (!c.markBusy() || c.closableFrom.Load() == connDisplaced):
		return errConnections // its socket is closed, so the request must have no effect
	case c == nil || !c.spare:
		return nil
	case probe:
		c.probe.Store(true)
		return nil
	}
	c.linger.Store(true)
	return c.refusal
}

// FinishRequest updates the budgets after the handler has built resp and before it is written.
func (c *Conn) FinishRequest(resp *fasthttp.Response) {
	c.filled = 0
	c.ReleaseBody()
	c.countResponse(resp)
	if !c.keyed.Load() {
		c.markIdle(keylessGrace)
	}
}

// Refusal returns the error for requests on a spare connection. It is nil if c is within the
// limits. c may be nil.
func (c *Conn) Refusal() *problem.Problem {
	if c == nil {
		return nil
	}
	return c.refusal
}

// SetPayer records that a request on c had a valid key of p. c may be nil.
//
// A customer's key counts only within its share of the connections. Beyond that, c is served too,
// but can be displaced like a connection without a key. A reverse proxy sends the requests of many
// payers on one connection, so the last one counts.
func (c *Conn) SetPayer(p Payer) {
	if c == nil || p == c.payer && c.keyed.Load() {
		return
	}
	keyed := true
	if p.IsCustomer() || c.payer.IsCustomer() {
		keyed = c.tracker.claim(c, p)
	}
	c.payer = p
	c.keyed.Store(keyed)
}

// HasAccount reports whether the last payer was an account, and not a customer.
func (c *Conn) HasAccount() bool { return c.keyed.Load() && !c.payer.IsCustomer() }

// BeginWait returns the context for a request that waits for up to timeout. Without a key, c can be
// displaced until the caller calls end, which reports false in that case. c may be nil.
func (c *Conn) BeginWait(timeout time.Duration) (ctx context.Context, end func() bool) {
	if c == nil {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		return ctx, func() bool { cancel(); return true }
	}
	if !c.keyed.Load() {
		c.markIdle(keylessGrace)
	}
	ctx, cancel := context.WithTimeout(c.waits, timeout)
	return ctx, func() bool { cancel(); return c.markBusy() }
}

// IsTLS reports whether the connection is encrypted. c may be nil.
func (c *Conn) IsTLS() bool {
	if c == nil {
		return false
	}
	_, ok := c.Conn.(interface{ ConnectionState() tls.ConnectionState }) // a listener may wrap the tls.Conn
	return ok
}

// Linger makes Close discard the unread part of the request first.
func (c *Conn) Linger() { c.linger.Store(true) }

// BatchResponse lets the next response be sent together with the responses of other connections. c may
// be nil.
func (c *Conn) BatchResponse() {
	if c == nil {
		return
	}
	if plain, ok := c.Conn.(*tcp.Conn); ok {
		plain.BatchResponse(&c.tracker.writes)
	}
}

// evict interrupts the current read and fails all later ones.
func (c *Conn) evict() {
	c.evicted.Store(true) // store first: SetReadDeadline checks it after setting a deadline
	c.Conn.SetReadDeadline(longAgo)
}

// Close closes the connection. Closing a socket with unread data sends a reset, which can destroy a
// response that the client has not read yet. After Linger, Close therefore discards the unread data
// first.
func (c *Conn) Close() error {
	if c.closed.Swap(true) {
		return net.ErrClosed
	}
	c.ReleaseBody()
	c.tracker.responses.release(&c.response)
	if c.linger.Load() {
		c.discardUnread()
	}
	defer c.tracker.remove(c) // afterwards: closing TLS may wait, and holds the descriptor
	return c.Conn.Close()
}

// discardUnread closes the write side and reads until EOF or a linger limit. It ignores errors
// because the connection is about to be closed.
func (c *Conn) discardUnread() {
	c.reading.disable()
	w, ok := c.Conn.(interface{ CloseWrite() error })
	if !ok || w.CloseWrite() != nil {
		return
	}
	io.CopyN(io.Discard, &lingerReader{c: c, began: time.Now()}, c.tracker.lingerBytes)
}

// A lingerReader reads the rest of a refused request, extending the deadline while data arrives. It
// stops extending the deadline when the server shuts down.
type lingerReader struct {
	c     *Conn
	began time.Time
}

func (l *lingerReader) Read(p []byte) (int, error) {
	linger, total := l.c.tracker.linger, lingerTimeouts*l.c.tracker.linger
	if l.c.tracker.stopped() {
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
