package api

import (
	"fmt"
	"runtime/debug"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/conns"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/svix"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/internal/svixtoken"
)

// SvixOptions configure the routes under /api/v1, which work with Svix's client libraries.
type SvixOptions struct {
	// JWTSecret verifies tokens: a shared secret, or a private or public key in PEM format. If it is
	// empty or a public key, the server signs its tokens with a secret of its own.
	JWTSecret    string
	JWTAlgorithm string // HS256, HS384, HS512, RS256, RS384, RS512 or EdDSA; HS256
	HTTPSOnly    bool   // refuse endpoints with http, even for trusted accounts
}

// Body limits under /api/v1.
const (
	svixBodyBytes     = 2 << 20
	customerBodyBytes = 128 << 10 // an application's token sends no payloads
)

// svixRoutes connects package svix to the server's routing, forwarding and memory budgets.
type svixRoutes struct {
	*svix.API
	routes    map[*svix.Resource]*route
	bodyBytes int
}

func newSvixRoutes(s *Server) (*svixRoutes, error) {
	cfg := svix.Config{MaxWarnings: s.o.Warnings, Ready: s.health.ready, Env: rest.Env{
		Engine: s.engine, Context: s.ctx,
		HTTPSOnly: s.o.Svix.HTTPSOnly, Targets: &s.sends.Targets, TrustedTargets: &s.sends.TrustedTargets,
	}}
	if o := s.o.Svix; o.JWTSecret != "" {
		var err error
		if cfg.Key, err = svixtoken.NewKey(o.JWTAlgorithm, []byte(o.JWTSecret)); err != nil {
			return nil, fmt.Errorf("api: option Svix: %w", err)
		}
	}
	v := &svixRoutes{API: svix.New(cfg), routes: map[*svix.Resource]*route{}}
	// The budgets are sized for the larger of RequestBytes and BatchBytes.
	v.bodyBytes = max(s.o.RequestBytes, min(svixBodyBytes, s.o.BatchBytes))
	for _, resource := range v.Resources {
		v.routes[resource] = v.newRoute(resource)
	}
	return v, nil
}

func (v *svixRoutes) newRoute(resource *svix.Resource) *route {
	r := &route{path: resource.Path, access: svixToken, methods: map[string]handler{}}
	for _, op := range resource.Routes {
		r.methods[op.Method] = func(c *call) (err error) {
			h := &c.HTTP.Request.Header
			c.Reads, err = v.Serve(c.HTTP, op, bearer(h))
			if err == nil && op.Flags&rest.OwnIdempotency != 0 && !h.ConnectionClose() {
				c.conn.BatchResponse()
			}
			return err
		}
		r.largeReads = r.largeReads || op.Flags&rest.LargeResponse != 0
		if op.Access == rest.Public { // the health checks
			r.access, r.probe, r.local = public, true, true
		}
	}
	r.allow = allow(r.methods)
	return r
}

// beginSvix prepares a request under /api/v1, and reports whether that has finished it. r may be
// nil.
func beginSvix(c *call, r *route) (done bool, err error) {
	svix.AllowOrigins(c.HTTP)
	switch {
	case c.HTTP.IsOptions(): // also for an unknown path, so that the page can read the 404
		svix.Preflight(c.HTTP)
		return true, nil
	case r == nil:
		return true, svix.ErrNoRoute
	case c.conn.IsTLS():
		c.HTTP.Request.Header.Set(svix.HeaderScheme, "https")
	}
	return false, nil
}

// allowBody returns a token's allowance for a large body.
//
// Customers share the anonymous budget, so that their slow uploads cannot block the account's own
// messages. So do tokens that a follower does not know, because the leader may know them.
func (v *svixRoutes) allowBody(token []byte, follower bool) (a bodyAllowance, err error) {
	defer func() { // this runs outside dispatch
		if value := recover(); value != nil {
			err = &panicError{value: value, stack: debug.Stack()}
		}
	}()
	owner, byCustomer, err := v.Identify(token)
	switch {
	case err != nil && !follower:
		return a, err
	case byCustomer:
		n := min(customerBodyBytes, v.bodyBytes)
		return bodyAllowance{conns.Anonymous, n, tooLarge(n, "")}, nil
	}
	return bodyAllowance{owner, v.bodyBytes, tooLarge(v.bodyBytes, "")}, nil
}

// writeProblem responds with p, the problem for err, in the shape of /v1 or of /api/v1.
func writeProblem(ctx *fasthttp.RequestCtx, svixShape bool, err error, p *problem.Problem) {
	if !svixShape {
		problem.Write(ctx, p)
		return
	}
	svix.AllowOrigins(ctx)
	rest.WriteError(ctx, err, p)
}
