package publicurl

import (
	"bytes"
	"strings"

	"github.com/valyala/fasthttp"
)

// Header carries a follower's setting to the leader.
const Header = "X-Harepost-Public-Url"

// Of returns the public URL for a request: this node's setting, or else the forwarding follower's
// setting, or else the result of Forwarded.
func Of(h *fasthttp.RequestHeader, setting URL) URL {
	if setting != (URL{}) {
		return setting
	}
	if u, _ := Parse(string(h.Peek(Header))); u != (URL{}) { // zero after an error
		return u
	}
	return Forwarded(h)
}

// Forwarded returns the URL that a request's client used, according to Forwarded (RFC 7239),
// X-Forwarded-* and Host. Each proxy appends to a list, so the first value counts. An invalid value
// is ignored.
func Forwarded(h *fasthttp.RequestHeader) URL {
	standard, u := list(h, fasthttp.HeaderForwarded), URL{Scheme: "http"}
	// An inner proxy may report its own plain connection in the header that the outer one has not set.
	if strings.EqualFold(parameter(standard, "proto"), "https") || strings.EqualFold(first(h, fasthttp.HeaderXForwardedProto), "https") {
		u.Scheme = "https"
	}
	// For the same reason, the default port of the other scheme is never meant.
	forwardedPort := first(h, "X-Forwarded-Port")
	if n := portNumber(forwardedPort); n == 0 || n == 80 || n == 443 {
		forwardedPort = ""
	}
	for _, host := range []string{parameter(standard, "host"), first(h, fasthttp.HeaderXForwardedHost), string(h.Host()), "localhost"} {
		name, port := splitHost(host)
		if port == "" {
			port = forwardedPort
		}
		if u.Host = joinHost(u.Scheme, name, port); u.Host != "" {
			break
		}
	}
	// Each proxy lists the prefix that it has removed.
	var path strings.Builder
	for prefix := range strings.SplitSeq(list(h, "X-Forwarded-Prefix"), ",") {
		if prefix = strings.Trim(prefix, " \t/"); prefix != "" {
			path.WriteString("/" + prefix)
		}
	}
	if isPath(path.String()) {
		u.Path = path.String()
	}
	return u
}

// list returns all values of a header as one list.
func list(h *fasthttp.RequestHeader, name string) string {
	return string(bytes.Join(h.PeekAll(name), []byte(",")))
}

func first(h *fasthttp.RequestHeader, name string) string {
	value, _, _ := strings.Cut(string(h.Peek(name)), ",")
	return strings.TrimSpace(value)
}

// parameter returns the first value of a parameter in the header Forwarded, or "".
func parameter(header, name string) string {
	quoted, start := false, 0
	for i := 0; i <= len(header); i++ {
		switch {
		case i == len(header), !quoted && (header[i] == ';' || header[i] == ','):
			key, value, _ := strings.Cut(header[start:i], "=")
			if strings.EqualFold(strings.TrimSpace(key), name) {
				return strings.Trim(value, " \t\"")
			}
			start = i + 1
		case header[i] == '"':
			quoted = !quoted
		case header[i] == '\\' && quoted:
			i++
		}
	}
	return ""
}
