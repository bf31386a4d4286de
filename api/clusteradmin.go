package api

import (
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/internal/audit"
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
	Node  string `json:"node_id"`
	Index uint64 `json:"index"`
}

// snapshotCluster handles POST /v1/cluster/snapshot, which takes a snapshot on this node.
func (s *Server) snapshotCluster(c *web.Call) error {
	w, err := jsondec.ParseEmptyObject(c.HTTP.PostBody(), s.o.Warnings)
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
	Leader *string `json:"leader_id"`
}

// transferCluster handles POST /v1/cluster/transfer. It may respond before the new leader is known.
func (s *Server) transferCluster(c *web.Call) error {
	to := ""
	w, err := jsondec.ParseOptionalObject(c.HTTP.PostBody(), s.o.Warnings, func(d *jsondec.Decoder, name []byte) error {
		if string(name) != "node_id" {
			return d.SkipUnknown(name)
		}
		v, _, err := d.ReadString("node_id")
		to = string(v)
		return err
	})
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
	Node    string  `json:"node_id"`
	Role    string  `json:"role"`
	Term    uint64  `json:"term"`
	Leader  *string `json:"leader_id"`
	Commit  uint64  `json:"commit_index"`
	Applied uint64  `json:"applied_index"`
	Lag     uint64  `json:"lag_entries"`
	Contact int64   `json:"leader_contact_ms"`
}

func showStanding(st Standing) standingJSON {
	return standingJSON{
		Node: st.Node, Role: st.Role, Term: st.Term, Leader: jsonenc.OrNull(st.Leader),
		Commit: st.Commit, Applied: st.Applied, Lag: st.Lag(), Contact: max(st.Contact, 0).Milliseconds(),
	}
}

type clusterJSON struct {
	standingJSON
	ID            string       `json:"cluster_id"`
	Version       string       `json:"version"`
	Last          uint64       `json:"last_index"`
	SnapshotIndex uint64       `json:"snapshot_index"`
	SnapshotAt    *time.Time   `json:"snapshot_at"`
	Nodes         []memberJSON `json:"nodes"`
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
	}
}

type memberJSON struct {
	ID         string  `json:"node_id"`
	Address    string  `json:"address"`
	API        *string `json:"api_url"`
	Version    *string `json:"version"`
	ZoneRules  *string `json:"zone_rules"`
	Voter      bool    `json:"voter"`
	Reachable  *bool   `json:"reachable"`
	Contact    *int64  `json:"contact_ms"`
	LagEntries *uint64 `json:"lag_entries"`
	LagBytes   *int64  `json:"lag_bytes"`
}

func showMember(m *Member) memberJSON {
	v := memberJSON{ID: m.ID, Address: m.Address, API: jsonenc.OrNull(m.API), Version: jsonenc.OrNull(m.Version), ZoneRules: jsonenc.OrNull(m.ZoneRules), Voter: m.Voter}
	if m.Known {
		v.Reachable, v.LagEntries, v.LagBytes = &m.Reachable, &m.LagEntries, &m.LagBytes
		v.Contact = jsonenc.If(m.Contact >= 0, m.Contact.Milliseconds())
	}
	return v
}
