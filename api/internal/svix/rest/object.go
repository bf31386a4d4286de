package rest

import (
	"bytes"
	"iter"
	"slices"
	"strconv"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/harepost/harepost/api/internal/jsondec"
)

// maxMembers bounds the memory for one parsed object or list. Payloads are not parsed this way.
const maxMembers = 4096

// An Object is a JSON object of a request. It aliases the request's bytes.
type Object struct {
	call     *Call
	location []string
	members  []member
}

type member struct{ name, value []byte }

var bodyLocation = []string{"body"}

// Body parses the request's body, which must be a JSON object.
func (c *Call) Body() *Object { return c.ParseBody(c.HTTP.PostBody()) }

// ParseBody is Body for bytes that did not come over HTTP.
func (c *Call) ParseBody(raw []byte) *Object { return c.parseObject(raw, bodyLocation) }

// OptionalBody is like Body, but treats an empty body and null as an empty object.
func (c *Call) OptionalBody() *Object {
	if body := bytes.TrimSpace(c.HTTP.PostBody()); len(body) == 0 || string(body) == "null" {
		return &Object{call: c, location: bodyLocation}
	}
	return c.Body()
}

func (c *Call) parseObject(raw []byte, location []string) *Object {
	o := &Object{call: c, location: location, members: make([]member, 0, 4)}
	r := jsondec.NewReader(raw)
	valid := r.Peek() == '{' && r.Members(func(name jsontext.Value) error {
		value, err := r.Value()
		if len(o.members) <= maxMembers {
			o.members = append(o.members, member{jsondec.Unquote(name), value})
		}
		return err
	}) == nil
	if valid {
		valid, _ = r.AtEnd()
	}
	switch {
	case !valid:
		o.members, c.failure = nil, invalidAs("value_error.jsondecode", describeSyntax(raw), location...)
	case len(o.members) > maxMembers:
		o.members, c.failure = nil, Invalid("must have at most "+strconv.Itoa(maxMembers)+" fields", location...)
	}
	return o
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

// Field returns a field, which may be absent. If it has several names, the first one with a value
// other than null counts. Of a repeated name, the last value counts.
func (o *Object) Field(names ...string) Field {
	f := Field{parent: o, name: names[0]}
	for _, name := range names {
		for _, m := range slices.Backward(o.members) {
			if string(m.name) == name {
				f.name, f.Raw = name, m.value
				break
			}
		}
		if f.Given() {
			break
		}
	}
	return f
}

// Has reports whether any of the names is present, even as null. A patch changes only such fields.
func (o *Object) Has(names ...string) bool { return o.Field(names...).Present() }

// All returns the names and fields in the order of the request.
func (o *Object) All() iter.Seq2[string, Field] {
	return func(yield func(string, Field) bool) {
		for _, m := range o.members {
			if name := string(m.name); !yield(name, Field{Raw: m.value, parent: o, name: name}) {
				return
			}
		}
	}
}

// Patch sets *field to value if the object has any of the names.
func Patch[T any](o *Object, field *T, value T, names ...string) {
	if o.Has(names...) {
		*field = value
	}
}
