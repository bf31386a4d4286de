package native

import (
	"bytes"
	"encoding/json/jsontext"
	"path"
	"slices"
	"strings"

	"errors"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
)

const (
	sendPath  = "/v1/send"
	batchPath = "/v1/send/batch"

	schedulesPath = "/v1/schedules"
	schedulePath  = "/v1/schedules/{id}"

	sessionPath = "/v1/session"
)

// Dialect returns the API under /v1, with further routes that follow its conventions.
func (h *Handlers) Dialect(more ...web.Route) *web.Dialect {
	routes := append(h.routes(), more...)
	for i := range routes {
		if slices.Contains(routes[i].Doc.Params, repeatKey) {
			routes[i].Handle = h.handleOnce(routes[i].Handle)
		}
		if strings.Contains(routes[i].Path, "{") {
			routes[i].Handle = nameMissing(&routes[i])
		}
		if routes[i].Access == Account {
			routes[i].Handle = h.hideAccountParameter(routes[i].Handle)
		}
		if strings.HasPrefix(routes[i].Path, "/v1/") {
			routes[i].Handle = h.refuseUndocumented(&routes[i])
		}
	}
	return &web.Dialect{
		Routes: routes, Find: find, LimitBody: h.limitBody, Begin: begin, Identify: h.Identify,
		Authenticate: h.authorize, RefusesEarly: true, WriteError: writeError,
	}
}

// nameMissing wraps the handler of a route with an object in its path, so that a bare 404 names the kind of object.
func nameMissing(r *web.Route) web.Handler {
	collection, _, _ := strings.Cut(r.Path, "/{")
	kind := strings.NewReplacer("ies", "y", "-", " ").Replace(path.Base(collection))
	missing := &problem.Problem{
		Status: fasthttp.StatusNotFound, Message: "not found", Detail: "there is no such " + strings.TrimSuffix(kind, "s"),
	}
	handle := r.Handle
	return func(c *web.Call) error {
		err := handle(c)
		if errors.Is(err, problem.ErrNotFound) || errors.Is(err, engine.ErrNotFound) {
			return missing
		}
		return err
	}
}

func find(rt *web.Router, path []byte) web.Match {
	m := rt.Match(path)
	if m.Resource == nil {
		m = findWithoutExtraSlashes(rt, path)
	}
	if m.IsMalformed() {
		return web.Match{}
	}
	return m
}

// findWithoutExtraSlashes ignores the slashes that result from joining a base URL and a path, but
// only on account routes. A proxy may restrict the other routes by path, and another spelling must
// not bypass it. "/v1/domains/" is a missing domain, not the list.
func findWithoutExtraSlashes(rt *web.Router, path []byte) web.Match {
	rest, ok := bytes.CutPrefix(bytes.TrimLeft(path, "/"), []byte("v1/"))
	m := rt.Match(append([]byte("/v1/"), bytes.Trim(rest, "/")...))
	if !ok || m.Resource == nil || m.Resource.HasItems() && bytes.HasSuffix(path, []byte("/")) {
		return web.Match{}
	}
	if access := m.Resource.Routes[0].Access; access != Account && access != Owner {
		return web.Match{}
	}
	return m
}

func begin(c *web.Call) (done bool, err error) {
	c.LargeResponse = len(c.HTTP.URI().QueryString()) > 0 && c.HTTP.QueryArgs().Has("include")
	return false, nil
}

func writeError(ctx *fasthttp.RequestCtx, err error, p *problem.Problem) {
	if _, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		p = p.WithContentType(ctx.Request.Header.ContentType(), ctx.PostBody())
	}
	if p.Status == fasthttp.StatusUnauthorized {
		p = p.WithFlawOf(web.Bearer(&ctx.Request.Header))
	}
	problem.Write(ctx, p)
}

// limitBody allows a large body only for the sends and credentials of an account that may send.
func (h *Handlers) limitBody(r *web.Resource, header *fasthttp.RequestHeader, u *fasthttp.URI) (limit web.BodyLimit, err error) {
	switch {
	case r != nil && slices.Contains([]string{sendPath, schedulesPath, schedulePath, credentialPath}, r.Path):
		limit = h.SendLimit()
	case r != nil && r.Path == batchPath:
		limit = h.BatchLimit()
	default:
		return limit, nil
	}
	key, err := h.credential(header)
	var caller web.Caller
	if err == nil {
		limit.Payer.Account, caller, err = h.accountOf(key, u)
	}
	return h.AllowSendBody(limit, &caller, err)
}
