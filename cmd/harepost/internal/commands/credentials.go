package commands

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/credentialcmd"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
	"github.com/harepost/harepost/internal/phrase"
)

// CredentialsCmd implements "harepost credentials".
type CredentialsCmd struct {
	List     credentialsListCmd     `cmd:"" help:"List the stored credentials."`
	Get      credentialsGetCmd      `cmd:"" help:"Show one credential, without its secrets."`
	Set      credentialsSetCmd      `cmd:"" help:"Create a credential, or replace all of it."`
	Delete   credentialsDeleteCmd   `cmd:"" help:"Delete a credential. Pending sends that name it then fail."`
	Expiring credentialsExpiringCmd `cmd:"" help:"List the certificates of credentials and endpoints that expire soon."`
}

var credentialsRoute = remote.At("/v1/credentials")

var credentialView = view.View[client.Credential]{
	Text:    printCredential,
	Columns: []string{"NAME", "KIND", "EXPIRES", "ORIGINS"},
	Row: func(_ terminal.Painter, c client.Credential) []terminal.Cell {
		var expires *time.Time
		if c.MTLS != nil {
			expires = &c.MTLS.ExpiresAt
		}
		return terminal.Cells(c.Name, partsText(&c), terminal.TimeText(expires), strings.Join(c.Origins, " "))
	},
}

type credentialsListCmd struct {
	remote.AccountFlags `embed:""`
}

// Run lists all credentials, with --json one per line.
func (c *credentialsListCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return credentialView.ListAll(sh, api, credentialsRoute)
}

func partsText(c *client.Credential) string {
	switch {
	case c.MTLS == nil:
		return "oauth"
	case c.OAuth == nil:
		return "mtls"
	}
	return "oauth,mtls"
}

func printCredential(sh *terminal.Shell, c client.Credential) {
	terminal.PrintTitle(sh, c.Name, partsText(&c))
	terminal.PrintField(sh, "origins", strings.Join(c.Origins, " "))
	if c.OAuth != nil {
		credentialcmd.PrintOAuth(sh, c.OAuth)
	}
	if c.MTLS != nil {
		credentialcmd.PrintMTLS(sh, c.MTLS)
	}
	terminal.PrintField(sh, "updated", terminal.MomentText(&c.UpdatedAt, time.Now()))
}

// credentialArg names one of the account's stored credentials.
type credentialArg struct {
	remote.AccountFlags `embed:""`
	Name                string `arg:"" name:"credential" names:"credential" help:"The credential's name, from credentials list."`
}

func (c *credentialArg) route() remote.Route { return credentialsRoute.Object("credential", c.Name) }

type credentialsGetCmd struct {
	credentialArg `embed:""`
}

// Run shows the credential.
func (c *credentialsGetCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return credentialView.Show(sh, api, http.MethodGet, c.route(), nil)
}

type credentialsSetCmd struct {
	remote.AccountFlags `embed:""`
	Name                string                   `arg:"" help:"A name of letters, digits, hyphens, underscores and dots."`
	Origins             []string                 `name:"origin" required:"" placeholder:"ORIGIN" help:"An origin that may get the credential, such as https://api.example.com or https://*.example.com; may be repeated."`
	OAuth               credentialcmd.OAuthFlags `embed:""`
	MTLS                credentialcmd.MTLSFlags  `embed:""`
}

// Help returns the text that kong shows below the usage line.
func (c *credentialsSetCmd) Help() string {
	return `A credential has an OAuth2 client, certificates, or both. A send uses it with --credential NAME. Each change needs all its flags again, including the secrets.

  harepost credentials set erp --origin https://erp.example --token-url https://login.example/token --client-id shop --client-secret @secret.txt
  harepost credentials set bank --origin https://bank.example --cert client.crt --key client.key`
}

// Run stores the credential.
func (c *credentialsSetCmd) Run(sh *terminal.Shell, api *remote.Session) (err error) {
	spec := client.CredentialSpec{Origins: c.Origins}
	if !c.OAuth.Given() && !c.MTLS.Given() {
		return exit.Usagef("nothing to store: give --token-url, --client-id and --client-secret for OAuth2, or --cert and --key for mTLS")
	}
	if c.OAuth.Given() {
		if spec.OAuth, err = c.OAuth.Read(sh); err != nil {
			return err
		}
	}
	if c.MTLS.Given() {
		if spec.MTLS, err = c.MTLS.Read(sh); err != nil {
			return err
		}
	}
	return credentialcmd.NameFlag(credentialView.Show(sh, api, http.MethodPut, credentialsRoute.Item(c.Name), spec))
}

type credentialsDeleteCmd struct {
	credentialArg `embed:""`
	Yes           bool `name:"yes" short:"y" help:"Skip the confirmation prompt. Required when not on a terminal."`
}

// Run deletes the credential after the user has confirmed it.
func (c *credentialsDeleteCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	if err := sh.Confirm(c.Yes, terminal.Printable("This would delete "+c.Name+" with its secrets. Pending sends and schedules that name it would fail.")); err != nil {
		return err
	}
	return view.Line("%s is deleted", c.Name).Show(sh, api, http.MethodDelete, c.route(), nil)
}

var expiryView = view.View[client.Expiry]{
	Columns: []string{"EXPIRES", "CREDENTIAL", "APPLICATION", "ENDPOINT", "ACCOUNT"},
	Row: func(_ terminal.Painter, e client.Expiry) []terminal.Cell {
		owner := cmp.Or(e.Customer, &client.Customer{})
		return terminal.Cells(terminal.MomentText(&e.ExpiresAt, time.Now()), cmp.Or(e.Credential, "-"),
			cmp.Or(owner.Application.UID, owner.Application.ID, "-"), cmp.Or(owner.Endpoint.UID, owner.Endpoint.ID, "-"), cmp.Or(e.AccountID, "-"))
	},
}

type credentialsExpiringCmd struct {
	remote.AccountFlags    `embed:""`
	remote.AllAccountsFlag `embed:""`
	Days                   int `name:"days" default:"30" help:"List those that expire within this many days. 0 lists only those that have expired."`
}

// Validate checks the number of days.
func (c *credentialsExpiringCmd) Validate() error {
	if c.Days < 0 {
		return fmt.Errorf("--days must be 0 or more, not %d", c.Days)
	}
	return nil
}

// ProvideSession returns a session for the selected accounts.
func (c *credentialsExpiringCmd) ProvideSession() (*remote.Session, error) {
	return c.Session(c.AccountFlags)
}

// Run lists the certificates that expire first.
func (c *credentialsExpiringCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	route := remote.At("/v1/certificates").Query(url.Values{"within_days": {strconv.Itoa(c.Days)}, "limit": {strconv.Itoa(client.MaxPage)}})
	return view.Of(func(sh *terminal.Shell, list client.ExpiryList) {
		expiryView.WithColumn("ACCOUNT", c.CoversAll(c.AccountFlags)).PrintTable(sh, list.Data)
		if list.Total > len(list.Data) {
			fmt.Fprintf(sh.Err, "These are the first %d of %s.\n", len(list.Data), phrase.Count(int64(list.Total)))
		}
	}).Show(sh, api, http.MethodGet, route, nil)
}
