package jsondec

import (
	"errors"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/internal/pasted"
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

// ParseTime reads the time in a field or parameter of /v1. It must have a zone.
func ParseTime(field, text string) (time.Time, error) {
	t, err := pasted.Time(text, nil)
	if err == nil {
		return t, nil
	}
	p := problem.Invalid(field, problem.Quote([]byte(text)), "an RFC 3339 date such as 2026-06-10T14:22:10Z")
	if !errors.Is(err, pasted.ErrNoTime) {
		p.Detail += ", but " + err.Error()
	}
	return t, p
}
