package commands

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
	"github.com/harepost/harepost/internal/nearest"
	"github.com/harepost/harepost/internal/outbox"
	"github.com/harepost/harepost/internal/phrase"
)

// OutboxCmd implements "harepost outbox".
type OutboxCmd struct {
	SQL outboxSQLCmd `cmd:"" name:"sql" help:"Print the SQL that creates the outbox table in PostgreSQL."`
}

type outboxSQLCmd struct {
	Table string `name:"table" default:"harepost_outbox" help:"The table, as NAME or SCHEMA.NAME."`
	Role  string `name:"role" placeholder:"ROLE" help:"Also grant this role the rights that the server needs."`
}

// Help returns the text that kong shows below the usage line.
func (c *outboxSQLCmd) Help() string {
	return `With --table, give the same name as the parameter table of the server's --source. A schema must already exist, and --role is granted USAGE on it.

If an ORM or a migration tool creates the table, apply this SQL too. It leaves the table in place, and adds two indexes, without which every query scans past all refused rows. You can insert through Prisma or GORM with the defaults of the optional fields. If a column is missing or has the wrong type, "harepost sources list" shows the SQL that fixes it.

The server queries an idle table ten times a second (the parameter poll), and a table in use ten times as often. That costs up to a tenth of a core, both at the server and at PostgreSQL; "harepost bench outbox" measures the rate and the latency. After a large backlog, the table keeps its size until a vacuum, and its indexes until a REINDEX.

The server's --source can be your own program's database URL, with the parameter account added:

    - libpq's parameters, and variables such as PGPASSWORD, apply. But
      verify-ca without sslrootcert also checks the host name.
    - Of several hosts, the writable one is read. If two are writable, the
      source fails, unless target_session_attrs=any chooses the first.
    - schema or currentSchema names the schema, unless table has one.
    - ssl, requiressl and sslaccept=strict (verify-full) become an sslmode.
      Of two modes, the stricter counts.
    - Settings of other clients and pools, such as pgbouncer, are ignored.
    - gssencmode=require, sslcrl, requirepeer and sslidentity are refused.
    - Any other parameter becomes a setting of the session.`
}

// Run prints the SQL.
func (c *outboxSQLCmd) Run(sh *terminal.Shell) error {
	text, err := outbox.SQL(c.Table, c.Role)
	if err != nil {
		return exit.With(exit.Usage, err)
	}
	_, err = fmt.Fprint(sh.Out, text)
	return err
}

// SourcesCmd implements "harepost sources".
type SourcesCmd struct {
	List    sourcesListCmd    `cmd:"" help:"List the server's sources with their state, lag and refused requests."`
	Refused sourcesRefusedCmd `cmd:"" help:"List the refused requests of a source with their errors."`
	Retry   sourcesRetryCmd   `cmd:"" help:"Replay all refused requests of a source."`
	Purge   sourcesPurgeCmd   `cmd:"" help:"Delete all refused requests of a source."`
}

var sourcesRoute = remote.At("/v1/sources")

var sourceView = view.View[client.Source]{
	Columns: []string{"SOURCE", "STATE", "LAG", "PENDING", "REFUSED", "ACCOUNT", "ADDRESS"},
	Row: func(_ terminal.Painter, s client.Source) []terminal.Cell {
		return terminal.Cells(s.Name, s.State, lagText(&s), pendingText(&s), phrase.Count(s.Refused), cmp.Or(s.AccountName, "-"), cmp.Or(s.Address, "-"))
	},
}

type sourcesListCmd struct {
	remote.AdminFlags `embed:""`
}

// Run lists the sources.
func (c *sourcesListCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return view.Of(printSources).Show(sh, api, http.MethodGet, sourcesRoute, nil)
}

func printSources(sh *terminal.Shell, page view.Page[client.Source]) {
	sourceView.PrintTable(sh, page.Data)
	for _, s := range page.Data {
		if s.Reason != "" {
			fmt.Fprintf(sh.Out, "\n%s\n", terminal.Printable(troubleText(&s, time.Now())))
		}
	}
	if len(page.Data) == 0 {
		fmt.Fprintln(sh.Err, "The server reads no source: start it with --source.")
	}
}

