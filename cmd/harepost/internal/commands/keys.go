package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
)

// KeysCmd implements "harepost keys".
type KeysCmd struct {
	Create keysCreateCmd `cmd:"" help:"Create another API key for the account. It is shown once."`
	List   keysListCmd   `cmd:"" help:"List the account's keys, without their secret part."`
	Revoke keysRevokeCmd `cmd:"" help:"Revoke an API key, and show what it created that is still active."`
}

var keysRoute = remote.At("/v1/keys")

// keyFlags describe a new API key or operator token, except for its scope.
type keyFlags struct {
	Name       string           `name:"name" placeholder:"TEXT" help:"Who or what uses it. The name appears in lists and in the audit trail."`
	Expires    flagvalue.Moment `name:"expires" placeholder:"WHEN" help:"When it stops working: a duration such as 90d, a date, or an RFC 3339 time. Default: never."`
	NoPayloads bool             `name:"no-payloads" help:"Deny the key access to payloads and to receivers' responses."`
}

func (f keyFlags) options(scope string) (client.KeyOptions, error) {
	now := time.Now()
	o := client.KeyOptions{Name: f.Name, Scope: scope, NoPayloads: f.NoPayloads, ExpiresAt: f.Expires.Ahead(now)}
	if !o.ExpiresAt.IsZero() && !o.ExpiresAt.After(now) {
		return o, exit.Usagef("--expires %s is in the past: give a later time, or a duration such as 90d", terminal.TimeText(&o.ExpiresAt))
	}
	return o, nil
}

type keysCreateCmd struct {
	remote.AccountFlags `embed:""`
	Scope               string `name:"scope" enum:"full,send,read,support" default:"full" help:"What the key may do: full (everything), send (only send), read (only read, but no secrets) or support (read and replay)."`
	keyFlags            `embed:""`
}

// Run creates a key.
func (c *keysCreateCmd) Run(sh *terminal.Shell, api *remote.Session, parsed *kong.Context) error {
	o, err := c.options(c.Scope)
	if err != nil {
		return err
	}
	k, err := api.CreateKeyWith(sh.Ctx, o)
	if err != nil {
		return c.Explain(err)
	}
	hasOptions := o != client.KeyOptions{Scope: client.ScopeFull} || remote.IsGiven(parsed, "scope")
	return printNewKey(sh, api, "keys", "key", k.Key, k.APIKey, hasOptions)
}

// printNewKey prints the secret of a new key or token and, with describe, what it may do. command is
// the command that manages it.
func printNewKey(sh *terminal.Shell, api *remote.Session, command, noun string, k client.Key, secret string, describe bool) error {
	if err := view.Printf(sh, api, "%s  %s\n", k.ID, secret); err != nil {
		return fmt.Errorf("%s %s was created but is lost, revoke it (harepost %s revoke %s): %w", noun, k.ID, command, k.ID, err)
	}
	if api.JSON {
		return nil
	}
	if describe {
		scope, expiry := terminal.Printable(cmp.Or(k.Scope, client.ScopeFull)), "never expires"
		if k.Payloads != nil && !*k.Payloads {
			scope += ", without payloads"
		}
		if k.ExpiresAt != nil {
			expiry = "expires at " + terminal.TimeText(k.ExpiresAt)
		}
		fmt.Fprintf(sh.Err, "The %s has the scope %s, and %s.\n", noun, scope, expiry)
	}
	fmt.Fprintf(sh.Err, "The %s is not shown again.\n", noun)
	return nil
}

type keysListCmd struct {
	remote.AccountFlags `embed:""`
}

// Run lists the keys.
func (c *keysListCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return view.Of(func(sh *terminal.Shell, page view.Page[client.Key]) {
		keyView(findCreators(sh.Ctx, api, page.Data)).PrintTable(sh, page.Data)
	}).Show(sh, api, http.MethodGet, keysRoute, nil)
}

// maxCreatorPages bounds the search of the audit trail for the creators of keys.
const maxCreatorPages = 10

// findCreators returns who created the keys, as far as the audit trail tells. Only the table shows them.
func findCreators(ctx context.Context, api *remote.Session, keys []client.Key) map[string]string {
	creators := map[string]string{}
	f := client.AuditFilter{Action: "key.created", Limit: client.MaxPage}
	isUnknown := func(k client.Key) bool { return creators[k.ID] == "" }
	for n := 0; n < maxCreatorPages && slices.ContainsFunc(keys, isUnknown); n++ {
		page, err := api.AuditPage(ctx, f)
		for _, e := range page.Data {
			creators[e.Object.ID] = auditNameText(e.Actor)
		}
		if err != nil || page.NextCursor == nil {
			break
		}
		f.Cursor = *page.NextCursor
	}
	return creators
}

// keyView returns the table of API keys or, without creators, of operator tokens. Only the admin token
// creates those.
func keyView(creators map[string]string) view.View[client.Key] {
	return view.View[client.Key]{
		Columns: []string{"ID", "PREFIX", "CREATED", "LAST USED", "SCOPE", "PAYLOADS", "EXPIRES", "NAME", "CREATED BY"},
		Row: func(_ terminal.Painter, k client.Key) []terminal.Cell {
			payloads, expires := "yes", terminal.TimeText(k.ExpiresAt)
			if k.Payloads != nil && !*k.Payloads {
				payloads = "no"
			}
			if k.Expired {
				expires = "expired"
			}
			return terminal.Cells(k.ID, k.Prefix, terminal.TimeText(&k.CreatedAt), terminal.MomentText(k.LastUsedAt, time.Now()),
				cmp.Or(k.Scope, client.ScopeFull), payloads, expires, cmp.Or(k.Name, "-"), cmp.Or(creators[k.ID], "-"))
		},
	}.WithColumn("CREATED BY", len(creators) > 0)
}

type keysRevokeCmd struct {
	remote.AccountFlags `embed:""`
	ID                  string `arg:"" name:"key" names:"key" help:"The key's id (key_...) or name, from keys list."`
	Force               bool   `name:"force" help:"Also revoke the account's last unrestricted key. Only the operator can then create another."`
}

// Run revokes the key. It counts its work only afterwards, which can take a while.
func (c *keysRevokeCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	route := keysRoute.Object("key", c.ID)
	if c.Force {
		route = route.Sub("?force=true")
	}
	err := view.Line("%s is revoked", c.ID).Show(sh, api, http.MethodDelete, route, nil)
	if errors.Is(err, client.ErrConflict) {
		return fmt.Errorf("%w (--force)", err)
	}
	if err == nil && !api.JSON {
		printKeyWork(sh, api, c.ID, c.AccountFlag())
	}
	return err
}
