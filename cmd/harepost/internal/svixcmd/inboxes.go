package svixcmd

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
	"github.com/harepost/harepost/internal/provider"
)

// InboxesCmd implements "harepost inboxes".
type InboxesCmd struct {
	List      inboxesListCmd      `cmd:"" help:"List the inboxes, oldest first."`
	Create    inboxesCreateCmd    `cmd:"" help:"Create an inbox, and print the URL to give to its provider."`
	Get       inboxesGetCmd       `cmd:"" help:"Show an inbox with its URL, its endpoints and its last requests."`
	Update    inboxesUpdateCmd    `cmd:"" help:"Change an inbox's secret, provider, rules or name."`
	RotateURL inboxesRotateURLCmd `cmd:"" name:"rotate-url" help:"Give an inbox a new URL. Both URLs work during the grace period."`
	Delete    inboxesDeleteCmd    `cmd:"" help:"Delete an inbox with its endpoints and messages."`
	Requests  inboxesRequestsCmd  `cmd:"" help:"List the last requests that made no message: refusals, duplicates and handshakes."`
	Providers inboxesProvidersCmd `cmd:"" help:"List the providers whose webhooks an inbox can verify."`
}

// Help returns the text that kong shows below the usage line.
func (c *InboxesCmd) Help() string {
	return `An inbox is an application with a public URL. Its name works as the application in "harepost endpoints", "messages" and "consumers".`
}

// inboxArgs holds the connection flags and the argument that names an inbox.
type inboxArgs struct {
	apiFlags `embed:""`
	Inbox    alias `arg:"" names:"inbox" help:"The inbox's name or id (app_...), from inboxes list."`
}

var inboxesRoute = svixRoute("/inbox")

func (a inboxArgs) inboxRoute() remote.Route { return inboxesRoute.Item(string(a.Inbox)) }

// An inbox has the fields of a response beside those that package client knows.
type inbox struct {
	client.Inbox
	OldSecretExpiresAt, OldURLExpiresAt *time.Time // nil unless a replaced one is valid
	SecretIsPlaceholder                 bool

	trouble string // see readTroubles
}

// ref returns the text by which commands name the inbox.
func (in *inbox) ref() string { return cmp.Or(in.UID, in.ID) }

func (in *inbox) status() string {
	if in.SecretIsPlaceholder {
		return "placeholder secret"
	}
	if !in.Ready {
		return "no secret"
	}
	return cmp.Or(in.trouble, "ready")
}

// readTroubles returns the title of each application's first warning in "harepost status", by its id.
// It is empty for a credential that cannot read conditions.
func readTroubles(sh *terminal.Shell, api *remote.Session) map[string]string {
	var list struct {
		Data []struct {
			Severity, Title string
			Subject         struct{ Application struct{ ID string } }
		}
	}
	_ = api.Get(sh.Ctx, "/v1/conditions?limit=1000", &list)
	titles := map[string]string{}
	for _, c := range list.Data {
		if id := c.Subject.Application.ID; c.Severity != "notice" && titles[id] == "" {
			titles[id] = strings.ToLower(c.Title)
		}
	}
	return titles
}

var inboxTable = view.View[inbox]{
	Columns:  []string{"ID", "PROVIDER", "STATUS", "LAST MESSAGE", "NAME"},
	Optional: []string{"ID"},
	Row: func(_ terminal.Painter, in inbox) []terminal.Cell {
		return []terminal.Cell{cell(in.ID), cell(in.Provider), cell(in.status()), timeCell(in.LastReceivedAt), cell(cmp.Or(in.UID, in.Name))}
	},
}

// inboxView prints an inbox, then what more adds, and the commands that complete its settings.
func (f apiFlags) inboxView(more func(*inbox)) view.View[inbox] {
	return view.View[inbox]{
		Warnings: func(in inbox) []string { return in.Warnings },
		Text: func(sh *terminal.Shell, in inbox) {
			printInbox(sh, &in)
			more(&in)
			if !in.Ready || in.SecretIsPlaceholder {
				terminal.PrintField(sh, "add secret", f.command("inboxes update", in.ref(), "--secret-file", "FILE"))
			}
			if slices.ContainsFunc(in.Warnings, func(w string) bool { return strings.Contains(w, "verify token") }) { // no field tells
				terminal.PrintField(sh, "add token", f.command("inboxes update", in.ref(), "--verify-token-file", "FILE"))
			}
		},
	}
}

