package api

import (
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/console"
)

// MaxPortalLogoBytes is the size limit of ConsoleOptions.PortalLogo.
const MaxPortalLogoBytes = console.MaxLogoBytes

// ConsoleOptions configure the web console at /console and the portal at /console/portal.
type ConsoleOptions struct {
	// Disabled turns off the console, its sessions, and the admin token's access to the deliveries,
	// keys, secrets and domains of other accounts. The portal is still served.
	Disabled bool

	PortalLogo           []byte   // a PNG, JPEG, GIF, WebP or SVG image; nil for none
	PortalFrameAncestors []string // origins that may embed the portal, such as https://*.example.com
}

// Validate returns an error, written for users, if New would refuse the options.
func (o ConsoleOptions) Validate() error {
	_, err := console.New(console.Config(o))
	return err
}

// isHome reports whether a request asks for the server's bare address, and the console is on.
func (s *Server) isHome(ctx *fasthttp.RequestCtx) bool {
	path := string(ctx.URI().PathOriginal())
	return (path == "/" || path == s.env.PublicURL.Path) && (ctx.IsGet() || ctx.IsHead()) && !s.o.Console.Disabled
}

// redirectToConsole uses a relative link unless it knows the sub-path, which a proxy may have removed.
func (s *Server) redirectToConsole(ctx *fasthttp.RequestCtx) {
	location := console.Root[1:]
	if path := s.env.PublicURL.Path; path != "" {
		location = path + console.Root
	}
	ctx.Response.Header.Set(fasthttp.HeaderLocation, location)
	ctx.SetStatusCode(fasthttp.StatusFound)
}
