package svixcmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"reflect"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
)

// printAccepted prints a new message's id, and how to follow it.
func (a appArgs) printAccepted(sh *terminal.Shell, m client.Message) {
	terminal.PrintTitle(sh, m.ID, m.EventType)
	fmt.Fprintln(sh.Err, "To see the results:", a.command("messages attempts", a.App, m.ID))
}

type messagesSendCmd struct {
	apiFlags    `embed:""`
	App         alias   `arg:"" optional:"" names:"application" help:"Application id (app_...), uid or name, or an inbox's."`
	EventType   string  `arg:"" optional:"" help:"Event type, such as order.paid."`
	Data        *string `name:"data" short:"d" placeholder:"JSON" help:"Payload: a JSON object, sent as written, in UTF-8. @FILE reads a file and - reads standard input."`
	Raw         bool    `name:"raw" help:"Allow any text as the payload."`
	ContentType string  `name:"content-type" placeholder:"TYPE" help:"Content-Type of the requests, such as text/xml with --raw. Default: application/json."`
	EventID     *string `name:"event-id" placeholder:"ID" help:"Your own unique id for the message. A second message with it is refused with status 9."`
	Channels    names   `name:"channel" placeholder:"NAME" help:"A channel of the message; may be repeated."`
	Tags        names   `name:"tag" placeholder:"TAG" help:"A tag by which lists can find the message; may be repeated."`
	RetainDays  *int    `name:"retain-days" placeholder:"N" help:"Days to keep the payload, 1 to 90. Default: 90."`
	RetainHours *int    `name:"retain-hours" placeholder:"N" help:"Hours to keep the payload, 1 to 2160. With --retain-days, the shorter counts."`
	Batch       string  `name:"batch" placeholder:"FILE" help:"Send a file of JSON objects, each with eventType and payload: one per line, multi-line, or in an array. Without <app>, each names its app. Use - for standard input."`
}

// Help returns the text that kong shows below the usage line.
func (c *messagesSendCmd) Help() string {
	return `The command warns if the event type is unknown or archived, or if no endpoint gets the message. A key that can only send gets no such warnings.

With --batch, it reports the invalid lines, sends the others, and then exits with status 4.`
}

// Validate requires either one message or --batch.
func (c *messagesSendCmd) Validate() error {
	switch {
	case c.Batch != "" && !reflect.DeepEqual(*c, messagesSendCmd{apiFlags: c.apiFlags, App: c.App, Batch: c.Batch}):
		return errors.New("--batch cannot be combined with an event type, --data or other flags of one message: set them for each message in the file")
	case c.Batch != "":
	case c.App == "":
		return errors.New(`expected "<app> <event-type>", or --batch FILE`)
	case c.EventType == "":
		return errors.New(`expected "<event-type>", or --batch FILE`)
	case c.Data == nil:
		return errors.New("missing flags: --data=JSON")
	}
	return nil
}

func (c *messagesSendCmd) app() appArgs { return appArgs{c.apiFlags, c.App} }

// Run creates the message, or those of --batch.
func (c *messagesSendCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	if c.Batch != "" {
		return c.sendFile(sh, api)
	}
	body, err := c.body(sh)
	if err != nil {
		return err
	}
	var m client.Message
	if err := api.Call(sh.Ctx, http.MethodPost, c.app().appRoute().Sub("/msg"), body, &m); err != nil {
		return err
	}
	warnings, canFollow := c.app().checkAccepted(sh, api, m)
	text := c.app().printAccepted
	if !canFollow {
		text = func(sh *terminal.Shell, m client.Message) { terminal.PrintTitle(sh, m.ID, m.EventType) }
	}
	err = view.Of(text).Print(sh, api, m)
	view.Warn(sh, warnings...)
	return err
}

func (c *messagesSendCmd) body(sh *terminal.Shell) (json.RawMessage, error) {
	f := fields{"eventType": c.EventType}
	setField(f, "eventId", c.EventID)
	setField(f, "payloadRetentionPeriod", c.RetainDays)
	setField(f, "payloadRetentionHours", c.RetainHours)
	f.setNames("channels", c.Channels)
	f.setNames("tags", c.Tags)
	params := fields{}
	if c.Raw || c.ContentType != "" {
		f["transformationsParams"] = params
	}
	if c.ContentType != "" {
		params["headers"] = fields{"content-type": c.ContentType}
	}
	if c.Raw {
		text, err := flagvalue.ReadText(sh, "--data", *c.Data)
		if err != nil {
			return nil, err
		}
		f["payload"], params["rawPayload"] = fields{}, string(text)
		return json.Marshal(f)
	}
	payload, err := flagvalue.ReadObject(sh, "--data", *c.Data)
	if errors.Is(err, flagvalue.ErrNotObject) {
		return nil, fmt.Errorf("%w; to send other text, such as XML, add --raw and --content-type", err)
	} else if err != nil {
		return nil, err
	}
	body, err := json.Marshal(f)
	if err != nil {
		return nil, err
	}
	// Marshal would compact and escape the payload, which endpoints receive byte for byte.
	return fmt.Appendf(body[:len(body)-1], `,"payload":%s}`, payload), nil
}