func printInbox(sh *terminal.Shell, in *inbox) {
	now := time.Now()
	terminal.PrintTitle(sh, in.ID, in.Name)
	if in.UID != in.Name {
		terminal.PrintField(sh, "uid", in.UID)
	}
	terminal.PrintField(sh, "url", cmp.Or(in.URL, "(shown only to a key with the scope full)"))
	if in.OldURLExpiresAt != nil {
		terminal.PrintField(sh, "old url", "works until "+terminal.MomentText(in.OldURLExpiresAt, now))
	}
	terminal.PrintField(sh, "provider", in.Provider)
	terminal.PrintField(sh, "rules", string(in.Rules))
	terminal.PrintField(sh, "status", in.status())
	if in.OldSecretExpiresAt != nil {
		terminal.PrintField(sh, "old secret", "is valid until "+terminal.MomentText(in.OldSecretExpiresAt, now))
	}
	printMetadata(sh, in.Metadata)
}

// printSetup prints where to enter the URL, and what a handler must do differently.
func printSetup(sh *terminal.Shell, in *inbox) {
	p := cmp.Or(provider.Find(in.Provider), &provider.Provider{})
	terminal.PrintField(sh, "setup", cmp.Or(p.Setup, "Enter the URL where the sender asks for the address of its webhooks."))
	terminal.PrintField(sh, "caveat", p.Caveat)
}

// printForwardingSteps prints how to get the messages of an inbox without endpoints.
func (f apiFlags) printForwardingSteps(sh *terminal.Shell, in *inbox) {
	terminal.PrintField(sh, "endpoint", "none, so messages are only stored")
	terminal.PrintField(sh, "to forward", f.command("endpoints create", in.ref(), "URL"))
	terminal.PrintField(sh, "on a laptop", f.command("listen --inbox", in.ref(), "--forward-to", "localhost:3000/hook"))
}

type inboxesListCmd struct {
	apiFlags  `embed:""`
	listFlags `embed:""`
}

// Run lists the inboxes.
func (c *inboxesListCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	table, troubles := inboxTable, sync.OnceValue(func() map[string]string { return readTroubles(sh, api) })
	table.Row = func(p terminal.Painter, in inbox) []terminal.Cell {
		in.trouble = troubles()[in.ID]
		return inboxTable.Row(p, in)
	}
	return listing[inbox]{view: table, route: inboxesRoute}.print(sh, api, c.listFlags)
}

type inboxesCreateCmd struct {
	apiFlags   `embed:""`
	Name       alias `arg:"" help:"A unique name of letters, digits, hyphens, underscores and dots, such as stripe-live."`
	inboxFlags `embed:""`
	ForwardTo  *string `name:"forward-to" placeholder:"URL" help:"Add an endpoint with the URL of your handler."`
}

// Help returns the text that kong shows below the usage line.
func (c *inboxesCreateCmd) Help() string {
	return `Some providers reveal their secret only after they have the URL. Leave it out then, and add it with "harepost inboxes update". Until then, the inbox refuses requests with 503.

  harepost inboxes create stripe-live --provider stripe --secret-file stripe.txt \
    --forward-to https://app.example.com/webhooks/stripe`
}

// Run creates the inbox, unless it exists as asked, and prints how to continue.
func (c *inboxesCreateCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	if c.Provider == nil && c.Rules == nil {
		return exit.Usagef("--provider is required: `harepost inboxes providers` lists them, and --rules describes any other")
	}
	f, err := c.fields(sh)
	if err != nil {
		return err
	}
	f["uid"] = c.Name
	setField(f, "forwardTo", c.ForwardTo)
	err = c.inboxView(func(in *inbox) {
		printSetup(sh, in)
		if c.ForwardTo == nil {
			c.printForwardingSteps(sh, in)
		} else {
			terminal.PrintField(sh, "endpoint", targetText(*c.ForwardTo))
		}
		terminal.PrintField(sh, "to check", c.command("inboxes get", in.ref()))
	}).Show(sh, api, http.MethodPost, inboxesRoute, f)
	if err != nil {
		return c.acceptExisting(sh, api, err, f)
	}
	return nil
}

