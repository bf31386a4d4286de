package jsondec

import (
	"bytes"
	"errors"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"
)

// ErrSyntax is returned by Members for text that is not exactly one JSON object.
var ErrSyntax = errors.New("not a JSON object")

// Members calls visit with the name and the unchanged bytes of each member of a JSON object. Both
// may alias b. It may call visit before it finds an error.
func Members(b []byte, visit func(name, value []byte)) error {
	i := skipSpace(b, 0)
	if byteAt(b, i) != '{' {
		return ErrSyntax
	}
	i = skipSpace(b, i+1)
	for more := byteAt(b, i) != '}'; more; {
		if byteAt(b, i) != '"' {
			return ErrSyntax
		}
		nameEnd := valueEnd(b, i)
		colon := skipSpace(b, nameEnd)
		if byteAt(b, colon) != ':' {
			return ErrSyntax
		}
		start := skipSpace(b, colon+1)
		end := valueEnd(b, start)
		if end == notScanned {
			return ErrSyntax
		}
		visit(Unquote(b[i:nameEnd]), b[start:end:end])
		i = skipSpace(b, end)
		if more = byteAt(b, i) == ','; more {
			i = skipSpace(b, i+1)
		}
	}
	if byteAt(b, i) != '}' || skipSpace(b, i+1) != len(b) {
		return ErrSyntax
	}
	return nil
}

// valueEnd returns the offset after the value that starts at i, or notScanned if it is invalid.
func valueEnd(b []byte, i int) int {
	if end := scanValue(b, i, 0); end != notScanned {
		return end
	}
	value, err := Tokens(b[i:]).ReadValue()
	if err != nil || !utf8.Valid(value) {
		return notScanned
	}
	return i + len(value)
}

// Tokens returns a decoder for a value from Members, which may have repeated names and escaped lone
// surrogates.
func Tokens(value []byte) *jsontext.Decoder {
	return jsontext.NewDecoder(bytes.NewBuffer(value), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
}

// Unquote returns the text of a valid JSON string. The result may alias quoted.
func Unquote(quoted []byte) []byte {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1]
	}
	text, _ := jsontext.AppendUnquote(nil, quoted) // a lone surrogate becomes U+FFFD
	return text
}
