// Package svix is the dialect of /api/v1, which works with Svix's client libraries.
//
// It authenticates a request, confines an application's token to its application, applies the
// idempotency key and calls the handler. This package has the handlers for applications, event
// types and tokens; sub-packages have the others. It starts no goroutines.
//
// Its tests, and those of its sub-packages, are in cmd/harepost/internal/svixtest, in
// api/svix*_test.go, and with real processes in test/e2e/svix.
package svix

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/conns"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/receive"
	"github.com/harepost/harepost/api/internal/svix/endpoints"
	"github.com/harepost/harepost/api/internal/svix/inboxes"
	"github.com/harepost/harepost/api/internal/svix/messages"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/api/internal/svix/tasks"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/fanout"
)

const root = "/api/v1"

// headerToken has the token of a client whose Authorization header belongs to a proxy, such as the
// portal. It takes precedence.
const headerToken = "X-Harepost-Token"

var errNoRoute = &rest.Error{
	Status: fasthttp.StatusNotFound,
	Detail: "Harepost has no such route. It serves the routes of Svix's open source server, Ingest and polling; if a client library " +
		"made this request, the method is probably another feature of Svix's cloud, such as connectors or Stream",
}

// errNoAutoConfig is the response to subscribe() in Svix's libraries, which would retry after a 501.
var errNoAutoConfig = &rest.Error{
	Status: fasthttp.StatusNotFound,
	Detail: "an endpoint cannot configure itself: leave out subscribe(), which receive() and commit() do not need, " +
		"and set the event types and channels in the portal or with PATCH /api/v1/app/{app}/endpoint/{endpoint}",
}

// Config configures an API. api.SvixOptions describes the fields.
type Config struct {
	JWTSecret    string
	JWTAlgorithm string
	HTTPSOnly    bool
}

// An API serves the routes under /api/v1. It is safe for concurrent use.
type API struct {
	*Tokens
	httpsOnly bool
	inboxes   inboxes.Handlers
	replays   web.Replayer
	customers *customerLimits
}

// New returns an API, or an error for an unusable JWT secret.
func New(env *web.Env, cfg Config, work WorkLimit, received *receive.Inboxes) (*API, error) {
	tokens, err := newTokens(env, cfg)
	if err != nil {
		return nil, err
	}
	return &API{Tokens: tokens, httpsOnly: cfg.HTTPSOnly, inboxes: inboxes.Handlers{Inboxes: received}, customers: newCustomerLimits(work, env.Metrics)}, nil
}

// Dialect returns the API for the router.
func (a *API) Dialect() *web.Dialect {
	return a.dialect(root, slices.Concat(a.accountRoutes(), a.serverRoutes()))
}

// Ingest returns the routes with which Svix's libraries manage inboxes.
func (a *API) Ingest() *web.Dialect {
	return a.dialect(inboxes.IngestRoot, a.inboxes.IngestRoutes(a.accountRoutes()))
}

func (a *API) dialect(root string, routes []rest.Route) *web.Dialect {
	d := &web.Dialect{
		Root: root, Find: find, LimitBody: a.limitBody, Begin: begin, Identify: a.identify, Admit: a.customers.admit,
		Authenticate: a.authorize, WriteError: writeError, LazyMetrics: true, Statuses: statuses,
	}
	a.addRoutes(d, routes)
	return d
}

var statuses = []int{fasthttp.StatusUnprocessableEntity, fasthttp.StatusNotImplemented}

// accountRoutes returns the routes for an account's objects.
func (a *API) accountRoutes() []rest.Route {
	return slices.Concat(appRoutes(), endpoints.Routes(), messages.Routes(), tasks.Routes(), eventTypeRoutes(), dryRunRoutes(), a.portalRoutes(), a.inboxes.Routes())
}

func (a *API) addRoutes(d *web.Dialect, routes []rest.Route) {
	for _, r := range routes {
		d.Routes = append(d.Routes, web.Route{
			Method: r.Method, Path: d.Root + r.Path, Access: r.Access, Scope: r.Scope, Flags: r.Flags, Doc: r.Doc, Around: r.Around, Outer: r.Outer,
			Handle: func(c *web.Call) error { return rest.Translate(a.serve(c.State.(*rest.Call), r.Handler)) },
		})
	}
}

