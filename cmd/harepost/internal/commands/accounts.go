package commands

import (
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
	"github.com/harepost/harepost/internal/phrase"
)

// AccountsCmd implements "harepost accounts".
type AccountsCmd struct {
	Create accountsCreateCmd `cmd:"" help:"Create an account. Its key and signing secret are shown once."`
	List   accountsListCmd   `cmd:"" help:"List all accounts. With --json, one per line."`
	Get    accountsGetCmd    `cmd:"" help:"Show one account."`
	Set    accountsSetCmd    `cmd:"" help:"Rename, rate limit, suspend or trust an account."`
	Delete accountsDeleteCmd `cmd:"" help:"Delete an account and all its data. Its keys stop working immediately."`
}

var accountsRoute = remote.At("/v1/accounts")

var accountView = view.View[client.Account]{
	Text:    printAccount,
	Columns: []string{"ACCOUNT", "STATE", "PER MINUTE", "CREATED", "NAME"},
	Row: func(p terminal.Painter, a client.Account) []terminal.Cell {
		return []terminal.Cell{
			terminal.Plain(a.AccountID), terminal.Painted(accountState(a.Suspended), p.Status), terminal.Plain(rateText(a.RateLimitPerMinute)),
			terminal.Plain(terminal.TimeText(&a.CreatedAt)), terminal.Plain(terminal.Printable(a.Name)),
		}
	},
}

type accountsCreateCmd struct {
	remote.AdminFlags `embed:""`
	Name              string `arg:"" help:"A name that no other account has."`
	Trusted           bool   `name:"trusted" help:"Let the account send to any address that the server may connect to, without verifying domains, and with credentials."`
}

// Help returns the text that kong shows below the usage line.
func (c *accountsCreateCmd) Help() string {
	return `No admin token is needed if the server runs with --dev or --open-signup.

If the name is in use, the exit status is 9, because that account's key cannot be shown again. With --open-signup, only a request with the admin token is refused for that reason.`
}

// ProvideSession returns a session that may lack the admin token.
func (c *accountsCreateCmd) ProvideSession() (*remote.Session, error) { return c.DialOptional() }

// Run creates the account.
func (c *accountsCreateCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	in := map[string]any{"name": c.Name}
	if c.Trusted {
		in["trusted"] = true
	}
	var a struct {
		client.NewAccount
		Warnings []string
	}
	if err := api.Call(sh.Ctx, http.MethodPost, accountsRoute, in, &a); err != nil {
		return err
	}
	view.Warn(sh, a.Warnings...)
	p := terminal.PainterFor(sh.Out)
	err := view.Printf(sh, api, "%s  %s\n%s  %s\n%s  %s\n", p.Dim("account       "), a.AccountID,
		p.Dim("API key       "), a.APIKey, p.Dim("signing secret"), a.SigningSecret)
	if err != nil {
		return fmt.Errorf("account %[1]s was created but its key is lost, delete it (harepost accounts delete %[1]s): %[2]w", a.AccountID, err)
	}
	if c.JSON {
		return nil
	}
	next := "harepost accounts set " + a.AccountID + " --trusted   # for your own company; anyone else runs: harepost domains add DOMAIN"
	if a.Trusted {
		next = "harepost send https://your-app.com/hook --data '{}'"
	}
	fmt.Fprintf(sh.Err, "The key is not shown again. Next:\n  export HAREPOST_API_KEY=%s\n  %s\n", a.APIKey, next)
	return nil
}

type accountsListCmd struct {
	remote.AdminFlags `embed:""`
}

// Run lists the accounts, one page in memory at a time.
func (c *accountsListCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return accountView.ListAll(sh, api, accountsRoute)
}

func accountState(suspended bool) string {
	if suspended {
		return "suspended"
	}
	return "active"
}

// rateText formats an account's rate limit. nil means that the server's default applies.
func rateText(perMinute *int) string {
	switch {
	case perMinute == nil:
		return "default"
	case *perMinute == 0:
		return "no limit"
	}
	return phrase.Count(int64(*perMinute))
}

