package membership

import (
	"errors"
	"io"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/raftstore/internal/rafttest"
)

// A peerNode is a testNode with raft. Its log survives restarts.
type peerNode struct {
	*testNode
	id    string
	fs    vfs.FS
	logs  *raft.InmemStore
	snaps *raft.InmemSnapshotStore
	raft  *raft.Raft
	trans *raft.InmemTransport
	full  atomic.Bool // simulates a full disk, which makes the node unfit to lead
}

// gated is a raft transport that enforces Membership.Admit.
type gated struct {
	*raft.InmemTransport
	p *peerNode
}

func (g gated) pass(id raft.ServerID, to raft.ServerAddress) error {
	if err := g.p.Admit(string(id)); err != nil {
		return err
	}
	g.p.net.mu.Lock()
	other := g.p.net.nodes[string(to)]
	g.p.net.mu.Unlock()
	if other == nil {
		return errors.New("connection refused")
	}
	return other.Admit(g.p.id)
}

func (g gated) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func (g gated) AppendEntries(id raft.ServerID, to raft.ServerAddress, q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse) error {
	if err := g.pass(id, to); err != nil {
		return err
	}
	err := g.InmemTransport.AppendEntries(id, to, q, a)
	if err == nil {
		ack := Acknowledgement{LastLog: a.LastLog, Committed: g.p.raft.CommitIndex()}
		if a.Success {
			ack.Match = q.PrevLogEntry + uint64(len(q.Entries))
		}
		g.p.Observe(string(id), ack)
	}
	return err
}

func (g gated) RequestVote(id raft.ServerID, to raft.ServerAddress, q *raft.RequestVoteRequest, a *raft.RequestVoteResponse) error {
	if err := g.pass(id, to); err != nil {
		return err
	}
	return g.InmemTransport.RequestVote(id, to, q, a)
}

func (g gated) RequestPreVote(id raft.ServerID, to raft.ServerAddress, q *raft.RequestPreVoteRequest, a *raft.RequestPreVoteResponse) error {
	if err := g.pass(id, to); err != nil {
		return err
	}
	return g.InmemTransport.RequestPreVote(id, to, q, a)
}

// watcher is a state machine that only reports configurations.
type watcher struct{ p *peerNode }

func (watcher) Apply(*raft.Log) any                                     { return nil }
func (watcher) Snapshot() (raft.FSMSnapshot, error)                     { return nil, errors.New("none") }
func (watcher) Restore(io.ReadCloser) error                             { return nil }
func (w watcher) StoreConfiguration(index uint64, c raft.Configuration) { w.p.Configured(index, c) }

// up starts a new incarnation with raft, in the same steps as a real node.
func (p *peerNode) up(t *testing.T, n *network, address string, opts ...nodeOption) error {
	b, err := n.tryStartNode(p.fs, p.id, address, opts...)
	if err != nil {
		return err
	}
	p.testNode = b
	return p.finishStart(t, n)
}

// finishStart forms the cluster, greets the other nodes and starts raft.
func (p *peerNode) finishStart(t *testing.T, n *network) (err error) {
	b := p.testNode
	if err := b.Form(t.Context()); err != nil {
		return err
	}
	b.Opened(func() (uint64, uint64) {
		last, _ := p.logs.LastIndex()
		return last, 0
	})
	rafttest.NoError(t, b.identity.Found(p.logs, p.logs, p.snaps))
	if err := b.Greet(t.Context()); err != nil {
		return err
	}
	_, p.trans = raft.NewInmemTransport(raft.ServerAddress(b.address))
	n.connect(p)
	c := raft.DefaultConfig()
	c.LocalID, c.LogOutput, c.ShutdownOnRemove = raft.ServerID(p.id), io.Discard, false
	c.NoLegacyTelemetry = true
	p.raft, err = raft.NewRaft(c, watcher{p}, p.logs, p.logs, p.snaps, gated{p.trans, p})
	rafttest.NoError(t, err)
	b.Start(plainRaft{p.raft}, func() error {
		if p.full.Load() {
			return errors.New("its disk is full")
		}
		return nil
	})
	return nil
}

func (p *peerNode) down(t *testing.T) {
	t.Helper()
	p.shutDown()
	rafttest.NoError(t, p.raft.Shutdown().Error())
	rafttest.NoError(t, p.trans.Close())
	p.net.mu.Lock()
	p.net.peers = slices.DeleteFunc(p.net.peers, func(q *peerNode) bool { return q == p })
	p.net.mu.Unlock()
}

