package rest

import (
	"time"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/internal/pasted"
)

// Query returns a query parameter, or "" if it is absent.
func (c *Call) Query(name string) string { return string(c.HTTP.QueryArgs().Peek(name)) }

// MalformedQuery records a 400 for a parameter that cannot be parsed. The rule starts with "must".
func (c *Call) MalformedQuery(name, rule string) {
	c.failure = BadRequest("", name+" is "+problem.Quote(c.HTTP.QueryArgs().Peek(name))+"; it "+rule)
}

// InvalidQuery records a 422 for a parameter whose value is not allowed.
func (c *Call) InvalidQuery(name, rule string) { c.addViolation(valueError, rule, "query", name) }

// QueryBool reads a boolean parameter.
func (c *Call) QueryBool(name string, absent bool) bool {
	switch string(c.HTTP.QueryArgs().Peek(name)) {
	case "":
	case "true", "True":
		return true
	case "false", "False":
		return false
	default:
		c.MalformedQuery(name, "must be true or false")
	}
	return absent
}

// QueryTime reads a time parameter. It returns the zero time if the parameter is absent.
func (c *Call) QueryTime(name string) time.Time {
	text := c.Query(name)
	if text == "" {
		return time.Time{}
	}
	t, err := pasted.Time(text, nil)
	if err != nil {
		c.MalformedQuery(name, timeRule(err))
	}
	return t
}
