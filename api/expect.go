package api

import (
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
)

// expect handles "Expect: 100-continue". It returns 100, or an error status if the headers alone
// decide the request. fasthttp then sends the response written here and closes the connection.
func (cs *connServer) expect(ctx *fasthttp.RequestCtx) int {
	cs.renewWriteDeadline()
	c := cs.newCall(ctx)
	p := cs.certainRefusal(c)
	if p == nil {
		return fasthttp.StatusContinue
	}
	cs.refuseUnread(ctx, c.Resource, p)
	return p.Status
}

// certainRefusal returns the response that a request gets whatever its body is, or nil.
func (cs *connServer) certainRefusal(c *web.Call) (p *problem.Problem) {
	defer func() {
		if recover() != nil {
			p = nil // dispatch will hit the same panic and log it
		}
	}()
	switch {
	case c.HTTP.Request.Header.ContentLength() > cs.head.limit.MaxBytes:
		return cs.readProblem(fasthttp.ErrBodyTooLarge)
	case c.Conn.Refusal() != nil && !isProbe(c.Resource):
		return c.Conn.Refusal()
	case !c.Dialect.RefusesEarly:
		return nil
	case c.Resource == nil:
		return notFound(c.HTTP.URI().PathOriginal())
	case c.Route == nil:
		return nil
	}
	forLeader, term := c.Cluster != nil && c.Route.Flags&web.Local == 0, c.Term()
	if forLeader && term == 0 {
		return nil // the leader may know a key that this node does not
	}
	err := c.Authenticate()
	if !c.IsRefusal(err) || forLeader && !c.IsCurrent(term, err) {
		return nil
	}
	return c.Problem(err)
}
