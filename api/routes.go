package api

import (
	"github.com/harepost/harepost/api/internal/native"
	"github.com/harepost/harepost/api/internal/qstash"
	"github.com/harepost/harepost/api/internal/svix"
	"github.com/harepost/harepost/api/internal/web"
)

// routes returns the routes that follow the conventions of /v1, but whose handlers belong to the server.
func (s *Server) routes(own *native.Handlers, fanOut *svix.API) []web.Route {
	getStats := func(c *web.Call) error { return own.GetStats(c, s.showCluster, s.showBackups) }
	const admin, probe = native.Admin, web.Local | web.Probe
	return []web.Route{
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
}
