package terminal

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// isHidden reports whether r is invisible on a terminal: a control character, a bidirectional
// override, or a zero-width character that makes different strings look the same.
func isHidden(r rune) bool {
	return unicode.IsControl(r) || unicode.In(r, unicode.Cf, unicode.Zl, unicode.Zp, unicode.Other_Default_Ignorable_Code_Point)
}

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
	i := strings.IndexFunc(s, isHidden)
	if i < 0 {
		return s
	}
	var b strings.Builder
	for ; i >= 0; i = strings.IndexFunc(s, isHidden) {
		r, size := utf8.DecodeRuneInString(s[i:])
		b.WriteString(s[:i])
		b.WriteString(escape(r))
		s = s[i+size:]
	}
	b.WriteString(s)
	return b.String()
}

// ShellWord quotes s if a shell would split or expand it.
func ShellWord(s string) string {
	odd := func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && !strings.ContainsRune("/._-:@%+=,", r)
	}
	if s != "" && !strings.ContainsFunc(s, odd) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
