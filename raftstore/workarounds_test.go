package raftstore

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/raftstore/internal/rafttest"
)

// Each of these tests fails when hashicorp/raft has lost a flaw, and names the workaround to delete.
// So they run raft without this package, except for the flaw that has no workaround.

// A bareNode is a raft node in memory, with raft's election timeout of a second.
type bareNode struct {
	*raft.Raft
	id    raft.ServerID
	trans *raft.InmemTransport
	log   bareLog

	stable          bareStable
	handleHeartbeat func(raft.RPC) // what raft's network transport would call
}

// A bareStable records the keys that raft writes.
type bareStable struct {
	raft.StableStore
	written []string
}

func (s *bareStable) Set(key, value []byte) error {
	s.written = append(s.written, string(key))
	return s.StableStore.Set(key, value)
}

func (s *bareStable) SetUint64(key []byte, value uint64) error {
	s.written = append(s.written, string(key))
	return s.StableStore.SetUint64(key, value)
}

// A fastPathTransport keeps raft's handler of heartbeats, which the transport in memory ignores.
type fastPathTransport struct {
	*raft.InmemTransport
	handler *func(raft.RPC)
}

func (t fastPathTransport) SetHeartbeatHandler(f func(raft.RPC)) { *t.handler = f }

// A bareLog is a monotonic log whose reads and writes can hang.
type bareLog struct {
	*raft.InmemStore
	reads, writes valve
}

func (l *bareLog) IsMonotonic() bool { return true }

func (l *bareLog) GetLog(index uint64, log *raft.Log) error {
	l.reads.pass()
	return l.InmemStore.GetLog(index, log)
}

func (l *bareLog) StoreLogs(logs []*raft.Log) error {
	l.writes.pass()
	return l.InmemStore.StoreLogs(logs)
}

// A valve blocks the callers of pass while it is shut.
type valve struct{ opened atomic.Pointer[chan struct{}] }

func (v *valve) shut() (open func()) {
	opened := make(chan struct{})
	v.opened.Store(&opened)
	return func() { close(opened) }
}

func (v *valve) pass() {
	if opened := v.opened.Load(); opened != nil {
		<-*opened
	}
}

func startBare(t *testing.T, id raft.ServerID) *bareNode {
	n := &bareNode{id: id, log: bareLog{InmemStore: raft.NewInmemStore()}, stable: bareStable{StableStore: raft.NewInmemStore()}}
	_, n.trans = raft.NewInmemTransport(raft.ServerAddress(id))
	c := raft.DefaultConfig()
	c.LocalID, c.Logger, c.MaxAppendEntries = id, hclog.NewNullLogger(), appendEntries
	var err error
	n.Raft, err = raft.NewRaft(c, &raft.MockFSM{}, &n.log, &n.stable, raft.NewInmemSnapshotStore(), fastPathTransport{n.trans, &n.handleHeartbeat})
	rafttest.NoError(t, err)
	t.Cleanup(func() {
		rafttest.NoError(t, n.Shutdown().Error())
		time.Sleep(time.Minute) // the bubble's clock; messages in flight time out
	})
	return n
}

func (n *bareNode) connect(others ...*bareNode) {
	for _, o := range others {
		n.trans.Connect(o.trans.LocalAddr(), o.trans)
		o.trans.Connect(n.trans.LocalAddr(), n.trans)
	}
}

// inBareCluster runs test in simulated time, with a leader and one of its two followers.
func inBareCluster(t *testing.T, test func(t *testing.T, leader, follower *bareNode)) {
	synctest.Test(t, func(t *testing.T) {
		var nodes []*bareNode
		var all raft.Configuration
		for _, id := range []raft.ServerID{"a", "b", "c"} {
			n := startBare(t, id)
			n.connect(nodes...)
			nodes, all.Servers = append(nodes, n), append(all.Servers, raft.Server{ID: id, Address: n.trans.LocalAddr()})
		}
		rafttest.NoError(t, nodes[0].BootstrapCluster(all).Error())
		time.Sleep(10 * time.Second)
		i := slices.IndexFunc(nodes, func(n *bareNode) bool { return n.State() == raft.Leader })
		test(t, nodes[i], nodes[(i+1)%3])
	})
}

func TestRaftStillNoticesASilentLeaderLate(t *testing.T) {
	inBareCluster(t, func(t *testing.T, leader, follower *bareNode) {
		for range 50 { // raft's timer is random
			leader.trans.Disconnect(follower.trans.LocalAddr())
			if time.Sleep(1500 * time.Millisecond); follower.State() == raft.Follower {
				return
			}
			leader.connect(follower)
			time.Sleep(10 * time.Second)
		}
		t.Error("raft campaigns within one and a half timeouts: delete election.go")
	})
}

