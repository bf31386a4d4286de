package svixcmd

import (
	"fmt"
	"net/http"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
)

type endpointsFilterCmd struct {
	Show   filterShowCmd   `cmd:"" help:"Print an endpoint's filter on payloads."`
	Set    filterSetCmd    `cmd:"" help:"Send an endpoint only the messages that pass a filter."`
	Remove filterRemoveCmd `cmd:"" help:"Remove an endpoint's filter on payloads."`
	Try    filterTryCmd    `cmd:"" help:"Check whether a message passes a filter. Nothing is sent or stored."`
}

// The output is only the filter, so that "set" can read it back.
var filterSetting = setting[svixapi.Filter]{"filter", func(sh *terminal.Shell, _ endpointArgs, f svixapi.Filter) {
	view.Warn(sh, f.Warnings...)
	if f.Filter == nil {
		fmt.Fprintln(sh.Err, "The endpoint has no filter on payloads.")
	} else {
		fmt.Fprintln(sh.Out, terminal.PrintableJSON(string(*f.Filter)))
	}
}}

type filterShowCmd struct {
	endpointArgs `embed:""`
}

// Run prints the filter.
func (c *filterShowCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return filterSetting.show(sh, api, c.endpointArgs)
}

// literalFlag lets a filter pass the server's check for probable mistakes.
type literalFlag struct {
	Literal bool `name:"literal" help:"Accept a filter that looks like a mistake, such as * in an event type."`
}

func (l literalFlag) addTo(f fields) fields {
	if l.Literal {
		f["literal"] = true
	}
	return f
}

type filterSetCmd struct {
	endpointArgs `embed:""`
	literalFlag  `embed:""`
	Filter       string `name:"filter" required:"" placeholder:"JSON" help:"The filter, a JSON object. @FILE reads a file and - reads standard input."`
}

// Help returns the text that kong shows below the usage line.
func (c *filterSetCmd) Help() string {
	return `A filter mirrors the event, whose payload is "data". Single quotes keep the shell from replacing the operators:

  harepost endpoints filter set shop erp --filter '{"data":{"amount":{"$gte":100}}}'`
}

// Run replaces the filter.
func (c *filterSetCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	f := fields{}
	if err := f.setObject(sh, "filter", "--filter", &c.Filter); err != nil {
		return err
	}
	if err := api.Call(sh.Ctx, http.MethodPut, filterSetting.route(c.endpointArgs), c.addTo(f), nil); err != nil {
		return err
	}
	api.TakeWarnings() // the stored filter has the same, in more detail
	return filterSetting.showChanged(sh, api, c.endpointArgs)
}

type filterRemoveCmd struct {
	endpointArgs `embed:""`
}

// Run removes the filter.
func (c *filterRemoveCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return filterSetting.change(sh, api, c.endpointArgs, http.MethodDelete, nil)
}

type filterTryCmd struct {
	endpointArgs `embed:""`
	sampleFlags  `embed:""`
	literalFlag  `embed:""`
	Filter       *string `name:"filter" placeholder:"JSON" help:"Try this filter in place of the stored one. @FILE reads a file and - reads standard input."`
}

// Help returns the text that kong shows below the usage line.
func (c *filterTryCmd) Help() string {
	return `The exit status is 1 if the message does not pass. The endpoint's event types and channels are not checked.`
}

// Run prints the result, and fails unless the message passes.
func (c *filterTryCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	f, err := c.fields(sh)
	if err != nil {
		return err
	}
	if err := f.setObject(sh, "filter", "--filter", c.Filter); err != nil {
		return err
	}
	var result filterResult
	if err := api.Call(sh.Ctx, http.MethodPost, filterSetting.route(c.endpointArgs).Sub("/simulate"), c.addTo(f), &result); err != nil {
		return err
	}
	view.Warn(sh, result.Warnings...)
	if err := view.Of(printFilterResult).Print(sh, api, result); err != nil || result.Matches {
		return err
	}
	return exit.With(exit.Failed, nil)
}

// A filterResult says whether a message passes a filter.
type filterResult struct {
	Matches       bool
	Field, Reason string
	Warnings      []string
}

func printFilterResult(sh *terminal.Shell, r filterResult) {
	switch {
	case r.Matches:
		fmt.Fprintln(sh.Out, "the message passes")
	case r.Reason != "":
		fmt.Fprintf(sh.Out, "the message is skipped: %s\n", terminal.Printable(r.Reason))
	default:
		fmt.Fprintf(sh.Out, "the message is skipped: %s does not match\n", terminal.Printable(r.Field))
	}
}
