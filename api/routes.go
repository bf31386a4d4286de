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
		{Method: "GET", Path: "/v1/stats", Access: native.Overview, Scope: web.Read, Handle: getStats, Doc: web.Doc{
			ID: "getStats", Tag: "Deliveries", Summary: "Get the statistics of the last hour, day or week",
			Description: "Returns counts for the account, by default of the last 24 hours. With the admin token and no account_id, it covers the whole server and adds the disk and " +
				"the cluster. With one of destination, endpoint and app, it covers only that receiver. The counts of a day or a week survive a restart; a crash can lose their last minute. " +
				"Each event counts in the period in which it happens, so a period can have more delivered than accepted. Test events are not counted, and " +
				"durations are accurate to about 25%. An application's counts include its deleted endpoints.",
			Params: []string{"StatsPeriod", "StatsDestination", "StatsEndpoint", "StatsApp"}, Out: web.Out(200, "Stats", "The statistics"),
			Responses: []string{"NotFound"},
		}},
		{Method: "POST", Path: "/v1/svix/token", Access: admin, Scope: web.Full, Handle: fanOut.CreateOrgToken, Doc: web.Doc{
			ID: "createSvixToken", Tag: "Accounts", Summary: "Create an organization's token for /api/v1",
			Description: "Returns a JWT for Svix's client libraries that is valid for ten years. It works only under /api/v1. An organization without an " +
				"account gets a trusted one at its first request. Only a change of the server's --svix-jwt-secret revokes the token.",
			OptionalIn: "SvixTokenRequest", Out: web.Out(200, "SvixToken", "The token."), NoStore: true, Responses: []string{"NotFound"},
		}},
		{Method: "GET", Path: "/v1/qstash-keys", Access: native.Account, Scope: web.Full, Handle: qstash.GetKeys, Doc: web.Doc{
			ID: "getQStashKeys", Tag: "Keys and secrets", Summary: "Read the signing keys for /v2",
			Description: "Returns the keys with which QStash's libraries verify Upstash-Signature. The first use creates them.",
			Out:         web.Out(200, "QStashKeys", "The keys"), NoStore: true,
		}},
		{Method: "POST", Path: "/v1/qstash-keys/rotate", Access: native.Account, Scope: web.Full, Handle: qstash.RotateKeys, Doc: web.Doc{
			ID: "rotateQStashKeys", Tag: "Keys and secrets", Summary: "Rotate the signing keys for /v2",
			Description: "The next key becomes the current one, and a new key the next one.",
			Out:         web.Out(200, "QStashKeys", "The new keys"), NoStore: true,
		}},
		{Method: "GET", Path: "/v1/backup", Access: admin, Scope: web.Backup, Handle: s.getBackup, Flags: web.Local, Doc: web.Doc{
			ID: "getBackup", Tag: "Operators", Summary: "Take a backup of the running server",
			Description: "Streams a consistent tar archive of all data, including everything acknowledged before the request, and nothing that was erased " +
				"before it. Removing that can delay the first byte of the archive by minutes. A follower's backup may lack the leader's latest changes. " +
				"Sends and deliveries continue meanwhile. The archive " +
				"is complete only if it ends with SHA256SUMS, which `harepost backup` checks. `harepost restore` creates a data directory from it. " +
				"A backup is as sensitive as the data directory.",
			Responses: []string{"Backup", "BackupRunning"},
		}},
		{Method: "GET", Path: "/v1/backups", Access: admin, Scope: web.Backup, Handle: s.getBackups, Doc: web.Doc{
			ID: "getBackups", Tag: "Operators", Summary: "Show the scheduled backups",
			Description: "Returns `backups` of `GET /v1/stats`, for a token that may only take backups.",
			Out:         web.Out(200, "Backups", "The status of the backups"), Responses: []string{"BackupRefused"},
		}},
		{Method: "POST", Path: "/v1/backups", Access: admin, Scope: web.Backup, Handle: s.requestBackup, Doc: web.Doc{
			ID: "requestBackup", Tag: "Operators", Summary: "Back up now",
			Description: "Has the leader make a backup into `--backup-to`, with everything acknowledged before the request. It begins within a second, also " +
				"during the delay after a failure. Read `GET /v1/backups` until `request` is not `running`.",
			OptionalIn: "Nothing", Out: web.Out(202, "Backups", "The backup is requested."), Responses: []string{"BackupRefused"},
		}},
		{Method: "POST", Path: "/v1/activate", Access: admin, Scope: web.Full, Handle: s.activate, Doc: web.Doc{
			ID: "activate", Tag: "Operators", Summary: "Activate a copy",
			Description: "Lets a server that was restored as a copy deliver, accept sends, read its sources, run its schedules and make backups. That " +
				"cannot be undone. Stop the original first, or both deliver. On any other server it changes nothing.",
			OptionalIn: "Nothing", Out: web.Out(200, "Activation", "The server is active."),
		}},
		{Method: "POST", Path: "/v1/events/test", Access: admin, Scope: web.Full, Handle: s.testEvents, Doc: web.Doc{
			ID: "testEvents", Tag: "Operators", Summary: "Send a test event to the operator",
			Description: "Sends the operator event `events.test` to `--events-url`, with a single attempt. Read the result with " +
				"`GET /v1/deliveries/{id}` and the `account_id` of the response.",
			OptionalIn: "Nothing", Out: web.Out(202, "TestEvent", "The event is accepted."), Responses: []string{"NoEventsURL"},
		}},
		{Method: "POST", Path: "/v1/scrub", Access: admin, Scope: web.Full, Handle: s.scrub, Doc: web.Doc{
			ID: "scrub", Tag: "Operators", Summary: "Remove erased data from the disks",
			Description: "Removes expunged, expired and deleted data from the files of every node, which otherwise happens within 24 hours. The request " +
				"waits a few seconds for the nodes, which continue afterwards. Repeat it with the `index` of the response until `done` is true.",
			OptionalIn: "ScrubRequest", Out: web.Out(200, "Scrub", "The progress on each node"),
		}},
		{Method: "POST", Path: "/v1/scrub/node", Access: admin, Scope: web.Full, Handle: s.scrubNode, Flags: web.Local, Doc: web.Doc{
			ID: "scrubNode", Tag: "Operators", Summary: "Remove erased data from one node's disk",
			Description: "The part of a scrub that one node makes. The request is not forwarded. The leader sends it to the other nodes.",
			In:          "NodeScrubRequest", Out: web.Out(200, "NodeScrub", "This node's progress"),
		}},
		{Method: "GET", Path: "/v1/cluster", Access: admin, Scope: web.Read, Handle: s.inCluster(s.getCluster), Flags: web.Local, Doc: web.Doc{
			ID: "getCluster", Tag: "Cluster", Summary: "Get the cluster status",
			Description: "Returns the leader, the members and the log position as this node sees them. The request is not forwarded. Only the leader knows " +
				"the progress of other nodes; on a follower those fields are null.",
			Out: web.Out(200, "ClusterStatus", "This node's view of the cluster"), Responses: []string{"NotClustered"},
		}},
		{Method: "POST", Path: "/v1/cluster/snapshot", Access: admin, Scope: web.Full, Handle: s.inCluster(s.snapshotCluster), Flags: web.Local, Doc: web.Doc{
			ID: "snapshotCluster", Tag: "Cluster", Summary: "Take a snapshot to shorten a node's log",
			Description: "Makes this node's state durable, so that earlier log entries are needed only by slightly lagging nodes. The request is not " +
				"forwarded. Nodes also take snapshots automatically.",
			OptionalIn: "Nothing", Out: web.Out(200, "ClusterSnapshot", "The index of the snapshot"),
			Responses: []string{"NotClustered", "ClusterRefused"},
		}},
		{Method: "POST", Path: "/v1/cluster/transfer", Access: admin, Scope: web.Full, Handle: s.inCluster(s.transferCluster), Doc: web.Doc{
			ID: "transferCluster", Tag: "Cluster", Summary: "Transfer leadership to another node",
			Description: "Transfers leadership to the given node, or else to the most up-to-date node. The leader first stops starting attempts and waits " +
				"up to 2 seconds for those in flight. Requests then pause for a few milliseconds. If the transfer fails, the current leader " +
				"continues.",
			OptionalIn: "ClusterTransfer", Out: web.Out(200, "ClusterLeader", "The previous leader has stepped down."),
			Responses: []string{"NotClustered", "ClusterRefused"},
		}},
		{Method: "DELETE", Path: "/v1/cluster/nodes/{id}", Access: admin, Scope: web.Full, Handle: s.inCluster(s.removeNode), Doc: web.Doc{
			ID: "removeNode", Tag: "Cluster", Summary: "Remove a node from the cluster",
			Description: "Removal is permanent: the node stops, and its data directory cannot be reused. Unless force is set, the request is refused if the " +
				"reachable nodes would not be a majority of the remaining members.",
			Params: []string{"Force"}, Out: web.Out(204, "", "The node was removed."), Responses: []string{"NotClustered", "ClusterRefused"},
		}},
		{Method: "GET", Path: "/v1/openapi.json", Scope: web.NoScope, Handle: web.ServeDocument(openAPI), Flags: web.Local, Doc: web.Doc{
			ID: "getOpenAPI", Tag: "Operators", Summary: "Get this OpenAPI document",
			Description: "Requires no authentication. The document changes only with the server's version.",
			Params:      []string{"IfNoneMatch"}, Responses: []string{"Document", "NotModified"},
		}},
		{Method: "GET", Path: "/healthz", Scope: web.NoScope, Handle: s.health.healthz, Flags: probe, Doc: web.Doc{
			ID: "healthz", Tag: "Operators", Summary: "Check that the process is alive",
			Description: "Use this as a liveness check. It does not check the disk; /readyz does. The response has the server's version and commit, and the " +
				"release of its time zone rules.",
			Responses: []string{"Alive"},
		}},
		{Method: "GET", Path: "/readyz", Scope: web.NoScope, Handle: s.health.readyz, Flags: probe, Doc: web.Doc{
			ID: "readyz", Tag: "Operators", Summary: "Check that the server is ready",
			Description: "Use this as a load balancer's health check. It returns 503 during shutdown, while a write to the disk has hung for over " +
				"30 seconds, and for up to 30 seconds while a restored server looks for its original. " +
				"A copy, and a server whose disk is full or whose data is at its limit, stays ready, because it serves " +
				"everything except sends, and reports that in accepting_sends. A cluster node is ready if it is the leader, or if it knows the " +
				"leader, can connect to it, has nearly caught up and is able to become leader. " +
				"A node that lacks keys for the encrypted data is not ready. Nor is a follower that is over 1,000 log entries behind, has not " +
				"caught up since it started or lost contact, or has been unable to connect to the leader for five seconds, for which its log has " +
				"the cause.",
			Responses: []string{"Ready"},
		}},
		{Method: "GET", Path: "/metrics", Scope: web.NoScope, Handle: s.metricsFor(own.IsOperator), Flags: probe, Doc: web.Doc{
			ID: "metrics", Tag: "Operators", Summary: "Get metrics in Prometheus text format",
			Description: "Returns the server and process metrics for a scraper. Series that name an account, a destination or a queue, and the names " +
				"of sources, need the admin token or an operator token. A request with any other credential gets the remaining metrics.",
			Responses: []string{"Metrics"},
		}},
	}
}
