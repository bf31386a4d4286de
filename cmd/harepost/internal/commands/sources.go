package commands

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/apicall"
	"github.com/harepost/harepost/internal/nearest"
	"github.com/harepost/harepost/internal/outbox"
)

// OutboxCmd implements "harepost outbox".
type OutboxCmd struct {
	SQL outboxSQLCmd `cmd:"" name:"sql" help:"Print the SQL that creates the outbox table in PostgreSQL."`
}

type outboxSQLCmd struct {
	Table string `name:"table" default:"harepost_outbox" help:"The table, as NAME or SCHEMA.NAME."`
	Role  string `name:"role" placeholder:"ROLE" help:"Also grant this role the rights that the server needs."`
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
	Retry   sourcesRetryCmd   `cmd:"" help:"Offer all refused requests of a source again."`
	Purge   sourcesPurgeCmd   `cmd:"" help:"Delete all refused requests of a source."`
}

type sourcesListCmd struct {
	remote.AdminFlags `embed:""`
}

// Run lists the sources.
func (c *sourcesListCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	sources, err := api.Sources(sh.Ctx)
	if err != nil {
		return c.Explain(err)
	}
	if c.JSON {
		return terminal.PrintJSON(sh.Out, api.Raw())
	}
	t := terminal.NewTable("SOURCE", "STATE", "LAG", "PENDING", "REFUSED", "ACCOUNT", "ADDRESS")
	for _, s := range sources {
		t.Add(terminal.Plain(s.Name), terminal.Plain(s.State), terminal.Plain(lagText(&s)), terminal.Plain(pendingText(&s)),
			terminal.Plain(terminal.CountText(s.Refused)), terminal.Plain(cmp.Or(s.AccountName, "-")), terminal.Plain(cmp.Or(s.Address, "-")))
	}
	t.Write(sh.Out, terminal.PainterFor(sh.Out), "")
	for _, s := range sources {
		if s.Reason != "" {
			fmt.Fprintf(sh.Out, "\n%s\n", terminal.Printable(troubleText(&s, time.Now())))
		}
	}
	if len(sources) == 0 {
		fmt.Fprintln(sh.Err, "The server reads no source: start it with --source.")
	}
	return nil
}

func pendingText(s *client.Source) string {
	if s.PendingKnown || s.State == "reading" || s.State == "waiting" { // release 0.3.0 has only the state
		return terminal.CountText(s.Pending)
	}
	return "unknown"
}

func lagText(s *client.Source) string {
	if s.LagSeconds == 0 {
		return "-"
	}
	return terminal.ShortDuration(time.Duration(s.LagSeconds * float64(time.Second)))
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

// find returns the source, or an error that suggests the nearest names.
func (c *sourceArg) find(sh *terminal.Shell, api *remote.Session) (client.Source, error) {
	sources, err := api.Sources(sh.Ctx)
	if err != nil {
		return client.Source{}, c.Explain(err)
	}
	var names []string
	for _, s := range sources {
		if names = append(names, s.Name); s.Name == c.Name {
			return s, nil
		}
	}
	hint := cmp.Or(nearest.Question(nearest.Names(c.Name, names)), "; see `harepost sources list`")
	return client.Source{}, exit.With(exit.NotFound, fmt.Errorf("there is no source %q%s", c.Name, hint))
}

// explain adds advice to the error of a call about the source.
func (c *sourceArg) explain(sh *terminal.Shell, api *remote.Session, err error) error {
	if errors.Is(err, client.ErrNotFound) {
		if _, unknown := c.find(sh, api); unknown != nil {
			return unknown
		}
	}
	return c.Explain(err)
}

type sourcesRefusedCmd struct {
	sourceArg `embed:""`
}

// Run lists all refused requests, with --json one per line.
func (c *sourcesRefusedCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	if _, err := c.find(sh, api); err != nil {
		return err
	}
	add := func(t *terminal.Table, _ terminal.Painter, page []client.RefusedRequest) {
		for _, r := range page {
			t.Add(terminal.Plain(r.ID), terminal.Plain(terminal.TimeText(&r.CreatedAt)), terminal.Plain(r.Key), terminal.Plain(cmp.Or(r.App, "-")), terminal.Plain(r.Error))
		}
	}
	return printPages(sh, api, terminal.NewTable("ID", "CREATED", "KEY", "APP", "ERROR"), add, apicall.Pages("", func(cursor string) ([]client.RefusedRequest, *string, error) {
		page, err := api.RefusedPage(sh.Ctx, c.Name, client.MaxPage, cursor)
		return page.Data, page.NextCursor, err
	}))
}

type sourcesRetryCmd struct {
	sourceArg `embed:""`
}

// Run offers the requests again.
func (c *sourcesRetryCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	n, err := api.RetryRefused(sh.Ctx, c.Name)
	if err != nil {
		return c.explain(sh, api, err)
	}
	return api.Printf(sh.Out, "%s offered again; `harepost sources refused %s` lists any that are still refused\n", terminal.Plural(n, "request is", "requests are"), c.Name)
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
	if err := sh.Confirm(c.Yes, fmt.Sprintf("This would delete %s of %s for good.", terminal.Plural(s.Refused, "refused request", "refused requests"), s.Name)); err != nil {
		return err
	}
	n, err := api.PurgeRefused(sh.Ctx, c.Name)
	if err != nil {
		return c.Explain(err)
	}
	return api.Printf(sh.Out, "%s deleted\n", terminal.Plural(n, "request is", "requests are"))
}
