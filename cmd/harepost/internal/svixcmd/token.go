package svixcmd

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/orgid"
	"github.com/harepost/harepost/internal/svixtoken"
)

// SvixCmd implements "harepost svix".
type SvixCmd struct {
	Token tokenCmd `cmd:"" help:"Print an organization's token for Svix's client libraries."`
}

type tokenCmd struct {
	remote.AdminFlags `embed:""`
	Org               *string            `arg:"" optional:"" help:"Organization id (org_...). Default: org_23rb8YdGqMT0qIzpgGwdXfHirMu, as in Svix's server."`
	AccountID         flagvalue.Selector `name:"account-id" names:"account" placeholder:"ACCOUNT" help:"Print a token for the account with this id or name. Always asks the server."`

	Secret     string `name:"svix-jwt-secret" env:"HAREPOST_SVIX_JWT_SECRET" placeholder:"SECRET" help:"The server's JWT secret or private key. Prefer the environment variable or --svix-jwt-secret-file."`
	SecretFile string `name:"svix-jwt-secret-file" env:"HAREPOST_SVIX_JWT_SECRET_FILE" placeholder:"FILE" type:"path" help:"File that contains the JWT secret or private key."`
	Algorithm  string `name:"svix-jwt-algorithm" env:"HAREPOST_SVIX_JWT_ALGORITHM" default:"HS256" enum:"HS256,HS384,HS512,RS256,RS384,RS512,EdDSA" help:"The server's JWT algorithm."`
}

// Help returns the text that kong shows below the usage line.
func (c *tokenCmd) Help() string {
	return `With the JWT secret, the token is signed here, without a server. Otherwise the server signs it, which needs the admin token. The token is valid for ten years. An account's API key works in its place, and can be revoked.`
}

// Run prints only the token, so that scripts can capture it.
func (c *tokenCmd) Run(sh *terminal.Shell) error {
	org := fanout.OrgPrefix.Format(fanout.DefaultOrg)
	if c.Org != nil {
		org = *c.Org
		if _, ok := orgid.Parse(org); !ok {
			return exit.Usagef("%q is not %s", org, orgid.Rule)
		}
		if c.AccountID != "" {
			return exit.Usagef("give an organization id or --account-id, not both")
		}
	}
	secret, err := flagvalue.ReadJWTSecret(c.Secret, c.SecretFile)
	if err != nil {
		return exit.AsUsage(err)
	}
	var token client.SvixToken
	if secret != "" && c.AccountID == "" {
		token, err = c.sign(secret, org)
	} else {
		token, err = c.request(sh.Ctx, org)
	}
	if err != nil {
		return err
	}
	if c.JSON {
		return terminal.PrintJSON(sh.Out, token)
	}
	fmt.Fprintln(sh.Out, terminal.Printable(token.Token))
	return nil
}

func (c *tokenCmd) sign(secret string, org string) (token client.SvixToken, err error) {
	key, err := svixtoken.NewKey(c.Algorithm, []byte(secret))
	if err != nil {
		return token, exit.Usagef("the JWT secret does not suit --svix-jwt-algorithm %s: %w", c.Algorithm, err)
	}
	if !key.CanSign() {
		return token, exit.Usagef("the JWT key is a public key, which cannot sign: give the private key")
	}
	now := time.Now()
	token.OrgID = org
	token.Token, err = key.Sign(svixtoken.OrgClaims(org, now), now)
	return token, err
}

func (c *tokenCmd) request(ctx context.Context, org string) (token client.SvixToken, err error) {
	if c.AccountID == "" && !c.HasToken() {
		return token, exit.Usagef("set HAREPOST_ADMIN_TOKEN to ask the server for a token, or HAREPOST_SVIX_JWT_SECRET to sign one here; an API key also works as a token")
	}
	api, err := c.ProvideSession()
	if err != nil {
		return token, err
	}
	owner := client.SvixOwner{AccountID: string(c.AccountID)}
	if c.AccountID == "" {
		owner.OrgID = org
	}
	err = api.Call(ctx, http.MethodPost, remote.At("/v1/svix/token"), owner, &token)
	return token, err
}
