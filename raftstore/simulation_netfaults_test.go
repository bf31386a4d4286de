package raftstore

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// A route is the sender and the receiver of a simLink.
type route = [2]raft.ServerAddress

// routes returns the routes to a node, from it, or both.
func (m *nemesis) routes(n *simNode, in, out bool) (routes []route) {
	for _, o := range m.others(n) {
		if out {
			routes = append(routes, route{n.address(), o.address()})
		}
		if in {
			routes = append(routes, route{o.address(), n.address()})
		}
	}
	return routes
}

// someRoutes returns the routes of a node in one direction, or in both.
func (m *nemesis) someRoutes(n *simNode) []route {
	both, in := m.chance.happens(.5), m.chance.happens(.5)
	m.w.trace("%s: in %v, out %v", n.id, both || in, both || !in)
	return m.routes(n, both || in, both || !in)
}

// spoil calls change with the sign 1 for each link, and returns a function that calls it with -1.
// change returns one of the link's counters, whose growth is the effect.
func (m strike) spoil(routes []route, change func(l *simLink, sign int) (count int64)) func() {
	each := func(sign int) (sum int64) {
		for _, r := range routes {
			m.w.net.change(r[0], r[1], func(l *simLink) { sum += change(l, sign) })
		}
		return sum
	}
	before := each(1)
	return func() { m.effects.Add(each(-1) - before) }
}

func cutLink(l *simLink, sign int) int64 {
	l.cuts += sign
	return l.dropped
}

func (m strike) isolate() func() { return m.spoil(m.someRoutes(m.node()), cutLink) }

func (m strike) isolateLeader() func() { return m.spoil(m.someRoutes(m.leader()), cutLink) }

func (m strike) cutOne() func() {
	from := m.node()
	to := m.others(from)[m.chance.intN(2)]
	m.w.trace("%s to %s", from.id, to.id)
	return m.spoil([]route{{from.address(), to.address()}}, cutLink)
}

func (m strike) lose() func() {
	part := float64(1+m.chance.intN(30)) / 100
	return m.spoil(m.routes(m.node(), true, true), func(l *simLink, sign int) int64 {
		l.loss = max(0, l.loss+float64(sign)*part)
		return l.lost
	})
}

func (m strike) delay() func() {
	more := m.chance.between(time.Millisecond, 300*time.Millisecond)
	return m.spoil(m.routes(m.node(), true, true), func(l *simLink, sign int) int64 {
		l.maxDelay += time.Duration(sign) * more
		return l.slowed
	})
}

// hold begins an outage, after whose end TCP delivers all messages. On each route, the
// heartbeats pass with the probability spared.
func (m strike) hold(routes []route, spared float64) (end func()) {
	ended := make(chan struct{})
	for _, r := range routes {
		o := outage{ended: ended, sparesHeartbeats: m.chance.happens(spared), late: m.effects}
		m.w.trace("messages from %s to %s are held, except heartbeats: %v", r[0], r[1], o.sparesHeartbeats)
		m.w.net.change(r[0], r[1], func(l *simLink) { l.outage = o })
	}
	return func() { close(ended) }
}

// holdMessages delays a node's messages, sometimes beyond every timeout of the transport.
func (m strike) holdMessages() func() {
	n := m.node()
	if m.chance.happens(.5) {
		n = m.leader()
	}
	return m.hold(m.someRoutes(n), .5)
}

// holdVotes causes elections, and delays the messages to many of their candidates. The delay ends
// about a heartbeat after a later term has a leader, so that the votes race with its first messages.
func (m strike) holdVotes() func() {
	w, timeout := m.w, m.w.profile.electionTimeout
	var lastTerm atomic.Uint64
	hold := func(candidate *simNode, term uint64) {
		if lastTerm.Swap(term) == term || m.chance.happens(.2) {
			return
		}
		end := m.hold(m.routes(candidate, true, false), .8)
		w.running.Go(func() {
			m.await(3*timeout, func() bool { return w.newestTerm() > term })
			sleep(timeout / 10)
			end()
		})
	}
	if !w.net.onCampaign.CompareAndSwap(nil, &hold) {
		return nil
	}
	for i := 0; i < 40 && m.wait(timeout/2); i++ {
		if l := w.leader(); l != nil {
			w.trace("%s transfers the leadership: %v", l.name, l.transferAfter(0, "", ""))
		}
	}
	w.net.onCampaign.Store(nil)
	return nil
}

// usurper partitions one follower from the leader and keeps restarting the other, which thus
// forgets the lease that it granted.
func (m strike) usurper() func() {
	l := m.w.leader()
	if l == nil {
		return nil
	}
	followers := m.others(l.node)
	usurper, voter := followers[0], followers[1]
	mend := m.spoil([]route{{l.node.address(), usurper.address()}, {usurper.address(), l.node.address()}}, func(l *simLink, sign int) int64 {
		l.cuts += sign
		return 0 // the restarts are counted instead
	})
	m.wait(2 * m.w.profile.electionTimeout)
	for range 10 {
		m.wait(m.chance.between(50*time.Millisecond, 300*time.Millisecond))
		ended := voter.down(100, "restart to forget the lease")
		voter.ensureUp()
		candidate := usurper.running()
		m.countIf(ended && candidate != nil && candidate.raft.raft.State() == raft.Candidate)
	}
	return mend
}
