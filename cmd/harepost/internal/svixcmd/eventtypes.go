package svixcmd

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
	"github.com/harepost/harepost/internal/phrase"
)

// EventTypesCmd implements "harepost event-types".
type EventTypesCmd struct {
	List   eventTypesListCmd   `cmd:"" help:"List the event types by name."`
	Create eventTypesCreateCmd `cmd:"" help:"Create an event type that endpoints can subscribe to."`
	Get    eventTypesGetCmd    `cmd:"" help:"Show an event type with its schemas."`
	Update eventTypesUpdateCmd `cmd:"" help:"Change, deprecate or restore an event type."`
	Delete eventTypesDeleteCmd `cmd:"" help:"Archive an event type, or with --expunge delete it permanently."`
	Import eventTypesImportCmd `cmd:"" help:"Create or replace event types from the webhooks of an OpenAPI document."`
}

// eventTypeArgs holds the connection flags and the argument that names an event type.
type eventTypeArgs struct {
	apiFlags `embed:""`
	Name     ref `arg:"" names:"event-type" help:"Name of the event type, such as order.paid."`
}

var eventTypesRoute = svixRoute("/event-type")

func (e eventTypeArgs) route() remote.Route { return eventTypesRoute.Item(string(e.Name)) }

// eventTypeFlags holds the settings that both create and update take.
type eventTypeFlags struct {
	Description *string `name:"description" placeholder:"TEXT" help:"Description for your customers."`
	Schema      *string `name:"schema" xor:"schema" placeholder:"JSON" help:"JSON Schema of the payload, stored as the only version, 1. @FILE reads a file and - reads standard input."`
	Schemas     *string `name:"schemas" xor:"schema" placeholder:"JSON" help:"Like --schema, but an object from versions to schemas. {} removes all schemas."`
	FeatureFlag *string `name:"feature-flag" placeholder:"FLAG" help:"Show the type only to customers whose token has this flag, or one of several that are separated by commas. An empty value removes them."`
	Group       *string `name:"group" placeholder:"NAME" help:"Its heading in the portal's catalog. An empty value removes it."`
	Deprecated  *bool   `name:"deprecated" negatable:"" help:"Mark the type as deprecated."`
}

func (e eventTypeFlags) fields(sh *terminal.Shell) (fields, error) {
	f := fields{}
	setField(f, "description", e.Description)
	setField(f, "deprecated", e.Deprecated)
	setOrClear(f, "groupName", e.Group)
	setOrClear(f, "featureFlags", e.FeatureFlag)
	if f["featureFlags"] != nil {
		f["featureFlags"] = strings.Split(strings.ReplaceAll(*e.FeatureFlag, ", ", ","), ",")
	}
	if e.Schema == nil {
		return f, f.setObject(sh, "schemas", "--schemas", e.Schemas)
	}
	versions := fields{}
	f["schemas"] = versions
	return f, versions.setObject(sh, "1", "--schema", e.Schema)
}

var eventTypeView = view.View[client.EventType]{
	Text:     printEventType,
	Columns:  []string{"NAME", "STATUS", "FEATURE FLAG", "DESCRIPTION"},
	Optional: []string{"FEATURE FLAG"},
	Row: func(p terminal.Painter, e client.EventType) []terminal.Cell {
		return []terminal.Cell{cell(e.Name), terminal.Painted(eventTypeStatus(e), p.Status), cell(strings.Join(e.FeatureFlags, ",")), cell(e.Description)}
	},
}

func eventTypeStatus(e client.EventType) string {
	switch {
	case e.Archived:
		return "archived"
	case e.Deprecated:
		return "deprecated"
	}
	return "active"
}

func printEventType(sh *terminal.Shell, e client.EventType) {
	terminal.PrintTitle(sh, e.Name, eventTypeStatus(e))
	terminal.PrintField(sh, "description", e.Description)
	terminal.PrintField(sh, "feature flag", strings.Join(e.FeatureFlags, ","))
	terminal.PrintField(sh, "group", e.GroupName)
	for _, number := range slices.Sorted(maps.Keys(e.Schemas)) {
		var schema bytes.Buffer
		json.Compact(&schema, e.Schemas[number]) // valid, because it was decoded
		terminal.PrintField(sh, "schema "+number, schema.String())
	}
}

type eventTypesListCmd struct {
	apiFlags  `embed:""`
	listFlags `embed:""`
	Archived  bool `name:"archived" help:"Include archived types."`
}

// Run lists the event types. --json includes their schemas.
func (c *eventTypesListCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	filter := url.Values{"include_archived": {strconv.FormatBool(c.Archived)}, "with_content": {strconv.FormatBool(c.JSON)}}
	return listing[client.EventType]{view: eventTypeView, route: eventTypesRoute, filter: filter}.print(sh, api, c.listFlags)
}

type eventTypesCreateCmd struct {
	eventTypeArgs  `embed:""`
	eventTypeFlags `embed:""`
}

// Run creates the event type, unless it exists as asked.
func (c *eventTypesCreateCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	f, err := c.fields(sh)
	if err != nil {
		return err
	}
	request := fields{"name": c.Name, "description": ""} // the API requires a description
	maps.Copy(request, f)
	if err = eventTypeView.Show(sh, api, http.MethodPost, eventTypesRoute, request); err == nil {
		return nil
	}
	found, err := readExisting(sh, api, err, fmt.Sprintf("the event type %q", c.Name), c.route(), f)
	if err != nil {
		return err
	}
	return found.accept(sh, api, &eventTypesGetCmd{c.eventTypeArgs})
}

type eventTypesGetCmd struct {
	eventTypeArgs `embed:""`
}

// Run shows the event type.
func (c *eventTypesGetCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return eventTypeView.Show(sh, api, http.MethodGet, c.route(), nil)
}

type eventTypesUpdateCmd struct {
	eventTypeArgs  `embed:""`
	eventTypeFlags `embed:""`
	Archived       *bool `name:"archived" negatable:"" help:"Archive the type. --no-archived restores it."`
}

// Run changes the given fields.
func (c *eventTypesUpdateCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	f, err := c.fields(sh)
	if err != nil {
		return err
	}
	setField(f, "archived", c.Archived)
	return update(sh, api, eventTypeView, c.route(), f)
}

type eventTypesDeleteCmd struct {
	eventTypeArgs `embed:""`
	Expunge       bool `name:"expunge" help:"Delete the type and its schemas permanently. Asks for confirmation."`
	confirmFlags  `embed:""`
}

// Run archives the event type, or deletes it after the user has confirmed that.
func (c *eventTypesDeleteCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	if !c.Expunge {
		return view.Line("%s is archived", c.Name).Show(sh, api, http.MethodDelete, c.route(), nil)
	}
	var t struct{ Subscribers int }
	subscribers := ""
	if !c.Yes && api.Get(sh.Ctx, c.route().Sub("?with_subscribers=true").Path, &t) == nil && t.Subscribers > 0 { // the deletion reports any error
		subscribers = " " + phrase.Plural(t.Subscribers, "endpoint subscribes", "endpoints subscribe") + " to it."
	}
	if err := c.confirm(sh, "This would delete the event type %s and its schemas permanently.%s", c.Name, subscribers); err != nil {
		return err
	}
	return view.Line("%s is deleted", c.Name).Show(sh, api, http.MethodDelete, c.route().Sub("?expunge=true"), nil)
}
