package qstash

import (
	"bytes"
	"net/url"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/problem"
)

// pathDestination returns the destination at the end of the request's path, with the request's query
// but without the token and the options. Escapes stay, unless the whole URL is escaped.
func (d *draft) pathDestination() (string, error) {
	var buf [256]byte
	text := append(buf[:0], d.call.LastRawValue()...)
	if hasPrefixFold(text, "http%3A") || hasPrefixFold(text, "https%3A") {
		if plain, err := url.PathUnescape(string(text)); err == nil {
			text = append(text[:0], plain...)
		}
	}
	separator := byte('?')
	if bytes.IndexByte(text, '?') >= 0 {
		separator = '&'
	}
	query := d.call.HTTP.URI().QueryString()
	for more := len(query) > 0; more; {
		var parameter []byte
		parameter, query, more = bytes.Cut(query, []byte("&"))
		if _, isToken := cutToken(parameter); !isToken && !isOption(parameter) {
			text, separator = append(append(text, separator), parameter...), '&'
		}
	}
	if bytes.Contains(text, []byte(tokenParameter)) {
		return "", problem.Refused("destination", "it contains "+tokenParameter+", which its receiver must not get: "+
			"give the token as a parameter of its own, after the first ? or after an &")
	}
	return d.Keep(text), nil
}

func hasPrefixFold[T string | []byte](text T, prefix string) bool {
	return len(text) >= len(prefix) && strings.EqualFold(string(text[:len(prefix)]), prefix)
}

// setDestination sets the send's target, or for a URL group only QStash.Group. A proxy may have
// merged the slashes after the scheme.
func (d *draft) setDestination(text string) error {
	switch {
	case hasPrefixFold(text, "https:"), hasPrefixFold(text, "http:"):
		return d.SetTarget("destination", text)
	case text == "api/llm", text == "api/email":
		return &problem.Problem{
			Status:  fasthttp.StatusBadRequest,
			Message: "the destination " + text + " is not supported",
			Detail:  "it is a service of Upstash's cloud; publish to your provider's URL, with its key in Upstash-Forward-Authorization",
		}
	case checkName("destination", text) != nil:
		return problem.RefusedValue("destination", text, "it must begin with https:// or http://, or be the name of a URL group")
	}
	d.Send.QStash.Group = text
	return nil
}
