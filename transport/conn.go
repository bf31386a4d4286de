package transport

import (
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"time"

	"github.com/harepost/harepost/internal/tcp"
)

// conn is one connection to a destination. It belongs to one attempt at a
// time, or to the pool.
type conn struct {
	net.Conn // carries HTTP: socket or tls
	socket   *socket
	tls      *tls.Conn      // nil for http
	trust    *serverTrust   // nil for http
	steps    *steppedSocket // below tls
	listener *listener      // nil until the first large request
	http2    *http2Conn     // nil for HTTP/1.1

	dest      destination
	remote    netip.Addr
	made      time.Time
	renew     time.Time     // when to check that dest still resolves to remote; zero: never
	roundTrip time.Duration // minimum round-trip time, as last reported by the kernel
	idle      time.Time     // when the connection entered the pool
	deadline  time.Time     // read and write deadline; zero if they differ
	guessed   bool          // the server selected no protocol, and is not known to speak HTTP/1.1
	forwarded bool          // the peer is an HTTP proxy that takes requests in absolute form
	reused    bool
	proven    bool // the pool has handed it out
	busy      bool // it was idle for less than busyIdle before this attempt
	keptAlive bool // see keepAlive
	mayLinger bool // see lingerAfter
	lingers   bool // it is in the pool, and has been idle for lingerAfter
	quiet     bool // see checkTLSForBatch

	hasAlternative bool // dest has another address of remote's family

	wroteLarge bool          // the last request was large
	owner      tenant        // of the last attempt
	announced  time.Duration // idle time allowed by the receiver's Keep-Alive header; 0: none
	watch      ackWatch
	footprint
	pooled
}

// protocol returns the protocol that the server selected by ALPN; "" if none.
func (c *conn) protocol() string { return c.tls.ConnectionState().NegotiatedProtocol }

// An attempt may exceed its timeout by 1/deadlineGrain of it, up to a second.
const deadlineGrain = 64

// endBy makes reads and writes fail after deadline, at most timeout/deadlineGrain later.
// Setting a deadline changes the runtime's timers. One that is a little late also serves
// the next attempts on the connection, so a busy connection sets a few a second instead of
// hundreds. HTTP/2 uses a context instead.
func (c *conn) endBy(deadline time.Time, timeout time.Duration) error {
	latest := deadline.Add(min(timeout/deadlineGrain, time.Second))
	if c.http2 != nil || !c.deadline.Before(deadline) && !c.deadline.After(latest) {
		return nil
	}
	c.deadline = latest
	return c.SetDeadline(latest)
}

// rest prepares c for being idle. A busy connection is left ready for its next request.
func (c *conn) rest() {
	if !c.reused {
		c.socket.probeWhileIdle()
	}
	c.reused = true
	if c.busy || c.http2 != nil {
		return
	}
	// The runtime would wake up for the timer of every idle connection, and scan them all when one
	// is moved.
	c.deadline = time.Time{}
	c.SetDeadline(c.deadline)
}

// readBy sets the read deadline and leaves the write deadline unchanged.
func (c *conn) readBy(deadline time.Time) {
	if c.http2 != nil {
		c.http2.timeout.Reset(time.Until(deadline))
		return
	}
	c.deadline = time.Time{}
	c.SetReadDeadline(deadline)
}

// readWithin makes reads fail at now+limit, unless the deadline comes first.
func (c *conn) readWithin(limit time.Duration, now, deadline time.Time) {
	if end := now.Add(limit); end.Before(deadline) {
		c.readBy(end)
	}
}

// fresh reports whether the connection can carry another request: the server has neither
// closed it nor sent anything since the last response. Such bytes would be credited to the
// next request, and its response to the one after it.
//
// Over TLS, pending bytes may be session tickets or a key update. They are read through the
// TLS layer without waiting: it consumes those, and returns application data if there is
// any. A record that has arrived in part could be either, and makes the connection stale.
func (c *conn) fresh() bool {
	if c.http2 != nil {
		return c.http2.Available() > 0 // HTTP/2 matches responses by stream id
	}
	if c.tls == nil {
		_, err := c.socket.peek()
		return err == tcp.ErrWouldBlock
	}
	return c.noTLSData(readArrived)
}

// undisturbed is fresh for the sweep, which must not block. It leaves out the TLS layer, so a rare
// key update costs a new connection. An HTTP/2 server may send pings, but must not make c grow.
func (c *conn) undisturbed() bool {
	if c.http2 != nil {
		return c.fresh() && c.socket.received.Load()-c.measured < maxIdleReceivedBytes
	}
	_, err := c.socket.peek()
	return err == tcp.ErrWouldBlock
}

// noTLSData reports whether the TLS layer finds neither application data nor part of a record.
func (c *conn) noTLSData(mode readMode) bool {
	c.socket.mode = mode
	_, err := c.tls.Read(c.socket.one[:])
	c.socket.mode = readWaiting
	return errors.Is(err, tcp.ErrWouldBlock) && c.socket.records.whole()
}

// busyIdle is the idle time below which a connection's request is sent in a batch.
// With less traffic than that there would be no other request to share the batch with.
const busyIdle = 20 * time.Millisecond

// tlsRecordOverhead bounds the bytes that TLS adds to one record.
const tlsRecordOverhead = 256

// batch lets b check a busy connection and send its next request, if that is small enough.
// Otherwise it makes the check itself, and reports false if the connection is stale.
func (c *conn) batch(b *tcp.Batcher, requestBytes int) bool {
	if !tcp.Raw() || requestBytes+tlsRecordOverhead > tcp.MaxBatchedBytes {
		return c.fresh()
	}
	if c.tls != nil && !c.checkTLSForBatch() {
		return false
	}
	c.socket.BatchRequest(b)
	return true
}

// checkTLSForBatch is the part of fresh that a batch cannot do, since it sees only the socket.
//
// A batch gives up a connection with any pending record, even a session ticket. So the socket is
// read here too, until it is found empty once. After that, a rare key update costs a new connection.
func (c *conn) checkTLSForBatch() bool {
	if c.quiet {
		return c.noTLSData(readNothing)
	}
	before := c.socket.received.Load()
	fresh := c.noTLSData(readArrived)
	c.quiet = c.socket.received.Load() == before
	return fresh
}

// unsolicited reports whether the server sent its response before it had received any of the
// request. elapsed is the time since the request was written, and sent is its size. fresh cannot
// detect such a response, because it was in transit at the time. Every TCP segment carries an
// acknowledgement, so the kernel has the information before the response can be read.
//
// The kernel is asked only when there was no time for a round trip. Time alone does not
// decide: after a retransmission the kernel measures round trips in milliseconds, which can
// be longer than the exchange took.
func (c *conn) unsolicited(elapsed time.Duration, sent int) bool {
	if elapsed >= c.roundTrip {
		return false
	}
	c.roundTrip = c.socket.roundTrip()
	return c.socket.unacknowledged() >= sent
}

// isIdleTimeout reports whether a response is the 408 with which some servers close an idle
// connection. It is unsolicited as above, but likely enough to ask the kernel every time.
func (c *conn) isIdleTimeout(status, sent int) bool {
	return status == http.StatusRequestTimeout && c.reused && sent > 0 && c.socket.unacknowledged() >= sent
}

// abort closes the connection without a TLS alert, which would wait up to 5 s behind a full
// send buffer.
func (c *conn) abort() { c.socket.Close() }

// retire closes an idle connection; over TLS with an alert, unless that might have to wait.
func (c *conn) retire() {
	if c.tls == nil || c.socket.unacknowledged() > 0 {
		c.abort()
		return
	}
	c.tls.Close()
}
