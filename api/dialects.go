package api

import (
	"fmt"

	"github.com/harepost/harepost/api/internal/console"
	"github.com/harepost/harepost/api/internal/native"
	"github.com/harepost/harepost/api/internal/qstash"
	"github.com/harepost/harepost/api/internal/session"
	"github.com/harepost/harepost/api/internal/svix"
	"github.com/harepost/harepost/api/internal/web"
)

// SvixOptions configure the routes under /api/v1, which work with Svix's client libraries.
type SvixOptions struct {
	// JWTSecret verifies tokens: a shared secret, or a private or public key in PEM format. If it is
	// empty or a public key, the server signs its tokens with a secret of its own.
	JWTSecret    string
	JWTAlgorithm string // HS256, HS384, HS512, RS256, RS384, RS512 or EdDSA; HS256
	HTTPSOnly    bool   // refuse endpoints with http, even for trusted accounts
}

// newRouter returns the router for all dialects. It is the only place that knows them.
func (s *Server) newRouter() (*web.Router, error) {
	site, err := console.New(console.Config(s.o.Console))
	if err != nil {
		return nil, fmt.Errorf("api: option Console: %w", err)
	}
	fanOut, err := svix.New(s.env, svix.Config(s.o.Svix), s.o.customerWork)
	if err != nil {
		return nil, fmt.Errorf("api: option Svix: %w", err)
	}
	own := &native.Handlers{
		Env: s.env, Sends: s.sends, Sources: s.sources, SignIns: session.NewLimiter(), BatchSends: s.o.BatchSends,
		OpenSignup: s.o.OpenSignup, TrustedAccounts: s.o.TrustedAccounts, Console: !s.o.Console.Disabled,
	}
	getStats := func(c *web.Call) error { return own.GetStats(c, s.showCluster, s.showBackups) }

	// These routes follow the conventions of /v1, but their handlers belong to the server.
	const admin, probe = native.Admin, web.Local | web.Probe
	more := []web.Route{
		{Method: "GET", Path: "/v1/stats", Access: native.Overview, Scope: web.Read, Handle: getStats},
		{Method: "POST", Path: "/v1/svix/token", Access: admin, Scope: web.Full, Handle: fanOut.CreateOrgToken},
		{Method: "GET", Path: "/v1/qstash-keys", Access: native.Account, Scope: web.Full, Handle: qstash.GetKeys},
		{Method: "POST", Path: "/v1/qstash-keys/rotate", Access: native.Account, Scope: web.Full, Handle: qstash.RotateKeys},
		{Method: "GET", Path: "/v1/backup", Access: admin, Scope: web.Backup, Handle: s.getBackup, Flags: web.Local},
		{Method: "GET", Path: "/v1/backups", Access: admin, Scope: web.Backup, Handle: s.getBackups},
		{Method: "POST", Path: "/v1/backups", Access: admin, Scope: web.Backup, Handle: s.requestBackup},
		{Method: "POST", Path: "/v1/activate", Access: admin, Scope: web.Full, Handle: s.activate},
		{Method: "POST", Path: "/v1/scrub", Access: admin, Scope: web.Full, Handle: s.scrub},
		{Method: "POST", Path: "/v1/scrub/node", Access: admin, Scope: web.Full, Handle: s.scrubNode, Flags: web.Local},
		{Method: "GET", Path: "/v1/cluster", Access: admin, Scope: web.Read, Handle: s.inCluster(s.getCluster), Flags: web.Local},
		{Method: "POST", Path: "/v1/cluster/snapshot", Access: admin, Scope: web.Full, Handle: s.inCluster(s.snapshotCluster), Flags: web.Local},
		{Method: "POST", Path: "/v1/cluster/transfer", Access: admin, Scope: web.Full, Handle: s.inCluster(s.transferCluster)},
		{Method: "DELETE", Path: "/v1/cluster/nodes/{id}", Access: admin, Scope: web.Full, Handle: s.inCluster(s.removeNode)},
		{Method: "GET", Path: "/v1/openapi.json", Scope: web.NoScope, Handle: web.ServeDocument(openAPI), Flags: web.Local},
		{Method: "GET", Path: "/healthz", Scope: web.NoScope, Handle: s.health.healthz, Flags: probe},
		{Method: "GET", Path: "/readyz", Scope: web.NoScope, Handle: s.health.readyz, Flags: probe},
		{Method: "GET", Path: "/metrics", Scope: web.NoScope, Handle: s.writeMetrics, Flags: probe},
	}
	s.v2 = &qstash.API{Env: s.env, Sends: s.sends, BatchSends: s.o.BatchSends}
	return web.NewRouter(own.Dialect(more...), fanOut.Dialect(), fanOut.Mirror(own), s.v2.Dialect(), site.Dialect()), nil
}
