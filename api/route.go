package api

import (
	"bytes"
	"net/url"
	"strings"
	"sync/atomic"

	"github.com/harepost/harepost/api/internal/console"
	"github.com/harepost/harepost/api/internal/resource"
	"github.com/harepost/harepost/api/internal/svix"
)

// A handler writes the response to a call, or returns an error to respond with.
type handler func(c *call) error

// adapt turns a handler of package resource into a handler.
func adapt(h func(*resource.Call) error) handler {
	return func(c *call) error { return h(&c.Call) }
}

// A route is one path with its methods.
type route struct {
	path    string // as documented; also the metrics label
	param   bool   // the path has a variable element
	access  access
	methods map[string]handler
	allow   string // value of the header Allow
	probe   bool   // also served on spare connections
	local   bool   // never forwarded to the leader
	metrics atomic.Pointer[routeMetrics]

	largeReads bool // a GET may return payloads
	session    bool // handled by handleSession
}

// A router maps paths to routes. Its keys omit the parameter, as in "/v1/deliveries/" and
// "/v1/deliveries//replay".
type router map[string]*route

// routeTable returns all routes of the API.
func (s *Server) routeTable() router {
	type byMethod = map[string]handler
	table, res := router{}, s.resources
	add := func(path string, required access, methods map[string]handler) {
		key, param := path, false
		if before, after, found := strings.Cut(path, "{"); found {
			_, after, _ = strings.Cut(after, "}")
			key, param = before+after, true
		}
		table[key] = &route{path: path, param: param, access: required, methods: methods, allow: allow(methods)}
	}
	add("/v1/send", account, byMethod{"POST": s.send})
	add("/v1/send/batch", account, byMethod{"POST": s.sendBatch})
	add("/v1/deliveries", account, byMethod{"GET": adapt(res.ListDeliveries)})
	add("/v1/deliveries/{id}", account, byMethod{"GET": adapt(res.GetDelivery)})
	add("/v1/deliveries/cancel", account, byMethod{"POST": adapt(res.CancelDeliveries)})
	add("/v1/deliveries/{id}/cancel", account, byMethod{"POST": adapt(res.CancelDelivery)})
	add("/v1/deliveries/{id}/replay", account, byMethod{"POST": adapt(res.ReplayDelivery)})
	add("/v1/dead-letters", account, byMethod{"GET": adapt(res.ListDeadLetters), "DELETE": adapt(res.PurgeDeadLetters)})
	add("/v1/dead-letters/replay", account, byMethod{"POST": adapt(res.ReplayDeadLetters)})
	add("/v1/failures", account, byMethod{"GET": adapt(res.ListFailures)})
	add("/v1/stats", overview, byMethod{"GET": s.getStats})
	add("/v1/replays", account, byMethod{"GET": adapt(res.ListReplays)})
	add("/v1/replays/{id}", account, byMethod{"GET": adapt(res.GetReplay)})
	add("/v1/replays/{id}/cancel", account, byMethod{"POST": adapt(res.CancelReplay)})
	add("/v1/jobs", account, byMethod{"GET": adapt(res.ListJobs)})
	add("/v1/jobs/{id}", account, byMethod{"GET": adapt(res.GetJob)})
	add("/v1/jobs/{id}/cancel", account, byMethod{"POST": adapt(res.CancelJob)})
	add("/v1/domains", account, byMethod{"GET": adapt(res.ListDomains), "POST": adapt(res.AddDomain)})
	add("/v1/domains/verify", account, byMethod{"POST": adapt(res.VerifyDomain)})
	add("/v1/domains/{domain}", account, byMethod{"GET": adapt(res.GetDomain), "DELETE": adapt(res.DeleteDomain)})
	add("/v1/destinations", owner, byMethod{"GET": adapt(res.ListDestinations)})
	add("/v1/destinations/{host}", owner, byMethod{"GET": adapt(res.GetDestination), "PATCH": adapt(res.ChangeDestination)})
	add("/v1/destinations/{host}/pause", owner, byMethod{"POST": adapt(res.PauseDestination)})
	add("/v1/destinations/{host}/resume", owner, byMethod{"POST": adapt(res.ResumeDestination)})
	add("/v1/keys", account, byMethod{"GET": adapt(res.ListKeys), "POST": adapt(res.CreateKey)})
	add("/v1/keys/{id}", account, byMethod{"DELETE": adapt(res.DeleteKey)})
	add("/v1/signing-secret", account, byMethod{"GET": adapt(res.GetSigningSecret)})
	add("/v1/signing-secret/rotate", account, byMethod{"POST": adapt(res.RotateSigningSecret)})
	add("/v1/accounts", signup, byMethod{"GET": adapt(res.ListAccounts), "POST": adapt(res.CreateAccount)})
	add("/v1/accounts/{id}", admin, byMethod{"GET": adapt(res.GetAccount), "PATCH": adapt(res.ChangeAccount), "DELETE": adapt(res.DeleteAccount)})
	add("/v1/svix/token", admin, byMethod{"POST": adapt(s.svix.CreateOrgToken)})
	add("/v1/backup", admin, byMethod{"GET": s.getBackup})
	add("/v1/scrub", admin, byMethod{"POST": s.scrub})
	add("/v1/scrub/node", admin, byMethod{"POST": s.scrubNode})
	add("/v1/cluster", admin, byMethod{"GET": s.getCluster})
	add("/v1/cluster/snapshot", admin, byMethod{"POST": s.snapshotCluster})
	add("/v1/cluster/transfer", admin, byMethod{"POST": s.transferCluster})
	add("/v1/cluster/nodes/{id}", admin, byMethod{"DELETE": s.removeNode})
	add("/v1/session", public, byMethod{"GET": s.getSession, "POST": s.createSession, "DELETE": deleteSession})
	add("/healthz", public, byMethod{"GET": s.health.healthz})
	add("/readyz", public, byMethod{"GET": s.health.readyz})
	add("/metrics", public, byMethod{"GET": s.writeMetrics})
	add("/v1/openapi.json", public, byMethod{"GET": s.getOpenAPI})
	for _, path := range []string{"/healthz", "/readyz", "/metrics"} {
		table[path].probe = true
	}
	for _, path := range []string{"/healthz", "/readyz", "/metrics", "/v1/openapi.json", "/v1/backup", "/v1/scrub/node", "/v1/cluster", "/v1/cluster/snapshot"} {
		table[path].local = true
	}
	table["/v1/session"].session = true
	return table
}

