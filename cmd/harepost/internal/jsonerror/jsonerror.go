// Package jsonerror explains to a user why a text is not valid JSON.
//
// An explanation has the line, the column in characters, and the parser's reason. It repeats at most a
// few characters of the text, which may hold secrets. The package keeps no state.
package jsonerror

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"
)

// A Place is a line and a column. Both count from 1.
type Place struct{ Line, Column int }

// Start is the place of a file's first character.
var Start = Place{1, 1}

// String formats the place for a message.
func (p Place) String() string { return fmt.Sprintf("line %d, column %d", p.Line, p.Column) }

// After returns the place after a text that begins at p. A line ends with LF, CRLF or CR.
func (p Place) After(text []byte) Place {
	if end := bytes.LastIndexAny(text, "\r\n"); end >= 0 {
		p.Line += bytes.Count(text, []byte("\n")) + bytes.Count(text, []byte("\r")) - bytes.Count(text, []byte("\r\n"))
		p.Column, text = 1, text[end+1:]
	}
	p.Column += utf8.RuneCount(text)
	return p
}

// Unmarshal is json.Unmarshal with explained errors.
func Unmarshal(text []byte, v any) error {
	err := json.Unmarshal(text, v)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		kind, _, _ := strings.Cut(wrong.Value, " ") // a number is followed by its digits
		return fmt.Errorf("%s: a JSON %s is not allowed here", Start.After(text[:max(wrong.Offset-1, 0)]), kind)
	}
	if err != nil {
		if explained := Check(Start, text); explained != nil {
			return explained
		}
	}
	return err
}

// Check returns an explanation unless text, which begins at start, is one JSON value.
func Check(start Place, text []byte) error {
	d := jsontext.NewDecoder(bytes.NewBuffer(text), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	err := d.SkipValue()
	if e, ok := errors.AsType[*jsontext.SyntacticError](err); ok && !errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%s: %w", start.After(text[:e.ByteOffset]), e.Err)
	}
	if err != nil {
		end := len(bytes.TrimRight(text, space))
		return fmt.Errorf("%s: it ends too early: check for a missing quote or bracket", start.After(text[:end]))
	}
	if rest := bytes.TrimLeft(text[d.InputOffset():], space); len(rest) > 0 {
		return fmt.Errorf("%s: more text follows the end of the value: remove it", start.After(text[:len(text)-len(rest)]))
	}
	return nil
}

const space = " \t\r\n"
