package commands

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// FindCmd implements "harepost find".
type FindCmd struct {
	remote.AccountFlags    `embed:""`
	remote.AllAccountsFlag `embed:""`

	Text  []string           `arg:"" help:"An id, uid, name, event id, tag, URL or host. A customer's name may stand beside an event id or tag."`
	App   flagvalue.Selector `name:"app" names:"application" placeholder:"APP" help:"Search only this application."`
	Kind  string             `name:"kind" enum:",account,application,message,delivery,endpoint,destination,queue,schedule,event_type,job,key" default:"" placeholder:"WORD" help:"Find only this kind: account, application, message, delivery, endpoint, destination, queue, schedule, event_type, job or key."`
	Limit int                `name:"limit" default:"25" help:"Number of matches to show, 1 to 100."`
}

// Help returns the text that kong shows below the usage line.
func (c *FindCmd) Help() string {
	return `Case does not matter, and a name or URL may be partial. Exact matches come first. Without a match, the exit status is 8.

Example: harepost find acme ord_123`
}

// Validate rejects a limit that the server would silently clamp.
func (c *FindCmd) Validate() error { return listFlags{Limit: c.Limit}.Validate() }

// ProvideSession returns a session with the credential that the search needs.
func (c *FindCmd) ProvideSession() (*remote.Session, error) {
	if c.App != "" && c.CoversAll(c.AccountFlags) {
		return nil, exit.Usagef("--app needs one account: give --account-id, or an API key without --all-accounts")
	}
	return c.Session(c.AccountFlags)
}

// Run searches.
func (c *FindCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	o := client.SearchOptions{AllAccounts: c.CoversAll(c.AccountFlags), App: string(c.App), Kind: c.Kind, Limit: c.Limit}
	found, err := api.Search(sh.Ctx, strings.Join(c.Text, " "), o)
	if err != nil {
		return c.Explain(err)
	}
	if c.JSON {
		if err := terminal.PrintJSON(sh.Out, api.Raw()); err != nil {
			return err
		}
	} else if len(found.Data) > 0 {
		hitTable(found.Data, o.AllAccounts).Write(sh.Out, terminal.PainterFor(sh.Out), "")
	}
	if len(c.Text) > 1 && len(found.Data) > 0 && !found.Data[0].Exact {
		fmt.Fprintln(sh.Err, "Nothing matches exactly. An event id or tag must be complete;", searchPayloads)
	}
	if found.More {
		fmt.Fprintln(sh.Err, "More matches: add a word, --kind or --app, or raise --limit")
	}
	if !found.Complete {
		fmt.Fprintln(sh.Err, "There was too much to search completely: narrow the search with --app or --account-id")
	}
	if len(found.Data) == 0 {
		return exit.With(exit.NotFound, errNoMatch)
	}
	return nil
}

const searchPayloads = "to search an application's payloads, run: harepost messages list APP --contains TEXT"

var errNoMatch = errors.New("no id, uid, name, event id, tag, URL or host matches; " + searchPayloads)

func hitTable(hits []client.SearchHit, withAccount bool) *terminal.Table {
	head := []string{"KIND", "ID", "ACCOUNT", "APPLICATION", "MATCH", "NAME"}
	if !withAccount {
		head = slices.Delete(head, 2, 3)
	}
	t := terminal.NewTable(head...)
	t.Optional = []string{"MATCH"}
	for _, h := range hits {
		match, name := h.Match, h.Title
		if !h.Exact {
			match += " (partly)"
		}
		switch {
		case h.Kind == "delivery":
			name = h.URL
		case h.Kind == "message" && h.Title == h.ID:
			name = h.EventType
		case h.Kind == "message":
			name += " (" + h.EventType + ")"
		}
		cells := []terminal.Cell{terminal.Plain(h.Kind), terminal.Plain(h.ID)}
		if withAccount {
			cells = append(cells, terminal.Plain(cmp.Or(h.Account.Name, h.Account.ID)))
		}
		t.Add(append(cells, terminal.Plain(cmp.Or(h.Application.UID, h.Application.ID, "-")), terminal.Plain(match), terminal.Plain(name))...)
	}
	return t
}
