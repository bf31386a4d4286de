package api

import (
	"errors"
	"net"
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/conns"
	"github.com/harepost/harepost/api/internal/problem"
)

// serveError responds to a request that could not be read. fasthttp then closes the connection,
// which lingers so that a reset cannot overtake the response.
func (s *Server) serveError(ctx *fasthttp.RequestCtx, err error) {
	c, _ := ctx.Conn().(*conns.Conn)
	s.refuseUnread(ctx, c, nil, s.readProblem(ctx, c, err))
}

// refuseUnread responds to a request whose body has not been read. c and r may be nil.
func (s *Server) refuseUnread(ctx *fasthttp.RequestCtx, c *conns.Conn, r *route, p *problem.Problem) {
	setRequestID(ctx)
	ctx.Request.ReleaseBody(conns.KeptBytes) // fasthttp would keep it with the context
	if c != nil {
		c.ReleaseBody()
		if p.Status != fasthttp.StatusRequestTimeout {
			c.Linger()
		}
	}
	writeProblem(ctx, c != nil && c.Body.Svix, p, p)
	s.metrics.observe(r, p.Status, 0)
}

// readProblem returns the error for a request that could not be read. c may be nil.
func (s *Server) readProblem(ctx *fasthttp.RequestCtx, c *conns.Conn, err error) *problem.Problem {
	var small *fasthttp.ErrSmallBuffer
	var netErr net.Error
	switch {
	case errors.Is(err, fasthttp.ErrBodyTooLarge):
		if c != nil && c.Body.TooLarge != nil {
			return c.Body.TooLarge
		}
		return tooLarge(min(conns.SmallBodyBytes, s.o.RequestBytes), "")
	case errors.As(err, &small):
		return &problem.Problem{
			Status:  fasthttp.StatusRequestHeaderFieldsTooLarge,
			Message: "request head is too large",
			Detail:  "the request line and headers together must not exceed " + strconv.Itoa(s.o.ReadBufferBytes) + " bytes",
		}
	case errors.As(err, &netErr) && netErr.Timeout():
		if c.Refusal() != nil {
			return c.Refusal()
		}
		within := s.o.ReadTimeout
		if c != nil && c.Body.Timeout > 0 {
			within = c.Body.Timeout
		}
		return &problem.Problem{
			Status:  fasthttp.StatusRequestTimeout,
			Message: "request took too long to arrive",
			Detail:  "the whole request must arrive within " + within.String(),
		}
	}
	// Hide err, whose text would echo the client's bytes.
	return errMalformedHTTP
}
