package scheduler

// groupRef is the index of a group in registry.groups; 0 is none.
type groupRef uint32

// A group is a set of lanes with one owner, such as the endpoints of an application. It may use
// half of each limit on slots, so an owner with any number of lanes leaves slots to the others.
type group struct {
	id      uint64
	lanes   int32
	flights [bands]int32
	paceAt  [paceGates]int64 // when the paced bytes so far are paid for, in microseconds
}

// Each attempt signs and writes its payload, whether or not the copy is shared. Without a pace, two
// messages of 1 MB to 250 endpoints delay every other request by half a second on two cores.
const (
	groupBytesPerSecond = 16 << 20
	groupBurst          = 10_000     // microseconds; covers late timers
	maxGroupDebt        = 60_000_000 // microseconds; more means that the clock went back
)

// A group's pace has two gates. The second limits the deferred items that are queued again, since
// each costs the caller a read, whether or not it is then admitted.
const (
	admissions = iota
	offers
	paceGates
)

// passPace charges bytes to a gate of the lane's group, and reports whether it was open. If not, the
// deferred items are checked when it opens.
func (s *Scheduler) passPace(l *lane, gate int, bytes int64) bool {
	if l.group == 0 {
		return true
	}
	paceAt, now := &s.groups.at(l.group).paceAt, int64(s.now)*1000
	for _, at := range paceAt[:gate+1] {
		if debt := at - now; debt > groupBurst && debt < maxGroupDebt {
			s.deferred.checkAt = min(s.deferred.checkAt, Time((at-groupBurst)/1000+1))
			return false
		}
	}
	if debt := paceAt[gate] - now; debt < 0 || debt >= maxGroupDebt {
		paceAt[gate] = now
	}
	paceAt[gate] += bytes * 1e6 / groupBytesPerSecond
	return true
}

// joinGroup adds a lane, with its attempts in flight, to a group.
func (q *fairQueue) joinGroup(l *lane, id uint64) {
	r, ok := q.byGroup[id]
	if !ok {
		r = q.groups.take()
		q.groups.at(r).id = id
		q.byGroup[id] = r
	}
	g := q.groups.at(r)
	g.lanes++
	l.group = r
	for ur := l.firstURL; ur != 0; ur = q.urls.at(ur).next {
		u := q.urls.at(ur)
		q.countInGroup(g, u.band.ordinary(), u.flights-u.longSlots)
		q.countInGroup(g, bandLong, u.longSlots)
	}
}

// leaveGroup takes a lane without attempts out of its group, and removes an empty group.
func (g *registry) leaveGroup(l *lane) {
	if l.group == 0 {
		return
	}
	left := g.groups.at(l.group)
	left.lanes--
	if left.lanes == 0 {
		delete(g.byGroup, left.id)
		g.groups.put(l.group)
	}
}

// countFlights adds n, which may be negative, to the attempts that a lane has in a band.
func (q *fairQueue) countFlights(l *lane, b band, n int32) {
	q.turns[b].flights += n
	if l.group != 0 {
		q.countInGroup(q.groups.at(l.group), b, n)
	}
}

func (q *fairQueue) countInGroup(g *group, b band, n int32) {
	if b == bandSlow {
		limit := half(q.turns[b].maxFlights)
		q.turns[b].excess += max(g.flights[b]+n, limit) - max(g.flights[b], limit)
	}
	g.flights[b] += n
}

// groupHasSlot reports whether the lane's group, if any, may start an attempt in a band. It ignores
// that many of the group's attempts in the band.
func (q *fairQueue) groupHasSlot(l *lane, b band, ignored int32) bool {
	return l.group == 0 || q.groupSlots(l, b, ignored) > 0
}

// groupSlots is like groupHasSlot, but returns the number of slots. The lane must have a group.
func (q *fairQueue) groupSlots(l *lane, b band, ignored int32) int32 {
	flights := q.groups.at(l.group).flights
	flights[b] -= ignored
	notFast := flights[bandUnknown] + flights[bandSlow]
	slots := min(half(q.turns[b].maxFlights)-flights[b], half(q.turns[bandFast].maxFlights)-flights[bandFast]-notFast)
	if b != bandFast {
		slots = min(slots, half(q.maxNotFast())-notFast)
	}
	return slots
}

func half(slots int32) int32 { return max(1, slots/2) }
