package messages

import (
	"fmt"
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/fields"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/sendreq"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/fanout"
)

// resultBytes is the size of the usual result of a message in a batch.
const resultBytes = len(`{"id":"msg_371bcYp4X4mq1XUsH5MbXDGinue"},`)

// createBatch serves both routes for batches. The batch for one application is stored whole or not at
// all, because Svix's libraries read no results. In the other, each message names its application.
func createBatch(c *rest.Call) error {
	if err := c.Engine.CheckLoad(c.Account); err != nil {
		return err
	}
	requests, err := readBatch(c)
	if err != nil {
		return err
	}
	if err := c.ReserveResponse(resultBytes * len(requests)); err != nil {
		return err
	}
	term, isWhole := c.Term(), c.App != nil
	err = c.Engine.Messages().CreateBatch(c.Context, c.Account, requests, engine.MessageBatchOptions{IsWhole: isWhole, Idempotency: c.Idempotency})
	if err != nil {
		return nameMessage(c, requests, err)
	}
	errs := make([]*error, len(requests))
	for i := range requests {
		requests[i].Err = rest.Translate(requests[i].Err)
		errs[i] = &requests[i].Err
	}
	if err := c.JudgeBatch(term, errs); err != nil {
		return err
	}
	if isWhole {
		if err := checkWhole(requests); err != nil {
			return err
		}
	}
	c.NoteRefusedItems(len(requests), func(i int) error { return requests[i].Err }, false)
	jsonenc.Write(c.HTTP, fasthttp.StatusAccepted, appendResults(make([]byte, 0, resultBytes*(len(requests)+1)), c, requests))
	return nil
}

// readBatch reads and checks all messages. Their payloads alias the request.
func readBatch(c *rest.Call) ([]engine.MessageRequest, error) {
	list, items := c.BatchBody("messages", c.BatchSends)
	if len(items) > c.BatchSends {
		return nil, sendreq.BatchTooLong(c.BatchSends)
	}
	maxBytes, traceparent, maker, app := rest.MaxBodyBytes(c.Env), c.Traceparent(), c.Maker(), c.PathValue("app")
	requests := make([]engine.MessageRequest, 0, len(items))
	list.Required().EachObject("a list of messages", items, func(item fields.Field, in *fields.Object) {
		if len(item.Raw) > maxBytes {
			item.Fail(fmt.Sprintf("has %d bytes, and a message may have %d: shorten its payload", len(item.Raw), maxBytes))
		}
		if in.Len() > rest.MaxItemMembers {
			item.Fail(fmt.Sprintf("must have at most %d fields: put your data into payload", rest.MaxItemMembers))
		}
		r := engine.MessageRequest{App: app}
		if c.App == nil {
			r.App = rest.ReadName(in.Field("app").Required())
		}
		r.Message, r.Retention = readMessage(in, c.Now)
		r.Message.Traceparent, r.Message.KeyID = traceparent, maker
		c.RefuseUnknown(in)
		requests = append(requests, r)
	})
	return requests, c.Err()
}

// nameMessage adds to the error of a whole batch the index of the message that has caused it, if one has.
func nameMessage(c *rest.Call, requests []engine.MessageRequest, err error) error {
	i := slices.IndexFunc(requests, hasFailed)
	if err = rest.Translate(err); i < 0 || !c.IsRefusal(err) {
		return err
	}
	e := rest.ErrorOf(err, c.Problem(err))
	if len(e.Violations) > 0 {
		return rest.Invalid(e.Violations[0].Message, "body", "messages", fmt.Sprintf("[%d]", i))
	}
	e.Detail = fmt.Sprintf("messages[%d]: %s; no message of the batch was stored", i, e.Detail)
	return &e
}

func hasFailed(r engine.MessageRequest) bool { return r.Err != nil }

// checkWhole returns an error if a failure has interrupted a batch that must be stored whole. If a part
// is stored, that error makes Svix's libraries repeat the request with its key, which stores the rest.
func checkWhole(requests []engine.MessageRequest) error {
	i := slices.IndexFunc(requests, hasFailed)
	if i < 0 {
		return nil
	}
	if slices.ContainsFunc(requests, func(r engine.MessageRequest) bool { return r.Err == nil && !r.IsDuplicate }) {
		return engine.ErrUnknown
	}
	return requests[i].Err
}

// acceptedJSON is the result of a stored message. appendResults writes the same bytes.
type acceptedJSON struct {
	ID string `json:"id" schema:"$ref: MessageID"`
	// Present if id belongs to an earlier message with the same eventId, or with the same place under the Idempotency-Key
	Duplicate bool `json:"duplicate,omitzero" schema:"const: true, examples: [true]"`
}

type refusedJSON struct {
	Status     int    `json:"status" schema:"minimum: 400, maximum: 599"`                           // The HTTP status that the message would have received on its own
	Code       string `json:"code" schema:"minLength: 1, examples: [not_found]"`                    // As in an error
	Detail     string `json:"detail" schema:"minLength: 1"`                                         // What went wrong, for people
	RetryAfter int64  `json:"retryAfter,omitzero" schema:"minimum: 1, maximum: 60, examples: [12]"` // Seconds to wait, if a retry may succeed
}

func appendResults(b []byte, c *rest.Call, requests []engine.MessageRequest) []byte {
	b = jsonenc.AppendList(append(b, `{"results":`...), requests, func(b []byte, r engine.MessageRequest) []byte {
		switch {
		case r.Err != nil:
			return jsonenc.Append(b, showRefusal(c, r.Err))
		case r.IsDuplicate:
			return jsonenc.Append(b, acceptedJSON{fanout.MessagePrefix.Format(r.ID), true})
		}
		return append(fanout.MessagePrefix.Append(append(b, `{"id":"`...), r.ID), `"}`...)
	})
	return append(b, '}')
}

func showRefusal(c *rest.Call, err error) refusedJSON {
	p := c.ItemProblem(err)
	c.LogProblem(&p)
	e := rest.ErrorOf(err, &p)
	return refusedJSON{e.Status, e.Code, e.Error(), p.RetrySeconds()}
}
