package raftstore

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/raftstore/internal/membership"
)

// A leaseSuspension invalidates the leader's lease during a leadership transfer.
//
// TimeoutNow makes its target campaign immediately, and followers vote for the target even if they
// have just renewed the lease. The lease is therefore invalid from sending that message until it
// can no longer cause an election.
type leaseSuspension struct {
	now      func() time.Time
	election time.Duration // maximum duration of an election

	mu       sync.Mutex
	inFlight int       // TimeoutNow messages being sent
	until    time.Time // the lease is invalid before this time
}

// lateDeliveryWindow is how long an unacknowledged TimeoutNow may still take effect: the
// transport's timeout, plus a margin for data in the receiver's buffers.
const lateDeliveryWindow = 15 * time.Second

// send suspends the lease during and after send, which sends a TimeoutNow.
func (s *leaseSuspension) send(send func() error) error {
	s.mu.Lock()
	s.inFlight++
	s.mu.Unlock()
	err := send()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inFlight--
	end := s.now().Add(s.election)
	if err != nil && !isRefusedTransfer(err) {
		end = end.Add(lateDeliveryWindow)
	}
	if end.After(s.until) {
		s.until = end
	}
	return err
}

// isRefusedTransfer reports whether the target has refused a TimeoutNow. That message then has no
// later effect, and the transfer may be repeated. raft passes a peer's error on as text.
func isRefusedTransfer(err error) bool {
	return strings.HasSuffix(err.Error(), errNotFromLeader.Error())
}

// active reports whether a TimeoutNow may still cause an election.
func (s *leaseSuspension) active() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.inFlight > 0 || s.now().Before(s.until)
}

// failedTransfers holds the targets of the transfers that failed in a term. The empty id stands for
// a target chosen by raft.
//
// After a failed transfer, raft v1.8.0 may leave a request in the channel of the target's
// replication goroutine. A second transfer would block on that channel forever, and once the node
// lost the leadership, raft would never accept an entry from it again.
//
// A failed transfer must leave the node able to lead. TestRaftStillHangsInASecondFailedTransfer
// fails when this is obsolete.
type failedTransfers struct {
	mu   sync.Mutex
	term uint64
	to   map[raft.ServerID]bool
}

// add records a failed transfer and forgets the failed transfers of other terms.
func (b *failedTransfers) add(term uint64, id raft.ServerID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.term != term || b.to == nil {
		b.term, b.to = term, map[raft.ServerID]bool{}
	}
	b.to[id] = true
}

// has reports whether a transfer to the node must not be retried in term.
func (b *failedTransfers) has(term uint64, id raft.ServerID) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.term == term && (b.to[id] || b.to[""] || id == "" && len(b.to) > 0)
}

// drainTimeout is how long a transfer waits for the entries in flight.
const drainTimeout = time.Second

// Transfer transfers the leadership to the node id, or to raft's choice if id is empty. It returns
// when this node has stepped down or the transfer has failed. Commands that arrive meanwhile wait,
// and are refused if it succeeds. Canceling ctx does not stop the transfer.
func (n *Node) Transfer(ctx context.Context, id raft.ServerID, address raft.ServerAddress) error {
	done := make(chan error, 1)
	go func() { done <- n.transfer(id, address) }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (n *Node) transfer(id raft.ServerID, address raft.ServerAddress) error {
	n.transfers.Lock()
	defer n.transfers.Unlock()
	term := n.leaderTerm.Load()
	if !n.Leads() {
		return engine.ErrNotLeader
	}
	if n.failedTransfers.has(term, id) {
		return membership.ErrTransferFailed
	}
	// raft refuses entries during a transfer. If it refused an attempt's record and this node
	// stayed the leader, that delivery would not be retried.
	if !n.batcher.hold(drainTimeout) {
		return errors.New("raftstore: transfer: timed out waiting for the entries in flight; try again")
	}
	defer n.batcher.release()
	var f raft.Future
	if id == "" {
		f = n.raft.LeadershipTransfer()
	} else {
		f = n.raft.LeadershipTransferToServer(id, address)
	}
	err := n.wait(f)
	if err == nil {
		n.awaitStepDown(term)
		return nil
	}
	if !isRefusedTransfer(err) {
		n.failedTransfers.add(term, id)
	}
	n.awaitTransferEnd()
	return fmt.Errorf("raftstore: transfer: %w", err)
}

// awaitStepDown waits until the engine no longer leads in term.
func (n *Node) awaitStepDown(term uint64) {
	for n.leaderTerm.Load() == term {
		changed := n.changes.next()
		if n.leaderTerm.Load() != term {
			return
		}
		select {
		case <-changed:
		case <-n.stop:
			return
		}
	}
}

// awaitTransferEnd waits until raft accepts entries again, which is shortly after it reports a
// failed transfer.
func (n *Node) awaitTransferEnd() {
	pause := time.Tick(transferPollInterval)
	for errors.Is(n.wait(n.raft.Barrier(0)), raft.ErrLeadershipTransferInProgress) {
		select {
		case <-pause:
		case <-n.stop:
			return
		}
	}
}

const transferPollInterval = 5 * time.Millisecond

// nodeConsensus is raft with leadership transfers routed through the Node. It shows a stalled leader
// as a follower.
type nodeConsensus struct {
	*raft.Raft
	n *Node
}

// TransferFailed implements Consensus.
func (h nodeConsensus) TransferFailed(id raft.ServerID) bool {
	return h.n.failedTransfers.has(h.n.leaderTerm.Load(), id)
}

// LeadershipTransfer implements Consensus.
func (h nodeConsensus) LeadershipTransfer() raft.Future { return h.LeadershipTransferToServer("", "") }

// LeadershipTransferToServer implements Consensus.
func (h nodeConsensus) LeadershipTransferToServer(id raft.ServerID, address raft.ServerAddress) raft.Future {
	f := make(transferFuture, 1)
	go func() { f <- h.n.transfer(id, address) }()
	return f
}

// A transferFuture is the result of a transfer. Error may be called only once.
type transferFuture chan error

func (f transferFuture) Error() error { return <-f }
