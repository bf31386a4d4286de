package commands

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
)

// DomainsCmd implements "harepost domains".
type DomainsCmd struct {
	Add    domainsAddCmd    `cmd:"" help:"Add a domain, and show the TXT record that proves it is yours."`
	Verify domainsVerifyCmd `cmd:"" help:"Verify a domain's TXT record. Exits with status 5 if it is not published yet."`
	List   domainsListCmd   `cmd:"" help:"List the account's domains."`
	Get    domainsGetCmd    `cmd:"" help:"Show one domain, with the TXT record while it is pending."`
	Delete domainsDeleteCmd `cmd:"" help:"Remove a domain. Later attempts to it are rejected."`
}

var domainsRoute = remote.At("/v1/domains")

var domainView = view.View[client.Domain]{
	Text:    printDomain,
	Columns: []string{"DOMAIN", "STATUS", "ADDED", "VERIFIED"},
	Row: func(p terminal.Painter, d client.Domain) []terminal.Cell {
		return []terminal.Cell{
			terminal.Plain(d.Domain), terminal.Painted(d.Status, p.Status), terminal.Plain(terminal.TimeText(&d.CreatedAt)), terminal.Plain(terminal.TimeText(d.VerifiedAt)),
		}
	},
}

func printDomainStatus(sh *terminal.Shell, d client.Domain) {
	fmt.Fprintf(sh.Out, "%s is %s\n", d.Domain, terminal.PainterFor(sh.Out).Status(d.Status))
}

func printDomain(sh *terminal.Shell, d client.Domain) {
	p := terminal.PainterFor(sh.Out)
	printDomainStatus(sh, d)
	fmt.Fprintf(sh.Out, "%s %s\n", p.Dim("added   "), terminal.MomentText(&d.CreatedAt, time.Now()))
	if d.VerifiedAt != nil {
		fmt.Fprintf(sh.Out, "%s %s\n", p.Dim("verified"), terminal.MomentText(d.VerifiedAt, time.Now()))
	} else if d.Record != nil {
		printRecord(sh, *d.Record)
	}
}

type domainsAddCmd struct {
	remote.AccountFlags `embed:""`
	Domain              string `arg:"" help:"Domain name, such as your-app.com. Includes its subdomains."`
}

// Run adds the domain.
func (c *domainsAddCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return view.Of(func(sh *terminal.Shell, d client.Domain) {
		printDomainStatus(sh, d)
		if d.Record != nil && d.VerifiedAt == nil {
			printRecord(sh, *d.Record)
			fmt.Fprintf(sh.Err, "Publish this record, then: harepost domains verify %s\n", d.Domain)
		}
	}).Show(sh, api, http.MethodPost, domainsRoute, map[string]string{"domain": c.Domain})
}

func printRecord(sh *terminal.Shell, r client.Record) {
	t := terminal.NewTable("TYPE", "NAME", "VALUE")
	t.NoTruncate = true
	t.Add(terminal.Plain(r.Type), terminal.Plain(r.Name), terminal.Plain(r.Value))
	t.Write(sh.Out, terminal.PainterFor(sh.Out), "")
}

type domainsVerifyCmd struct {
	remote.AccountFlags `embed:""`
	Domain              string `arg:"" names:"domain" help:"One of the account's domains."`
}

// Run verifies the domain.
func (c *domainsVerifyCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	route := domainsRoute.Sub("/verify").About("domain", c.Domain)
	err := view.Of(printDomainStatus).Show(sh, api, http.MethodPost, route, map[string]string{"domain": c.Domain})
	if e, ok := errors.AsType[*client.Error](err); ok && e.Status == http.StatusConflict {
		if c.JSON && json.Valid(e.Body) { // the body contains the record to publish
			if err := terminal.PrintJSON(sh.Out, json.RawMessage(e.Body)); err != nil {
				return err
			}
		}
		return exit.With(exit.Temporary, fmt.Errorf("%s is still pending: %w", c.Domain, e))
	}
	return err
}

type domainsListCmd struct {
	remote.AccountFlags `embed:""`
}

// Run lists the domains.
func (c *domainsListCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return domainView.List(sh, api, domainsRoute)
}

type domainsGetCmd struct {
	remote.AccountFlags `embed:""`
	Domain              string `arg:"" names:"domain" help:"One of the account's domains."`
}

// Run shows the domain.
func (c *domainsGetCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return domainView.Show(sh, api, http.MethodGet, domainsRoute.Object("domain", c.Domain), nil)
}

type domainsDeleteCmd struct {
	remote.AccountFlags `embed:""`
	Domain              string `arg:"" names:"domain" help:"One of the account's domains."`
}

// Run removes the domain.
func (c *domainsDeleteCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return view.Line("%s is removed", c.Domain).Show(sh, api, http.MethodDelete, domainsRoute.Object("domain", c.Domain), nil)
}
