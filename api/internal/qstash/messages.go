package qstash

import (
	"cmp"
	"errors"
	"net/textproto"
	"time"
	"unicode/utf8"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/view"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
)

// getMessage handles GET /v2/messages/{id}. A finished message stays until retention removes it.
func getMessage(c *web.Call) error {
	d, err := findMessage(c, engine.ReadOptions{Payload: !c.Caller.NoPayloads})
	if err != nil {
		return err
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, showMessage(c, &d))
}

// findMessage returns the message in the path.
func findMessage(c *web.Call, o engine.ReadOptions) (engine.Delivery, error) {
	id, _ := engine.ParseDeliveryID(c.PathValue("id")) // no delivery has the zero id
	d, err := c.Engine.Delivery(c.Context, c.Account, id, o)
	if errors.Is(err, engine.ErrNotFound) || err == nil && !d.QStash.Enabled {
		err = &problem.Problem{Status: fasthttp.StatusNotFound, Message: "message not found", Detail: "no message of /v2 has this id, or retention has removed it"}
	}
	return d, err
}

// errNotPending has the status that QStash has for a finished message, which it deletes.
var errNotPending = &problem.Problem{Status: fasthttp.StatusNotFound, Message: "message is not pending", Detail: "it has been delivered, has failed or was canceled"}

// runMessage handles POST /v2/messages/{id}/retry, which makes the next attempt due immediately.
func runMessage(c *web.Call) error {
	d, err := findMessage(c, engine.ReadOptions{})
	if err == nil {
		_, err = c.Engine.Jobs().Change(c.Context, c.Account, d.ID, &engine.Change{NextAttemptAt: c.Engine.Now(), CountsRunning: true})
	}
	if _, finished := errors.AsType[*engine.ChangeRefusedError](err); finished {
		return errNotPending
	}
	return err
}

type cancelledJSON struct {
	Cancelled int `json:"cancelled"`
}

// cancelMessage handles DELETE /v2/messages/{id}.
func cancelMessage(c *web.Call) error {
	d, err := findMessage(c, engine.ReadOptions{})
	if err == nil {
		_, err = c.Engine.Cancel(c.Context, c.Account, d.ID)
	}
	if errors.Is(err, engine.ErrFinished) {
		return errNotPending
	} else if err != nil {
		return err
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, cancelledJSON{1})
}

// cancelMessages handles DELETE /v2/messages.
func cancelMessages(c *web.Call) error {
	s, err := newBulkScan(c)
	if err != nil {
		return err
	}
	return s.cancel()
}

// cancel cancels all of the scan's messages, and responds. It ignores count as QStash does, because
// the library sends count=100 with every filter.
func (s *scan) cancel() error {
	return s.controlAll(engine.JobCancel, func(total int) any { return cancelledJSON{total} })
}

// envelopeJSON has the fields that a message and its log entries share.
type envelopeJSON struct {
	MessageID       string              `json:"messageId"`
	URL             string              `json:"url"`
	Method          string              `json:"method"`
	Header          map[string][]string `json:"header,omitempty"`
	MaxRetries      int                 `json:"maxRetries"`
	RetryDelay      string              `json:"retryDelayExpression,omitzero"`
	Group           string              `json:"topicName,omitzero"`
	Endpoint        string              `json:"endpointName,omitzero"`
	Queue           string              `json:"queueName,omitzero"`
	ScheduleID      string              `json:"scheduleId,omitzero"`
	CallerIP        string              `json:"callerIP,omitzero"`
	Callback        string              `json:"callback,omitzero"`
	FailureCallback string              `json:"failureCallback,omitzero"`
	Label           string              `json:"label,omitzero"`
	Labels          []string            `json:"labels,omitempty"`
	FlowKey         string              `json:"flowControlKey,omitzero"`
	Parallelism     int                 `json:"parallelism,omitzero"`
	Rate            int                 `json:"rate,omitzero"`
	Period          int64               `json:"period,omitzero"` // seconds
}

func showEnvelope(c *web.Call, d *engine.Delivery) envelopeJSON {
	flow, _ := parseFlowValue(d.QStash.FlowValue) // it was valid when it was stored
	if flow != (flowValue{}) {                    // QStash shows a period also without a rate
		flow.period = cmp.Or(flow.period, time.Second)
	}
	v := envelopeJSON{
		MessageID: messageID(d.ID), URL: c.Caller.ShowURL(d.Target), Method: d.Method, Header: showHeaders(c, d.Headers, d.QStash.Redact),
		MaxRetries: d.MaxAttempts - 1, RetryDelay: d.RetryDelay, Group: d.QStash.Group, Endpoint: d.QStash.Endpoint,
		Queue: d.Queue, ScheduleID: d.ScheduleID, CallerIP: d.QStash.CallerIP, Labels: d.Labels,
		FlowKey: d.FlowKey, Parallelism: flow.parallelism, Rate: flow.rate, Period: int64(flow.period.Seconds()),
	}
	if len(d.Labels) > 0 {
		v.Label = d.Labels[0]
	}
	if d.Callback != nil {
		v.Callback = c.Caller.ShowURL(d.Callback.Target.URL)
	}
	if d.FailureCallback != nil {
		v.FailureCallback = c.Caller.ShowURL(d.FailureCallback.Target.URL)
	}
	return v
}

