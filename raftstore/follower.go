package raftstore

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// A leaderView tracks the leader's position on a follower.
type leaderView struct {
	timeout time.Duration // after this long without contact, the leader's position is unknown

	mu     sync.Mutex
	heard  time.Time // when the last message arrived
	target uint64    // the index at which the node has caught up; 0: not known yet
}

// nearEntries is how close a follower must be to the leader's commit index for that index
// to become its target. A more distant one would be out of date when it is reached.
const nearEntries = 4 * appendEntries

// observe records a message with the leader's commit index, which is 0 in a heartbeat.
func (v *leaderView) observe(now time.Time, committed, applied uint64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if now.Sub(v.heard) >= v.timeout {
		v.target = 0
	}
	v.heard = now
	if v.target == 0 && committed <= applied+nearEntries {
		v.target = committed
	}
}

// caughtUp reports whether the node has reached the leader since it last lost contact.
func (v *leaderView) caughtUp(now time.Time, applied uint64) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.target != 0 && applied >= v.target && now.Sub(v.heard) < v.timeout
}

// deadline returns when the leader counts as silent, unless another message arrives.
func (v *leaderView) deadline() time.Time {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.heard.Add(v.timeout)
}

// observeLeader records a leader's message before raft handles it.
func (n *Node) observeLeader(req *raft.AppendEntriesRequest) {
	select {
	case <-n.started:
		if req.Term >= n.raft.CurrentTerm() {
			n.view.observe(time.Now(), req.LeaderCommitIndex, n.raft.AppliedIndex())
		}
	default: // raft is starting
		n.view.observe(time.Now(), 0, 0)
	}
}

// engineIndex returns the index up to which the engine has received the log. raft's applied
// index includes the entries in its queue for the engine, which may be thousands.
func (n *Node) engineIndex() uint64 {
	applied := n.raft.AppliedIndex()
	if first := n.applying.Load(); first != 0 {
		return min(applied, first-1)
	}
	return applied
}

// formerLeaderTimeouts is how many election timeouts a leader has left to respond after a
// transfer of the leadership.
const formerLeaderTimeouts = 2

// LeaderContext returns the context for a request that is forwarded to leader. It is canceled
// when the leader has been silent for the election timeout, by which its lease has run out,
// and a few timeouts after another node has taken over. The caller must call cancel.
func (n *Node) LeaderContext(parent context.Context, leader raft.ServerID) (_ context.Context, cancel func()) {
	ctx, giveUp := context.WithCancelCause(parent)
	var (
		mu       sync.Mutex // guards timer and replaced
		timer    *time.Timer
		replaced bool
		check    func()
	)
	check = func() {
		mu.Lock()
		defer mu.Unlock()
		_, current := n.raft.LeaderWithID()
		left := time.Until(n.view.deadline())
		switch {
		case ctx.Err() != nil:
		case replaced:
			giveUp(fmt.Errorf("node %s is no longer the leader and does not respond", leader))
		case current != "" && current != leader:
			replaced = true
			timer = time.AfterFunc(formerLeaderTimeouts*n.cfg.ElectionTimeout, check)
		case left <= 0:
			giveUp(fmt.Errorf("the leader %s has been silent for %s", leader, n.cfg.ElectionTimeout))
		default:
			timer = time.AfterFunc(left, check)
		}
	}
	check()
	return ctx, func() {
		giveUp(nil)
		mu.Lock()
		defer mu.Unlock()
		if timer != nil {
			timer.Stop()
		}
	}
}
