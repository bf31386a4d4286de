package api

import (
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine/audit"
)

// inCluster returns h, or on a standalone server a handler that refuses the request.
func (s *Server) inCluster(h web.Handler) web.Handler {
	if s.o.Cluster != nil {
		return h
	}
	return func(*web.Call) error {
		return &problem.Problem{Status: fasthttp.StatusNotFound, Message: "not found", Detail: "this server is not part of a cluster"}
	}
}

// getCluster handles GET /v1/cluster, which returns this node's view of the cluster.
func (s *Server) getCluster(c *web.Call) error {
	return jsonenc.RespondLine(c.HTTP, fasthttp.StatusOK, s.showCluster())
}

type snapshotJSON struct {
	Node  string `json:"node_id" schema:"minLength: 1, maxLength: 63"` // Id of the node
	Index uint64 `json:"index" schema:"minimum: 0"`                    // Index of the snapshot
}

// snapshotCluster handles POST /v1/cluster/snapshot, which takes a snapshot on this node.
func (s *Server) snapshotCluster(c *web.Call) error {
	w, err := c.OptionalBody().Finish()
	if err != nil {
		return err
	}
	index, err := s.o.Cluster.Snapshot(s.env.Context)
	if err != nil {
		return err
	}
	return jsonenc.RespondLine(c.HTTP, fasthttp.StatusOK, snapshotJSON{s.o.NodeID, index}, w)
}

type leaderJSON struct {
	Leader *string `json:"leader_id" schema:"minLength: 1, maxLength: 63"` // Id of the leader; null if not yet known
}

// transferCluster handles POST /v1/cluster/transfer. It may respond before the new leader is known.
func (s *Server) transferCluster(c *web.Call) error {
	in := c.OptionalBody()
	to := in.Field("node_id").Text()
	w, err := in.Finish()
	if err != nil {
		return err
	}
	if err := s.transferLeadership(s.env.Context, to, 1); err != nil { // do not wait for this request
		return err
	}
	leader := s.o.Cluster.Standing().Leader
	e := audit.OfServer(audit.LeadershipTransferred, s.o.NodeID)
	e.Changes.Value("leader", s.o.NodeID, leader)
	if e.IfChanged() != nil {
		c.Note(e)
	}
	return jsonenc.RespondLine(c.HTTP, fasthttp.StatusOK, leaderJSON{jsonenc.OrNull(leader)}, w)
}

// removeNode handles DELETE /v1/cluster/nodes/{id} and returns 204.
func (s *Server) removeNode(c *web.Call) error {
	force := false
	switch v := string(c.HTTP.QueryArgs().Peek("force")); v {
	case "", "false":
	case "true":
		force = true
	default:
		return problem.Invalid("force", problem.Quote([]byte(v)), "true or false")
	}
	e := audit.OfServer(audit.NodeRemoved, c.PathValue("id"))
	e.Changes.Value("force", false, force)
	err := s.o.Cluster.Remove(s.env.Context, e.Object.ID, force)
	if err == nil {
		c.Note(e)
	}
	return c.NoContent(err)
}

type standingJSON struct {
	// Id of the node
	Node string `json:"node_id" schema:"minLength: 1, maxLength: 63"`
	// The node's Raft role. A candidate is requesting votes, and a learner cannot vote yet.
	Role string `json:"role" schema:"enum: [leader, follower, candidate, learner, stopped]"`
	// The current Raft term, which increases with each election.
	Term uint64 `json:"term" schema:"minimum: 0"`
	// Id of the leader; null if unknown
	Leader *string `json:"leader_id" schema:"minLength: 1, maxLength: 63"`
	// The last log index known to be stored on a majority
	Commit uint64 `json:"commit_index" schema:"minimum: 0"`
	// The last log index applied to the node's state
	Applied uint64 `json:"applied_index" schema:"minimum: 0"`
	// Entries that are committed but not yet applied. One entry can hold many sends.
	Lag uint64 `json:"lag_entries" schema:"minimum: 0"`
	// Time since the last contact with the leader; 0 on the leader
	Contact int64 `json:"leader_contact_ms" schema:"type: number, minimum: 0"`
}

