package raftstore

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
)

func newMem() *vfs.MemFS { return vfs.NewCrashableMem() }

// A nemesis injects random faults, which may overlap.
type nemesis struct {
	w       *world
	chance  *chance
	stop    chan struct{}
	strikes sync.WaitGroup // the goroutine of run
	active  sync.WaitGroup // faults in progress
}

// A fault is one kind of failure. begin returns the function that ends it, or nil if none is
// needed.
type fault struct {
	name   string
	weight int
	length time.Duration // on average
	begin  func(*nemesis) (end func())
}

var faults = []fault{
	{"cut one node off", 4, 8 * time.Second, (*nemesis).isolate},
	{"cut one direction", 4, 8 * time.Second, (*nemesis).cutOne},
	{"cut the leader off", 3, 5 * time.Second, (*nemesis).isolateLeader},
	{"lose messages", 2, 10 * time.Second, (*nemesis).lose},
	{"slow network", 2, 10 * time.Second, (*nemesis).delay},
	{"pause", 3, 2 * time.Second, (*nemesis).pause},
	{"power cut", 4, 3 * time.Second, (*nemesis).powerCut},
	{"power cut of the leader", 4, time.Second, (*nemesis).powerCutLeader},
	{"power cut of all", 1, time.Second, (*nemesis).powerCutAll},
	{"long absence", 2, 90 * time.Second, (*nemesis).absence},
	{"stop and start", 2, time.Second, (*nemesis).stopAndStart},
	{"slow disk", 2, 10 * time.Second, (*nemesis).slowDisk},
	{"broken disk", 2, 2 * time.Second, (*nemesis).brokenDisk},
	{"transfer", 2, 0, (*nemesis).transfer},
	{"snapshot", 2, 0, (*nemesis).snapshot},
	{"scrub", 3, 0, (*nemesis).scrub},
	{"receivers away", 2, 60 * time.Second, (*nemesis).receiversAway},
	{"clock", 2, 30 * time.Second, (*nemesis).clock},
	{"lost disk", 1, 0, (*nemesis).loseDisk},
	{"usurper", 2, 3 * time.Second, (*nemesis).usurper},
	{"crash while a snapshot is sent", 2, time.Second, (*nemesis).crashInstall},
}

// run injects faults until it is stopped. Occasionally it waits for all of them to end.
func (m *nemesis) run() {
	total := 0
	for _, f := range faults {
		total += f.weight
	}
	for {
		if !m.wait(m.chance.around(m.w.profile.pauseBetweenFaults)) {
			return
		}
		if m.chance.happens(.1) {
			m.active.Wait()
			if !m.wait(10 * time.Second) {
				return
			}
		}
		n := m.chance.intN(total)
		for _, f := range faults {
			if n -= f.weight; n < 0 {
				m.strike(f)
				break
			}
		}
	}
}

func (m *nemesis) wait(d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-m.stop:
		return false
	}
}

func (m *nemesis) strike(f fault) {
	m.w.faults[f.name]++
	length := m.chance.around(f.length)
	m.w.trace("fault: %s, %.3fs", f.name, length.Seconds())
	m.active.Go(func() {
		end := f.begin(m)
		if end == nil {
			return
		}
		m.wait(length)
		end()
		m.w.trace("over: %s", f.name)
	})
}

func (m *nemesis) node() *simNode { return m.w.nodes[m.chance.intN(len(m.w.nodes))] }

// leader returns the leader, or a random node if there is none.
func (m *nemesis) leader() *simNode {
	if l := m.w.leader(); l != nil {
		return l.node
	}
	return m.node()
}

// links applies do to a node's links and returns a function that applies undo.
func (m *nemesis) links(n *simNode, in, out bool, do, undo func(*simLink)) func() {
	each := func(do func(*simLink)) {
		for _, o := range m.w.nodes {
			if o == n {
				continue
			}
			if out {
				m.w.net.change(n.address(), o.address(), do)
			}
			if in {
				m.w.net.change(o.address(), n.address(), do)
			}
		}
	}
	each(do)
	return func() { each(undo) }
}

func cut(l *simLink)  { l.cuts++ }
func mend(l *simLink) { l.cuts-- }

func (m *nemesis) isolate() func() {
	n, both, in := m.node(), m.chance.happens(.5), m.chance.happens(.5)
	m.w.trace("%s: in %v, out %v", n.id, both || in, both || !in)
	return m.links(n, both || in, both || !in, cut, mend)
}

func (m *nemesis) isolateLeader() func() {
	n, both, in := m.leader(), m.chance.happens(.5), m.chance.happens(.5)
	m.w.trace("%s: in %v, out %v", n.id, both || in, both || !in)
	return m.links(n, both || in, both || !in, cut, mend)
}

func (m *nemesis) cutOne() func() {
	a, b := m.node().address(), m.node().address()
	m.w.trace("%s to %s", a, b)
	m.w.net.change(a, b, cut)
	return func() { m.w.net.change(a, b, mend) }
}

func (m *nemesis) lose() func() {
	part := float64(1+m.chance.intN(30)) / 100
	n := m.node()
	return m.links(n, true, true,
		func(l *simLink) { l.loss += part },
		func(l *simLink) { l.loss = max(0, l.loss-part) })
}

func (m *nemesis) delay() func() {
	more := m.chance.between(time.Millisecond, 300*time.Millisecond)
	n := m.node()
	return m.links(n, true, true,
		func(l *simLink) { l.maxDelay += more },
		func(l *simLink) { l.maxDelay -= more })
}

func (m *nemesis) pause() func() {
	n := m.node()
	if m.chance.happens(.5) {
		n = m.leader()
	}
	l := n.process.Load()
	if l == nil {
		return nil
	}
	held := make(chan struct{})
	if !l.held.CompareAndSwap(nil, &held) {
		return nil
	}
	m.w.trace("%s is paused", l.name)
	return func() {
		m.w.trace("%s resumes", l.name)
		l.held.Store(nil)
		close(held)
	}
}

