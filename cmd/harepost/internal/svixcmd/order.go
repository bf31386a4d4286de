package svixcmd

import (
	"errors"
	"net/http"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
	"github.com/harepost/harepost/internal/phrase"
)

type endpointsOrderCmd struct {
	Show   orderShowCmd   `cmd:"" help:"Show whether an endpoint is ordered, and the message for which the others wait."`
	Set    orderSetCmd    `cmd:"" help:"Send an endpoint's new messages one at a time, in order."`
	Remove orderRemoveCmd `cmd:"" help:"Send an endpoint's new messages concurrently again."`
	Skip   orderSkipCmd   `cmd:"" help:"Give up the first message in an endpoint's order, so that the others continue."`
}

// An order is an endpoint's setting, with the messages that take turns.
type order struct {
	svixapi.Order
	First *struct {
		MsgID, EventType, State, Error string
		Attempts                       int
		NextAttempt                    time.Time
	}
	Waiting      int
	WaitingExact bool
}

var orderSetting = setting[order]{"order", printOrder}

func printOrder(sh *terminal.Shell, e endpointArgs, o order) {
	printState(sh, "order", o.Ordered)
	if o.Ordered {
		terminal.PrintField(sh, "on failure", o.OnFailure)
	}
	first := o.First // messages keep their turns after the setting is removed
	if first == nil {
		return
	}
	terminal.PrintField(sh, "first", first.MsgID+"  "+first.EventType)
	state := first.State + ", " + phrase.Plural(first.Attempts, "attempt", "attempts")
	if first.State == "failed" {
		state += "; it blocks the endpoint"
	} else if !first.NextAttempt.IsZero() {
		state += ", next " + terminal.MomentText(&first.NextAttempt, time.Now())
	}
	terminal.PrintField(sh, "", state)
	terminal.PrintField(sh, "last error", first.Error)
	waiting := phrase.Plural(o.Waiting, "message", "messages")
	if !o.WaitingExact {
		waiting = "at least " + waiting
	}
	terminal.PrintField(sh, "waiting", waiting)
	if first.State != "pending" {
		terminal.PrintField(sh, "replay", e.command("messages resend", e.App, first.MsgID, e.Endpoint))
		terminal.PrintField(sh, "give it up", e.command("endpoints order skip", e.App, e.Endpoint, "--message", first.MsgID))
	}
}

type orderShowCmd struct {
	endpointArgs `embed:""`
}

// Run shows the order.
func (c *orderShowCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return orderSetting.show(sh, api, c.endpointArgs)
}

type orderSetCmd struct {
	endpointArgs `embed:""`
	OnFailure    string `name:"on-failure" enum:"block,skip" default:"block" help:"block or skip: whether later messages wait if one fails permanently."`
}

// Run makes the endpoint ordered.
func (c *orderSetCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return orderSetting.change(sh, api, c.endpointArgs, http.MethodPut, svixapi.Order{Ordered: true, OnFailure: c.OnFailure})
}

type orderRemoveCmd struct {
	endpointArgs `embed:""`
}

// Run ends the order for new messages.
func (c *orderRemoveCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return orderSetting.change(sh, api, c.endpointArgs, http.MethodPut, svixapi.Order{})
}

type orderSkipCmd struct {
	endpointArgs `embed:""`
	confirmFlags `embed:""`
	Message      ref `name:"message" names:"message" placeholder:"MESSAGE" help:"Skip only if the first message has this id (msg_...) or event id, so that a repeated command skips no other."`
}

// Run skips the first message after the user has confirmed it.
func (c *orderSkipCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	route := orderSetting.route(c.endpointArgs)
	if c.Message == "" {
		var o order
		if err := api.Call(sh.Ctx, http.MethodGet, route, nil, &o); err != nil {
			return err
		} else if o.First == nil {
			return exit.With(exit.Conflict, errors.New("nothing to skip: no message waits in the endpoint's order"))
		}
		c.Message = ref(o.First.MsgID)
	}
	if err := c.confirm(sh, "This would give up %s at the endpoint, and send the messages that follow it.", c.Message); err != nil {
		return err
	}
	return view.Line("%s is skipped", c.Message).Show(sh, api, http.MethodPost, route.Sub("/skip"), fields{"msgId": c.Message})
}
