package jsondec

import (
	"bytes"
	"encoding/json/jsontext"
	"math"
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/problem"
)

// A Decoder is a Reader with the rules of /v1: a repeated name, an unknown field or a value of the wrong
// type is a 400, and null means absent. Its results alias the body or its
// scratch buffer, and are valid until the next Reset.
type Decoder struct {
	Reader
	HalfPair bool   // an unquoted string had half a surrogate pair, which became U+FFFD
	Scratch  []byte // scratch buffer for unescaped strings
	Item     int    // position in a batch, from 1; 0 if the input is a whole request body
	Warnings
}

// subject returns the name of src for an error.
func (d *Decoder) subject() string {
	if d.Item > 0 {
		return "batch[" + strconv.Itoa(d.Item-1) + "]"
	}
	return "request body"
}

// memberNames are the names seen in one object. A few are compared one by one. More are
// kept in a map, so that the time does not grow with the square of their number.
type memberNames struct {
	few   [16][]byte
	count int // of few
	many  map[string]bool
}

// add reports whether the name is new.
func (n *memberNames) add(name []byte) bool {
	for _, other := range n.few[:n.count] {
		if bytes.Equal(name, other) {
			return false
		}
	}
	if n.count < len(n.few) {
		n.few[n.count] = name
		n.count++
		return true
	}
	if n.many == nil {
		n.many = map[string]bool{}
	}
	before := len(n.many)
	n.many[string(name)] = true
	return len(n.many) > before
}

// Reset prepares the decoder for another request body.
func (d *Decoder) Reset(src []byte) {
	d.Reader = NewReader(TrimMark(src))
	d.HalfPair, d.Scratch, d.Item = false, d.Scratch[:0], 0
	d.Warnings.reset()
}

// Source returns the whole body.
func (d *Decoder) Source() []byte { return d.src }

// TrimMark removes the byte order mark of UTF-8, because clients send files as they are.
func TrimMark(body []byte) []byte { return bytes.TrimPrefix(body, []byte("\ufeff")) }

// maxScratchBytes is the largest scratch buffer that a pooled Decoder keeps.
const maxScratchBytes = 16 << 10

// Release drops the request, and the scratch if it has grown above maxScratchBytes.
func (d *Decoder) Release() {
	d.Reset(nil)
	if cap(d.Scratch) > maxScratchBytes {
		d.Scratch = nil
	}
}

// ReadBody reads the request body, or an item of a batch, which must be an object. It calls member
// to read each value.
func (d *Decoder) ReadBody(member func(name []byte) error) error {
	if len(d.src) == 0 {
		return &problem.Problem{
			Status:  fasthttp.StatusBadRequest,
			Message: "request body is empty",
			Detail:  "the body must be a JSON object",
		}
	}
	if d.Peek() != '{' {
		return d.Refuse(d.subject(), "an object")
	}
	if err := d.ReadObject("", member); err != nil {
		return err
	}
	return d.CloseBody("object")
}

// CloseBody returns an error if anything follows the value that was read, of the given kind.
func (d *Decoder) CloseBody(kind string) error {
	if atEnd, err := d.AtEnd(); atEnd || err != nil {
		return err
	}
	subject := d.subject()
	if d.Item == 0 {
		subject = "the " + subject
	}
	return &problem.Problem{
		Status:  fasthttp.StatusBadRequest,
		Message: "malformed JSON",
		Detail:  "unexpected data after the " + kind + " of " + subject,
	}
}

// AsObject returns {} for an empty array, which is how PHP writes an empty map. It returns any other
// text unchanged.
func AsObject(v []byte) []byte {
	if IsEmptyArray(v) {
		return []byte("{}")
	}
	return v
}

// IsEmptyArray reports whether v is []. A bulk operation must check its body with it: [] may be an
// empty list of ids, but reads as {}, which selects everything.
func IsEmptyArray(v []byte) bool {
	return len(v) >= 2 && v[0] == '[' && string(bytes.TrimSpace(v[1:])) == "]"
}

