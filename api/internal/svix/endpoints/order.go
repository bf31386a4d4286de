package endpoints

import (
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/fields"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine/fanout"
)

type orderJSON struct {
	Ordered      bool       `json:"ordered"`                                // It gets one message at a time.
	OnFailure    string     `json:"onFailure" schema:"enum: [block, skip]"` // What a message that has used up its attempts does to the next ones
	First        *firstJSON `json:"first"`                                  // The message whose turn it is
	Waiting      int        `json:"waiting" schema:"$ref: Count"`           // The messages behind it
	WaitingExact bool       `json:"waitingExact"`                           // False if the count has stopped at its bound
}

var shownOrder = rest.Shown{Names: fields.NamesOf[orderJSON]()}

// firstJSON is the message whose turn it is.
type firstJSON struct {
	MessageID   string    `json:"msgId" schema:"$ref: MessageID"`
	EventType   string    `json:"eventType" schema:"$ref: Name"`                    // Its event type
	Timestamp   rest.Time `json:"timestamp"`                                        // When it was accepted
	State       string    `json:"state" schema:"enum: [pending, retrying, failed]"` // A failed one blocks the endpoint until it is resent or skipped.
	Attempts    int       `json:"attempts" schema:"$ref: Count"`                    // Its attempts so far
	Error       *string   `json:"error" schema:"maxLength: 4096"`                   // The error of the last one
	NextAttempt rest.Time `json:"nextAttempt" schema:"$ref: OptionalTime"`          // When its next attempt is due
}

func getOrder(c *rest.Call, e *fanout.Endpoint) error {
	o, err := c.Engine.Receivers().Order(c.Account, e.ID)
	if err != nil {
		return err
	}
	v := orderJSON{Ordered: e.Ordered, OnFailure: "block", Waiting: o.Waiting, WaitingExact: !o.More}
	if e.SkipFailed {
		v.OnFailure = "skip"
	}
	if d := o.Head; d != nil {
		id := fanout.IDOf(d.Message.ID)
		v.First = &firstJSON{
			MessageID: fanout.MessagePrefix.Format(id), EventType: d.Message.EventType, Timestamp: rest.Time(id.Time()),
			State: "pending", Attempts: len(d.Attempts), NextAttempt: rest.Time(d.NextAttemptAt),
		}
		if n := len(d.Attempts); n > 0 && d.Attempts[n-1].Error != "" {
			v.First.State, v.First.Error = "retrying", &d.Attempts[n-1].Error
		}
		if o.Blocked {
			v.First.State = "failed"
		}
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, v)
}

func putOrder(c *rest.Call) error {
	in := c.Body()
	ordered, field := in.Field("ordered").Required().Bool(), in.Field("onFailure")
	onFailure := field.Text()
	if onFailure != "" && onFailure != "block" && onFailure != "skip" {
		field.Fail("must be block or skip, not " + problem.Quote([]byte(onFailure)))
	}
	shownOrder.Accept(in)
	return changeHandling(c, func(e *fanout.Endpoint) error {
		e.Ordered, e.SkipFailed = ordered, ordered && onFailure == "skip"
		return nil
	})
}

// skipFirst needs the message's id, so that a repeated request cannot skip the next one too.
func skipFirst(c *rest.Call, e *fanout.Endpoint) error {
	ref := rest.ReadName(c.Body().Field("msgId").Required())
	if err := c.Err(); err != nil {
		return err
	}
	m, err := c.Engine.History().Message(c.Context, c.Account, e.App, ref, false)
	if id, ok := fanout.MessagePrefix.Parse(ref); ok { // its delivery can outlive it
		m.ID, err = id, nil
	}
	if err == nil && c.Caller.Scope != web.Full {
		err = requireFailedFirst(c, e, m.ID)
	}
	if err != nil {
		return err
	}
	return c.NoContent(c.Engine.Receivers().Skip(c.Context, c.Account, e, m.ID))
}

// requireFailedFirst returns an error unless a message is the first of its order and has failed. The
// scope support could otherwise cancel a whole backlog, one message after the other.
func requireFailedFirst(c *rest.Call, e *fanout.Endpoint, message fanout.ID) error {
	switch o, err := c.Engine.Receivers().Order(c.Account, e.ID); {
	case err != nil:
		return err
	case o.Head == nil || fanout.IDOf(o.Head.Message.ID) != message:
		return &rest.Error{Status: fasthttp.StatusConflict, Detail: "nothing was skipped: the message is not the first in the endpoint's order, so read the order again"}
	case !o.Blocked && o.Head.Cause() == "":
		return c.Caller.RequireBecause(web.Full, "the message has not failed")
	}
	return nil
}
