package sendreq

import (
	"strconv"
	"strings"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/pasted"
)

// isStripped reports whether a sender's header is removed from the delivery. That applies to
// hop-by-hop and framing headers, credentials, and the headers that Harepost sets itself.
func isStripped(name string) bool {
	// Convert to lower case on the stack. The buffer is longer than every name and prefix below.
	var buf [len("transfer-encoding") + 1]byte
	n := copy(buf[:], name)
	for i, c := range buf[:n] {
		if 'A' <= c && c <= 'Z' {
			buf[i] = c + 'a' - 'A'
		}
	}
	lower := buf[:n]
	switch string(lower) {
	case "host", "content-length", "connection", "keep-alive", "te", "trailer",
		"transfer-encoding", "upgrade", "expect", "authorization", "cookie":
		return true
	}
	return hasPrefix(lower, "proxy-") || hasPrefix(lower, "x-harepost-") || hasPrefix(lower, "webhook-")
}

func hasPrefix(b []byte, prefix string) bool {
	return len(b) >= len(prefix) && string(b[:len(prefix)]) == prefix
}

func isContentType(name string) bool {
	return len(name) == len("Content-Type") && strings.EqualFold(name, "Content-Type")
}

func (r *Request) readHeaders() error {
	total, count := 0, 0
	return r.ReadObject("headers", func(name []byte) error {
		value, given, err := r.headerValue(name)
		if err != nil || !given {
			return err
		}
		count++
		total += len(name) + len(value)
		if count > r.parser.Headers || total > r.parser.HeadersBytes {
			return problem.Refused("headers", "more than "+strconv.Itoa(r.parser.Headers)+" of them, or more than "+
				strconv.Itoa(r.parser.HeadersBytes)+" bytes together")
		}
		r.addHeader(alias(name), alias(value))
		return nil
	})
}

// headerValue reads and checks one member of headers; false means null.
func (r *Request) headerValue(name []byte) ([]byte, bool, error) {
	if err := pasted.CheckHeaderName(alias(name)); err != nil {
		return nil, false, explained(problem.Refused("headers", problem.Quote(name)+" is not a legal header name"), err)
	}
	v, err := r.Value()
	if err != nil || v.Kind() == 'n' {
		return nil, false, err
	}
	if v.Kind() != '"' {
		return nil, false, problem.Invalid("headers."+problem.Clip(name), jsondec.KindName(v), "a string")
	}
	value := r.Unquote(v)
	if err := pasted.CheckHeaderValue(alias(value)); err != nil {
		return nil, false, explained(problem.Refused("headers."+problem.Clip(name), "its value has a line break or another control character"), err)
	}
	return value, true, nil
}

func (r *Request) addHeader(name, value string) {
	if isStripped(name) && !(IsCredential(name) && r.trusted()) {
		r.Warn("header " + problem.Quote([]byte(name)) + " is not forwarded")
		return
	}
	r.hasContentType = r.hasContentType || isContentType(name)
	r.Send.Headers = append(r.Send.Headers, engine.Header{Name: name, Value: value})
}
