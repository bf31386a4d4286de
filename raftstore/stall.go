package raftstore

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// A stall silences a leader whose disk hangs without an error.
//
// raft's main goroutine blocks on the disk and cannot step down, while other goroutines keep
// sending heartbeats. The followers would never replace the leader. So it sends nothing more in
// that term: the followers elect a successor, and it steps down when the disk recovers.
//
// The cluster must survive the failure of one node's disk. TestRaftStillKeepsALeaderWhoseDiskHangs
// fails when this is obsolete.
type stall struct {
	term atomic.Uint64 // the silenced term, or 0
}

func (s *stall) begin(term uint64)       { s.term.Store(term) }
func (s *stall) silent(term uint64) bool { return term != 0 && s.term.Load() == term }
func (s *stall) checkSend(term uint64) (err error) {
	if s.silent(term) {
		err = errStalled
	}
	return err
}

// errStalled is returned for messages that a stalled leader suppresses.
var errStalled = errors.New("raftstore: the leader's disk is stalled")

// watchDisk silences the leader when its disk hangs, unless it is the only voter.
func (n *Node) watchDisk() {
	tick := time.Tick(n.cfg.ElectionTimeout / 4)
	for {
		select {
		case <-tick:
			storing, term := n.store.Storing(), n.raft.CurrentTerm()
			if storing < n.cfg.DiskPatience || n.raft.State() != raft.Leader || n.stall.silent(term) || n.voters() < 2 {
				continue
			}
			n.cfg.Logger.Error("this node's disk hangs, so it stops its heartbeats to let another node lead: check the disk", "node", n.cfg.ID, "term", term, "waited", storing)
			n.stall.begin(term)
		case <-n.stop:
			return
		}
	}
}

// isStalled reports whether raft still leads a term in which this node is silent. Until the disk
// recovers, raft's main goroutine handles no heartbeat, and so does not learn of its successor.
func (n *Node) isStalled() bool {
	return n.raft.State() == raft.Leader && n.stall.silent(n.raft.CurrentTerm())
}

// State implements Consensus.
func (h nodeConsensus) State() raft.RaftState {
	if h.n.isStalled() {
		return raft.Follower
	}
	return h.Raft.State()
}

// LeaderWithID implements Consensus.
func (h nodeConsensus) LeaderWithID() (raft.ServerAddress, raft.ServerID) {
	if h.n.isStalled() {
		return "", ""
	}
	return h.Raft.LeaderWithID()
}

// voters counts the voters in the latest configuration.
func (n *Node) voters() (voters int) {
	for _, s := range n.servers() {
		if s.Suffrage == raft.Voter {
			voters++
		}
	}
	return voters
}
