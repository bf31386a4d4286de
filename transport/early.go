package transport

import (
	"fmt"
	"net/http"
	"runtime/debug"
	"sync"
	"time"
)

// A receiver may respond before it has read a large request, and then stop reading. Its response
// counts. After a failure the rest of the request is dropped. After a 2xx it is still sent while the
// receiver reads, because some acknowledge a webhook first and read it afterwards.

const (
	// listenAfter is how long a write may take before a goroutine reads the response beside it.
	listenAfter = 50 * time.Millisecond
	// stallTime is how long a receiver may take nothing of a request after it has responded with 2xx.
	stallTime = 2 * time.Second
	// maxUnseenBytes is the largest request after which a connection is kept, on systems that cannot
	// tell whether the receiver has taken it. Beside a larger one, a new connection costs little.
	maxUnseenBytes = 256 << 10
)

// An upload is the writing of one request.
type upload struct {
	bytes      int
	began      time.Time
	sentBefore int // socket.sent at the beginning

	// ended receives when the write has returned. It is nil if that was before the response is read.
	ended chan struct{}
}

// large reports whether the request needs more than one write, and so may have to wait.
func (u upload) large() bool { return u.bytes > joinedBytes }

func (u upload) inProgress() bool { return u.ended != nil && len(u.ended) == 0 }

// A listener reads the response while a connection's write is slow. A quick write only sets and
// stops its timer.
type listener struct {
	timer       *time.Timer
	ended, done chan struct{} // of the write, and of receive
	listening
}

// listening holds the arguments and results of a listener's call of exchange.receive.
type listening struct {
	x        *exchange
	t        *Transport
	req      *Request
	res      *Result
	upload   upload
	deadline time.Time

	keep     bool
	fault    *fault
	panicked any
}

// listen starts the listener's timer. Until the timer is stopped or wait returns, the caller may
// only write.
func (c *conn) listen(call listening) {
	if c.listener == nil {
		c.listener = &listener{ended: make(chan struct{}, 1), done: make(chan struct{}, 1)}
		c.listener.timer = time.AfterFunc(time.Hour, func() { c.listener.receive(c) })
	}
	call.upload.ended = c.listener.ended
	c.listener.listening = call
	c.listener.timer.Reset(call.t.listenAfter)
}

// receive reads the response, and then interrupts the write.
func (l *listener) receive(c *conn) {
	defer func() {
		if p := recover(); p != nil {
			l.panicked = fmt.Sprintf("%v\n%s", p, debug.Stack())
		}
		c.deadline = time.Time{}
		c.socket.SetWriteDeadline(time.Unix(1, 0))
		l.done <- struct{}{}
	}()
	l.x.buf = make([]byte, 0, firstRead) // the write has the old one
	l.keep, l.fault = l.x.receive(l.t, c, l.req, l.res, l.upload, l.deadline)
}

// stop reports the end of the write. It returns true if receive has begun: the caller must wait.
func (l *listener) stop() (begun bool) {
	if l.timer.Stop() {
		l.listening = listening{}
		return false
	}
	l.ended <- struct{}{}
	return true
}

// wait returns the results of receive.
func (l *listener) wait() (keep bool, f *fault) {
	<-l.done
	if len(l.ended) > 0 {
		<-l.ended
	}
	call := l.listening
	l.listening = (listening{})
	if call.panicked != nil {
		panic(call.panicked)
	}
	return call.keep, call.fault
}

// endCutShort returns the fault of an exchange whose request was not written to its end. f is the
// fault of reading the response.
func (c *conn) endCutShort(u upload, res *Result, f *fault) *fault {
	if res.Outcome != Delivered {
		c.socket.SetLinger(0) // or the kernel would keep offering the rest for minutes
	}
	switch {
	case f == faultReset:
		return faultResetInRequest
	case f == faultTimeoutRead:
		return faultTimeoutWrite
	case f == nil && (c.reused || res.Outcome == Delivered) && c.socket.unacknowledged() >= c.socket.sent-u.sentBefore:
		res.forgetResponse()
		return faultUnsolicited
	}
	return f
}

// mayKeepAfter reports whether a connection can be kept after a response with this status. A
// request that the receiver has not read would block the next one; see also hasBacklog.
func (u upload) mayKeepAfter(status int) bool {
	return !u.large() || status != http.StatusRequestEntityTooLarge && (seesAcks || u.bytes <= maxUnseenBytes)
}

// hasBacklog reports whether a part of the last request is still in the socket.
func (c *conn) hasBacklog() bool { return c.wroteLarge && c.socket.unacknowledged() > 0 }

// readBodyAfter is readBody for a response that may have overtaken its request.
func (x *exchange) readBodyAfter(t *Transport, c *conn, req *Request, res *Result, u upload, now, deadline time.Time) (whole bool) {
	if res.Outcome == Delivered && u.inProgress() {
		return x.readBodyDuring(t, c, req, res, u, now, deadline)
	}
	whole = x.readBody(c, req, res, now, deadline, t.options.BodyDuration)
	if !whole && res.Outcome == Delivered && u.large() {
		c.readWithin(t.options.BodyDuration, now, deadline)
		x.discardEcho(u) // closing a socket with unread data would discard the rest of the request
	}
	return whole
}

// readBodyDuring reads the body of a 2xx, and returns when the write has ended or stalled too.
func (x *exchange) readBodyDuring(t *Transport, c *conn, req *Request, res *Result, u upload, now, deadline time.Time) (whole bool) {
	var writing sync.WaitGroup
	defer writing.Wait()
	writing.Go(func() {
		c.socket.awaitWrite(u.ended, t.stallTime, deadline)
		if !x.isStream(req, res) && !x.head.isCaptured() {
			c.readWithin(t.options.BodyDuration, time.Now(), deadline)
		}
	})
	if whole = x.readBody(c, req, res, now, deadline, deadline.Sub(now)); !whole {
		x.discardEcho(u)
	}
	return whole
}

// discardEcho reads the rest of the response body, up to twice the request's size. A receiver that
// echoes the request stops reading it otherwise.
func (x *exchange) discardEcho(u upload) {
	x.src.left = 2 * u.bytes
	for {
		if _, err := x.body.Read(x.buf[:cap(x.buf)]); err != nil {
			return
		}
	}
}

// awaitWrite returns when ended receives, at the deadline, or when the peer has acknowledged nothing
// for stall, if the kernel can tell.
func (s *socket) awaitWrite(ended <-chan struct{}, stall time.Duration, deadline time.Time) {
	for before, _ := s.acks(); time.Now().Before(deadline); {
		select {
		case <-ended:
			return
		case <-time.After(min(stall, time.Until(deadline))):
		}
		after, ok := s.acks()
		if ok && after.bytes == before.bytes {
			return
		}
		before = after
	}
}
