package svixcmd

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
)

// svixRoute returns a route of /api/v1.
func svixRoute(path string) remote.Route { return remote.At(remote.SvixRoot + path) }

// apiFlags holds the flags of commands that call /api/v1. The key may also be a token.
type apiFlags struct {
	remote.AccountFlags `embed:""`
}

// AroundRun implements cmdline.Wrapper.
func (f *apiFlags) AroundRun(sh *terminal.Shell, parsed *kong.Context, run func() error) error {
	f.URL = withoutRoot(f.URL)
	return f.AccountFlags.AroundRun(sh, parsed, run)
}

// withoutRoot returns a server's URL without /api/v1.
func withoutRoot(url string) string {
	return strings.TrimSuffix(strings.TrimRight(url, "/"), remote.SvixRoot)
}

// command returns a command line to suggest, for the same account.
func (f apiFlags) command(command string, args ...any) string {
	for _, arg := range args {
		command += " " + terminal.Word(fmt.Sprint(arg))
	}
	return "harepost " + command + f.AccountFlag()
}

// update shows the result of a PATCH, which must change something.
func update[T any](sh *terminal.Shell, api *remote.Session, v view.View[T], route remote.Route, changes fields) error {
	if len(changes) == 0 {
		return exit.Usagef("nothing to change: give a flag for each new value")
	}
	return v.Show(sh, api, http.MethodPatch, route, changes)
}

// confirmFlags holds the flag of commands that cannot be undone.
type confirmFlags struct {
	Yes bool `name:"yes" short:"y" help:"Skip the confirmation prompt. Required when not on a terminal."`
}

func (c confirmFlags) confirm(sh *terminal.Shell, format string, args ...any) error {
	return sh.Confirm(c.Yes, terminal.Printable(fmt.Sprintf(format, args...)))
}
