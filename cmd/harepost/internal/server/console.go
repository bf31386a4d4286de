package server

import (
	"fmt"
	"io"
	"os"

	"github.com/harepost/harepost/api"
	"github.com/harepost/harepost/internal/publicurl"
)

type consoleFlags struct {
	PublicURL            string   `name:"public-url" nodes:"same" common:"" placeholder:"URL" help:"Where browsers reach this server, such as https://example.com/hooks, for the portal's links, and links to the console in alerts. Default: from the forwarded headers of each request."`
	NoConsole            bool     `name:"no-console" nodes:"same" help:"Turn off the web console, its sign-in, and the admin token's access to the deliveries, keys and secrets of accounts. The portal stays on."`
	PortalLogo           string   `name:"portal-logo" nodes:"given" placeholder:"FILE" type:"path" help:"Logo of the customers' portal: PNG, JPEG, GIF, WebP or SVG, at most 200 KiB."`
	PortalFrameAncestors []string `name:"portal-frame-ancestors" nodes:"same" sep:"," placeholder:"ORIGIN" help:"Sites that may embed the portal in a frame, such as https://app.example.com. Default: none."`
}

// consoleOptions validates and converts the flags for the API.
func (f *consoleFlags) consoleOptions() (o api.ConsoleOptions, err error) {
	o = api.ConsoleOptions{Disabled: f.NoConsole, PortalFrameAncestors: f.PortalFrameAncestors}
	if err := o.Validate(); err != nil {
		return o, fmt.Errorf("--portal-frame-ancestors: %w", err)
	}
	if f.PortalLogo == "" {
		return o, nil
	}
	if o.PortalLogo, err = readLogo(f.PortalLogo); err != nil {
		return o, fmt.Errorf("--portal-logo: %w", err)
	}
	if err := o.Validate(); err != nil {
		return o, fmt.Errorf("--portal-logo %s: %w", f.PortalLogo, err)
	}
	return o, nil
}

// publicURL parses --public-url.
func (f *consoleFlags) publicURL() (publicurl.URL, error) {
	u, err := publicurl.Parse(f.PublicURL)
	if err != nil {
		return u, fmt.Errorf("--public-url %w", err)
	}
	return u, nil
}

// readLogo reads a file, but only one byte more than a logo may have.
func readLogo(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(io.LimitReader(file, api.MaxPortalLogoBytes+1))
}

// ConsoleURL returns the console's address, or "" if it is off or browsers have no known way to it.
func (srv *Server) ConsoleURL() string {
	url := srv.publicConsoleURL()
	if url == "" && !srv.cfg.NoConsole && srv.listeners.address().IsValid() {
		return srv.URL() + "/console"
	}
	return url
}

// publicConsoleURL returns the console's address under --public-url, or "".
func (srv *Server) publicConsoleURL() string {
	if srv.cfg.NoConsole || srv.cfg.public == (publicurl.URL{}) {
		return ""
	}
	return srv.cfg.public.String() + "/console"
}
