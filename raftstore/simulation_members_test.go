package raftstore

import (
	"time"

	"github.com/hashicorp/raft"
)

// loseDisk removes a follower from the cluster, empties its directory and adds it again.
func (m strike) loseDisk() func() {
	n := m.node()
	if l := m.w.leader(); l == nil || l.node == n {
		return nil
	}
	for _, o := range m.w.nodes {
		if o.left.Load() {
			return nil
		}
	}
	n.left.Store(true)
	m.w.trace("%s is removed", n.id)
	if !m.changeMembers(func(r *raft.Raft) raft.Future { return r.RemoveServer(n.id, 0, 0) }) {
		m.rejoin(n) // the removal may have succeeded; the disk is intact
		return nil
	}
	n.down(100, "its disk is lost")
	n.turn <- struct{}{}
	if l := n.process.Load(); l != nil { // started again meanwhile
		n.cut(l, 100, "its disk is lost")
	}
	n.mem = newMem()
	m.effects.Add(1)
	<-n.turn
	n.ensureUp()
	m.rejoin(n)
	return nil
}

// rejoin adds a removed node as a non-voter and promotes it if it catches up within a minute.
func (m *nemesis) rejoin(n *simNode) bool {
	add := func(r *raft.Raft) raft.Future { return r.AddNonvoter(n.id, n.address(), 0, 0) }
	ok := m.changeMembers(func(r *raft.Raft) raft.Future {
		if f := r.GetConfiguration(); f.Error() == nil {
			for _, s := range f.Configuration().Servers {
				if s.ID == n.id {
					return f // already a member
				}
			}
		}
		return add(r)
	})
	for end := time.Now().Add(time.Minute); ok && !m.caughtUp(n); sleep(100 * time.Millisecond) {
		ok = time.Now().Before(end)
	}
	ok = ok && m.changeMembers(func(r *raft.Raft) raft.Future { return r.AddVoter(n.id, n.address(), 0, 0) })
	m.w.trace("%s rejoined: %v", n.id, ok)
	if ok {
		n.left.Store(false)
	}
	return ok
}

func (m *nemesis) caughtUp(n *simNode) bool {
	leader, l := m.w.leader(), n.process.Load()
	return leader != nil && l != nil && l.up.Load() && l.raft.raft.AppliedIndex()+10 > leader.raft.raft.CommitIndex()
}

// changeMembers retries a configuration change on the current leader for up to a minute.
func (m *nemesis) changeMembers(change func(*raft.Raft) raft.Future) bool {
	for end := time.Now().Add(time.Minute); time.Now().Before(end); sleep(300 * time.Millisecond) {
		if l := m.w.leader(); l != nil {
			err := l.raft.wait(change(l.raft.raft))
			if err == nil {
				return true
			}
			m.w.trace("%s changes the members: %v", l.name, err)
		}
	}
	return false
}