// connect makes raft's in-memory transports know each other.
func (n *network) connect(p *peerNode) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, q := range n.peers {
		q.trans.Connect(p.trans.LocalAddr(), p.trans)
		p.trans.Connect(q.trans.LocalAddr(), q.trans)
	}
	n.peers = append(n.peers, p)
}

func newPeerNode(id string) *peerNode {
	return &peerNode{id: id, fs: vfs.NewMem(), logs: raft.NewInmemStore(), snaps: raft.NewInmemSnapshotStore()}
}

// startCluster starts n1, n2 and n3 and returns them, the leader first.
func startCluster(t *testing.T, n *network) []*peerNode {
	t.Helper()
	ps := []*peerNode{newPeerNode("n1"), newPeerNode("n2"), newPeerNode("n3")}
	done := make(chan error, 3)
	for _, p := range ps {
		go func() { done <- p.up(t, n, "a"+p.id[1:], expecting(3, "a1", "a2", "a3")) }()
	}
	for range ps {
		rafttest.NoError(t, <-done)
	}
	t.Cleanup(func() {
		n.mu.Lock()
		running := slices.Clone(n.peers)
		n.mu.Unlock()
		for _, p := range running {
			p.down(t)
		}
	})
	ordered := leaderFirst(t, ps)
	awaitLiveVoters(t, ordered[0], "", len(ordered)) // Remove and Transfer require it
	return ordered
}

func leaderFirst(t *testing.T, ps []*peerNode) []*peerNode {
	t.Helper()
	var leader *peerNode
	eventually(t, "a leader", func() bool {
		for _, p := range ps {
			if _, _, err := p.leading(); err == nil && p.raft.VerifyLeader().Error() == nil {
				leader = p
				return true
			}
		}
		return false
	})
	sorted := []*peerNode{leader}
	for _, p := range ps {
		if p != leader {
			sorted = append(sorted, p)
		}
	}
	return sorted
}

// eventually polls a condition in simulated time.
func eventually(t *testing.T, what string, is func() bool) {
	t.Helper()
	for range 3000 {
		if is() {
			return
		}
		time.Sleep(20 * time.Millisecond)
	}
	t.Fatalf("timed out waiting for %s", what)
}

func (p *peerNode) voterAt(id, address string) bool {
	c, _ := p.configuration()
	s, ok := c.server(id)
	return ok && s.Suffrage == raft.Voter && string(s.Address) == address
}

func inBubble(t *testing.T, fn func(t *testing.T, n *network)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { fn(t, newNetwork(t)) })
}

// Founders that crash before writing the first entry finish founding after a restart, whether or
// not the others know of the cluster.
func TestFoundingResumesAfterRestart(t *testing.T) {
	for name, c := range map[string]struct {
		know []int // nodes that have saved their membership
		back []int // nodes that restart after that
	}{
		"the coordinator":                  {[]int{0}, []int{0}},
		"the coordinator and one it asked": {[]int{0}, []int{0, 2}},
		"all, one knows":                   {[]int{0}, []int{0, 1, 2}},
		"all, two know":                    {[]int{0, 1}, []int{0, 1, 2}},
		"all, all know":                    {[]int{0, 1, 2}, []int{0, 1, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, n *network) {
				ps := []*peerNode{newPeerNode("n1"), newPeerNode("n2"), newPeerNode("n3")}
				opts := expecting(3, "a1", "a2", "a3")
				for _, p := range ps {
					p.testNode = n.startNode(p.fs, p.id, "a"+p.id[1:], opts)
				}
				for _, i := range c.know {
					formAll(t, 10*time.Second, ps[i].testNode)
				}
				done := make(chan error, len(ps))
				for i, p := range ps {
					if slices.Contains(c.back, i) {
						p.shutDown()
					}
				}
				for i, p := range ps {
					if slices.Contains(c.back, i) {
						go func() { done <- p.up(t, n, "a"+p.id[1:], opts) }()
					} else {
						go func() { done <- p.finishStart(t, n) }()
					}
				}
				for range ps {
					rafttest.NoError(t, <-done)
				}
				defer func() {
					for _, p := range ps {
						p.down(t)
					}
				}()
				leaderFirst(t, ps)
			})
		})
	}
}

