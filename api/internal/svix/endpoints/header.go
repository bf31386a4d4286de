package endpoints

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/valyala/fasthttp"
	"golang.org/x/net/http/httpguts"

	"github.com/harepost/harepost/api/internal/fields"
	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/credential"
	"github.com/harepost/harepost/internal/pasted"
	"github.com/harepost/harepost/internal/weburl"
)

// The limits on the headers of one endpoint.
const (
	maxHeaders          = 64
	maxHeadersBytes     = 16 << 10 // names and values together
	maxHeaderValueChars = 4096
)

// sensitiveHeaders are listed by name only for every token, as in Svix.
var sensitiveHeaders = []string{"authorization", "www-authenticate", "x-api-key", "x-auth-token"}

// isHidden reports whether the caller may not read the value of a header. Any header may be a
// credential, so a caller that may not read secrets reads none.
func isHidden(c *rest.Call, h engine.Header) bool {
	return !c.May(rest.ViewEndpointSecret) || slices.Contains(sensitiveHeaders, strings.ToLower(h.Name)) ||
		c.ByCustomer() && credential.HeaderOwner(h.Name) == credential.Company
}

// isProtected reports whether the caller must neither move a header nor drop it without naming it.
// A token that manages the whole organization may do both, as in Svix.
func isProtected(c *rest.Call, h engine.Header) bool {
	return !c.Party().MayUse(credential.HeaderOwner(h.Name))
}

// checkMove refuses to take protected headers to another URL. A customer could otherwise read their
// values at a server of their own, or at their own path on a shared one.
func checkMove(c *rest.Call, headers []engine.Header) error {
	for _, h := range headers {
		if isProtected(c, h) {
			return rest.Invalid("cannot be changed while the endpoint has the hidden header "+
				h.Name+": remove the header, change the URL, and set the header again", "body", "url")
		}
	}
	return nil
}

type headersJSON struct {
	// The headers whose values this token may read
	Headers map[string]string `json:"headers" schema:"additionalProperties: {maxLength: 4096}, maxProperties: 64"`
	// The names of the headers whose values are hidden from this token
	Sensitive []string `json:"sensitive" schema:"items: {pattern: $HeaderName}, maxItems: 64"`
}

func getHeaders(c *rest.Call) error {
	e, err := Find(c)
	if err != nil {
		return err
	}
	shown, sensitive := map[string]string{}, []string(nil)
	for _, h := range e.Headers {
		if isHidden(c, h) {
			sensitive = append(sensitive, h.Name)
		} else {
			shown[h.Name] = h.Value
		}
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, headersJSON{shown, sensitive})
}

func replaceHeaders(c *rest.Call) error {
	in := c.Body()
	change := readHeaders(in.Field("headers").Required(), false)
	if sensitive := in.Field("sensitive"); sensitive.Given() {
		change.kept = append([]string{}, rest.ReadSet(sensitive, 0, maxHeaders, readHeaderName)...)
	}
	_, _, err := update(c, false, restriction{}, change.apply)
	return c.NoContent(err)
}

func patchHeaders(c *rest.Call) error {
	in := c.Body()
	headers, deleted := in.Field("headers"), in.Field("deleteHeaders")
	if !deleted.Given() {
		headers.Required()
	}
	change := readHeaders(headers, true)
	change.removed = append(change.removed, rest.ReadSet(deleted, 0, maxHeaders, readHeaderName)...)
	in.Accept("sensitive") // a patch keeps those anyway
	_, _, err := update(c, false, restriction{}, change.apply)
	return c.NoContent(err)
}

func readHeaderName(f fields.Field) string { return headerName(f, f.Text()) }

// headerName returns a name without invisible ends. It fails f if the name is not legal.
func headerName(f fields.Field, name string) string {
	name = pasted.Trim(name)
	if !httpguts.ValidHeaderFieldName(name) {
		f.Fail(fmt.Sprintf("is not a legal header name: write %.60q with letters, digits and - only", name))
	}
	return name
}

