// Package console serves the pages of the operator's console and the customers' portal.
//
// The files under assets are embedded and served as they are. They are the same for every user and
// load their data from the public API, so this package has no authentication and no state.
//
// The pages are plain JavaScript modules. With a bundler, "go install" would need Node, or the
// repository would need committed bundles that cannot be reviewed. Without a bundler, the pages need a
// small DOM helper and a router of our own, and the first visit makes one request for each module.
//
// The pages do not need to know the path prefix under which they are served. Their links are relative,
// scripts derive the root URL from their own URL, and the cookie has the browser's default path.
//
// The console reads and changes applications through the routes under /v1/fan-out, which svix.Mirror
// provides. The console shows the portal's views through the same routes.
//
// When the portal is embedded in an iframe, the iframe's address never changes. The URL of the current
// view is stored in the state of the history entry instead. If the embedding page then sets the
// iframe's src with a new #key, only the fragment changes, so the browser does not reload the page and
// the forms keep their content. Scripts must therefore get the current URL from shared/router.js, and
// not from the browser's location.
package console

import (
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
)

// Root is the console's path. The portal and the assets are below it.
const Root = "/console"

const (
	assetsPath = Root + "/assets/"
	portalPath = Root + "/portal"
	logoPath   = portalPath + "/logo"
)

// Values of Cache-Control.
const (
	cacheForever    = "public, max-age=31536000, immutable"
	cacheRevalidate = "no-cache"
	cacheNever      = "no-store"
)

// ErrDisabled is the response to a request for a console that is turned off.
var ErrDisabled = &problem.Problem{
	Status:  fasthttp.StatusNotFound,
	Message: "not found",
	Detail:  "this server was started with --no-console",
}

// Config configures a Site. api.ConsoleOptions describes the fields.
type Config struct {
	Disabled             bool
	PortalLogo           []byte
	PortalFrameAncestors []string
}

// A Site serves the paths under Root. It is safe for concurrent use.
type Site struct {
	disabled        bool
	console, portal page
	logo            *file // nil if there is none
}

// New returns a site, or an error that is written for users.
func New(cfg Config) (*Site, error) {
	ancestors, err := frameAncestors(cfg.PortalFrameAncestors)
	if err != nil {
		return nil, err
	}
	s := &Site{
		disabled: cfg.Disabled,
		console:  page{name: "console.html", ancestors: noAncestors},
		portal:   page{name: "portal.html", ancestors: ancestors},
	}
	if ancestors != noAncestors {
		s.portal.attributes = ` data-hosts="` + ancestors + `"` // the origins that it exchanges messages with
	}
	if cfg.PortalLogo != nil {
		contentType, err := logoType(cfg.PortalLogo)
		if err != nil {
			return nil, err
		}
		s.logo = newFile(cfg.PortalLogo, contentType, filePolicy).compress()
		s.portal.attributes = " data-logo" + s.portal.attributes
	}
	return s, nil
}

// Dialect returns the site for the router. Every node serves it itself.
func (s *Site) Dialect() *web.Dialect {
	return &web.Dialect{
		Root: Root, Find: find, WriteError: writeError,
		Routes: []web.Route{{Method: "GET", Path: Root, Scope: web.NoScope, Handle: func(c *web.Call) error { return s.serve(c.HTTP) }, Flags: web.Local}},
	}
}

// writeError writes plain text for the one error that a visitor must understand and can repair.
func writeError(ctx *fasthttp.RequestCtx, _ error, p *problem.Problem) {
	if p.Status != fasthttp.StatusRequestHeaderFieldsTooLarge {
		problem.Write(ctx, p)
		return
	}
	ctx.SetStatusCode(p.Status)
	ctx.SetContentType("text/plain; charset=utf-8")
	ctx.SetBodyString("This page cannot be opened, because the browser's request is too large.\n" +
		"Delete this site's cookies, and try again.\n\nDetails: " + p.Detail + "\n")
}

// find matches every path below Root to the one route.
func find(rt *web.Router, path []byte) web.Match { return rt.Match(path[:min(len(path), len(Root))]) }

// serve responds to a GET or HEAD. A path that names no file gets a page, which selects the view.
//
// The path is not normalized, so a proxy that forwards only the portal never exposes the console.
func (s *Site) serve(ctx *fasthttp.RequestCtx) error {
	var f *file
	caching := cacheRevalidate
	switch path := string(ctx.URI().PathOriginal()); {
	case strings.HasPrefix(path, assetsPath):
		version, name, _ := strings.Cut(path[len(assetsPath):], "/")
		f, caching = assets().files[name], cacheForever
		if version != assets().version {
			caching = cacheNever // during an upgrade, the page may be from another release
		}
	case path == logoPath:
		f = s.logo
	case strings.HasPrefix(path, portalPath):
		f = s.portal.at(path)
	case s.disabled:
		return ErrDisabled
	default:
		f = s.console.at(path)
	}
	if f == nil {
		return problem.ErrNotFound
	}
	f.serve(ctx, caching)
	return nil
}
