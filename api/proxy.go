package api

import (
	"context"
	"errors"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/publicurl"
)

// In a cluster, the leader handles requests. A follower forwards them over the cluster port,
// unchanged except for hop-by-hop headers and a sub-path. If no leader is known, it waits briefly
// and then responds with 503.
//
// A forwarded request is never forwarded again: a node that has lost leadership reports that to the
// follower. A request is retried on another node only if no node has acted on it.

const (
	headerNode         = "X-Harepost-Node"        // the node that handled the request
	headerNotLeading   = "X-Harepost-Not-Leading" // between nodes: nothing was done, retry on the leader
	headerForwarded    = web.HeaderForwarded
	headerAppliedIndex = "X-Harepost-Applied-Index" // stale reads: the node's applied index
	headerAge          = "X-Harepost-Age-Ms"        // stale reads: time since contact with the leader
)

// hopByHopHeaders apply to a single connection and are not forwarded.
var hopByHopHeaders = []string{
	fasthttp.HeaderConnection, "Keep-Alive", fasthttp.HeaderTE, fasthttp.HeaderTrailer, fasthttp.HeaderTransferEncoding,
	fasthttp.HeaderUpgrade, fasthttp.HeaderExpect, "Proxy-Connection", "Proxy-Authorization", "Proxy-Authenticate",
}

var (
	errNoLeader = &problem.Problem{
		Status:     fasthttp.StatusServiceUnavailable,
		Message:    "no node leads",
		Detail:     "nothing was done; an election is in progress or too few nodes are reachable: try again",
		RetryAfter: time.Second,
	}
	errWaiters = &problem.Problem{
		Status:     fasthttp.StatusServiceUnavailable,
		Message:    "no node leads",
		Detail:     "nothing was done, and too many requests wait for a leader: try again",
		RetryAfter: time.Second,
	}
)

// sentOncePatience extends Options.LeaderPatience for an inbox, to five seconds at most. An election takes up
// to two seconds, the manual's proxies wait for seven, and GitHub for ten.
func sentOncePatience(usual time.Duration) time.Duration {
	return max(usual, min(5*usual, 5*time.Second))
}

// unreachableLogInterval is the minimum interval between warnings about an unreachable leader.
const unreachableLogInterval = 30 * time.Second

// outcomeUnknown returns the error for a forwarded request that got no response.
func outcomeUnknown(err error) *problem.Problem {
	return &problem.Problem{
		Status:  fasthttp.StatusServiceUnavailable,
		Message: "outcome unknown",
		Detail: "the leader did not respond, so the request may have been accepted; " +
			"retry a send with the same idempotency key, which prevents a second delivery",
		RetryAfter: time.Second,
		Cause:      err,
	}
}

// A proxy forwards requests to the leader.
type proxy struct {
	cluster     Cluster
	publicURL   string        // Options.PublicURL
	leaderWait  time.Duration // maximum wait for a leader to be known
	timeout     time.Duration // maximum wait for the leader's response
	quiesce     time.Duration // maximum wait for attempts in flight before a transfer
	settle      time.Duration // maximum wait for running requests after that
	maxWaiting  int64         // limit on waiting
	waiting     atomic.Int64
	lastWarning atomic.Int64 // time of the last unreachable-leader warning, in Unix nanoseconds

	running      atomic.Int64                  // handlers running on this node as the leader
	transferring atomic.Bool                   // a leadership transfer is in progress
	transferGate atomic.Pointer[chan struct{}] // set while a transfer blocks requests; closed when it ends

	answered, notSent, unknown, noLeader, full *metrics.Counter
}

