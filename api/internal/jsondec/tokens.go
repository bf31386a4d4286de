package jsondec

import (
	"bytes"
	"errors"
	"io"

	"github.com/go-json-experiment/json/jsontext"
)

// A tokenReader reads the tokens and values of one JSON text in order.
type tokenReader interface {
	// peek returns the first byte of the next token if that is a bracket or a brace.
	peek() byte
	// enter reads the opening bracket or brace that peek returned.
	enter() error
	// leave reads the closing bracket or brace that peek returned.
	leave() error
	// value reads a member's name or a whole value. The result aliases the text.
	value() (jsontext.Value, error)
	// atEnd reports whether only white space remains.
	atEnd() (bool, error)
}

// A fullReader is a tokenReader that explains syntax errors.
type fullReader struct {
	json jsontext.Decoder
	rd   bytes.Buffer // wraps src, so that jsontext parses it in place
	src  []byte
}

// reset starts on src. With lenient, half surrogate pairs and invalid UTF-8 are accepted.
func (r *fullReader) reset(src []byte, lenient bool) {
	r.src, r.rd = src, *bytes.NewBuffer(src)
	// NextMember rejects duplicate names. Values that are read whole, such as body and metadata,
	// may contain them.
	r.json.Reset(&r.rd, jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(lenient))
}

func (r *fullReader) peek() byte   { return byte(r.json.PeekKind()) }
func (r *fullReader) enter() error { return r.skipToken() }
func (r *fullReader) leave() error { return r.skipToken() }

func (r *fullReader) skipToken() error {
	if _, err := r.json.ReadToken(); err != nil {
		return malformed(err)
	}
	return nil
}

func (r *fullReader) value() (jsontext.Value, error) {
	v, err := r.json.ReadValue()
	if err != nil {
		return nil, malformed(err)
	}
	// v is valid only until the next read, so return the same bytes from src.
	end := r.json.InputOffset()
	return r.src[end-int64(len(v)) : end : end], nil
}

func (r *fullReader) atEnd() (bool, error) {
	switch _, err := r.json.ReadToken(); {
	case errors.Is(err, io.EOF):
		return true, nil
	case err != nil:
		return false, malformed(err)
	}
	return false, nil
}

// A quickReader is a tokenReader for valid text, built on the scan functions. It gives up on
// anything else, so that every syntax error is reported by a fullReader.
//
// Each read also checks and skips the separator after its token.
type quickReader struct {
	src     []byte
	at      int    // offset of the next token, or notScanned after giving up
	depth   int    // containers that were entered and not left; callers enter only a few
	objects uint64 // bit n is set if the container n levels up is an object
	atName  bool   // the next token is a member's name or the end of an object
}

// errNotScanned is the only error of a quickReader; see Decoder.Retry.
var errNotScanned = errors.New("jsondec: the text must be decoded again")

func (r *quickReader) reset(src []byte) { *r = quickReader{src: src, at: skipSpace(src, 0)} }

func (r *quickReader) peek() byte { return byteAt(r.src, r.at) }

func (r *quickReader) enter() error {
	r.depth++
	r.objects <<= 1
	if r.atName = r.peek() == '{'; r.atName {
		r.objects |= 1
	}
	return r.moveTo(skipSpace(r.src, r.at+1))
}

func (r *quickReader) leave() error {
	r.depth--
	r.objects >>= 1
	return r.afterValue(r.at + 1)
}

func (r *quickReader) value() (jsontext.Value, error) {
	start, end, err := r.at, 0, error(nil)
	if r.atName {
		r.atName, end = false, scanString(r.src, start)
		err = r.moveTo(scanColon(r.src, end))
	} else {
		end = scanValue(r.src, start, 0)
		err = r.afterValue(end)
	}
	if err != nil {
		return nil, err
	}
	return r.src[start:end:end], nil
}

// afterValue moves from the end of a value to the next token.
func (r *quickReader) afterValue(end int) error {
	closer := byte(']')
	if r.atName = r.objects&1 != 0; r.atName {
		closer = '}'
	}
	i := skipSpace(r.src, end)
	switch c := byteAt(r.src, i); {
	case r.depth == 0 && i == len(r.src), r.depth > 0 && c == closer:
		return r.moveTo(i)
	case r.depth > 0 && c == ',':
		if i = skipSpace(r.src, i+1); byteAt(r.src, i) != closer {
			return r.moveTo(i)
		}
	}
	return r.moveTo(notScanned)
}

func (r *quickReader) moveTo(i int) error {
	if r.at = i; i == notScanned {
		return errNotScanned
	}
	return nil
}

func (r *quickReader) atEnd() (bool, error) { return r.at == len(r.src), nil }
