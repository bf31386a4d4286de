package web

import (
	"github.com/harepost/harepost/api/internal/fields"
	"github.com/harepost/harepost/api/internal/problem"
)

// Body parses the request's body by the rules of /v1. It must be a JSON object.
func (c *Call) Body() *fields.Body { return fields.ParseBody(c.HTTP.PostBody(), c.MaxWarnings) }

// OptionalBody is like Body, but treats an empty body as an empty object.
func (c *Call) OptionalBody() *fields.Body {
	if len(c.HTTP.PostBody()) == 0 {
		return fields.ParseBody([]byte("{}"), c.MaxWarnings)
	}
	return c.Body()
}

// RefuseFields returns an error if the optional body has a field. It is for a route on which a
// warning would come too late.
func (c *Call) RefuseFields(reason string) error {
	in := c.OptionalBody()
	if unread := in.Unread(); len(unread) > 0 {
		return problem.Refused("field "+problem.Quote([]byte(unread[0])), reason)
	}
	return in.Err()
}
