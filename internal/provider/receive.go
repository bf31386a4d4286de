package provider

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/internal/bodytext"
)

// An Incoming is a request that has not been verified. Receive's result may alias it.
type Incoming struct {
	Method  string
	Query   string   // as it was sent, without "?"
	Headers []Header // all of them, with names in any case
	Body    []byte
	Now     time.Time

	// URLs returns the URLs, without the query, that the provider may have been given. The first is the
	// configured one. It is called only for a provider that signs the URL.
	URLs func() []string
}

// A Request is what is kept of a received request, besides its body and its content type.
type Request struct {
	Method  string
	Query   string
	Headers []Header // may be shown, and go to any endpoint

	// Confidential has signatures and tokens that Sign cannot make again. They are never shown, and go
	// only where Sign's headers may.
	Confidential []Header

	Verified bool // it has passed a check; false for NameNone
}

// Text returns the request's body as a script gets it: decompressed, and in UTF-8.
func (r *Request) Text(body []byte) []byte {
	headers := request{headers: r.Headers}
	return bodytext.ToUTF8(bodytext.Decompress(body, headers.header("Content-Encoding")), headers.header("Content-Type"))
}

// A Response is the response to the provider.
type Response struct {
	Status            int
	ContentType, Body string
}

// A Refusal says why a request is not accepted.
type Refusal struct {
	Status int
	Code   string // one of Codes
	Reason string // for the inbox's owner: the cause and what to do; it has no secret, and nothing of the URL's path

	Authenticate string // if not empty, the value of the response's WWW-Authenticate header
}

// Codes lists the codes of refusals. They are labels of a metric.
var Codes = []string{"no_secret", "no_signature", "wrong_signature", "wrong_url", "old_timestamp", "bad_handshake", "wrong_method"}

// A Result is the decision on a request.
type Result struct {
	Refusal *Refusal // if not nil, no other field is set

	Response    Response
	IsHandshake bool // it only needs the response, and is not stored

	Key       string // for duplicates; empty, or a name as from EventID
	EventType string // a name as from TypeName
	Request   Request

	// Awaits names the request, as in "a slash command", if the provider acts on the handler's response to it.
	Awaits string
}

func refuse(status int, code, format string, args ...any) *Refusal {
	return &Refusal{Status: status, Code: code, Reason: fmt.Sprintf(format, args...)}
}

const plainText = "text/plain; charset=utf-8"

// Receive verifies a request with any of the secrets, and describes it. Without secrets, it refuses
// the request with 503 unless the provider has no check.
func (p *Provider) Receive(in *Incoming, secrets []string, verifyToken string) Result {
	r := p.requestOf(in)
	handshake, refusal := r.admit(in, secrets, verifyToken)
	switch {
	case refusal != nil:
		return Result{Refusal: refusal}
	case handshake != nil:
		return Result{Response: *handshake, IsHandshake: true}
	}
	result := Result{
		Response: Response{cmp.Or(p.ResponseStatus, http.StatusOK), p.ResponseContentType, p.ResponseBody},
		Key:      r.key(), EventType: r.typeName(), Request: r.kept(),
	}
	if p.awaits != nil {
		result.Awaits = p.awaits(r)
	}
	return result
}

func (p *Provider) requestOf(in *Incoming) *request {
	r := &request{Provider: p, method: in.Method, query: in.Query, headers: in.Headers, body: in.Body}
	r.hasOtherPrefix = p.otherPrefix[0] != "" && r.header(p.Header) == ""
	return r
}

// Identify reports whether a refused request looks like one of the provider's events, and returns the
// provider's id for it, if it has one. Neither is verified.
func (p *Provider) Identify(in *Incoming) (id string, isEvent bool) {
	r := p.requestOf(in)
	r.isRefused = true
	if r.method != http.MethodPost && r.method != http.MethodPut || p.Check != checkNone && r.header(p.Header) == "" {
		return "", false
	}
	if strings.Contains(p.Key, "body_hash") { // the provider does not know that
		return "", true
	}
	return r.key(), true
}

// admit returns the response to a handshake, a refusal, or neither for an event.
func (r *request) admit(in *Incoming, secrets []string, verifyToken string) (*Response, *Refusal) {
	if slices.Contains(secrets, "") { // a stranger can sign with the empty key
		secrets = slices.DeleteFunc(slices.Clone(secrets), func(s string) bool { return s == "" })
	}
	switch isGet := r.method == http.MethodGet; {
	case (isGet || r.method == http.MethodHead) && r.query == "":
		return &Response{http.StatusOK, plainText, "This is an inbox for webhooks. Send them with POST.\n"}, nil
	case isGet && r.NeedsVerifyToken && strings.Contains(r.query, "hub."):
		return metaHandshake(r.query, verifyToken)
	case r.method != http.MethodPost && r.method != http.MethodPut:
		return nil, refuse(http.StatusMethodNotAllowed, "wrong_method",
			"the method is %.20q, and an inbox accepts only POST and PUT: choose POST at the sender", r.method)
	case r.Check == checkNone:
		return nil, nil
	case r.Name == "slack" && isSlackProbe(r):
		return &Response{Status: http.StatusOK}, nil
	case len(secrets) == 0:
		return nil, refuse(http.StatusServiceUnavailable, "no_secret", "the inbox has no secret yet, or only a placeholder: set it to the sender's %s", r.SecretName)
	}
	secret, refusal := r.verify(in, secrets)
	if refusal != nil && r.Check == checkBasic { // some senders authenticate only after this challenge
		refusal.Authenticate = `Basic realm="inbox"`
	}
	if refusal != nil || r.handshake == nil {
		return nil, refusal
	}
	return r.handshake(r, secret), nil
}
