package transport

import (
	"net/http"
	"time"
)

// sendOnGuess is sendOn for a new connection whose server selected no protocol. Nearly all such
// servers speak HTTP/1.1 and know nothing of ALPN, so the request is sent. A few speak only HTTP/2
// and cannot read it. If the result looks like that, a second handshake offers both protocols. If
// the server then selects HTTP/2, the attempt's one resend takes that connection.
func (t *Transport) sendOnGuess(c *conn, req *Request, res *Result) (f *fault, resend bool) {
	d, dest, renew, hasAlternative := t.dialerOf(c.dest), c.dest, c.renew, c.hasAlternative
	first := *req
	first.Written = nil // without the body, a status that means nothing could be final
	if f, resend = t.sendOn(c, &first, res); !mayLackHTTP1(f, res.Status) {
		d.protocols.set(dest, onlyHTTP1, time.Now())
		return f, resend
	}
	d.protocols.set(dest, bothHTTPs, time.Now()) // for the next attempt, if this one ends here
	if f != nil && f.code == CodeTimeout {
		return f, false
	}
	again := Result{Started: res.Started, RemoteIP: res.RemoteIP, Timing: Timing{Resent: true}}
	c, failed := t.withSocket(func() (*conn, *fault) { return d.openForHTTP2(dest, req, &again) })
	res.Started = again.Started
	if failed == nil && (c.http2 == nil || res.Timing.Resent) {
		c.abort()
		t.pool.release()
		if c.http2 == nil {
			return f, resend
		}
		failed = faultNotHTTP1
	}
	if failed != nil {
		*res = Result{Connected: true, Started: res.Started, RemoteIP: res.RemoteIP, Timing: res.Timing}
		return failed, false
	}
	t.pool.opened(c)
	t.resends.Add(1)
	c.renew, c.hasAlternative, *res = renew, hasAlternative, again
	f, _ = t.sendOn(c, req, res)
	return f, false
}

// mayLackHTTP1 reports whether a server with only HTTP/2 could end an HTTP/1.1 request this way.
// Most close the connection or send a frame. Some, such as Node.js, first write an error in HTTP/1.
func mayLackHTTP1(f *fault, status int) bool {
	switch status {
	case http.StatusBadRequest, http.StatusForbidden, http.StatusMisdirectedRequest, http.StatusUpgradeRequired, http.StatusHTTPVersionNotSupported:
		return true
	}
	return f != nil && status/100 != 2 // a 2xx with a fault is a stream that was cut off
}
