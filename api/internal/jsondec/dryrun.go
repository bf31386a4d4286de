package jsondec

import (
	"bytes"
	"slices"
	"strings"
	"unicode"

	"github.com/harepost/harepost/api/internal/problem"
)

// ErrNoDryRun refuses a request that asks for a dry run where there is none.
var ErrNoDryRun = problem.Refused("dry_run", noDryRun)

const noDryRun = "this route has no dry run, so nothing was done; leave it out to carry out the request"

// IsDryRun reports whether a parameter, or a field with its JSON value, asks for a dry run.
func IsDryRun(name, value []byte) bool {
	return IsDryRunName(name) && !slices.Contains([]string{"false", "0", "null", "no", "off"}, strings.ToLower(string(bytes.Trim(value, `"`))))
}

// IsDryRunName reports whether a name is dry_run, whatever its case, hyphens and underscores.
func IsDryRunName(name []byte) bool {
	rest := "dryrun"
	for _, c := range name {
		switch {
		case c == '-' || c == '_':
		case rest != "" && unicode.ToLower(rune(c)) == rune(rest[0]):
			rest = rest[1:]
		default:
			return false
		}
	}
	return rest == ""
}
