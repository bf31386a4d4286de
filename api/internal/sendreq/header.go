package sendreq

import (
	"encoding/json/jsontext"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/view"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/weburl"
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
	return hasPrefix(lower, "proxy-") || hasPrefix(lower, "x-harepost-")
}

func hasPrefix(b []byte, prefix string) bool {
	return len(b) >= len(prefix) && string(b[:len(prefix)]) == prefix
}

func isContentType(name string) bool {
	return len(name) == len("Content-Type") && strings.EqualFold(name, "Content-Type")
}

func isFormType(value string) bool {
	kind, _, _ := strings.Cut(value, ";")
	kind = strings.TrimSpace(kind)
	return strings.EqualFold(kind, "application/x-www-form-urlencoded") || strings.EqualFold(kind, "multipart/form-data")
}

// isJSON reports whether a body is a JSON object or array.
func isJSON(body []byte) bool {
	kind := jsontext.Value(body).Kind()
	return (kind == '{' || kind == '[') && jsontext.Value(body).IsValid(jsontext.AllowDuplicateNames(true))
}

// finishHeaders completes the headers, which depend on the body and on the signature. JSON gets a Content-Type,
// because Express, for one, ignores a body without it and still responds with 200.
func (r *Request) finishHeaders() {
	if r.Send.Sign {
		r.dropSignatureHeaders()
	}
	switch body := r.Send.Body; {
	case r.hasContentType && !r.isForm, len(body) == 0:
	case r.hasContentType:
		if isJSON(body) {
			r.Warn("body is sent as JSON, but its Content-Type is a form's: give body as a string such as a=1&b=2, or change the header")
		}
	case r.jsonBody || isJSON(body):
		r.Send.Headers = append(r.Send.Headers, engine.Header{Name: "Content-Type", Value: "application/json"})
	default:
		r.Warn("body is sent without a Content-Type, and the receiver may ignore it: add that header")
	}
}

// dropSignatureHeaders removes the sender's headers whose place the server's signature takes.
func (r *Request) dropSignatureHeaders() {
	r.Send.Headers = slices.DeleteFunc(r.Send.Headers, func(h engine.Header) bool {
		isTaken := weburl.IsSignatureHeader(h.Name)
		if isTaken {
			r.Warn("header " + problem.Quote([]byte(h.Name)) + " is not forwarded, because the server signs the request")
		}
		return isTaken
	})
}

func (r *Request) readHeaders() error {
	field := r.path("headers")
	return r.ReadObject(field, func(name []byte) error {
		value, given, err := r.headerValue(field, name)
		if err != nil || !given || jsondec.IsMark(string(name)) {
			return err
		}
		return r.addHeader(field, alias(name), alias(value))
	})
}

// AddHeader validates and adds a header. Like a send of /v1, it drops one that is not forwarded.
func (r *Request) AddHeader(field string, name, value []byte) error {
	if err := checkHeaderName(field, name); err != nil {
		return err
	}
	if err := checkHeaderValue(field, name, value); err != nil {
		return err
	}
	return r.addHeader(field, alias(name), alias(value))
}

// HasContentType reports whether one of the headers is Content-Type.
func (r *Request) HasContentType() bool { return r.hasContentType }

func checkHeaderName(field string, name []byte) error {
	if !httpguts.ValidHeaderFieldName(alias(name)) {
		return problem.Refused(field, problem.Quote(name)+" is not a legal header name")
	}
	return nil
}

func checkHeaderValue(field string, name, value []byte) error {
	if !httpguts.ValidHeaderFieldValue(alias(value)) {
		return problem.Refused(field+"."+problem.Clip(name), "its value has a line break or another control character")
	}
	return nil
}

// headerValue reads and checks one member of headers; false means null.
func (r *Request) headerValue(field string, name []byte) ([]byte, bool, error) {
	if err := checkHeaderName(field, name); err != nil {
		return nil, false, err
	}
	v, err := r.Value()
	if err != nil || v.Kind() == 'n' {
		return nil, false, err
	}
	if v.Kind() != '"' {
		return nil, false, problem.Invalid(field+"."+problem.Clip(name), jsondec.KindName(v), "a string")
	}
	value := r.Unquote(v)
	return value, true, checkHeaderValue(field, name, value)
}

func (r *Request) addHeader(field, name, value string) error {
	r.headerCount++
	r.headerBytes += len(name) + len(value)
	if r.headerCount > r.parser.Headers || r.headerBytes > r.parser.HeadersBytes {
		return problem.Refused(field, "more than "+strconv.Itoa(r.parser.Headers)+" of them, or more than "+
			strconv.Itoa(r.parser.HeadersBytes)+" bytes together")
	}
	if isStripped(name) && !(weburl.IsCredential(name) && r.trusted()) {
		r.Warn("header " + problem.Quote([]byte(name)) + " is not forwarded")
		return nil
	}
	if view.IsMask(value) && !r.KeepsMasks {
		return errMaskedHeader(field, name)
	}
	if isContentType(name) {
		r.hasContentType, r.isForm = true, isFormType(value)
	}
	r.Send.Headers = append(r.Send.Headers, engine.Header{Name: name, Value: value})
	return nil
}
