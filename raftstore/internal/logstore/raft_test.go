package logstore

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/raftstore/internal/rafttest"
)

// A trio is three raft nodes that use Stores, and raft's test doubles for everything else.
type trio struct {
	t     *testing.T
	nodes []*trioNode
}

type trioNode struct {
	id    raft.ServerID
	fs    *vfs.MemFS
	snaps *notifyingSnapshots
	fsm   *raft.MockFSM
	trans *raft.InmemTransport
	s     *Store
	r     *raft.Raft
}

// notifyingSnapshots calls Store.Installed for each new snapshot.
type notifyingSnapshots struct {
	*raft.InmemSnapshotStore
	s       *Store
	created int
}

func (t *notifyingSnapshots) Create(v raft.SnapshotVersion, index, term uint64, c raft.Configuration, at uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	t.created++
	t.s.Installed(index, term)
	return t.InmemSnapshotStore.Create(v, index, term, c, at, trans)
}

func newTrio(t *testing.T) *trio {
	c := &trio{t: t}
	for i := range 3 {
		n := &trioNode{id: raft.ServerID(fmt.Sprint("node-", i)), fs: vfs.NewMem(), snaps: &notifyingSnapshots{InmemSnapshotStore: raft.NewInmemSnapshotStore()}}
		c.nodes = append(c.nodes, n)
		c.start(n)
	}
	t.Cleanup(c.stopAll)
	var all raft.Configuration
	for _, n := range c.nodes {
		all.Servers = append(all.Servers, raft.Server{ID: n.id, Address: raft.ServerAddress(n.id)})
	}
	rafttest.NoError(t, c.nodes[0].r.BootstrapCluster(all).Error())
	return c
}

func (c *trio) start(n *trioNode) {
	c.t.Helper()
	o := smallOptions(n.fs)
	o.CacheBytes = 10 << 10
	n.s = mustOpenStore(c.t, o)
	n.snaps.s = n.s
	n.s.Hold(1 << 62) // the state machine's state is in the snapshots alone
	n.fsm = &raft.MockFSM{}
	_, n.trans = raft.NewInmemTransport(raft.ServerAddress(n.id))
	config := raft.DefaultConfig()
	config.LocalID = n.id
	config.Logger = hclog.NewNullLogger()
	config.TrailingLogs = 1
	config.SnapshotThreshold = 1 << 40 // only the test triggers snapshots
	r, err := raft.NewRaft(config, n.fsm, n.s, n.s, n.snaps, n.trans)
	rafttest.NoError(c.t, err)
	n.r = r
	c.heal()
}

func (c *trio) stop(n *trioNode) {
	c.t.Helper()
	rafttest.NoError(c.t, n.r.Shutdown().Error())
	rafttest.NoError(c.t, n.trans.Close())
	mustCloseStore(c.t, n.s)
	n.r = nil
}

func (c *trio) stopAll() {
	for _, n := range c.nodes {
		if n.r != nil {
			c.stop(n)
		}
	}
}

func (c *trio) heal() {
	for _, a := range c.nodes {
		for _, b := range c.nodes {
			if a != b && a.r != nil && b.r != nil {
				a.trans.Connect(raft.ServerAddress(b.id), b.trans)
			}
		}
	}
}

func (c *trio) isolate(n *trioNode) {
	n.trans.DisconnectAll()
	for _, o := range c.nodes {
		o.trans.Disconnect(raft.ServerAddress(n.id))
	}
}

// leader waits until one of the nodes is the leader.
func (c *trio) leader(among ...*trioNode) *trioNode {
	c.t.Helper()
	for range 1000 {
		for _, n := range among {
			if n.r.State() == raft.Leader && n.r.VerifyLeader().Error() == nil {
				return n
			}
		}
		time.Sleep(100 * time.Millisecond)
	}
	c.t.Fatal("no leader")
	return nil
}

func (c *trio) others(n *trioNode) []*trioNode {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(o *trioNode) bool { return o == n })
}

// settle waits until all nodes have applied the wanted number of entries, and returns the time
// taken.
func (c *trio) settle(wanted int) (took time.Duration, ok bool) {
	begin := time.Now()
	for range 600 {
		same := true
		for _, n := range c.nodes {
			same = same && len(n.fsm.Logs()) == wanted
		}
		if same {
			return time.Since(begin), true
		}
		time.Sleep(100 * time.Millisecond)
	}
	return 0, false
}

