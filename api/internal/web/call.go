package web

import (
	"bytes"
	"context"
	"unsafe"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/conns"
	"github.com/harepost/harepost/engine"
)

// Headers that fasthttp has no name for.
const (
	HeaderRequestID      = "X-Request-Id"
	HeaderIdempotencyKey = "Idempotency-Key"
)

// A Call holds the state of one request. It is valid until the handler returns.
type Call struct {
	*Env
	Match
	HTTP      *fasthttp.RequestCtx
	Conn      *conns.Conn // nil under a caller's own fasthttp.Server
	Dialect   *Dialect
	Route     *Route
	Forwarded bool // by another node; it must not be forwarded again

	// Context is Env.Context with the actor of the audit trail. Every change must be made with it.
	Context context.Context

	Account engine.AccountID // the authenticated account, on routes that have one
	Caller  Caller
	State   any // what else Dialect.Authenticate has found out

	// Reads means that the response may rest on this node's state alone, so the node must still be
	// the leader afterwards. Otherwise the request is repeated. It is set for every GET, and a
	// handler sets it for a dry run.
	Reads bool

	// LargeResponse lets Dialect.Begin give one request the effect of the flag LargeResponse.
	LargeResponse bool

	// IsDuplicate means that the handler's error only says that the message is already stored.
	IsDuplicate bool
}

// Authenticate checks the credentials of a routed call, and their scope against the route's.
func (c *Call) Authenticate() error {
	c.Caller = Caller{}
	if c.Dialect.Authenticate != nil {
		if err := c.Dialect.Authenticate(c); err != nil {
			return err
		}
	}
	return c.Caller.Require(c.Route.Scope)
}

// Identify returns the payer of the call, and records it on the connection.
func (c *Call) Identify() conns.Payer {
	if c.Dialect.Identify == nil {
		return conns.Anonymous
	}
	payer := c.Dialect.Identify(&c.HTTP.Request.Header)
	if payer != conns.Anonymous {
		c.Conn.SetPayer(payer)
	}
	return payer
}

// ForwardScheme notes the client's use of TLS in the request, as a reverse proxy would. It must be
// called on the first node, before a handler that uses package publicurl.
func (c *Call) ForwardScheme() {
	if !c.Forwarded && (c.Conn.IsTLS() || c.HTTP.IsTLS()) {
		c.HTTP.Request.Header.Set(fasthttp.HeaderXForwardedProto, "https")
	}
}

// Traceparent returns the caller's trace context, if tracing is on. It is not validated, and aliases the request.
func (c *Call) Traceparent() string {
	if !c.Engine.IsTracing() {
		return ""
	}
	value := c.HTTP.Request.Header.Peek("Traceparent")
	return unsafe.String(unsafe.SliceData(value), len(value))
}

// ReadResponseBytes is the estimated size of an ordinary read's response.
const ReadResponseBytes = 64 << 10

// ReplaceReservation is ReserveResponse for a response that has turned out larger than its estimate.
func (c *Call) ReplaceReservation(n int) error {
	if c.Conn == nil {
		return nil
	}
	return c.Conn.ReserveResponse(c.Identify(), int64(n))
}

// ReserveResponse waits for memory for a response of about n bytes, if that is large. The
// estimate holds until the real size is known, and only the first one counts.
func (c *Call) ReserveResponse(n int) error {
	if n <= conns.SmallBodyBytes || c.Conn == nil || c.Conn.HasReservedResponse() {
		return nil
	}
	return c.Conn.ReserveResponse(c.Identify(), int64(n))
}

// NoContent responds with 204 if err is nil, and returns err.
func (c *Call) NoContent(err error) error {
	if err == nil {
		c.HTTP.SetStatusCode(fasthttp.StatusNoContent)
	}
	return err
}

// BatchResponse lets a hot route's response be sent together with other connections' responses.
func (c *Call) BatchResponse() {
	if !c.HTTP.Request.Header.ConnectionClose() {
		c.Conn.BatchResponse()
	}
}

// IsCurrent reports whether the result of a handler that started in term may be sent. Reads and
// refusals require that this node was the only leader throughout. A committed write is always
// current. It must be called in a cluster.
func (c *Call) IsCurrent(term uint64, err error) bool {
	return !c.Reads && !c.IsRefusal(err) || c.Cluster.Certain() && c.Term() == term
}

// Bearer returns the bearer token of the Authorization header, or nil.
func Bearer(h *fasthttp.RequestHeader) []byte {
	const scheme = "Bearer "
	v := h.Peek(fasthttp.HeaderAuthorization)
	if len(v) < len(scheme) || !bytes.EqualFold(v[:len(scheme)], []byte(scheme)) {
		return nil
	}
	return bytes.Trim(v[len(scheme):], " ")
}

// maxWarningBytes keeps a response's headers within nginx's default buffer of 4 KiB.
const maxWarningBytes = 2048

// Warn adds a warning to a response that has no field for it, as under /api/v1 and /v2. It ignores an
// empty one, and a repeated one.
func (c *Call) Warn(text string) {
	const header = "X-Harepost-Warning"
	earlier := c.HTTP.Response.Header.Peek(header)
	if bytes.Contains(earlier, []byte(text)) {
		return
	}
	if len(earlier) > 0 {
		text = string(earlier) + "; " + text
	}
	c.HTTP.Response.Header.Set(header, text[:min(len(text), maxWarningBytes)])
}
