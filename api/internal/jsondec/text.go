package jsondec

import (
	"time"
	"unicode"
	"unicode/utf8"
)

// IsPrintable counts the characters of s and reports whether all are printable UTF-8. It rejects a
// space at either end, which an HTTP header would lose.
func IsPrintable(s []byte) (chars int, ok bool) {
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

// ParseTime parses an RFC 3339 date. It rejects a date whose year in UTC is outside 0 to 9999,
// because it could not be formatted again.
func ParseTime(text string) (time.Time, bool) {
	t, err := time.Parse(time.RFC3339, text)
	year := t.UTC().Year()
	return t, err == nil && 0 <= year && year <= 9999
}