// compare checks that the states are equal and that the logs agree where they overlap.
func (c *trio) compare() {
	c.t.Helper()
	a := c.nodes[0]
	for _, b := range c.nodes[1:] {
		if !slices.EqualFunc(a.fsm.Logs(), b.fsm.Logs(), bytes.Equal) {
			c.t.Errorf("%s and %s have applied different entries", a.id, b.id)
		}
		firstA, lastA := bounds(c.t, a.s)
		firstB, lastB := bounds(c.t, b.s)
		for i := max(firstA, firstB, 1); i <= min(lastA, lastB); i++ {
			var x, y raft.Log
			rafttest.NoError(c.t, a.s.GetLog(i, &x))
			rafttest.NoError(c.t, b.s.GetLog(i, &y))
			if !reflect.DeepEqual(x, y) {
				c.t.Errorf("entry %d of %s has term %d, but on %s it has term %d", i, a.id, x.Term, b.id, y.Term)
			}
		}
	}
}

// A partitioned leader's uncommitted entries are replaced when it returns, alternately by entries
// and by a snapshot. Despite restarts, every node applies each acknowledged entry once.
func TestRaftReplacesDeposedLeadersTail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t)
		acked := 0
		for round := range 6 {
			old := c.leader(c.nodes...)
			rafttest.NoError(t, old.r.Apply(content(1, uint64(round), 3000), time.Minute).Error())
			acked++
			c.isolate(old)
			for i := range 3 {
				old.r.Apply(content(2, uint64(i), 3000), time.Minute) // lost
			}
			lead := c.leader(c.others(old)...)
			for i := range 12 {
				rafttest.NoError(t, lead.r.Apply(content(3, uint64(i), 3000), time.Minute).Error())
				acked++
			}
			if round%2 == 1 {
				time.Sleep(time.Second) // until the follower has applied the entries
				for _, n := range c.others(old) {
					rafttest.NoError(t, n.r.Snapshot().Error())
				}
			}
			c.heal()
			if _, ok := c.settle(acked); !ok {
				t.Fatalf("round %d: the nodes do not converge", round)
			}
			c.compare()
			n := c.nodes[round%3]
			c.stop(n)
			c.start(n)
			if _, ok := c.settle(acked); !ok {
				t.Fatalf("round %d: after a restart the nodes do not converge", round)
			}
		}
	})
}

// A deposed leader whose log is longer than the snapshot catches up with a single snapshot. Without
// Store.Installed, raft resends the snapshot forever.
func TestRaftResumesAfterSnapshotShorterThanOldLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t)
		old := c.leader(c.nodes...)
		rafttest.NoError(t, old.r.Apply(content(1, 1, 3000), time.Minute).Error())
		if _, ok := c.settle(1); !ok {
			t.Fatal("the first entry is not applied everywhere")
		}
		c.isolate(old)
		for i := range 60 {
			old.r.Apply(content(2, uint64(i), 3000), time.Minute) // lost
		}
		lead := c.leader(c.others(old)...)
		for i := range 12 {
			rafttest.NoError(t, lead.r.Apply(content(3, uint64(i), 3000), time.Minute).Error())
		}
		time.Sleep(time.Second) // the follower learns of the last commit only with the next message
		for _, n := range c.others(old) {
			rafttest.NoError(t, n.r.Snapshot().Error())
			if first, _ := bounds(t, n.s); first < 10 {
				t.Fatalf("%s still has entry %d: nothing is tested", n.id, first)
			}
		}
		if _, last := bounds(t, old.s); last < 60 {
			t.Fatalf("the old leader's tail ends with %d: nothing is tested", last)
		}
		before := old.snaps.created
		c.heal()
		if _, ok := c.settle(13); !ok {
			t.Fatal("the snapshot is not installed")
		}
		rafttest.NoError(t, c.leader(c.nodes...).r.Apply(content(3, 99, 3000), time.Minute).Error())
		if took, ok := c.settle(14); !ok || took > 5*time.Second {
			t.Errorf("the entry after the snapshot was applied late or never: %v, %s", ok, took)
		}
		if n := old.snaps.created - before; n != 1 {
			t.Errorf("%d snapshots were sent", n)
		}
		c.compare()
	})
}

