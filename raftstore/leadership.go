package raftstore

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/engine"
)

// leaseTime is how long after contact with a quorum no other leader can be elected. Half of the
// election timeout leaves a wide margin for clock drift.
//
// A much shorter lease would expire on an idle leader, whose heartbeats are up to a fifth of the
// timeout apart.
func (n *Node) leaseTime() time.Duration { return n.cfg.ElectionTimeout / 2 }

// Leads reports whether this node's engine accepts sends and delivers them.
func (n *Node) Leads() bool { return n.readyTerm.Load() != 0 }

// Certain reports whether this node is the leader and holds a valid lease. A leader that was
// partitioned or paused loses its lease before it learns of a successor.
//
// raft's VerifyLeader is no substitute: it costs a round trip, and in v1.8.0 it counts the
// responses of non-voters.
func (n *Node) Certain() bool {
	term := n.leaderTerm.Load()
	if term == 0 || n.leaseSuspension.active() || n.raft.State() != raft.Leader {
		return false
	}
	now := time.Since(n.epoch)
	if now-time.Duration(n.quorum.Load()) < n.leaseTime() {
		return true
	}
	since := n.contacts.quorumSince(term, n.cfg.ID, n.servers())
	if since.IsZero() {
		return false
	}
	at := since.Sub(n.epoch)
	n.quorum.Store(int64(at))
	return time.Since(n.epoch)-at < n.leaseTime()
}

// runLeadership switches the engine between leader and follower as raft's state changes.
func (n *Node) runLeadership() {
	tick := time.Tick(n.cfg.ElectionTimeout / 4)
	for {
		select {
		case leader := <-n.raft.LeaderCh():
			if leader && n.leadsCurrentTerm() {
				continue // becomeLeader has already seen this term
			}
			n.stepDown()
			if leader {
				n.becomeLeader()
			}
		case <-tick:
			n.contacts.prune(n.servers())
			n.reconcileLeadership()
		case <-n.stop:
			return
		}
	}
}

// reconcileLeadership handles the changes that LeaderCh reports late or not at all.
func (n *Node) reconcileLeadership() {
	term := n.raft.CurrentTerm()
	switch leaderTerm := n.leaderTerm.Load(); {
	case leaderTerm != 0 && (n.stall.silent(leaderTerm) || !n.leadsCurrentTerm()):
		// While raft waits for the disk, it neither reports this on LeaderCh nor resolves the flights.
		n.stepDown()
		n.batcher.abandon()
	case leaderTerm == 0 && n.raft.State() == raft.Leader && !n.stall.silent(term):
		// becomeLeader failed because raft still had a transfer from an earlier term in progress.
		n.becomeLeader()
	}
}

// leadsCurrentTerm reports whether raft is still the leader in the engine's term. Comparing terms
// is enough, because a leader that steps down never leads the same term again.
func (n *Node) leadsCurrentTerm() bool {
	return n.raft.State() == raft.Leader && n.raft.CurrentTerm() == n.leaderTerm.Load()
}

// servers returns the latest configuration, which may be uncommitted.
func (n *Node) servers() []raft.Server {
	f := n.raft.GetConfiguration()
	if f.Error() != nil {
		return nil
	}
	return f.Configuration().Servers
}

// becomeLeader waits until all earlier entries are applied, then makes the engine the leader.
func (n *Node) becomeLeader() {
	term := n.raft.CurrentTerm()
	if err := n.wait(n.raft.Barrier(0)); err != nil {
		if !errors.Is(err, raft.ErrLeadershipTransferInProgress) { // reconcileLeadership retries
			n.cfg.Logger.Warn("raftstore: lost the leadership immediately after the election", "term", term, "error", err)
		}
		return
	}
	if n.raft.State() != raft.Leader || n.raft.CurrentTerm() != term {
		return // LeaderCh will report the change
	}
	n.quorum.Store(-int64(n.leaseTime()))
	n.batcher.begin(term)
	n.leaderTerm.Store(term)
	n.metrics.termsLed.Inc()
	err := n.opts.Machine.Lead(term)
	if err == nil {
		n.readyTerm.Store(term) // until now, reads could miss the previous leader's writes
	}
	n.changes.notify()
	switch {
	case err == nil:
		n.cfg.Logger.Info("this node is the leader", "node", n.cfg.ID, "term", term)
	case errors.Is(err, engine.ErrNotLeader), errors.Is(err, engine.ErrUnknown), errors.Is(err, engine.ErrClosed):
		n.cfg.Logger.Warn("raftstore: lost the leadership while the engine was taking over", "term", term, "error", err)
	default:
		n.opts.Machine.Failed(fmt.Errorf("raftstore: become the leader: %w", err))
	}
}

// stepDown makes the engine a follower.
func (n *Node) stepDown() {
	n.readyTerm.Store(0)
	term := n.leaderTerm.Swap(0)
	if term == 0 {
		return
	}
	n.batcher.end()
	n.changes.notify()
	if err := n.opts.Machine.Follow(); err != nil {
		n.cfg.Logger.Warn("raftstore: cannot switch the engine to follower", "error", err)
	}
	n.cfg.Logger.Info("this node is no longer the leader", "node", n.cfg.ID, "term", term)
}
