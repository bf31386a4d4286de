package qstash

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net/textproto"
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/sendreq"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
)

// A batch holds the sends of a request: one for a message to a URL, and several for one to a group.
type batch struct {
	call    *web.Call
	items   []batchItem
	sends   []*engine.Send
	results []engine.SendResult
}

// A batchItem is one message, whose sends are batch.sends[from:to].
type batchItem struct {
	from, to int
	isGroup  bool
}

// publishToGroup publishes a message to the URL group s.QStash.Group. It fails if no endpoint gets it.
func (a *API) publishToGroup(c *web.Call, s *engine.Send) error {
	b := batch{call: c}
	if err := b.add(s); err != nil {
		return err
	}
	if err := a.sendBatch(&b, c.SendBatch); err != nil {
		return err
	}
	if failed := b.failures(); len(failed) > 0 && !b.hasAccepted() {
		return a.decisive(failed).err
	}
	c.NoteRefusedSends(b.results, true)
	status := fasthttp.StatusAccepted
	if slices.ContainsFunc(b.results, func(r engine.SendResult) bool { return !r.Receipt.Duplicate }) {
		status = fasthttp.StatusOK
	}
	jsonenc.Write(c.HTTP, status, b.appendItem(nil, &b.items[0]))
	return nil
}

// publishBatch handles POST /v2/batch. The libraries look at no item of the response, so one bad
// message refuses all. Only a rate limit or a full disk can refuse a part.
func (a *API) publishBatch(c *web.Call) error {
	if err := cmp.Or(a.CheckSuspended(c.Account), a.Engine.CheckLoad(c.Account), refuseOptions(c, "a batch has none; give it in the headers of each message")); err != nil {
		return err
	}
	raw, err := sendreq.SplitArray(c.HTTP.PostBody(), a.BatchSends)
	if err != nil {
		return err
	}
	b := batch{call: c}
	for i := range raw {
		s, err := a.readItem(c, i, raw[i])
		if err == nil {
			err = b.add(s)
		}
		switch {
		case err == errWorkflowHeader:
			return err
		case err != nil:
			return a.batchError(failure{i, err}, len(raw))
		case len(b.sends) > a.BatchSends:
			return sendreq.BatchTooLong(a.BatchSends)
		}
	}
	if err := a.sendBatch(&b, c.SendWholeBatch); err != nil {
		return err
	}
	if failed := b.failures(); len(failed) > 0 && !b.hasAccepted() {
		return a.batchError(a.decisive(failed), len(raw))
	}
	c.NoteRefusedSends(b.results, true)
	text := []byte{'['}
	for i := range b.items {
		if i > 0 {
			text = append(text, ',')
		}
		text = b.appendItem(text, &b.items[i])
	}
	jsonenc.Write(c.HTTP, fasthttp.StatusOK, append(text, ']'))
	return nil
}

// readItem reads the message {"destination","headers","body","queue"}. The send aliases raw, or has
// its own memory.
func (a *API) readItem(c *web.Call, index int, raw []byte) (*engine.Send, error) {
	d := a.newDraft(c, raw)
	defer d.Release()
	d.Item = index + 1
	var destination, body, queue []byte
	var refused error // the reading continues, because a later header may be a workflow's
	err := d.ReadBody(func(member []byte) (err error) {
		switch string(member) {
		case "destination":
			destination, _, err = d.ReadString("destination")
		case "body":
			body, _, err = d.ReadString("body")
		case "queue":
			queue, _, err = d.ReadString("queue")
		case "headers":
			err = d.ReadObject("headers", func(name []byte) error {
				value, given, err := d.ReadString("headers." + problem.Clip(name))
				if given {
					err = d.readHeader([]byte(textproto.CanonicalMIMEHeaderKey(string(name))), bytes.Trim(value, " \t"))
					if err != errWorkflowHeader {
						refused, err = cmp.Or(refused, err), nil
					}
				}
				return err
			})
		default:
			err = d.SkipUnknown("", member, []string{"destination", "headers", "body", "queue"})
		}
		return err
	})
	if err = cmp.Or(err, refused); err == nil && len(queue) > 0 {
		d.Send.Queue = string(queue)
		err = sendreq.CheckQueueName("queue", d.Send.Queue)
	}
	if err == nil && len(body) > a.RequestBytes {
		err = a.SendLimit().TooLarge(len(body))
	}
	if err == nil {
		err = d.finish(string(destination), body)
	}
	if err != nil {
		return nil, err
	}
	s, _ := d.Detach()
	return &s, nil
}

