package rest

import (
	"maps"
	"slices"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/engine/fanout"
)

// Write responds with a JSON body, which it keeps. It returns nil, for the handler to return.
func (c *Call) Write(status int, body []byte) error {
	jsonenc.Write(c.HTTP, status, body)
	return nil
}

// NoContent responds with 204 if err is nil, and returns err.
func (c *Call) NoContent(err error) error {
	if err == nil {
		c.HTTP.SetStatusCode(fasthttp.StatusNoContent)
	}
	return err
}

// CreatedOrOK returns 201 if created is true, and 200 otherwise.
func CreatedOrOK(created bool) int {
	if created {
		return fasthttp.StatusCreated
	}
	return fasthttp.StatusOK
}

// AppendID appends an id as a JSON string.
func AppendID(b []byte, p fanout.Prefix, id fanout.ID) []byte {
	return append(p.Append(append(b, '"'), id), '"')
}

// AppendTime appends a time with up to six digits of a second, or null for the zero time.
func AppendTime(b []byte, t time.Time) []byte {
	if t.IsZero() {
		return append(b, "null"...)
	}
	return append(t.UTC().Truncate(time.Microsecond).AppendFormat(append(b, '"'), time.RFC3339Nano), '"')
}

// AppendStringsOrNull appends a list, or null if it is empty.
func AppendStringsOrNull(b []byte, list []string) []byte {
	if len(list) == 0 {
		return append(b, "null"...)
	}
	b = jsonenc.AppendString(append(b, '['), list[0])
	for _, s := range list[1:] {
		b = jsonenc.AppendString(append(b, ','), s)
	}
	return append(b, ']')
}

// AppendMap appends an object with sorted names.
func AppendMap(b []byte, m map[string]string) []byte {
	b = append(b, '{')
	for i, name := range slices.Sorted(maps.Keys(m)) {
		if i > 0 {
			b = append(b, ',')
		}
		b = jsonenc.AppendString(append(jsonenc.AppendString(b, name), ':'), m[name])
	}
	return append(b, '}')
}
