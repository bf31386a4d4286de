package source

import (
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/internal/tracing"
)

// maxKeyChars bounds an envelope's key and app.
const maxKeyChars = 256

// readEnvelope reads a JSON object that has an outbox's columns: request, and optionally app, key and
// traceparent. The item aliases data.
func readEnvelope(data []byte, defaultKey string) (it item) {
	it.key = defaultKey
	it.flaw = jsondec.ParseObject(data, func(d *jsondec.Decoder, name []byte) (err error) {
		to := &it.key
		switch string(name) {
		case "request":
			it.request, err = d.Value()
			return err
		case tracing.Header:
			text, _, err := d.ReadString(tracing.Header)
			it.traceparent = string(text)
			return err
		case "app":
			to = &it.app
		case "key":
		default:
			return &problem.Problem{
				Status: fasthttp.StatusBadRequest, Message: "invalid envelope",
				Detail: "it has the field " + problem.Quote(name) + `; it must be like {"request":{...}}, with "app" for a message`,
			}
		}
		text, _, err := d.ReadString(string(name))
		if err == nil {
			err = checkName(string(name), text)
		}
		if err == nil && len(text) > 0 && (to == &it.app || string(text) != zeroKey) {
			*to = string(text)
		}
		return err
	})
	if it.size = len(it.request); it.flaw == nil && it.size == 0 {
		it.flaw = problem.Missing("request", "the JSON of a send or a message")
	}
	return it
}

// checkName returns the flaw of a key or an app, or nil.
func checkName(field string, text []byte) error {
	return problem.CheckText(field, string(text), 0, maxKeyChars)
}
