package sendreq

import (
	"context"
	"slices"
	"strings"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/payloadview"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/engine"
)

// WarnOfFutileSend warns if an accepted send will not be delivered, or will have a mask for a credential.
func (p *Parser) WarnOfFutileSend(account engine.AccountID, s *engine.Send, receipt engine.Receipt, w *jsondec.Warnings) {
	if receipt.Duplicate {
		p.warnOfEndedOriginal(account, receipt.ID, w)
	} else {
		warnOfMaskedSend(s, w)
	}
}

// warnOfEndedOriginal warns if the delivery that a duplicate stands for will not be delivered.
func (p *Parser) warnOfEndedOriginal(account engine.AccountID, id engine.DeliveryID, w *jsondec.Warnings) {
	d, err := p.Engine.Delivery(context.Background(), account, id, engine.ReadOptions{})
	if err != nil || !d.Status.Final() || d.Status == engine.StatusDelivered {
		return // an error must not fail a send that is accepted
	}
	end := "has failed"
	if d.Status == engine.StatusCanceled {
		end = "was canceled"
	}
	w.Warn("nothing will be sent, because this is a duplicate of " + id.String() + ", which " + end + ": send it with a new key, or replay that delivery")
}

// warnOfMaskedSend warns of the parts of a send and of its callbacks that were copied from a response of the
// API, which has a mask in place of their values.
func warnOfMaskedSend(s *engine.Send, w *jsondec.Warnings) {
	warnOfMasks(s.Headers, w)
	warnOfRedactedBody(s.Body, w)
	for _, callback := range [...]*engine.Callback{s.Callback, s.FailureCallback} {
		if callback != nil {
			warnOfMasks(callback.Headers, w)
		}
	}
}

func warnOfRedactedBody(body []byte, w *jsondec.Warnings) {
	if payloadview.IsRedacted(alias(body)) {
		w.Warn("the body is the mask that the API shows in place of a redacted body, and is sent as it is: give the real body")
	}
}

func warnOfMasks(headers []engine.Header, w *jsondec.Warnings) {
	for _, h := range headers {
		if payloadview.IsMask(h.Value) {
			w.Warn("header " + problem.Quote([]byte(h.Name)) + " has the mask that the API shows in place of a value, and is sent with it: give the real value")
		}
	}
}

// KeepMasked prepares the send that replaces a schedule's old one, which is zero for a new schedule. A masked
// header keeps its old value if it still goes to the same origin. It warns of any other, and if all headers are lost.
//
// A credential that the account may not send was dropped by the parser, so it cannot be kept either.
func KeepMasked(old, send *engine.ScheduledSend, w *jsondec.Warnings) {
	warnOfRedactedBody(send.Body, w)
	staysRedacted := old.QStash.Redact == "" || old.QStash.Redact == send.QStash.Redact // or the kept value could be read
	keepMasked(old.Headers, send.Headers, staysRedacted && isSameOrigin(&old.Target, &send.Target) && old.QStash.Group == send.QStash.Group, w)
	keepInCallback := func(old, callback *engine.Callback) {
		if old != nil && callback != nil {
			keepMasked(old.Headers, callback.Headers, staysRedacted && isSameOrigin(&old.Target, &callback.Target), w)
		} else if callback != nil {
			warnOfMasks(callback.Headers, w)
		}
	}
	keepInCallback(old.Callback, send.Callback)
	keepInCallback(old.FailureCallback, send.FailureCallback)
}

func isSameOrigin(a, b *engine.Target) bool {
	return a.Scheme == b.Scheme && a.Host == b.Host && a.Port == b.Port
}

func keepMasked(old, headers []engine.Header, mayKeep bool, w *jsondec.Warnings) {
	for i, h := range headers {
		at := slices.IndexFunc(old, func(o engine.Header) bool { return strings.EqualFold(o.Name, h.Name) })
		if mayKeep && at >= 0 && payloadview.IsMask(h.Value) {
			headers[i].Value = old[at].Value
		}
	}
	warnOfMasks(headers, w)
	isOwn := func(h engine.Header) bool { return !isContentType(h.Name) } // which a JSON body gets by default
	if at := slices.IndexFunc(old, isOwn); at >= 0 && !slices.ContainsFunc(headers, isOwn) {
		w.Warn("the schedule has lost its headers, such as " + problem.Quote([]byte(old[at].Name)) +
			": to keep them, read it with include=payload before you replace it, or use send_change")
	}
}
