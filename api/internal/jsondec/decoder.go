package jsondec

import (
	"bytes"
	"errors"
	"io"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/internal/textfile"
)

// A Decoder reads JSON from a request body, member by member. Its results alias the body or its
// scratch buffer, and are valid until the next Reset.
type Decoder struct {
	tokens  tokenReader // &quick or &full
	quick   quickReader
	full    fullReader
	src     []byte         // UTF-8 without a byte order mark
	Lenient bool           // the text may have half a surrogate pair
	Scratch []byte         // scratch buffer for unescaped strings
	objects [2]memberNames // names seen in the objects being read, outer object first
	depth   int
	Item    int // position in a batch, from 1; 0 if the input is a whole request body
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
	few  [][]byte
	many map[string]struct{}
}

const fewNames = 16

func (n *memberNames) reset() {
	clear(n.few)
	n.few, n.many = n.few[:0], nil
}

// add reports whether the name is new.
func (n *memberNames) add(name []byte) bool {
	if n.many != nil {
		before := len(n.many)
		n.many[string(name)] = struct{}{}
		return len(n.many) > before
	}
	for _, other := range n.few {
		if bytes.Equal(name, other) {
			return false
		}
	}
	if n.few = append(n.few, name); len(n.few) > fewNames {
		n.many = make(map[string]struct{}, 2*len(n.few))
		for _, name := range n.few {
			n.many[string(name)] = struct{}{}
		}
	}
	return true
}

// Reset prepares the decoder for another request body, in any encoding that a file may
// have: clients send files as they are.
//
// Decoding begins on a fast path that handles only valid JSON. The caller must therefore pass an
// error to Retry, or call Rewind first.
func (d *Decoder) Reset(src []byte) {
	if d.tokens == &d.full {
		d.full.reset(nil, false) // drops the previous body
	}
	d.src, d.Item = textfile.UTF8(src), 0
	d.quick.reset(d.src)
	d.restart(&d.quick, false)
}

// Rewind restarts decoding without the fast path. With lenient, half surrogate pairs and invalid
// UTF-8 are accepted.
func (d *Decoder) Rewind(lenient bool) {
	d.full.reset(d.src, lenient)
	d.restart(&d.full, lenient)
}

func (d *Decoder) restart(tokens tokenReader, lenient bool) {
	d.tokens, d.Lenient = tokens, lenient
	d.Scratch = d.Scratch[:0]
	d.Warnings.reset()
	for i := range d.objects {
		d.objects[i].reset()
	}
	d.depth = 0
}

// Retry reports whether the text must be decoded again after err, and then rewinds the decoder.
//
// That is the case if the fast path gave up, or if err may be due to half a surrogate pair.
// JSON.stringify writes one where a text was cut inside an emoji. It becomes U+FFFD in strings that
// are unquoted. jsontext would then also allow bytes that are not UTF-8, so src is checked first.
func (d *Decoder) Retry(err error) bool {
	if errors.Is(err, errNotScanned) {
		d.Rewind(false)
		return true
	}
	_, syntactic := errors.AsType[*jsontext.SyntacticError](err)
	if !syntactic || d.Lenient || !bytes.Contains(d.src, []byte(`\u`)) || !utf8.Valid(d.src) {
		return false
	}
	d.Rewind(true)
	return true
}

// maxScratchBytes is the largest scratch buffer that a pooled Decoder keeps.
const maxScratchBytes = 16 << 10

// Release drops the request, and the scratch if it has grown above maxScratchBytes.
func (d *Decoder) Release() {
	d.Reset(nil)
	if cap(d.Scratch) > maxScratchBytes {
		d.Scratch = nil
	}
}

// OpenBody enters the request body, or an item of a batch, which must be an object.
func (d *Decoder) OpenBody() error {
	if len(d.src) == 0 {
		return &problem.Problem{
			Status:  fasthttp.StatusBadRequest,
			Message: "request body is empty",
			Detail:  "the body must be a JSON object",
		}
	}
	given, err := d.OpenObject(d.subject())
	if err == nil && !given {
		return problem.Invalid(d.subject(), "null", "an object")
	}
	return err
}

// CloseBody returns an error if anything follows the value that was read, of the given kind.
func (d *Decoder) CloseBody(kind string) error {
	if atEnd, err := d.tokens.atEnd(); atEnd || err != nil {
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

// OpenObject enters the next value, which must be an object; false means null.
func (d *Decoder) OpenObject(field string) (bool, error) {
	if d.tokens.peek() == '{' {
		err := d.tokens.enter()
		d.depth++
		d.objects[d.depth-1].reset()
		return err == nil, err
	}
	return false, d.nullOr(field, "an object")
}

// OpenArray enters the next value, which must be an array; false means null.
func (d *Decoder) OpenArray(field, allowed string) (bool, error) {
	if d.tokens.peek() == '[' {
		err := d.tokens.enter()
		return err == nil, err
	}
	return false, d.nullOr(field, allowed)
}

// nullOr reads a value, and returns an error unless it is null.
func (d *Decoder) nullOr(field, allowed string) error {
	v, err := d.Value()
	if err != nil || v.Kind() == 'n' {
		return err
	}
	return problem.Invalid(field, KindName(v), allowed)
}

// NextMember returns the next member's name, or false at the end of the object.
func (d *Decoder) NextMember() (name []byte, more bool, err error) {
	if d.tokens.peek() == '}' {
		d.depth--
		return nil, false, d.tokens.leave()
	}
	v, err := d.Value()
	if err != nil {
		return nil, false, err
	}
	name = d.Unquote(v)
	if !d.objects[d.depth-1].add(name) {
		return nil, false, &problem.Problem{
			Status:  fasthttp.StatusBadRequest,
			Message: "malformed JSON",
			Detail:  "duplicate member " + problem.Quote(name),
		}
	}
	return name, true, nil
}

// NextElement reports whether the array has another element, and otherwise reads its end.
func (d *Decoder) NextElement() (bool, error) {
	if d.tokens.peek() != ']' {
		return true, nil
	}
	return false, d.tokens.leave()
}

// Value reads one whole value. The result aliases src.
func (d *Decoder) Value() (jsontext.Value, error) { return d.tokens.value() }

// SkipUnknown skips the value of an unknown member and warns of it.
func (d *Decoder) SkipUnknown(name []byte) error {
	d.UnknownField("", name)
	_, err := d.Value()
	return err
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
	if err != nil {
		return 0, false, err
	}
	switch v.Kind() {
	case 'n':
		return 0, false, nil
	case '0':
		if n, ok := parseWhole(v); ok {
			return n, true, nil
		}
		return 0, false, problem.Invalid(field, problem.Clip(v), "a whole number")
	}
	return 0, false, problem.Invalid(field, KindName(v), "a whole number")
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
		d.Lenient = true // v was checked for everything but half a surrogate pair
	}
	return d.Scratch[start:len(d.Scratch):len(d.Scratch)]
}

// malformed is the error for text that is not JSON. Its detail is jsontext's, which has
// the reason and the offset.
func malformed(err error) error {
	detail := strings.TrimPrefix(err.Error(), "jsontext: ")
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		detail = "the JSON ends too early; check for a missing quote or bracket"
	case strings.HasPrefix(detail, "exceeded max depth"): // jsontext exports neither the error nor the limit
		detail = "arrays and objects are nested deeper than 10000 levels, the limit for the depth of a request"
	}
	return &problem.Problem{
		Status:  fasthttp.StatusBadRequest,
		Message: "malformed JSON",
		Detail:  problem.Clip([]byte(detail)), Cause: err,
	}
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