func printAccount(sh *terminal.Shell, a client.Account) {
	p := terminal.PainterFor(sh.Out)
	fmt.Fprintf(sh.Out, "%s  %s  %s\n", p.Bold(a.AccountID), p.Status(accountState(a.Suspended)), terminal.Printable(a.Name))
	fmt.Fprintf(sh.Out, "%s %s\n", p.Dim("sends per minute"), rateText(a.RateLimitPerMinute))
	if a.Trusted {
		fmt.Fprintf(sh.Out, "%s every address that the server may connect to\n", p.Dim("trusted         "))
	}
	fmt.Fprintf(sh.Out, "%s %s\n", p.Dim("created         "), terminal.MomentText(&a.CreatedAt, time.Now()))
}

type accountsGetCmd struct {
	remote.AdminFlags `embed:""`
	ID                string `arg:"" name:"account" names:"account" help:"Account id (acc_...) or name."`
}

// Run shows the account.
func (c *accountsGetCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return accountView.Show(sh, api, http.MethodGet, accountsRoute.Object("account", c.ID), nil)
}

type accountsSetCmd struct {
	remote.AdminFlags `embed:""`
	ID                string  `arg:"" name:"account" names:"account" help:"Account id (acc_...) or name."`
	Name              *string `name:"name" placeholder:"NAME" help:"New name of the account."`
	RateLimit         *int    `name:"rate-limit" xor:"rate" placeholder:"N" help:"Maximum sends per minute. 0 means no limit."`
	NoRate            bool    `name:"default-rate-limit" xor:"rate" help:"Use the server's --rate-limit again."`
	Suspend           bool    `name:"suspend" xor:"suspended" help:"Refuse the account's sends and pause its pending deliveries."`
	Resume            bool    `name:"resume" xor:"suspended" help:"Lift the suspension."`
	Trust             bool    `name:"trusted" xor:"trust" help:"Let the account send to any address that the server may connect to, without verifying domains, and with credentials."`
	Untrust           bool    `name:"untrusted" xor:"trust" help:"Restrict the account to verified domains. Pending deliveries to other hosts are canceled."`
}

// Validate requires at least one valid change.
func (c *accountsSetCmd) Validate() error {
	switch {
	case c.Name == nil && c.RateLimit == nil && !c.NoRate && !c.Suspend && !c.Resume && !c.Trust && !c.Untrust:
		return errors.New("nothing to change: give --name, --rate-limit, --default-rate-limit, --suspend, --resume, --trusted or --untrusted")
	case c.RateLimit != nil && *c.RateLimit < 0:
		return fmt.Errorf("--rate-limit must not be negative, not %d", *c.RateLimit)
	}
	return nil
}

// change converts the flags to an API request.
func (c *accountsSetCmd) change() client.AccountChange {
	change := client.AccountChange{Name: c.Name, RateLimitPerMinute: c.RateLimit, DefaultRateLimit: c.NoRate}
	if c.Suspend || c.Resume {
		change.Suspended = &c.Suspend
	}
	if c.Trust || c.Untrust {
		change.Trusted = &c.Trust
	}
	return change
}

// Run changes the account.
func (c *accountsSetCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	var a struct {
		client.Account
		Warnings []string
	}
	if err := api.Call(sh.Ctx, http.MethodPatch, accountsRoute.Object("account", c.ID), c.change(), &a); err != nil {
		return err
	}
	view.Warn(sh, a.Warnings...)
	return accountView.Print(sh, api, a.Account)
}

type accountsDeleteCmd struct {
	remote.AdminFlags `embed:""`
	ID                string `arg:"" name:"account" names:"account" help:"Account id (acc_...) or name."`
	Yes               bool   `name:"yes" short:"y" help:"Skip the confirmation prompt. Required when not on a terminal."`
}

// Run deletes the account after the user has confirmed it.
func (c *accountsDeleteCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	var a client.Account
	route := accountsRoute.Object("account", c.ID)
	if err := api.Call(sh.Ctx, http.MethodGet, route, nil, &a); err != nil {
		return err
	}
	question := fmt.Sprintf("This would delete %s (%s) with all its deliveries, domains and keys.", a.AccountID, terminal.Printable(a.Name))
	if err := sh.Confirm(c.Yes, question); err != nil {
		return err
	}
	return view.Line("%s is deleted", c.ID).Show(sh, api, http.MethodDelete, route, nil)
}
