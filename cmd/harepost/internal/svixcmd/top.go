package svixcmd

import (
	"cmp"
	"fmt"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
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

func (f topFlags) options() client.TopOptions {
	return client.TopOptions{AllAccounts: f.CoversAll(f.AccountFlags), Limit: f.Limit}
}

// printTop prints a ranking. The first column is the account, which is left out for one account.
func printTop[T any](sh *terminal.Shell, api *remote.Session, f topFlags, top client.Top[T], columns []string, cells func(terminal.Painter, T) []terminal.Cell) error {
	if f.JSON {
		return terminal.PrintJSON(sh.Out, api.Raw())
	}
	first := 1
	if f.CoversAll(f.AccountFlags) {
		first = 0
	}
	p, table := terminal.PainterFor(sh.Out), terminal.NewTable(columns[first:]...)
	for _, item := range top.Data {
		table.Add(cells(p, item)[first:]...)
	}
	table.Write(sh.Out, p, "")
	if !top.Exact || !top.Complete {
		fmt.Fprintln(sh.Err, "This ranking is an estimate, because there were too many items to count them all.")
	}
	return nil
}

// appCell names an application by its uid, or else by its id.
func appCell(app client.ApplicationName) terminal.Cell {
	return cell(cmp.Or(app.UID, app.ID))
}

type appsTopCmd struct {
	topFlags `embed:""`
}

// Run lists the applications with the most messages.
func (c *appsTopCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	top, err := api.TopApplications(sh.Ctx, c.options())
	if err != nil {
		return api.Explain(err)
	}
	columns := []string{"ACCOUNT", "APPLICATION", "MESSAGES", "NAME"}
	return printTop(sh, api, c.topFlags, top, columns, func(_ terminal.Painter, a client.TopApplication) []terminal.Cell {
		return []terminal.Cell{cell(a.Account.Name), appCell(a.Application), cell(terminal.CountText(a.Messages)), cell(a.Application.Name)}
	})
}

type endpointsFailingCmd struct {
	topFlags `embed:""`
}

// Run lists the endpoints that fail most.
func (c *endpointsFailingCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	top, err := api.FailingEndpoints(sh.Ctx, c.options())
	if err != nil {
		return api.Explain(err)
	}
	columns := []string{"ACCOUNT", "APPLICATION", "ENDPOINT", "FAILED", "HEALTH", "TARGET"}
	return printTop(sh, api, c.topFlags, top, columns, func(p terminal.Painter, e client.FailingEndpoint) []terminal.Cell {
		health := healthCell(p, healthOf(&e))
		if e.State == "disabled" {
			health = terminal.Painted(e.State, p.Status)
		}
		return []terminal.Cell{
			cell(e.Account.Name), appCell(e.Application), cell(e.Endpoint.ID), cell(terminal.CountText(e.FailedAttempts)), health, cell(e.Endpoint.URL),
		}
	})
}
