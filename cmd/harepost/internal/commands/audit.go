package commands

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
	"github.com/harepost/harepost/internal/apicall"
	"github.com/harepost/harepost/internal/phrase"
)

// AuditCmd implements "harepost audit".
type AuditCmd struct {
	List auditListCmd `cmd:"" help:"List who changed what, newest first. With --json, one entry per line."`
}

type auditListCmd struct {
	accountOrAdminFlags `embed:""`
	AllAccounts         bool               `name:"all-accounts" help:"List the entries of all accounts and of the server, using the admin token."`
	Action              flagvalue.Selector `name:"action" placeholder:"ACTION" help:"Only this action, such as key.revoked, or all that begin with a word, such as key."`
	Actor               flagvalue.Selector `name:"actor" placeholder:"TEXT" help:"Only changes by an actor with this type, id or name."`
	Object              flagvalue.Selector `name:"object" placeholder:"TEXT" help:"Only changes to an object with this type, id or name. An application's id or uid includes its endpoints."`
	Since               flagvalue.Moment   `name:"since" placeholder:"TIME" help:"Only changes at or after this time: 2026-06-10T14:30:00Z, 2026-06-10, or 90m for 90 minutes ago."`
	Until               flagvalue.Moment   `name:"until" placeholder:"TIME" help:"Only changes before this time. Same format as --since."`
	Limit               int                `name:"limit" default:"25" help:"Number of entries to show, 1 to 100."`
	Cursor              string             `name:"cursor" placeholder:"CURSOR" help:"Continue from the cursor printed with the previous page."`
	All                 bool               `name:"all" help:"List all pages."`
}

// Validate rejects a page size that the server would silently clamp.
func (c *auditListCmd) Validate() error { return listFlags{Limit: c.Limit}.Validate() }

// ProvideSession returns a session with the credential that the selected trail needs.
func (c *auditListCmd) ProvideSession() (*remote.Session, error) {
	if c.AllAccounts {
		return c.Operator().ProvideSession()
	}
	return c.accountOrAdminFlags.ProvideSession()
}

// Run lists entries. It continues after a page that the server has cut short.
func (c *auditListCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	now := time.Now()
	f := client.AuditFilter{
		AllAccounts: c.AllAccounts, Action: string(c.Action), Actor: string(c.Actor), Object: string(c.Object),
		Since: c.Since.Ago(now), Until: c.Until.Ago(now), Limit: c.Limit,
	}
	if text := phrase.EmptyPeriod("--since", f.Since, "--until", f.Until); text != "" {
		view.Warn(sh, text)
	}
	if c.All {
		f.Limit = client.MaxPage
	}
	var last client.AuditPage
	err := auditView.Stream(sh, api, apicall.Pages(c.Cursor, func(cursor string) (rows []json.RawMessage, _ *string, err error) {
		f.Cursor = cursor
		last, err = api.AuditPage(sh.Ctx, f)
		for err == nil && len(last.Data) == 0 && last.NextCursor != nil { // the table's head needs a row for its widths
			f.Cursor = *last.NextCursor
			last, err = api.AuditPage(sh.Ctx, f)
		}
		if err != nil {
			return nil, nil, api.Explain(err)
		}
		rows, err = api.Rows()
		if !c.All {
			if f.Limit -= len(rows); f.Limit <= 0 {
				return rows, nil, err
			}
		}
		return rows, last.NextCursor, err
	}))
	if err == nil && last.NextCursor != nil {
		fmt.Fprintf(sh.Err, "More results: repeat the command with --all or --cursor %s\n", terminal.Printable(*last.NextCursor))
	}
	return err
}

var auditView = view.View[client.AuditEntry]{
	Columns:  []string{"TIME", "ACCOUNT", "APPLICATION", "ACTOR", "ADDRESS", "ACTION", "OBJECT", "CHANGES"},
	Optional: []string{"ADDRESS", "ACCOUNT", "APPLICATION"},
	Row: func(_ terminal.Painter, e client.AuditEntry) []terminal.Cell {
		action := e.Action
		if e.Count > 1 {
			action += fmt.Sprintf(" (%d times)", e.Count)
		}
		return terminal.Cells(terminal.TimeText(&e.At), cmp.Or(e.AccountID, "-"), cmp.Or(e.ApplicationID, "-"),
			auditNameText(e.Actor), cmp.Or(e.Address, "-"), action, auditNameText(e.Object), auditChangesText(e.Changes))
	},
}

func auditNameText(n client.AuditName) string {
	if strings.HasPrefix(n.ID, "tok_") { // the only id that does not tell its type
		n.Name = cmp.Or(n.Name, n.Type)
	}
	if n.Name == "" {
		return cmp.Or(n.ID, n.Type)
	}
	return n.ID + " (" + n.Name + ")"
}

func auditChangesText(changes []client.AuditChange) string {
	texts := make([]string, len(changes))
	for i, c := range changes {
		texts[i] = c.Field
		switch {
		case c.From != "":
			texts[i] += ": " + c.From + " -> " + cmp.Or(c.To, "none")
		case c.To != "":
			texts[i] += ": " + c.To
		}
	}
	return strings.Join(texts, "; ")
}
