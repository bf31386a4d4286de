package qstash

import (
	"cmp"
	"errors"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/paging"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
)

// dlqID returns the id of a dead letter, whose number counts its attempts. A retried message keeps
// its own id, and gets a new dlqId if it fails again.
func dlqID(d *engine.Delivery) string { return position{d.ID, len(d.Attempts)}.String() }

var errNoDeadLetter = &problem.Problem{
	Status:  fasthttp.StatusNotFound,
	Message: "message not found in the DLQ",
	Detail:  "a dlqId is void once its message has been deleted or retried; GET /v2/dlq lists the current ones",
}

// findDeadLetter returns the dead letter in the path.
func findDeadLetter(c *web.Call, o engine.ReadOptions) (engine.Delivery, error) {
	p, _ := parsePosition(c.PathValue("id")) // no delivery has the zero id
	d, err := c.Engine.Delivery(c.Context, c.Account, p.id, o)
	isThatDeadLetter := d.QStash.Enabled && d.Status.Dead() && len(d.Attempts) == p.n
	if errors.Is(err, engine.ErrNotFound) || err == nil && !isThatDeadLetter {
		err = errNoDeadLetter
	}
	return d, err
}

type deadLetterJSON struct {
	messageJSON
	DLQID              string              `json:"dlqId"`
	ResponseStatus     int                 `json:"responseStatus"` // 0: no response
	ResponseHeader     map[string][]string `json:"responseHeader,omitempty"`
	ResponseBody       string              `json:"responseBody,omitzero"`
	ResponseBodyBase64 []byte              `json:"responseBodyBase64,omitempty"`
}

func showDeadLetter(c *web.Call, d *engine.Delivery) deadLetterJSON {
	v := deadLetterJSON{messageJSON: showMessage(c, d), DLQID: dlqID(d)}
	if n := len(d.Attempts); n > 0 {
		last := &d.Attempts[n-1]
		headers, body := showResponse(c, last)
		v.ResponseStatus, v.ResponseHeader = last.HTTPStatus, headers
		v.ResponseBody, v.ResponseBodyBase64 = textOrBytes(body)
	}
	return v
}

// cursorJSON ends a response that may have a next page.
type cursorJSON struct {
	Cursor string `json:"cursor,omitzero"`
}

func showCursor(next engine.DeliveryID) cursorJSON { return cursorJSON{position{id: next}.String()} }

// getDeadLetter handles GET /v2/dlq/{id}.
func getDeadLetter(c *web.Call) error {
	d, err := findDeadLetter(c, engine.ReadOptions{Payload: !c.Caller.NoPayloads})
	if err != nil {
		return err
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, showDeadLetter(c, &d))
}

// listDeadLetters handles GET /v2/dlq.
func listDeadLetters(c *web.Call) error {
	f, err := readListFilter(c, defaultCount)
	if err != nil {
		return err
	}
	s := scan{filter: f, call: c, controlMatching: c.Engine.Jobs().ControlMatching, within: engine.Filter{Dead: true, Since: f.since, Until: f.until}, pages: listPages}
	var found []engine.Delivery
	next, err := s.run(func(d *engine.Delivery) (bool, error) {
		if len(found) == f.count {
			return false, nil
		}
		found = append(found, *d)
		return true, nil
	})
	if err != nil {
		return err
	}
	content := contentReader{call: c}
	page := paging.Fill(found, false, func(d *engine.Delivery) deadLetterJSON { return showDeadLetter(c, content.read(d)) })
	if content.err != nil {
		return content.err
	}
	if page.Cut {
		next = page.Last.ID
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, struct {
		Messages []jsonenc.Raw `json:"messages"`
	}{page.Data}, showCursor(next))
}

// deleteDeadLetter handles DELETE /v2/dlq/{id}.
func deleteDeadLetter(c *web.Call) error {
	d, err := findDeadLetter(c, engine.ReadOptions{})
	if err != nil {
		return err
	}
	deleted, err := c.Engine.Jobs().Control(c.Context, c.Account, engine.JobPurge, []engine.DeliveryID{d.ID})
	if err == nil && len(deleted) == 0 {
		err = errNoDeadLetter
	}
	return err
}

type retriedJSON struct {
	MessageID string `json:"messageId"`
}

