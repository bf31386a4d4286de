package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/raftstore"
)

// A clusterNode is this process's part of a cluster. The server uses it in this order:
//
//	c, err := openCluster(ctx, srv)      // waits until the node belongs to a cluster
//	engine.Open(... Replica: c.replica ...)
//	api.New(... Cluster: c.adapter ...)
//	c.start(fit)                         // starts managing the membership
//	c.serve(api.PeerHandler())           // starts serving forwarded requests
//	srv.transferLeadership()             // at shutdown
//	c.leave(); engine.Close(); c.close()
type clusterNode struct {
	replica engine.Replica
	adapter api.Cluster
	metrics func(io.Writer)
	address netip.AddrPort // local address of the cluster port
	stopped <-chan error   // receives the reason if the cluster rejects this node

	peers      atomic.Pointer[fasthttp.RequestHandler] // nil until the API is created
	checkCerts func()                                  // warns of expiring certificates; called every second
	start      func(fit func() error)                  // call once raft runs; fit returns nil if this node can be the leader
	leave      func()                                  // call before closing the engine, which stops raft
	close      func() error                            // call after closing the engine

	reloadCerts  func() // only for a node with certificates
	setJoinToken func(string)
}

// serve sets the handler for requests forwarded by other nodes.
func (c *clusterNode) serve(h fasthttp.RequestHandler) { c.peers.Store(&h) }

// serveForwarded handles an API request forwarded by another node.
func (c *clusterNode) serveForwarded(ctx *fasthttp.RequestCtx) {
	if h := c.peers.Load(); h != nil {
		(*h)(ctx)
		return
	}
	api.NotLeading(ctx)
}

// Timeouts for transferring leadership.
const (
	electionWait    = 3 * time.Second // for another node to be elected
	transferTimeout = api.QuiesceTime + electionWait
)

// raftTimeout limits each raft RPC, which may carry several megabytes.
const raftTimeout = 10 * time.Second

// transferLeadership transfers leadership before shutdown, if this node is the leader.
func (p *program) transferLeadership() {
	if p.cluster == nil || p.cluster.adapter.Reign() == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), transferTimeout)
	defer cancel()
	if err := p.api.HandOver(ctx, ""); err != nil && p.cluster.adapter.Reign() != 0 {
		p.log.Warn("leadership transfer failed; the other nodes will elect a leader after this one exits", "error", err)
		return
	}
	p.log.Info("leadership transferred to another node")
}

// Intervals of the node monitor. The delays keep leadership from circulating when the disks of
// several nodes are full.
const (
	monitorInterval  = time.Second      // between checks
	stepDownInterval = 30 * time.Second // between attempts to step down
	minLeaderTime    = 3 * time.Second  // from an election to the first such attempt
)

// monitorNode starts a goroutine that warns of expiring certificates and makes an unfit leader
// step down. A leader with a full disk would refuse sends that other nodes could accept. stop is
// idempotent.
func (p *program) monitorNode() (stop func()) {
	if p.cluster == nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		ticker := time.NewTicker(monitorInterval)
		defer ticker.Stop()
		var last, elected time.Time
		var term uint64
		for {
			select {
			case now := <-ticker.C:
				p.cluster.checkCerts()
				if r := p.cluster.adapter.Reign(); r != term {
					term, elected = r, now
				}
				if p.unfitLeader() && now.Sub(last) >= stepDownInterval && now.Sub(elected) >= minLeaderTime {
					p.stepDown(ctx)
					last = now
				}
			case <-ctx.Done():
				return
			}
		}
	})
	return func() { cancel(); running.Wait() }
}

// unfitLeader reports whether this node is the leader and has a full disk or a damaged state file.
func (p *program) unfitLeader() bool {
	return p.cluster.adapter.Reign() != 0 && (errors.Is(p.engine.Ready(), engine.ErrOverloaded) || p.engine.DamagedFiles() > 0)
}

// stepDown transfers leadership away from an unfit leader. Attempts in flight finish first; disk space
// is reserved for their records.
func (p *program) stepDown(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	problem, remedy := "disk is full", "free some space"
	if p.engine.DamagedFiles() > 0 {
		problem, remedy = "state is damaged", "remove the node, and let it join with an empty directory"
	}
	if err := p.api.HandOver(ctx, ""); err != nil {
		p.log.Warn("this node's "+problem+", and leadership transfer failed: "+remedy, "error", err)
		return
	}
	p.log.Warn("leadership transferred because this node's " + problem + ": " + remedy)
}

// transferBudget returns the share of --drain-timeout reserved for transferring leadership.
func (p *program) transferBudget() time.Duration {
	if !p.cfg.clustered() {
		return 0
	}
	return transferTimeout
}

// expelled logs why the cluster rejects this node, and returns the exit status.
func (p *program) expelled(err error) error {
	p.log.Error("the cluster rejects this node, and a restart will not help", "node", p.cfg.NodeID, "error", err)
	return exitWith(exitExpelled, nil)
}

