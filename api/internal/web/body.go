package web

import (
	"bytes"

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

// HasBlankBody reports whether the body is what a client sends in place of none.
func (c *Call) HasBlankBody() bool {
	body := bytes.TrimSpace(c.HTTP.PostBody())
	return len(body) == 0 || string(body) == "null" || string(body) == `""`
}

// CheckNoBody returns an error if the body asks for something. It is for a route that reads none.
func (c *Call) CheckNoBody() error {
	if c.HasBlankBody() {
		return nil
	}
	_, err := c.Body().Finish()
	return err
}

// RefuseFields returns an error if the optional body has a field.
func (c *Call) RefuseFields(reason string) error {
	in := c.OptionalBody()
	for name := range in.All() {
		return problem.Refused("field "+problem.Quote([]byte(name)), reason)
	}
	return in.Err()
}