// percent picks the share of unsynced data that survives a crash. 100 simulates a killed process.
func (m *nemesis) percent() int {
	switch m.chance.intN(3) {
	case 0:
		return 0
	case 1:
		return 100
	}
	return m.chance.intN(101)
}

func (m *nemesis) powerCut() func() {
	n := m.node()
	n.down(m.percent(), "power cut")
	return n.ensureUp
}

func (m *nemesis) powerCutLeader() func() {
	n := m.leader()
	n.down(m.percent(), "power cut")
	return n.ensureUp
}

func (m *nemesis) powerCutAll() func() {
	for _, n := range m.w.nodes {
		n.down(m.percent(), "power cut of all")
	}
	return func() {
		var all sync.WaitGroup
		for _, n := range m.w.nodes {
			all.Go(func() {
				m.wait(m.chance.between(0, time.Second))
				n.ensureUp()
			})
		}
		all.Wait()
	}
}

// absence is a power cut so long that the other nodes truncate entries that the node needs.
func (m *nemesis) absence() func() { return m.powerCut() }

func (m *nemesis) stopAndStart() func() {
	n := m.node()
	n.leave()
	return n.ensureUp
}

func (m *nemesis) slowDisk() func() {
	l := m.node().process.Load()
	if l == nil {
		return nil
	}
	l.disk.slow.Store(int64(m.chance.between(time.Millisecond, 500*time.Millisecond)))
	return func() { l.disk.slow.Store(0) }
}

func (m *nemesis) brokenDisk() func() {
	n := m.node()
	l := n.process.Load()
	if l == nil || !l.up.Load() {
		return nil
	}
	l.disk.broken.CompareAndSwap(0, int64(1+m.chance.intN(200)))
	return n.ensureUp // restarts the node if it has failed
}

func (m *nemesis) transfer() func() {
	l := m.w.leader()
	if l == nil {
		return nil
	}
	id, address := raft.ServerID(""), raft.ServerAddress("")
	if m.chance.happens(.5) {
		n := m.node()
		id, address = n.id, n.address()
	}
	m.w.trace("%s transfers the leadership to %q: %v", l.name, id, l.transfer(id, address))
	return nil
}

func (m *nemesis) snapshot() func() {
	l := m.node().process.Load()
	if l == nil || !l.up.Load() {
		return nil
	}
	index, err := l.raft.Snapshot()
	m.w.trace("%s takes a snapshot: %d, %v", l.name, index, err)
	return nil
}

func (m *nemesis) scrub() func() {
	if l := m.node().process.Load(); l != nil && l.up.Load() {
		m.w.trace("%s scrubs its files: %v", l.name, l.engine.Scrub(context.Background(), l.raft.Status().Snapshot.Applied+1))
	}
	return nil
}

func (m *nemesis) receiversAway() func() {
	if m.w.receivers.down.Swap(true) {
		return nil
	}
	return func() { m.w.receivers.down.Store(false) }
}

func (m *nemesis) clock() func() {
	n, maxDelay := m.node(), m.w.profile.clockError
	wrong := m.chance.between(-maxDelay, maxDelay+1)
	n.setClock(wrong)
	m.w.trace("the clock of %s is wrong by %s", n.id, wrong)
	if m.chance.happens(.5) {
		return nil
	}
	return func() { n.setClock(0) }
}

// usurper partitions one follower from the leader and keeps restarting the other, which thus
// forgets the lease that it granted.
func (m *nemesis) usurper() func() {
	l := m.w.leader()
	if l == nil {
		return nil
	}
	var others []*simNode
	for _, n := range m.w.nodes {
		if n != l.node {
			others = append(others, n)
		}
	}
	a, b := l.node.address(), others[0].address()
	both := func(do func(*simLink)) {
		m.w.net.change(a, b, do)
		m.w.net.change(b, a, do)
	}
	both(cut)
	m.wait(2 * m.w.profile.electionTimeout)
	for range 10 {
		m.wait(m.chance.between(50*time.Millisecond, 300*time.Millisecond))
		others[1].down(100, "restart to forget the lease")
		others[1].ensureUp()
	}
	return func() { both(mend) }
}

// crashInstall waits for a snapshot transfer and cuts the power of a random node.
func (m *nemesis) crashInstall() func() {
	before := m.w.snapshots.Load()
	for range 600 {
		if m.w.snapshots.Load() != before {
			maxDelay := 50 * time.Millisecond
			if m.chance.happens(.5) {
				maxDelay = 2 * time.Second
			}
			m.wait(m.chance.between(0, maxDelay))
			return m.powerCut()
		}
		if !m.wait(50 * time.Millisecond) {
			return nil
		}
	}
	return nil
}

// heal ends all faults.
func (m *nemesis) heal() {
	w := m.w
	close(m.stop)
	m.strikes.Wait()
	m.active.Wait()
	w.healed.Store(true)
	for _, n := range w.nodes {
		n.setClock(0)
		if l := n.process.Load(); l != nil {
			l.disk.slow.Store(0)
			if l.disk.broken.Load() != 0 {
				n.down(100, "its disk is replaced")
			}
		}
		n.ensureUp()
	}
	for _, l := range w.net.faultyLinks() {
		w.fail("a link is still faulty: %+v", l)
	}
	for _, n := range w.nodes {
		if n.left.Load() && !m.rejoin(n) {
			w.fail("%s did not rejoin", n.id)
		}
	}
	w.receivers.down.Store(false)
	w.trace("all faults have ended: %s", fmt.Sprint(w.faults))
}