func newProxy(o *Options, set *metrics.Set) *proxy {
	outcome := func(name string) *metrics.Counter {
		return set.NewCounter(`harepost_api_proxied_requests_total{outcome="` + name + `"}`)
	}
	p := &proxy{
		cluster: o.Cluster, publicURL: o.PublicURL, leaderWait: o.LeaderPatience, timeout: o.ProxyTimeout, quiesce: QuiesceTime, settle: settleTime, maxWaiting: int64(o.LeaderWaiters),
		answered: outcome("answered"), notSent: outcome("not_sent"), unknown: outcome("unknown"),
		noLeader: outcome("no_leader"), full: outcome("overloaded"),
	}
	set.NewGauge("harepost_api_requests_waiting_for_leader", func() float64 { return float64(p.waiting.Load()) })
	return p
}

// readConsistency parses the consistency parameter and removes it, so that handlers do not see it.
// It reports whether the call may be served from this node's state.
func readConsistency(c *web.Call) (stale bool, err error) {
	if len(c.HTTP.URI().QueryString()) == 0 || c.Route.Flags&web.ForeignQuery != 0 {
		return false, nil
	}
	args := c.HTTP.QueryArgs()
	value := string(args.Peek("consistency"))
	if value != "" && len(args.PeekMulti("consistency")) == 1 { // otherwise the dialect judges it
		args.Del("consistency")
	}
	switch {
	case value == "" || value == "strong":
		return false, nil
	case value != "stale":
		return false, problem.Invalid("consistency", problem.Quote([]byte(value)), "strong or stale")
	case c.Route.Method != fasthttp.MethodGet:
		return false, problem.Invalid("consistency", "stale", "strong or omitted, except on a GET")
	}
	return true, nil
}

// handle runs the handler on this node or forwards the request to the leader.
func (s *Server) handle(c *web.Call, stale bool) error {
	switch {
	case s.o.Cluster == nil || c.Route.Flags&web.Local != 0:
	case stale:
		st := s.o.Cluster.Standing() // before the state is read
		header := &c.HTTP.Response.Header
		header.Set(headerAppliedIndex, strconv.FormatUint(st.Applied, 10))
		header.Set(headerAge, strconv.FormatInt(st.Contact.Milliseconds(), 10))
	default:
		return s.handleOnLeader(c)
	}
	return handleLocally(c)
}

func handleLocally(c *web.Call) error {
	c.Reads = c.Route.Method == fasthttp.MethodGet
	if err := c.Authenticate(); err != nil {
		return err
	}
	if err := c.CheckDryRun(); err != nil {
		return err
	}
	return c.Route.Handle(c)
}

// handleOnLeader calls handleLocally if this node is the leader, and forwards the request
// otherwise. It waits for a leader if none is known.
//
// A request that is sent only once waits longer. If its leader does not respond, it also goes to the next
// one: a duplicate, which an inbox recognizes by the provider's id, is better than a loss.
func (s *Server) handleOnLeader(c *web.Call) error {
	cluster, isSentOnce := s.o.Cluster, c.Route.Flags&web.SentOnce != 0
	until := s.now().Add(s.proxy.leaderWait)
	if isSentOnce {
		until = s.now().Add(sentOncePatience(s.proxy.leaderWait))
	}
	var unanswered error // of an earlier leader, which may have accepted the request
	tried := ""          // the leader that was tried without success; reset when leadership changes
	var sendErr error    // why it could not be reached, or nil
	for {
		leader, self, changed := cluster.Leader()
		var transferred <-chan struct{} // nil unless a transfer blocks requests
		term := cluster.LeaderTerm()
		if term != 0 {
			transferred = s.proxy.enter()
		}
		if term != 0 && transferred == nil {
			err := s.proxy.handleEntered(c)
			switch {
			case errors.Is(err, engine.ErrNotLeader): // nothing was done
			case c.IsCurrent(term, err):
				return err
			default: // the result may be stale: discard it and wait for the next leader
				c.HTTP.Response.Header.Del(fasthttp.HeaderCacheControl)
				if s.proxy.await(s.env.Context, changed, s.proxy.transferDone(), until.Sub(s.now())) != nil {
					c.Uncertain.Inc()
					return web.ErrUncertain
				}
				tried, sendErr = "", nil
				continue
			}
		} else if leader != "" && !self && leader != tried && !c.Forwarded {
			answered, err := s.proxy.forward(s.env.Context, leader, c.HTTP)
			if answered {
				return s.explainMissingRoute(c, leader)
			}
			if err != nil && !errors.Is(err, ErrNotSent) {
				if !isSentOnce {
					return err
				}
				unanswered = err
			}
			tried, sendErr = leader, err
			continue
		}
		if c.Forwarded && !self {
			c.HTTP.Response.Header.Set(headerNotLeading, "true")
			return web.ErrNotLeader
		}
		if err := s.proxy.await(s.env.Context, changed, transferred, until.Sub(s.now())); err != nil {
			if unanswered != nil {
				return unanswered
			}
			if sendErr != nil && leader == tried && s.env.Context.Err() == nil {
				return s.leaderUnreachable(leader, sendErr)
			}
			return err
		}
		tried, sendErr = "", nil
	}
}

