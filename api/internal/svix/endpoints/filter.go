package endpoints

import (
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/fields"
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
		Filter   jsonenc.Raw `json:"filter"`
		Warnings []string    `json:"warnings,omitzero"`
	}{jsonenc.Raw(text), filter.Warnings(e.Filter)})
}

// readFilter returns nil for a field that is absent or null.
func readFilter(f fields.Field) *filter.Filter {
	if !f.Given() {
		return nil
	}
	parsed, err := filter.Parse(f.Raw)
	if err != nil {
		f.Fail(err.Error())
	}
	return parsed
}

// checkSpelling refuses a filter that probably does not mean what it seems to, unless it is the stored one.
func checkSpelling(f, stored *filter.Filter, literal bool) error {
	mistake := filter.Mistake(f)
	if mistake == "" || literal || stored != nil && stored.String() == f.String() {
		return nil
	}
	return &fanout.FieldError{Field: "filter", Reason: mistake + `. If it is meant as written, set "literal"`}
}

func readLiteral(in *fields.Object) bool {
	f := in.Field("literal")
	return f.Given() && f.Bool()
}

// dotWarning is a header's value, because the response to a PUT has no body. It repeats nothing of the
// filter, whose names may not fit into a header.
const dotWarning = "a name in the filter is no path, and matches only a key with its dot: write nested fields as nested objects"

func putFilter(c *rest.Call) error {
	in := c.Body()
	field, literal := in.Field("filter"), readLiteral(in)
	if !field.Present() {
		field.Required()
	}
	parsed := readFilter(field)
	in.Accept("warnings") // of getFilter
	err := changeHandling(c, func(e *fanout.Endpoint) error {
		if err := checkSpelling(parsed, e.Filter, literal); err != nil {
			return err
		}
		e.Filter = parsed
		return nil
	})
	if err == nil && filter.Warnings(parsed) != nil {
		c.Warn(dotWarning)
	}
	return err
}

func deleteFilter(e *fanout.Endpoint) { e.Filter = nil }

type filterResultJSON struct {
	// It passes.
	Matches bool `json:"matches"`
	// The path of a field whose condition fails
	Field *string `json:"field" schema:"maxLength: 8192"`
	// Why it fails, if the values alone do not show that, as when text is compared with a number
	Reason *string `json:"reason" schema:"maxLength: 1024"`
	// Present if a name in the filter has a dot, which is no path
	Warnings []string `json:"warnings,omitzero" schema:"items: {maxLength: 1000}, maxItems: 8"`
}

func simulateFilter(c *rest.Call, e *fanout.Endpoint) error {
	in, f := c.Body(), e.Filter
	if field := in.Field("filter"); field.Present() {
		f = readFilter(field)
	}
	literal := readLiteral(in)
	in.Accept("warnings") // of getFilter
	m, err := readSample(c, in)
	if err != nil {
		return err
	}
	if err := checkSpelling(f, e.Filter, literal); err != nil {
		return err
	}
	if err := filter.Err(f); err != nil {
		return &fanout.FieldError{Field: "filter", Reason: "the stored filter " + err.Error()}
	}
	var failed, reason string
	if f != nil {
		failed, reason = filter.Why(f, c.Engine.Receivers().FilterEvent(&m))
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, filterResultJSON{failed == "", jsonenc.OrNull(failed), jsonenc.OrNull(reason), filter.Warnings(f)})
}

var errNoSample = &rest.Error{Status: fasthttp.StatusForbidden, Detail: "payloads are hidden from this key or token: give eventType and payload in place of msgId"}

// readSample reads the message of a simulation, which is a stored one or given in the request.
func readSample(c *rest.Call, in *fields.Object) (m fanout.Message, err error) {
	c.Reads = true
	if ref := rest.ReadName(in.Field("msgId")); ref != "" {
		if c.Caller.NoPayloads {
			return m, errNoSample
		}
		for _, name := range []string{"eventType", "payload", "channels", "transformationsParams"} {
			if f := in.Field(name); f.Given() {
				f.Fail("must be left out beside msgId, whose message has its own")
			}
		}
		if err := c.Err(); err != nil {
			return m, err
		}
		return c.Engine.Receivers().Sample(c.Context, c.Account, c.App.ID, ref)
	}
	m = fanout.Message{
		EventType: rest.ReadName(in.Field("eventType").Required()), Payload: in.Field("payload").Required().RawObject(),
		Channels: rest.ReadNames(in.Field("channels"), 0, 10), ScriptParams: in.Field("transformationsParams").RawObject(),
	}
	return m, c.Err()
}
