package api

import (
	"runtime/debug"
	"strconv"
	"time"
	"unsafe"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/conns"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/svix"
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
// limited to conns.SmallBodyBytes if that fails.
func (s *Server) limitBody(h *fasthttp.RequestHeader) fasthttp.RequestConfig {
	ctx := contextOf(h)
	c, _ := ctx.Conn().(*conns.Conn)
	if c != nil {
		c.Body.MaxBytes, c.Body.TooLarge, c.Body.Timeout = s.o.RequestBytes, nil, 0
		c.Body.Svix = svix.Owns(h.RequestURI())
	}
	n := h.ContentLength()
	if n != chunked && n <= conns.SmallBodyBytes {
		return fasthttp.RequestConfig{}
	}
	limit, p := s.reserveBody(h, n, c)
	if c == nil {
		return fasthttp.RequestConfig{MaxRequestBodySize: limit}
	}
	c.Body.MaxBytes, c.Body.TooLarge = limit, p
	if c.ReservedBodyBytes() > 0 {
		c.Body.Timeout = s.bodyTimeout(c.ReservedBodyBytes())
		conns.LendBodyBuffer(&ctx.Request, n)
	}
	return fasthttp.RequestConfig{MaxRequestBodySize: limit, ReadTimeout: c.Body.Timeout}
}

// chunked is fasthttp's content length for a chunked body. (-2 means no body.)
const chunked = -1

// reserveBody reserves memory for a body of n bytes. It returns the size limit and the error for
// exceeding it. If c is nil, nothing is reserved.
func (s *Server) reserveBody(h *fasthttp.RequestHeader, n int, c *conns.Conn) (limit int, overLimit *problem.Problem) {
	small := min(conns.SmallBodyBytes, s.o.RequestBytes)
	a, p := s.allowBody(h)
	switch {
	case p != nil:
		return small, p
	case a.overLimit == nil:
		return small, withBodySize(tooLarge(small, ""), n)
	case n > a.maxBytes || c == nil:
		return a.maxBytes, withBodySize(a.overLimit, n)
	case c.Refusal() != nil:
		return small, c.Refusal()
	case n == chunked:
		n = a.maxBytes
	}
	if !c.ReserveBody(a.owner, int64(n)) {
		return small, s.bodiesFull()
	}
	return a.maxBytes, a.overLimit
}

// A bodyAllowance is what a request may use for a large body.
type bodyAllowance struct {
	owner     engine.AccountID
	maxBytes  int
	overLimit *problem.Problem // nil if the route takes no large bodies
}

// allowBody returns the allowance for a request's route and credentials, or refuses the request.
func (s *Server) allowBody(h *fasthttp.RequestHeader) (a bodyAllowance, refusal *problem.Problem) {
	u := fasthttp.AcquireURI()
	defer fasthttp.ReleaseURI(u)
	if u.Parse(h.Host(), h.RequestURI()) != nil {
		return a, nil // the request will be rejected as malformed
	}
	switch r, _ := s.findRoute(u.PathOriginal()); {
	case r == nil && svix.Owns(u.PathOriginal()):
		return a, s.problemOf(svix.ErrNoRoute)
	case r == nil:
	case r.path == "/v1/send":
		a.maxBytes, a.overLimit = s.o.RequestBytes, s.sendTooLarge
		a.owner, refusal = s.sendingAccount(h, u)
	case r.path == "/v1/send/batch":
		a.maxBytes, a.overLimit = s.o.BatchBytes, s.batchTooLarge
		a.owner, refusal = s.sendingAccount(h, u)
	case r.access == svixToken:
		var err error
		if a, err = s.svix.allowBody(bearer(h), s.o.Cluster != nil && s.o.Cluster.Reign() == 0); err != nil {
			refusal = s.problemOf(err)
		}
		if refusal != nil && refusal.Cause != nil {
			s.log.Error("cannot check a request's token", "error", err)
		}
	}
	return a, refusal
}

// sendingAccount returns the request's account if it may send. It runs outside dispatch, so it
// recovers from panics itself.
func (s *Server) sendingAccount(h *fasthttp.RequestHeader, u *fasthttp.URI) (id engine.AccountID, p *problem.Problem) {
	defer func() {
		if v := recover(); v != nil {
			s.log.Error("panic during authentication; please report this bug", "panic", v, "stack", string(debug.Stack()))
			p = errUnauthorized
		}
	}()
	key, err := s.auth.credential(h)
	if err == nil {
		id, _, err = s.auth.accountOf(key, u)
	}
	if s.o.Cluster != nil && s.o.Cluster.Reign() == 0 {
		if err != nil {
			return conns.Anonymous, nil
		}
		return id, nil // the leader decides whether it may send
	}
	if err != nil {
		return 0, s.problemOf(err)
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

// tooLarge returns the error for a body above limit. flag names the serve flag that sets it, if
// any.
func tooLarge(limit int, flag string) *problem.Problem {
	detail := "the limit is " + strconv.Itoa(limit) + " bytes"
	if flag != "" {
		detail += " (the server's " + flag + ")"
	}
	return &problem.Problem{
		Status:  fasthttp.StatusRequestEntityTooLarge,
		Message: "request body is too large",
		Detail:  detail,
	}
}

// withBodySize returns p with the body's declared size added to the detail.
func withBodySize(p *problem.Problem, n int) *problem.Problem {
	if n == chunked {
		return p
	}
	sized := *p
	sized.Detail = "the body has " + strconv.Itoa(n) + " bytes; " + p.Detail
	return &sized
}

// contextOf returns the RequestCtx that contains h. fasthttp's HeaderReceived hook, the only one
// that runs before a body is allocated, passes &ctx.Request.Header but not ctx. The safe
// alternatives are to stream every body or to run a fasthttp.Server per connection.
//
// Only limitBody may call this: a header outside a RequestCtx would corrupt memory.
// TestHeaderHookGetsHeaderInsideContext checks the assumption for each version of fasthttp.
func contextOf(h *fasthttp.RequestHeader) *fasthttp.RequestCtx {
	const offset = unsafe.Offsetof(fasthttp.RequestCtx{}.Request) + unsafe.Offsetof(fasthttp.Request{}.Header)
	return (*fasthttp.RequestCtx)(unsafe.Add(unsafe.Pointer(h), -int(offset)))
}