// allow returns the Allow header for methods. GET implies HEAD, and OPTIONS is always allowed.
func allow(methods map[string]handler) string {
	var list []string
	for _, m := range []string{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"} {
		if _, ok := methods[m]; ok || m == "OPTIONS" || m == "HEAD" && methods["GET"] != nil {
			list = append(list, m)
		}
	}
	return strings.Join(list, ", ")
}

// findRoute is like router.find, but includes the routes under /api/v1 and /console.
func (s *Server) findRoute(path []byte) (r *route, param string) {
	if svix.Owns(path) {
		return s.svix.routes[s.svix.Find(path)], ""
	}
	if console.Owns(path) {
		return s.console, ""
	}
	return s.routes.find(path)
}

// find returns the route for a path, and its percent-decoded parameter.
//
// It ignores the extra slashes that result from joining a base URL and a path, but only on account
// routes. A proxy may restrict the other routes by path, and another spelling must not bypass it.
func (rt router) find(path []byte) (r *route, param string) {
	if r, param = rt.match(path); r != nil {
		return r, param
	}
	if r, param = rt.match(rt.trimPath(path)); r == nil || r.access != account && r.access != owner {
		return nil, ""
	}
	return r, param
}

// trimPath removes repeated slashes around /v1 and trailing slashes. It keeps an empty parameter:
// "/v1/domains/" is a missing domain, not the list.
func (rt router) trimPath(path []byte) []byte {
	rest, ok := bytes.CutPrefix(bytes.TrimLeft(path, "/"), []byte("v1/"))
	if !ok {
		return nil
	}
	path = append([]byte("/v1/"), bytes.TrimLeft(rest, "/")...)
	for len(path) > 0 && path[len(path)-1] == '/' && rt[string(path)] == nil {
		path = path[:len(path)-1]
	}
	return path
}

// match returns the route for an exact path. A parameter is the last or second-to-last element.
// Routes without a parameter take precedence.
func (rt router) match(path []byte) (r *route, param string) {
	if r := rt[string(path)]; r != nil && !r.param {
		return r, ""
	}
	last := bytes.LastIndexByte(path, '/')
	if last < 0 {
		return nil, ""
	}
	if r := rt[string(path[:last+1])]; r != nil && r.param {
		return r.withParam(path[last+1:])
	}
	before := bytes.LastIndexByte(path[:last], '/')
	if before < 0 {
		return nil, ""
	}
	if r := rt[string(path[:before+1])+string(path[last:])]; r != nil && r.param {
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
