package native

import (
	"errors"
	"mime"
	"strconv"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/sendreq"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
)

// A batchItem is one decoded send of a batch, or its validation error.
type batchItem struct {
	send     engine.Send
	warnings jsondec.Warnings
	err      error
}

// sendBatch handles POST /v1/send/batch, whose body is a JSON array of sends or NDJSON.
//
// The whole batch fails if it cannot be split into sends, if the account is suspended, or if an
// overloaded server accepts none of it. Any other error affects only its own send. If every send is
// refused permanently, the status is 400, and the results follow the error.
func (h *Handlers) sendBatch(c *web.Call) error {
	if len(c.HTTP.Request.Header.Peek(web.HeaderIdempotencyKey)) > 0 {
		return problem.Refused("header Idempotency-Key", "a batch has none; give each send its own idempotency_key")
	}
	// limitBody responds in the same way before it reads a large body.
	if err := h.CheckSuspended(c.Account); err != nil {
		return err
	}
	if err := h.Engine.CheckLoad(c.Account); err != nil {
		return err
	}
	raw, err := h.splitBatch(c)
	if err != nil {
		return err
	}
	if err := c.ReserveResponse(web.BatchResultBytes * len(raw)); err != nil {
		return err
	}
	items := h.decodeBatch(c.Account, raw, h.Engine.Now())
	sends := make([]*engine.Send, len(items))
	results := make([]engine.SendResult, len(items))
	for i := range items {
		if key := items[i].send.Flow.Key; key != "" { // empty in an invalid send
			items[i].err = c.Caller.RequireFlow("flow_key", key)
		}
		results[i].Err = items[i].err
		if items[i].err == nil {
			sends[i] = &items[i].send
		}
	}
	if err := c.SendBatch(sends, results); err != nil {
		return err
	}
	for i := range results {
		if results[i].Err == nil {
			results[i].Err = h.Sends.CheckOriginal(c.Account, results[i].Receipt)
		}
	}
	c.NoteRefusedSends(results, false)
	status, b := fasthttp.StatusAccepted, append(make([]byte, 0, 16+web.BatchResultBytes*len(items)), '{')
	if h.refusesAll(results) {
		p := &problem.Problem{
			Status:  fasthttp.StatusBadRequest,
			Message: "no send of the batch was accepted",
			Detail:  "results has the reason for each; the first is: " + h.Problem(results[0].Err).Message,
		}
		status, b = p.Status, jsonenc.Append(b[:0], p)
		b[len(b)-1] = ',' // the results follow in the same object
	}
	b = append(b, `"results":[`...)
	for i := range items {
		if i > 0 {
			b = append(b, ',')
		}
		b = h.appendBatchResult(b, c, &items[i], &results[i])
	}
	jsonenc.Write(c.HTTP, status, append(b, ']', '}', '\n'))
	return nil
}

// refusesAll reports whether a batch has sends, of which a retry would get none accepted.
func (h *Handlers) refusesAll(results []engine.SendResult) bool {
	for _, r := range results {
		_, endsWithUpgrade := errors.AsType[*engine.UpgradeError](r.Err)
		if !h.IsRefusal(r.Err) || endsWithUpgrade || h.Problem(r.Err).RetryAfter > 0 {
			return false
		}
	}
	return len(results) > 0
}

// splitBatch splits the body into sends, without decoding them.
func (h *Handlers) splitBatch(c *web.Call) (raw [][]byte, err error) {
	body := jsondec.TrimMark(c.HTTP.PostBody())
	kind, _, err := mime.ParseMediaType(string(c.HTTP.Request.Header.ContentType()))
	if err == nil && kind == "application/x-ndjson" && !sendreq.IsArray(body) {
		raw, err = sendreq.SplitLines(body, h.BatchSends)
	} else {
		raw, err = sendreq.SplitArray(body, h.BatchSends)
	}
	return raw, err
}

// decodeBatch decodes every send. The items alias the request's body, or have their own
// memory.
func (h *Handlers) decodeBatch(account engine.AccountID, raw [][]byte, now time.Time) []batchItem {
	items := make([]batchItem, len(raw))
	for i := range raw {
		h.decodeItem(account, &items[i], i, raw[i], now)
	}
	return items
}

func (h *Handlers) decodeItem(account engine.AccountID, item *batchItem, i int, raw []byte, now time.Time) {
	if len(raw) > h.RequestBytes {
		item.err = &problem.Problem{
			Status:  fasthttp.StatusRequestEntityTooLarge,
			Message: "send is too large",
			Detail: "the send has " + strconv.Itoa(len(raw)) + " bytes; the limit is " +
				strconv.Itoa(h.RequestBytes) + " bytes (the server's --max-request-bytes)",
		}
		return
	}
	r := h.Sends.Acquire(account, raw)
	defer r.Release()
	r.Item = i + 1
	if item.err = r.Decode(nil, now); item.err == nil {
		item.send, item.warnings = r.Detach()
	}
}

type refusedSendJSON struct {
	Status     int   `json:"status" schema:"minimum: 400, maximum: 599"`            // The HTTP status that the send would have received on its own
	RetryAfter int64 `json:"retry_after,omitzero" schema:"minimum: 1, maximum: 60"` // Seconds to wait, if a retry may succeed
}

// appendBatchResult appends the result of one send.
func (h *Handlers) appendBatchResult(b []byte, c *web.Call, item *batchItem, result *engine.SendResult) []byte {
	if result.Err == nil {
		warnOfWithholding(&item.send, &item.warnings)
		h.Sends.WarnOfReusedKey(c.Account, &item.send, result.Receipt, &item.warnings)
		b = sendreq.AppendReceipt(b, item.send.IdempotencyKey, result.Receipt, &item.warnings)
		return b[:len(b)-1] // drop the newline
	}
	p := h.ItemProblem(result.Err)
	c.LogProblem(&p)
	return jsonenc.Append(b, &p, refusedSendJSON{p.Status, p.RetrySeconds()})
}
