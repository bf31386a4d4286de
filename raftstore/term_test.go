package raftstore

import (
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/transport"
)

// moveLeadership has raft elect another node, without waiting for the entries in flight.
func moveLeadership(t *testing.T, from, to *member) {
	t.Helper()
	must(t, from.node.raft.LeadershipTransferToServer(raft.ServerID(to.id), to.trans.LocalAddr()).Error())
	time.Sleep(3 * time.Second)
	if state := to.node.raft.State(); state != raft.Leader {
		t.Fatalf("after the transfer %s is a %s", to.id, state)
	}
}

// A batch may reach raft only after its node has lost the leadership and regained it. Another
// leader may have accepted the same idempotency key meanwhile.
func TestSendHasNoEffectWhenCommittedInLaterTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var attempts atomic.Int32
		leader, follower := settledLeader(openMembers(t, func(m *member) {
			m.egress.respond = func(*transport.Request) int {
				attempts.Add(1)
				return http.StatusOK
			}
		}))
		a, err := leader.eng.Accounts().Create(t.Context(), "a")
		must(t, err)
		synctest.Wait()

		released, proposed := make(chan struct{}), make(chan error, 1)
		release := sync.OnceFunc(func() { close(released) })
		defer release() // before the engines are closed
		b := leader.node.batcher
		apply := b.apply
		b.apply = func(data []byte) raft.Future {
			b.apply = apply
			<-released
			f := apply(data)
			proposed <- f.Error() // before the batcher has the future, which is not safe for two goroutines
			return f
		}
		sent := make(chan error, 1)
		go func() {
			_, err := leader.eng.Send(t.Context(), a.Account.ID, &engine.Send{Target: fakeTarget, Method: "POST"})
			sent <- err
		}()
		synctest.Wait()
		moveLeadership(t, leader, follower)
		moveLeadership(t, follower, leader)
		release()
		time.Sleep(time.Minute)
		if err := <-proposed; err != nil {
			t.Fatalf("raft has not committed the batch: %v", err)
		}

		if n := attempts.Load(); n > 0 {
			t.Errorf("the send of an earlier term was attempted %d times", n)
		}
		select {
		case err := <-sent:
			if !errors.Is(err, engine.ErrUnknown) && !errors.Is(err, engine.ErrNotLeader) {
				t.Errorf("the send of an earlier term returned %v", err)
			}
		default:
			t.Error("the send of an earlier term has not returned")
		}
	})
}

// A laggingReplica is a node whose engine receives no commands while the valve is shut.
type laggingReplica struct {
	*Node
	commits *valve
}

func (r laggingReplica) OpenLog(o engine.LogOptions) (engine.Log, error) {
	o.Machine = laggingMachine{o.Machine, r.commits}
	return r.Node.OpenLog(o)
}

type laggingMachine struct {
	engine.Machine
	commits *valve
}

func (m laggingMachine) Commit(batch []engine.Committed) {
	m.commits.pass()
	m.Machine.Commit(batch)
}

// Reads and idempotency keys on a new leader must see all that its predecessor acknowledged.
func TestElectedNodeLeadsOnlyAfterApplyingEarlierTerms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		commits := map[*member]*valve{}
		leader, follower := settledLeader(openMembers(t, func(m *member) {
			commits[m] = new(valve)
			m.replica = func(n *Node) engine.Replica { return laggingReplica{n, commits[m]} }
		}))
		a, err := leader.eng.Accounts().Create(t.Context(), "a")
		must(t, err)
		open := sync.OnceFunc(commits[follower].shut())
		defer open() // before the engines are closed
		r, err := leader.eng.Send(t.Context(), a.Account.ID, &engine.Send{Target: fakeTarget, Method: "POST", NotBefore: time.Now().Add(time.Hour)})
		must(t, err)

		moveLeadership(t, leader, follower)
		if _, err := follower.eng.Delivery(t.Context(), a.Account.ID, r.ID, engine.ReadOptions{}); err == nil {
			t.Fatal("the elected node does not lag")
		}
		if follower.node.Leads() || follower.node.Certain() {
			t.Error("the elected node leads before it has applied an acknowledged send")
		}
		open()
		if _, err := leaderOf([]*member{follower}).eng.Delivery(t.Context(), a.Account.ID, r.ID, engine.ReadOptions{}); err != nil {
			t.Errorf("the new leader lacks an acknowledged send: %v", err)
		}
	})
}
