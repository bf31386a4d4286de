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

// KeepID ignores a body's id, with a warning, if it is neither the id nor the uid of the object that
// the request changes. id is zero for a new object.
func (c *Call) KeepID(in *fields.Object, p fanout.Prefix, id fanout.ID, uid string) error {
	if !id.IsZero() {
		c.Warn(in.Field("id").Fixed(p.Format(id), uid))
	}
	return c.Err()
}
