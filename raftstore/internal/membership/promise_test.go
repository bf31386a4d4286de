package membership

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/raftstore/internal/rafttest"
)

// proposeWith makes a node the coordinator of a cluster with one other node, which is not asked yet.
func (b *testNode) proposeWith(other *testNode) *Proposal {
	b.net.t.Helper()
	p := &Proposal{ClusterID: randomID(), Number: 1, Coordinator: b.asFounder(), Founders: []Founder{b.asFounder(), other.asFounder()}}
	rafttest.NoError(b.net.t, b.identity.propose(p))
	return p
}

func (b *testNode) asFounder() Founder {
	me := b.identity.get()
	return Founder{ID: me.NodeID, Directory: me.Directory, Address: b.address}
}

// obtainsPromise reports whether another node promises to join a coordinator's proposal.
func (b *testNode) obtainsPromise(other *testNode, p *Proposal) bool {
	b.net.t.Helper()
	var response promiseResponse
	rafttest.NoError(b.net.t, b.call(b.net.t.Context(), other.address, pathPromise, promiseRequest{b.hello(), *p}, &response))
	return response.Promised
}

// The first coordinator may have founded its cluster already, so even a smaller id is refused.
func TestPromisedNodeRefusesSecondCoordinator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		second := n.startNode(vfs.NewMem(), "n1", "a1", expecting(2))
		first := n.startNode(vfs.NewMem(), "n2", "a2", expecting(2))
		founder := n.startNode(vfs.NewMem(), "n3", "a3", expecting(2))
		p := first.proposeWith(founder)
		if !first.obtainsPromise(founder, p) {
			t.Fatal("an empty node makes no promise")
		}
		if second.obtainsPromise(founder, second.proposeWith(founder)) || !founder.identity.get().Promise.same(p) {
			t.Error("the node has promised to join two clusters")
		}
	})
}

// The coordinator counts on a promise until it has decided.
func TestPromiseIsKeptWhileProposalIsUndecided(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		coordinator := n.startNode(vfs.NewMem(), "n1", "a1", expecting(2))
		founder := n.startNode(vfs.NewMem(), "n2", "a2", expecting(2, "a1"))
		p := coordinator.proposeWith(founder)
		if !coordinator.obtainsPromise(founder, p) {
			t.Fatal("an empty node makes no promise")
		}
		isKept := func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			rafttest.ErrorContains(t, founder.Form(ctx), context.DeadlineExceeded)
			return founder.identity.get().Promise.same(p)
		}
		if !isKept() {
			t.Error("the promise was withdrawn from an undecided proposal")
		}
		n.sever("a2", "a1", true)
		if !isKept() {
			t.Error("the promise was withdrawn from a coordinator that does not respond")
		}
		n.sever("a2", "a1", false)
		rafttest.NoError(t, coordinator.identity.release(p))
		if isKept() {
			t.Error("the promise to an abandoned proposal was kept")
		}
	})
}

// A coordinator may yield to a smaller id while the last promise for its own proposal is on its way.
func TestCoordinatorFoundsNoClusterAfterYielding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		winner := n.startNode(vfs.NewMem(), "n1", "a1", expecting(2))
		yielding := n.startNode(vfs.NewMem(), "n2", "a2", expecting(2))
		founder := n.startNode(vfs.NewMem(), "n3", "a3", expecting(2))
		p := yielding.proposeWith(founder)
		if !yielding.obtainsPromise(founder, p) || !winner.obtainsPromise(yielding, winner.proposeWith(yielding)) {
			t.Fatal("a promise was refused")
		}
		if err := yielding.adopt(p); !errors.Is(err, errSuperseded) || yielding.identity.ClusterID() != "" {
			t.Errorf("the node has founded a cluster although it has promised to join another: %v", err)
		}
	})
}
