package conns

import (
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// A deadline is a lazily applied read or write deadline of a connection.
//
// fasthttp sets three deadlines per request. Nearly all are replaced long before they expire, yet
// each would modify a runtime timer. Here, setting a deadline is an atomic store, and the deadline
// loop applies it to the socket once it has expired, at most one tick late. A deadline less than
// two ticks away is applied immediately.
//
// set stores until and then loads armed; expire stores armed and then loads until. Both store
// before they load, so at least one sees the other's write.
type deadline struct {
	until atomic.Int64 // nanoseconds since epoch; 0: none
	armed atomic.Bool  // a deadline is set on the socket
	mu    sync.Mutex   // held while changing the socket's deadline
}

// Bounds of the deadline loop's interval.
const (
	maxDeadlineTick = 250 * time.Millisecond
	minDeadlineTick = 5 * time.Millisecond
)

// epoch is the origin of this package's monotonic timestamps.
var epoch = time.Now()

// longAgo is a deadline that has passed.
var longAgo = time.Unix(1, 0)

// A deadlineSetter is net.Conn.SetReadDeadline or net.Conn.SetWriteDeadline.
type deadlineSetter func(net.Conn, time.Time) error

// set sets the deadline to t, or clears it if t is zero. now is the time of the deadline loop's
// last tick. Only the connection's goroutine may call it.
func (d *deadline) set(nc net.Conn, apply deadlineSetter, t time.Time, now, tick int64) error {
	until := int64(0)
	if !t.IsZero() {
		until = max(int64(t.Sub(epoch)), 1)
	}
	d.until.Store(until)
	near := until != 0 && until-now < 2*tick
	if !near && !d.armed.Load() {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.armed.Store(near)
	if !near {
		t = time.Time{}
	}
	return apply(nc, t)
}

// expire applies the deadline to the socket if it has passed.
func (d *deadline) expire(nc net.Conn, apply deadlineSetter, now int64) {
	if until := d.until.Load(); until == 0 || until > now || d.armed.Load() {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	until := d.until.Load()
	if until == 0 || until > now || d.armed.Load() {
		return
	}
	d.armed.Store(true)
	if d.until.Load() != until { // a concurrent set extended it and may not have seen armed
		d.armed.Store(false)
		return
	}
	apply(nc, longAgo) // fails only if the socket is closed
}

// disable disables d, so that the caller can set the socket's deadline directly.
func (d *deadline) disable() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.until.Store(0)
	d.armed.Store(false)
}

// runDeadlineLoop applies expired deadlines and disconnects stalled clients until loopDone is
// closed.
func (tr *Tracker) runDeadlineLoop() {
	tick := time.Tick(tr.tick)
	var open []*Conn
	for {
		select {
		case <-tick:
		case <-tr.loopDone:
			return
		}
		now := int64(time.Since(epoch))
		tr.lastTick.Store(now)
		open = tr.appendOpen(open[:0])
		for _, c := range open {
			c.reading.expire(c.Conn, net.Conn.SetReadDeadline, now)
			c.writing.expire(c.Conn, net.Conn.SetWriteDeadline, now)
			c.disconnectIfStalled(now)
		}
		clear(open)
	}
}
