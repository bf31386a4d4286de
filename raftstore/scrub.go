package raftstore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/raftstore/internal/logstore"
	"github.com/harepost/harepost/raftstore/internal/snapshot"
)

// A scrub waits this long for its last entry to be applied, and again for followers to store it.
const scrubPatience = 10 * time.Second

// Scrub takes a snapshot and deletes the files with the log's entries so far, without the usual
// trailing entries. A follower that is down meanwhile needs a snapshot afterwards.
func (l replicatedLog) Scrub(ctx context.Context) error {
	n := l.Node
	select {
	case <-n.started:
	default:
		return errors.New("raftstore: this node has not joined the cluster yet")
	}
	if snapshot.HoldsState(n.snapshots) {
		return errors.New("raftstore: a snapshot is being transferred")
	}
	return logstore.Scrub(ctx, n.store, func(last uint64) error {
		if !n.await(ctx, func() bool { return n.raft.AppliedIndex() >= last }) {
			return fmt.Errorf("raftstore: entry %d is not committed: the cluster may have no leader", last)
		}
		index, err := n.Snapshot()
		if err != nil {
			return err
		}
		if index < last {
			return fmt.Errorf("raftstore: entry %d is not applied yet", last)
		}
		// Sending an entry takes the term of the previous one, from the log or from the snapshot.
		want := min(index, last+1)
		n.await(ctx, func() bool { return n.minMatchIndex(want) == want })
		return ctx.Err()
	})
}

// await reports whether a condition holds within scrubPatience.
func (n *Node) await(ctx context.Context, holds func() bool) bool {
	for end := time.Now().Add(scrubPatience); !holds(); {
		if ctx.Err() != nil || time.Now().After(end) || !n.sleep(peerPollInterval) {
			return false
		}
	}
	return true
}

// skipCompacted returns a request without the entries that this node has replaced by a snapshot.
//
// A leader repeats entries whose response it has missed. raft refuses them unless the log has the
// entry before them, and the leader then sends a snapshot that is too old, in a loop. But the
// entries of a snapshot are committed, so they match the entries of every leader.
func (n *Node) skipCompacted(req *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	end := req.PrevLogEntry + uint64(len(req.Entries))
	if first, _ := n.store.FirstIndex(); end == 0 || first != 0 && first <= max(req.PrevLogEntry, 1) { // never fails
		return req
	}
	newest, _, ok := n.snapshots.Newest()
	if !ok || req.PrevLogEntry > newest.Index {
		return req
	}
	short := *req
	short.Entries = req.Entries[min(newest.Index, end)-req.PrevLogEntry:]
	short.PrevLogEntry, short.PrevLogTerm = 0, 0 // raft then skips the comparison
	short.LeaderCommitIndex = min(req.LeaderCommitIndex, max(end, newest.Index))
	return &short
}
