package raftstore

import (
	"errors"
	"io"

	"github.com/hashicorp/raft"
)

// Consumer implements raft.Transport.
func (t *trackingTransport) Consumer() <-chan raft.RPC { return t.in }

// forward passes the requests of admitted peers to raft, one at a time. So no other request can
// change raft's leader between the check of a request and its handling.
func (t *trackingTransport) forward() {
	for {
		select {
		case rpc := <-t.Transport.Consumer():
			if err := t.checkRequest(&rpc); err != nil {
				t.running.Go(func() { refuse(&rpc, err) })
				continue
			}
			if req, ok := rpc.Command.(*raft.AppendEntriesRequest); ok {
				req = capCommit(req)
				if t.shorten != nil {
					req = t.shorten(req)
				}
				rpc.Command = req
			}
			t.pass(rpc)
		case h := <-t.heartbeats:
			t.pass(h.RPC)
		case <-t.closed:
			return
		}
	}
}

// capCommit returns a request that commits no entry beyond its own last one.
//
// raft v1.8.0 commits up to the end of the follower's log. But the leader has compared the logs only
// up to the end of its request, and a deposed leader's entries may follow. The follower would apply
// commands that no other node applies. TestRaftStillCommitsEntriesThatWereNotCompared fails when this
// is obsolete.
func capCommit(req *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	end := req.PrevLogEntry + uint64(len(req.Entries))
	if req.LeaderCommitIndex <= end {
		return req
	}
	capped := *req
	capped.LeaderCommitIndex = end
	return &capped
}

// refuse responds with err. It first drains a snapshot, which would block the connection.
func refuse(rpc *raft.RPC, err error) {
	if rpc.Reader != nil {
		_, _ = io.Copy(io.Discard, rpc.Reader) // an error closes the connection; the sender reports it
	}
	rpc.Respond(nil, err)
}

// errNoVote refuses a vote request that arrives just after a start. The candidate retries.
var errNoVote = errors.New("raftstore: vote refused: this node has just started, and a leader may still rely on its last heartbeat response")

// errNotFromLeader refuses a TimeoutNow whose sender is not the receiver's leader.
//
// That message has no term, so raft v1.8.0 obeys it however late it arrives. Its receiver could then
// be elected during another leader's lease. The sender protects its own lease by a leaseSuspension,
// but only for lateDeliveryWindow, and not across its restart. Closing that gap needs a term on the
// wire. It can cause stale reads and repeated attempts for half an election timeout, but no loss.
// TestRaftStillObeysTheTimeoutNowOfAFormerLeader fails when this is obsolete.
var errNotFromLeader = errors.New("raftstore: transfer refused: the target does not follow this leader; try again")

// errUnsynced refuses a pre-vote while a write of this node hangs. It could not save the real vote,
// so its pre-vote would start an election that fails, and delay the one that succeeds.
var errUnsynced = errors.New("raftstore: pre-vote refused: this node still waits for its disk")

func (t *trackingTransport) checkRequest(rpc *raft.RPC) error {
	if _, isPreVote := rpc.Command.(*raft.RequestPreVoteRequest); isPreVote && t.store != nil && t.store.Storing() > t.lease {
		return errUnsynced
	}
	switch req := rpc.Command.(type) {
	case *raft.RequestVoteRequest, *raft.RequestPreVoteRequest:
		if t.contacts.now().Before(t.votesAt) {
			return errNoVote
		}
	case *raft.TimeoutNowRequest:
		if t.contacts.leader() != raft.ServerID(req.ID) {
			return errNotFromLeader
		}
	}
	if c, ok := rpc.Command.(raft.WithRPCHeader); ok {
		if err := t.admit(string(c.GetRPCHeader().ID)); err != nil {
			return err
		}
	}
	if req, ok := rpc.Command.(*raft.AppendEntriesRequest); ok {
		t.contacts.observeCommit(req.LeaderCommitIndex)
		if t.contacts.received != nil {
			t.contacts.received(req)
		}
	}
	return nil
}
