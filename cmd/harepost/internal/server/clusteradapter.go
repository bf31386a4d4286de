package server

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/raftstore"
)

// A clusterLog is the part of raftstore.Node that clusterAdapter uses.
type clusterLog interface {
	Term() uint64
	Certain() bool
	Leader() (id raft.ServerID, changed <-chan struct{})
	LeaderContext(parent context.Context, leader raft.ServerID) (ctx context.Context, cancel func())
	Status() raftstore.Status
	Snapshot() (index uint64, err error)
}

// reachableWithin is how long a node counts as reachable after its last response.
const reachableWithin = 3 * time.Second

// A clusterAdapter implements api.Cluster on top of raftstore. Its fields are immutable.
type clusterAdapter struct {
	id  string
	log clusterLog

	forward    func(ctx context.Context, address string, req *fasthttp.Request, resp *fasthttp.Response) error
	memberInfo func(id string) raftstore.Member // what a node has reported; zero if unknown
	clusterID  func() string                    // id of the cluster
	remove     func(ctx context.Context, id string, force bool) error
	transfer   func(ctx context.Context, id string) error

	transferable func(id string) error
	brokenLinks  func() [][2]string
	isLinkBroken func(term uint64) bool
}

// LeaderTerm implements api.Cluster.
func (d *clusterAdapter) LeaderTerm() uint64 { return d.log.Term() }

// Certain implements api.Cluster.
func (d *clusterAdapter) Certain() bool { return d.log.Certain() }

// Leader implements api.Cluster.
func (d *clusterAdapter) Leader() (id string, self bool, changed <-chan struct{}) {
	leader, changed := d.log.Leader()
	return string(leader), string(leader) == d.id, changed
}

// Ask implements api.Cluster. It gives up if contact with the leader is lost.
func (d *clusterAdapter) Ask(ctx context.Context, id string, req *fasthttp.Request, resp *fasthttp.Response) error {
	st := d.log.Status()
	address := ""
	for _, m := range st.Peers {
		if string(m.ID) == id {
			address = string(m.Address)
		}
	}
	if address == "" {
		return fmt.Errorf("%w: node %s is not a member any more", api.ErrNotSent, id)
	}
	ctx, cancel := d.log.LeaderContext(ctx, raft.ServerID(id))
	defer cancel()
	if ctx.Err() != nil {
		return fmt.Errorf("%w: %w", api.ErrNotSent, context.Cause(ctx))
	}
	err := d.forward(ctx, address, req, resp)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raftstore.ErrNotSent):
		return fmt.Errorf("%w: %w", api.ErrNotSent, err)
	}
	return fmt.Errorf("%w: %w", api.ErrUnanswered, err)
}

// CannotConnectToLeader implements the optional method of api.Cluster.
func (d *clusterAdapter) CannotConnectToLeader(term uint64) bool { return d.isLinkBroken(term) }

// Standing implements api.Cluster.
func (d *clusterAdapter) Standing() api.Standing {
	st := d.log.Status()
	return d.standing(&st)
}

func (d *clusterAdapter) standing(st *raftstore.Status) api.Standing {
	s := api.Standing{
		Node: d.id, Role: d.role(st), Term: st.Term, Leader: string(st.Leader), Commit: st.Committed, Applied: st.Applied,
		CatchingUp: st.CatchingUp,
	}
	if s.Leader != d.id && !st.Contact.IsZero() {
		s.Contact = max(time.Since(st.Contact), 0)
	}
	return s
}

// role returns this node's role as named by the API.
func (d *clusterAdapter) role(st *raftstore.Status) string {
	switch st.Role {
	case raft.Leader:
		return api.RoleLeader
	case raft.Candidate:
		return api.RoleCandidate
	case raft.Shutdown:
		return api.RoleStopped
	}
	for _, m := range st.Peers {
		if string(m.ID) == d.id && !m.Voter {
			return api.RoleLearner
		}
	}
	return api.RoleFollower
}

// Status implements api.Cluster.
func (d *clusterAdapter) Status() api.ClusterStatus {
	st := d.log.Status()
	s := api.ClusterStatus{Standing: d.standing(&st), ClusterID: d.clusterID(), Last: st.LastIndex, SnapshotIndex: st.Snapshot.Index, SnapshotAt: st.Snapshot.Created}
	s.BrokenLinks = d.brokenLinks()
	for i := range st.Peers {
		s.Members = append(s.Members, d.member(&st, &st.Peers[i]))
	}
	return s
}

func (d *clusterAdapter) member(st *raftstore.Status, p *raftstore.PeerStatus) api.Member {
	info := d.memberInfo(string(p.ID))
	m := api.Member{ID: string(p.ID), Address: string(p.Address), Voter: p.Voter, API: info.API, Version: info.Version, ZoneRules: info.ZoneRules}
	if m.ID != d.id && st.Role != raft.Leader {
		return m
	}
	m.Known, m.Contact = true, -1
	if !p.Answered.IsZero() {
		m.Contact = max(time.Since(p.Answered), 0)
		m.Reachable = m.Contact < reachableWithin
	}
	m.LagEntries, m.LagBytes = max(st.LastIndex, p.LastLog)-p.LastLog, p.Behind
	return m
}

// Remove implements api.Cluster.
func (d *clusterAdapter) Remove(ctx context.Context, id string, force bool) error {
	return explainMembership(d.remove(ctx, id, force))
}

// Transfer implements api.Cluster. It waits briefly for the election, so that the next status
// request names the new leader.
func (d *clusterAdapter) Transfer(ctx context.Context, id string) error {
	if err := d.transfer(ctx, id); err != nil {
		return explainMembership(err)
	}
	ctx, cancel := context.WithTimeout(ctx, electionWait)
	defer cancel()
	for {
		leader, self, changed := d.Leader()
		if leader != "" && (!self || id == d.id) {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}

// Transferable implements api.Cluster.
func (d *clusterAdapter) Transferable(id string) error { return explainMembership(d.transferable(id)) }

// Snapshot implements api.Cluster.
func (d *clusterAdapter) Snapshot(context.Context) (uint64, error) { return d.log.Snapshot() }

// explainMembership translates a membership error to the API's sentinel errors.
func explainMembership(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raftstore.ErrNotLeader):
		return fmt.Errorf("%w: %w", engine.ErrNotLeader, err)
	case errors.Is(err, raftstore.ErrNoMember):
		return fmt.Errorf("%w: %w", api.ErrNoNode, err)
	case errors.Is(err, raftstore.ErrUnsafe), errors.Is(err, raftstore.ErrNoNextLeader):
		return fmt.Errorf("%w: %w", api.ErrRefused, err)
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, raft.ErrLeadershipLost), errors.Is(err, raft.ErrEnqueueTimeout):
		return fmt.Errorf("%w: %w", engine.ErrUnknown, err)
	}
	return err
}
