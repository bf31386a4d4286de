package raftstore

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/raftstore/internal/membership"
	"github.com/harepost/harepost/transport"
)

// openMembers starts a three-node cluster for the test. If set, with customizes each member.
func openMembers(t *testing.T, with func(*member)) (ms []*member) {
	t.Helper()
	return openMembersOf(t, []string{"n1", "n2", "n3"}, with)
}

// openMembersOf is openMembers with the given ids.
func openMembersOf(t *testing.T, ids []string, with func(*member)) (ms []*member) {
	t.Helper()
	var boot []raft.Server
	for _, id := range ids {
		_, tr := raft.NewInmemTransport(raft.ServerAddress(id))
		m := &member{id: id, fs: vfs.NewMem(), trans: tr, election: time.Second}
		if with != nil {
			with(m)
		}
		ms = append(ms, m)
		boot = append(boot, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id)})
	}
	for _, a := range ms {
		for _, b := range ms {
			if a != b {
				a.trans.Connect(raft.ServerAddress(b.id), b.trans)
			}
		}
	}
	for _, m := range ms {
		openMember(t, m, boot, 1<<20)
	}
	t.Cleanup(func() {
		// raft's in-memory pipeline panics if a closing node refuses its request.
		for _, m := range ms {
			m.trans.DisconnectAll()
		}
		synctest.Wait()
		for _, m := range ms {
			if err := m.eng.Close(); err != nil && !m.mayFail {
				t.Error(err)
			}
		}
	})
	return ms
}

// After a failed transfer the node stays the leader, and concurrent sends are accepted and
// delivered. A lost attempt record would delay its delivery until the next term.
func TestATransferThatFailsLosesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		delivered := map[string]int{}
		egress := fakeEgress{func(r *transport.Request) int {
			mu.Lock()
			defer mu.Unlock()
			id := strings.Clone(r.DeliveryID)
			if delivered[id]++; delivered[id] == 1 {
				return http.StatusServiceUnavailable // retried only if this attempt is recorded
			}
			return http.StatusOK
		}}

		for range 5 {
			if transferFails(t, egress, func(id string) int {
				mu.Lock()
				defer mu.Unlock()
				return delivered[id]
			}) {
				return
			}
		}
		t.Error("the leader changed in every run")
	})
}

// transferFails makes a transfer fail under load. It returns false if the leader changed.
// delivered returns how many attempts of a delivery have arrived.
func transferFails(t *testing.T, egress fakeEgress, delivered func(id string) int) bool {
	ms := openMembers(t, func(m *member) { m.egress = egress })
	l := leaderOf(ms)
	term := l.node.Term()
	a, err := l.eng.Accounts().Create(t.Context(), "a")
	if errors.Is(err, engine.ErrNotLeader) || errors.Is(err, engine.ErrUnknown) {
		return false
	}
	if err != nil {
		t.Fatal(err)
	}
	away := ms[0]
	if away == l {
		away = ms[1]
	}
	l.trans.Disconnect(raft.ServerAddress(away.id))
	var sent []string
	var refused error
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for {
			select {
			case <-stop:
				return
			case <-time.After(time.Millisecond): // the clock stands still while a goroutine is busy
			}
			r, err := l.eng.Send(context.Background(), a.Account.ID, &engine.Send{Target: fakeTarget, Method: "POST", Body: []byte("x"),
				Policy: engine.Policy{MaxAttempts: 5, BaseDelay: 20 * time.Millisecond, MaxDelay: 50 * time.Millisecond, Timeout: 5 * time.Second}})
			if err != nil {
				refused = err
				return
			}
			sent = append(sent, r.ID.String())
		}
	}()
	// The first sends are retried during the transfer. They are too few to open the breaker.
	time.Sleep(5 * time.Millisecond)
	for _, want := range []error{nil, membership.ErrTransferFailed} {
		switch err := l.node.Transfer(t.Context(), raft.ServerID(away.id), raft.ServerAddress(away.id)); {
		case err == nil:
			t.Fatal("the leadership was transferred to a disconnected node")
		case want != nil && l.node.Term() == term && !errors.Is(err, want) && !errors.Is(err, engine.ErrNotLeader):
			t.Errorf("a second transfer: %v", err)
		}
	}
	close(stop)
	<-stopped
	if got := l.node.Term(); got != term {
		t.Logf("the term changed to %d from %d; retrying", got, term)
		return false
	}
	if refused != nil {
		t.Errorf("a send during the failed transfer: %v", refused)
	}
	deadline := time.Now().Add(time.Minute)
	for _, id := range sent {
		for n := 0; n < 2; {
			n = delivered(id)
			if n < 2 && time.Now().After(deadline) {
				t.Fatalf("delivery %s (one of %d) was attempted %d times, want 2", id, len(sent), n)
			}
			if n < 2 {
				time.Sleep(5 * time.Millisecond)
			}
		}
	}
	for until := time.Now().Add(time.Minute); !l.node.Certain(); time.Sleep(5 * time.Millisecond) {
		if l.node.Term() != term {
			return false
		}
		if time.Now().After(until) {
			t.Fatal("the leader never regained its lease")
		}
	}
	return true
}

// slowToLead is a node whose engine blocks in Lead until leave is closed.
type slowToLead struct {
	*Node
	begun, leave chan struct{}
}

func (s slowToLead) OpenLog(o engine.LogOptions) (engine.Log, error) {
	o.Machine = slowMachine{o.Machine, s}
	return s.Node.OpenLog(o)
}

type slowMachine struct {
	engine.Machine
	slow slowToLead
}

func (m slowMachine) Lead(term uint64) error {
	m.slow.begun <- struct{}{}
	<-m.slow.leave
	return m.Machine.Lead(term)
}

// An elected node does not report leadership until its engine has applied all earlier entries.
func TestNodeLeadsOnlyWhenEngineIsReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begun, leave := make(chan struct{}, 64), make(chan struct{})
		var once sync.Once
		resume := func() { once.Do(func() { close(leave) }) }
		ms := openMembers(t, func(m *member) {
			m.replica = func(n *Node) engine.Replica { return slowToLead{n, begun, leave} }
		})
		defer resume() // before the engines are closed
		<-begun
		for _, m := range ms {
			if m.node.Term() != 0 || m.node.Leads() {
				t.Errorf("%s reports leadership before its engine is ready", m.id)
			}
		}
		resume()
		l := leaderOf(ms)
		synctest.Wait() // the engine is ready just before its node notes the term
		if l.node.Term() == 0 || !l.node.Leads() {
			t.Errorf("%s leads without a term", l.id)
		}
	})
}