func TestANodeJoinsAndGetsAVote(t *testing.T) {
	for name, opts := range map[string]nodeOption{
		"by the leader":                 joining("secret", "leader"),
		"by a follower":                 joining("secret", "follower"),
		"instead of founding a cluster": expecting(3, "follower", "leader"),
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, n *network) {
				ps := startCluster(t, n)
				n.name("leader", ps[0].address)
				n.name("follower", ps[1].address)
				p := newPeerNode("n4")
				rafttest.NoError(t, p.up(t, n, "a4", opts))
				for _, q := range append(ps, p) {
					eventually(t, "a vote of n4 that "+q.id+" knows of", func() bool { return q.voterAt("n4", "a4") })
				}
				if s := p.identity.get(); s.ClusterID != ps[0].identity.ClusterID() || s.Since < 2 {
					t.Errorf("n4 reports membership of cluster %q since %d", s.ClusterID, s.Since)
				}
				// The node is still a member after a restart.
				p.down(t)
				rafttest.NoError(t, p.up(t, n, "a4"))
				eventually(t, "a leader that n4 knows of", func() bool { a, _ := p.raft.LeaderWithID(); return a != "" })
			})
		})
	}
}

func TestJoinRefusesInvalidNodes(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		ps := startCluster(t, n)
		rafttest.ErrorContains(t, newPeerNode("n4").up(t, n, "a4", joining("wrong", "a1")), ErrRefused, "--join-token")
		rafttest.ErrorContains(t, newPeerNode("n4").up(t, n, "a4", joining("", "a1")), ErrRefused, "--join-token")
		rafttest.ErrorContains(t, newPeerNode(ps[1].id).up(t, n, "a4", joining("secret", "a1", "a2", "a3")), ErrRefused, "node "+ps[1].id)
		ps[1].down(t)
		rafttest.ErrorContains(t, newPeerNode(ps[1].id).up(t, n, "a4", joining("secret", "a1", "a2", "a3")), ErrRefused, "another directory", "cluster remove "+ps[1].id)
		n.startNode(vfs.NewMem(), "n7", "a7").member("other", 1, 1)
		rafttest.ErrorContains(t, newPeerNode("n4").up(t, n, "a4", joining("secret", "a1", "a2", "a3", "a7")), ErrRefused, "2 clusters")
		n.set("a7", nil)
		p := newPeerNode("n4")
		b, err := n.tryStartNode(p.fs, "n4", "a9", joining("secret", "a1", "a2", "a3"), func(o *MembershipOptions) { o.Address = ps[1].address })
		rafttest.NoError(t, err)
		rafttest.ErrorContains(t, b.Form(t.Context()), ErrRefused, "--cluster-advertise", "cluster remove "+ps[1].id)
		if c, _ := ps[0].configuration(); len(c.servers) != 3 {
			t.Errorf("the members are %v", c.servers)
		}
	})
}

func TestNodeThatCannotReadTheDataIsRefused(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		ps := startCluster(t, n)
		require := func(version int) { ps[0].RequireCommands(func() int { return version }) }
		ps[1].down(t)
		ps[2].down(t)
		require(commandVersion + 1)
		rafttest.ErrorContains(t, newPeerNode("n4").up(t, n, "a4", joining("secret", ps[0].address)), ErrRefused, "node n4", "upgrade it")
		rafttest.ErrorContains(t, ps[1].up(t, n, ps[1].address), ErrRefused, "node "+ps[1].id, "upgrade it")
		require(commandVersion)
		rafttest.NoError(t, ps[2].up(t, n, ps[2].address))
	})
}

func TestJoinIsDisabledWithoutToken(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		p := newPeerNode("n1")
		rafttest.NoError(t, p.up(t, n, "a1", func(o *MembershipOptions) { o.Expect = 1 }))
		defer p.down(t)
		leaderFirst(t, []*peerNode{p})
		rafttest.ErrorContains(t, newPeerNode("n2").up(t, n, "a2", joining("", "a1")), ErrRefused, "--join-token", "accepts no new nodes")
	})
}

func TestChangedAddressReachesConfiguration(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		ps := startCluster(t, n)
		for _, p := range []*peerNode{ps[1], ps[0]} { // a follower, then the leader
			p.down(t)
			address := "b" + p.id[1:]
			rafttest.NoError(t, p.up(t, n, address))
			for _, q := range ps {
				eventually(t, p.id+"'s new address known to "+q.id, func() bool { return q.voterAt(p.id, address) })
			}
		}
	})
}

