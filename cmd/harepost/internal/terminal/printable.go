package terminal

import (
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/harepost/harepost/internal/pasted"
)

// Printable escapes the invisible characters in s, except tabs. Text from the network must pass
// through it before it is printed.
func Printable(s string) string {
	return escapeHidden(s, func(r rune) string {
		if r == '\t' {
			return "\t"
		}
		quoted := strconv.QuoteRuneToASCII(r)
		return quoted[1 : len(quoted)-1]
	})
}

// PrintableLines is like [Printable], but keeps newlines.
func PrintableLines(s string) string {
	lines := strings.Split(s, "\n")
	for i := range lines {
		lines[i] = Printable(lines[i])
	}
	return strings.Join(lines, "\n")
}

// PrintableJSON returns JSON that means the same, with the hidden characters in strings
// escaped. Those below U+0020 are white space between values, or escaped already.
func PrintableJSON(text string) string {
	return escapeHidden(text, func(r rune) string {
		switch {
		case r < ' ':
			return string(r)
		case r > 0xffff:
			high, low := utf16.EncodeRune(r)
			return `\u` + strconv.FormatInt(int64(high), 16) + `\u` + strconv.FormatInt(int64(low), 16)
		}
		return `\u` + strconv.FormatInt(int64(r)+0x10000, 16)[1:]
	})
}

// escapeHidden replaces each hidden character r with escape(r).
func escapeHidden(s string, escape func(rune) string) string {
	var b strings.Builder
	var before rune
	copied := 0 // bytes of s
	for i, r := range s {
		if pasted.IsHidden(before, r) {
			b.WriteString(s[copied:i] + escape(r))
			copied, r = i+utf8.RuneLen(r), 0 // nothing joins an escape
		}
		before = r
	}
	return b.String() + s[copied:]
}
