// Package orgid maps the name of an organization, which is the subject of its tokens, to its id.
//
// Svix's server accepts any name with the prefix, and people choose names such as org_default.
package orgid

import (
	"crypto/sha256"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/harepost/harepost/internal/ksuid"
)

const (
	prefix   = "org_"
	maxChars = 128 // the name becomes an account's name

	// Rule describes the names that Parse accepts.
	Rule = "an organization's id, which begins with org_ and has at most 128 characters"
)

// Parse returns the id of an organization. A name in the form of an id is that id. Any other is
// hashed as it is written, so two names that differ in case or punctuation are two organizations.
func Parse(name string) (id [20]byte, ok bool) {
	if id, ok = ksuid.Parse(prefix, name); ok {
		return id, true
	}
	if !strings.HasPrefix(name, prefix) || utf8.RuneCountInString(name) > maxChars || strings.ContainsFunc(name, isUnreadable) {
		return id, false
	}
	sum := sha256.Sum256([]byte(name))
	return [20]byte(sum[:20]), true
}

// isUnreadable includes U+FFFD, because JSON decoders turn different invalid bytes into it.
func isUnreadable(r rune) bool { return unicode.IsControl(r) || r == utf8.RuneError }
