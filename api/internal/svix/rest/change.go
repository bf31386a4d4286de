package rest

import (
	"github.com/harepost/harepost/api/internal/fields"
	"github.com/harepost/harepost/engine/fanout"
)

// Warn adds a warning to a successful response, unless it is empty. It is a header, because Svix's
// responses have no field for it, and some have no body.
func (c *Call) Warn(text string) {
	const header = "X-Harepost-Warning"
	if text == "" {
		return
	}
	if earlier := c.HTTP.Response.Header.Peek(header); len(earlier) > 0 && string(earlier) != text {
		text = string(earlier) + "; " + text
	}
	c.HTTP.Response.Header.Set(header, text)
}

// KeepID refuses a body that gives another id to the object that the path's parameter names. id is zero
// for a new object. A PUT under a uid may carry any id: it may have created the object from another server's.
func (c *Call) KeepID(in *fields.Object, parameter string, p fanout.Prefix, id fanout.ID) error {
	if !id.IsZero() && (c.HTTP.IsPatch() || c.PathValue(parameter) == p.Format(id)) {
		in.Field("id").Fixed(p.Format(id))
	}
	return c.Err()
}
