package api

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/url"
	"runtime/debug"
	"strings"
	"time"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/engine"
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
	http      *fasthttp.RequestCtx
	conn      *conn            // nil under a caller's own fasthttp.Server
	account   engine.AccountID // of the API key, where the route asks for one
	param     string           // the path's one variable element, where the route has one
	received  time.Time        // when the request had been read completely
	forwarded bool             // forwarded by another node; must not be forwarded again
	reads     bool             // it changes nothing
	stale     bool             // may be served from this node's state
}

// access is the kind of credential that a route requires.
type access uint8

const (
	public  access = iota // no key
	account               // an API key
	owner                 // an API key, or the admin token with the parameter account_id
	signup                // the admin token; none for POST with open sign-up
	admin                 // the admin token
)

// A handler writes the response to a call, or returns an error to respond with.
type handler func(c *call) error

// A route is one path with its methods.
type route struct {
	path    string // as documented; also the metrics label
	param   bool   // the path has a variable element
	access  access
	methods map[string]handler
	allow   string // value of the header Allow
	probe   bool   // also served on spare connections
	local   bool   // never forwarded to the leader
	metrics *routeMetrics
}

// routeTable returns the routes by path. Keys omit the parameter, as in "/v1/deliveries/" and
// "/v1/deliveries//replay".
func (s *Server) routeTable() map[string]*route {
	table := map[string]*route{}
	add := func(path string, required access, methods map[string]handler) {
		key, param := path, false
		if before, after, found := strings.Cut(path, "{"); found {
			_, after, _ = strings.Cut(after, "}")
			key, param = before+after, true
		}
		table[key] = &route{path: path, param: param, access: required, methods: methods, allow: allow(methods)}
	}
	add("/v1/send", account, map[string]handler{"POST": s.send})
	add("/v1/send/batch", account, map[string]handler{"POST": s.sendBatch})
	add("/v1/deliveries", account, map[string]handler{"GET": s.listDeliveries})
	add("/v1/deliveries/{id}", account, map[string]handler{"GET": s.getDelivery})
	add("/v1/deliveries/cancel", account, map[string]handler{"POST": s.cancelDeliveries})
	add("/v1/deliveries/{id}/cancel", account, map[string]handler{"POST": s.cancelDelivery})
	add("/v1/deliveries/{id}/replay", account, map[string]handler{"POST": s.replayDelivery})
	add("/v1/dead-letters", account, map[string]handler{"GET": s.listDeadLetters, "DELETE": s.purgeDeadLetters})
	add("/v1/dead-letters/replay", account, map[string]handler{"POST": s.replayDeadLetters})
	add("/v1/replays", account, map[string]handler{"GET": s.listReplays})
	add("/v1/replays/{id}", account, map[string]handler{"GET": s.getReplay})
	add("/v1/replays/{id}/cancel", account, map[string]handler{"POST": s.cancelReplay})
	add("/v1/jobs", account, map[string]handler{"GET": s.listJobs})
	add("/v1/jobs/{id}", account, map[string]handler{"GET": s.getJob})
	add("/v1/jobs/{id}/cancel", account, map[string]handler{"POST": s.cancelJob})
	add("/v1/domains", account, map[string]handler{"GET": s.listDomains, "POST": s.addDomain})
	add("/v1/domains/verify", account, map[string]handler{"POST": s.verifyDomain})
	add("/v1/domains/{domain}", account, map[string]handler{"GET": s.getDomain, "DELETE": s.deleteDomain})
	add("/v1/destinations", owner, map[string]handler{"GET": s.listDestinations})
	add("/v1/destinations/{host}", owner, map[string]handler{"GET": s.getDestination, "PATCH": s.changeDestination})
	add("/v1/destinations/{host}/pause", owner, map[string]handler{"POST": s.pauseDestination})
	add("/v1/destinations/{host}/resume", owner, map[string]handler{"POST": s.resumeDestination})
	add("/v1/keys", account, map[string]handler{"GET": s.listKeys, "POST": s.createKey})
	add("/v1/keys/{id}", account, map[string]handler{"DELETE": s.deleteKey})
	add("/v1/signing-secret", account, map[string]handler{"GET": s.getSigningSecret})
	add("/v1/signing-secret/rotate", account, map[string]handler{"POST": s.rotateSigningSecret})
	add("/v1/accounts", signup, map[string]handler{"GET": s.listAccounts, "POST": s.createAccount})
	add("/v1/accounts/{id}", admin, map[string]handler{"GET": s.getAccount, "PATCH": s.changeAccount, "DELETE": s.deleteAccount})
	add("/v1/backup", admin, map[string]handler{"GET": s.getBackup})
	add("/v1/cluster", admin, map[string]handler{"GET": s.getCluster})
	add("/v1/cluster/snapshot", admin, map[string]handler{"POST": s.snapshotCluster})
	add("/v1/cluster/transfer", admin, map[string]handler{"POST": s.transferCluster})
	add("/v1/cluster/nodes/{id}", admin, map[string]handler{"DELETE": s.removeNode})
	add("/healthz", public, map[string]handler{"GET": s.healthz})
	add("/readyz", public, map[string]handler{"GET": s.readyz})
	add("/metrics", public, map[string]handler{"GET": s.writeMetrics})
	add("/v1/openapi.json", public, map[string]handler{"GET": s.getOpenAPI})
	for _, path := range []string{"/healthz", "/readyz", "/metrics"} {
		table[path].probe = true
	}
	for _, path := range []string{"/healthz", "/readyz", "/metrics", "/v1/openapi.json", "/v1/backup", "/v1/cluster", "/v1/cluster/snapshot"} {
		table[path].local = true
	}
	return table
}