// handleEntered is handleLocally for a call that enter has counted as running.
func (p *proxy) handleEntered(c *web.Call) error {
	defer p.running.Add(-1) // also after a panic
	return handleLocally(c)
}

// explainMissingRoute returns a 409 if the leader has refused a forwarded call because its release
// lacks the route. With a 404, a client would take the call's object for deleted.
func (s *Server) explainMissingRoute(c *web.Call, leader string) error {
	status := c.HTTP.Response.StatusCode()
	if status != fasthttp.StatusNotFound && status != fasthttp.StatusMethodNotAllowed {
		return nil
	}
	cluster, versions := s.o.Cluster.Status(), map[string]string{}
	for _, m := range cluster.Members {
		versions[m.ID] = m.Version
	}
	if v := versions[leader]; v == "" || v == versions[cluster.Node] {
		return nil
	}
	if status == fasthttp.StatusNotFound { // or only the object is missing
		// No route has this method, so a known path gets 405. Under /api/v1, OPTIONS succeeds for any path.
		if probed, _ := s.askLeader(nil, fasthttp.MethodTrace, string(c.HTTP.URI().PathOriginal())); probed != status {
			return nil
		}
	}
	c.HTTP.Response.Header.Del(fasthttp.HeaderAllow)
	return web.UpgradeNeeded("nothing was done, because the leader's release " + versions[leader] + " lacks this route: upgrade node " + leader)
}

// leaderUnreachable returns the error for a leader that is known but cannot be reached. It logs the
// cause at most once per unreachableLogInterval.
func (s *Server) leaderUnreachable(leader string, cause error) *problem.Problem {
	now := s.now().UnixNano()
	if last := s.proxy.lastWarning.Load(); now-last >= int64(unreachableLogInterval) && s.proxy.lastWarning.CompareAndSwap(last, now) {
		s.env.Log.Warn("cannot forward requests to the leader; check the connection to its cluster port", "leader", leader, "error", cause)
	}
	return &problem.Problem{
		Status:     fasthttp.StatusServiceUnavailable,
		Message:    "the leader, " + leader + ", cannot be reached from this one",
		Detail:     "nothing was done; try again or use another node, and see this node's log for the cause",
		RetryAfter: time.Second,
	}
}

// forward forwards a request to the leader and reports whether the leader handled it. If the result
// is false with a nil error or ErrNotSent, no node has acted or will act on the request.
func (p *proxy) forward(ctx context.Context, leader string, client *fasthttp.RequestCtx) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	req, resp := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(req)
	defer fasthttp.ReleaseResponse(resp)
	copyRequest(req, client)
	if p.publicURL != "" {
		req.Header.Set(publicurl.Header, p.publicURL)
	}
	err := p.cluster.Ask(ctx, leader, req, resp)
	switch {
	case errors.Is(err, ErrNotSent), err == nil && len(resp.Header.Peek(headerNotLeading)) > 0:
		p.notSent.Inc()
		return false, err
	case err != nil:
		p.unknown.Inc()
		return false, outcomeUnknown(err)
	}
	p.answered.Inc()
	copyResponse(&client.Response, resp)
	return true, nil
}

