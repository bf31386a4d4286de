package client

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

// A ClusterStatus is one node's view of its cluster.
type ClusterStatus struct {
	NodeID          string        `json:"node_id"` // the responding node
	Role            string        `json:"role"`    // leader, follower, candidate, learner, stopped
	Term            uint64        `json:"term"`
	LeaderID        *string       `json:"leader_id"` // nil: not known
	ClusterID       string        `json:"cluster_id"`
	Version         string        `json:"version"`
	LastIndex       uint64        `json:"last_index"`
	CommitIndex     uint64        `json:"commit_index"`
	AppliedIndex    uint64        `json:"applied_index"`
	LagEntries      uint64        `json:"lag_entries"`       // committed entries not yet applied
	LeaderContactMS float64       `json:"leader_contact_ms"` // time since the last contact with the leader
	SnapshotIndex   uint64        `json:"snapshot_index"`    // 0: there is none
	SnapshotAt      *time.Time    `json:"snapshot_at"`       // nil: there is none
	Nodes           []ClusterNode `json:"nodes"`             // sorted by id

	// FailureTolerance is how many nodes may fail now. It is nil unless the leader has responded.
	FailureTolerance *int `json:"failure_tolerance"`
}

// A ClusterNode is a member of a cluster. Only the leader knows its replication progress; other
// nodes report nil for those fields.
type ClusterNode struct {
	NodeID     string   `json:"node_id"`
	Address    string   `json:"address"`
	APIURL     *string  `json:"api_url"`
	Version    *string  `json:"version"`
	ZoneRules  *string  `json:"zone_rules"` // the release of its time zone rules
	Voter      bool     `json:"voter"`
	Reachable  *bool    `json:"reachable"`
	ContactMS  *float64 `json:"contact_ms"` // time since its last response
	LagEntries *uint64  `json:"lag_entries"`
	LagBytes   *int64   `json:"lag_bytes"` // approximate size of those entries
}

// Cluster returns the responding node's view of its cluster. It requires Options.AdminToken, like
// all cluster calls. A standalone server returns ErrNotFound.
func (c *Client) Cluster(ctx context.Context) (ClusterStatus, error) {
	return decoded[ClusterStatus](ctx, c.doAdmin, http.MethodGet, "/v1/cluster", nil)
}

// RemoveNode permanently removes a node from the cluster. Without force, it returns ErrConflict if
// the remaining reachable nodes would not form a majority.
func (c *Client) RemoveNode(ctx context.Context, id string, force bool) error {
	query := ""
	if force {
		query = "?force=true"
	}
	return c.doAdmin(ctx, http.MethodDelete, "/v1/cluster/nodes/"+url.PathEscape(id)+query, nil, nil)
}

// TransferLeadership makes the node with the given id the leader, or the most up-to-date node if id
// is empty. It returns the new leader's id, or "" if that is not known yet.
func (c *Client) TransferLeadership(ctx context.Context, id string) (leader string, err error) {
	var in any
	if id != "" {
		in = map[string]string{"node_id": id}
	}
	var out struct {
		LeaderID *string `json:"leader_id"`
	}
	if err := c.doAdmin(ctx, http.MethodPost, "/v1/cluster/transfer", in, &out); err != nil || out.LeaderID == nil {
		return "", err
	}
	return *out.LeaderID, nil
}

// SnapshotNode makes the responding node take a snapshot and compact its log. It returns the node's
// id and the snapshot's index.
func (c *Client) SnapshotNode(ctx context.Context) (node string, index uint64, err error) {
	var out struct {
		NodeID string `json:"node_id"`
		Index  uint64 `json:"index"`
	}
	err = c.doAdmin(ctx, http.MethodPost, "/v1/cluster/snapshot", nil, &out)
	return out.NodeID, out.Index, err
}