func TestRaftStillBacksOffAfterAPeerReturns(t *testing.T) {
	inBareCluster(t, func(t *testing.T, leader, follower *bareNode) {
		leader.trans.Disconnect(follower.trans.LocalAddr())
		rafttest.NoError(t, leader.Apply(nil, 0).Error())
		time.Sleep(25 * time.Second)
		leader.connect(follower)
		if time.Sleep(1500 * time.Millisecond); follower.LastIndex() == leader.LastIndex() {
			t.Error("raft resumes replication when a peer returns: delete awaitPeer")
		}
	})
}

func TestRaftStillDrainsAPipelineSlowly(t *testing.T) {
	inBareCluster(t, func(t *testing.T, leader, follower *bareNode) {
		open := leader.log.reads.shut()
		for range 20 * appendEntries {
			leader.Apply(nil, 0)
		}
		synctest.Wait()
		open()
		if time.Sleep(500 * time.Millisecond); follower.LastIndex() == leader.LastIndex() {
			t.Error("raft sends a pipeline's backlog without pauses: delete backlogPipeline")
		}
	})
}

func TestRaftStillKeepsALeaderWhoseDiskHangs(t *testing.T) {
	inBareCluster(t, func(t *testing.T, leader, follower *bareNode) {
		defer leader.log.writes.shut()()
		leader.Apply(nil, 0)
		time.Sleep(time.Minute)
		if _, id := follower.LeaderWithID(); id != leader.id {
			t.Error("raft replaces a leader whose disk hangs: delete stall.go")
		}
	})
}

func TestRaftStillHangsInASecondFailedTransfer(t *testing.T) {
	inBareCluster(t, func(t *testing.T, leader, follower *bareNode) {
		defer leader.log.reads.shut()()
		leader.Apply(nil, 0)
		var err error
		for range 3 {
			time.Sleep(10 * time.Second)
			err = leader.LeadershipTransferToServer(follower.id, follower.trans.LocalAddr()).Error()
		}
		if !errors.Is(err, raft.ErrLeadershipTransferInProgress) {
			t.Errorf("raft ends a second transfer that fails: delete failedTransfers. The third returned: %v", err)
		}
	})
}

func TestRaftStillRejectsEntriesAfterASnapshot(t *testing.T) {
	for name, c := range map[string]struct{ oldEntries, accepted int }{
		"the old log is longer than the snapshot": {20, 0},
		"the first entry is repeated":             {5, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			leader, follower := startBare(t, "a"), startBare(t, "b") // neither campaigns without a configuration
			leader.connect(follower)
			header, to := headerOf("a"), follower.trans.LocalAddr()
			send := func(after, term uint64) bool {
				var resp raft.AppendEntriesResponse
				rafttest.NoError(t, leader.trans.AppendEntries(follower.id, to, &raft.AppendEntriesRequest{
					RPCHeader: header, Term: term, PrevLogEntry: after, PrevLogTerm: term, Entries: []*raft.Log{{Index: after + 1, Term: term}},
				}, &resp))
				return resp.Success
			}
			for i := range c.oldEntries {
				send(uint64(i), 1)
			}
			const empty = "\x90" // in MockFSM's encoding
			var resp raft.InstallSnapshotResponse
			rafttest.NoError(t, leader.trans.InstallSnapshot(follower.id, to, &raft.InstallSnapshotRequest{
				RPCHeader: header, SnapshotVersion: 1, Term: 2, LastLogIndex: 10, LastLogTerm: 2,
				Configuration: raft.EncodeConfiguration(raft.Configuration{}), Size: int64(len(empty)),
			}, &resp, strings.NewReader(empty)))
			if !resp.Success {
				t.Fatal("the snapshot is refused")
			}
			accepted := 0
			for accepted < 2 && send(10, 2) {
				accepted++
			}
			if accepted != c.accepted {
				t.Errorf("%s: raft accepts the next entry %d times, not %d: delete logstore's placeholders for this case", name, accepted, c.accepted)
			}
		})
	}
}

// headerOf returns the header of a node's requests.
func headerOf(id string) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte(id)}
}

// withBareVoter runs test with the voter b, which is in term 1 with one entry. The test plays the
// voters a and c, through the transport others.
func withBareVoter(t *testing.T, test func(t *testing.T, b *bareNode, others *raft.InmemTransport)) {
	synctest.Test(t, func(t *testing.T) {
		b := startBare(t, "b")
		_, others := raft.NewInmemTransport("a")
		others.Connect("b", b.trans)
		b.trans.Connect("a", others)
		voters := []raft.Server{{ID: "a", Address: "a"}, {ID: "b", Address: "b"}, {ID: "c", Address: "c"}}
		rafttest.NoError(t, b.BootstrapCluster(raft.Configuration{Servers: voters}).Error())
		test(t, b, others)
	})
}

