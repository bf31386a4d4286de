package api

import (
	"fmt"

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

// newConsoleRoute returns the route for all paths under /console. Every node serves them itself.
func newConsoleRoute(o ConsoleOptions) (*route, error) {
	site, err := console.New(console.Config(o))
	if err != nil {
		return nil, fmt.Errorf("api: option Console: %w", err)
	}
	methods := map[string]handler{"GET": func(c *call) error { return site.Serve(c.HTTP) }}
	return &route{path: console.Root, access: public, methods: methods, allow: allow(methods), local: true}, nil
}
