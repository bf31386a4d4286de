package qstash

import (
	"time"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/sendreq"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
)

// A draft reads one message into Send, which aliases the request and is valid until Release. If
// Send.QStash.Group is set, the send has no target yet.
type draft struct {
	*sendreq.Request
	api       *API
	call      *web.Call
	scheduled bool // it is a schedule's message

	// Headers that take effect in finish.
	contentType []byte
	delay       time.Duration // Upstash-Delay
	notBefore   time.Time
	callbacks   [len(callbackHeaders)]*callbackDraft
}

// QStash's defaults.
const (
	defaultRetries = 3
	defaultTimeout = 15 * time.Minute
)

// newDraft begins a message with QStash's defaults. item is its JSON in a batch, or nil. The caller
// must call Release.
func (a *API) newDraft(c *web.Call, item []byte) draft {
	d := draft{Request: a.Sends.Acquire(c.Account, item), api: a, call: c}
	d.Send.Method, d.Send.QStash.Enabled = "POST", true
	d.Send.Policy = engine.Policy{
		MaxAttempts: 1 + defaultRetries, Timeout: min(defaultTimeout, a.Sends.JobTimeoutLimit()), RespectRetryAfter: true,
		Jitter: engine.JitterNone, BaseDelay: 12 * time.Second, MaxDelay: 24 * time.Hour,
	}
	if address := c.Address(); address.IsValid() {
		var buf [48]byte
		d.Send.QStash.CallerIP = d.Keep(address.AppendTo(buf[:0]))
	}
	return d
}

// readRequest reads the message of a route with the flag message.
func (d *draft) readRequest() error {
	for name, value := range d.call.HTTP.Request.Header.All() {
		if err := d.readHeader(name, value); err != nil {
			return err
		}
	}
	destination, err := d.pathDestination()
	if err != nil {
		return err
	}
	return d.finish(destination, d.call.HTTP.PostBody())
}

// finish completes the send after its headers.
func (d *draft) finish(destination string, body []byte) error {
	s := &d.Send
	if len(d.contentType) > 0 && !d.HasContentType() {
		if err := d.AddHeader("headers", contentType, d.contentType); err != nil {
			return err
		}
	}
	s.Body = body
	if err := d.CheckBody(); err != nil {
		return err
	}
	if s.QStash.FlowValue != "" && s.Flow.Key == "" {
		return problem.Refused("Upstash-Flow-Control-Value", "it needs Upstash-Flow-Control-Key")
	}
	s.NotBefore = d.startTime()
	if err := d.finishCallbacks(); err != nil {
		return err
	}
	return d.setDestination(destination)
}

// startTime returns the time of the first attempt, or zero for now. Upstash-Not-Before takes precedence.
func (d *draft) startTime() time.Time {
	if d.notBefore.IsZero() && d.delay > 0 {
		return d.api.Engine.Now().Add(d.delay)
	}
	return d.notBefore
}

var contentType = []byte("Content-Type")
