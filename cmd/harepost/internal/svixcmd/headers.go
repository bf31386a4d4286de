package svixcmd

import (
	"maps"
	"net/http"
	"slices"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
)

// headerFlag holds the flag that sets an endpoint's headers.
type headerFlag struct {
	Headers []string `name:"header" short:"H" sep:"none" placeholder:"NAME:VALUE" help:"A header for each delivery; may be repeated. @FILE or - reads one header per line."`
}

type endpointsHeadersCmd struct {
	endpointArgs `embed:""`
	headerFlag   `embed:""`
	Remove       names `name:"remove" placeholder:"NAME" help:"Remove this header; may be repeated."`
}

// Run changes the named headers, if any, and prints all headers.
func (c *endpointsHeadersCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	headers, err := flagvalue.ReadHeaders(sh, c.Headers)
	if err != nil {
		return err
	}
	changes := fields{}
	for name, value := range headers {
		changes[name] = value
	}
	for _, name := range c.Remove {
		if flagvalue.HasHeader(headers, name) {
			return exit.Usagef("%s is given to both --header and --remove", name)
		}
		changes[name] = nil
	}
	route := c.endpointRoute().Sub("/headers")
	if len(changes) > 0 {
		if err := api.Call(sh.Ctx, http.MethodPatch, route, fields{"headers": changes}, nil); err != nil {
			return err
		}
	}
	return view.Of(printHeaders).Show(sh, api, http.MethodGet, route, nil)
}

func printHeaders(sh *terminal.Shell, h svixapi.Headers) {
	p := terminal.PainterFor(sh.Out)
	t := terminal.NewTable("HEADER", "VALUE")
	t.NoTruncate = true
	for _, name := range slices.Sorted(maps.Keys(h.Headers)) {
		t.Add(cell(name), terminal.Plain(h.Headers[name]))
	}
	for _, name := range h.Sensitive {
		t.Add(cell(name), terminal.Painted("(hidden)", p.Dim))
	}
	t.Write(sh.Out, p, "")
}
