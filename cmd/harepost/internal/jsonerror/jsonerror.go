// Package jsonerror explains to a user why a text is not valid JSON.
//
// An explanation has the line, the column in characters, and the usual cause. It repeats at most a
// few characters of the text, which may hold secrets. The package keeps no state.
package jsonerror

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/harepost/harepost/internal/pasted"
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
		return fmt.Errorf("%s: %s", start.After(text[:e.ByteOffset]), Cause(text, int(e.ByteOffset), e.Err))
	}
	if err != nil {
		end := len(bytes.TrimRight(text, space))
		return fmt.Errorf("%s: it ends too early: check for a missing quote or bracket%s", start.After(text[:end]), curlyEnd(text[:end]))
	}
	if rest := bytes.TrimLeft(text[d.InputOffset():], space); len(rest) > 0 {
		at := len(text) - len(rest)
		return fmt.Errorf("%s: %s follows the end of the value: remove it", start.After(text[:at]), name(rest))
	}
	return nil
}

const space = " \t\r\n"

var (
	foreignWord = regexp.MustCompile(`^-?(?:True|False|None|NaN|Infinity|undefined|nil)\b`)
	bareName    = regexp.MustCompile(`^[{,]\s*[\w$.-]+\s*:`)
	curlyQuote  = regexp.MustCompile(`[“”] *[:,}\]]`)
)

// Cause explains the error of jsontext at an offset of text.
func Cause(text []byte, offset int, err error) string {
	before, rest, reason := text[:offset], text[offset:], err.Error()
	first, _ := utf8.DecodeRune(rest)
	closes := func(b []byte) bool { return len(b) > 0 && (b[0] == '}' || b[0] == ']') }
	switch {
	case strings.HasPrefix(reason, "exceeded max depth"): // jsontext does not export it
		return "arrays and objects are nested deeper than the limit of 10000 levels"
	case first == ',' && closes(bytes.TrimLeft(rest[1:], space)), closes(rest) && bytes.HasSuffix(bytes.TrimRight(before, space), []byte(",")):
		return "a trailing comma: remove it"
	case bytes.HasPrefix(rest, []byte("```")):
		return "a code fence of Markdown: remove its lines"
	case strings.ContainsRune("'`“”„‘’", first):
		return name(rest) + `: JSON needs straight double quotes (")`
	case first == '/' || first == '#':
		return "a comment, which JSON does not have: remove it"
	case first == '\\' && strings.Contains(reason, "escape"):
		return `a backslash that begins no escape: write \\`
	case first < ' ' && strings.Contains(reason, "string"):
		return name(rest) + ` in a string: close the string, or write an escape such as \n` + curlyEnd(before)
	case pasted.IsInvisible(first) && !strings.ContainsRune(space, first):
		return name(rest) + ": remove it"
	}
	if word := foreignWord.Find(text[len(bytes.TrimRight(before, "-ni")):]); word != nil {
		return string(word) + " is not JSON: write true, false, null or a number"
	}
	if bareName.Match(text[max(bytes.LastIndexAny(before, "{,"), 0):]) {
		return "a name without double quotes: add them, or keep the shell from removing them"
	}
	return reason + curlyEnd(before)
}

func name(text []byte) string { return pasted.Name(string(text[:min(len(text), utf8.UTFMax)])) }

// curlyEnd returns a hint if the last line of text has a curly quote where a string might end.
// The parser notices that only later.
func curlyEnd(text []byte) string {
	if curlyQuote.Match(text[bytes.LastIndexAny(text, "\r\n")+1:]) {
		return "; a curly quote before it does not end a string"
	}
	return ""
}