// A node can take over the former address of another node that has moved.
//
// hashicorp/raft 1.8.0 has a data race here, seen in one of 150 runs: startStopReplication changes
// the address of a peer that updateLastAppended reads. make test runs this test without the
// race detector.
func TestNodeReusesAnotherNodesAddress(t *testing.T) {
	if raceEnabled {
		t.Skip("hashicorp/raft races with itself when an address changes")
	}
	inBubble(t, func(t *testing.T, n *network) {
		ps := startCluster(t, n)
		moves, was := ps[1], ps[2] // the configuration has them in this order
		moves.down(t)
		was.down(t)
		address := was.address
		rafttest.NoError(t, was.up(t, n, "b"+was.id[1:]))
		rafttest.NoError(t, moves.up(t, n, address))
		for _, p := range ps {
			eventually(t, "both addresses known to "+p.id, func() bool {
				return p.voterAt(moves.id, address) && p.voterAt(was.id, was.address)
			})
		}
	})
}

func TestRemoval(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		ps := startCluster(t, n)
		leader, gone, away := ps[0], ps[1], ps[2]
		ctx := t.Context()
		rafttest.ErrorContains(t, gone.Remove(ctx, away.id, false), ErrNotLeader)
		rafttest.ErrorContains(t, leader.Remove(ctx, "n9", false), ErrNoMember, "n1, n2, n3")

		// With one voter down, the majority needs both of the others.
		away.down(t)
		time.Sleep(leader.o.Contact + time.Second)
		rafttest.ErrorContains(t, leader.Remove(ctx, gone.id, false), ErrUnsafe, "--force")
		rafttest.NoError(t, away.up(t, n, away.address, joining("secret")))
		eventually(t, "a response from "+away.id, func() bool { return leader.isAlive(away.id) })

		rafttest.NoError(t, leader.Remove(ctx, gone.id, false))
		rafttest.ErrorContains(t, <-gone.ended, ErrRefused, "removed", "--join")
		gone.down(t)
		rafttest.ErrorContains(t, gone.up(t, n, gone.address), ErrIdentity, "removed", "--join")

		// A new directory can reuse the id. A node that was down meanwhile accepts it too.
		away.down(t)
		again := newPeerNode(gone.id)
		done := make(chan error, 1)
		go func() { done <- again.up(t, n, gone.address, joining("secret", leader.address)) }()
		time.Sleep(time.Second)
		rafttest.NoError(t, away.up(t, n, away.address, joining("secret")))
		rafttest.NoError(t, <-done)
		eventually(t, "a vote", func() bool { return away.voterAt(gone.id, gone.address) })
		eventually(t, "mutual admission", func() bool { return away.Admit(gone.id) == nil && again.Admit(away.id) == nil })
		// The old directory is refused.
		old := &peerNode{id: gone.id, fs: copyOf(t, gone.fs), logs: gone.logs, snaps: gone.snaps}
		again.down(t)
		rafttest.ErrorContains(t, old.up(t, n, gone.address), ErrIdentity)
	})
}

// A node that was removed while it was down finds out when it restarts.
func TestRemovedWhileAway(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		ps := startCluster(t, n)
		away := ps[2]
		away.down(t)
		rafttest.NoError(t, ps[0].Remove(t.Context(), away.id, false))
		rafttest.ErrorContains(t, away.up(t, n, away.address), ErrRefused, "removed", "--join")
		away.shutDown()
		rafttest.ErrorContains(t, away.up(t, n, away.address), ErrIdentity, "removed")
	})
}

func TestTheLastVoterStays(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		ps := startCluster(t, n)
		rafttest.NoError(t, ps[0].Remove(t.Context(), ps[2].id, false))
		awaitLiveVoters(t, ps[0], ps[1].id, 1)
		rafttest.NoError(t, ps[0].Remove(t.Context(), ps[1].id, false))
		rafttest.ErrorContains(t, ps[0].Remove(t.Context(), ps[0].id, true), ErrUnsafe, "only voter", "detach")
	})
}

