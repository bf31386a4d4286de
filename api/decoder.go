package api

import (
	"bytes"
	"errors"
	"io"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/internal/textfile"
)

// A decoder reads JSON from a request body, member by member. Its results alias the body or its
// scratch buffer, and are valid until the next Reset.
type decoder struct {
	json    jsontext.Decoder
	rd      bytes.Buffer   // wraps src, so that jsontext parses it in place
	src     []byte         // UTF-8 without a byte order mark
	lenient bool           // half a surrogate pair is allowed
	text    []byte         // scratch buffer for unescaped strings
	objects [2]memberNames // of the objects being read, the outer one first
	depth   int
	item    int // position in a batch, from 1; 0 if the input is a whole request body
	warnings

	noScan  bool   // disables the fast path of Payload
	rest    []byte // jsontext's input after a payload was skipped
	skipped int64  // offset in src minus offset in jsontext's input
}

// subject returns the name of src for an error.
func (d *decoder) subject() string {
	if d.item > 0 {
		return "batch[" + strconv.Itoa(d.item-1) + "]"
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

// reset prepares the decoder for another request body, in any encoding that a file may
// have: clients send files as they are.
func (d *decoder) reset(src []byte) {
	d.src = textfile.UTF8(src)
	d.item, d.noScan = 0, false
	d.rewind(false)
}

// rewind restarts decoding. With lenient, half surrogate pairs and invalid UTF-8 are accepted.
func (d *decoder) rewind(lenient bool) {
	d.lenient = lenient
	d.text = d.text[:0]
	d.warnings.reset()
	for i := range d.objects {
		d.objects[i].reset()
	}
	d.depth = 0
	d.setInput(d.src)
}

// setInput restarts jsontext on input, whose end must match the end of src.
func (d *decoder) setInput(input []byte) {
	d.rd = *bytes.NewBuffer(input)
	d.skipped = int64(len(d.src) - len(input))
	// NextMember rejects duplicate names. Values that are read whole, such as body and metadata,
	// may contain them.
	d.json.Reset(&d.rd, jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(d.lenient))
}

// retry reports whether err may be due to half a surrogate pair, and then rewinds the
// decoder to allow it. JSON.stringify writes one where a text was cut inside an emoji.
// It becomes U+FFFD in strings that are unquoted. Only a request that has one is decoded
// twice: jsontext would also allow bytes that are not UTF-8, so src has to be checked first.
//
// A syntax error after a skipped payload is retried too, to report the right offset.
func (d *decoder) retry(err error) bool {
	_, syntactic := errors.AsType[*jsontext.SyntacticError](err)
	if syntactic && d.skipped > 0 {
		d.noScan = true
		d.rewind(d.lenient)
		return true
	}
	if !syntactic || d.lenient || !bytes.Contains(d.src, []byte(`\u`)) || !utf8.Valid(d.src) {
		return false
	}
	d.rewind(true)
	return true
}

// release drops the request, and the scratch if it has grown above keptBytes.
func (d *decoder) release() {
	d.reset(nil)
	if cap(d.text) > keptBytes {
		d.text = nil
	}
}

// openBody enters the request body, or an item of a batch, which must be an object.
func (d *decoder) openBody() error {
	if len(d.src) == 0 {
		return &problem{
			status:  fasthttp.StatusBadRequest,
			message: "request body is empty",
			detail:  "the body must be a JSON object",
		}
	}
	given, err := d.open(d.subject())
	if err == nil && !given {
		return invalid(d.subject(), "null", "an object")
	}
	return err
}

// closeBody returns an error if anything follows the value that was read, of the given kind.
func (d *decoder) closeBody(kind string) error {
	switch _, err := d.json.ReadToken(); {
	case errors.Is(err, io.EOF):
		return nil
	case err != nil:
		return malformed(err)
	}
	subject := d.subject()
	if d.item == 0 {
		subject = "the " + subject
	}
	return &problem{
		status:  fasthttp.StatusBadRequest,
		message: "malformed JSON",
		detail:  "unexpected data after the " + kind + " of " + subject,
	}
}

// open enters the next value, which must be an object; false means null.
func (d *decoder) open(field string) (bool, error) {
	if d.json.PeekKind() == '{' {
		_, err := d.json.ReadToken()
		d.depth++
		d.objects[d.depth-1].reset()
		return err == nil, malformedOrNil(err)
	}
	return false, d.nullOr(field, "an object")
}

// openArray enters the next value, which must be an array; false means null.
func (d *decoder) openArray(field, allowed string) (bool, error) {
	if d.json.PeekKind() == '[' {
		_, err := d.json.ReadToken()
		return err == nil, malformedOrNil(err)
	}
	return false, d.nullOr(field, allowed)
}

// nullOr reads a value, and returns an error unless it is null.
func (d *decoder) nullOr(field, allowed string) error {
	v, err := d.value()
	if err != nil || v.Kind() == 'n' {
		return err
	}
	return invalid(field, kindName(v), allowed)
}

// next returns the next member's name, or false at the end of the object.
func (d *decoder) next() (name []byte, more bool, err error) {
	if d.json.PeekKind() == '}' {
		_, err = d.json.ReadToken()
		d.depth--
		return nil, false, malformedOrNil(err)
	}
	v, err := d.value()
	if err != nil {
		return nil, false, err
	}
	name = d.unquote(v)
	if !d.objects[d.depth-1].add(name) {
		return nil, false, &problem{
			status:  fasthttp.StatusBadRequest,
			message: "malformed JSON",
			detail:  "duplicate member " + quoted(name),
		}
	}
	return name, true, nil
}

// nextElement reports whether the array has another element, and otherwise reads its end.
func (d *decoder) nextElement() (bool, error) {
	if d.json.PeekKind() != ']' {
		return true, nil
	}
	_, err := d.json.ReadToken()
	return false, malformedOrNil(err)
}

// value reads one whole value. The result aliases src.
func (d *decoder) value() (jsontext.Value, error) {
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

// payload is like Value, for a possibly large member of the outermost object. It checks the value
// with scanValue. jsontext cannot skip input, so it restarts on a stand-in for the object so far,
// followed by the rest of src.
func (d *decoder) payload() (jsontext.Value, error) {
	start := int(d.skipped + d.json.InputOffset())
	if d.noScan || len(d.src)-start < minScanBytes {
		return d.value()
	}
	start = scanColon(d.src, start)
	end := scanValue(d.src, start, 0)
	if end == notScanned || end-start < minScanBytes || len(d.src)-end > maxRestBytes {
		return d.value()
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

// skipUnknown skips the value of an unknown member and warns of it.
func (d *decoder) skipUnknown(name []byte) error {
	d.unknownField("", name)
	_, err := d.value()
	return err
}

// str reads a string; false means null.
func (d *decoder) str(field string) ([]byte, bool, error) {
	v, err := d.value()
	switch {
	case err != nil:
		return nil, false, err
	case v.Kind() == 'n':
		return nil, false, nil
	case v.Kind() != '"':
		return nil, false, invalid(field, kindName(v), "a string")
	}
	return d.unquote(v), true, nil
}

// boolean reads a boolean; given is false for null.
func (d *decoder) boolean(field string) (value, given bool, err error) {
	v, err := d.value()
	if err != nil {
		return false, false, err
	}
	switch v.Kind() {
	case 'n':
		return false, false, nil
	case 't', 'f':
		return v.Kind() == 't', true, nil
	}
	return false, false, invalid(field, kindName(v), "true or false")
}

// whole reads a whole number, saturated to int64; false means null.
func (d *decoder) whole(field string) (int64, bool, error) {
	v, err := d.value()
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
		return 0, false, invalid(field, clip(v), "a whole number")
	}
	return 0, false, invalid(field, kindName(v), "a whole number")
}

// unquote returns the text of a JSON string, which must be valid.
func (d *decoder) unquote(v jsontext.Value) []byte {
	if bytes.IndexByte(v, '\\') < 0 {
		return v[1 : len(v)-1 : len(v)-1]
	}
	start := len(d.text)
	// The scratch may move here; slices of its former memory stay valid.
	d.text, _ = jsontext.AppendUnquote(d.text, v) // v was checked when it was read
	return d.text[start:len(d.text):len(d.text)]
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
	return &problem{status: fasthttp.StatusBadRequest, message: "malformed JSON", detail: clip([]byte(detail)), cause: err}
}

// kindName returns the type of a value for an error.
func kindName(v jsontext.Value) string {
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

// clip shortens a client's text for use in an error message.
func clip(b []byte) string {
	const limit = 200
	if len(b) <= limit {
		return string(b)
	}
	return strings.ToValidUTF8(string(b[:limit]), "") + "..." // a character may have been cut
}

// quoted shortens and quotes a client's text for use in an error message.
func quoted(b []byte) string { return strconv.Quote(clip(b)) }

// isPrintable counts the characters of s and reports whether all are printable UTF-8. It rejects a
// space at either end, which an HTTP header would lose.
func isPrintable(s []byte) (chars int, ok bool) {
	if len(s) > 0 && (s[0] == ' ' || s[len(s)-1] == ' ') {
		return 0, false
	}
	for i := 0; i < len(s); chars++ {
		if c := s[i]; c < utf8.RuneSelf {
			if c < ' ' || c == 0x7f {
				return 0, false
			}
			i++
			continue
		}
		r, size := utf8.DecodeRune(s[i:])
		if r == utf8.RuneError && size == 1 || !unicode.IsPrint(r) {
			return 0, false
		}
		i += size
	}
	return chars, true
}

// warnings collects the warnings of a successful response. Their number is limited, because a
// request may have a hundred thousand unknown fields.
type warnings struct {
	list    []string
	limit   int
	dropped int
}

func (w *warnings) reset() {
	clear(w.list)
	w.list, w.dropped = w.list[:0], 0
}

func (w *warnings) warn(text string) {
	if len(w.list) == w.limit {
		w.dropped++
		return
	}
	w.list = append(w.list, text)
}

func (w *warnings) unknownField(prefix string, name []byte) {
	w.warn("unknown field " + quoted(append([]byte(prefix), name...)) + " ignored")
}

func (w *warnings) unknownParameter(name string) {
	w.warn("unknown query parameter " + quoted([]byte(name)) + " ignored")
}

// warnOfParameters returns a warning for each query parameter, for routes that take none.
func (s *Server) warnOfParameters(c *call) *warnings {
	w := &warnings{limit: s.o.Warnings}
	for name := range c.http.QueryArgs().All() {
		w.unknownParameter(string(name))
	}
	return w
}

// appendTo inserts the warnings into the JSON object at the end of b.
func (w *warnings) appendTo(b []byte) []byte {
	return append(w.appendWarnings(b[:len(b)-1]), '}')
}

// appendWarnings appends `,"warnings":[...]`, or nothing.
func (w *warnings) appendWarnings(b []byte) []byte {
	if len(w.list) == 0 {
		return b
	}
	b = append(b, `,"warnings":[`...)
	for i, text := range w.list {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendString(b, text)
	}
	if w.dropped > 0 {
		b = append(b, ',')
		b = appendString(b, "and "+strconv.Itoa(w.dropped)+" more")
	}
	return append(b, ']')
}
