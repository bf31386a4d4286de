package commands

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
)

// FindCmd implements "harepost find".
type FindCmd struct {
	remote.AccountFlags    `embed:""`
	remote.AllAccountsFlag `embed:""`
	serversFlag            `embed:""`

	Text   []string           `arg:"" help:"An id, uid, name, event id, tag, URL, host, idempotency key, ordering key, label, trace id, or an outbox row's key. An application's name may stand beside an event id or tag."`
	App    flagvalue.Selector `name:"app" names:"application" placeholder:"APP" help:"Search only this application."`
	Kind   string             `name:"kind" enum:",account,application,message,delivery,endpoint,destination,queue,schedule,event_type,job,key,source_request" default:"" placeholder:"WORD" help:"Find only this kind: account, application, message, delivery, endpoint, destination, queue, schedule, event_type, job, key or source_request."`
	Limit  int                `name:"limit" default:"25" help:"Number of matches to show, 1 to 100."`
	Cursor string             `name:"cursor" placeholder:"CURSOR" help:"Continue with older deliveries, where an earlier search has stopped."`
}

// Help returns the text that kong shows below the usage line.
func (c *FindCmd) Help() string {
	return `Case does not matter, and a name or URL may be partial. Exact matches come first. Without a match, it lists where it has looked and where it could not, and the exit status is 8.

Keys, labels and trace ids are searched if nothing else matches exactly, or with --kind delivery. A send's idempotency key is found however old the send is, if you write it in its own case. A part of a send's URL must have a slash. The refused and waiting requests of sources need an operator's token.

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

// maxSearches bounds the requests with which a search without a match continues to older deliveries.
const maxSearches = 20

const searchRefused = "a webhook that an inbox has refused is in `harepost inboxes requests NAME`"

var errNoMatch = exit.With(exit.NotFound, errors.New("nothing matches; "+searchPayloads+"; "+searchRefused))

// Run searches.
func (c *FindCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	found, err := c.search(sh, api)
	if err != nil {
		return err
	}
	if err := view.Of(c.printHits).Print(sh, api, found.Data); err != nil {
		return err
	}
	c.printSearched(sh.Err, &found)
	printLimits(sh.Err, &found, "")
	if len(found.Data) == 0 {
		return errNoMatch
	}
	return nil
}

func (c *FindCmd) printHits(sh *terminal.Shell, hits []client.SearchHit) {
	if len(hits) > 0 {
		hitTable(hits, c.CoversAll(c.AccountFlags)).Write(sh.Out, terminal.PainterFor(sh.Out), "")
	}
}

func (c *FindCmd) search(sh *terminal.Shell, api *remote.Session) (found client.SearchResult, err error) {
	o := client.SearchOptions{AllAccounts: c.CoversAll(c.AccountFlags), App: string(c.App), Kind: c.Kind, Limit: c.Limit, Cursor: c.Cursor}
	for range maxSearches {
		if found, err = api.Search(sh.Ctx, strings.Join(c.Text, " "), o); err != nil {
			return found, c.Explain(err)
		}
		if o.Cursor = found.NextCursor; len(found.Data) > 0 || o.Cursor == "" {
			break
		}
	}
	return found, nil
}

func printPlaces(w io.Writer, title string, places []string) {
	if len(places) > 0 {
		fmt.Fprintln(w, title)
	}
	for _, place := range places {
		fmt.Fprintln(w, " ", terminal.Printable(place))
	}
}

// printSearched reports where a search without an exact match has looked.
func (c *FindCmd) printSearched(w io.Writer, found *client.SearchResult) {
	isNearMiss := len(c.Text) > 1 && len(found.Data) > 0 && !found.Data[0].Exact
	if isNearMiss {
		fmt.Fprintln(w, "Nothing matches exactly. An event id, tag or key must be complete;", searchPayloads+"; "+searchRefused)
	}
	if isNearMiss || len(found.Data) == 0 {
		printPlaces(w, "Searched:", found.Searched)
	}
}

// printLimits reports what a search has left out. urlFlag names its server, or is empty.
func printLimits(w io.Writer, found *client.SearchResult, urlFlag string) {
	printPlaces(w, "Not searched:", found.NotSearched)
	switch {
	case found.NextCursor != "":
		fmt.Fprintln(w, "To search older deliveries, repeat this with --cursor", found.NextCursor+urlFlag)
	case !found.Complete && len(found.NotSearched) == 0:
		fmt.Fprintln(w, "There was too much to search completely: narrow the search with --app or --account-id")
	}
	if found.More {
		fmt.Fprintln(w, "More matches: add a word, --kind or --app, or raise --limit")
	}
}

const searchPayloads = "to search payloads, run `harepost deliveries list --payload TEXT` or `harepost messages list APP --payload TEXT`"

// hitTable has a first column for the server of each hit, if those are given.
func hitTable(hits []client.SearchHit, withAccount bool, servers ...string) *terminal.Table {
	head := []string{"KIND", "ID", "ACCOUNT", "APPLICATION", "MATCH", "NAME"}
	if !withAccount {
		head = slices.Delete(head, 2, 3)
	}
	if len(servers) > 0 {
		head = slices.Insert(head, 0, "SERVER")
	}
	t := terminal.NewTable(head...)
	t.Optional = []string{"MATCH"}
	for i, h := range hits {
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
		case h.Kind == "source_request" && h.Request.Error == "":
			name += " waits in " + h.Request.Source
		case h.Kind == "source_request":
			name += " of " + h.Request.Source + " is refused: " + h.Request.Error
		}
		cells := []terminal.Cell{terminal.Plain(h.Kind), terminal.Plain(h.ID)}
		if len(servers) > 0 {
			cells = slices.Insert(cells, 0, terminal.Plain(servers[i]))
		}
		if withAccount {
			cells = append(cells, terminal.Plain(cmp.Or(h.Account.Name, h.Account.ID)))
		}
		t.Add(append(cells, terminal.Plain(cmp.Or(h.Application.UID, h.Application.ID, h.Request.App, "-")), terminal.Plain(match), terminal.Plain(name))...)
	}
	return t
}