// awaitLiveVoters waits until the leader counts that many live voters besides without, as Remove
// requires.
func awaitLiveVoters(t *testing.T, leader *peerNode, without string, voters int) {
	t.Helper()
	eventually(t, "a leader that has heard from the others", func() bool {
		_, c, err := leader.leading()
		return err == nil && leader.alive(&c, without) == voters
	})
}

func TestRemovingLeaderTransfersLeadership(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		ps := startCluster(t, n)
		rafttest.ErrorContains(t, ps[0].Remove(t.Context(), ps[0].id, false), ErrNotLeader, "repeat the request")
		rest := leaderFirst(t, ps)
		if rest[0] == ps[0] {
			t.Fatal("the leader did not change")
		}
		awaitLiveVoters(t, rest[0], ps[0].id, 2)
		rafttest.NoError(t, rest[0].Remove(t.Context(), ps[0].id, false))
		rafttest.ErrorContains(t, <-ps[0].ended, ErrRefused, "removed")
	})
}

func TestTransfer(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		ps := startCluster(t, n)
		ctx := t.Context()
		rafttest.ErrorContains(t, ps[1].Transfer(ctx, ""), ErrNotLeader)
		rafttest.ErrorContains(t, ps[0].Transfer(ctx, "n9"), ErrNoMember, "n1, n2, n3")
		rafttest.ErrorContains(t, ps[0].Transferable("n9"), ErrNoMember, "n1, n2, n3")
		rafttest.ErrorContains(t, ps[1].Transferable(""), ErrNotLeader)
		rafttest.NoError(t, errors.Join(ps[0].Transferable(""), ps[0].Transferable(ps[2].id), ps[0].Transferable(ps[0].id)))
		rafttest.NoError(t, ps[0].Transfer(ctx, ps[0].id))
		rafttest.NoError(t, ps[0].Transfer(ctx, ps[2].id))
		eventually(t, "the new leader", func() bool { return ps[2].raft.State() == raft.Leader })
		now := leaderFirst(t, ps)
		awaitLiveVoters(t, now[0], "", len(now))
		rafttest.NoError(t, now[0].Transfer(ctx, ""))
		eventually(t, "another leader", func() bool { return now[0].raft.State() != raft.Leader })
		now = leaderFirst(t, ps)
		now[1].down(t)
		time.Sleep(now[0].o.Contact + time.Second)
		rafttest.ErrorContains(t, now[0].Transfer(ctx, now[1].id), ErrNoNextLeader, "not been heard")
		rafttest.ErrorContains(t, now[0].Transferable(now[1].id), ErrNoNextLeader, "not been heard")
	})
}

func TestTransferSkipsUnfitNodes(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		ps := startCluster(t, n)
		told := func(p *peerNode) bool { k, _ := ps[0].peers.get(p.id); return (k.unfit != "") == p.full.Load() }
		ps[1].full.Store(true)
		eventually(t, "the report of the full disk", func() bool { return told(ps[1]) })
		rafttest.ErrorContains(t, ps[0].Transferable(ps[1].id), ErrNoNextLeader, ps[1].id, "its disk is full")
		c, _ := ps[0].configuration()
		if target, err := ps[0].transferTarget(&c, ""); err != nil || string(target.ID) != ps[2].id {
			t.Errorf("the transfer target is %s: %v", target.ID, err)
		}
		ps[2].full.Store(true)
		eventually(t, "the report of the second full disk", func() bool { return told(ps[2]) })
		rafttest.ErrorContains(t, ps[0].Transfer(t.Context(), ""), ErrNoNextLeader, ps[1].id, ps[2].id, "its disk is full")
		ps[1].full.Store(false)
		eventually(t, "the report of free space", func() bool { return told(ps[1]) })
		rafttest.NoError(t, ps[0].Transfer(t.Context(), ""))
		eventually(t, "the new leader", func() bool { return ps[1].raft.State() == raft.Leader })
	})
}

func TestMembers(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		ps := startCluster(t, n)
		eventually(t, "all known", func() bool {
			for _, m := range ps[1].Members() {
				if !m.Voter || m.API == "" || m.Version != "v1" || m.Leader != (m.ID == ps[0].id) || m.Self != (m.ID == ps[1].id) || m.Heard.IsZero() {
					return false
				}
			}
			return len(ps[1].Members()) == 3
		})
	})
}

// A plainRaft is a Consensus whose transfers never fail.
type plainRaft struct{ *raft.Raft }

func (plainRaft) TransferFailed(raft.ServerID) bool { return false }