func showStanding(st Standing) standingJSON {
	return standingJSON{
		Node: st.Node, Role: st.Role, Term: st.Term, Leader: jsonenc.OrNull(st.Leader),
		Commit: st.Commit, Applied: st.Applied, Lag: st.Lag(), Contact: max(st.Contact, 0).Milliseconds(),
	}
}

type clusterJSON struct {
	standingJSON
	// Id of the cluster, generated when it was formed
	ID string `json:"cluster_id" schema:"minLength: 1, maxLength: 64"`
	// The node's Harepost version
	Version string `json:"version" schema:"maxLength: 128"`
	// Index of the last entry in the node's log
	Last uint64 `json:"last_index" schema:"minimum: 0"`
	// Index of the latest snapshot, up to which the log may be truncated; 0 if there is none
	SnapshotIndex uint64 `json:"snapshot_index" schema:"minimum: 0"`
	// When that snapshot was taken
	SnapshotAt *time.Time `json:"snapshot_at"`
	// How many nodes may fail now without stopping the cluster. Only the leader knows it; null on other nodes.
	Tolerance *int `json:"failure_tolerance" schema:"minimum: 0, maximum: 64"`
	// The members, sorted by id
	Nodes []memberJSON `json:"nodes" schema:"maxItems: 64"`
}

// showCluster returns this node's view of its cluster, or nil without one. Only the leader, which
// serves GET /v1/stats, knows the lag of every node.
func (s *Server) showCluster() any {
	if s.o.Cluster == nil {
		return nil
	}
	st := s.o.Cluster.Status()
	return clusterJSON{
		standingJSON: showStanding(st.Standing), ID: st.ClusterID, Version: s.o.Version, Last: st.Last,
		SnapshotIndex: st.SnapshotIndex, SnapshotAt: jsonenc.TimeOrNull(st.SnapshotAt), Nodes: jsonenc.Each(st.Members, showMember),
		Tolerance: jsonenc.If(st.Role == RoleLeader, st.failureTolerance()),
	}
}

type memberJSON struct {
	// Id of the node
	ID string `json:"node_id" schema:"minLength: 1, maxLength: 63"`
	// The address at which other nodes reach this node
	Address string `json:"address" schema:"maxLength: 261"`
	// URL of the node's API; null if unknown
	API *string `json:"api_url" schema:"maxLength: 300"`
	// The node's Harepost version; null if unknown
	Version *string `json:"version" schema:"maxLength: 128"`
	// The release of the node's time zone rules; null if unknown
	ZoneRules *string `json:"zone_rules" schema:"maxLength: 16"`
	// Whether the node counts towards a majority. A joining node becomes a voter once it has caught up.
	Voter bool `json:"voter"`
	// Whether the node has responded recently.
	Reachable *bool `json:"reachable"`
	// Time since the node last responded
	Contact *int64 `json:"contact_ms" schema:"type: [number, 'null'], minimum: 0"`
	// The number of entries by which the node lags behind the leader's log
	LagEntries *uint64 `json:"lag_entries" schema:"minimum: 0"`
	// Disk size of those entries, to within 64 KiB. Entries that are no longer in the log are not counted.
	LagBytes *int64 `json:"lag_bytes" schema:"minimum: 0"`
}

func showMember(m *Member) memberJSON {
	v := memberJSON{ID: m.ID, Address: m.Address, API: jsonenc.OrNull(m.API), Version: jsonenc.OrNull(m.Version), ZoneRules: jsonenc.OrNull(m.ZoneRules), Voter: m.Voter}
	if m.Known {
		v.Reachable, v.LagEntries, v.LagBytes = &m.Reachable, &m.LagEntries, &m.LagBytes
		v.Contact = jsonenc.If(m.Contact >= 0, m.Contact.Milliseconds())
	}
	return v
}