// canonical returns a path without extra slashes at its start, and without one at its end.
func canonical(path []byte) []byte {
	for bytes.HasPrefix(path, []byte("//")) {
		path = path[1:]
	}
	return bytes.TrimSuffix(path, []byte("/"))
}

func find(rt *web.Router, path []byte) web.Match { return rt.Match(canonical(path)) }

// limitBody returns a token's limit for a large body.
func (a *API) limitBody(r *web.Resource, h *fasthttp.RequestHeader, _ *fasthttp.URI) (web.BodyLimit, error) {
	switch {
	case r == nil:
		return web.BodyLimit{}, errNoRoute
	case r.Routes[0].Access == web.Public:
		return web.BodyLimit{}, nil
	}
	token := h.Peek(headerToken) // begin has not run yet
	if len(token) == 0 {
		token = web.Bearer(h)
	}
	payer, caller, err := a.payerOf(token)
	return a.bodyLimit(r, h, payer, caller, err)
}

// bodyLimit returns the limit for a caller, whose authentication has ended with err. A caller that
// a follower does not know uses the anonymous share, because the leader may know it.
func (a *API) bodyLimit(r *web.Resource, h *fasthttp.RequestHeader, payer conns.Payer, caller web.Caller, err error) (web.BodyLimit, error) {
	maxBytes := rest.MaxBodyBytes(a.env)
	if route := r.Route(h.Method()); err == nil && route != nil {
		err = caller.Require(route.Scope)
	}
	switch {
	case err != nil && !a.env.IsFollower():
		return web.BodyLimit{}, err
	case caller.Kind == web.PortalToken && r.Flags&rest.TakesCode != 0:
		return web.BodyLimit{Payer: payer, MaxBytes: min(conns.CustomerCodeBytes, maxBytes)}, nil
	case caller.Kind == web.PortalToken:
		return web.BodyLimit{Payer: payer, MaxBytes: min(conns.CustomerBodyBytes, maxBytes)}, nil
	case r.Routes[0].Flags&rest.LargeBody != 0 && a.env.BatchBytes > maxBytes:
		return web.BodyLimit{Payer: payer, MaxBytes: a.env.BatchBytes, Flag: "--max-batch-bytes"}, nil
	}
	return web.BodyLimit{Payer: payer, MaxBytes: maxBytes}, nil
}

func (a *API) identify(h *fasthttp.RequestHeader) conns.Payer {
	token := web.Bearer(h)
	if len(token) == 0 {
		return conns.Anonymous
	}
	payer, _, _ := a.payerOf(token) // authorize reports the error
	return payer
}

func begin(c *web.Call) (done bool, err error) {
	allowOrigins(c.HTTP)
	switch {
	case c.HTTP.IsOptions(): // also for an unknown path, so that the page can read the 404
		preflight(c.HTTP)
		return true, nil
	case c.Resource == nil && bytes.HasSuffix(c.HTTP.Path(), []byte("/auto-config")):
		return true, errNoAutoConfig
	case c.Resource == nil:
		return true, errNoRoute
	}
	routeAsItem(c)
	c.ForwardScheme()
	// From here on the token is in its usual place.
	if h := &c.HTTP.Request.Header; len(h.Peek(headerToken)) > 0 {
		h.Set(fasthttp.HeaderAuthorization, "Bearer "+string(h.Peek(headerToken)))
		h.Del(headerToken)
	}
	return false, nil
}

// routeAsItem takes the last element of a path as an id, if only that gives the method a route. A message
// may have the event id "batch".
func routeAsItem(c *web.Call) {
	if c.Route != nil || c.Resource == nil {
		return
	}
	if item := c.AsItem(); item.Resource != nil && item.Resource.Route(c.HTTP.Method()) != nil {
		c.Match, c.Route = item, item.Resource.Route(c.HTTP.Method())
	}
}

func writeError(ctx *fasthttp.RequestCtx, err error, p *problem.Problem) {
	allowOrigins(ctx)
	rest.WriteError(ctx, err, p)
}

