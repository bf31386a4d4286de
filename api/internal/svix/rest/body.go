package rest

import (
	"bytes"
	"encoding/json/jsontext"
	"fmt"
	"strconv"

	"github.com/harepost/harepost/api/internal/fields"
	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
)

// maxMembers bounds the memory for one parsed object or list. Payloads are not parsed this way.
const maxMembers = 4096

// MaxBodyBytes returns the limit of an account's ordinary request, and of one message in a batch. The
// budgets are sized for the larger of RequestBytes and BatchBytes.
func MaxBodyBytes(e *web.Env) int {
	const usualBytes = 2 << 20
	return max(e.RequestBytes, min(usualBytes, e.BatchBytes))
}

// Body parses the request's body, which must be a JSON object. Its errors and unknown fields go to Err.
func (c *Call) Body() *fields.Object { return c.ParseBody(c.HTTP.PostBody()) }

// ParseBody is Body for bytes that did not come over HTTP.
func (c *Call) ParseBody(raw []byte) *fields.Object {
	c.body = fields.Parse(bodyRules{c}, raw, 0)
	return c.body
}

// readMembers reads an object, and returns its members, of which it keeps one more than most. list may be nil.
func readMembers(r *jsondec.Reader, most int, list *splitList) ([]fields.Member, error) {
	members := make([]fields.Member, 0, 4)
	err := r.Members(func(name jsontext.Value) (err error) {
		m := fields.Member{Name: jsondec.Unquote(name)}
		if list != nil && string(m.Name) == list.name && r.Peek() == '[' {
			m.Value, err = r.Span(func() error { return list.read(r) })
		} else {
			m.Value, err = r.Value()
		}
		if len(members) <= most {
			members = append(members, m)
		}
		return err
	})
	return members, err
}

// OptionalBody is like Body, but treats an empty body and null as an empty object.
func (c *Call) OptionalBody() *fields.Object {
	if body := bytes.TrimSpace(c.HTTP.PostBody()); len(body) == 0 || string(body) == "null" {
		return c.ParseBody([]byte("{}"))
	}
	return c.Body()
}

// UnknownField returns the 422 for a field that a request cannot have.
func UnknownField(f fields.Field, advice string) *Error {
	return Invalid("is not a known field: "+advice, locationOf(f)...)
}

// bodyRules is the fields.Dialect of a call. It accepts repeated names.
type bodyRules struct{ call *Call }

func (b bodyRules) Members(f fields.Field) (members []fields.Member) {
	r := jsondec.NewReader(f.Raw)
	valid := r.Peek() == '{'
	if valid {
		var err error
		members, err = readMembers(&r, maxMembers, b.call.splitting)
		valid = err == nil
	}
	if valid {
		valid, _ = r.AtEnd()
	}
	switch {
	case !valid:
		b.call.failure = invalidAs("value_error.jsondecode", describeSyntax(f.Raw), locationOf(f)...)
	case len(members) > maxMembers:
		b.call.failure = Invalid("must have at most "+strconv.Itoa(maxMembers)+" fields", locationOf(f)...)
	default:
		return members
	}
	return nil
}

// describeSyntax explains why raw is not a JSON object.
func describeSyntax(raw []byte) string {
	_, err := jsontext.NewDecoder(bytes.NewBuffer(raw), jsontext.AllowDuplicateNames(true)).ReadValue()
	if jsondec.IsTooDeep(err) {
		return "is too deep: " + jsondec.TooDeep
	}
	if syntax, ok := err.(*jsontext.SyntacticError); ok && syntax.Err != nil {
		return "is not valid JSON at byte " + strconv.FormatInt(syntax.ByteOffset, 10) + ": " + syntax.Err.Error()
	}
	return "must be one JSON object"
}

func (b bodyRules) Int(f fields.Field, low, high int) int {
	n, err := strconv.Atoi(string(f.Raw))
	if err != nil || n < low || n > high {
		b.Fail(f, fmt.Sprintf("must be an integer from %d to %d", low, high))
		return 0
	}
	return n
}

func (b bodyRules) WrongType(f fields.Field, allowed string) { b.Fail(f, "must be "+allowed) }

func (b bodyRules) Fail(f fields.Field, rule string) {
	kind := valueError
	if rule == fields.RequiredRule {
		kind = "value_error.missing"
	}
	b.call.addViolation(kind, rule, locationOf(f)...)
}

// locationOf returns a field's location in a Violation.
func locationOf(f fields.Field) []string {
	location := []string{"body"}
	for _, step := range f.Path() {
		if step.IsItem {
			step.Name = "[" + step.Name + "]"
		}
		location = append(location, problem.Clip([]byte(step.Name)))
	}
	return location
}