// ReadObject reads an object, an empty array or null. It calls member to read each value.
func (d *Decoder) ReadObject(field string, member func(name []byte) error) error {
	if d.Peek() != '{' {
		v, err := d.Value()
		if err != nil || v.Kind() == 'n' || IsEmptyArray(v) {
			return err
		}
		return problem.Invalid(field, KindName(v), "an object")
	}
	var seen memberNames
	return d.Members(func(quoted jsontext.Value) error {
		name := d.Unquote(quoted)
		if !seen.add(name) {
			return &problem.Problem{
				Status:  fasthttp.StatusBadRequest,
				Message: "malformed JSON",
				Detail:  "duplicate member " + problem.Quote(name),
			}
		}
		return member(name)
	})
}

// ReadArray reads an array or null. It calls element to read each value.
func (d *Decoder) ReadArray(field, allowed string, element func() error) error {
	switch d.Peek() {
	case '[':
		return d.Elements(element)
	case 'n':
		_, err := d.Value()
		return err
	}
	return d.Refuse(field, allowed)
}

// Refuse reads a value of the wrong type, and returns the error for it.
func (d *Decoder) Refuse(field, allowed string) error {
	v, err := d.Value()
	if err != nil {
		return err
	}
	return problem.Invalid(field, KindName(v), allowed)
}

// SkipUnknown reads the value of an unknown member, and refuses it unless it asks for nothing. prefix is
// the path of its object, such as "delivery.", and known has the paths of the whole body's fields.
func (d *Decoder) SkipUnknown(prefix string, name []byte, known []string) error {
	value, err := d.Value()
	if err != nil || AsksNothing(name, value) {
		return err
	}
	return UnknownField(prefix+string(name), known)
}

// ReadString reads a string; false means null.
func (d *Decoder) ReadString(field string) ([]byte, bool, error) {
	v, err := d.Value()
	switch {
	case err != nil:
		return nil, false, err
	case v.Kind() == 'n':
		return nil, false, nil
	case v.Kind() != '"':
		return nil, false, problem.Invalid(field, KindName(v), "a string")
	}
	return d.Unquote(v), true, nil
}

// ReadBool reads a boolean; given is false for null.
func (d *Decoder) ReadBool(field string) (value, given bool, err error) {
	v, err := d.Value()
	if err != nil {
		return false, false, err
	}
	switch v.Kind() {
	case 'n':
		return false, false, nil
	case 't', 'f':
		return v.Kind() == 't', true, nil
	}
	return false, false, problem.Invalid(field, KindName(v), "true or false")
}

// ReadInt reads a whole number, saturated to int64; false means null.
func (d *Decoder) ReadInt(field string) (int64, bool, error) {
	v, err := d.Value()
	if err != nil || v.Kind() == 'n' {
		return 0, false, err
	}
	n, err := ParseInt(field, v)
	return n, err == nil, err
}

// ParseInt parses a valid JSON value as a whole number, saturated to int64.
func ParseInt(field string, v jsontext.Value) (int64, error) {
	if v.Kind() != '0' {
		return 0, problem.Invalid(field, KindName(v), "a whole number")
	}
	n, ok := parseWhole(v)
	if !ok {
		return 0, problem.Invalid(field, problem.Clip(v), "a whole number")
	}
	return n, nil
}

// ParseRoundedUp is ParseInt for a computed duration. It rounds a fraction away from zero.
func ParseRoundedUp(field string, v jsontext.Value) (int64, error) {
	n, err := ParseInt(field, v)
	if err == nil || v.Kind() != '0' {
		return n, err
	}
	f, _ := strconv.ParseFloat(string(v), 64) // infinite beyond its range
	return int64(math.Copysign(min(math.Ceil(math.Abs(f)), 1<<62), f)), nil
}

// Unquote returns the text of a JSON string, which must be valid.
func (d *Decoder) Unquote(v jsontext.Value) []byte {
	if bytes.IndexByte(v, '\\') < 0 {
		return v[1 : len(v)-1 : len(v)-1]
	}
	start := len(d.Scratch)
	// The scratch may move here; slices of its former memory stay valid.
	var err error
	if d.Scratch, err = jsontext.AppendUnquote(d.Scratch, v); err != nil {
		d.HalfPair = true // v was checked for everything but half a surrogate pair
	}
	return d.Scratch[start:len(d.Scratch):len(d.Scratch)]
}

// KindName returns the type of a value for an error.
func KindName(v jsontext.Value) string {
	switch v.Kind() {
	case 'n':
		return "null"
	case 't', 'f':
		return "a boolean"
	case '"':
		return "a string"
	case '0':
		return "a number"
	case '[':
		return "an array"
	}
	return "an object"
}
