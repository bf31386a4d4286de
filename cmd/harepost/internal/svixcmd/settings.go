package svixcmd

import (
	"fmt"
	"net/http"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
)

// A setting is something that an endpoint asks for. Its route and its command have its name.
type setting[T any] struct {
	name  string
	print func(*terminal.Shell, endpointArgs, T)
}

func (s setting[T]) route(e endpointArgs) remote.Route { return e.endpointRoute().Sub("/" + s.name) }

// show prints the setting.
func (s setting[T]) show(sh *terminal.Shell, api *remote.Session, e endpointArgs) error {
	return view.Of(func(sh *terminal.Shell, v T) { s.print(sh, e, v) }).Show(sh, api, http.MethodGet, s.route(e), nil)
}

// change makes a request to the setting's route, and prints the setting afterwards.
func (s setting[T]) change(sh *terminal.Shell, api *remote.Session, e endpointArgs, method string, in any) error {
	if err := api.Call(sh.Ctx, method, s.route(e), in, nil); err != nil {
		return err
	}
	return s.showChanged(sh, api, e)
}

func (s setting[T]) showChanged(sh *terminal.Shell, api *remote.Session, e endpointArgs) error {
	if err := s.show(sh, api, e); err != nil {
		return fmt.Errorf("the change is stored, show it with `%s`: %w", e.command("endpoints "+s.name+" show", e.App, e.Endpoint), err)
	}
	return nil
}

// removeArgs holds the arguments of a command that deletes secrets or code.
type removeArgs struct {
	endpointArgs `embed:""`
	confirmFlags `embed:""`
}

// sampleFlags name the message on which a filter or a script is tried.
type sampleFlags struct {
	Message   ref     `name:"message" names:"message" placeholder:"MESSAGE" help:"Use this stored message: its id (msg_...) or event id."`
	EventType string  `name:"event-type" placeholder:"NAME" help:"In place of --message: the event type, such as order.paid."`
	Data      *string `name:"data" short:"d" placeholder:"JSON" help:"In place of --message: the payload, a JSON object. @FILE reads a file and - reads standard input."`
	Channels  names   `name:"channel" placeholder:"NAME" help:"With --data: a channel of the message; may be repeated."`
}

// fields returns the fields of a simulation that describe the message.
func (s sampleFlags) fields(sh *terminal.Shell) (f fields, err error) {
	switch {
	case s.Message != "" && (s.EventType != "" || s.Data != nil || len(s.Channels) > 0):
		return nil, exit.Usagef("--message cannot be combined with --event-type, --data or --channel")
	case s.Message != "":
		return fields{"msgId": s.Message}, nil
	case s.EventType == "" || s.Data == nil:
		return nil, exit.Usagef("name a stored message with --message, or describe one with --event-type and --data")
	}
	f = fields{"eventType": s.EventType}
	f.setNames("channels", s.Channels)
	f["payload"], err = flagvalue.ReadObject(sh, "--data", *s.Data)
	return f, err
}
