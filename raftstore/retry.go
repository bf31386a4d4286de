package raftstore

import (
	"errors"
	"io"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// A retryTransport makes raft retry a peer as soon as that can succeed.
//
// raft doubles its pause after each failure to replicate, up to 10 s, and nothing ends the
// pause early. The transport therefore reports a failure only when the peer responds to
// heartbeats again. An absence of any length counts as one failure, with a pause of 10 ms.
//
// A node that returns must catch up immediately, so that the next one can be restarted.
// TestRaftStillBacksOffAfterAPeerReturns fails when this is obsolete.
type retryTransport struct {
	*trackingTransport
	node *Node
}

// peerPollInterval is how often a failed replication checks whether its peer is back.
const peerPollInterval = 20 * time.Millisecond

// AppendEntries implements raft.Transport.
func (t retryTransport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	err := retryOnClosedConn(func() error { return t.trackingTransport.AppendEntries(id, target, args, resp) })
	if heartbeat := args.PrevLogEntry == 0 && len(args.Entries) == 0; err != nil && !heartbeat {
		t.node.awaitPeer(id, args.Term)
	}
	return err
}

// InstallSnapshot implements raft.Transport.
func (t retryTransport) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	err := t.trackingTransport.InstallSnapshot(id, target, args, resp, data)
	if err == nil {
		return nil
	}
	if source, ok := data.(io.Closer); ok { // while open, it holds disk space and the log
		err = errors.Join(err, source.Close())
	}
	t.node.awaitPeer(id, args.Term)
	return err
}

// awaitPeer waits until a peer responds or is removed, or this node stops leading in term.
func (n *Node) awaitPeer(id raft.ServerID, term uint64) {
	<-n.started
	failed := n.contacts.now()
	for n.raft.State() == raft.Leader && n.raft.CurrentTerm() == term {
		peer, _ := n.contacts.get(id)
		member := slices.ContainsFunc(n.servers(), func(s raft.Server) bool { return s.ID == id })
		if peer.at.After(failed) || !member || !n.sleep(peerPollInterval) {
			return
		}
	}
}

// sleep waits for d. It returns false if the node is closed first.
func (n *Node) sleep(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-n.stop:
		return false
	}
}

// AppendEntriesPipeline implements raft.Transport.
func (t retryTransport) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	p, err := t.trackingTransport.AppendEntriesPipeline(id, target)
	if err != nil {
		return nil, err
	}
	return &backlogPipeline{AppendPipeline: p, lastSent: time.Now()}, nil
}

// A backlogPipeline ends when it is idle although its peer has a backlog.
//
// In a pipeline raft sends one message for each new entry, or else after commitTimeout. When
// commits wait for this peer there are no new entries, and its backlog would drain at 200
// entries a second. Without a pipeline raft sends the whole backlog, then opens a new one.
//
// Losing one follower must not stall commits. TestRaftStillDrainsAPipelineSlowly fails when this is
// obsolete.
type backlogPipeline struct {
	raft.AppendPipeline
	lastSent time.Time // used only by raft's goroutine for the peer
}

// errBacklog ends a backlogPipeline. It is not a fault, and is not logged.
var errBacklog = errors.New("raftstore: the peer's backlog is sent without a pipeline")

// AppendEntries implements raft.AppendPipeline.
func (p *backlogPipeline) AppendEntries(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	entries := uint64(len(args.Entries))
	backlog := entries > 0 && args.LeaderCommitIndex > args.PrevLogEntry+2*entries
	if backlog && time.Since(p.lastSent) >= commitTimeout {
		return nil, errBacklog
	}
	f, err := p.AppendPipeline.AppendEntries(args, resp)
	p.lastSent = time.Now()
	return f, err
}
