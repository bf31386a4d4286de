package history

import (
	"bytes"
	"encoding/hex"
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// A textFinder finds one text in payloads, whatever its ASCII case, JSON escapes and white space between JSON's tokens.
type textFinder struct {
	text   []byte   // in lower case
	tokens [][]byte // see appendTokens; the text may begin inside a string or outside

	buf, marked []byte
}

func newTextFinder(text string) textFinder {
	f := textFinder{text: toLower([]byte(text))}
	for _, inString := range [...]bool{false, true} {
		if tokens := appendTokens(nil, f.text, inString); !bytes.Equal(tokens, f.text) {
			f.tokens = append(f.tokens, tokens)
		}
	}
	return f
}

// isIn reports whether a payload has the text. The payload need not be JSON.
func (f *textFinder) isIn(payload []byte) bool {
	if f.hasAny(payload, f.text) {
		return true
	}
	if start := bytes.TrimLeft(payload, jsonSpace); len(f.tokens) == 0 || len(start) == 0 || start[0] != '{' && start[0] != '[' {
		return false
	}
	f.marked = appendTokens(f.marked[:0], payload, false)
	return f.hasAny(f.marked, f.tokens...)
}

// hasAny reports whether a payload has one of the texts, as it is written or with its escapes resolved.
func (f *textFinder) hasAny(payload []byte, texts ...[]byte) bool {
	isInBuf := func(text []byte) bool { return bytes.Contains(f.buf, text) }
	f.buf = toLower(append(f.buf[:0], payload...))
	if slices.ContainsFunc(texts, isInBuf) {
		return true
	}
	if bytes.IndexByte(payload, '\\') < 0 {
		return false
	}
	f.buf = toLower(appendUnescaped(f.buf[:0], payload))
	return slices.ContainsFunc(texts, isInBuf)
}

const jsonSpace, jsonPunctuation = " \t\r\n", "{}[]:,"

// appendTokens appends a piece of JSON without the white space around its punctuation and its strings. It
// replaces the punctuation with control characters, so that the result cannot match the inside of a string.
func appendTokens(dst, text []byte, inString bool) []byte {
	start, afterToken := len(dst), false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case inString && c == '\\' && i+1 < len(text):
			dst, i = append(dst, c, text[i+1]), i+1
		case inString:
			dst, inString = append(dst, c), c != '"'
			afterToken = true
		case c == '"' || strings.IndexByte(jsonPunctuation, c) >= 0:
			if inString, afterToken = c == '"', true; !inString {
				c = byte(1 + strings.IndexByte(jsonPunctuation, c))
			}
			dst = append(dst[:start+len(bytes.TrimRight(dst[start:], jsonSpace))], c)
		case !afterToken || strings.IndexByte(jsonSpace, c) < 0:
			dst, afterToken = append(dst, c), false
		}
	}
	return dst
}

// toLower changes the ASCII letters of b in place.
func toLower(b []byte) []byte {
	for i, c := range b {
		if c-'A' <= 'Z'-'A' {
			b[i] = c + 'a' - 'A'
		}
	}
	return b
}

// appendUnescaped appends text with the escapes of JSON resolved. It keeps any other backslash.
func appendUnescaped(dst, text []byte) []byte {
	for {
		i := bytes.IndexByte(text, '\\')
		if i < 0 || i == len(text)-1 {
			return append(dst, text...)
		}
		dst, text = append(dst, text[:i]...), text[i:]
		if k := strings.IndexByte(`"\/bfnrt`, text[1]); k >= 0 {
			dst, text = append(dst, "\"\\/\b\f\n\r\t"[k]), text[2:]
		} else if r, rest, ok := cutCodeUnit(text); ok {
			if low, after, _ := cutCodeUnit(rest); utf16.DecodeRune(r, low) != utf8.RuneError {
				r, rest = utf16.DecodeRune(r, low), after
			}
			dst, text = utf8.AppendRune(dst, r), rest
		} else {
			dst, text = append(dst, '\\'), text[1:]
		}
	}
}

// cutCodeUnit decodes an escape with four hexadecimal digits at the start of text.
func cutCodeUnit(text []byte) (r rune, rest []byte, ok bool) {
	var unit [2]byte
	if len(text) < 6 || text[0] != '\\' || text[1] != 'u' {
		return 0, text, false
	}
	if _, err := hex.Decode(unit[:], text[2:6]); err != nil {
		return 0, text, false
	}
	return rune(unit[0])<<8 | rune(unit[1]), text[6:], true
}