// acceptExisting shows the inbox whose name has caused a refusal, if it is as asked.
func (c *inboxesCreateCmd) acceptExisting(sh *terminal.Shell, api *remote.Session, refusal error, asked fields) error {
	get := &inboxesGetCmd{inboxArgs{c.apiFlags, c.Name}}
	found, err := readExisting(sh, api, refusal, fmt.Sprintf("the inbox %q", c.Name), get.inboxRoute(), asked)
	if err != nil {
		return err
	}
	if c.Provider != nil {
		has := found.text("provider")
		found.differs(provider.Find(has) != provider.Find(strings.ToLower(*c.Provider)), fmt.Sprintf("--provider is %q, not %q", has, *c.Provider))
	}
	if text, isGiven := asked["rules"].(json.RawMessage); isGiven {
		var rules provider.Rules
		_ = json.Unmarshal(text, &rules) // the server has checked them
		rules.Validate()                 // adds the defaults
		found.compare("--rules", found.shown["rules"], rules)
	}
	if c.ForwardTo != nil {
		forwards := false
		for page, err := range svixapi.Pages[endpoint](sh.Ctx, api, appsRoute.Item(found.text("id")).Sub("/endpoint").Path, nil, 0) {
			if err != nil {
				return api.Explain(err)
			}
			forwards = forwards || slices.ContainsFunc(page.Data, func(e endpoint) bool { return isSameURL(e.URL, *c.ForwardTo) })
		}
		found.differs(!forwards, "none of its endpoints has the URL of --forward-to")
	}
	return found.accept(sh, api, get)
}

type inboxesGetCmd struct {
	inboxArgs `embed:""`
}

// Run shows the inbox.
func (c *inboxesGetCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	var moreErr error
	v := c.inboxView(func(in *inbox) {
		if in.LastReceivedAt.IsZero() {
			printSetup(sh, in)
		}
		if moreErr = c.printEndpoints(sh, api, in); moreErr == nil {
			moreErr = c.printLastRequests(sh, api, in)
		}
	})
	printText := v.Text
	v.Text = func(sh *terminal.Shell, in inbox) {
		in.trouble = readTroubles(sh, api)[in.ID]
		printText(sh, in)
	}
	err := v.Show(sh, api, http.MethodGet, c.inboxRoute(), nil)
	return cmp.Or(err, moreErr)
}

func (c *inboxesGetCmd) printEndpoints(sh *terminal.Shell, api *remote.Session, in *inbox) error {
	var page svixapi.Page[endpoint]
	route := appsRoute.Item(in.ID).Sub(fmt.Sprintf("/endpoint?limit=%d&with_health=true", maxShownEndpoints))
	if err := api.Call(sh.Ctx, http.MethodGet, route, nil, &page); err != nil {
		return err
	}
	for _, e := range page.Data {
		terminal.PrintField(sh, "endpoint", cmp.Or(e.UID, e.ID)+"  "+targetText(e.URL))
		terminal.PrintField(sh, "", healthText(e.Health))
	}
	if !page.Done {
		terminal.PrintField(sh, "", "and more: "+c.command("endpoints list --all", in.ref()))
	} else if len(page.Data) == 0 {
		c.printForwardingSteps(sh, in)
	}
	return nil
}

// printLastRequests prints the last request that made a message, and the last one that made none.
func (c *inboxesGetCmd) printLastRequests(sh *terminal.Shell, api *remote.Session, in *inbox) error {
	now, last := time.Now(), "none yet"
	if !in.LastReceivedAt.IsZero() {
		last = terminal.MomentText(&in.LastReceivedAt, now) + "; all: " + c.command("messages list", in.ref())
	}
	terminal.PrintField(sh, "last message", last)
	var log requestLog
	if err := api.Call(sh.Ctx, http.MethodGet, inboxesRoute.Item(in.ID).Sub("/request"), nil, &log); err != nil || len(log.Data) == 0 {
		return err
	}
	r := &log.Data[0]
	terminal.PrintField(sh, r.Outcome, terminal.MomentText(&r.Timestamp, now)+"; all: "+c.command("inboxes requests", in.ref()))
	terminal.PrintField(sh, "", r.detail())
	return nil
}