// Align deletes a log that conflicts with the snapshot or ends before it, and no other.
func TestAlign(t *testing.T) {
	for name, c := range map[string]struct {
		index, term uint64
		gone        bool
	}{
		"the log ends before the snapshot": {31, 4, true},
		"long before":                      {5000, 9, true},
		"another entry in its place":       {20, 4, true},
		"the same entry":                   {20, 3, false},
		"the same entry, the last one":     {30, 3, false},
		"the snapshot ends before the log": {9, 3, false},
		"no snapshot":                      {0, 0, false},
	} {
		fs := vfs.NewMem()
		s := mustOpenStore(t, smallOptions(fs))
		rafttest.NoError(t, s.StoreLogs(entriesOf(3, 10, 30, 50)))
		rafttest.NoError(t, s.Align(c.index, c.term))
		if _, last := bounds(t, s); (last == 0) != c.gone || !c.gone && last != 30 {
			t.Errorf("%s: the log ends with %d", name, last)
		}
		if c.gone {
			var l raft.Log
			if err := s.GetLog(c.index, &l); err != nil || l.Term != c.term {
				t.Errorf("%s: the snapshot's entry has term %d, %v", name, l.Term, err)
			}
			rafttest.NoError(t, s.StoreLogs(entriesOf(9, c.index+1, c.index+3, 50)))
		}
		mustCloseStore(t, s)
	}
}

// After Installed, GetLog reports the snapshot's entry, and placeholders for the old tail until the
// next write.
func TestGetLogReturnsPlaceholdersAfterSnapshot(t *testing.T) {
	s := mustOpenStore(t, smallOptions(vfs.NewMem()))
	defer mustCloseStore(t, s)
	term := func(i uint64) any {
		var l raft.Log
		if err := s.GetLog(i, &l); err != nil {
			return err
		}
		return l.Term
	}
	check := func(when string, want map[uint64]any) {
		t.Helper()
		for i, w := range want {
			if got := term(i); got != w {
				t.Errorf("%s: GetLog(%d) gave %v, want %v", when, i, got, w)
			}
		}
	}
	none := raft.ErrLogNotFound
	rafttest.NoError(t, s.StoreLogs(entriesOf(3, 1, 60, 50)))
	s.Installed(40, 7)
	check("before the log is deleted", map[uint64]any{39: uint64(3), 40: uint64(3), 60: uint64(3), 61: none})
	rafttest.NoError(t, s.DeleteRange(1, 60))
	if first, last := bounds(t, s); first != 0 || last != 0 {
		t.Errorf("the log has %d to %d", first, last)
	}
	check("after it", map[uint64]any{39: none, 40: uint64(7), 41: uint64(0), 60: uint64(0), 61: none})
	rafttest.NoError(t, s.DeleteRange(41, 60)) // as raft does
	rafttest.NoError(t, s.StoreLogs(entriesOf(8, 41, 45, 50)))
	check("with entries after the snapshot", map[uint64]any{39: none, 40: uint64(7), 41: uint64(8), 45: uint64(8), 46: none, 60: none})
	s.Installed(1, 9)
	rafttest.NoError(t, s.DeleteRange(41, 45))
	check("a snapshot of one entry", map[uint64]any{1: none, 2: uint64(0), 45: uint64(0), 46: none})
}

// A deposed leader's entries must not be served from memory after a snapshot has replaced them.
func TestReplaceDropsCachedEntries(t *testing.T) {
	s := mustOpenStore(t, smallOptions(vfs.NewMem()))
	defer mustCloseStore(t, s)
	rafttest.NoError(t, s.StoreLogs(entriesOf(3, 1, 60, 50)))
	rafttest.NoError(t, s.Replace(40, 7))
	var l raft.Log
	if err := s.GetLog(39, &l); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("a deleted entry has the term %d, %v", l.Term, err)
	}
	for index, want := range map[uint64]uint64{40: 7, 41: 0, 60: 0} {
		if err := s.GetLog(index, &l); err != nil || l.Term != want || len(l.Data) > 0 {
			t.Errorf("entry %d has the term %d and %d bytes, %v; want a placeholder of term %d", index, l.Term, len(l.Data), err, want)
		}
	}
}
