package svixcmd

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
	"github.com/harepost/harepost/internal/weburl"
)

type endpointsTransformationCmd struct {
	Show   transformationShowCmd   `cmd:"" help:"Show an endpoint's script, and the names of its variables."`
	Set    transformationSetCmd    `cmd:"" help:"Set an endpoint's script or its variables, or switch it on or off."`
	Remove transformationRemoveCmd `cmd:"" help:"Delete an endpoint's script and its variables."`
	Try    transformationTryCmd    `cmd:"" help:"Show the request that a script makes of a message. Nothing is sent or stored."`
}

var transformationSetting = setting[svixapi.Transformation]{"transformation", func(sh *terminal.Shell, _ endpointArgs, t svixapi.Transformation) {
	switch {
	case t.Enabled:
		terminal.PrintTitle(sh, "transformation", "enabled")
	case t.Code != "" || t.Hidden:
		terminal.PrintTitle(sh, "transformation", "disabled")
	default:
		terminal.PrintTitle(sh, "transformation", "none")
	}
	terminal.PrintField(sh, "variables", strings.Join(slices.Sorted(maps.Keys(t.Variables)), ", ")) // their values may be secret
	if t.ByCustomer != nil && *t.ByCustomer {
		terminal.PrintField(sh, "author", "a customer, until you set its code and variables")
	} else if t.ByCustomer != nil {
		terminal.PrintField(sh, "author", "the sender")
	}
	if t.Hidden {
		terminal.PrintField(sh, "code", "hidden from this key or token")
	} else if t.Code != "" {
		printBody(sh, strings.ReplaceAll(t.Code, "\t", "    "))
	}
}}

// printBody prints a text below the fields of an object.
func printBody(sh *terminal.Shell, text string) {
	fmt.Fprintf(sh.Out, "\n%s\n", terminal.BodyText(terminal.PainterFor(sh.Out), "", []byte(text), len(text)))
}

// scriptFlags hold the flags that both set and try take.
type scriptFlags struct {
	Code      *string `name:"code" placeholder:"@FILE" help:"JavaScript that defines handler(webhook): @FILE, - for standard input, or the code itself. Default: the stored code."`
	Variables *string `name:"variables" placeholder:"JSON" help:"JSON object of strings, which the script reads as webhook.env. It replaces all variables. @FILE reads a file and - reads standard input."`
}

// addTo adds the fields whose flags were given.
func (s scriptFlags) addTo(sh *terminal.Shell, f fields) (err error) {
	if s.Code != nil {
		if _, err := os.Stat(*s.Code); err == nil && *s.Code != "-" {
			return exit.Usagef("--code is not JavaScript: to read the file, write @%s", *s.Code)
		}
		code, err := flagvalue.ReadText(sh, "--code", *s.Code)
		if err != nil {
			return err
		}
		f["code"] = string(code)
		if strings.TrimSpace(string(code)) == "" {
			return exit.Usagef("--code is empty: give a script, or delete the stored one with `harepost endpoints transformation remove`")
		}
	}
	if s.Variables != nil {
		f["variables"], err = flagvalue.ReadStrings(sh, "--variables", *s.Variables)
	}
	return err
}

type transformationShowCmd struct {
	endpointArgs `embed:""`
}

// Run shows the script.
func (c *transformationShowCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return transformationSetting.show(sh, api, c.endpointArgs)
}

type transformationSetCmd struct {
	endpointArgs `embed:""`
	scriptFlags  `embed:""`
	Enabled      *bool `name:"enabled" negatable:"" help:"Run the script for each attempt. Default: on with --code, and otherwise unchanged."`
}

// Run changes the given parts.
func (c *transformationSetCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	f := fields{}
	if c.Code != nil {
		f["enabled"] = true
	}
	setField(f, "enabled", c.Enabled)
	if err := c.addTo(sh, f); err != nil {
		return err
	}
	if len(f) == 0 {
		return exit.Usagef("nothing to change: give --code, --variables, --enabled or --no-enabled")
	}
	return transformationSetting.change(sh, api, c.endpointArgs, http.MethodPatch, f)
}

type transformationRemoveCmd struct {
	removeArgs `embed:""`
}

// Run deletes the script after the user has confirmed it.
func (c *transformationRemoveCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	if err := c.confirm(sh, "This would delete the endpoint's script and variables. The endpoint would get whole payloads, also of waiting messages."); err != nil {
		return err
	}
	return transformationSetting.change(sh, api, c.endpointArgs, http.MethodPatch, fields{"code": nil, "variables": nil, "enabled": false})
}

type transformationTryCmd struct {
	endpointArgs `embed:""`
	sampleFlags  `embed:""`
	scriptFlags  `embed:""`
	Params       *string `name:"params" placeholder:"JSON" help:"With --data: JSON object that the script reads as webhook.transformationsParams."`
}

// Help returns the text that kong shows below the usage line.
func (c *transformationTryCmd) Help() string {
	return `What the script passes to console.log goes to the standard error, as do warnings. If the script fails, the exit status is 4.`
}

// A simulation is the request that a script would cause.
type simulation struct {
	URL, Method, Payload string
	Cancel               bool
	Headers              map[string]string
	Logs, Warnings       []string
}

// Run prints the request.
func (c *transformationTryCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	if c.Params != nil && c.Message != "" {
		return exit.Usagef("--params cannot be combined with --message, which has its own")
	}
	f, err := c.fields(sh)
	if err == nil {
		err = c.addTo(sh, f)
	}
	if err == nil {
		err = f.setObject(sh, "transformationsParams", "--params", c.Params)
	}
	if err != nil {
		return err
	}
	return view.Of(printSimulation).Show(sh, api, http.MethodPost, transformationSetting.route(c.endpointArgs).Sub("/simulate"), f)
}

func printSimulation(sh *terminal.Shell, s simulation) {
	for _, line := range s.Logs {
		fmt.Fprintln(sh.Err, "log:", terminal.Printable(line))
	}
	view.Warn(sh, s.Warnings...)
	if s.Cancel {
		fmt.Fprintln(sh.Out, "the script cancels the request")
		return
	}
	fmt.Fprintln(sh.Out, terminal.Printable(s.Method+" "+weburl.Mask(s.URL)))
	for _, name := range slices.Sorted(maps.Keys(s.Headers)) {
		value := s.Headers[name]
		if weburl.IsCredential(name) {
			value = weburl.Masked
		}
		fmt.Fprintln(sh.Out, terminal.Printable(name+": "+value))
	}
	printBody(sh, s.Payload)
}
