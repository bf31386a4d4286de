package raftstore

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"
)

// raft checks for a silent leader at random intervals of one to two election timeouts, so a
// follower notices it after up to three, and refuses every vote until then. The node
// therefore triggers that check itself. Followers take turns, which avoids a split vote:
//
//	timeout             the first follower campaigns; the second still has a leader and refuses
//	timeout + 1 turn    the second campaigns, and wins unless its log is shorter
//	timeout + 2 turns   the first asks again, and wins
//
// raft still decides whether the timeout has passed, so the leader's lease is not affected.
//
// A failover must take less than one and a half timeouts. A shorter timeout for raft is no
// substitute: it would shorten the lease, and depose a leader that only pauses.
// TestRaftStillNoticesASilentLeaderLate fails when this file is obsolete.

// electionTurn is the time between the campaigns of two followers. By default it is longer
// than the 100 ms by which their last contacts with an idle leader may differ.
func (n *Node) electionTurn() time.Duration { return n.cfg.ElectionTimeout * 3 / 20 }

// electionRank returns how many voters campaign before this node when leader is silent.
func (n *Node) electionRank(leader raft.ServerID) (rank int) {
	for _, s := range n.servers() {
		if s.Suffrage == raft.Voter && s.ID != leader && s.ID < n.cfg.ID {
			rank++
		}
	}
	return rank
}

// watchLeaderSilence starts an election when the leader is silent and it is this node's turn.
func (n *Node) watchLeaderSilence() {
	timer := time.NewTimer(n.cfg.ElectionTimeout)
	defer timer.Stop()
	var expired time.Time // the last contact that has timed out already
	for {
		select {
		case <-timer.C:
		case <-n.stop:
			return
		}
		wait := n.cfg.ElectionTimeout / 2
		_, leader := n.raft.LeaderWithID()
		contact := n.raft.LastContact()
		if leader != "" && leader != n.cfg.ID && !contact.Equal(expired) {
			due := contact.Add(n.cfg.ElectionTimeout + time.Duration(n.electionRank(leader))*n.electionTurn())
			if left := time.Until(due); left > 0 {
				wait = min(wait, left)
			} else {
				expired = contact
				n.checkHeartbeat()
			}
		}
		timer.Reset(wait)
	}
}

// checkHeartbeat makes raft check now whether the leader has timed out. raft has no call
// for that, but does it whenever its heartbeat timeout is lowered.
func (n *Node) checkHeartbeat() {
	n.reloading.Lock()
	defer n.reloading.Unlock()
	configured := n.raft.ReloadableConfig()
	raised := configured
	raised.HeartbeatTimeout++
	raised.ElectionTimeout++
	if err := errors.Join(n.raft.ReloadConfig(raised), n.raft.ReloadConfig(configured)); err != nil {
		n.cfg.Logger.Error("raftstore: check the leader's heartbeat", "error", err)
	}
}

// RequestPreVote implements raft.WithPreVote. It repeats a refused request once, after every
// follower has had its turn. raft would wait for one to two more election timeouts.
func (t retryTransport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	err := t.trackingTransport.RequestPreVote(id, target, args, resp)
	if err != nil || resp.Granted || resp.Term > args.Term {
		return err
	}
	n := t.node
	<-n.started
	if !n.sleep(time.Duration(n.voters()-1)*n.electionTurn()) || n.raft.State() != raft.Candidate || n.raft.CurrentTerm() >= args.Term {
		return nil
	}
	return t.trackingTransport.RequestPreVote(id, target, args, resp)
}
