package transport

import "time"

// raceWindow is how soon after a request a close must come to count as having crossed it.
const raceWindow = time.Second

// A loss is the way in which a request was left without any byte of a response.
type loss uint8

const (
	notLost     loss = iota // there was a response, or another failure
	lostClosed              // the connection was closed or reset
	lostSilent              // see ackWatch
	lostRefused             // the request was not processed: HTTP/2 said so, or a renegotiation failed
	lostStream              // HTTP/2 reset the stream for another reason
)

// lossOf classifies the fault of an exchange on c. responded is true if any byte of a response
// has been read.
func lossOf(c *conn, f *fault, responded bool) loss {
	switch {
	case f == faultUnsolicited: // those bytes were not this request's response
		return lostClosed
	case responded:
		return notLost
	case f == faultSilent:
		return lostSilent
	case f == faultUnprocessed, f == faultRenegotiatesResumed:
		return lostRefused
	case f == faultStreamReset:
		return lostStream
	case f != faultReset && f != faultResetInRequest:
		return notLost
	case c.http2 == nil && !c.socket.records.whole(): // a part of the response's first TLS record
		return notLost
	}
	return lostClosed
}

// mayResend reports whether a request that ended in f is sent again, on a new connection. took is
// the time from its beginning to f.
func (t *Transport) mayResend(req *Request, res *Result, f *fault, lost loss, took time.Duration) bool {
	switch {
	case lost == lostSilent, lost == lostRefused:
		return true
	case took >= t.raceWindow:
		return false
	case req.profile().resendsAlways:
		return lost != notLost || f.code == CodeConnectionRefused && !f.isLocal()
	}
	return lost == lostClosed && res.Timing.Reused
}

// learn shortens the idle time of c's destination, if the kept connection c has lost a request
// because it was idle until began.
func (t *Transport) learn(c *conn, f *fault, lost loss, began time.Time) {
	idle, now := began.Sub(c.idle), time.Now()
	switch {
	case lost == lostSilent:
		t.pool.times.shorten(c.dest, idle/2, now)
		t.pool.dropOlder(c.dest, began)
	case lost == lostClosed && now.Sub(began) < t.raceWindow:
		t.pool.times.shorten(c.dest, idle-idle/4, now)
	case (f == faultTimeoutRead || f == faultTimeoutWrite) && (!seesAcks || t.dialer.proxy.serves(c.dest.host, c.remote, c.dest.port)):
		// The receiver's acknowledgements are hidden, so this may have been a silent drop.
		t.pool.times.shorten(c.dest, idle/2, now)
	}
}
