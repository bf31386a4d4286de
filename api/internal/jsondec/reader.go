package jsondec

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/internal/textfile"
)

// A Reader reads one JSON text in order, and checks its syntax as it goes. It accepts repeated
// names, and half a surrogate pair, which JSON.stringify writes where a text was cut inside an
// emoji. Its results alias the text. It must not be used after an error.
type Reader struct {
	src       []byte
	read      int  // offset after the last token that was read
	next      int  // offset of the next name or value, or notScanned if its separator is missing
	depth     int  // objects and arrays that are being read
	checkUTF8 bool // src has invalid UTF-8, which is an error in the value that contains it
}

// NewReader returns a reader of src.
func NewReader(src []byte) Reader {
	return Reader{src: src, next: skipSpace(src, 0), checkUTF8: !utf8.Valid(src)}
}

// AllowInvalidUTF8 is for a caller that reads each value again with another Reader.
func (r *Reader) AllowInvalidUTF8() { r.checkUTF8 = false }

// Peek returns the first byte of the next value, or 0 if there is none.
func (r *Reader) Peek() byte { return byteAt(r.src, r.next) }

// Value reads one whole value.
func (r *Reader) Value() (jsontext.Value, error) {
	return r.readUntil(scanValue(r.src, r.next, r.depth))
}

func (r *Reader) readUntil(end int) (jsontext.Value, error) {
	if end == notScanned || r.checkUTF8 && !utf8.Valid(r.src[r.next:end]) {
		return nil, r.syntaxError()
	}
	r.read = end
	return r.src[r.next:end:end], nil
}

// Members reads the object that Peek has shown. It calls visit with the quoted name of each member,
// and visit must read the value.
func (r *Reader) Members(visit func(name jsontext.Value) error) error {
	for more := r.enter('}'); more; more = r.advance('}') {
		name, err := r.readUntil(scanString(r.src, r.next))
		if err != nil {
			return err
		}
		r.next = scanColon(r.src, r.read)
		if err := visit(name); err != nil {
			return err
		}
	}
	return nil
}

// Elements reads the array that Peek has shown. It calls visit to read each element.
func (r *Reader) Elements(visit func() error) error {
	for more := r.enter(']'); more; more = r.advance(']') {
		if err := visit(); err != nil {
			return err
		}
	}
	return nil
}

// Span calls read, which must read one object or array, and returns the text of that value.
func (r *Reader) Span(read func() error) (jsontext.Value, error) {
	start := r.next
	if err := read(); err != nil {
		return nil, err
	}
	return r.src[start:r.read:r.read], nil
}

// enter reads an opening bracket or brace, and reports whether anything precedes its closer.
func (r *Reader) enter(closer byte) bool {
	r.depth++
	r.read = r.next + 1
	r.next = skipSpace(r.src, r.read)
	return r.Peek() != closer || r.advance(closer)
}

// advance moves past a comma. If closer follows instead, it reads that and returns false.
func (r *Reader) advance(closer byte) bool {
	switch i := skipSpace(r.src, r.read); byteAt(r.src, i) {
	case closer:
		r.depth--
		r.read = i + 1
		return false
	case ',':
		r.next = skipSpace(r.src, i+1)
	default:
		r.next = notScanned
	}
	return true
}

// AtEnd reports whether only white space follows the outermost value. It returns an error if the
// rest does not even start like JSON.
func (r *Reader) AtEnd() (bool, error) {
	if skipSpace(r.src, r.read) == len(r.src) {
		return true, nil
	}
	d, err := r.replay()
	if err == nil {
		_, err = d.ReadToken()
	}
	if err != nil {
		return false, malformed(err)
	}
	return false, nil
}

// syntaxError returns jsontext's error for the next value, which the scanner has refused.
func (r *Reader) syntaxError() error {
	if textfile.IsUTF16(r.src) {
		return ErrUTF16
	}
	d, err := r.replay()
	if err == nil {
		_, err = d.ReadValue()
	}
	if err == nil {
		panic("jsondec: the scanner refused valid JSON")
	}
	return malformed(err)
}

// replay returns a decoder that has read as much as r.
func (r *Reader) replay() (d *jsontext.Decoder, err error) {
	// jsontext has one option for both half surrogate pairs and invalid UTF-8.
	d = jsontext.NewDecoder(bytes.NewBuffer(r.src), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(!r.checkUTF8))
	for err == nil && d.InputOffset() < int64(r.read) {
		_, err = d.ReadToken()
	}
	return d, err
}

// malformed is the error for text that is not JSON. Its detail is jsontext's, which has
// the reason and the offset.
func malformed(err error) error {
	detail := strings.TrimPrefix(err.Error(), "jsontext: ")
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		detail = "the JSON ends too early; check for a missing quote or bracket"
	case IsTooDeep(err):
		detail = TooDeep
	}
	return &problem.Problem{
		Status:  fasthttp.StatusBadRequest,
		Message: "malformed JSON",
		Detail:  problem.Clip([]byte(detail)), Cause: err,
	}
}

// ErrUTF16 is the error for a request in UTF-16.
var ErrUTF16 = &problem.Problem{Status: fasthttp.StatusBadRequest, Message: "malformed JSON", Detail: "the body is in UTF-16; send it in UTF-8"}

// TooDeep explains an error for which IsTooDeep is true.
const TooDeep = "arrays and objects are nested deeper than 10000 levels, the limit for the depth of a request; flatten the payload, or send it as a string"

// IsTooDeep reports whether jsontext has refused a text for its depth. It exports no such error.
func IsTooDeep(err error) bool {
	syntax, ok := errors.AsType[*jsontext.SyntacticError](err)
	return ok && syntax.Err != nil && syntax.Err.Error() == "exceeded max depth"
}

// Unquote returns the text of a valid JSON string. The result may alias quoted.
func Unquote(quoted []byte) []byte {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1]
	}
	text, _ := jsontext.AppendUnquote(nil, quoted) // half a surrogate pair becomes U+FFFD
	return text
}
