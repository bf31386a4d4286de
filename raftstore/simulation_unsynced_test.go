package raftstore

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/raftstore/internal/logstore"
	"github.com/harepost/harepost/test/randtest"
	"github.com/harepost/harepost/wal"
)

// These faults cut the leader's power while it replicates an entry that it has not synced. They
// count an effect only if its disk then lacks that entry.
var unsyncedFaults = []fault{
	{"unsynced leader", "entries dropped", 2, time.Second, strike.cutUnsyncedLeader},
	{"unsynced leader and a follower", "entries dropped", 2, time.Second, strike.cutUnsyncedLeaderAndFollower},
	{"unsynced leader, new voters", "entries dropped", 1, time.Second, strike.cutUnsyncedLeaderAtDemotion},
	{"unsynced leader, transfer", "entries dropped", 1, time.Second, strike.cutUnsyncedLeaderAtTransfer},
}

func TestPowerCutsThatDropTheLeadersUnsyncedEntriesLoseNothing(t *testing.T) {
	seed := randtest.Seed(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, seed, 0)
		w.profile.cacheBytes = 1 << 20 // the leader replicates an unsynced entry only from its cache
		w.simulate(func(m *nemesis) {
			for _, f := range slices.Repeat(unsyncedFaults, 4) {
				w.awaitLeader(15 * time.Second)
				m.strike(f)
				m.active.Wait()
			}
		})
		for _, f := range unsyncedFaults {
			if w.tally[f.name].effects.Load() == 0 {
				t.Errorf("the fault %q has dropped no entry", f.name)
			}
		}
	})
}

// A window is the time in which the leader's syncs are held, and only one follower gets its entries.
type window struct {
	leader           *process
	informed, absent *simNode
}

// pickWindow picks the nodes of a window. Its leader is nil if there is none.
func (m strike) pickWindow() (w window) {
	if w.leader = m.w.leader(); w.leader != nil {
		followers, i := m.others(w.leader.node), m.chance.intN(2)
		w.informed, w.absent = followers[i], followers[1-i]
	}
	return w
}

// cutInWindow makes a send in the window, starts meanwhile beside it, and cuts the leader's power.
func (m strike) cutInWindow(w window, meanwhile func()) {
	l, gate := w.leader, make(chan struct{})
	// A stop holds the node's turn while it waits for a sync, so it must end before the gate shuts.
	l.node.turn <- struct{}{}
	defer func() { <-l.node.turn }()
	if l.dead.Load() {
		return
	}
	l.disk.syncGate.Store(&gate)
	defer close(gate) // only the discarded disk is synced
	defer strike{m.nemesis, new(atomic.Int64)}.spoil([]route{{l.node.address(), w.absent.address()}}, cutLink)()
	n := int(m.w.extraClients.Add(1)) + simClients
	c := &client{w: m.w, n: n, chance: m.chance, accounts: m.w.accounts, node: slices.Index(m.w.nodes, l.node), stop: m.stop}
	m.active.Go(func() { c.send(false) })
	sleep(time.Millisecond)
	m.active.Go(meanwhile)
	sleep(m.chance.between(0, 400*time.Millisecond))
	m.effects.Add(l.node.cutAndCountDropped(l))
}

// cutAndCountDropped cuts the power of l, and returns how many of raft's entries its disk lacks.
// The caller holds n.turn.
func (n *simNode) cutAndCountDropped(l *process) int64 {
	last := l.raft.raft.LastIndex()
	n.cut(l, 0, "power cut before the sync")
	disk := n.mem.CrashClone(vfs.CrashCloneCfg{})
	store, err := logstore.OpenStore("data/wal", logstore.StoreOptions{WAL: wal.Options{FS: disk}, Logger: n.w.logger(l)})
	if err != nil {
		n.w.fail("%s: open the log that it leaves: %v", l.name, err)
		return 0
	}
	durable, _ := store.LastIndex() // never fails
	if err := store.Close(); err != nil {
		n.w.fail("%s: close the log that it leaves: %v", l.name, err)
	}
	if durable == 0 { // a snapshot has replaced the log
		return 0
	}
	return max(int64(last)-int64(durable), 0)
}

func (m strike) cutUnsyncedLeader() func() {
	w := m.pickWindow()
	if w.leader == nil {
		return nil
	}
	m.cutInWindow(w, func() {})
	return w.leader.node.ensureUp
}

// The two nodes that lack the entry get the time to elect a leader. If it was acknowledged, it is lost.
func (m strike) cutUnsyncedLeaderAndFollower() func() {
	w := m.pickWindow()
	if w.leader == nil {
		return nil
	}
	m.cutInWindow(w, func() {})
	w.informed.down(m.percent(), "power cut with the leader")
	return func() {
		w.leader.node.ensureUp()
		m.wait(5 * time.Second)
		w.informed.ensureUp()
	}
}

// The voters shrink from three to two, or from two to one.
func (m strike) cutUnsyncedLeaderAtDemotion() func() {
	w := m.pickWindow()
	if w.leader == nil || slices.ContainsFunc(m.w.nodes, func(n *simNode) bool { return n.left.Load() }) {
		return nil
	}
	w.informed.left.Store(true)
	w.absent.left.Store(true)
	demote := func(n *simNode) {
		node := w.leader.raft
		m.w.trace("%s demotes %s: %v", w.leader.name, n.id, node.wait(node.raft.DemoteVoter(n.id, 0, time.Second)))
	}
	if m.chance.happens(.5) {
		demote(w.absent)
	}
	m.cutInWindow(w, func() { demote(w.informed) })
	return func() {
		w.leader.node.ensureUp()
		m.rejoin(w.informed)
		m.rejoin(w.absent)
	}
}

// Node.Transfer waits for the entries in flight, so half of the transfers ask raft directly.
// They must not repeat a failed transfer, in which raft hangs: see failedTransfers.
func (m strike) cutUnsyncedLeaderAtTransfer() func() {
	w := m.pickWindow()
	if w.leader == nil {
		return nil
	}
	m.cutInWindow(w, func() {
		l, id, address := w.leader, w.informed.id, w.informed.address()
		if m.chance.happens(.5) || l.raft.failedTransfers.has(l.raft.leaderTerm.Load(), id) {
			_ = l.transferAfter(0, id, address)
		} else {
			l.raft.raft.LeadershipTransferToServer(id, address)
		}
	})
	return w.leader.node.ensureUp
}
