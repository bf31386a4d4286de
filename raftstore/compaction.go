package raftstore

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/internal/wake"
	"github.com/harepost/harepost/raftstore/internal/logstore"
)

// Snapshot takes a snapshot, which allows the log to be truncated, and returns its index.
func (n *Node) Snapshot() (index uint64, err error) {
	// raft applies nothing while fsm.Snapshot settles, so most of that work is done first. An error recurs there.
	_, _ = n.opts.Machine.Settle()
	n.fitTrailing()
	taken := make(chan error, 1)
	go func() { taken <- n.raft.Snapshot().Error() }() // it ends with raft at the latest
	select {
	case err = <-taken:
	case <-logstore.Failed(n.store): // it blocks raft until Close, which the engine calls only after its scrub
		err = n.store.Err()
	}
	if err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return 0, fmt.Errorf("raftstore: snapshot: %w", err)
	}
	newest, _, _ := n.snapshots.Newest()
	return newest.Index, nil
}

// fitTrailing sets how many entries raft keeps after a snapshot. raft counts entries, whose sizes
// vary widely, so the number is derived from their average size. It covers a quarter of LogBytes,
// or up to all of LogBytes if that spares a responsive follower a snapshot.
func (n *Node) fitTrailing() {
	first, err1 := n.store.FirstIndex()
	last, err2 := n.store.LastIndex()
	if err1 != nil || err2 != nil || first == 0 {
		return
	}
	entryBytes := max(n.store.SizeBytes()/int64(last-first+1), 1)
	n.reloading.Lock()
	defer n.reloading.Unlock()
	c := n.raft.ReloadableConfig()
	trailing := n.opts.LogBytes / 4 / entryBytes
	if behind := int64(last - n.minMatchIndex(last)); behind*entryBytes <= n.opts.LogBytes {
		trailing = max(trailing, behind)
	}
	c.TrailingLogs = uint64(min(max(trailing, minTrailing), maxTrailing))
	if err := n.raft.ReloadConfig(c); err != nil {
		n.cfg.Logger.Error("raftstore: cannot set the number of entries kept after a snapshot", "error", err)
	}
}

// minMatchIndex returns the lowest match index of the responsive peers, at most last.
func (n *Node) minMatchIndex(last uint64) uint64 {
	if !n.Leads() {
		return last
	}
	for _, s := range n.servers() {
		if p, ok := n.contacts.get(s.ID); ok && p.match > 0 && n.contacts.now().Sub(p.at) < responsiveWithin {
			last = min(last, p.match)
		}
	}
	return last
}

// responsiveWithin is how recently a peer must have responded for entries to be kept for it.
const responsiveWithin = 10 * time.Second

func (n *Node) snapshotSoon() { wake.Signal(n.snapshot) }

// takeSnapshots takes the requested snapshots, one at a time.
func (n *Node) takeSnapshots() {
	for {
		select {
		case <-n.snapshot:
		case <-n.stop:
			return
		}
		if n.snapshots.Sending() && n.store.SizeBytes() < 2*n.opts.LogBytes {
			continue // the receiver needs the entries after its snapshot; Release will ask again
		}
		if _, err := n.Snapshot(); err != nil && !errors.Is(err, raft.ErrRaftShutdown) {
			n.cfg.Logger.Warn("raftstore: a snapshot failed; the log grows until one succeeds", "error", err)
		}
		// Followers or in-memory deliveries may keep the log large. Each snapshot flushes the
		// state, which calls Release again, so require growth to avoid an endless loop.
		n.snapshotAt.Store(n.store.SizeBytes() + n.opts.LogBytes/8)
	}
}
