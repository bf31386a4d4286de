package svixcmd

import (
	"bytes"
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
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

func (e eventTypeArgs) path() string { return svixapi.EventTypePath(string(e.Name)) }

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
	if setOrClear(f, "featureFlags", e.FeatureFlag); f["featureFlags"] != nil {
		f["featureFlags"] = strings.Split(strings.ReplaceAll(*e.FeatureFlag, ", ", ","), ",")
	}
	if e.Schema == nil {
		return f, f.setObject(sh, "schemas", "--schemas", e.Schemas)
	}
	versions := fields{}
	f["schemas"] = versions
	return f, versions.setObject(sh, "1", "--schema", e.Schema)
}

func eventTypeStatus(e svixapi.EventType) string {
	switch {
	case e.Archived:
		return "archived"
	case e.Deprecated:
		return "deprecated"
	}
	return "active"
}

func printEventType(sh *terminal.Shell, e svixapi.EventType) {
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
func (c *eventTypesListCmd) Run(sh *terminal.Shell) error {
	return listing[svixapi.EventType]{
		path:     "/event-type",
		filter:   url.Values{"include_archived": {strconv.FormatBool(c.Archived)}, "with_content": {strconv.FormatBool(c.JSON)}},
		columns:  []string{"NAME", "STATUS", "FEATURE FLAG", "DESCRIPTION"},
		optional: []string{"FEATURE FLAG"},
		cells: func(p terminal.Painter, e svixapi.EventType) []terminal.Cell {
			return []terminal.Cell{cell(e.Name), terminal.Painted(eventTypeStatus(e), p.Status), cell(strings.Join(e.FeatureFlags, ",")), cell(e.Description)}
		},
	}.print(sh, c.apiFlags, c.listFlags)
}

type eventTypesCreateCmd struct {
	eventTypeArgs  `embed:""`
	eventTypeFlags `embed:""`
}

// Run creates the event type.
func (c *eventTypesCreateCmd) Run(sh *terminal.Shell) error {
	f, err := c.fields(sh)
	if err != nil {
		return err
	}
	f["name"] = c.Name
	if c.Description == nil {
		f["description"] = "" // the API requires the field
	}
	return show(sh, c.apiFlags, http.MethodPost, "/event-type", f, printEventType)
}

type eventTypesGetCmd struct {
	eventTypeArgs `embed:""`
}

// Run shows the event type.
func (c *eventTypesGetCmd) Run(sh *terminal.Shell) error {
	return show(sh, c.apiFlags, http.MethodGet, c.path(), nil, printEventType)
}

type eventTypesUpdateCmd struct {
	eventTypeArgs  `embed:""`
	eventTypeFlags `embed:""`
	Archived       *bool `name:"archived" negatable:"" help:"Archive the type. --no-archived restores it."`
}

// Run changes the given fields.
func (c *eventTypesUpdateCmd) Run(sh *terminal.Shell) error {
	f, err := c.fields(sh)
	if err != nil {
		return err
	}
	setField(f, "archived", c.Archived)
	return update(sh, c.apiFlags, c.path(), f, printEventType)
}

type eventTypesDeleteCmd struct {
	eventTypeArgs `embed:""`
	Expunge       bool `name:"expunge" help:"Delete the type and its schemas permanently. Asks for confirmation."`
	confirmFlags  `embed:""`
}

// Run archives the event type, or deletes it after the user has confirmed that.
func (c *eventTypesDeleteCmd) Run(sh *terminal.Shell) error {
	if !c.Expunge {
		return show(sh, c.apiFlags, http.MethodDelete, c.path(), nil, say("%s is archived", c.Name))
	}
	if err := c.confirm(sh, "This would delete the event type %s and its schemas permanently.", c.Name); err != nil {
		return err
	}
	return show(sh, c.apiFlags, http.MethodDelete, c.path()+"?expunge=true", nil, say("%s is deleted", c.Name))
}
