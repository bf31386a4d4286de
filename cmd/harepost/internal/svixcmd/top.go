package svixcmd

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
	"github.com/harepost/harepost/internal/phrase"
)

// topFlags holds the flags of commands that print a ranking.
type topFlags struct {
	apiFlags               `embed:""`
	remote.AllAccountsFlag `embed:""`
	Limit                  int `name:"limit" default:"25" help:"Number of items to show, 1 to 100."`
}

// Validate rejects a limit that the server would silently clamp.
func (f topFlags) Validate() error {
	if f.Limit < 1 || f.Limit > client.MaxPage {
		return fmt.Errorf("--limit must be from 1 to %d, not %d", client.MaxPage, f.Limit)
	}
	return nil
}

// ProvideSession returns a session with the credential that the selected accounts need.
func (f topFlags) ProvideSession() (*remote.Session, error) {
	return f.Session(f.AccountFlags)
}

// showTop prints a ranking. Its column ACCOUNT is left out for one account.
func showTop[T any](sh *terminal.Shell, api *remote.Session, f topFlags, v view.View[T], path string) error {
	route := remote.At(path).Query(url.Values{"limit": {strconv.Itoa(f.Limit)}})
	return view.Of(func(sh *terminal.Shell, top client.Top[T]) {
		v.WithColumn("ACCOUNT", f.CoversAll(f.AccountFlags)).PrintTable(sh, top.Data)
		if !top.Exact || !top.Complete {
			fmt.Fprintln(sh.Err, "This ranking is an estimate, because there were too many items to count them all.")
		}
	}).Show(sh, api, http.MethodGet, route, nil)
}

// appCell names an application by its uid, or else by its id.
func appCell(app client.ApplicationName) terminal.Cell {
	return cell(cmp.Or(app.UID, app.ID))
}

var topAppView = view.View[client.TopApplication]{
	Columns: []string{"ACCOUNT", "APPLICATION", "MESSAGES", "NAME"},
	Row: func(_ terminal.Painter, a client.TopApplication) []terminal.Cell {
		return []terminal.Cell{cell(a.Account.Name), appCell(a.Application), cell(phrase.Count(a.Messages)), cell(a.Application.Name)}
	},
}

type appsTopCmd struct {
	topFlags `embed:""`
}

// Run lists the applications with the most messages.
func (c *appsTopCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return showTop(sh, api, c.topFlags, topAppView, "/v1/top/applications")
}

var failingEndpointView = view.View[client.FailingEndpoint]{
	Columns: []string{"ACCOUNT", "APPLICATION", "ENDPOINT", "FAILED", "HEALTH", "TARGET"},
	Row: func(p terminal.Painter, e client.FailingEndpoint) []terminal.Cell {
		health := healthCell(p, healthOf(&e))
		if e.State == "disabled" {
			health = terminal.Painted(e.State, p.Status)
		}
		return []terminal.Cell{
			cell(e.Account.Name), appCell(e.Application), cell(e.Endpoint.ID), cell(phrase.Count(e.FailedAttempts)), health, cell(e.Endpoint.URL),
		}
	},
}

type endpointsFailingCmd struct {
	topFlags `embed:""`
	All      bool `name:"all" help:"List all failing and disabled endpoints instead of the ranking. With --json, each is a line."`
}

// Run lists the endpoints that fail most, or all.
func (c *endpointsFailingCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	const path = "/v1/top/failing-endpoints"
	if !c.All {
		return showTop(sh, api, c.topFlags, failingEndpointView, path)
	}
	route := remote.At(path).Query(url.Values{"all": {"true"}})
	return failingEndpointView.WithColumn("ACCOUNT", c.CoversAll(c.AccountFlags)).ListAll(sh, api, route)
}
