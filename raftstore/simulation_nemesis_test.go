package raftstore

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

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
	effect string // what is counted where the fault takes effect
	weight int
	length time.Duration // on average
	begin  func(strike) (end func())
}

// A strike is one injection of a fault.
type strike struct {
	*nemesis
	effects *atomic.Int64 // of this kind of fault
}

var faults = append([]fault{
	{"cut one node off", "messages dropped", 4, 8 * time.Second, strike.isolate},
	{"cut one direction", "messages dropped", 4, 8 * time.Second, strike.cutOne},
	{"cut the leader off", "messages dropped", 3, 5 * time.Second, strike.isolateLeader},
	{"lose messages", "messages lost", 2, 10 * time.Second, strike.lose},
	{"slow network", "messages delayed", 2, 10 * time.Second, strike.delay},
	{"late messages", "arrived over an election timeout late", 4, 4 * time.Second, strike.holdMessages},
	{"late votes", "arrived over an election timeout late", 5, 0, strike.holdVotes},
	{"pause", "leaders replaced before raft noticed", 3, 2 * time.Second, strike.pause},
	{"power cut", "processes ended", 4, 3 * time.Second, strike.powerCut},
	{"power cut of the leader", "leaders ended", 4, time.Second, strike.powerCutLeader},
	{"power cut of all", "whole clusters ended", 1, time.Second, strike.powerCutAll},
	{"long absence", "nodes that needed a snapshot", 2, 90 * time.Second, strike.absence},
	{"stop and start", "processes stopped", 2, time.Second, strike.stopAndStart},
	{"slow disk", "writes and syncs of the log delayed", 2, 10 * time.Second, strike.slowDisk},
	{"broken disk", "operations failed", 2, 2 * time.Second, strike.brokenDisk},
	{"transfer", "leaders stepped down", 2, 0, strike.transfer},
	{"snapshot", "snapshots taken", 2, 0, strike.snapshot},
	{"scrub", "logs shortened", 3, 0, strike.scrub},
	{"receivers away", "attempts timed out", 2, 60 * time.Second, strike.receiversAway},
	{"clock", "wrong times read", 2, 30 * time.Second, strike.clock},
	{"lost disk", "disks emptied", 1, 0, strike.loseDisk},
	{"usurper", "restarts beside a candidate", 2, 3 * time.Second, strike.usurper},
	{"crash while a snapshot is sent", "streams cut", 2, time.Second, strike.crashInstall},
	{"damaged snapshot", "streams damaged", 1, 0, strike.damageSnapshot},
}, unsyncedFaults...)

// A tally counts how often each fault was injected, and what it has really done.
type tally map[string]*faultCounts

type faultCounts struct{ strikes, effects atomic.Int64 }

func newTally() tally {
	t := make(tally)
	for _, f := range faults {
		t[f.name] = new(faultCounts)
	}
	return t
}

// withoutEffect returns the names of the faults that have done nothing.
func (t tally) withoutEffect() (names []string) {
	for _, f := range faults {
		if t[f.name].effects.Load() == 0 {
			names = append(names, f.name)
		}
	}
	return names
}

func (t tally) String() string {
	var table strings.Builder
	for _, f := range faults {
		fmt.Fprintf(&table, "\n%-30s %7d strikes %10d %s", f.name, t[f.name].strikes.Load(), t[f.name].effects.Load(), f.effect)
	}
	return table.String()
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
	counts := m.w.tally[f.name]
	counts.strikes.Add(1)
	length := m.chance.around(f.length)
	m.w.trace("fault: %s, %.3fs", f.name, length.Seconds())
	m.active.Go(func() {
		end := f.begin(strike{m, &counts.effects})
		if end == nil {
			return
		}
		m.wait(length)
		end()
		m.w.trace("over: %s", f.name)
	})
}

// countIf counts an effect of the fault.
func (m strike) countIf(happened bool) {
	if happened {
		m.effects.Add(1)
	}
}

// await reports whether a condition holds within d, and before the faults end.
func (m *nemesis) await(d time.Duration, holds func() bool) bool {
	for end := time.Now().Add(d); !holds(); {
		if time.Now().After(end) || !m.wait(100*time.Millisecond) {
			return false
		}
	}
	return true
}

func (m *nemesis) node() *simNode { return m.w.nodes[m.chance.intN(len(m.w.nodes))] }

// leader returns the leader, or a random node if there is none.
func (m *nemesis) leader() *simNode {
	if l := m.w.leader(); l != nil {
		return l.node
	}
	return m.node()
}

// others returns the nodes other than n.
func (m *nemesis) others(n *simNode) (others []*simNode) {
	for _, o := range m.w.nodes {
		if o != n {
			others = append(others, o)
		}
	}
	return others
}

// heal ends all faults.
func (m *nemesis) heal() {
	w := m.w
	close(m.stop)
	m.strikes.Wait()
	m.active.Wait()
	for _, n := range w.nodes {
		n.setClock(0)
		if l := n.process.Load(); l != nil {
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
	w.trace("all faults have ended")
}
