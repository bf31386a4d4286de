package raftstore

import "time"

// A snapshotTrap interferes with one stream of a snapshot, at a random byte.
type snapshotTrap struct {
	damages bool          // a bit of that byte is flipped
	sprung  chan *process // receives the sender; capacity 1
}

// trapSnapshot makes a follower need a snapshot. It returns the two nodes when the stream has
// reached the trap, or nil if no snapshot is sent.
func (m *nemesis) trapSnapshot(damages bool) (sender, receiver *simNode) {
	leader := m.w.leader()
	if leader == nil {
		return nil, nil
	}
	receiver = m.others(leader.node)[m.chance.intN(2)]
	receiver.down(m.percent(), "it will need a snapshot")
	known := leader.raft.raft.LastIndex()
	m.await(30*time.Second, func() bool { return leader.raft.raft.CommitIndex() > known+2 })
	for _, n := range m.others(receiver) {
		m.scrubLog(n)
	}
	if m.w.profile.cacheBytes > 1 {
		for _, n := range m.others(receiver) {
			n.down(100, "restart to forget the cached entries")
			n.ensureUp()
		}
	}
	trap := &snapshotTrap{damages: damages, sprung: make(chan *process, 1)}
	receiver.trap.Store(trap)
	defer receiver.trap.CompareAndSwap(trap, nil)
	receiver.ensureUp()
	select {
	case l := <-trap.sprung:
		return l.node, receiver
	case <-time.After(30 * time.Second):
	case <-m.stop:
	}
	return nil, nil
}

// crashInstall cuts the power of a snapshot's sender or receiver.
func (m strike) crashInstall() func() {
	n, receiver := m.trapSnapshot(false)
	if n == nil {
		return nil
	}
	if m.chance.happens(.5) {
		n = receiver
	}
	isStreaming := receiver.streams.Load() > 0
	m.countIf(n.down(m.percent(), "power cut while a snapshot is sent") && isStreaming)
	return n.ensureUp
}

// damageSnapshot flips a bit in a stream. simTransport checks that the receiver refuses it.
func (m strike) damageSnapshot() func() {
	sender, _ := m.trapSnapshot(true)
	m.countIf(sender != nil)
	return nil
}

// absence is a power cut so long that the other nodes truncate entries that the node needs.
func (m strike) absence() func() {
	n := m.node()
	n.down(m.percent(), "long absence")
	return func() {
		before := n.restores.Load()
		n.ensureUp()
		m.countIf(m.await(5*time.Second, func() bool { return n.restores.Load() > before }))
	}
}
