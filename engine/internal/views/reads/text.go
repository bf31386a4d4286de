package reads

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// A TextFinder finds one text in payloads, whatever its ASCII case, JSON escapes and white space between JSON's tokens.
type TextFinder struct {
	text   []byte   // in lower case
	tokens [][]byte // see appendTokens; the text may begin inside a string or outside
	words  [][]byte // the parts between white space and punctuation; checking them is faster than comparing tokens

	written, unescaped, marked []byte // buffers
}

// NewTextFinder returns a TextFinder for one goroutine.
func NewTextFinder(text string) TextFinder {
	f := TextFinder{text: toLower([]byte(text))}
	f.words = bytes.FieldsFunc(f.text, func(r rune) bool { return strings.ContainsRune(jsonSpace+jsonPunctuation+`"`, r) })
	for _, inString := range [...]bool{false, true} {
		if tokens := appendTokens(nil, f.text, inString); !bytes.Equal(tokens, f.text) {
			f.tokens = append(f.tokens, tokens)
		}
	}
	return f
}

// IsIn reports whether a payload has the text. The payload need not be JSON.
func (f *TextFinder) IsIn(payload []byte) bool {
	f.load(payload)
	if f.has(f.text) {
		return true
	}
	start := bytes.TrimLeft(payload, jsonSpace)
	isJSON := len(start) > 0 && (start[0] == '{' || start[0] == '[')
	lacks := func(word []byte) bool { return !f.has(word) }
	if !isJSON || len(f.tokens) == 0 || slices.ContainsFunc(f.words, lacks) {
		return false
	}
	f.marked = appendTokens(f.marked[:0], payload, false)
	f.load(f.marked)
	return slices.ContainsFunc(f.tokens, f.has)
}

// load prepares a payload for has.
func (f *TextFinder) load(payload []byte) {
	f.written, f.unescaped = toLower(append(f.written[:0], payload...)), f.unescaped[:0]
	if bytes.IndexByte(payload, '\\') >= 0 {
		f.unescaped = toLower(appendUnescaped(f.unescaped, payload))
	}
}

// has reports whether the loaded payload has a text, as it is written or with its escapes resolved.
func (f *TextFinder) has(text []byte) bool {
	return bytes.Contains(f.written, text) || bytes.Contains(f.unescaped, text)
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
	const each, high = 0x0101010101010101, 0x8080808080808080
	rest := b
	for ; len(rest) >= 8; rest = rest[8:] { // the sums carry into the high bit of each byte from A on, and after Z
		word := binary.LittleEndian.Uint64(rest)
		isUpper := ((word&^high + (0x80-'A')*each) ^ (word&^high + (0x7f-'Z')*each)) &^ word & high
		binary.LittleEndian.PutUint64(rest, word|isUpper>>2)
	}
	for i, c := range rest {
		if c-'A' <= 'Z'-'A' {
			rest[i] = c + 'a' - 'A'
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
