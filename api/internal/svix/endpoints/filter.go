package endpoints

import (
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/filter"
)

func getFilter(c *rest.Call, e *fanout.Endpoint) error {
	text := "null"
	if e.Filter != nil {
		text = e.Filter.String()
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, struct {
		Filter jsonenc.Raw `json:"filter"`
	}{jsonenc.Raw(text)})
}

// readFilter returns nil for a field that is absent or null.
func readFilter(f rest.Field) *filter.Filter {
	if !f.Given() {
		return nil
	}
	parsed, err := filter.Parse(f.Raw)
	if err != nil {
		f.Fail(err.Error())
	}
	return parsed
}

func putFilter(c *rest.Call) error {
	field := c.Body().Field("filter")
	if !field.Present() {
		field.Required()
	}
	parsed := readFilter(field)
	return changeHandling(c, func(e *fanout.Endpoint) error {
		e.Filter = parsed
		return nil
	})
}

func deleteFilter(e *fanout.Endpoint) { e.Filter = nil }

func simulateFilter(c *rest.Call, e *fanout.Endpoint) error {
	in, f := c.Body(), e.Filter
	if field := in.Field("filter"); field.Present() {
		f = readFilter(field)
	}
	m, err := readSample(c, in)
	if err != nil {
		return err
	}
	if err := filter.Err(f); err != nil {
		return &fanout.FieldError{Field: "filter", Reason: "the stored filter " + err.Error()}
	}
	failed := ""
	if f != nil {
		failed = c.Engine.Receivers().TryFilter(f, &m)
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, struct {
		Matches bool    `json:"matches"`
		Field   *string `json:"field"`
	}{failed == "", jsonenc.OrNull(failed)})
}

var errNoSample = &rest.Error{Status: fasthttp.StatusForbidden, Detail: "payloads are hidden from this key or token: give eventType and payload in place of msgId"}

// readSample reads the message of a simulation, which is a stored one or given in the request.
func readSample(c *rest.Call, in *rest.Object) (m fanout.Message, err error) {
	c.Reads = true
	if ref := in.Field("msgId").Name(); ref != "" {
		if c.Caller.NoPayloads {
			return m, errNoSample
		}
		if err := c.Err(); err != nil {
			return m, err
		}
		return c.Engine.Receivers().Sample(c.Context, c.Account, c.App.ID, ref)
	}
	m = fanout.Message{
		EventType: in.Field("eventType").Required().Name(), Payload: in.Field("payload").Required().RawObject(),
		Channels: in.Field("channels").Names(0, 10), ScriptParams: in.Field("transformationsParams").RawObject(),
	}
	return m, c.Err()
}
