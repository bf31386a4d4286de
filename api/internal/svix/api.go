// Package svix serves the API under /api/v1, which works with Svix's client libraries.
//
// Package api reads a request, finds its Resource here and forwards it to the leader. There,
// API.Serve authenticates it, confines an application's token to its application, applies the
// idempotency key and calls the handler. This package has the handlers for applications, event
// types and tokens; sub-packages have the others. It starts no goroutines.
package svix

import (
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/svix/endpoints"
	"github.com/harepost/harepost/api/internal/svix/messages"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/api/internal/svix/tasks"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/svixtoken"
)

// Config configures an API.
type Config struct {
	rest.Env
	Key         *svixtoken.Key // nil: the server's own secret
	MaxWarnings int            // in a response under /v1
	Ready       func() error   // reports why the node cannot serve
}

// An API serves the routes under /api/v1. It is safe for concurrent use.
type API struct {
	*Router
	*Tokens
	env     *rest.Env
	ready   func() error
	replays replayer
	reads   customerLimit
	writes  customerLimit
}

// New returns an API.
func New(cfg Config) *API {
	a := &API{
		Tokens: newTokens(&cfg), env: &cfg.Env, ready: cfg.Ready,
		reads:  newCustomerLimit("reads", customerBurstReads, customerReadsPerSecond),
		writes: newCustomerLimit("changes", customerBurstWrites, customerWritesPerSecond),
	}
	a.Router = newRouter(a.routes())
	return a
}

// routes returns every operation of the API.
func (a *API) routes() []rest.Route {
	return slices.Concat(
		appRoutes(),
		endpoints.Routes(),
		messages.Routes(),
		tasks.Routes(),
		eventTypeRoutes(),
		a.portalRoutes(),
		a.serverRoutes(),
	)
}

// Serve handles a request for a route. It reports whether the response is a read; see
// rest.Call.Reads.
func (a *API) Serve(ctx *fasthttp.RequestCtx, r *rest.Route, token []byte) (reads bool, err error) {
	c := &rest.Call{Env: a.env, HTTP: ctx, Now: a.env.Engine.Now(), Reads: r.Method == fasthttp.MethodGet}
	c.Params = paramsOf(r.Path, ctx.URI().PathOriginal())
	ctx.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
	if err = a.serve(c, r, token); err != nil {
		err = rest.Translate(err)
	}
	return c.Reads, err
}

func (a *API) serve(c *rest.Call, r *rest.Route, token []byte) (err error) {
	if r.Access == rest.Public {
		return r.Handler(c)
	}
	if c.Grant, err = a.grant(token, c.Now); err != nil {
		return err
	}
	if !c.May(r.Access) {
		return rest.ErrForbidden
	}
	if c.ByCustomer() {
		if err := confine(c); err != nil {
			return err
		}
		if err := a.limitCustomer(c, r); err != nil {
			return err
		}
	}
	c.Idempotency = idempotencyHash(c.HTTP, token)
	if c.Idempotency == nil || r.Flags&rest.OwnIdempotency != 0 {
		return callHandler(c, r)
	}
	return a.replays.once(c, func() error { return callHandler(c, r) })
}

// confine limits an application's token to its own application. It looks no other application up,
// so the response cannot reveal whether one exists.
func confine(c *rest.Call) error {
	ref, own := c.Params.App, c.OwnApp
	switch {
	case ref == "" && own == nil:
		return rest.ErrInvalidToken
	case ref == "":
		return nil
	case own == nil || ref != own.UID && ref != fanout.AppPrefix.Format(own.ID):
		return rest.ErrNotFound
	}
	c.App = own
	return nil
}

// callHandler finds the application of the path and calls the route's handler.
func callHandler(c *rest.Call, r *rest.Route) error {
	if c.App == nil && c.Params.App != "" && r.Flags&rest.OwnLookup == 0 {
		app, err := c.Engine.Catalog().App(c.Context, c.Account, c.Params.App)
		if err != nil {
			return err
		}
		c.App = &app
	}
	return r.Handler(c)
}
