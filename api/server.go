package api

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/conns"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/resource"
	"github.com/harepost/harepost/api/internal/sendreq"
	"github.com/harepost/harepost/api/internal/session"
	"github.com/harepost/harepost/api/internal/targeturl"
	"github.com/harepost/harepost/engine"
)

// A Server serves the API of one engine. Its methods may be called
// concurrently.
type Server struct {
	o         Options
	engine    *engine.Engine
	auth      *authorizer
	routes    router
	svix      *svixRoutes
	console   *route
	signIns   *session.Limiter
	sends     *sendreq.Parser
	resources *resource.Handlers
	health    *health
	metrics   *apiMetrics
	proxy     *proxy
	log       *slog.Logger
	now       func() time.Time
	scrubWait time.Duration // how long a response waits for a scrub

	sendTooLarge, batchTooLarge *problem.Problem // preallocated, since every large body needs one

	http     fasthttp.Server
	conns    *conns.Tracker
	draining atomic.Bool

	// ctx is passed to the engine. It is canceled when Shutdown ends or times out, not when it
	// starts, so that a send that is being synced gets its response.
	ctx    context.Context
	cancel context.CancelFunc
}

// New returns a server that is not listening yet. The caller owns the engine: Shutdown does not
// close it.
func New(e *engine.Engine, o Options) (*Server, error) {
	o = o.withDefaults()
	if err := o.validate(); err != nil {
		return nil, err
	}
	s := &Server{o: o, engine: e, sends: newSendParser(e, &o), log: o.Logger, now: time.Now, scrubWait: defaultScrubWait}
	var err error
	if s.console, err = newConsoleRoute(o.Console); err != nil {
		return nil, err
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.auth = &authorizer{ctx: s.ctx, engine: e, openSignup: o.OpenSignup, console: !o.Console.Disabled}
	s.signIns = session.NewLimiter()
	s.SetAdminToken(o.AdminToken)
	s.resources = &resource.Handlers{
		Engine: e, Context: s.ctx, Auth: s.auth, MaxWarnings: o.Warnings, TrustedAccounts: o.TrustedAccounts,
	}
	s.health = &health{o: &s.o, engine: e, draining: &s.draining}
	s.sendTooLarge = tooLarge(o.RequestBytes, "--max-request-bytes")
	s.batchTooLarge = tooLarge(o.BatchBytes, "--max-batch-bytes")
	if s.svix, err = newSvixRoutes(s); err != nil {
		s.cancel()
		return nil, err
	}
	s.auth.tokens = s.svix.Tokens
	s.routes = s.routeTable()
	s.metrics = newMetrics(s.routes)
	s.console.metrics.Store(s.metrics.newRoute(s.console.path, codes))
	s.metrics.set.NewGauge("harepost_accepting_sends", s.health.acceptsSends)
	s.conns = conns.New(connsConfig(&o), s.metrics.set)
	s.proxy = newProxy(&s.o, s.metrics.set)
	s.setHTTP()
	return s, nil
}

func newSendParser(e *engine.Engine, o *Options) *sendreq.Parser {
	return &sendreq.Parser{
		Headers:             o.Headers,
		HeadersBytes:        o.HeadersBytes,
		MetadataBytes:       o.MetadataBytes,
		IdempotencyKeyChars: o.IdempotencyKeyChars,
		Labels:              o.Labels,
		LabelChars:          o.LabelChars,
		Warnings:            o.Warnings,
		MaxDelay:            o.MaxDelay,
		Targets: targeturl.Rules{
			AllowHTTP: o.AllowHTTPTargets, Loopback: o.Dev, MaxChars: o.URLChars, PrivateNames: o.PrivateNames,
		},
		TrustedTargets: targeturl.Rules{Trusted: true, MaxChars: o.URLChars},
		Engine:         e,
	}
}

func connsConfig(o *Options) *conns.Config {
	return &conns.Config{
		Connections:        o.Connections,
		AddressConnections: o.AddressConnections,
		SpareConnections:   o.SpareConnections,
		BodyBytes:          o.BodyBytes,
		AccountBodyBytes:   o.AccountBodyBytes,
		ResponseBytes:      o.ResponseBytes,
		LingerTimeout:      o.LingerTimeout,
		Logger:             o.Logger,
		MaxBodyBytes:       max(o.RequestBytes, o.BatchBytes),
		MinTimeout:         min(o.ReadTimeout, o.WriteTimeout, o.IdleTimeout),
		SharedResponse:     openAPI,
	}
}

// setHTTP configures fasthttp, which has no timeouts by default.
func (s *Server) setHTTP() {
	s.http.Handler = s.serve
	s.http.ErrorHandler = s.serveError
	s.http.HeaderReceived = s.limitBody
	s.http.ExpectHandler = s.expect
	s.http.ConnState = conns.TrackState
	s.http.Logger = printfLogger{s.log}
	s.http.Concurrency = math.MaxInt32 // s.conns enforces the limit
	s.http.MaxRequestsPerConn = s.o.RequestsPerConn
	s.http.ReadBufferSize = s.o.ReadBufferBytes
	s.http.WriteBufferSize = 4 << 10
	s.http.ReadTimeout = s.o.ReadTimeout
	s.http.WriteTimeout = s.o.WriteTimeout
	s.http.IdleTimeout = s.o.IdleTimeout
	s.http.MaxRequestBodySize = s.o.RequestBytes
	s.http.CloseOnShutdown = true
	s.http.NoDefaultServerHeader = true
	s.http.NoDefaultContentType = true // every response with a body sets its own
	s.http.SecureErrorLogMessage = true
	s.http.DisablePreParseMultipartForm = true
	s.http.LazyRequestTime = true // the handler reads the clock itself
}

// Serve serves requests on ln until Shutdown, then closes ln and returns nil. For TLS, pass a TLS
// listener. Serve may be called for several listeners.
func (s *Server) Serve(ln net.Listener) error {
	if err := s.http.Serve(s.conns.Listen(ln)); err != nil {
		return fmt.Errorf("api: serve on %s: %w", ln.Addr(), err)
	}
	return nil
}

// Handler returns the request handler, for use with the caller's own fasthttp.Server. That server
// must set its own limits.
func (s *Server) Handler() fasthttp.RequestHandler { return s.serve }

// PeerHandler returns the handler for requests forwarded by other nodes. It never forwards them
// again. The caller must authenticate the node and limit body sizes.
func (s *Server) PeerHandler() fasthttp.RequestHandler {
	return func(ctx *fasthttp.RequestCtx) { s.serveCall(ctx, true) }
}

// Drain makes GET /readyz fail and closes each connection after its next response, so that load
// balancers switch to other servers. Requests are still served.
func (s *Server) Drain() { s.draining.Store(true) }

// Shutdown stops listening, waits for running requests and closes idle connections. If ctx ends
// first, it cancels the context of running engine calls without waiting for them, closes all
// connections and returns ctx's error. It may be called twice, and before Serve, which then returns
// immediately.
func (s *Server) Shutdown(ctx context.Context) error {
	s.Drain()
	defer s.cancel()
	s.conns.Stop()
	err := s.http.ShutdownWithContext(ctx)
	if ctx.Err() != nil {
		s.cancel()
	}
	s.conns.CloseAll()
	if err != nil && !errors.Is(err, net.ErrClosed) {
		return fmt.Errorf("api: shut down: %w", err)
	}
	return nil
}

// printfLogger adapts slog to fasthttp. The messages concern single connections, and contain no
// request data because of SecureErrorLogMessage.
type printfLogger struct{ log *slog.Logger }

func (l printfLogger) Printf(format string, args ...any) {
	l.log.Debug("http: " + fmt.Sprintf(format, args...))
}
