// Package publicurl finds the URL at which browsers reach a server behind a reverse proxy.
//
// If the operator has configured a URL, that URL is used. Otherwise the URL is derived from a request's
// forwarded headers. Any client can send these headers, but a page from another origin cannot make a
// browser send them. The headers may therefore affect the response to that client, and determine which
// origin counts as the server's own for that request. They must never select a route or grant access.
package publicurl

import (
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"golang.org/x/net/idna"

	"github.com/harepost/harepost/internal/weburl"
)

// maxPathBytes limits URL.Path.
const maxPathBytes = 256

// A URL is the root of the server, as a browser writes it. The zero value means none.
type URL struct {
	Scheme string // http or https
	Host   string // with the port, unless that is the scheme's default
	Path   string // empty, or such as /hooks: escaped, and without a slash at the end
}

// Origin returns the URL without its path.
func (u URL) Origin() string { return u.Scheme + "://" + u.Host }

func (u URL) String() string { return u.Origin() + u.Path }

var (
	namePattern = regexp.MustCompile(`^[a-z0-9_][a-z0-9_.-]{0,253}$`)
	pathPattern = regexp.MustCompile(`^(/([\w.~:@+=-]|%[0-9A-Fa-f]{2})+)*$`)
	dotSegment  = regexp.MustCompile(`(?i)/(\.|%2e){1,2}(/|$)`)

	// ownPath matches a path that begins or ends like the server's own. With the first kind, a request
	// would not show whether a proxy has removed the path. The second kind is a mistake.
	ownPath = regexp.MustCompile(`^/(v1|api/v1|console)(/|$)|^/api$|/(v1|console|console/portal)$`)
)

// Parse parses the operator's setting, which may be empty. The error is written for users.
func Parse(text string) (URL, error) {
	if text = strings.TrimSpace(text); text == "" {
		return URL{}, nil
	}
	u, err := parse(text)
	if err != nil {
		return URL{}, fmt.Errorf("%q %w; write a URL such as https://hooks.example.com or https://example.com/hooks", weburl.Mask(text), err)
	}
	return u, nil
}

func parse(text string) (URL, error) {
	given, err := url.Parse(text)
	switch {
	case err != nil:
		return URL{}, errors.New("is not a URL")
	case given.Scheme != "http" && given.Scheme != "https":
		return URL{}, errors.New("does not start with http:// or https://")
	case given.User != nil || strings.ContainsAny(text, "?#"):
		return URL{}, errors.New("has more than scheme, host, port and path")
	}
	name, port := splitHost(given.Host)
	if ascii, err := idna.Lookup.ToASCII(name); err == nil { // it refuses addresses and "_", which need no change
		name = ascii
	}
	u := URL{Scheme: given.Scheme, Host: joinHost(given.Scheme, name, port), Path: strings.TrimRight(given.EscapedPath(), "/")}
	switch {
	case u.Host == "":
		return URL{}, errors.New("has no valid host and port")
	case !isPath(u.Path):
		return URL{}, fmt.Errorf("has a path with an empty segment, a dot segment, a special character or more than %d bytes", maxPathBytes)
	case ownPath.MatchString(u.Path):
		return URL{}, errors.New("has a path that overlaps /v1, /api/v1 or /console, which the server appends")
	}
	return u, nil
}

func isPath(path string) bool {
	return len(path) <= maxPathBytes && pathPattern.MatchString(path) && !dotSegment.MatchString(path)
}

// splitHost splits off the port, if any. Some proxies write an IPv6 address without brackets.
func splitHost(host string) (name, port string) {
	if a, err := netip.ParseAddr(host); err == nil && a.Is6() {
		return "[" + host + "]", ""
	}
	if i := strings.LastIndexByte(host, ':'); i > strings.LastIndexByte(host, ']') {
		return host[:i], host[i+1:]
	}
	return host, ""
}

// joinHost returns the value of URL.Host, or "" if the name or the port is invalid.
func joinHost(scheme, name, port string) string {
	name = strings.ToLower(name)
	if !namePattern.MatchString(name) {
		a, err := netip.ParseAddr(strings.Trim(name, "[]"))
		if err != nil || !a.Is6() || a.Zone() != "" {
			return ""
		}
		name = "[" + a.String() + "]"
	}
	switch n := portNumber(port); {
	case port == "", n == 80 && scheme == "http", n == 443 && scheme == "https":
		return name
	case n != 0:
		return name + ":" + strconv.Itoa(n)
	}
	return ""
}

// portNumber returns 0 for an invalid port.
func portNumber(text string) int {
	n, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return 0
	}
	return int(n)
}
