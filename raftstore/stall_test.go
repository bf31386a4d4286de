package raftstore

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/engine"
)

// hanging is a disk whose log writes can block without an error.
type hanging struct {
	vfs.FS
	mu sync.Mutex
	on chan struct{} // closed when the disk resumes; nil if it is not hanging
}

func newHanging() *hanging {
	h := &hanging{}
	h.FS = errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		h.mu.Lock()
		on := h.on
		h.mu.Unlock()
		if on != nil && op.Kind.ReadOrWrite() == errorfs.OpIsWrite && strings.Contains(op.Path, "wal") {
			<-on
		}
		return nil
	}))
	return h
}

func (h *hanging) hang() (resume func()) {
	on := make(chan struct{})
	h.mu.Lock()
	defer h.mu.Unlock()
	h.on = on
	return sync.OnceFunc(func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.on = nil
		close(on)
	})
}

// Heartbeats need no disk, so the leader must stop them itself. Another node is elected, and
// pending sends fail with an unknown outcome.
func TestALeaderWhoseDiskHangsIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ms := openMembers(t, func(m *member) { m.fs, m.patience = newHanging(), 300*time.Millisecond })
		var a engine.AccountID
		var l *member
		for made := false; !made; { // there may be another election
			l = leaderOf(ms)
			created, err := l.eng.Accounts().Create(t.Context(), "a")
			a, made = created.Account.ID, err == nil
		}
		send := engine.Send{Target: fakeTarget, Method: "POST",
			NotBefore: time.Now().Add(time.Hour), Policy: engine.Policy{MaxAttempts: 1, Timeout: time.Second}}
		resume := l.fs.(*hanging).hang()
		defer resume() // before the engines are closed
		sent := make(chan error)
		go func() {
			_, err := l.eng.Send(t.Context(), a, &send)
			sent <- err
		}()
		if err := <-sent; !errors.Is(err, engine.ErrUnknown) && !errors.Is(err, engine.ErrNotLeader) {
			t.Errorf("a send while the disk hangs: %v", err)
		}
		var rest []*member
		for _, m := range ms {
			if m != l {
				rest = append(rest, m)
			}
		}
		var r engine.Receipt
		err := engine.ErrNotLeader
		for errors.Is(err, engine.ErrNotLeader) || errors.Is(err, engine.ErrUnknown) {
			r, err = leaderOf(rest).eng.Send(t.Context(), a, &send)
		}
		if err != nil {
			t.Fatal(err)
		}
		if l.node.Leads() || l.eng.Ready() == nil {
			t.Error("the node whose disk hangs still leads")
		}
		s, c := l.node.Status(), l.node.Consensus()
		if id, _ := l.node.Leader(); s.Role != raft.Follower || c.State() != raft.Follower || s.Leader != "" || id != "" {
			t.Errorf("the node whose disk hangs reports the roles %s and %s, and the leaders %q and %q", s.Role, c.State(), s.Leader, id)
		}
		resume()
		for {
			// The node catches up after its disk resumes.
			if _, err := l.eng.Delivery(t.Context(), a, r.ID, engine.ReadOptions{}); err == nil {
				break
			}
			time.Sleep(5 * time.Millisecond)
		}
	})
}

// inHangingScene hangs the log of the leader a during a send, and reports whether that has returned.
func inHangingScene(t *testing.T, test func(t *testing.T, s *scene, hasReturned func() bool)) {
	withDefaultCache := func(m *member) { m.replica = nil }
	inSceneWith(t, withDefaultCache, func(t *testing.T, s *scene) {
		var sender sync.WaitGroup
		var returned atomic.Bool
		defer sender.Wait()
		defer holdLog(s.a)()
		sender.Go(func() {
			_, _ = s.send(s.a)
			returned.Store(true)
		})
		time.Sleep(time.Millisecond)
		test(t, s, returned.Load)
	})
}

func (s *scene) hasSuccessor() bool { return s.b.node.Leads() || s.c.node.Leads() }

