package native

import (
	"cmp"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/sendreq"
	"github.com/harepost/harepost/api/internal/web"
)

// send handles POST /v1/send, the hot path. The send aliases the request's bytes, which the engine
// does not retain.
func (h *Handlers) send(c *web.Call) error {
	if err := h.Engine.CheckLoad(c.Account); err != nil {
		return err
	}
	r := h.Sends.Acquire(c.Account, c.HTTP.PostBody())
	defer r.Release()
	key := c.HTTP.Request.Header.Peek(web.HeaderIdempotencyKey)
	if err := r.Decode(key, h.Engine.Now()); err != nil {
		return err
	}
	if r.Send.Flow.Key != "" {
		if err := c.Caller.RequireFlow("flow_key", r.Send.Flow.Key); err != nil {
			return err
		}
	}
	c.Attribute(&r.Send)
	warnOfWithholding(&r.Send, &r.Warnings)
	r.Send.Traceparent = cmp.Or(r.Send.Traceparent, c.Traceparent())
	receipt, err := h.Engine.Send(h.Context, c.Account, &r.Send)
	if err == nil {
		err = h.Sends.CheckOriginal(c.Account, receipt)
	}
	if err != nil {
		return err
	}
	h.Sends.WarnOfReusedKey(c.Account, &r.Send, receipt, &r.Warnings)
	c.BatchResponse()
	jsonenc.WriteAppended(c.HTTP, fasthttp.StatusAccepted, func(b []byte) []byte { return sendreq.AppendReceipt(b, r.Send.IdempotencyKey, receipt, &r.Warnings) })
	return nil
}
