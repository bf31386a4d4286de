package raftstore

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/engine"
)

// slowSyncs is a disk on which each sync of a segment takes some time.
type slowSyncs struct {
	vfs.FS
	takes atomic.Int64 // nanoseconds
}

func newSlowSyncs() *slowSyncs {
	d := &slowSyncs{}
	d.FS = errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileSyncData && isSegment(op) {
			time.Sleep(time.Duration(d.takes.Load()))
		}
		return nil
	}))
	return d
}

// openSlowMembers returns a cluster and its leader, and a function that times one send.
func openSlowMembers(t *testing.T, between func(*raft.InmemTransport) raft.Transport, ids ...string) (ms []*member, l *member, send func() (time.Duration, error)) {
	ms = openMembersOf(t, ids, func(m *member) { m.fs, m.between = newSlowSyncs(), between })
	var a engine.AccountID
	for made := false; !made; { // there may be another election
		l = leaderOf(ms)
		created, err := l.eng.Accounts().Create(t.Context(), "a")
		a, made = created.Account.ID, err == nil
	}
	time.Sleep(time.Second)
	return ms, l, func() (time.Duration, error) {
		began := time.Now()
		_, err := l.eng.Send(t.Context(), a, &engine.Send{Target: fakeTarget, Method: "POST", NotBefore: began.Add(time.Hour)})
		return time.Since(began), err
	}
}

func TestCommitTakesOneSync(t *testing.T) {
	const syncTime = 10 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		ms, _, send := openSlowMembers(t, nil, "n1", "n2", "n3")
		for _, m := range ms {
			m.fs.(*slowSyncs).takes.Store(int64(syncTime))
		}
		if took, err := send(); err != nil || took != syncTime {
			t.Errorf("a send took %s, want %s: %v", took, syncTime, err)
		}
		// Under load, a send waits for the running sync and for its own.
		var senders sync.WaitGroup
		for range 100 {
			senders.Go(func() {
				if took, err := send(); err != nil || took > 2*syncTime {
					t.Errorf("a send under load took %s: %v", took, err)
				}
			})
			time.Sleep(syncTime / 7)
		}
		senders.Wait()
	})
}

// wantNoCommitBeyond checks that no node has committed more than the leader has synced.
func wantNoCommitBeyond(t *testing.T, ms []*member, synced uint64) {
	t.Helper()
	for _, m := range ms {
		if c := m.node.raft.CommitIndex(); c > synced {
			t.Errorf("%s of %d nodes has committed %d, and the leader has synced %d", m.id, len(ms), c, synced)
		}
	}
}

// withoutPipeline makes raft send each message on its own, as it does after a failure.
type withoutPipeline struct{ *raft.InmemTransport }

func (withoutPipeline) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func TestNothingIsCommittedBeforeTheLeaderHasSyncedIt(t *testing.T) {
	const syncTime = 400 * time.Millisecond
	for _, ids := range [][]string{{"n1"}, {"n1", "n2"}, {"n1", "n2", "n3"}} {
		for _, between := range []func(*raft.InmemTransport) raft.Transport{nil, func(t *raft.InmemTransport) raft.Transport { return withoutPipeline{t} }} {
			synctest.Test(t, func(t *testing.T) {
				ms, l, send := openSlowMembers(t, between, ids...)
				l.fs.(*slowSyncs).takes.Store(int64(syncTime))
				synced, _ := l.node.store.LastIndex()
				var sender sync.WaitGroup
				sender.Go(func() {
					if took, err := send(); err != nil || took < syncTime {
						t.Errorf("%d nodes: a send took %s: %v", len(ids), took, err)
					}
				})
				time.Sleep(syncTime - time.Millisecond)
				for _, m := range ms {
					if last, _ := m.node.store.LastIndex(); m != l && last == synced {
						t.Errorf("%d nodes: %s has not received the entry", len(ids), m.id)
					}
				}
				wantNoCommitBeyond(t, ms, synced)
				l.fs.(*slowSyncs).takes.Store(0)
				sender.Wait()
			})
		}
	}
}

// Once the other voter is demoted, the leader's own copy is a majority.
func TestChangeOfTheVotersIsNotCommittedBeforeTheLeaderHasSyncedIt(t *testing.T) {
	const syncTime = 400 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		ms, l, _ := openSlowMembers(t, nil, "n1", "n2")
		other := ms[1-slices.Index(ms, l)]
		l.fs.(*slowSyncs).takes.Store(int64(syncTime))
		synced, _ := l.node.store.LastIndex()
		demotion := l.node.raft.DemoteVoter(raft.ServerID(other.id), 0, 0)
		time.Sleep(syncTime - time.Millisecond)
		wantNoCommitBeyond(t, ms, synced)
		l.fs.(*slowSyncs).takes.Store(0)
		if err := demotion.Error(); err != nil || l.node.voters() != 1 {
			t.Errorf("%d voters after the demotion: %v", l.node.voters(), err)
		}
	})
}

func TestFollowersConfirmOnlyWhatTheyHaveSynced(t *testing.T) {
	const syncTime = 400 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		ms, l, send := openSlowMembers(t, nil, "n1", "n2", "n3")
		for _, m := range ms {
			if m != l {
				m.fs.(*slowSyncs).takes.Store(int64(syncTime))
			}
		}
		if took, err := send(); err != nil || took < syncTime {
			t.Errorf("a send took %s: %v", took, err)
		}
	})
}

func TestDeposedLeaderSyncsBeforeItFollows(t *testing.T) {
	const syncTime = 20 * time.Second
	synctest.Test(t, func(t *testing.T) {
		_, l, send := openSlowMembers(t, nil, "n1", "n2", "n3")
		term := l.node.raft.CurrentTerm()
		l.fs.(*slowSyncs).takes.Store(int64(syncTime))
		var sender sync.WaitGroup
		sender.Go(func() { _, _ = send() })
		time.Sleep(syncTime - time.Second)
		if now := l.node.raft.CurrentTerm(); now != term {
			t.Errorf("the node is in term %d with an unsynced entry of term %d", now, term)
		}
		l.fs.(*slowSyncs).takes.Store(0)
		time.Sleep(5 * time.Second)
		if l.node.raft.CurrentTerm() == term {
			t.Error("the node was not deposed")
		}
		sender.Wait()
	})
}
