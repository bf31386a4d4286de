package commands

import (
	"net/http"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
)

// OperatorTokensCmd implements "harepost operator-tokens".
type OperatorTokensCmd struct {
	Create operatorTokensCreateCmd `cmd:"" help:"Create a token that only reads or only takes backups. It is shown once."`
	List   operatorTokensListCmd   `cmd:"" help:"List the operator tokens, without their secret part."`
	Revoke operatorTokensRevokeCmd `cmd:"" help:"Revoke an operator token."`
}

var operatorTokensRoute = remote.At("/v1/operator-tokens")

type operatorTokensCreateCmd struct {
	remote.AdminFlags `embed:""`
	Scope             string `name:"scope" enum:"read,backup" required:"" placeholder:"read|backup" help:"What the token may do: read (all accounts and the cluster, but no secrets) or backup (only take backups)."`
	keyFlags          `embed:""`
}

// Help returns the text that kong shows below the usage line.
func (c *operatorTokensCreateCmd) Help() string {
	return `Use the token in place of the admin token: in HAREPOST_ADMIN_TOKEN or --admin-token-file, or to sign in to the console. A change of the admin token revokes it.`
}

// Run creates a token.
func (c *operatorTokensCreateCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	if c.NoPayloads && c.Scope == client.ScopeBackup {
		return exit.Usagef("--no-payloads needs --scope read: a backup contains the payloads")
	}
	o, err := c.options(c.Scope)
	if err != nil {
		return err
	}
	created, err := api.CreateOperatorToken(sh.Ctx, o)
	if err != nil {
		return c.Explain(err)
	}
	return printNewKey(sh, api, "operator-tokens", "token", created.Key, created.Token, true)
}

type operatorTokensListCmd struct {
	remote.AdminFlags `embed:""`
}

// Run lists the tokens.
func (c *operatorTokensListCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return keyView(nil).List(sh, api, operatorTokensRoute)
}

type operatorTokensRevokeCmd struct {
	remote.AdminFlags `embed:""`
	ID                string `arg:"" name:"token" names:"operator-token" help:"The token's id (key_...) or name, from operator-tokens list."`
}

// Run revokes the token.
func (c *operatorTokensRevokeCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return view.Line("%s is revoked", c.ID).Show(sh, api, http.MethodDelete, operatorTokensRoute.Object("operator token", c.ID), nil)
}
