package membership

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/engine"
)

// maxMembers bounds the number of nodes in a cluster.
const maxMembers = 32

type joinRequest struct {
	Hello  Hello  `json:"hello"`
	Token  string `json:"token"`
	Passed bool   `json:"passed,omitempty"` // forwarded by a follower
}

type joinResponse struct {
	ClusterID string `json:"cluster_id,omitempty"` // the cluster that added the node
	Since     uint64 `json:"since,omitempty"`      // index of the configuration that added it
	Refused   string `json:"refused,omitempty"`    // reason for a refusal
	Final     bool   `json:"final,omitempty"`      // a retry would be refused too
}

func notJoined(final bool, format string, args ...any) joinResponse {
	return joinResponse{Refused: fmt.Sprintf(format, args...), Final: final}
}

// join asks each member of a cluster in turn to add this node.
func (f *formation) join(ctx context.Context, others map[string]*Hello) error {
	m := f.m
	clusters := map[string]string{} // one of its nodes, by cluster
	for id, h := range others {
		if h.ClusterID != "" {
			clusters[h.ClusterID] = id
		}
	}
	if len(clusters) > 1 {
		return fmt.Errorf("%w: the addresses of --join lead to %d clusters, with the nodes %s: list the addresses of one cluster only",
			ErrRefused, len(clusters), strings.Join(slices.Sorted(maps.Values(clusters)), " and "))
	}
	var final error
	for _, id := range slices.Sorted(maps.Keys(others)) {
		h := others[id]
		if h.ClusterID == "" {
			continue
		}
		var a joinResponse
		if err := m.callWithTimeout(ctx, m.o.ChangeTimeout, h.Address, pathJoin, joinRequest{Hello: m.hello(), Token: m.token()}, &a); err != nil {
			f.logWaiting("node %s at %s does not respond: %v", id, h.Address, err)
			continue
		}
		switch {
		case a.Final:
			if final == nil || !strings.Contains(final.Error(), a.Refused) { // report each reason once
				final = errors.Join(final, fmt.Errorf("%w: %s", ErrRefused, a.Refused))
			}
			continue // another member may have the right token
		case a.Refused != "":
			f.logWaiting("%s", a.Refused)
			continue
		case a.ClusterID != h.ClusterID || a.Since == 0:
			return fmt.Errorf("raftstore: node %s added this node to cluster %q, but had reported cluster %s", id, a.ClusterID, h.ClusterID)
		}
		if err := m.identity.join(a.ClusterID, a.Since); err != nil {
			return err
		}
		m.o.Logger.Info("this node joined a cluster", "cluster", a.ClusterID)
		return nil
	}
	return final
}

// handleJoin adds a node as a non-voter, or returns the reason for refusing it. A follower forwards
// the request to the leader, at most once.
func (m *Membership) handleJoin(ctx context.Context, r *joinRequest, peer string) (joinResponse, error) {
	if peer != "" && peer != r.Hello.NodeID && !(r.Passed && m.belongs(peer, 0)) {
		return joinResponse{}, &badRequest{fmt.Errorf("raftstore: the certificate is for node %q, the request from %q", peer, r.Hello.NodeID)}
	}
	me := m.identity.get()
	switch {
	case me.ClusterID == "":
		return notJoined(false, "node %s is not a member of a cluster yet", me.NodeID), nil
	case m.token() == "":
		return notJoined(true, "node %s has no --join-token, so it accepts no new nodes: start it with one", me.NodeID), nil
	case r.Token == "":
		return notJoined(true, "the cluster already exists: set --join-token to join it"), nil
	case !sameToken(strings.TrimSpace(r.Token), strings.TrimSpace(m.token())):
		m.o.Logger.Warn("refused a node with a wrong join token: give all nodes the same --join-token", "node", r.Hello.NodeID, "address", r.Hello.Address)
		return notJoined(true, "the --join-token does not match the token of node %s", me.NodeID), nil
	case r.Hello.ClusterID != "" && r.Hello.ClusterID != me.ClusterID:
		return notJoined(true, "the directory belongs to the cluster %s, not to %s: use an empty directory", r.Hello.ClusterID, me.ClusterID), nil
	case r.Hello.Protocol < Protocol-1 || r.Hello.Protocol > Protocol+1 || r.Hello.Commands < engine.BaseProtocol:
		return notJoined(true, "%s", m.verify(&r.Hello).Why), nil
	case m.required.excludes(&r.Hello):
		return notJoined(true, "%s", tooOld(&r.Hello, m.o.Version).Why), nil
	}
	c := m.consensus()
	if c == nil {
		return notJoined(false, "node %s is starting", me.NodeID), nil
	}
	if c.State() == raft.Leader {
		return m.addNode(ctx, c, &r.Hello)
	}
	leader, id := c.LeaderWithID()
	if r.Passed || leader == "" || id == raft.ServerID(me.NodeID) {
		return notJoined(false, "the cluster has no leader now"), nil
	}
	passed := *r
	passed.Passed = true
	var a joinResponse
	if err := m.callWithTimeout(ctx, m.o.ChangeTimeout, string(leader), pathJoin, passed, &a); err != nil {
		return notJoined(false, "the leader %s does not respond: %v", id, err), nil
	}
	return a, nil
}