// askTimeout bounds the delay that an unreachable leader causes on a local route.
const askTimeout = 2 * time.Second

// askLeader implements web.Env.AskLeader.
func (s *Server) askLeader(key []byte, method, uri string) (status int, body []byte) {
	leader, self, _ := s.o.Cluster.Leader()
	if leader == "" || self {
		return 0, nil
	}
	ctx, cancel := context.WithTimeout(s.env.Context, askTimeout)
	defer cancel()
	var req fasthttp.Request
	var resp fasthttp.Response
	req.Header.SetMethod(method)
	req.Header.SetHost("localhost")
	req.Header.SetRequestURI(uri)
	req.Header.Set(headerForwarded, "true")
	req.Header.Set(fasthttp.HeaderAuthorization, "Bearer "+string(key))
	if s.o.Cluster.Ask(ctx, leader, &req, &resp) != nil || len(resp.Header.Peek(headerNotLeading)) > 0 {
		return 0, nil
	}
	return resp.StatusCode(), resp.Body()
}

// await waits for a change of leadership or the end of a transfer.
func (p *proxy) await(ctx context.Context, changed, transferred <-chan struct{}, timeout time.Duration) error {
	defer p.waiting.Add(-1)
	if p.waiting.Add(1) > p.maxWaiting {
		p.full.Inc()
		return errWaiters
	}
	select {
	case <-changed:
		return nil
	case <-transferred:
		return nil
	case <-time.After(timeout):
		p.noLeader.Inc()
		return errNoLeader
	case <-ctx.Done():
		return ctx.Err()
	}
}

// copyRequest copies the client's request to req. They share the body, which must stay valid until
// req is released.
//
// The request target must stay unchanged: decoded or normalized, it could become the path of an
// internal route.
func copyRequest(req *fasthttp.Request, client *fasthttp.RequestCtx) {
	client.Request.Header.CopyTo(&req.Header)
	for _, name := range hopByHopHeaders {
		req.Header.Del(name)
	}
	req.Header.SetProtocol("HTTP/1.1") // with nginx's default of HTTP/1.0, each request would cost a TLS handshake
	req.Header.SetNoDefaultContentType(true)
	if len(req.Header.Host()) == 0 { // HTTP/1.0: without a host, fasthttp would rewrite the target
		req.Header.SetHost("localhost")
	}
	var buf [48]byte
	mark := append(buf[:0], "true"...)
	if address := web.PeerAddress(client); address.IsValid() && !client.IsGet() {
		mark = address.AppendTo(mark[:0])
	}
	req.Header.SetBytesV(headerForwarded, mark)
	req.Header.SetBytesV(web.HeaderRequestID, client.Response.Header.Peek(web.HeaderRequestID))
	req.SetBodyRaw(client.Request.Body())
}

// copyResponse copies the leader's response headers and moves its body.
func copyResponse(to, from *fasthttp.Response) {
	from.Header.CopyTo(&to.Header)
	for _, name := range hopByHopHeaders {
		to.Header.Del(name)
	}
	to.Header.ResetConnectionClose()
	to.Header.SetNoDefaultContentType(true)
	to.SwapBody(from.SwapBody(nil))
}

// HandedOn reports whether a request on the cluster port was forwarded for a client. Such a request
// must not be trusted as the forwarding node's own, whatever its path.
func HandedOn(ctx *fasthttp.RequestCtx) bool {
	return len(ctx.Request.Header.Peek(headerForwarded)) > 0
}

// NotLeading rejects a forwarded request as not handled. It is for a node that has no Server yet.
func NotLeading(ctx *fasthttp.RequestCtx) {
	setRequestID(ctx)
	ctx.Response.Header.Set(headerNotLeading, "true")
	web.ErrNotLeader.SetHeaders(ctx)
	problem.Write(ctx, web.ErrNotLeader)
}