// announceCluster logs the node's role and any warnings about the cluster flags.
func (p *program) announceCluster() {
	if p.cluster == nil {
		return
	}
	st := p.cluster.adapter.Standing()
	p.log.Info("running as a cluster node", "node", st.Node, "role", st.Role, "leader", st.Leader, "term", st.Term,
		"cluster_address", p.cfg.advertised(), "see", "harepost cluster status --url "+p.url())
	if p.cfg.Dev {
		p.log.Info("sign-up is open, but --dev creates no account in a cluster", "try", "harepost accounts create NAME --url "+p.url())
	}
	for _, text := range p.cfg.clusterWarnings(p.cfg.joinToken) {
		p.log.Warn(text)
	}
}

// advertised returns the address at which other nodes reach the cluster port.
func (c *clusterFlags) advertised() string { return cmp.Or(c.ClusterAdvertise, c.ClusterAddr) }

// advertisedAPI returns the API URL announced to other nodes. If the API listens on all interfaces,
// the host comes from the advertised cluster address.
func (p *program) advertisedAPI() string {
	a := p.listeners.address()
	if !a.IsValid() {
		return ""
	}
	host := a.Addr().String()
	if a.Addr().IsUnspecified() {
		host, _, _ = net.SplitHostPort(p.cfg.advertised())
	}
	scheme := "http://"
	if p.listeners.cert != nil {
		scheme = "https://"
	}
	return scheme + net.JoinHostPort(host, fmt.Sprint(a.Port()))
}

// A clusterLog is the part of raftstore.Node that clusterAdapter uses.
type clusterLog interface {
	Term() uint64
	Certain() bool
	Leader() (id raft.ServerID, changed <-chan struct{})
	LeaderContext(parent context.Context, leader raft.ServerID) (ctx context.Context, cancel func())
	Status() raftstore.Status
	Snapshot() (index uint64, err error)
}

// A clusterAdapter implements api.Cluster on top of raftstore. Its fields are immutable.
type clusterAdapter struct {
	id  string
	log clusterLog

	forward    func(ctx context.Context, address string, req *fasthttp.Request, resp *fasthttp.Response) error
	memberInfo func(id string) (api, version string) // API URL and version reported by a node
	clusterID  func() string                         // id of the cluster
	remove     func(ctx context.Context, id string, force bool) error
	transfer   func(ctx context.Context, id string) error

	transferable func(id string) error
	explain      func(error) error // translates membership errors for the API
}

// reachableWithin is how long a node counts as reachable after its last response.
const reachableWithin = 3 * time.Second

// Reign implements api.Cluster.
func (d *clusterAdapter) Reign() uint64 { return d.log.Term() }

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
	for i := range st.Peers {
		s.Members = append(s.Members, d.member(&st, &st.Peers[i]))
	}
	return s
}

func (d *clusterAdapter) member(st *raftstore.Status, p *raftstore.PeerStatus) api.Member {
	m := api.Member{ID: string(p.ID), Address: string(p.Address), Voter: p.Voter}
	m.API, m.Version = d.memberInfo(m.ID)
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
	return d.explain(d.remove(ctx, id, force))
}

// Transfer implements api.Cluster. It waits briefly for the election, so that the next status
// request names the new leader.
func (d *clusterAdapter) Transfer(ctx context.Context, id string) error {
	if err := d.transfer(ctx, id); err != nil {
		return d.explain(err)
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
func (d *clusterAdapter) Transferable(id string) error { return d.explain(d.transferable(id)) }

// Snapshot implements api.Cluster.
func (d *clusterAdapter) Snapshot(context.Context) (uint64, error) { return d.log.Snapshot() }

// writeClusterMetrics writes the node's status in Prometheus text format. Only the leader has the
// per-peer series.
func writeClusterMetrics(w io.Writer, s *api.ClusterStatus) {
	flag := func(b bool) int {
		if b {
			return 1
		}
		return 0
	}
	fmt.Fprintf(w, "harepost_cluster_leads %d\n", flag(s.Role == api.RoleLeader))
	fmt.Fprintf(w, "harepost_cluster_has_leader %d\n", flag(s.Leader != ""))
	fmt.Fprintf(w, "harepost_cluster_term %d\n", s.Term)
	fmt.Fprintf(w, "harepost_cluster_last_index %d\n", s.Last)
	fmt.Fprintf(w, "harepost_cluster_applied_index %d\n", s.Applied)
	fmt.Fprintf(w, "harepost_cluster_lag_entries %d\n", s.Lag())
	fmt.Fprintf(w, "harepost_cluster_members %d\n", len(s.Members))
	for _, m := range s.Members {
		if m.Known && m.ID != s.Node {
			fmt.Fprintf(w, "harepost_cluster_peer_reachable{node=%q} %d\n", m.ID, flag(m.Reachable))
			fmt.Fprintf(w, "harepost_cluster_peer_lag_entries{node=%q} %d\n", m.ID, m.LagEntries)
			fmt.Fprintf(w, "harepost_cluster_peer_lag_bytes{node=%q} %d\n", m.ID, m.LagBytes)
		}
	}
}
