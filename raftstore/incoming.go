package raftstore

import (
	"errors"
	"io"

	"github.com/hashicorp/raft"
)

// Consumer implements raft.Transport.
func (t *trackingTransport) Consumer() <-chan raft.RPC { return t.in }

// forward passes the requests of admitted peers to raft.
func (t *trackingTransport) forward() {
	for {
		select {
		case rpc := <-t.Transport.Consumer():
			if err := t.checkRequest(&rpc); err != nil {
				t.running.Go(func() { refuse(&rpc, err) })
				continue
			}
			if req, ok := rpc.Command.(*raft.AppendEntriesRequest); ok && t.shorten != nil {
				rpc.Command = t.shorten(req)
			}
			select {
			case t.in <- rpc:
			case <-t.closed:
				rpc.Respond(nil, raft.ErrTransportShutdown)
				return
			}
		case <-t.closed:
			return
		}
	}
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

func (t *trackingTransport) checkRequest(rpc *raft.RPC) error {
	switch rpc.Command.(type) {
	case *raft.RequestVoteRequest, *raft.RequestPreVoteRequest:
		if t.contacts.now().Before(t.votesAt) {
			return errNoVote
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

// SetHeartbeatHandler implements raft.Transport.
func (t *trackingTransport) SetHeartbeatHandler(cb func(raft.RPC)) {
	t.Transport.SetHeartbeatHandler(func(rpc raft.RPC) {
		if err := t.checkRequest(&rpc); err != nil {
			rpc.Respond(nil, err)
			return
		}
		cb(rpc)
	})
}