type messageJSON struct {
	envelopeJSON
	NotBefore             int64               `json:"notBefore"`
	CreatedAt             int64               `json:"createdAt"`
	Body                  string              `json:"body,omitzero"`
	BodyBase64            []byte              `json:"bodyBase64,omitempty"`
	CallbackHeader        map[string][]string `json:"callbackHeader,omitempty"`
	FailureCallbackHeader map[string][]string `json:"failureCallbackHeader,omitempty"`
}

func showMessage(c *web.Call, d *engine.Delivery) messageJSON {
	v := messageJSON{
		envelopeJSON: showEnvelope(c, d), NotBefore: d.NotBefore.UnixMilli(), CreatedAt: d.CreatedAt.UnixMilli(),
		CallbackHeader:        showCallbackHeaders(c, d.Callback, d.QStash.Redact),
		FailureCallbackHeader: showCallbackHeaders(c, d.FailureCallback, d.QStash.Redact),
	}
	v.Body, v.BodyBase64 = textOrBytes(showBody(c, d.Body, &d.Params))
	return v
}

// showHeaders returns stored headers as a caller may see them, by their canonical names.
func showHeaders(c *web.Call, headers []engine.Header, redact string) map[string][]string {
	if c.Caller.NoPayloads {
		return nil
	}
	shown := make(map[string][]string)
	for _, h := range view.Headers(&c.Caller, headers, redact) {
		name := textproto.CanonicalMIMEHeaderKey(h.Name)
		shown[name] = append(shown[name], h.Value)
	}
	return shown
}

// showCallbackHeaders is showHeaders for a callback, which may be nil.
func showCallbackHeaders(c *web.Call, callback *engine.Callback, redact string) map[string][]string {
	if callback == nil {
		return nil
	}
	return showHeaders(c, callback.Headers, redact)
}

// showBody returns a stored body as a caller may see it.
func showBody(c *web.Call, body []byte, p *engine.Params) []byte {
	if c.Caller.NoPayloads {
		return nil
	}
	return view.Body(&c.Caller, body, p)
}

// textOrBytes returns data as text if it is UTF-8, and otherwise as bytes, which JSON has in base64.
func textOrBytes(data []byte) (string, []byte) {
	if utf8.Valid(data) {
		return string(data), nil
	}
	return "", data
}

// showResponse returns the headers and the body of an attempt's response as a caller may see them.
func showResponse(c *web.Call, a *engine.Attempt) (headers map[string][]string, body []byte) {
	if c.Caller.NoPayloads {
		return nil, nil
	}
	if c.Caller.HidesURLs() {
		a = view.WithoutSecrets(a, "")
	}
	headers = make(map[string][]string)
	for name, value := range a.Headers() {
		name = textproto.CanonicalMIMEHeaderKey(name)
		headers[name] = append(headers[name], value)
	}
	return headers, a.ResponseBody
}

// A contentReader adds payloads and responses to the deliveries of a list, which lack them or have
// them encrypted. It keeps only the last delivery, and the first error.
type contentReader struct {
	call *web.Call
	last engine.Delivery
	err  error
}

// read returns a listed delivery with its content, which is empty if it has just been deleted. The
// result has the attempts of listed and no later ones, and is valid until the next call.
func (r *contentReader) read(listed *engine.Delivery) *engine.Delivery {
	if r.last.ID == listed.ID {
		return &r.last
	}
	c, n := r.call, len(listed.Attempts)
	d, err := c.Engine.Delivery(c.Context, c.Account, listed.ID, engine.ReadOptions{Payload: !c.Caller.NoPayloads})
	if err != nil || len(d.Attempts) < n {
		if !errors.Is(err, engine.ErrNotFound) {
			r.err = cmp.Or(r.err, err)
		}
		d = *listed
		d.Headers, d.Attempts = nil, append([]engine.Attempt(nil), d.Attempts...)
		d.DropCallbackHeaders()
		for i := range d.Attempts {
			d.Attempts[i].ResponseHeaders, d.Attempts[i].ResponseBody = nil, nil
		}
	}
	d.Attempts = d.Attempts[:n]
	r.last = d
	return &r.last
}
