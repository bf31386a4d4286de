package raftstore

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// A stall silences a leader whose disk hangs without an error.
//
// raft's heartbeats need no disk, so the followers would never replace that leader. They even continue
// when raft has seen a newer term, for as long as it waits to save that. So the node sends nothing more
// in its term: the followers elect a successor, which it follows when the disk recovers.
//
// The cluster must survive the failure of one node's disk. TestRaftStillKeepsALeaderWhoseDiskHangs
// fails when this is obsolete.
type stall struct {
	term atomic.Uint64 // the newest silenced term, or 0; only watchDisk changes it
}

func (s *stall) begin(term uint64)       { s.term.Store(max(term, s.term.Load())) }
func (s *stall) silent(term uint64) bool { return term != 0 && term <= s.term.Load() }
func (s *stall) checkSend(term uint64) (err error) {
	if s.silent(term) {
		err = errStalled
	}
	return err
}

// errStalled is returned for messages that a stalled leader suppresses.
var errStalled = errors.New("raftstore: the leader's disk is stalled")

// watchDisk silences the leader when its disk hangs, unless it is the only voter. It also silences
// the terms of a follower, whose former heartbeats may still run.
func (n *Node) watchDisk() {
	tick := time.Tick(n.cfg.ElectionTimeout / 4)
	for {
		select {
		case <-tick:
			storing, term := n.store.Storing(), n.raft.CurrentTerm()
			if n.raft.State() == raft.Follower { // read after the term, so the node can never lead that again
				n.stall.begin(term)
			}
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

// isStalled reports whether raft still leads a term in which this node is silent. If raft's main
// goroutine waits for the disk, that lasts until the disk recovers.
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