func TestRaftStillElectsALeaderOfAnothersTerm(t *testing.T) {
	withBareVoter(t, func(t *testing.T, b *bareNode, others *raft.InmemTransport) {
		preVote := <-others.Consumer()
		preVote.Respond(&raft.RequestPreVoteResponse{Term: 2, Granted: true}, nil)
		vote := <-others.Consumer()
		synctest.Wait()
		b.handleHeartbeat(raft.RPC{Command: &raft.AppendEntriesRequest{RPCHeader: headerOf("c"), Term: 3}, RespChan: make(chan raft.RPCResponse, 1)})
		vote.Respond(&raft.RequestVoteResponse{Term: 2, Granted: true}, nil)
		if synctest.Wait(); b.State() != raft.Leader || b.CurrentTerm() != 3 {
			t.Error("raft ignores a vote that follows a heartbeat of a later term: delete heartbeat.go, if a leader also stores no entry after such a heartbeat")
		}
	})
}

func TestRaftStillCommitsEntriesThatWereNotCompared(t *testing.T) {
	withBareVoter(t, func(t *testing.T, b *bareNode, others *raft.InmemTransport) {
		for _, req := range []*raft.AppendEntriesRequest{
			{RPCHeader: headerOf("a"), Term: 2, PrevLogEntry: 1, PrevLogTerm: 1, Entries: []*raft.Log{{Index: 2, Term: 2}}},
			{RPCHeader: headerOf("c"), Term: 3, PrevLogEntry: 1, PrevLogTerm: 1, LeaderCommitIndex: 2}, // c has another entry 2
		} {
			rafttest.NoError(t, others.AppendEntries("b", "b", req, new(raft.AppendEntriesResponse)))
		}
		if b.CommitIndex() != 2 {
			t.Error("raft commits only up to the end of a request: delete capCommit")
		}
	})
}

func TestRaftStillObeysTheTimeoutNowOfAFormerLeader(t *testing.T) {
	withBareVoter(t, func(t *testing.T, b *bareNode, others *raft.InmemTransport) {
		rafttest.NoError(t, others.AppendEntries("b", "b", &raft.AppendEntriesRequest{RPCHeader: headerOf("c"), Term: 3}, new(raft.AppendEntriesResponse)))
		err := others.TimeoutNow("b", "b", &raft.TimeoutNowRequest{RPCHeader: headerOf("a")}, new(raft.TimeoutNowResponse))
		if synctest.Wait(); b.State() != raft.Candidate {
			t.Errorf("raft obeys only its leader's TimeoutNow: delete errNotFromLeader. The response: %v", err)
		}
	})
}

// stableStore also depends on these keys and their order. With any other, it would save wrong votes.
func TestRaftStillSavesTheTermOfAVoteFirst(t *testing.T) {
	withBareVoter(t, func(t *testing.T, b *bareNode, others *raft.InmemTransport) {
		b.stable.written = nil
		req := &raft.RequestVoteRequest{RPCHeader: headerOf("a"), Term: 2, LastLogIndex: 1, LastLogTerm: 1}
		rafttest.NoError(t, others.RequestVote("b", "b", req, new(raft.RequestVoteResponse)))
		if !slices.Equal(b.stable.written, []string{"CurrentTerm", keyVoteTerm, keyVoteCandidate}) {
			t.Errorf("raft saves a vote as %q: delete stableStore's voteTerm, if no crash can now pair a new term with an old candidate", b.stable.written)
		}
	})
}

// A leader is lost just after it has promoted c, and b lacks that change. b needs the lost leader's
// vote, and refuses c's requests. There is no workaround: the leader must return, or the operator
// recovers c.
func TestRaftStillRefusesAVoterWhosePromotionItLacks(t *testing.T) {
	inScene(t, func(t *testing.T, s *scene) {
		a, b, c := s.a, s.b, s.c
		rafttest.NoError(t, a.node.raft.DemoteVoter(raft.ServerID(c.id), 0, 0).Error())
		time.Sleep(time.Second)
		s.play(func(m message) error { return dropIf(m.to == b.id && !isHeartbeat(m.request)) })
		promotion := a.node.raft.AddVoter(raft.ServerID(c.id), raft.ServerAddress(c.id), 0, 0)
		time.Sleep(100 * time.Millisecond)
		id := s.mustSend(a) // raft ignores c's response to the promotion if that is very fast, but counts the next
		rafttest.NoError(t, promotion.Error())
		s.play(func(m message) error { return dropIf(m.touches(a.id)) })
		if within(time.Minute, func() bool { return b.node.Leads() || c.node.Leads() }) {
			t.Error("raft elects a new voter that the other voter does not know: delete that fault from doc.go and from the manual")
		}
		s.wantQueued(id)
		s.mustSend(leaderOf(s.all))
	})
}
