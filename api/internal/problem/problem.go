// Package problem defines the API's error responses.
//
// A Problem is an error that handlers return and the server writes. Clients may match its Message,
// so that text must not change. Its Detail is for people: it names the field, the value and the
// fix.
package problem

import (
	"bytes"
	"strconv"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/internal/pasted"
)

// A Problem is an error response: a status code and the JSON object {"error", "detail"}.
type Problem struct {
	Status  int    `json:"-"`
	Message string `json:"error"`           // A short description of the error
	Detail  string `json:"detail,omitzero"` // Further details, such as the invalid value, the allowed values or a remedy
	// Only from /readyz: the kind of the condition that is the cause, if there is one
	Condition string `json:"condition,omitzero" schema:"maxLength: 64, examples: [encryption_keys_missing]"`

	RetryAfter time.Duration `json:"-"` // header Retry-After in whole seconds, rounded up; zero: none
	Fields     any           `json:"-"` // a struct with further members, which come first
	Cause      error         `json:"-"` // logged with a 500
}

func (p *Problem) Error() string {
	if p.Detail == "" {
		return p.Message
	}
	return p.Message + ": " + p.Detail
}

// RetrySeconds is RetryAfter in whole seconds, rounded up.
func (p *Problem) RetrySeconds() int64 {
	return int64((p.RetryAfter + time.Second - 1) / time.Second)
}

func (p *Problem) Unwrap() error { return p.Cause }

// WithContentType adds the request's Content-Type to a JSON syntax error if the type explains it,
// as for a form. It omits the parser's message if the body does not even start like JSON.
func (p *Problem) WithContentType(header, body []byte) *Problem {
	kind, _, _ := strings.Cut(string(header), ";")
	if kind = strings.TrimSpace(kind); kind == "" || strings.Contains(strings.ToLower(kind), "json") {
		return p
	}
	explained := *p
	explained.Detail = "the body must be JSON, and its Content-Type is " + Quote([]byte(kind))
	if body = bytes.TrimSpace(body); len(body) > 0 && (body[0] == '{' || body[0] == '[') {
		explained.Detail += ": " + p.Detail
	}
	return &explained
}

// WithFlawOf returns the refusal of a token with the flaw that explains it, if there is one. The result wraps p.
func (p *Problem) WithFlawOf(token []byte) *Problem {
	flaw := pasted.TokenFlaw(string(token))
	if flaw == "" {
		return p
	}
	explained := *p
	explained.Detail, explained.Cause = flaw, p
	return &explained
}

// SetHeaders sets the headers that an error response has in every dialect.
func (p *Problem) SetHeaders(ctx *fasthttp.RequestCtx) {
	if p.RetryAfter > 0 {
		ctx.Response.Header.Set(fasthttp.HeaderRetryAfter, strconv.FormatInt(p.RetrySeconds(), 10))
	}
	if p.Status == fasthttp.StatusUnauthorized {
		ctx.Response.Header.Set(fasthttp.HeaderWWWAuthenticate, `Bearer realm="harepost"`)
	}
}

// Write writes the status and the body of an error response in the shape of /v1.
func Write(ctx *fasthttp.RequestCtx, p *Problem) {
	_ = jsonenc.RespondLine(ctx, p.Status, p.Fields, p)
}

// ErrNotFound is the response for an unknown path or resource.
var ErrNotFound = &Problem{Status: fasthttp.StatusNotFound, Message: "not found"}
