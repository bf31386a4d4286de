package apicall

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"strings"
)

// ErrForeign means that a response has come from something other than the API, such as a receiver
// of webhooks that responds with 200 to everything.
var ErrForeign = errors.New("the response is not the API's JSON")

// RequestID returns the id that every release of Harepost puts on every response, or "".
func RequestID(resp *http.Response) string { return resp.Header.Get("X-Request-Id") }

// Decode decodes the body of a 2xx response into out, which may be nil. It returns ErrForeign unless
// the response is the API's.
//
// If out is a struct, the body must have its first field, so that must be one which the API always
// sends, such as the id. If the caller expects no fields, only the request id shows who responded.
func Decode(resp *http.Response, body []byte, out any) error {
	if out == nil || reflect.TypeOf(out) == reflect.TypeFor[*struct{}]() {
		if RequestID(resp) == "" {
			return fmt.Errorf("%w: it has no X-Request-Id", ErrForeign)
		}
		if len(body) == 0 {
			return nil
		}
		out = new(map[string]json.RawMessage)
	}
	if err := json.Unmarshal(body, out); err != nil {
		return fmt.Errorf("%w: %w", ErrForeign, err)
	}
	if name := missingField(body, reflect.ValueOf(out).Elem()); name != "" {
		return fmt.Errorf("%w: it has no field %q", ErrForeign, name)
	}
	return nil
}

// missingField returns the name of the first field of v, if v is a struct and body lacks that field.
func missingField(body []byte, v reflect.Value) string {
	if v.Kind() != reflect.Struct {
		return ""
	}
	field := v.Type().Field(0)
	if field.Anonymous {
		return missingField(body, v.Field(0))
	}
	if !v.Field(0).IsZero() {
		return ""
	}
	tag, _, _ := strings.Cut(field.Tag.Get("json"), ",")
	name := cmp.Or(tag, strings.ToLower(field.Name))
	var fields map[string]json.RawMessage
	if json.Unmarshal(body, &fields) == nil && fields[name] != nil {
		return ""
	}
	return name
}
