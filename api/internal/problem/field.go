package problem

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/valyala/fasthttp"
)

// Invalid returns a 400 with the detail "<field> is <found>; it must be <allowed>".
func Invalid(field, found, allowed string) *Problem {
	return &Problem{
		Status:  fasthttp.StatusBadRequest,
		Message: "invalid " + field,
		Detail:  fmt.Sprintf("%s is %s; it must be %s", field, found, allowed),
	}
}

// Refused returns a 400 with the error "invalid <field>: <reason>".
func Refused(field, reason string) *Problem {
	return &Problem{
		Status:  fasthttp.StatusBadRequest,
		Message: "invalid " + field + ": " + reason,
	}
}

// RefusedValue is like Refused, and shows the start of the offending value in the detail.
func RefusedValue(field, value, reason string) *Problem {
	const maxChars = 64
	p := Refused(field, reason)
	if n := utf8.RuneCountInString(value); n > maxChars {
		p.Detail = fmt.Sprintf("%s has %d characters and starts with %.*q", field, n, maxChars, value)
	} else {
		p.Detail = fmt.Sprintf("%s is %q", field, value)
	}
	return p
}

// Clip shortens a client's text for use in an error message.
func Clip(b []byte) string {
	const limit = 200
	if len(b) <= limit {
		return string(b)
	}
	return strings.ToValidUTF8(string(b[:limit]), "") + "..." // a character may have been cut
}

// Quote shortens and quotes a client's text for use in an error message.
func Quote(b []byte) string { return strconv.Quote(Clip(b)) }