// SetToken replaces MembershipOptions.Token while the node runs.
func (m *Membership) SetToken(token string) { m.newToken.Store(&token) }

// token returns the current join token.
func (m *Membership) token() string {
	if token := m.newToken.Load(); token != nil {
		return *token
	}
	return m.o.Token
}

// sameToken compares two tokens in constant time, even if their lengths differ.
func sameToken(a, b string) bool {
	x, y := sha256.Sum256([]byte(a)), sha256.Sum256([]byte(b))
	return subtle.ConstantTimeCompare(x[:], y[:]) == 1
}

// addNode is the leader's part of handleJoin. It saves the node's directory id before it adds the
// node, so that another directory cannot claim the same node id. It is idempotent, because the
// response may be lost.
func (m *Membership) addNode(ctx context.Context, r Consensus, h *Hello) (joinResponse, error) {
	if err := m.beginChange(ctx); err != nil {
		return notJoined(false, "another configuration change is in progress: %v", err), nil
	}
	defer m.endChange()
	c, known := m.configuration()
	if !known {
		return notJoined(false, "the leader does not know the configuration yet"), nil
	}
	me := m.identity.get()
	if s, member := c.server(h.NodeID); member {
		k, heard := m.peers.get(h.NodeID)
		if heard && k.Directory != h.Directory || !heard && s.Suffrage == raft.Voter {
			return notJoined(true, "node %s is a member already, at %s, with another directory: give this node another --node-id and a new --data-dir. Only if the member's directory is lost, run `harepost cluster remove %s` and start this node again",
				h.NodeID, s.Address, h.NodeID), nil
		}
		since := k.Since
		if since == 0 { // already added, but it has sent no hello since
			since = c.index
		}
		return joinResponse{ClusterID: me.ClusterID, Since: since}, nil
	}
	for _, s := range c.servers {
		if string(s.Address) == h.Address {
			return notJoined(true, "node %s is at %s already: if this node takes its place, run `harepost cluster remove %s` first; else correct --cluster-advertise",
				s.ID, h.Address, s.ID), nil
		}
	}
	if len(c.servers) >= maxMembers {
		return notJoined(true, "the cluster has %d members, which is the maximum", len(c.servers)), nil
	}
	newcomer := *h
	newcomer.Since, newcomer.LastIndex = 0, 0
	if err := m.peers.trust(&newcomer, m.o.Now()); err != nil {
		return joinResponse{}, err
	}
	f := r.AddNonvoter(raft.ServerID(h.NodeID), raft.ServerAddress(h.Address), c.index, m.o.ChangeTimeout)
	if err := await(ctx, f); err != nil {
		return notJoined(false, "node %s could not be added: %v", h.NodeID, err), nil
	}
	m.o.Logger.Info("added a node to the cluster", "node", h.NodeID, "address", h.Address, "index", f.Index())
	if m.o.Added != nil {
		m.o.Added(h.NodeID, h.Address)
	}
	return joinResponse{ClusterID: me.ClusterID, Since: f.Index()}, nil
}

// reconcileConfiguration makes at most one change per round on the leader: it promotes a new node
// that has caught up, or updates a changed address. If raft refuses a change, for example because
// another member still has the address, it continues with the next node.
func (m *Membership) reconcileConfiguration(ctx context.Context, r Consensus, c *configuration) {
	select {
	case m.changes <- struct{}{}:
	default:
		return // another change is in progress
	}
	defer m.endChange()
	now, commit := m.o.Now(), r.CommitIndex()
	for _, s := range c.servers {
		k, ok := m.peers.get(string(s.ID))
		if s.ID == raft.ServerID(m.identity.NodeID()) { // the leader's own address may have changed
			k, ok = peer{Address: m.o.Address, admitted: true, Since: 1}, s.Suffrage == raft.Voter
		}
		if !ok || !k.admitted || k.Since == 0 {
			continue
		}
		address := raft.ServerAddress(k.Address)
		caughtUp := k.last+m.o.PromoteEntries >= commit && k.last >= k.Since && now.Sub(k.answered) < m.o.Contact
		var f raft.IndexFuture
		switch {
		case s.Suffrage != raft.Voter && caughtUp, s.Suffrage == raft.Voter && address != s.Address:
			f = r.AddVoter(s.ID, address, c.index, m.o.ChangeTimeout)
		case address != s.Address:
			f = r.AddNonvoter(s.ID, address, c.index, m.o.ChangeTimeout)
		default:
			continue
		}
		about := "configuration " + string(s.ID)
		if err := await(ctx, f); err != nil {
			if ctx.Err() != nil || errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipLost) {
				return
			}
			if m.warnings.isNew(about, err.Error()) {
				m.o.Logger.Warn("cannot change the cluster configuration, retrying", "node", s.ID, "address", address, "error", err)
			}
			continue
		}
		m.warnings.isNew(about, "")
		m.o.Logger.Info("the configuration was changed", "node", s.ID, "address", address, "voter", s.Suffrage == raft.Voter || caughtUp)
		return // the next change needs the new configuration's index
	}
}
