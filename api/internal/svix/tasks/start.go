package tasks

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/fields"
	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/svix/endpoints"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/phrase"
)

// maxRecoverRange has five spare minutes, so that a client can ask for exactly 14 days ago.
const maxRecoverRange = 14*24*time.Hour + 5*time.Minute

// The bounds on the event types that a bulk replay names, which stay in memory with its job. At an inbox
// they select more, which SelectedTypes bounds.
const (
	maxEventTypes     = 100
	maxEventTypeBytes = 4096
)

// recoverFailed starts to resend the messages that have failed at an endpoint.
func recoverFailed(c *rest.Call) error {
	sel := readPeriod(c.Body(), fanout.Failed)
	if c.Err() == nil && cmp.Or(sel.Until, c.Now).Sub(sel.Since) > maxRecoverRange {
		return rest.Invalid("must be at most 14 days before until, which defaults to now", "body", "since")
	}
	return start(c, sel)
}

// replayMissing starts to send the messages that were never queued for an endpoint, or all that it has missed.
func replayMissing(c *rest.Call) error {
	in := c.Body()
	if in.Field("catchUp").Bool() {
		return start(c, readPeriod(in, fanout.Missed))
	}
	return start(c, readPeriod(in, fanout.Missing))
}

// bulkReplay starts to resend the messages that were attempted at an endpoint.
func bulkReplay(c *rest.Call) error {
	in := c.Body()
	sel := readPeriod(in, fanout.Attempted)
	sel.Channel = rest.ReadChannel(in.Field("channel"))
	types := in.Field("eventTypes")
	names := c.ReadTypeNames(types, 0, maxEventTypes)
	if len(strings.Join(names, "")) > maxEventTypeBytes {
		types.Fail(fmt.Sprintf("must have at most %d characters in all", maxEventTypeBytes))
	}
	sel.EventTypes = c.SelectedTypes(names)
	if status := in.Field("status"); status.Given() {
		sel.Status = new(fanout.Status(status.Int(int(fanout.Success), int(fanout.Canceled))))
	}
	if class := in.Field("statusCodeClass"); class.Given() {
		if sel.StatusClass = new(class.Int(0, 500)); *sel.StatusClass%100 != 0 {
			class.Fail("must be 0, 100, 200, 300, 400 or 500")
		}
	}
	sel.Tag = rest.ReadTag(in.Field("tag"))
	return start(c, sel)
}

// expungeAll starts to expunge the messages of an application.
func expungeAll(c *rest.Call) error {
	j, err := c.Engine.Jobs().Tasks().Start(c.Context, c.Account, fanout.Selection{Kind: fanout.Stored, App: c.App.ID})
	if err != nil {
		return err
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusAccepted, showTask(&j))
}

func readPeriod(in *fields.Object, kind fanout.SelectionKind) fanout.Selection {
	in.AcceptIf(jsondec.IsDryRunName) // for readDryRun
	return fanout.Selection{
		Kind: kind, Since: rest.ReadTime(in.Field("since").Required()), Until: rest.ReadTime(in.Field("until")), AsOf: rest.ReadTime(in.Field("asOf")),
	}
}

func start(c *rest.Call, sel fanout.Selection) error {
	isDry, from := readDryRun(c)
	if err := c.Err(); err != nil {
		return err
	}
	// A recovery accepts an empty period, as in release 0.2.0.
	if sel.Kind != fanout.Failed && !sel.Until.IsZero() && sel.Since.After(sel.Until) {
		return rest.BadRequest("invalid_range", "since must not be after until")
	}
	if text := phrase.EmptyPeriod("since", sel.Since, "until", sel.Until); text != "" {
		c.Warn(text)
	}
	e, err := endpoints.Find(c)
	if err != nil {
		return err
	}
	sel.App, sel.Endpoint = c.App.ID, e.ID
	if isDry {
		return count(c, sel, from)
	}
	j, err := c.Engine.Jobs().Tasks().Start(c.Context, c.Account, sel)
	if err != nil {
		return err
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusAccepted, showTask(&j))
}
