package api

import (
	"cmp"
	"errors"
	"net"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/conns"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
)

// serveError responds to a request that could not be read. fasthttp then closes the connection,
// which lingers so that a reset cannot overtake the response.
func (cs *connServer) serveError(ctx *fasthttp.RequestCtx, err error) {
	// The trailer of a chunked body can fill the buffer too.
	if _, full := errors.AsType[*fasthttp.ErrSmallBuffer](err); !full || cs.head.dialect != nil {
		cs.refuseUnread(ctx, nil, cs.readProblem(err))
	} else if p := cs.serveLongHead(); p != nil {
		cs.refuseUnread(ctx, nil, p)
	}
}

// refuseUnread responds to a request whose body has not been read. r may be nil.
func (cs *connServer) refuseUnread(ctx *fasthttp.RequestCtx, r *web.Resource, p *problem.Problem) {
	cs.renewWriteDeadline()
	if cs.head.kept != nil {
		cs.head.kept.CopyTo(&ctx.Request.Header)
	}
	setRequestID(ctx)
	ctx.Request.ReleaseBody(conns.KeptBytes) // fasthttp would keep it with the context
	cs.conn.ReleaseBody()
	if p.Status != fasthttp.StatusRequestTimeout {
		cs.conn.Linger()
	}
	p.SetHeaders(ctx)
	cmp.Or(cs.head.dialect, cs.router.DialectOf(nil)).WriteError(ctx, p, p)
	cs.metrics.observe(r, p.Status, 0)
}

// readProblem returns the error for a request that could not be read.
func (cs *connServer) readProblem(err error) *problem.Problem {
	var small *fasthttp.ErrSmallBuffer
	var netErr net.Error
	switch {
	case errors.Is(err, fasthttp.ErrBodyTooLarge):
		return cmp.Or(cs.head.refusal, cs.head.limit.TooLarge(cs.head.declared))
	case errors.As(err, &small), errors.Is(err, errLongHead):
		return cs.headTooLarge()
	case errors.As(err, &netErr) && netErr.Timeout():
		if cs.conn.Refusal() != nil {
			return cs.conn.Refusal()
		}
		return &problem.Problem{
			Status:  fasthttp.StatusRequestTimeout,
			Message: "request took too long to arrive",
			Detail:  "the whole request must arrive within " + cmp.Or(cs.head.timeout, cs.o.ReadTimeout).String(),
		}
	}
	// Hide err, whose text would echo the client's bytes.
	return errMalformedHTTP
}
