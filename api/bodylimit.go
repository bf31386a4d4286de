package api

import (
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/conns"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/internal/panics"
)

const (
	// chunked is fasthttp's content length for a chunked body. (-2 means no body.)
	chunked = -1

	// bodyGrace is added to the transfer time of a large body.
	bodyGrace = 5 * time.Second

	// defaultBodyWait is how long a large body waits for memory before it is refused. That outlasts a
	// burst, and is well within the ten seconds for which a provider waits. A refusal closes the
	// connection, so without a wait a client could also reconnect at the server's full speed.
	defaultBodyWait = 3 * time.Second
)

// limitBody sets the size limit of a body after the headers have been read.
//
// fasthttp allocates the declared length up front, so a large body requires the dialect's consent
// and space in the body budget. Otherwise anonymous clients could hold Connections * RequestBytes
// of memory by sending only headers, and one account Connections * BatchBytes.
//
// This hook cannot respond. To refuse a request, it sets a limit that the body exceeds and keeps
// the error for serveError. A chunked body that cannot be read ahead reserves its route's maximum until it
// has been read, or is limited to conns.SmallBodyBytes if that fails.
func (cs *connServer) limitBody(h *fasthttp.RequestHeader) fasthttp.RequestConfig {
	cs.removeSubPath(h)
	head, n := &cs.head, h.ContentLength()
	*head = requestHead{dialect: cs.router.DialectOf(h.RequestURI()), limit: cs.smallBody(), declared: chunked}
	head.isChunked, head.mayBeHidden = n == chunked, cs.conn.Reads() == cs.readsAtTrailer
	if n != chunked && n <= conns.SmallBodyBytes {
		return fasthttp.RequestConfig{}
	}
	head.declared = n
	limit, err := cs.bodyLimitOf(h)
	if limit.KeepsHead {
		head.kept = new(fasthttp.RequestHeader)
		h.CopyTo(head.kept)
	}
	if n == chunked {
		n = limit.MaxBytes
	}
	isSmall := false
	if head.declared == chunked && err == nil && n > 0 && cs.conn.Refusal() == nil && len(h.Peek(fasthttp.HeaderExpect)) == 0 {
		defer cs.conn.EndReadAhead()
		if size, isWhole := cs.conn.ReadAhead(limit.Payer, len(h.RawHeaders())); isWhole {
			n, isSmall = min(n, max(size, conns.SmallBodyBytes)), size <= conns.SmallBodyBytes
			limit.MaxBytes = n
		}
	}
	switch {
	case err != nil:
		if head.refusal = cs.env.Problem(err); head.refusal.Cause != nil {
			cs.env.Log.Error("cannot check a request's credentials", panics.Attrs(err)...)
		}
	case limit.MaxBytes == 0:
	case n > limit.MaxBytes:
		head.limit = limit
	case cs.conn.Refusal() != nil:
		head.refusal = cs.conn.Refusal()
	case isSmall:
		head.limit = limit
	case !cs.conn.ReserveBody(limit.Payer, int64(n)):
		head.refusal, head.limit.Payer = cs.bodiesFull(limit.Payer), limit.Payer
	default:
		// A slow client must not hold its reservation for the whole ReadTimeout.
		transfer := time.Duration(n) * time.Second / time.Duration(cs.o.BodyBytesPerSecond)
		head.limit, head.timeout = limit, min(cs.o.ReadTimeout, bodyGrace+transfer)
		// The hook is not given the request either. A new request allocates its own buffer.
		if cs.last != nil && h == &cs.last.Header {
			conns.LendBodyBuffer(cs.last, head.declared)
		}
	}
	return fasthttp.RequestConfig{MaxRequestBodySize: head.limit.MaxBytes, ReadTimeout: head.timeout}
}

// smallBody returns the limit of a body that needs no reservation.
func (s *Server) smallBody() web.BodyLimit {
	return web.BodyLimit{MaxBytes: min(conns.SmallBodyBytes, s.o.RequestBytes)}
}

// bodyLimitOf asks the dialect of a request for the limit of its large body.
func (cs *connServer) bodyLimitOf(h *fasthttp.RequestHeader) (limit web.BodyLimit, err error) {
	defer panics.Recover(&err)
	u := fasthttp.AcquireURI()
	defer fasthttp.ReleaseURI(u)
	if u.Parse(h.Host(), h.RequestURI()) != nil {
		return limit, nil // the request will be rejected as malformed
	}
	d, m := cs.find(cs.conn, u.PathOriginal())
	if d.LimitBody == nil {
		return limit, nil
	}
	if m.Resource != nil {
		if r := m.Resource.Route(h.Method()); r != nil && r.Scope == web.Send {
			cs.head.sendRoute = r
		}
	}
	return d.LimitBody(m.Resource, h, u)
}

// bodiesFull returns the error for a large body that does not fit into the body budget.
func (s *Server) bodiesFull(p conns.Payer) *problem.Problem {
	if p.IsCustomer() {
		return &problem.Problem{
			Status:  fasthttp.StatusTooManyRequests,
			Message: "share is used up",
			Detail: "too many large requests are in progress for this application, or for all applications together; " +
				"this request was not read, so retry it later",
			RetryAfter: time.Second,
		}
	}
	owner := "this account"
	if p.Unverified {
		owner = "this inbox"
	}
	return &problem.Problem{
		Status:  fasthttp.StatusServiceUnavailable,
		Message: "overloaded",
		Detail: "too many large requests are in progress for " + owner + " or on this server; " +
			"this request was not read, so retry it later",
		RetryAfter: s.o.OverloadedRetryAfter,
	}
}
