package svixcmd

import (
	"fmt"
	"net/http"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
	"github.com/harepost/harepost/internal/phrase"
)

// AppsCmd implements "harepost apps".
type AppsCmd struct {
	List   appsListCmd   `cmd:"" help:"List the applications, oldest first, without the inboxes."`
	Top    appsTopCmd    `cmd:"" help:"List the applications with the most messages in the last 24 hours."`
	Create appsCreateCmd `cmd:"" help:"Create an application, usually for one customer."`
	Get    appsGetCmd    `cmd:"" help:"Show one application."`
	Update appsUpdateCmd `cmd:"" help:"Change an application's name, uid, metadata or rate."`
	Delete appsDeleteCmd `cmd:"" help:"Delete an application with its endpoints and messages."`
	Portal appsPortalCmd `cmd:"" help:"Print a link that lets a customer manage their endpoints."`
}

// appArgs holds the connection flags and the argument that names an application.
type appArgs struct {
	apiFlags `embed:""`
	App      alias `arg:"" names:"application" help:"Application id (app_...), uid or name, or an inbox's."`
}

var appsRoute = svixRoute("/app")

func (a appArgs) appRoute() remote.Route { return appsRoute.Item(string(a.App)) }

// identityFlags holds the flags that applications and endpoints have in common.
type identityFlags struct {
	UID      *string `name:"uid" placeholder:"UID" help:"Your own unique name, usable in place of the id. An empty value removes it."`
	Metadata *string `name:"metadata" placeholder:"JSON" help:"JSON object of strings that replaces all metadata. @FILE reads a file and - reads standard input."`
}

func (i identityFlags) fields(sh *terminal.Shell) (fields, error) {
	f := fields{}
	setOrClear(f, "uid", i.UID)
	return f, f.setObject(sh, "metadata", "--metadata", i.Metadata)
}

// appFlags holds the settings that both create and update take.
type appFlags struct {
	identityFlags `embed:""`
	Rate          *int `name:"rate" placeholder:"N" help:"Maximum attempts per second at each endpoint without its own --rate, or 0 for no limit."`
}

func (a appFlags) fields(sh *terminal.Shell) (fields, error) {
	f, err := a.identityFlags.fields(sh)
	setOrClear(f, "throttleRate", a.Rate)
	return f, err
}

func printRate(sh *terminal.Shell, rate int) {
	if rate > 0 {
		terminal.PrintField(sh, "rate", phrase.Count(int64(rate))+"/s")
	}
}

var appView = view.View[client.App]{
	Text:     printApp,
	Columns:  []string{"ID", "UID", "CREATED", "NAME"},
	Optional: []string{"CREATED"},
	Row: func(_ terminal.Painter, a client.App) []terminal.Cell {
		if a.MovedTo != "" {
			a.Name += " (moved to " + a.MovedTo + ")"
		}
		return []terminal.Cell{cell(a.ID), cell(a.UID), timeCell(a.CreatedAt), cell(a.Name)}
	},
}

func printApp(sh *terminal.Shell, a client.App) {
	terminal.PrintTitle(sh, a.ID, a.Name)
	terminal.PrintField(sh, "uid", a.UID)
	terminal.PrintField(sh, "moved to", a.MovedTo)
	printRate(sh, a.ThrottleRate)
	terminal.PrintField(sh, "created", terminal.MomentText(&a.CreatedAt, time.Now()))
	printMetadata(sh, a.Metadata)
}

type appsListCmd struct {
	apiFlags  `embed:""`
	listFlags `embed:""`
}

// Run lists the applications.
func (c *appsListCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return listing[client.App]{view: appView, route: appsRoute}.print(sh, api, c.listFlags)
}

type appsCreateCmd struct {
	apiFlags    `embed:""`
	Name        string `arg:"" help:"Name of the application."`
	appFlags    `embed:""`
	GetIfExists bool `name:"get-if-exists" help:"If an application has this --uid, show it even if it differs."`
}

// Run creates the application, unless it exists as asked.
func (c *appsCreateCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	f, err := c.fields(sh)
	if err != nil {
		return err
	}
	f["name"] = c.Name
	route := appsRoute
	if c.GetIfExists {
		if f["uid"] == nil {
			return exit.Usagef("--get-if-exists requires --uid")
		}
		route = route.Sub("?get_if_exists=true")
	}
	if err = appView.Show(sh, api, http.MethodPost, route, f); err == nil || f["uid"] == nil {
		return err
	}
	get := &appsGetCmd{appArgs{c.apiFlags, alias(*c.UID)}}
	found, err := readExisting(sh, api, err, fmt.Sprintf("the application %q", *c.UID), get.appRoute(), f)
	if err != nil {
		return err
	}
	found.differs(found.text("provider") != "", "it is an inbox")
	return found.accept(sh, api, get)
}

type appsGetCmd struct {
	appArgs `embed:""`
}

// Run shows the application.
func (c *appsGetCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return view.Of(func(sh *terminal.Shell, a svixapi.App) {
		printApp(sh, a.App)
		if a.Provider != "" {
			terminal.PrintField(sh, "inbox", "for "+a.Provider+": "+c.command("inboxes get", c.App))
		}
	}).Show(sh, api, http.MethodGet, c.appRoute(), nil)
}

type appsUpdateCmd struct {
	appArgs  `embed:""`
	Name     *string `name:"name" placeholder:"NAME" help:"New name."`
	MovedTo  *string `name:"moved-to" placeholder:"SERVER" help:"Refuse new messages, and name this server in the error. An empty value accepts them again."`
	appFlags `embed:""`
}

// Run changes the given fields.
func (c *appsUpdateCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	f, err := c.fields(sh)
	if err != nil {
		return err
	}
	setField(f, "name", c.Name)
	setOrClear(f, "movedTo", c.MovedTo)
	return update(sh, api, appView, c.appRoute(), f)
}

type appsDeleteCmd struct {
	appArgs      `embed:""`
	confirmFlags `embed:""`
}

// Run deletes the application after the user has confirmed it.
func (c *appsDeleteCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	var a client.App
	if err := api.Call(sh.Ctx, http.MethodGet, c.appRoute(), nil, &a); err != nil {
		return err
	}
	if err := c.confirm(sh, "This would delete %s (%s) with all its endpoints and messages.", a.ID, a.Name); err != nil {
		return err
	}
	return view.Line("%s is deleted", a.ID).Show(sh, api, http.MethodDelete, appsRoute.Item(a.ID), nil)
}

type appsPortalCmd struct {
	appArgs      `embed:""`
	Expiry       time.Duration `name:"expiry" default:"7d" help:"How long the link works, 1h to 7d."`
	ReadOnly     bool          `name:"read-only" help:"Do not let the customer change anything."`
	FeatureFlags names         `name:"feature-flag" placeholder:"FLAG" help:"Also show the event types with this feature flag; may be repeated."`
}

// Run prints only the link, so that scripts can capture it.
func (c *appsPortalCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	f := fields{"expiry": int64(c.Expiry.Seconds()), "readOnly": c.ReadOnly}
	f.setNames("featureFlags", c.FeatureFlags)
	route := svixRoute("/auth/app-portal-access").Item(string(c.App))
	return view.Of(func(sh *terminal.Shell, link client.PortalLink) {
		fmt.Fprintln(sh.Out, terminal.Printable(link.URL))
	}).Show(sh, api, http.MethodPost, route, f)
}
