package api

import (
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/conns"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/resource"
)

// expect handles "Expect: 100-continue". It returns 100, or an error status if the headers alone
// decide the request. fasthttp then sends the response written here and closes the connection.
func (s *Server) expect(ctx *fasthttp.RequestCtx) int {
	c, _ := ctx.Conn().(*conns.Conn)
	r, _ := s.findRoute(ctx.URI().PathOriginal())
	p := s.certainRefusal(ctx, c, r)
	if p == nil {
		return fasthttp.StatusContinue
	}
	s.refuseUnread(ctx, c, r, p)
	return p.Status
}

// certainRefusal returns the response that a request gets whatever its body is, or nil.
// c and r may be nil.
func (s *Server) certainRefusal(ctx *fasthttp.RequestCtx, c *conns.Conn, r *route) (p *problem.Problem) {
	defer func() {
		if recover() != nil {
			p = nil // dispatch will hit the same panic and log it
		}
	}()
	switch {
	case c != nil && ctx.Request.Header.ContentLength() > c.Body.MaxBytes:
		return s.readProblem(ctx, c, fasthttp.ErrBodyTooLarge)
	case c.Refusal() != nil && (r == nil || !r.probe):
		return c.Refusal()
	case c != nil && c.Body.Svix:
		return nil // authentication may write to the log, so it is left to the handler
	case r == nil:
		return problem.ErrNotFound
	case r.methods[string(ctx.Method())] == nil:
		return nil
	}
	forLeader := s.o.Cluster != nil && !r.local
	var term uint64
	if forLeader {
		if term = s.o.Cluster.Reign(); term == 0 {
			return nil // the leader may know a key that this node does not
		}
	}
	request := &call{Call: resource.Call{HTTP: ctx}}
	err := s.auth.authorize(request, r.access)
	if !s.isRefusal(err) || forLeader && !s.resultIsCurrent(request, term, err) {
		return nil
	}
	return s.problemOf(err)
}
