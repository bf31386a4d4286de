package client

import (
	"context"
	"net/http"
	"slices"
)

// A Scrub reports on the removal of erased data from the disks of a server or cluster.
type Scrub struct {
	Index *uint64     `json:"index"` // covers what was erased up to this log index; nil until known
	Nodes []NodeScrub `json:"nodes"`
	Done  bool        `json:"done"` // on every node
}

// A NodeScrub is the progress of a scrub on one node.
type NodeScrub struct {
	NodeID string `json:"node_id"`
	Status string `json:"status"` // "done", "running" or "failed"
	Detail string `json:"detail"` // why it has failed
}

// scrubTries is how many responses must report a failure before Scrub gives up.
const scrubTries = 8

// Scrub removes expunged, expired and deleted data from the disk of every node, which would
// otherwise happen within 24 hours. It requires Options.AdminToken. It returns when each node is
// done or keeps failing, so check the result's Done. If ctx ends first, the nodes continue.
func (c *Client) Scrub(ctx context.Context) (Scrub, error) {
	var request struct {
		Index *uint64 `json:"index,omitzero"`
	}
	fetch := func(ctx context.Context) (s Scrub, err error) {
		if err = c.doAdmin(ctx, http.MethodPost, "/v1/scrub", request, &s); err == nil {
			request.Index = s.Index
		}
		return s, err
	}
	first, err := fetch(ctx)
	if err != nil {
		return first, err
	}
	failures := 0
	return poll(ctx, first, fetch, func(s Scrub) bool {
		if s.Index != nil && !slices.ContainsFunc(s.Nodes, func(n NodeScrub) bool { return n.Status == "running" }) {
			failures++
		}
		return s.Done || failures == scrubTries
	})
}
