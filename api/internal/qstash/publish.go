package qstash

import (
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
)

// publish handles POST /v2/publish/{destination...}, the hot path.
func (a *API) publish(c *web.Call) error { return a.publishTo(c, "") }

// publishTo publishes the request's message through a queue, or directly if queue is empty.
func (a *API) publishTo(c *web.Call, queue string) error {
	if err := a.Engine.CheckLoad(c.Account); err != nil {
		return err
	}
	d := a.newDraft(c, nil)
	defer d.Release()
	if err := d.readRequest(); err != nil {
		return err
	}
	d.Send.Queue, d.Send.Traceparent = queue, c.Traceparent()
	if d.Send.QStash.Group != "" {
		return a.publishToGroup(c, &d.Send)
	}
	c.Attribute(&d.Send)
	receipt, err := a.Engine.Send(a.Context, c.Account, &d.Send)
	if err != nil {
		return err
	}
	a.warnOfEndedOriginal(c, receipt)
	status := fasthttp.StatusOK
	if receipt.Duplicate {
		status = fasthttp.StatusAccepted
	}
	c.BatchResponse()
	jsonenc.WriteAppended(c.HTTP, status, func(b []byte) []byte { return appendReceipt(b, receipt, "") })
	return nil
}

// warnOfEndedOriginal warns if a duplicate's first message will not be delivered, and reports whether it has.
func (a *API) warnOfEndedOriginal(c *web.Call, receipt engine.Receipt) bool {
	err := a.Sends.ReportDropped(c.Account, receipt)
	if err != nil {
		c.Warn(err.Error())
	}
	return err != nil
}

// appendReceipt appends the response to an accepted message. url is set for a group's endpoint.
func appendReceipt(b []byte, receipt engine.Receipt, url string) []byte {
	b = append(appendMessageID(append(b, `{"messageId":"`...), receipt.ID), '"')
	if url != "" {
		b = jsonenc.AppendString(append(b, `,"url":`...), url)
	}
	if receipt.Duplicate {
		b = append(b, `,"deduplicated":true`...)
	}
	return append(b, '}')
}
