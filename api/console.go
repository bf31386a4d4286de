package api

import (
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
