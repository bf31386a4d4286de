package endpoints

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/valyala/fasthttp"
	"golang.org/x/net/http/httpguts"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/fanout"
)

// The limits on the headers of one endpoint.
const (
	maxHeaders          = 64
	maxHeadersBytes     = 16 << 10 // names and values together
	maxHeaderValueChars = 4096
)

// sensitiveHeaders are listed by name only.
var sensitiveHeaders = []string{"authorization", "www-authenticate", "x-api-key", "x-auth-token"}

// An endpoint cannot set headers that describe the connection, the body or the signature, or that
// address caches and cloud platforms. These lists include every header that the transport drops.
var (
	reservedHeaders = []string{
		"connection", "expect", "host", "keep-alive", "te", "trailer", "trailers", "transfer-encoding", "upgrade",
		"content-encoding", "content-language", "content-length", "content-location", "content-type",
		"user-agent", "webhook-id", "webhook-signature", "webhook-timestamp",
		"age", "cache-control", "clear-site-data", "expires", "pragma", "warning",
	}
	reservedPrefixes = []string{
		"proxy-", "svix-", "x-harepost-", "x-svix-",
		"x-amz-", "x-amzn-", "x-azure-", "x-fd-", "x-gfe", "x-goog-", "x-google",
	}
)

func isReserved(name string) bool {
	name = strings.ToLower(name)
	return slices.Contains(reservedHeaders, name) || slices.ContainsFunc(reservedPrefixes, func(p string) bool {
		return strings.HasPrefix(name, p)
	})
}

func isSensitive(h engine.Header) bool {
	return slices.Contains(sensitiveHeaders, strings.ToLower(h.Name))
}

// checkMove refuses to take sensitive headers to another origin. A customer could otherwise read
// their values by pointing the endpoint at a server of their own.
func checkMove(from, to engine.Target, headers []engine.Header) error {
	i := slices.IndexFunc(headers, isSensitive)
	if i < 0 || from.Scheme == to.Scheme && from.Host == to.Host && from.Port == to.Port {
		return nil
	}
	return rest.Invalid("cannot get another scheme, host or port while the endpoint has the hidden header "+
		headers[i].Name+": remove the header, change the URL, and set the header again", "body", "url")
}

func getHeaders(c *rest.Call) error {
	e, err := Find(c)
	if err != nil {
		return err
	}
	shown, sensitive := map[string]string{}, []string(nil)
	for _, h := range e.Headers {
		if isSensitive(h) || c.Caller.Scope != web.Full {
			sensitive = append(sensitive, h.Name)
		} else {
			shown[h.Name] = h.Value
		}
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, struct {
		Headers   map[string]string `json:"headers"`
		Sensitive []string          `json:"sensitive"`
	}{shown, sensitive})
}

func replaceHeaders(c *rest.Call) error {
	change := readHeaders(c.Body().Field("headers").Required(), false)
	_, _, err := update(c, false, change.apply)
	return c.NoContent(err)
}

func patchHeaders(c *rest.Call) error {
	in := c.Body()
	headers, deleted := in.Field("headers"), in.Field("deleteHeaders")
	if !deleted.Given() {
		headers.Required()
	}
	change := readHeaders(headers, true)
	change.removed = append(change.removed, deleted.Set(0, maxHeaders, readHeaderName)...)
	_, _, err := update(c, false, change.apply)
	return c.NoContent(err)
}

func readHeaderName(f rest.Field) string {
	name := f.AnyText()
	if !httpguts.ValidHeaderFieldName(name) {
		f.Fail("is not a legal header name")
	}
	return name
}

// A headerChange removes headers and then sets others. Names match in any case.
type headerChange struct {
	partial bool // other headers stay
	removed []string
	set     []engine.Header
}

func readHeaders(f rest.Field, partial bool) *headerChange {
	change := &headerChange{partial: partial}
	for name, field := range f.Object().All() {
		if partial && !field.Given() {
			change.removed = append(change.removed, name)
			continue
		}
		switch value := field.NotNull().AnyText(); {
		case !httpguts.ValidHeaderFieldName(name):
			field.Fail("is not a legal header name")
		case isReserved(name):
			field.Fail("is a reserved header, which an endpoint cannot set")
		case !httpguts.ValidHeaderFieldValue(value):
			field.Fail("must not contain a line break or another control character")
		case utf8.RuneCountInString(value) > maxHeaderValueChars:
			field.Fail(fmt.Sprintf("must have at most %d characters", maxHeaderValueChars))
		default:
			change.set = append(change.set, engine.Header{Name: name, Value: value})
		}
	}
	return change
}

func (change *headerChange) apply(e *fanout.Endpoint) error {
	if !change.partial {
		e.Headers = nil
	}
	for _, name := range change.removed {
		e.Headers = withoutHeader(e.Headers, name)
	}
	for _, h := range change.set {
		if e.Headers = append(withoutHeader(e.Headers, h.Name), h); len(e.Headers) > maxHeaders {
			return rest.Invalid(fmt.Sprintf("would be more than %d, the limit for one endpoint", maxHeaders), "body", "headers")
		}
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

func withoutHeader(headers []engine.Header, name string) []engine.Header {
	return slices.DeleteFunc(headers, func(h engine.Header) bool { return strings.EqualFold(h.Name, name) })
}