// allow returns the Allow header for methods. GET implies HEAD, and OPTIONS is always allowed.
func allow(methods map[string]handler) string {
	var list []string
	for _, m := range []string{"GET", "HEAD", "POST", "PATCH", "DELETE", "OPTIONS"} {
		if _, ok := methods[m]; ok || m == "OPTIONS" || m == "HEAD" && methods["GET"] != nil {
			list = append(list, m)
		}
	}
	return strings.Join(list, ", ")
}

// find returns the route for a path, and its percent-decoded parameter.
//
// It ignores the extra slashes that result from joining a base URL and a path, but only on account
// routes. A proxy may restrict the other routes by path, and another spelling must not bypass it.
func (s *Server) find(path []byte) (r *route, param string) {
	if r, param = s.match(path); r != nil {
		return r, param
	}
	if r, param = s.match(s.trimPath(path)); r == nil || r.access != account && r.access != owner {
		return nil, ""
	}
	return r, param
}

// trimPath removes repeated slashes around /v1 and trailing slashes. It keeps an empty parameter:
// "/v1/domains/" is a missing domain, not the list.
func (s *Server) trimPath(path []byte) []byte {
	rest, ok := bytes.CutPrefix(bytes.TrimLeft(path, "/"), []byte("v1/"))
	if !ok {
		return nil
	}
	path = append([]byte("/v1/"), bytes.TrimLeft(rest, "/")...)
	for len(path) > 0 && path[len(path)-1] == '/' && s.routes[string(path)] == nil {
		path = path[:len(path)-1]
	}
	return path
}

// match returns the route for an exact path. A parameter is the last or second-to-last element.
// Routes without a parameter take precedence.
func (s *Server) match(path []byte) (r *route, param string) {
	if r := s.routes[string(path)]; r != nil && !r.param {
		return r, ""
	}
	last := bytes.LastIndexByte(path, '/')
	if last < 0 {
		return nil, ""
	}
	if r := s.routes[string(path[:last+1])]; r != nil && r.param {
		return r.withParam(path[last+1:])
	}
	before := bytes.LastIndexByte(path[:last], '/')
	if before < 0 {
		return nil, ""
	}
	if r := s.routes[string(path[:before+1])+string(path[last:])]; r != nil && r.param {
		return r.withParam(path[before+1 : last])
	}
	return nil, ""
}

// withParam returns r and the decoded parameter, or nil if the parameter is empty or invalid.
func (r *route) withParam(raw []byte) (*route, string) {
	param, err := url.PathUnescape(string(raw))
	if err != nil || param == "" {
		return nil, ""
	}
	return r, param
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
	conn, _ := ctx.Conn().(*conn) // nil under a caller's own fasthttp.Server
	var r *route
	// fasthttp reports an empty path for a request target with control characters.
	if path := ctx.URI().PathOriginal(); len(path) == 0 || ambiguousHead(ctx.Request.Header.RawHeaders()) {
		ctx.SetConnectionClose()
		writeProblem(ctx, errMalformedHTTP)
	} else {
		var param string
		r, param = s.find(path)
		err := conn.admits(r)
		if err == nil {
			err = s.dispatch(&call{http: ctx, conn: conn, param: param, received: start, forwarded: forwarded}, r)
		}
		if err != nil {
			s.writeError(ctx, err)
		}
	}
	if s.draining.Load() || conn != nil && conn.spare {
		ctx.SetConnectionClose()
	}
	recycleBodyBuffer(&ctx.Request) // no response refers to it
	if conn != nil {
		conn.releaseBody()
		conn.countResponse(&ctx.Response)
		if !conn.keyed.Load() {
			conn.markIdle(keylessGrace)
		}
	}
	if !forwarded { // the forwarding node counts it
		s.metrics.observe(r, ctx.Response.StatusCode(), s.now().Sub(start))
	}
}

