package problem

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/internal/pasted"
)

// Invalid returns a 400 with the detail "<field> is <found>; it must be <allowed>".
func Invalid(field, found, allowed string) *Problem {
	return &Problem{
		Status:  fasthttp.StatusBadRequest,
		Message: "invalid " + field,
		Detail:  fmt.Sprintf("%s is %s; it must be %s", field, found, allowed),
	}
}

// Missing returns a 400 with the error "<field> is missing" and the detail "<field> must be <allowed>".
func Missing(field, allowed string) *Problem {
	return &Problem{
		Status:  fasthttp.StatusBadRequest,
		Message: field + " is missing",
		Detail:  field + " must be " + allowed,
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

// CheckText refuses a key, name or description that is not ordinary text of minChars to maxChars characters.
func CheckText(field, text string, minChars, maxChars int) error {
	return checkText(field, "it must have ", text, minChars, maxChars)
}

// CheckTextItem is like CheckText for an item of a list, which must not be empty.
func CheckTextItem(field, text string, maxChars int) error {
	return checkText(field, "each must be a string of ", text, 1, maxChars)
}

func checkText(field, demand, text string, minChars, maxChars int) error {
	refused, chars := pasted.IndexRefused(text), utf8.RuneCountInString(text)
	if refused < 0 && chars >= minChars && chars <= maxChars {
		return nil
	}
	length := fmt.Sprintf("%d to %d", minChars, maxChars)
	if minChars == 0 {
		length = fmt.Sprintf("at most %d", maxChars)
	}
	p := RefusedValue(field, text, demand+length+" printable characters, without a space at either end")
	if refused >= 0 {
		p.Detail += ", with " + pasted.At(text, refused)
	}
	return p
}

// clipBytes is how much of a client's text an error message repeats.
const clipBytes = 200

// Clip shortens a client's text for use in an error message.
func Clip(b []byte) string { return clip(b, clipBytes) }

func clip(b []byte, limit int) string {
	if len(b) <= limit {
		return string(b)
	}
	return strings.ToValidUTF8(string(b[:limit]), "") + "..." // a character may have been cut
}

// Quote shortens and quotes a client's text for use in an error message.
func Quote(b []byte) string {
	if quoted := strconv.Quote(Clip(b)); len(quoted) <= 2*clipBytes {
		return quoted
	}
	return strconv.Quote(clip(b, clipBytes/2)) // an escape takes up to four bytes for one
}