type inboxesUpdateCmd struct {
	inboxArgs  `embed:""`
	Name       *string `name:"name" placeholder:"NAME" help:"New name. The URL stays."`
	inboxFlags `embed:""`
	Grace      time.Duration `name:"grace" default:"24h" help:"How long the old secret stays valid, in whole seconds up to 7d. Use 0s if it has leaked."`
}

// Help returns the text that kong shows below the usage line.
func (c *inboxesUpdateCmd) Help() string {
	return `Another provider drops the secrets, so give its secret too. To change where the messages go, use "harepost endpoints".`
}

// Run changes the given settings.
func (c *inboxesUpdateCmd) Run(sh *terminal.Shell, api *remote.Session, parsed *kong.Context) error {
	f, err := c.fields(sh)
	switch {
	case err != nil:
		return err
	case f["secret"] != nil:
		if f["gracePeriodSeconds"], err = graceSeconds(c.Grace); err != nil {
			return err
		}
	case remote.IsGiven(parsed, "grace"):
		return exit.Usagef("--grace needs --secret-file or --secret: to end an old secret now, give the present one with --grace 0s")
	}
	setField(f, "name", c.Name)
	setField(f, "uid", c.Name)
	return update(sh, api, c.inboxView(func(in *inbox) {
		if c.Provider != nil {
			printSetup(sh, in)
		}
	}), c.inboxRoute(), f)
}

type inboxesRotateURLCmd struct {
	inboxArgs `embed:""`
	Grace     time.Duration `name:"grace" default:"24h" help:"How long the old URL keeps working, in whole seconds up to 7d. Use 0s if it has leaked."`
}

// Run replaces the URL, and prints the new one.
func (c *inboxesRotateURLCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	grace, err := graceSeconds(c.Grace)
	if err != nil {
		return err
	}
	return c.inboxView(func(*inbox) {
		terminal.PrintField(sh, "next", "Give the provider the new URL.")
	}).Show(sh, api, http.MethodPost, c.inboxRoute().Sub("/url/rotate"), fields{"gracePeriodSeconds": grace})
}

type inboxesDeleteCmd struct {
	inboxArgs    `embed:""`
	confirmFlags `embed:""`
}

// Run deletes the inbox after the user has confirmed it.
func (c *inboxesDeleteCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	var in inbox
	if err := api.Call(sh.Ctx, http.MethodGet, c.inboxRoute(), nil, &in); err != nil {
		return err
	}
	if err := c.confirm(sh, "This would delete %s (%s) with all its endpoints and messages, and its URL would refuse requests.", in.ID, in.Name); err != nil {
		return err
	}
	return view.Line("%s is deleted", in.ID).Show(sh, api, http.MethodDelete, inboxesRoute.Item(in.ID), nil)
}

// A providerRow is a provider as the server lists it.
type providerRow struct {
	Name, Title, SecretName string
	Aliases                 []string
	Retries                 bool
}

var providerView = view.View[providerRow]{
	Columns:  []string{"PROVIDER", "SERVICE", "SECRET", "RETRIES", "OTHER NAMES"},
	Optional: []string{"SERVICE"},
	Row: func(_ terminal.Painter, p providerRow) []terminal.Cell {
		retries := "no"
		if p.Retries {
			retries = "yes"
		}
		return []terminal.Cell{cell(p.Name), cell(p.Title), cell(p.SecretName), cell(retries), cell(strings.Join(p.Aliases, ","))}
	},
}

type inboxesProvidersCmd struct {
	apiFlags `embed:""`
}

// Help returns the text that kong shows below the usage line.
func (c *inboxesProvidersCmd) Help() string {
	return `SECRET is what the provider calls the value for --secret-file. RETRIES says whether it repeats a refused request. For any other sender, use "harepost inboxes create" with --rules.`
}

// Run lists the providers.
func (c *inboxesProvidersCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return providerView.List(sh, api, svixRoute("/inbox-provider"))
}