func pendingText(s *client.Source) string {
	if s.PendingKnown {
		return phrase.Count(s.Pending)
	}
	return "unknown"
}

func lagText(s *client.Source) string {
	if s.LagSeconds == 0 {
		return "-"
	}
	return phrase.Duration(time.Duration(s.LagSeconds * float64(time.Second)))
}

// troubleText says why a source fails or waits.
func troubleText(s *client.Source, now time.Time) string {
	return fmt.Sprintf("source %s has been %s since %s: %s", s.Name, s.State, terminal.MomentText(&s.Since, now), s.Reason)
}

// sourceArg names one of the server's sources.
type sourceArg struct {
	remote.AdminFlags `embed:""`
	Name              string `arg:"" help:"The source's name, from sources list."`
}

func (c *sourceArg) refusedRoute() remote.Route { return sourcesRoute.Item(c.Name).Sub("/refused") }

// find returns the source, or an error that suggests the nearest names.
func (c *sourceArg) find(sh *terminal.Shell, api *remote.Session) (client.Source, error) {
	var sources view.Page[client.Source]
	if err := api.Call(sh.Ctx, http.MethodGet, sourcesRoute, nil, &sources); err != nil {
		return client.Source{}, err
	}
	var names []string
	for _, s := range sources.Data {
		names = append(names, s.Name)
		if s.Name == c.Name {
			return s, nil
		}
	}
	hint := cmp.Or(nearest.Question(nearest.Names(c.Name, names)), "; see `harepost sources list`")
	return client.Source{}, exit.With(exit.NotFound, fmt.Errorf("there is no source %q%s", c.Name, hint))
}

var refusedView = view.View[client.RefusedRequest]{
	Columns: []string{"ID", "CREATED", "KEY", "APP", "ERROR"},
	Row: func(_ terminal.Painter, r client.RefusedRequest) []terminal.Cell {
		return terminal.Cells(r.ID, terminal.TimeText(&r.CreatedAt), r.Key, cmp.Or(r.App, "-"), r.Error)
	},
}

type sourcesRefusedCmd struct {
	sourceArg `embed:""`
}

// Run lists all refused requests, with --json one per line.
func (c *sourcesRefusedCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	if _, err := c.find(sh, api); err != nil {
		return err
	}
	return refusedView.ListAll(sh, api, c.refusedRoute())
}

type sourcesRetryCmd struct {
	sourceArg `embed:""`
}

// Run offers the requests again.
func (c *sourcesRetryCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	err := view.Of(func(sh *terminal.Shell, result struct{ Count int64 }) {
		fmt.Fprintf(sh.Out, "%s offered again; `harepost sources refused %s` lists any that are still refused\n", phrase.Plural(result.Count, "request is", "requests are"), c.Name)
	}).Show(sh, api, http.MethodPost, c.refusedRoute().Sub("/retry"), nil)
	if errors.Is(err, client.ErrNotFound) {
		_, unknown := c.find(sh, api)
		return cmp.Or(unknown, err)
	}
	return err
}

type sourcesPurgeCmd struct {
	sourceArg `embed:""`
	Yes       bool `name:"yes" short:"y" help:"Do not ask for confirmation."`
}

// Run deletes the requests.
func (c *sourcesPurgeCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	s, err := c.find(sh, api)
	if err != nil {
		return err
	}
	if err := sh.Confirm(c.Yes, fmt.Sprintf("This would permanently delete %s of %s.", phrase.Plural(s.Refused, "refused request", "refused requests"), s.Name)); err != nil {
		return err
	}
	if !c.Yes { // a source can only delete all of them
		if now, err := c.find(sh, api); err != nil {
			return err
		} else if now.Refused > s.Refused {
			return fmt.Errorf("nothing was deleted, because %s has refused further requests since the question: run the command again", s.Name)
		}
	}
	return view.Of(func(sh *terminal.Shell, result struct{ Count int64 }) {
		fmt.Fprintf(sh.Out, "%s deleted\n", phrase.Plural(result.Count, "request is", "requests are"))
	}).Show(sh, api, http.MethodDelete, c.refusedRoute(), nil)
}