// newCall returns a rest.Call without permissions, and makes it the call's State.
func (a *API) newCall(call *web.Call) *rest.Call {
	c := &rest.Call{Call: call, Now: call.Engine.Now(), HTTPSOnly: a.httpsOnly}
	c.State = c
	c.HTTP.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
	return c
}

// authorize checks the token against the route's permissions. An organization's first token creates
// its account.
func (a *API) authorize(call *web.Call) error {
	c := a.newCall(call)
	if c.Route.Access == web.Public {
		return nil
	}
	token := web.Bearer(&c.HTTP.Request.Header)
	if err := a.grant(c, token); err != nil {
		return rest.Translate(err)
	}
	if c.Route.Flags&rest.OpensPortal != 0 && !c.Caller.Scope.Covers(c.Route.Scope) {
		return c.Caller.RequireBecause(web.Full, "a portal can do only what its key can: with the scope read, it is read-only")
	}
	if c.ByCustomer() {
		if !c.May(c.Route.Access) || !c.OwnEndpoint.IsZero() && c.Route.Flags&rest.Polls == 0 {
			return rest.ErrForbidden
		}
		if err := confine(c); err != nil {
			return err
		}
		if err := a.customers.count(c); err != nil {
			return err
		}
	}
	c.Idempotency = idempotencyHash(call, token)
	return nil
}

// confine limits an application's token to its own application. It looks no other application up,
// so the response cannot reveal whether one exists.
func confine(c *rest.Call) error {
	ref, own := c.PathValue("app"), c.OwnApp
	switch {
	case ref == "" && own == nil:
		return rest.ErrInvalidToken
	case ref == "":
		return nil
	case own == nil || ref != own.UID && ref != fanout.AppPrefix.Format(own.ID):
		return rest.NotFound("application")
	}
	c.App = own
	return nil
}

// serve calls handle, for a customer within the limit of its work.
func (a *API) serve(c *rest.Call, h rest.Handler) error {
	if c.OwnApp == nil {
		return a.handle(c, h)
	}
	return a.customers.run(c, func() error { return a.handle(c, h) })
}

// handle applies the idempotency key, and calls h.
func (a *API) handle(c *rest.Call, h rest.Handler) error {
	if c.OwnApp != nil && (c.Route.Method != fasthttp.MethodGet || c.Route.Flags&rest.Polls != 0) { // a poll may create its consumer
		c.Context = engine.WithCustomer(c.Context, c.OwnApp.ID)
	}
	switch {
	case c.Route.Flags&rest.OwnIdempotency != 0:
		err := callHandler(c, h)
		if err == nil {
			c.BatchResponse()
		}
		return err
	case c.Idempotency == nil:
		return callHandler(c, h)
	}
	c.BodyDigest = bodyDigest(c)
	return a.replays.Once(c.Call, web.Repeatable{Owner: c.Account, Hash: *c.Idempotency, Digest: c.BodyDigest}, func() (store bool, err error) {
		err = callHandler(c, h)
		// A customer's request that has changed nothing has not passed the budget, so it stores nothing.
		return !c.ResponseStored && !(c.Reads && c.ByCustomer()), err
	})
}

// callHandler finds the application of the path, refuses a body where the route documents none, and calls h.
func callHandler(c *rest.Call, h rest.Handler) error {
	if ref := c.PathValue("app"); ref != "" && c.App == nil && c.Route.Flags&rest.OwnLookup == 0 {
		app, err := c.Engine.Catalog().App(c.Context, c.Account, ref)
		if err != nil {
			return err
		}
		c.App = &app
	}
	if doc := &c.Route.Doc; c.Route.Method != fasthttp.MethodGet && doc.In == "" && doc.OptionalIn == "" && !c.HasBlankBody() {
		c.Body() // the handler reads no field, so every field is unknown
		if err := c.Err(); err != nil {
			return err
		}
	}
	if c.App != nil && c.App.MovedTo != "" && c.Route.Flags&rest.ActsOnEndpoint != 0 {
		if c.ByCustomer() { // the other server's address may be internal
			return fmt.Errorf("%w: ask the sender for a new link", fanout.ErrMoved)
		}
		c.Warn("the application has moved to another server, so this affects only the deliveries that are left here")
	}
	return h(c)
}
