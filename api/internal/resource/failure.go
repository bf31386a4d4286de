package resource

import (
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/engine"
)

// ListFailures handles GET /v1/failures.
func (h *Handlers) ListFailures(c *Call) error {
	q, err := parseListQuery(c.HTTP.QueryArgs(), h.MaxWarnings)
	if err != nil {
		return err
	}
	if c.HTTP.QueryArgs().Has("limit") {
		q.UnknownParameter("limit")
	}
	q.filter.Failed = true
	if status := q.filter.Status; status != 0 && !q.filter.Wants(status) {
		return problem.Invalid("status", strconv.Quote(status.String()), "retrying, dead_letter or rejected")
	}
	page, err := h.Engine.Failures(h.Context, c.Account, q.filter, q.after)
	if err != nil {
		return err
	}
	b := append(make([]byte, 0, 128+512*len(page.Groups)), `{"data":[`...)
	for i := range page.Groups {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendFailureGroup(b, &page.Groups[i], q.filter)
	}
	b = q.AppendWarnings(appendContinuation(append(b, ']'), page.Next))
	jsonenc.Write(c.HTTP, fasthttp.StatusOK, append(b, '}', '\n'))
	return nil
}

// appendFailureGroup appends a group, with the request's filter narrowed to exactly that group.
func appendFailureGroup(b []byte, g *engine.FailureGroup, f engine.Filter) []byte {
	f.Destination, f.Cause, f.ResponseStatus = g.Destination, g.Cause, engine.NoResponse
	if g.ResponseStatus != 0 {
		f.ResponseStatus = strconv.Itoa(g.ResponseStatus)
	}
	b = jsonenc.AppendString(append(b, `{"destination":`...), g.Destination)
	b = jsonenc.AppendString(append(b, `,"cause":`...), g.Cause)
	b = jsonenc.AppendIntOrNull(append(b, `,"response_status":`...), g.ResponseStatus)
	b = strconv.AppendInt(append(b, `,"dead_letters":`...), int64(g.DeadLetters), 10)
	b = strconv.AppendInt(append(b, `,"retrying":`...), int64(g.Retrying), 10)
	b = jsonenc.AppendTime(append(b, `,"first_failed_at":`...), g.FirstFailedAt)
	b = jsonenc.AppendTime(append(b, `,"last_failed_at":`...), g.LastFailedAt)
	b = jsonenc.AppendString(append(b, `,"example":{"queue_id":`...), g.ExampleID.String())
	b = jsonenc.AppendString(append(b, `,"target":`...), g.ExampleTarget)
	b = jsonenc.AppendString(append(b, `,"error":`...), g.ExampleError)
	b = appendFilter(append(b, `},"filter":`...), &f)
	return append(b, '}')
}
