package history

import (
	"bytes"
	"encoding/hex"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// A textFinder finds one text in payloads, whatever its ASCII case and JSON escapes.
type textFinder struct {
	text []byte // in lower case
	buf  []byte
}

func newTextFinder(text string) textFinder { return textFinder{text: toLower([]byte(text))} }

// isIn reports whether a payload has the text, as it is written or with its escapes resolved. The
// payload need not be JSON.
func (f *textFinder) isIn(payload []byte) bool {
	if f.buf = toLower(append(f.buf[:0], payload...)); bytes.Contains(f.buf, f.text) {
		return true
	}
	if bytes.IndexByte(payload, '\\') < 0 {
		return false
	}
	f.buf = toLower(appendUnescaped(f.buf[:0], payload))
	return bytes.Contains(f.buf, f.text)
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
