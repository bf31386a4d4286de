package web

import (
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/conns"
	"github.com/harepost/harepost/api/internal/problem"
)

// A Dialect is one API on the engine. Only Routes and WriteError are required.
type Dialect struct {
	// Root is the path below which the dialect responds, such as "/api/v1". The dialect without a
	// root gets all other paths.
	Root   string
	Routes []Route

	// Find matches an undecoded path, for a dialect that accepts other spellings than Router.Match.
	Find func(rt *Router, path []byte) Match

	// LimitBody returns the limit for a body above conns.SmallBodyBytes, or refuses the request. It
	// runs before the body is read, and must change nothing. r is nil for an unknown path.
	LimitBody func(r *Resource, h *fasthttp.RequestHeader, u *fasthttp.URI) (BodyLimit, error)

	// Begin sees every request first, also for an unknown path or method. It reports whether the
	// request is finished.
	Begin func(*Call) (done bool, err error)

	// Identify returns the payer of a request's connection and response, or
	// conns.Anonymous. It authorizes nothing, and must change nothing.
	Identify func(*fasthttp.RequestHeader) conns.Payer

	// Admit may delay or refuse a routed call before it takes memory for a response. It runs on every
	// node that the request passes. Unless finish is nil, the server calls it after the handler.
	Admit func(*Call) (finish func(), err error)

	// Authenticate checks the credentials against the route's Access, and sets Call.Account and
	// Call.Caller. It runs again after a change of leader.
	Authenticate func(*Call) error

	// RefusesEarly means that Authenticate changes nothing. It then also decides on
	// "Expect: 100-continue".
	RefusesEarly bool

	// WriteError writes the status and the body for err, whose general response is p. The server has
	// set Retry-After and WWW-Authenticate.
	WriteError func(ctx *fasthttp.RequestCtx, err error, p *problem.Problem)

	// Statuses are the status codes that the dialect has beyond the server's, for its metrics.
	Statuses []int

	// LazyMetrics creates the series of a path at its first request. Most servers use few paths of
	// an optional API, and all of them would double the size of a scrape.
	LazyMetrics bool
}

// A Handler writes the response to a call, or returns an error to respond with.
type Handler func(*Call) error

// A Route is one operation of a dialect.
type Route struct {
	Method string
	Path   string // the whole path as documented, with parameters such as {id}, and at its end {rest...}
	Access Access
	Scope  Scope // required; Call.Authenticate enforces it
	Handle Handler
	Flags  Flags
	Doc    Doc // required in /v1 and /api/v1

	// Around, if set, runs on every node that the request passes, and must call next to continue.
	// On a follower, next forwards the request.
	Around func(c *Call, next Handler) error

	// Outer is like Around, but also wraps Dialect.Admit and the reservation of the response. It may call
	// next repeatedly, and wait between the calls.
	Outer func(c *Call, next Handler) error
}

// Access says which credentials a route requires. Each dialect defines its own values.
type Access uint8

// Public routes require no credentials, in any dialect.
const Public Access = 0

// Flags change how the server treats a route.
type Flags uint16

const (
	// Local routes are never forwarded to the leader.
	Local Flags = 1 << iota
	// Probe routes are also served above the connection limit.
	Probe
	// LargeResponse marks a GET whose response may contain payloads or responses of receivers.
	LargeResponse
	// ForeignQuery marks a route whose query is a part of the URL in its path, and has no parameters.
	ForeignQuery
	// ForeignBody marks a route that takes its body as it comes, even with a Content-Encoding.
	ForeignBody
	// SentOnce marks a route whose callers may never repeat a refused request. It outlasts an election.
	SentOnce
	// DryRun marks a route whose handler changes nothing if Call.AsksDryRun is true.
	DryRun
	// ParsedOnce marks a hot route whose body only its handler reads. A dry run there is an unknown field.
	ParsedOnce
	// DialectFlag is the first flag that a dialect may define for itself.
	DialectFlag
)

// A BodyLimit is what a request may use for a large body. The zero value allows none.
type BodyLimit struct {
	Payer    conns.Payer // the body counts against its share of the memory
	MaxBytes int
	Flag     string // the flag of `harepost serve` that sets MaxBytes, if any

	// KeepsHead gives Dialect.WriteError the request's head, also if the body is not read.
	KeepsHead bool
}

// TooLarge returns the error for a body above the limit. size is its declared size, or negative.
func (l BodyLimit) TooLarge(size int) *problem.Problem {
	detail := "the limit is " + strconv.Itoa(l.MaxBytes) + " bytes"
	if l.Flag != "" {
		detail += " (the server's " + l.Flag + ")"
	}
	if size >= 0 {
		detail = "the body has " + strconv.Itoa(size) + " bytes; " + detail
	}
	return &problem.Problem{Status: fasthttp.StatusRequestEntityTooLarge, Message: "request body is too large", Detail: detail}
}
