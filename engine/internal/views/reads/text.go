package reads

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// A TextFinder finds one text in payloads, whatever its case, JSON escapes and white space between JSON's tokens.
// If the text names a member and ends in a number, that must be the whole number.
type TextFinder struct {
	text   []byte   // in lower case
	tokens [][]byte // see appendTokens; the text may begin inside a string or outside
	words  [][]byte // the parts between white space and punctuation; checking them is faster than comparing tokens

	endsInNumber bool
	isASCII      bool // so only the ASCII letters of a payload need lower case

	written, unescaped, marked, resolved []byte // buffers
}

// memberWithNumber matches a text that ends in an unquoted number, after the name of a member.
var memberWithNumber = regexp.MustCompile(`"\s*:[^"]*\d$`)

// NewTextFinder returns a TextFinder for one goroutine.
func NewTextFinder(text string) TextFinder {
	f := TextFinder{endsInNumber: memberWithNumber.MatchString(text), isASCII: asciiBytes([]byte(text)) == len(text)}
	f.text = f.appendLower(nil, []byte(text))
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
	if f.hasWhole(f.text) {
		return true
	}
	lacks := func(word []byte) bool { return !bytes.Contains(f.written, word) && !bytes.Contains(f.unescaped, word) }
	if !looksLikeJSON(payload) || len(f.tokens) == 0 || slices.ContainsFunc(f.words, lacks) {
		return false
	}
	f.marked = appendTokens(f.marked[:0], payload, false)
	f.load(f.marked)
	return slices.ContainsFunc(f.tokens, f.hasWhole)
}

func looksLikeJSON(payload []byte) bool {
	start := bytes.TrimLeft(payload, jsonSpace)
	return len(start) > 0 && (start[0] == '{' || start[0] == '[')
}

// load prepares a payload for hasWhole.
func (f *TextFinder) load(payload []byte) {
	f.written, f.unescaped = f.appendLower(f.written[:0], payload), f.unescaped[:0]
	if bytes.IndexByte(payload, '\\') >= 0 {
		f.resolved = appendUnescaped(f.resolved[:0], payload)
		f.unescaped = f.appendLower(f.unescaped, f.resolved)
	}
}

// hasWhole reports whether the loaded payload has a form of the text, as it is written or with its escapes resolved.
func (f *TextFinder) hasWhole(text []byte) bool {
	for _, rest := range [...][]byte{f.written, f.unescaped} {
		for i := bytes.Index(rest, text); i >= 0; i = bytes.Index(rest, text) {
			if !f.endsInNumber || !continuesNumber(rest[i+len(text):]) {
				return true
			}
			rest = rest[i+1:]
		}
	}
	return false
}

// continuesNumber reports whether a text in lower case begins with a digit, a fraction or an exponent.
func continuesNumber(text []byte) bool {
	for _, start := range [...]string{"", ".", "e", "e+", "e-"} {
		if rest, ok := bytes.CutPrefix(text, []byte(start)); ok && len(rest) > 0 && rest[0]-'0' <= 9 {
			return true
		}
	}
	return false
}

// appendLower appends a text in lower case. A letter with two such forms, as the Greek sigma has, gets one of them.
func (f *TextFinder) appendLower(dst, text []byte) []byte {
	start := len(dst)
	for !f.isASCII {
		n := asciiBytes(text)
		if n == len(text) {
			break
		}
		r, size := utf8.DecodeRune(text[n:])
		dst, text = utf8.AppendRune(append(dst, text[:n]...), unicode.ToLower(unicode.ToUpper(r))), text[n+size:]
	}
	dst = append(dst, text...)
	toLower(dst[start:])
	return dst
}

const eachByte, highBits = 0x0101010101010101, 0x8080808080808080

// asciiBytes returns the length of the ASCII with which a text begins.
func asciiBytes(text []byte) (n int) {
	for len(text)-n >= 8 && binary.LittleEndian.Uint64(text[n:])&highBits == 0 {
		n += 8
	}
	for n < len(text) && text[n] < utf8.RuneSelf {
		n++
	}
	return n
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
func toLower(b []byte) {
	rest := b
	for ; len(rest) >= 8; rest = rest[8:] { // the sums carry into the high bit of each byte from A on, and after Z
		word := binary.LittleEndian.Uint64(rest)
		isUpper := ((word&^highBits + (0x80-'A')*eachByte) ^ (word&^highBits + (0x7f-'Z')*eachByte)) &^ word & highBits
		binary.LittleEndian.PutUint64(rest, word|isUpper>>2)
	}
	for i, c := range rest {
		if c-'A' <= 'Z'-'A' {
			rest[i] = c + 'a' - 'A'
		}
	}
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
