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
	json    jsontext.Decoder
	rd      bytes.Buffer   // wraps src, so that jsontext parses it in place
	src     []byte         // UTF-8 without a byte order mark
	Lenient bool           // half a surrogate pair is allowed
	Scratch []byte         // scratch buffer for unescaped strings
	objects [2]memberNames // names seen in the objects being read, outer object first
	depth   int
	Item    int // position in a batch, from 1; 0 if the input is a whole request body
	Warnings

	noScan  bool   // disables the fast path of Payload
	rest    []byte // jsontext's input after a payload was skipped
	skipped int64  // offset in src minus offset in jsontext's input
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
func (d *Decoder) Reset(src []byte) {
	d.src = textfile.UTF8(src)
	d.Item, d.noScan = 0, false
	d.Rewind(false)
}

// Rewind restarts decoding. With lenient, half surrogate pairs and invalid UTF-8 are accepted.
func (d *Decoder) Rewind(lenient bool) {
	d.Lenient = lenient
	d.Scratch = d.Scratch[:0]
	d.Warnings.reset()
	for i := range d.objects {
		d.objects[i].reset()
	}
	d.depth = 0
	d.setInput(d.src)
}

// setInput restarts jsontext on input, whose end must match the end of src.
func (d *Decoder) setInput(input []byte) {
	d.rd = *bytes.NewBuffer(input)
	d.skipped = int64(len(d.src) - len(input))
	// NextMember rejects duplicate names. Values that are read whole, such as body and metadata,
	// may contain them.
	d.json.Reset(&d.rd, jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(d.Lenient))
}

// Retry reports whether err may be due to half a surrogate pair, and then rewinds the
// decoder to allow it. JSON.stringify writes one where a text was cut inside an emoji.
// It becomes U+FFFD in strings that are unquoted. Only a request that has one is decoded
// twice: jsontext would also allow bytes that are not UTF-8, so src has to be checked first.
//
// A syntax error after a skipped payload is retried too, to report the right offset.
func (d *Decoder) Retry(err error) bool {
	_, syntactic := errors.AsType[*jsontext.SyntacticError](err)
	if syntactic && d.skipped > 0 {
		d.noScan = true
		d.Rewind(d.Lenient)
		return true
	}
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
	switch _, err := d.json.ReadToken(); {
	case errors.Is(err, io.EOF):
		return nil
	case err != nil:
		return malformed(err)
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
	if d.json.PeekKind() == '{' {
		_, err := d.json.ReadToken()
		d.depth++
		d.objects[d.depth-1].reset()
		return err == nil, malformedOrNil(err)
	}
	return false, d.nullOr(field, "an object")
}

// OpenArray enters the next value, which must be an array; false means null.
func (d *Decoder) OpenArray(field, allowed string) (bool, error) {
	if d.json.PeekKind() == '[' {
		_, err := d.json.ReadToken()
		return err == nil, malformedOrNil(err)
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
	if d.json.PeekKind() == '}' {
		_, err = d.json.ReadToken()
		d.depth--
		return nil, false, malformedOrNil(err)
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
	if d.json.PeekKind() != ']' {
		return true, nil
	}
	_, err := d.json.ReadToken()
	return false, malformedOrNil(err)
}

// Value reads one whole value. The result aliases src.
func (d *Decoder) Value() (jsontext.Value, error) {
	v, err := d.json.ReadValue()
	if err != nil {
		return nil, malformed(err)
	}
	// v is valid only until the next read, so return the same bytes from src.
	end := d.skipped + d.json.InputOffset()
	return d.src[end-int64(len(v)) : end : end], nil
}

const (
	minScanBytes = 512     // a shorter payload does not pay for restarting jsontext
	maxRestBytes = 8 << 10 // bounds the copy of the members after a payload
)

// Payload is like Value, for a possibly large member of the outermost object. It checks the value
// with scanValue. jsontext cannot skip input, so it restarts on a stand-in for the object so far,
// followed by the rest of src.
func (d *Decoder) Payload() (jsontext.Value, error) {
	start := int(d.skipped + d.json.InputOffset())
	if d.noScan || len(d.src)-start < minScanBytes {
		return d.Value()
	}
	start = scanColon(d.src, start)
	end := scanValue(d.src, start, 0)
	if end == notScanned || end-start < minScanBytes || len(d.src)-end > maxRestBytes {
		return d.Value()
	}
	const standIn, standInTokens = `{"":""`, 3
	d.rest = append(append(d.rest[:0], standIn...), d.src[end:]...)
	d.setInput(d.rest)
	for range standInTokens {
		if _, err := d.json.ReadToken(); err != nil {
			return nil, malformed(err)
		}
	}
	return d.src[start:end:end], nil
}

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
	d.Scratch, _ = jsontext.AppendUnquote(d.Scratch, v) // v was checked when it was read
	return d.Scratch[start:len(d.Scratch):len(d.Scratch)]
}

func malformedOrNil(err error) error {
	if err == nil {
		return nil
	}
	return malformed(err)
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
