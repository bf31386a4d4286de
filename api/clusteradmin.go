package api

import (
	"strconv"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
)

// getCluster handles GET /v1/cluster, which returns this node's view of the cluster.
func (s *Server) getCluster(c *web.Call) error {
	if s.o.Cluster == nil {
		return errNotClustered
	}
	st := s.o.Cluster.Status()
	jsonenc.Write(c.HTTP, fasthttp.StatusOK, append(s.appendStatus(nil, &st), '\n'))
	return nil
}

// appendClusterStatus appends the cluster's status for GET /v1/stats, or null. The leader serves
// that route, so the status has the lag of every node.
func (s *Server) appendClusterStatus(b []byte) []byte {
	if s.o.Cluster == nil {
		return append(b, "null"...)
	}
	return s.appendStatus(b, new(s.o.Cluster.Status()))
}

// snapshotCluster handles POST /v1/cluster/snapshot, which takes a snapshot on this node.
func (s *Server) snapshotCluster(c *web.Call) error {
	if s.o.Cluster == nil {
		return errNotClustered
	}
	w, err := jsondec.ParseEmptyObject(c.HTTP.PostBody(), s.o.Warnings)
	if err != nil {
		return err
	}
	index, err := s.o.Cluster.Snapshot(s.env.Context)
	if err != nil {
		return err
	}
	b := append([]byte(nil), `{"node_id":`...)
	b = jsonenc.AppendString(b, s.o.NodeID)
	b = append(b, `,"index":`...)
	b = strconv.AppendUint(b, index, 10)
	b = w.AppendWarnings(b)
	jsonenc.Write(c.HTTP, fasthttp.StatusOK, append(b, '}', '\n'))
	return nil
}

// transferCluster handles POST /v1/cluster/transfer. It may respond before the new leader is known.
func (s *Server) transferCluster(c *web.Call) error {
	if s.o.Cluster == nil {
		return errNotClustered
	}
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
	st := s.o.Cluster.Standing()
	b := append([]byte(nil), `{"leader_id":`...)
	b = jsonenc.AppendStringOrNull(b, st.Leader)
	b = w.AppendWarnings(b)
	jsonenc.Write(c.HTTP, fasthttp.StatusOK, append(b, '}', '\n'))
	return nil
}

// removeNode handles DELETE /v1/cluster/nodes/{id} and returns 204.
func (s *Server) removeNode(c *web.Call) error {
	if s.o.Cluster == nil {
		return errNotClustered
	}
	force := false
	switch v := string(c.HTTP.QueryArgs().Peek("force")); v {
	case "", "false":
	case "true":
		force = true
	default:
		return problem.Invalid("force", problem.Quote([]byte(v)), "true or false")
	}
	if err := s.o.Cluster.Remove(s.env.Context, c.PathValue("id"), force); err != nil {
		return err
	}
	c.HTTP.SetStatusCode(fasthttp.StatusNoContent)
	return nil
}

// appendStanding appends a node's object without the closing brace.
func appendStanding(b []byte, st *Standing) []byte {
	b = append(b, `{"node_id":`...)
	b = jsonenc.AppendString(b, st.Node)
	b = append(b, `,"role":`...)
	b = jsonenc.AppendString(b, st.Role)
	b = append(b, `,"term":`...)
	b = strconv.AppendUint(b, st.Term, 10)
	b = append(b, `,"leader_id":`...)
	b = jsonenc.AppendStringOrNull(b, st.Leader)
	b = append(b, `,"commit_index":`...)
	b = strconv.AppendUint(b, st.Commit, 10)
	b = append(b, `,"applied_index":`...)
	b = strconv.AppendUint(b, st.Applied, 10)
	b = append(b, `,"lag_entries":`...)
	b = strconv.AppendUint(b, st.Lag(), 10)
	b = append(b, `,"leader_contact_ms":`...)
	return jsonenc.AppendMillis(b, st.Contact.Truncate(time.Millisecond))
}

func (s *Server) appendStatus(b []byte, st *ClusterStatus) []byte {
	b = appendStanding(b, &st.Standing)
	b = append(b, `,"cluster_id":`...)
	b = jsonenc.AppendString(b, st.ClusterID)
	b = append(b, `,"version":`...)
	b = jsonenc.AppendString(b, s.o.Version)
	b = append(b, `,"last_index":`...)
	b = strconv.AppendUint(b, st.Last, 10)
	b = append(b, `,"snapshot_index":`...)
	b = strconv.AppendUint(b, st.SnapshotIndex, 10)
	b = append(b, `,"snapshot_at":`...)
	b = jsonenc.AppendTimeOrNull(b, st.SnapshotAt)
	b = append(b, `,"nodes":[`...)
	for i := range st.Members {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendMember(b, &st.Members[i])
	}
	return append(b, ']', '}')
}

func appendMember(b []byte, m *Member) []byte {
	b = append(b, `{"node_id":`...)
	b = jsonenc.AppendString(b, m.ID)
	b = append(b, `,"address":`...)
	b = jsonenc.AppendString(b, m.Address)
	b = append(b, `,"api_url":`...)
	b = jsonenc.AppendStringOrNull(b, m.API)
	b = append(b, `,"version":`...)
	b = jsonenc.AppendStringOrNull(b, m.Version)
	b = append(b, `,"voter":`...)
	b = strconv.AppendBool(b, m.Voter)
	if !m.Known {
		return append(b, `,"reachable":null,"contact_ms":null,"lag_entries":null,"lag_bytes":null}`...)
	}
	b = append(b, `,"reachable":`...)
	b = strconv.AppendBool(b, m.Reachable)
	b = append(b, `,"contact_ms":`...)
	if m.Contact < 0 {
		b = append(b, "null"...)
	} else {
		b = jsonenc.AppendMillis(b, m.Contact.Truncate(time.Millisecond))
	}
	b = append(b, `,"lag_entries":`...)
	b = strconv.AppendUint(b, m.LagEntries, 10)
	b = append(b, `,"lag_bytes":`...)
	b = strconv.AppendInt(b, m.LagBytes, 10)
	return append(b, '}')
}