// dispatch selects and runs the handler, and converts a panic to an error.
func (s *Server) dispatch(c *call, r *route) (err error) {
	ctx := c.http
	defer func() {
		if v := recover(); v != nil {
			err = &panicError{value: v, stack: debug.Stack()}
		}
	}()
	if r == nil {
		return errNotFound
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
		return &problem{
			status:  fasthttp.StatusMethodNotAllowed,
			message: "method not allowed",
			detail:  r.path + " supports " + r.allow,
		}
	}
	if e := ctx.Request.Header.Peek(fasthttp.HeaderContentEncoding); len(e) > 0 && string(e) != "identity" {
		return &problem{
			status:  fasthttp.StatusUnsupportedMediaType,
			message: "request is encoded",
			detail:  "send the JSON without Content-Encoding",
		}
	}
	c.reads = ctx.IsGet() || ctx.IsHead()
	if err := c.readConsistency(); err != nil {
		return err
	}
	if c.conn != nil && !c.conn.keyed.Load() {
		s.identify(c)
	}
	if err := s.reserveResponse(c, s.estimateResponse(c, r)); err != nil {
		return err
	}
	return s.handle(c, r, h)
}

// authorize checks the request's credentials and sets its account.
func (s *Server) authorize(c *call, required access) (err error) {
	switch required {
	case account:
		c.account, err = s.authenticate(bearer(&c.http.Request.Header))
		return err
	case owner:
		return s.authorizeOwner(c)
	case signup:
		if c.http.IsPost() {
			return s.authorizeSignup(c)
		}
		return s.authorizeAdmin(c, errAdminClosed)
	case admin:
		return s.authorizeAdmin(c, errAdminClosed)
	}
	return nil
}

// authorizeOwner accepts an account's key, or the admin token with ?account_id=.
func (s *Server) authorizeOwner(c *call) error {
	text := string(c.http.QueryArgs().Peek("account_id"))
	if text == "" {
		return s.authorize(c, account)
	}
	if err := s.authorizeAdmin(c, errAdminClosed); err != nil {
		return err
	}
	id, err := engine.ParseAccountID(text)
	if err != nil {
		return invalid("account_id", quoted([]byte(text)), "an id such as acc_...")
	}
	c.account = id
	_, err = s.engine.Account(s.ctx, id)
	return err
}

func (s *Server) authorizeSignup(c *call) error {
	if s.o.OpenSignup {
		return checkOrigin(c.http.Request.Header.Peek(fasthttp.HeaderOrigin))
	}
	return s.authorizeAdmin(c, errSignupClosed)
}

// authorizeAdmin requires the admin token. It returns closed if the server has none.
func (s *Server) authorizeAdmin(c *call, closed error) error {
	if s.admin.Load() == nil {
		return closed
	}
	if !s.isAdmin(bearer(&c.http.Request.Header)) {
		return errAdminToken
	}
	return nil
}

// authenticate returns the account of an API key. The admin token is a key of the operator's
// account, if that account exists.
func (s *Server) authenticate(key []byte) (engine.AccountID, error) {
	a, err := s.engine.Authenticate(key)
	if err == nil || !s.isAdmin(key) {
		return a, err
	}
	if _, absent := s.engine.Account(s.ctx, engine.OperatorAccount); absent != nil {
		return 0, err
	}
	return engine.OperatorAccount, nil
}

// checkOrigin keeps web pages out of open sign-up. With DNS rebinding, a page could obtain an API
// key from a server on its visitor's machine, and then send requests from there. Browsers set the
// Origin header; other clients do not.
func checkOrigin(origin []byte) error {
	if len(origin) == 0 {
		return nil
	}
	u, err := url.Parse(string(origin))
	if err == nil {
		if _, loopback, err := targetHost(bareHost(u.Host), &targetRules{loopback: true}); err == nil && loopback {
			return nil
		}
	}
	return errSignupOrigin
}

// bareHost cuts the port off.
func bareHost(hostport string) string {
	host, _, err := splitAuthority(hostport)
	if err != nil {
		return ""
	}
	return host
}

// bearer returns the bearer token of the Authorization header, or nil.
func bearer(h *fasthttp.RequestHeader) []byte {
	const scheme = "Bearer "
	v := h.Peek(fasthttp.HeaderAuthorization)
	if len(v) < len(scheme) || !bytes.EqualFold(v[:len(scheme)], []byte(scheme)) {
		return nil
	}
	return bytes.Trim(v[len(scheme):], " ")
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
		p = p.withContentType(ctx.Request.Header.ContentType(), ctx.PostBody())
	}
	s.logProblem(ctx, err, p)
	writeProblem(ctx, p)
}

// logProblem logs err if it is an internal error.
func (s *Server) logProblem(ctx *fasthttp.RequestCtx, err error, p *problem) {
	if p.status == fasthttp.StatusInternalServerError {
		attrs := []any{
			slog.String("request_id", string(ctx.Response.Header.Peek(headerRequestID))),
			slog.String("method", string(ctx.Method())),
			slog.Any("error", p.cause),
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
