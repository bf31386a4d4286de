package api

import (
	"errors"
	"net"
	"runtime/debug"
	"strconv"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/engine"
)

// limitBody sets the size limit of a body after the headers have been read.
//
// fasthttp allocates the declared length up front, so a large body requires an account that may
// send and space in the body budget. Otherwise anonymous clients could hold Connections *
// RequestBytes of memory by sending only headers, and one account Connections * BatchBytes.
//
// This hook cannot respond. To refuse a request, it sets a limit that the body exceeds and stores
// the error on the connection for serveError. A chunked body reserves its route's maximum, or is
// limited to smallBodyBytes if that fails.
func (s *Server) limitBody(h *fasthttp.RequestHeader) fasthttp.RequestConfig {
	c := connOf(h)
	if c != nil {
		c.body.maxBytes, c.body.tooLarge, c.body.timeout = s.o.RequestBytes, nil, 0
	}
	n := h.ContentLength()
	if n != chunked && n <= smallBodyBytes {
		return fasthttp.RequestConfig{}
	}
	limit, p := s.reserveBody(h, n, c)
	if c == nil {
		return fasthttp.RequestConfig{MaxRequestBodySize: limit}
	}
	c.body.maxBytes, c.body.tooLarge = limit, p
	if c.body.reserved.Load() > 0 {
		c.body.timeout = s.bodyTimeout(int(c.body.reserved.Load()))
		lendBodyBuffer(&contextOf(h).Request, n)
	}
	return fasthttp.RequestConfig{MaxRequestBodySize: limit, ReadTimeout: c.body.timeout}
}

// chunked is fasthttp's content length for a chunked body. (-2 means no body.)
const chunked = -1

// reserveBody reserves memory for a body of n bytes. It returns the size limit and the error for
// exceeding it. If c is nil, nothing is reserved.
func (s *Server) reserveBody(h *fasthttp.RequestHeader, n int, c *conn) (limit int, overLimit *problem) {
	small := min(smallBodyBytes, s.o.RequestBytes)
	maxBytes, overLimit := s.routeBodyLimit(h)
	if overLimit == nil {
		return small, tooLarge(small, "").withBodySize(n)
	}
	owner, p := s.sendingAccount(h)
	switch {
	case p != nil:
		return small, p
	case n > maxBytes || c == nil:
		return maxBytes, overLimit.withBodySize(n)
	case c.spare:
		return small, c.refusal
	case n == chunked:
		n = maxBytes
	}
	if !c.reserve(owner, int64(n)) {
		return small, s.bodiesFull()
	}
	return maxBytes, overLimit
}

// routeBodyLimit returns the body limit of the request's route and the error for exceeding it. The
// error is nil if the route takes no large bodies.
func (s *Server) routeBodyLimit(h *fasthttp.RequestHeader) (maxBytes int, overLimit *problem) {
	u := fasthttp.AcquireURI()
	defer fasthttp.ReleaseURI(u)
	if u.Parse(h.Host(), h.RequestURI()) != nil {
		return 0, nil // the request will be rejected as malformed
	}
	r, _ := s.find(u.PathOriginal())
	if r == nil {
		return 0, nil
	}
	switch r.path {
	case "/v1/send":
		return s.o.RequestBytes, s.sendTooLarge
	case "/v1/send/batch":
		return s.o.BatchBytes, s.batchTooLarge
	}
	return 0, nil
}

// sendingAccount returns the request's account if it may send. It runs outside dispatch, so it recovers
// from panics itself.
func (s *Server) sendingAccount(h *fasthttp.RequestHeader) (id engine.AccountID, p *problem) {
	defer func() {
		if v := recover(); v != nil {
			s.log.Error("panic during authentication; please report this bug", "panic", v, "stack", string(debug.Stack()))
			p = errUnauthorized
		}
	}()
	id, err := s.authenticate(bearer(h))
	if s.o.Cluster != nil && s.o.Cluster.Reign() == 0 {
		if err != nil {
			return strangers, nil
		}
		return id, nil // the leader decides whether it may send
	}
	if err != nil {
		return 0, errUnauthorized
	}
	if owner, err := s.engine.Account(s.ctx, id); err == nil && owner.Suspended {
		return 0, s.problemOf(engine.ErrSuspended)
	}
	return id, nil
}

// bodyTimeout returns the time allowed for a body of n bytes. It keeps a slow client from holding
// its reservation for the whole ReadTimeout.
func (s *Server) bodyTimeout(n int) time.Duration {
	return min(s.o.ReadTimeout, bodyGrace+time.Duration(n)*time.Second/time.Duration(s.o.BodyBytesPerSecond))
}

// bodyGrace is added to the transfer time of a large body.
const bodyGrace = 5 * time.Second

// serveError responds to a request that could not be read. fasthttp then closes the connection,
// which lingers so that a reset cannot overtake the response.
func (s *Server) serveError(ctx *fasthttp.RequestCtx, err error) {
	c, _ := ctx.Conn().(*conn)
	s.refuseUnread(ctx, c, nil, s.readProblem(ctx, c, err))
}

// refuseUnread responds to a request whose body has not been read. c and r may be nil.
func (s *Server) refuseUnread(ctx *fasthttp.RequestCtx, c *conn, r *route, p *problem) {
	setRequestID(ctx)
	ctx.Request.ReleaseBody(keptBytes) // fasthttp would keep it with the context
	if c != nil {
		c.releaseBody()
		if p.status != fasthttp.StatusRequestTimeout {
			c.linger.Store(true)
		}
	}
	writeProblem(ctx, p)
	s.metrics.observe(r, p.status, 0)
}

// readProblem returns the error for a request that could not be read. c may be nil.
func (s *Server) readProblem(ctx *fasthttp.RequestCtx, c *conn, err error) *problem {
	var small *fasthttp.ErrSmallBuffer
	var netErr net.Error
	switch {
	case errors.Is(err, fasthttp.ErrBodyTooLarge):
		if c != nil && c.body.tooLarge != nil {
			return c.body.tooLarge
		}
		return tooLarge(min(smallBodyBytes, s.o.RequestBytes), "")
	case errors.As(err, &small):
		return &problem{
			status:  fasthttp.StatusRequestHeaderFieldsTooLarge,
			message: "request head is too large",
			detail:  "the request line and headers together must not exceed " + strconv.Itoa(s.o.ReadBufferBytes) + " bytes",
		}
	case errors.As(err, &netErr) && netErr.Timeout():
		if c != nil && c.spare {
			return c.refusal
		}
		within := s.o.ReadTimeout
		if c != nil && c.body.timeout > 0 {
			within = c.body.timeout
		}
		return &problem{
			status:  fasthttp.StatusRequestTimeout,
			message: "request took too long to arrive",
			detail:  "the whole request must arrive within " + within.String(),
		}
	}
	// Hide err, whose text would echo the client's bytes.
	return errMalformedHTTP
}

// tooLarge returns the error for a body above limit. flag names the serve flag that sets it, if
// any.
func tooLarge(limit int, flag string) *problem {
	detail := "the limit is " + strconv.Itoa(limit) + " bytes"
	if flag != "" {
		detail += " (the server's " + flag + ")"
	}
	return &problem{status: fasthttp.StatusRequestEntityTooLarge, message: "request body is too large", detail: detail}
}

// withBodySize returns p with the body's declared size added to the detail.
func (p *problem) withBodySize(n int) *problem {
	if n == chunked {
		return p
	}
	sized := *p
	sized.detail = "the body has " + strconv.Itoa(n) + " bytes; " + p.detail
	return &sized
}
