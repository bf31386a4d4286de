package api

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime/debug"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/conns"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/resource"
	"github.com/harepost/harepost/api/internal/svix"
)

// headerRequestIDBytes is headerRequestID for SetCanonical, which skips normalization.
var headerRequestIDBytes = []byte(headerRequestID)

// Headers that fasthttp has no name for.
const (
	headerRequestID      = "X-Request-Id"
	headerIdempotencyKey = "Idempotency-Key"
)

// A call holds the state of one request. It is valid until the handler returns.
type call struct {
	resource.Call
	conn      *conns.Conn // nil under a caller's own fasthttp.Server
	forwarded bool        // forwarded by another node; must not be forwarded again
	stale     bool        // may be served from this node's state
	svix      bool        // the path is under /api/v1
	onBehalf  bool        // the operator chose the account with account_id
}

// serve handles a request that comes directly from a client.
func (s *Server) serve(ctx *fasthttp.RequestCtx) { s.serveCall(ctx, false) }

// serveCall handles a direct or forwarded request.
func (s *Server) serveCall(ctx *fasthttp.RequestCtx, forwarded bool) {
	start := s.now()
	setRequestID(ctx)
	if s.o.NodeID != "" {
		ctx.Response.Header.Set(headerNode, s.o.NodeID)
	}
	conn, _ := ctx.Conn().(*conns.Conn) // nil under a caller's own fasthttp.Server
	var r *route
	// fasthttp reports an empty path for a request target with control characters.
	if path := ctx.URI().PathOriginal(); len(path) == 0 || ambiguousHead(ctx.Request.Header.RawHeaders()) {
		ctx.SetConnectionClose()
		s.writeError(ctx, errMalformedHTTP)
	} else {
		var param string
		r, param = s.findRoute(path)
		err := conn.BeginRequest(r != nil && r.probe)
		if err == nil {
			err = s.dispatch(&call{Call: resource.Call{HTTP: ctx, Param: param}, conn: conn, forwarded: forwarded}, r)
		}
		if err != nil {
			s.writeError(ctx, err)
		}
	}
	if s.draining.Load() || conn.Refusal() != nil {
		ctx.SetConnectionClose()
	}
	conns.RecycleBodyBuffer(&ctx.Request) // no response refers to it
	if conn != nil {
		conn.FinishRequest(&ctx.Response)
	}
	if !forwarded { // the forwarding node counts it
		s.metrics.observe(r, ctx.Response.StatusCode(), s.now().Sub(start))
	}
}

// dispatch selects and runs the handler, and converts a panic to an error.
func (s *Server) dispatch(c *call, r *route) (err error) {
	ctx := c.HTTP
	defer func() {
		if v := recover(); v != nil {
			err = &panicError{value: v, stack: debug.Stack()}
		}
	}()
	if c.svix = svix.Owns(ctx.URI().PathOriginal()); c.svix {
		if done, err := beginSvix(c, r); done {
			return err
		}
	}
	if r == nil {
		return problem.ErrNotFound
	}
	method := ctx.Method()
	h := r.methods[string(method)]
	switch {
	case h != nil:
	case string(method) == "HEAD" && r.methods["GET"] != nil:
		h = r.methods["GET"] // fasthttp leaves the body out
	case string(method) == "OPTIONS":
		ctx.Response.Header.Set(fasthttp.HeaderAllow, r.allow)
		ctx.SetStatusCode(fasthttp.StatusNoContent)
		return nil
	default:
		ctx.Response.Header.Set(fasthttp.HeaderAllow, r.allow)
		return &problem.Problem{
			Status:  fasthttp.StatusMethodNotAllowed,
			Message: "method not allowed",
			Detail:  r.path + " supports " + r.allow,
		}
	}
	if e := ctx.Request.Header.Peek(fasthttp.HeaderContentEncoding); len(e) > 0 && string(e) != "identity" {
		return &problem.Problem{
			Status:  fasthttp.StatusUnsupportedMediaType,
			Message: "request is encoded",
			Detail:  "send the JSON without Content-Encoding",
		}
	}
	c.Reads = ctx.IsGet() || ctx.IsHead()
	if err := c.readConsistency(); err != nil {
		return err
	}
	if c.conn != nil && !c.conn.HasAccount() {
		s.auth.identify(c)
	}
	if err := s.reserveResponse(c, s.estimateResponse(c, r)); err != nil {
		return err
	}
	if r.session {
		return s.handleSession(c, r, h)
	}
	return s.handle(c, r, h)
}

// A panicError is a handler's panic.
type panicError struct {
	value any
	stack []byte
}

func (e *panicError) Error() string { return fmt.Sprintf("panic: %v", e.value) }

// writeError responds with err, and logs it if it is an internal error.
func (s *Server) writeError(ctx *fasthttp.RequestCtx, err error) {
	p := s.problemOf(err)
	if _, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		p = p.WithContentType(ctx.Request.Header.ContentType(), ctx.PostBody())
	}
	s.logProblem(ctx, err, p)
	writeProblem(ctx, svix.Owns(ctx.URI().PathOriginal()), err, p)
}

// logProblem logs err if it is an internal error.
func (s *Server) logProblem(ctx *fasthttp.RequestCtx, err error, p *problem.Problem) {
	if p.Status == fasthttp.StatusInternalServerError {
		attrs := []any{
			slog.String("request_id", string(ctx.Response.Header.Peek(headerRequestID))),
			slog.String("method", string(ctx.Method())),
			slog.Any("error", p.Cause),
		}
		var pe *panicError
		if errors.As(err, &pe) {
			attrs = append(attrs, slog.String("stack", string(pe.stack)))
		}
		s.log.Error("request failed", attrs...)
	}
}

// setRequestID echoes the client's X-Request-Id if it is safe to log, and generates one otherwise.
func setRequestID(ctx *fasthttp.RequestCtx) {
	id := ctx.Request.Header.Peek(headerRequestID)
	if !isRequestID(id) {
		const hex = "0123456789abcdef"
		var buf [16]byte
		n := rand.Uint64()
		for i := range buf {
			buf[i] = hex[n>>(4*i)&15]
		}
		id = buf[:]
	}
	ctx.Response.Header.SetCanonical(headerRequestIDBytes, id)
}

func isRequestID(id []byte) bool {
	if len(id) == 0 || len(id) > 128 {
		return false
	}
	for _, c := range id {
		switch {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9':
		case bytes.IndexByte([]byte("-_.:/=+"), c) >= 0:
		default:
			return false
		}
	}
	return true
}