// add adds a message, or returns the error of its group.
func (b *batch) add(s *engine.Send) error {
	item := batchItem{from: len(b.sends), isGroup: s.QStash.Group != ""}
	if item.isGroup {
		sends, err := b.call.Engine.GroupSends(b.call.Account, s)
		if err != nil {
			return err
		}
		b.sends = append(b.sends, sends...)
	} else {
		b.sends = append(b.sends, s)
	}
	item.to = len(b.sends)
	b.items = append(b.items, item)
	return nil
}

// sendBatch fills b.results with send, or returns an error if the batch fails as a whole.
func (a *API) sendBatch(b *batch, send func([]*engine.Send, []engine.SendResult) error) error {
	if err := b.call.ReserveResponse(web.BatchResultBytes * len(b.sends)); err != nil {
		return err
	}
	b.results = make([]engine.SendResult, len(b.sends))
	if err := send(b.sends, b.results); err != nil {
		return err
	}
	for _, r := range b.results {
		if r.Err == nil && a.warnOfEndedOriginal(b.call, r.Receipt) {
			break
		}
	}
	return nil
}

func (b *batch) hasAccepted() bool {
	return slices.ContainsFunc(b.results, func(r engine.SendResult) bool { return r.Err == nil })
}

// A failure is the error of a message, or of one endpoint of its group.
type failure struct {
	item int // the message's index in the request
	err  error
}

// failures returns the messages' own errors, in their order.
func (b *batch) failures() (failed []failure) {
	for i, item := range b.items {
		for _, r := range b.results[item.from:item.to] {
			if r.Err != nil && r.Err != engine.ErrBatchRefused {
				failed = append(failed, failure{i, r.Err})
			}
		}
	}
	return failed
}

// decisive returns the failure that stands for a request of which nothing was accepted. An unknown
// outcome takes precedence, because any other error means that the request can be repeated. Next is
// an error that waiting can end.
func (a *API) decisive(failed []failure) failure {
	i := slices.IndexFunc(failed, func(f failure) bool { return errors.Is(f.err, engine.ErrUnknown) })
	if i < 0 {
		i = slices.IndexFunc(failed, func(f failure) bool { return a.isTemporary(f.err) })
	}
	return failed[max(i, 0)]
}

// isTemporary reports whether the same message may be accepted later. A 409 ends with an upgrade,
// or with the deletion of a queue.
func (a *API) isTemporary(err error) bool {
	status := a.Problem(err).Status
	return status >= 500 || status == fasthttp.StatusTooManyRequests || status == fasthttp.StatusConflict
}

// batchError returns the error of a batch of which nothing was accepted, for its decisive failure.
func (a *API) batchError(f failure, messages int) error {
	if a.isTemporary(f.err) {
		return f.err
	}
	return &web.BatchError{Sends: messages, Cause: f.err, Response: &problem.Problem{
		Status:  fasthttp.StatusBadRequest,
		Message: "no message of the batch was accepted",
		Detail:  fmt.Sprintf("batch[%d]: %s", f.item, errorText(f.err, a.Problem(f.err))),
	}}
}

// appendItem appends the result of a message, which for a group is a list.
func (b *batch) appendItem(text []byte, item *batchItem) []byte {
	if !item.isGroup {
		return b.appendResult(text, item.from, "")
	}
	separator := byte('[')
	for i := item.from; i < item.to; i++ {
		text, separator = b.appendResult(append(text, separator), i, b.sends[i].Target.URL), ','
	}
	return append(text, ']')
}

func (b *batch) appendResult(text []byte, i int, url string) []byte {
	err := b.results[i].Err
	if err == nil {
		return appendReceipt(text, b.results[i].Receipt, url)
	}
	p := b.call.ItemProblem(err)
	b.call.LogProblem(&p)
	return jsonenc.Append(text, errorJSON{Error: errorText(err, &p), URL: url})
}
