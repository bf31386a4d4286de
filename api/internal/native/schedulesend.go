package native

import (
	"bytes"
	"encoding/json/jsontext"
	"slices"
	"strings"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/sendreq"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/weburl"
)

// readScheduledSend returns the send that replaces a schedule's, or nil if the request has none. The API
// shows a send without its body and headers, so a send that is written back keeps them.
func (h *Handlers) readScheduledSend(c *web.Call, q *scheduleRequest) (*engine.ScheduledSend, error) {
	source := q.source.Send
	switch {
	case q.send == nil:
		return nil, nil
	case q.source.ID != "" && (isShown(&c.Caller, q.send, &source) || isShown(&web.Caller{NoPayloads: c.Caller.NoPayloads}, q.send, &source)):
		if q.source.ID != q.id {
			source.KeyID = c.Maker()
		}
		return &source, nil
	case source.QStash.Enabled && q.isCopy, q.old.Send.QStash.Enabled:
		return nil, problem.Refused("send", "the schedule came from /v2, and would lose QStash's headers, signature and redaction; "+
			"use send_change, or delete the schedule first")
	}
	text, err := q.completeSend(&c.Caller)
	if err != nil {
		return nil, err
	}
	r := h.Sends.Acquire(c.Account, text)
	defer r.Release()
	r.StoredURLs, r.StoredAttempts = sendreq.URLsOf(&source), source.Policy.MaxAttempts
	settings, now := q.old.Settings, h.Engine.Now()
	q.applyTo(&settings)
	delay, err := r.DecodeScheduled(now, sendreq.JobTimeout(settings.Cron, settings.Zone, now))
	if err != nil {
		return nil, err
	}
	decoded, warnings := r.Detach()
	if source.Sign && jsondec.ParseMembers(text)["sign"] == nil && !decoded.Sign {
		return nil, problem.Missing("sign", "true or false, because the schedule's runs have been signed; or delete the schedule first")
	}
	c.Attribute(&decoded)
	warnOfWithholding(&decoded, &warnings)
	for _, warning := range warnings.Texts() {
		q.warnings.Warn("send: " + warning)
	}
	send, err := h.Engine.ScheduledSend(h.Context, c.Account, &decoded, delay)
	if err != nil {
		return nil, err
	}
	return &send, sendreq.KeepMasked(&source, &send)
}

// isShown reports whether text is a stored send as a caller sees it.
func isShown(to *web.Caller, text jsontext.Value, send *engine.ScheduledSend) bool {
	text = text.Clone()
	equals := func(withPayload bool) bool {
		shown := jsontext.Value(jsonenc.Append(nil, showScheduledSend(to, send, withPayload)))
		return shown.Canonicalize() == nil && bytes.Equal(shown, text)
	}
	return text.Canonicalize() == nil && (equals(false) || !to.NoPayloads && equals(true))
}

// completeSend returns the request's send. If that is a copy, it gets the body and the headers that it has omitted.
// The headers are masks, which [sendreq.KeepMasked] replaces only if they go to the same origin.
func (q *scheduleRequest) completeSend(by *web.Caller) ([]byte, error) {
	send := jsondec.ParseMembers(q.send)
	stored := jsondec.ParseMembers(jsonenc.Append(nil, showScheduledSend(&web.Caller{}, &q.source.Send, true)))
	lacksBody := send["body"] == nil && (len(q.source.Send.Body) > 0 || q.bodyBytes > 0)
	lacksHeaders := send["headers"] == nil && slices.ContainsFunc(q.source.Send.Headers, func(h engine.Header) bool {
		return !strings.EqualFold(h.Name, "Content-Type")
	})
	switch {
	case len(send) == 0: // the decoder says what is wrong with it
		return q.send, nil
	case !q.isCopy && !q.whole && (lacksBody || lacksHeaders):
		return nil, problem.Refused("send", "it would replace the whole send, but lacks the stored body or headers; "+
			`use send_change, or give both, as null to remove them`)
	case !q.isCopy:
		if lacksBody || lacksHeaders {
			q.warnings.Warn("the new send omits the body or the headers that the old one had: to keep them, use send_change")
		}
		return q.send, nil
	case lacksBody && (q.bodyBytes > 0 && q.bodyBytes != len(q.source.Send.Body) || by.NoPayloads && !q.isStoredTarget(send["target"])):
		return nil, problem.Missing("body", "given: read the schedule with include=payload")
	case lacksBody:
		send["body"] = stored["body"]
		keepOmitted(send, stored, "body_encoding")
	}
	keepOmitted(send, stored, "headers")
	for _, field := range []string{"callback", "failure_callback"} {
		if callback := jsondec.ParseMembers(send[field]); len(callback) > 0 {
			keepOmitted(callback, jsondec.ParseMembers(stored[field]), "headers")
			send[field] = callback.Text()
		}
	}
	return send.Text(), nil
}

// isStoredTarget reports whether a JSON value is the target of the request's source, with or without masks.
func (q *scheduleRequest) isStoredTarget(value jsontext.Value) bool {
	stored := q.source.Send.Target.URL
	return value.Kind() == '"' && weburl.Unmask(string(jsondec.Unquote(value)), stored) == stored
}

func keepOmitted(object, stored jsondec.Members, name string) {
	if object[name] == nil && stored[name] != nil {
		object[name] = stored[name]
	}
}
