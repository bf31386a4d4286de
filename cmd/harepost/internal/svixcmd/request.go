package svixcmd

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/weburl"
)

// apiFlags holds the flags of commands that call /api/v1. The key may also be a token.
type apiFlags struct {
	remote.AccountFlags `embed:""`
}

// AroundRun implements cmdline.Wrapper.
func (f *apiFlags) AroundRun(sh *terminal.Shell, parsed *kong.Context, run func() error) error {
	f.URL = withoutRoot(f.URL)
	err := f.AccountFlags.AroundRun(sh, parsed, run)
	if refused, ok := errors.AsType[*client.Error](err); ok && f.AccountID != "" && refused.Status == http.StatusNotFound && !bytes.Contains(refused.Body, []byte(`"code"`)) {
		return fmt.Errorf("%w (with --account-id, this command needs a server of 0.3.0 or later)", err) // the route itself is unknown
	}
	return err
}

// withoutRoot returns a server's URL without /api/v1.
func withoutRoot(url string) string {
	return strings.TrimSuffix(strings.TrimRight(url, "/"), "/api/v1")
}

// command returns a command line to suggest, for the same account.
func (f apiFlags) command(command string, args ...any) string {
	for _, arg := range args {
		command += " " + terminal.Word(fmt.Sprint(arg))
	}
	return "harepost " + command + f.AccountFlag()
}

func (f apiFlags) dial() (*svixapi.Client, error) {
	if _, err := f.ProvideSession(); err != nil { // checks the key and the URL
		return nil, err
	}
	server, token, err := f.Credential()
	if err != nil {
		return nil, err
	}
	return newClient(server, token)
}

// newClient returns a client for a server, whose URL may end in /api/v1.
func newClient(server remote.Flags, token string) (*svixapi.Client, error) {
	server.URL = withoutRoot(server.URL)
	base, h, err := server.HTTP()
	if err != nil {
		return nil, err
	}
	if masked := weburl.Mask(base); masked != base {
		return nil, exit.Usagef("--%surl %s has credentials, but requests carry the token in their place: remove them", server.Prefix, masked)
	}
	return &svixapi.Client{Base: base, Token: token, HTTP: h, UserAgent: remote.UserAgent()}, nil
}

// call makes one request, and decodes the response into out unless that is nil.
func (f apiFlags) call(sh *terminal.Shell, method, path string, in, out any) (json.RawMessage, error) {
	api, err := f.dial()
	if err != nil {
		return nil, err
	}
	defer api.HTTP.CloseIdleConnections()
	response, err := api.Do(sh.Ctx, method, path, in, out)
	if err != nil {
		return nil, f.Explain(err)
	}
	return response, nil
}

// show makes one request and prints the response: as JSON, or with printText.
func show[T any](sh *terminal.Shell, f apiFlags, method, path string, in any, printText func(*terminal.Shell, T)) error {
	var out T
	response, err := f.call(sh, method, path, in, &out)
	if err != nil {
		return err
	}
	if f.JSON {
		return terminal.PrintJSON(sh.Out, response)
	}
	printText(sh, out)
	return nil
}

// say returns a function for show that prints one line, whatever the response.
func say(format string, args ...any) func(*terminal.Shell, struct{}) {
	return func(sh *terminal.Shell, _ struct{}) {
		fmt.Fprintln(sh.Out, terminal.Printable(fmt.Sprintf(format, args...)))
	}
}

// update is show for a PATCH, which must change something.
func update[T any](sh *terminal.Shell, f apiFlags, path string, changes fields, printText func(*terminal.Shell, T)) error {
	if len(changes) == 0 {
		return exit.Usagef("nothing to change: give a flag for each new value")
	}
	return show(sh, f, http.MethodPatch, path, changes, printText)
}

// confirmFlags holds the flag of commands that cannot be undone.
type confirmFlags struct {
	Yes bool `name:"yes" short:"y" help:"Skip the confirmation prompt. Required when not on a terminal."`
}

func (c confirmFlags) confirm(sh *terminal.Shell, format string, args ...any) error {
	return sh.Confirm(c.Yes, terminal.Printable(fmt.Sprintf(format, args...)))
}
