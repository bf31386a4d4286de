package weburl

import (
	"regexp"
	"strings"
)

// Masked replaces a credential wherever it is shown.
const Masked = "***"

// IsCredential reports whether a header carries credentials. Only trusted accounts may send these,
// and no API shows them.
func IsCredential(header string) bool {
	return strings.EqualFold(header, "Authorization") || strings.EqualFold(header, "Cookie")
}

// Mask returns a URL with Masked in place of its user name and password.
//
// The URL need not be valid, because errors quote URLs that are not: it may lack the scheme, and the
// password may have any character. An "@" behind a well-formed host is part of the path or query.
func Mask(url string) string {
	scheme, rest, found := strings.Cut(url, "://")
	if !found || strings.ContainsAny(scheme, ":@") {
		rest = url
	}
	authority := rest
	if end := strings.IndexAny(rest, "/?#"); end >= 0 {
		authority = rest[:end]
	}
	at := strings.LastIndexByte(authority, '@')
	if !hasValidPort(authority[at+1:]) { // a slash in the password has cut the authority short
		at = strings.LastIndexByte(rest, '@')
	}
	if at < 0 {
		return url
	}
	return url[:len(url)-len(rest)] + Masked + rest[at:]
}

// hasValidPort reports whether "host" or "host:port" has no port, or one of up to five digits.
func hasValidPort(authority string) bool {
	if strings.HasPrefix(authority, "[") {
		_, authority, _ = strings.Cut(authority, "]")
	}
	_, port, found := strings.Cut(authority, ":")
	return !found || port != "" && len(port) <= 5 && strings.Trim(port, "0123456789") == ""
}

// urlInText matches a URL up to the next space. Its groups are the scheme with its slashes, and the host.
var urlInText = regexp.MustCompile(`(?i)(https?://)(?:[^/\s]*@)?([^/?#\s]*)\S*`)

// WithoutPaths cuts each URL in a text down to its scheme, host and port. The path of a URL for Slack or
// Discord is its secret.
func WithoutPaths(text string) string { return urlInText.ReplaceAllString(text, "$1$2") }
