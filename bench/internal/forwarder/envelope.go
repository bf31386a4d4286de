package forwarder

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"

	"github.com/harepost/harepost/bench/internal/jsonscan"
)

// An Envelope holds the forwarded fields of a send request. Its slices alias the request.
type Envelope struct {
	Target []byte // as written between the quotes
	Method []byte // empty: POST
	Body   []byte // raw JSON, or the content of a JSON string
}

var errNoTarget = errors.New("no target")

// ReadEnvelope extracts the fields of a send request without validating the rest. It unescapes the
// body, and rejects a target or method that contains escapes.
func ReadEnvelope(request []byte) (Envelope, error) {
	var e Envelope
	if err := jsonscan.EachMember(request, e.set); err != nil {
		return e, err
	}
	if len(e.Target) == 0 {
		return e, errNoTarget
	}
	return e, nil
}

func (e *Envelope) set(name, value []byte) (err error) {
	switch string(name) {
	case `"target"`:
		e.Target, err = plainString(value)
	case `"method"`:
		e.Method, err = plainString(value)
	case `"body"`:
		e.Body, err = bodyBytes(value)
	}
	return err
}

func plainString(value []byte) ([]byte, error) {
	if len(value) < 2 || value[0] != '"' || bytes.IndexByte(value, '\\') >= 0 {
		return nil, fmt.Errorf("not a plain string: %.40q", value)
	}
	return value[1 : len(value)-1], nil
}

// bodyBytes returns the bytes to deliver: a string's content, nothing for null, or the raw JSON.
func bodyBytes(value []byte) ([]byte, error) {
	switch {
	case string(value) == "null":
		return nil, nil
	case value[0] != '"':
		return value, nil
	case bytes.IndexByte(value, '\\') < 0:
		return value[1 : len(value)-1], nil
	default:
		return jsontext.AppendUnquote(nil, value)
	}
}
