package terminal

import (
	"regexp"
	"strings"
)

var plainWord = regexp.MustCompile(`^[0-9A-Za-z_.,:/@%+=-]+$`)

// Word returns text as one printable word of a shell, for a command that the user may paste.
func Word(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(Printable(text), "'", `'\''`) + "'"
}