// A headerChange removes headers and then sets others. Names match in any case.
type headerChange struct {
	partial bool // other headers stay
	removed []string
	set     []engine.Header

	masked []string // the names whose value is a mask; they keep their values

	// kept has the names that a replacement lists as sensitive, as getHeaders has returned them. They keep
	// their values. It is nil without such a list.
	kept        []string
	keepsHidden bool // as if kept had all hidden headers
}

func (change *headerChange) isEmpty() bool {
	return len(change.removed)+len(change.set)+len(change.masked) == 0
}

func readHeaders(f fields.Field, partial bool) *headerChange {
	change := &headerChange{partial: partial}
	for name, field := range f.Object().All() {
		if jsondec.IsMark(name) {
			continue
		}
		if partial && !field.Given() {
			change.removed = append(change.removed, pasted.Trim(name))
			continue
		}
		name, value := headerName(field, name), pasted.Trim(field.NotNull().Text())
		switch {
		case weburl.IsReservedHeader(name):
			field.Fail("is a reserved header, which an endpoint cannot set")
		case !httpguts.ValidHeaderFieldValue(value):
			field.Fail("must not contain a line break or another control character")
		case utf8.RuneCountInString(value) > maxHeaderValueChars:
			field.Fail(fmt.Sprintf("must have at most %d characters", maxHeaderValueChars))
		case value == weburl.Masked:
			change.masked = append(change.masked, name)
		default:
			change.set = append(change.set, engine.Header{Name: name, Value: value})
		}
	}
	return change
}

func (change *headerChange) apply(c *rest.Call, e *fanout.Endpoint) error {
	for _, name := range change.masked {
		if !hasHeader(e.Headers, name) {
			return rest.Invalid("has "+weburl.Masked+" in place of a value: give the value", "body", "headers", problem.Clip([]byte(name)))
		}
	}
	if !change.partial {
		e.Headers = slices.DeleteFunc(e.Headers, func(h engine.Header) bool { return !change.keeps(c, h) })
	}
	for _, name := range change.removed {
		e.Headers = withoutHeader(e.Headers, name)
	}
	for _, h := range change.set {
		if e.Headers = append(withoutHeader(e.Headers, h.Name), h); len(e.Headers) > maxHeaders {
			return rest.Invalid(fmt.Sprintf("would be more than %d, the limit for one endpoint", maxHeaders), "body", "headers")
		}
	}
	if slices.ContainsFunc(change.kept, func(name string) bool { return !hasHeader(e.Headers, name) }) {
		c.Warn("sensitive lists a header that the endpoint does not have: give its value in headers")
	}
	size := 0
	for _, h := range e.Headers {
		size += len(h.Name) + len(h.Value)
	}
	if size > maxHeadersBytes {
		return rest.Invalid(fmt.Sprintf("would have %d bytes together; the limit is %d", size, maxHeadersBytes), "body", "headers")
	}
	return nil
}

// keeps reports whether a header outlasts a replacement. It warns of the loss of one that the caller could not read.
func (change *headerChange) keeps(c *rest.Call, h engine.Header) bool {
	isNamed := slices.ContainsFunc(slices.Concat(change.kept, change.masked), func(name string) bool { return strings.EqualFold(name, h.Name) })
	if isNamed || isProtected(c, h) || change.keepsHidden && isHidden(c, h) {
		return true
	}
	if change.kept == nil && isHidden(c, h) && !hasHeader(change.set, h.Name) {
		c.Warn("the hidden header " + h.Name + " is removed: to keep a hidden header, list it in sensitive, or use PATCH")
	}
	return false
}

func hasHeader(headers []engine.Header, name string) bool {
	return slices.ContainsFunc(headers, func(h engine.Header) bool { return strings.EqualFold(h.Name, name) })
}

func withoutHeader(headers []engine.Header, name string) []engine.Header {
	return slices.DeleteFunc(headers, func(h engine.Header) bool { return strings.EqualFold(h.Name, name) })
}