// After one write, raft's main goroutine is free to grant a pre-vote. A second write blocks it.
func TestLeaderWhoseDiskHangsIsReplacedInOneElection(t *testing.T) {
	for _, isBlocked := range slices.Repeat([]bool{false, true}, 5) {
		inHangingScene(t, func(t *testing.T, s *scene, hasReturned func() bool) {
			began, term, timeout := time.Now(), s.a.node.raft.CurrentTerm(), s.a.node.cfg.ElectionTimeout
			if isBlocked {
				s.a.node.raft.Barrier(0)
			}
			within(time.Minute, s.hasSuccessor)
			limit := s.a.node.cfg.DiskPatience + timeout/4 + timeout*3/2 // the disk is checked four times in a timeout
			if took, terms := time.Since(began), s.b.node.raft.CurrentTerm()-term; took > limit || terms != 1 || !hasReturned() {
				t.Errorf("blocked: %t: the failover took %v and %d terms; the send has returned: %t", isBlocked, took, terms, hasReturned())
			}
		})
	}
}

// The late TimeoutNow of a transfer makes b campaign, and c misses that. So only the silence of a can
// free c to vote.
func TestLeaderThatHangsInSavingANewTermIsReplaced(t *testing.T) {
	inHangingScene(t, func(t *testing.T, s *scene, hasReturned func() bool) {
		var dropped atomic.Bool
		s.play(func(m message) error { return dropIf(m.isVote() && m.to == s.c.id && !dropped.Swap(true)) })
		from := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(s.a.id), Addr: []byte(s.a.id)}
		must(t, s.a.trans.TimeoutNow(raft.ServerID(s.b.id), raft.ServerAddress(s.b.id), &raft.TimeoutNowRequest{RPCHeader: from}, new(raft.TimeoutNowResponse)))
		if !within(s.a.node.cfg.DiskPatience, s.hasSuccessor) || !hasReturned() || !dropped.Load() {
			t.Errorf("a successor leads: %t; the send has returned: %t; a vote was lost: %t", s.hasSuccessor(), hasReturned(), dropped.Load())
		}
	})
}

// withheld is a transport whose TimeoutNow blocks until the test lets it fail.
type withheld struct {
	*raft.InmemTransport
	asked, answer chan struct{}
}

func (w withheld) TimeoutNow(raft.ServerID, raft.ServerAddress, *raft.TimeoutNowRequest, *raft.TimeoutNowResponse) error {
	w.asked <- struct{}{}
	<-w.answer
	return errors.New("no response")
}

// A node that is reelected during its previous term's transfer leads once the transfer ends. raft
// refuses entries until then and does not signal the end.
func TestLeaderReelectedDuringTransferLeads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		asked, answer := make(chan struct{}, 1), make(chan struct{})
		release := sync.OnceFunc(func() { close(answer) })
		ms := openMembersOf(t, []string{"n1", "n2"}, func(m *member) {
			m.between = func(t *raft.InmemTransport) raft.Transport { return withheld{t, asked, answer} }
			if m.election = 300 * time.Millisecond; m.id == "n2" {
				m.election = 2 * time.Second // makes n1 the likely winner
			}
		})
		defer release() // before the engines are closed
		l := leaderOf(ms)
		other := ms[0]
		if l == ms[0] {
			other = ms[1]
		}
		term := l.node.raft.CurrentTerm()
		transferred := make(chan error, 1)
		go func() {
			transferred <- l.node.Transfer(t.Context(), raft.ServerID(other.id), raft.ServerAddress(other.id))
		}()
		<-asked
		l.trans.Disconnect(raft.ServerAddress(other.id))
		for l.node.raft.State() == raft.Leader {
			time.Sleep(time.Millisecond)
		}
		l.trans.Connect(raft.ServerAddress(other.id), other.trans)
		for l.node.raft.State() != raft.Leader && other.node.raft.State() != raft.Leader {
			time.Sleep(time.Millisecond)
		}
		release()
		if err := <-transferred; err == nil && l.node.raft.CurrentTerm() == term {
			t.Error("the transfer succeeded without a new term")
		}
		leaderOf(ms)
	})
}