// retryDeadLetter handles POST /v2/dlq/retry/{id}.
func (a *API) retryDeadLetter(c *web.Call) error {
	change, err := a.readOverrides(c)
	if err != nil {
		return err
	}
	d, err := findDeadLetter(c, engine.ReadOptions{})
	switch {
	case err != nil:
	case change.NextAttemptAt.IsZero() && !change.ChangesSend():
		_, err = c.Engine.Replay(c.Context, c.Account, d.ID)
	default:
		_, err = c.Engine.Jobs().Change(c.Context, c.Account, d.ID, change)
	}
	if errors.Is(err, engine.ErrPending) { // another request was first
		return errNoDeadLetter
	} else if err != nil {
		return err
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusCreated, retriedJSON{messageID(d.ID)})
}

// overrides are the headers that a retry applies. A retried message is the stored one, and the
// engine cannot change its other options.
var overrides = []string{"Upstash-Delay", "Upstash-Not-Before", "Upstash-Retries", "Upstash-Timeout"}

// readOverrides reads the change that the headers of a retry ask for.
func (a *API) readOverrides(c *web.Call) (*engine.Change, error) {
	if err := refuseOptions(c, "a retry can change only "+strings.Join(overrides, ", ")+"; remove it, or publish a new message", overrides...); err != nil {
		return nil, err
	}
	d := a.newDraft(c, nil)
	defer d.Release()
	header := &c.HTTP.Request.Header
	for _, name := range overrides {
		if err := d.readHeader([]byte(name), header.Peek(name)); err != nil {
			return nil, err
		}
	}
	change := &engine.Change{Replay: true, NextAttemptAt: d.startTime(), Policy: d.Send.Policy}
	if len(header.Peek("Upstash-Retries")) > 0 {
		change.PolicyFields = append(change.PolicyFields, "max_attempts")
	}
	if len(header.Peek("Upstash-Timeout")) > 0 {
		change.PolicyFields = append(change.PolicyFields, "timeout_ms")
	}
	if change.ChangesSend() {
		return change, c.Caller.RequireBecause(web.Full, "it has Upstash-Retries or Upstash-Timeout")
	}
	return change, nil
}

// withoutOverrides wraps the handler of a retry of many dead letters, which cannot change them.
func withoutOverrides(handle web.Handler) web.Handler {
	return func(c *web.Call) error {
		if err := refuseOptions(c, "a retry of many messages changes none; remove it, or retry each at POST /v2/dlq/retry/{dlqId}"); err != nil {
			return err
		}
		return handle(c)
	}
}

// onlyByIDs wraps a bulk handler for a route that needs dlqIds. A body replaces those of the query.
func onlyByIDs(handle web.Handler) web.Handler {
	return func(c *web.Call) error {
		if len(c.HTTP.PostBody()) > 0 {
			c.HTTP.QueryArgs().Del("dlqIds")
		}
		f, err := readBulkFilter(c)
		if err != nil {
			return err
		} else if len(f.values["dlqIds"]) == 0 {
			return problem.Refused("dlqIds", "it is missing or empty; give at least one dlqId in the body or the query")
		}
		return handle(c)
	}
}

// maxDeadLetters bounds the dead letters that one request deletes or retries.
const maxDeadLetters = 10_000

// controlDeadLetters purges or replays the dead letters that a request selects. The cursor moves in
// one direction, so a loop ends even if they fail again.
func controlDeadLetters(c *web.Call, kind engine.JobKind) (changed []engine.DeliveryID, next engine.DeliveryID, err error) {
	s, err := newBulkScan(c)
	if err != nil {
		return nil, next, err
	}
	return s.control(kind, min(cmp.Or(s.count, maxDeadLetters), maxDeadLetters))
}

// deleteDeadLetters handles DELETE /v2/dlq.
func deleteDeadLetters(c *web.Call) error {
	deleted, next, err := controlDeadLetters(c, engine.JobPurge)
	if err != nil {
		return err
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, struct {
		Deleted int `json:"deleted"`
	}{len(deleted)}, showCursor(next))
}

// retryDeadLetters returns the handler of POST /v2/dlq/retry or /multi, which differ in their status.
func retryDeadLetters(status int) web.Handler {
	return func(c *web.Call) error {
		retried, next, err := controlDeadLetters(c, engine.JobReplay)
		if err != nil {
			return err
		}
		return jsonenc.Respond(c.HTTP, status, struct {
			Responses []retriedJSON `json:"responses"`
		}{jsonenc.Each(retried, func(id *engine.DeliveryID) retriedJSON { return retriedJSON{messageID(*id)} })}, showCursor(next))
	}
}
