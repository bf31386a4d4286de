package qstash

import (
	"bytes"
	"slices"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/sendreq"
	"github.com/harepost/harepost/engine"
)

// callbackHeaders are the headers with the URLs of the callback and the failure callback. Their
// other headers begin with the same name.
var callbackHeaders = [...]string{"Upstash-Callback", "Upstash-Failure-Callback"}

// A callbackDraft reads one callback like a message.
type callbackDraft struct {
	draft
	url []byte
}

// readCallbackHeader reads a header if it belongs to a callback, and reports whether it does.
func (d *draft) readCallbackHeader(name, value []byte) (found bool, err error) {
	for i, prefix := range callbackHeaders {
		if len(name) < len(prefix) || string(name[:len(prefix)]) != prefix {
			continue
		}
		if d.callbacks[i] == nil {
			d.callbacks[i] = &callbackDraft{draft: d.api.newDraft(d.call, nil)}
			d.callbacks[i].KeepsMasks, d.callbacks[i].StoredURLs = d.KeepsMasks, d.StoredURLs
		}
		return true, d.callbacks[i].readOption(string(name), name[len(prefix):], value)
	}
	return false, nil
}

// readOption reads the header field, whose name ends in option.
func (c *callbackDraft) readOption(field string, option, value []byte) (err error) {
	if forwarded, ok := bytes.CutPrefix(option, []byte("-Forward-")); ok {
		return c.forward(forwarded, value)
	}
	if len(value) == 0 {
		return nil
	}
	s := &c.Send
	switch string(option) {
	case "":
		c.url = value
	case "-Method":
		err = c.SetMethod(field, upper(value))
	case "-Timeout":
		s.Policy.Timeout, err = c.api.readTimeout(field, value)
	case "-Retries":
		s.Policy.MaxAttempts, err = readAttempts(field, value)
	case "-Retry-Delay":
		s.RetryDelay = string(value)
		err = sendreq.CheckRetryDelay(field, s.RetryDelay)
	case "-Delay":
		c.delay, err = readDuration(field, value, 0, c.api.Sends.MaxDelay)
	default:
		err = c.readOther(field, option, value)
	}
	return err
}

// readOther reads a header that is no option of a callback. The Python library writes the headers that a
// callback is to forward without "Forward-", so it forwards those that cannot be meant as an option.
func (c *callbackDraft) readOther(field string, option, value []byte) error {
	name, isSeparate := bytes.CutPrefix(option, []byte("-"))
	switch {
	case bytes.HasPrefix(name, []byte("Workflow-")):
		return errWorkflowHeader
	case string(name) == "Feature-Set":
		return nil
	case !isSeparate || meantOption(field[len("Upstash-"):]) != "":
		return unknownHeader([]byte(field))
	case slices.Contains(options, string(name)):
		return problem.Refused("header "+problem.Quote([]byte(field)), "a callback has no such option; remove it")
	}
	return c.forward(name, value)
}

// finishCallbacks adds the callbacks to the send. Options without a URL have no effect, since a
// client may set them for all its messages.
func (d *draft) finishCallbacks() error {
	for i, to := range [...]**engine.Callback{&d.Send.Callback, &d.Send.FailureCallback} {
		c := d.callbacks[i]
		if c == nil {
			continue
		}
		d.callbacks[i] = nil
		defer c.Release()
		if c.url == nil {
			continue
		}
		if err := c.SetTarget(callbackHeaders[i], string(c.url)); err != nil {
			return err
		}
		send, _ := c.Detach()
		*to = sendreq.CallbackOf(&send, c.delay, to == &d.Send.Callback)
	}
	return nil
}
