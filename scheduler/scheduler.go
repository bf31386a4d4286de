package scheduler

import "fmt"

// A Scheduler says which attempt to start next. The package comment explains
// it. It is not safe for concurrent use.
type Scheduler struct {
	opts Options
	now  Time // the time of the latest call that had one

	items    itemHeap
	urls     slab[urlRef, url]
	lanes    slab[laneRef, lane]
	accounts slab[accountRef, account]

	byID      map[ID]itemRef // items in memory, waiting and busy
	byURL     map[urlKey]urlRef
	byKey     map[LaneKey]laneRef
	laneOrder laneOrder // the lanes of byKey, for lists
	byAccount map[uint64]accountRef
	suspended map[uint64]struct{} // accounts, with lanes or without

	turns      [bands]turns  // URLs that may start something
	bandTurn   band          // that was served last
	urlPlaces  places        // in the turns of their lanes
	lanePlaces [bands]places // in the turns of their accounts
	due        keyHeap       // URLs with something due and not started, by when the first was
	duePlaces  places
	wheel      *wheel // URLs by the next moment at which something changes by itself
	laneWheel  *wheel // lanes by the moment at which they may start something again

	limits    map[LaneKey]LaneLimits // that were set
	urlLimits map[LaneKey]LaneLimits // by account and hash of the URL
	events    []Event                // not taken yet, at most maxEvents
	flying    itemList               // attempts in flight, by when they started, but for the late ones

	firstIdle, lastIdle urlRef // URLs with nothing in them; the first became so first
	idleURLs            int
	idleLanes           int // with idle URLs only
	dueLanes            int // with something due
	broken              int // URLs whose breaker is not closed, and unreachable lanes

	storedBelow uint64   // items of log entries before it are on disk
	young       itemList // waiting items not known to be on disk, in log order
	stored      int      // waiting items in memory that are on disk
	hand        urlRef   // the URL that relieve trimmed last
	scratch     []itemRef

	pages                   map[urlRef]*page // requests that are out
	firstWanted, lastWanted urlRef           // requests that are not handed out
	pagesWanted             int

	busy, flights int

	youngAccounts int // that have young items
	youngSwift    int // young items of URLs in the swift band
}

// New returns an empty scheduler.
func New(o Options) *Scheduler {
	s := &Scheduler{
		opts:        o.withDefaults(),
		items:       itemHeap{newSlab[itemRef, item]()},
		urls:        newSlab[urlRef, url](),
		lanes:       newSlab[laneRef, lane](),
		accounts:    newSlab[accountRef, account](),
		byID:        make(map[ID]itemRef),
		byURL:       make(map[urlKey]urlRef),
		byKey:       make(map[LaneKey]laneRef),
		byAccount:   make(map[uint64]accountRef),
		suspended:   make(map[uint64]struct{}),
		limits:      make(map[LaneKey]LaneLimits),
		urlLimits:   make(map[LaneKey]LaneLimits),
		wheel:       newWheel(0),
		laneWheel:   newWheel(0),
		storedBelow: 1, // log index 0: on disk already
		pages:       make(map[urlRef]*page),
	}
	s.turns[bandSwift].most = int32(s.opts.Slots)
	s.turns[bandUnknown].most = int32(max(1, s.opts.Slots/2))
	s.turns[bandSlow].most = int32(max(1, s.opts.Slots/4))
	s.laneOrder.init(&s.lanes)
	return s
}

// Add makes an item wait in its lane. logIndex is the log entry that brought
// it, if that is not certainly on disk until StoredBelow says so; 0 if the
// item is on disk already, as a retry is. An item that waits or is busy at
// the same position is left alone; one that waits at another position is
// replaced. The retry of a delivery is added after Recorded: Add panics if
// the delivery is busy at another position, because the Recorded still to
// come would lose the item.
func (s *Scheduler) Add(k LaneKey, it Item, logIndex uint64, now Time) {
	s.now = now
	s.settle(settleAtAdd)
	s.relieve()
	if i, ok := s.byID[it.ID]; ok && !s.replaced(i, it) {
		return
	}
	onDisk := s.onDisk(logIndex)
	if onDisk && s.leaveFar(k, it.Position()) {
		return
	}
	r, u := s.urlFor(k, it.URL)
	if !onDisk || !s.leftToDisk(u, it.Position()) {
		s.wait(u, s.newItem(r, it, logIndex))
		s.trim(u)
	}
	s.refresh(r, u)
}

// replaced drops a delivery in memory that waits at another position than it. It returns
// false if the delivery has that very position.
func (s *Scheduler) replaced(i itemRef, it Item) bool {
	n := s.items.at(i)
	if n.position() == it.Position() {
		return false
	}
	if !n.waiting() {
		panic(fmt.Sprintf("scheduler: add of %x, attempt %d, while attempt %d of it is busy", it.ID, it.Attempt, n.attempt))
	}
	r := n.url
	s.drop(i)
	s.refresh(r, s.urls.at(r))
	return true
}

func (s *Scheduler) newItem(r urlRef, it Item, logIndex uint64) itemRef {
	i := s.items.take()
	n := s.items.at(i)
	n.id, n.due, n.attempt, n.class, n.url, n.logIndex = it.ID, it.Due, it.Attempt, it.Class, r, logIndex
	s.byID[it.ID] = i
	return i
}

// StoredBelow says that the items of every log entry before index are on
// disk. A lower index than before changes nothing. It does a bounded part of
// what follows from it; Add and Wake do the rest, and NextWake asks for it.
func (s *Scheduler) StoredBelow(index uint64) {
	s.storedBelow = max(s.storedBelow, index)
	s.settle(settleItems)
}

// Next takes an item that is due, in fair turns; false if no URL may start
// one. The item is busy until Recorded or Return; its attempt counts against
// the limits of its URL and lane and the slots until Done.
func (s *Scheduler) Next(now Time) (Dispatch, bool) {
	s.now = now
	for {
		r, ok := s.nextTurn()
		if !ok {
			return Dispatch{}, false
		}
		u := s.urls.at(r)
		l := s.lanes.at(u.lane)
		if c, ok := s.choose(u); ok && max(s.urlHeldUntil(u), s.laneHeldUntil(l)) <= now && u.flights < s.urlLimit(u, l) {
			d := s.take(r, u, l, c)
			s.refresh(r, u)
			return d, true
		}
		s.refresh(r, u) // the clock went back, or other URLs have taken its part of the lane
	}
}

// take starts the first item of a class of a URL whose turn it is.
func (s *Scheduler) take(r urlRef, u *url, l *lane, c Class) Dispatch {
	for classTurns[int(u.turn)%len(classTurns)] != c {
		u.turn++
	}
	u.turn = (u.turn + 1) % uint8(len(classTurns))
	i := u.waiting[c]
	n := s.items.at(i)
	s.unwait(u, i)
	s.serve(u, l)
	n.start(s.now, u.cost())
	s.charge(r, u, l, u.cost())
	s.items.append(&s.flying, i)
	u.busy++
	u.flights++
	l.flights++
	s.busy++
	s.flights++
	s.turns[u.band].flights++
	u.control.attemptStarted(s.now)
	u.limits.attemptStarted(s.now)
	l.control.attemptStarted(s.now)
	l.limits.attemptStarted(s.now)
	s.spaceProbes(&u.control)
	s.spaceProbes(&l.control)
	return Dispatch{Lane: l.key, Item: n.item(u.hash), NewURL: u.endedAt == 0}
}

// maxProbes is how many probes a second are made of URLs and hosts that fail, all together. Up to
// 7,500 of them it changes nothing; a hundred thousand would take most of a processor.
const maxProbes = 500

// spaceProbes has the next probe wait longer where there are very many to make.
func (s *Scheduler) spaceProbes(c *control) {
	if c.breaker.state != Closed {
		c.breaker.probeAt = max(c.breaker.probeAt, s.now+min(Time(s.broken*1000/maxProbes), maxOpen))
	}
}

// Done says that an attempt has ended, and how: its URL may start another.
// The delivery stays busy. Done of what is not in flight does nothing.
func (s *Scheduler) Done(k LaneKey, id ID, e Ended, now Time) {
	s.now = now
	i, ok := s.byID[id]
	if !ok {
		return
	}
	n := s.items.at(i)
	r := n.url
	u := s.urls.at(r)
	l := s.lanes.at(u.lane)
	if n.state != itemInFlight || l.key != k {
		return
	}
	begun, expected := n.begun(now)
	s.land(u, i)
	s.charge(r, u, l, max(e.Took.Microseconds(), leastCost)-expected)
	s.judge(u, l, id, begun, e)
	s.refresh(r, u)
}

// land frees the slot of an item in flight.
func (s *Scheduler) land(u *url, i itemRef) {
	n := s.items.at(i)
	if !n.late {
		s.items.unlink(&s.flying, i)
	} else {
		s.lanes.at(u.lane).late--
	}
	n.land()
	u.flights--
	s.lanes.at(u.lane).flights--
	s.flights--
	s.turns[u.band].flights--
}

// judge has the URL and its lane learn from the end of an attempt.
func (s *Scheduler) judge(u *url, l *lane, id ID, begun Time, e Ended) {
	ofURL, ofLane := e, Ended{Took: e.Took}
	switch {
	case e.Unreachable:
		ofURL, ofLane = Ended{Took: e.Took}, e
	case e.Verdict == Throttled && l.sharesLimit():
		ofLane = e
	case e.Verdict != NoVerdict:
		ofLane.Verdict = Healthy
	}
	was := s.brokenness(l)
	most := s.maxInFlight(l)
	u.control.attemptEnded(id, begun, s.now, most, ofURL, &s.opts)
	l.control.attemptEnded(id, begun, s.now, most, ofLane, &s.opts)
	if e.Verdict == Throttled {
		u.throttledAt = s.now
	}
	s.broken += l.count(u, marks{tried: u.endedAt != 0, broken: u.breaker.state != Closed, throttled: u.isThrottled(s.now)})
	if u.breaker.state == Open || l.breaker.state == Open {
		s.shrink(u)
	}
	if is := s.brokenness(l); is != was {
		s.report(l.key, is)
	}
}

// Recorded says that the delivery's present entry is over and that no read of
// the disk begun from now on shows it: the result of its attempt is applied,
// or it was cancelled. It takes the delivery out of memory whether it is
// busy, in flight (then it also is Done) or waits. If there is a retry, the
// caller adds it before it lets go of the lock.
func (s *Scheduler) Recorded(k LaneKey, id ID) {
	if len(s.pages) > 0 {
		s.noteRecorded(k, id)
	}
	i, ok := s.byID[id]
	if !ok {
		return // it is on disk only, or not at all
	}
	r := s.items.at(i).url
	s.drop(i)
	s.refresh(r, s.urls.at(r))
}

// Cancel says that the delivery's present entry is over, as Recorded does, but
// leaves one that is busy: its attempt goes on, and its end is Recorded's.
func (s *Scheduler) Cancel(k LaneKey, id ID) {
	if !s.Busy(id) {
		s.Recorded(k, id)
	}
}

// Busy reports whether Next has given out a delivery that is not recorded yet.
func (s *Scheduler) Busy(id ID) bool {
	i, ok := s.byID[id]
	return ok && !s.items.at(i).waiting()
}

// drop takes an item out of memory, whatever its state.
func (s *Scheduler) drop(i itemRef) {
	n := s.items.at(i)
	u := s.urls.at(n.url)
	if n.waiting() {
		s.unwait(u, i)
	} else {
		s.unbusy(u, i)
	}
	s.forget(i)
}

func (s *Scheduler) unbusy(u *url, i itemRef) {
	n := s.items.at(i)
	if n.state == itemInFlight {
		s.land(u, i)
		s.judge(u, s.lanes.at(u.lane), n.id, s.now, Ended{})
	}
	u.busy--
	s.busy--
}

// Return gives back an item whose attempt was not started: it waits again, at
// its old position. Its lane starts nothing before resume, which may be now.
func (s *Scheduler) Return(k LaneKey, id ID, resume, now Time) {
	s.now = now
	i, ok := s.byID[id]
	if !ok {
		return
	}
	n := s.items.at(i)
	r := n.url
	u := s.urls.at(r)
	l := s.lanes.at(u.lane)
	if n.waiting() || l.key != k {
		return
	}
	s.unbusy(u, i)
	l.resumeAt = max(l.resumeAt, resume)
	if s.onDisk(n.logIndex) && s.leftToDisk(u, n.position()) {
		s.forget(i)
	} else {
		s.wait(u, i)
		s.trim(u)
	}
	s.refresh(r, u)
}

// wakeAtOnce is how many URLs, and how many lanes, one call of Wake looks at.
const wakeAtOnce = 4096

// Wake looks at the URLs and lanes whose moment has come, a bounded number at once;
// NextWake says whether there are more.
func (s *Scheduler) Wake(now Time) {
	s.now = now
	s.settle(settleItems)
	s.markLate()
	wakeUp(s.laneWheel, now, func(key uint32) {
		s.refreshLane(laneRef(key), s.lanes.at(laneRef(key)))
	})
	wakeUp(s.wheel, now, func(key uint32) {
		s.refresh(urlRef(key), s.urls.at(urlRef(key)))
	})
}

// wakeUp calls fn with what a wheel has until now.
func wakeUp(w *wheel, now Time, fn func(key uint32)) {
	if w.wentBack(now) {
		// Moments that were reckoned from the time before mean nothing now: all are looked
		// at again, or they would be held for as long again.
		w.expireAll()
	}
	w.advance(now)
	for range wakeAtOnce {
		key, ok := w.takeExpired()
		if !ok {
			return
		}
		fn(key)
	}
}

// NextWake returns when Wake is to be called next; false if time alone will
// change nothing. Any call may bring the moment forward. A moment that is not
// in the future means at once: Wake left something over.
func (s *Scheduler) NextWake() (Time, bool) {
	if s.unsettled() {
		return s.now, true
	}
	at, ok := s.wheel.next()
	if lane, waits := s.laneWheel.next(); waits && (!ok || lane < at) {
		at, ok = lane, true
	}
	if late, flying := s.nextLate(); flying && (!ok || late < at) {
		return late, true
	}
	return at, ok
}

// markLate finds the attempts that have taken long and counts their URLs
// among the slow ones: a URL that never answers is not to be waited
// for until its attempts time out.
func (s *Scheduler) markLate() {
	for {
		at, ok := s.nextLate()
		if !ok || at > s.now {
			return
		}
		i := s.flying.head
		n := s.items.at(i)
		s.items.unlink(&s.flying, i)
		n.late = true
		u := s.urls.at(n.url)
		s.lanes.at(u.lane).late++
		u.slow = true
		s.refresh(n.url, u)
	}
}

// nextLate returns when the attempt that has taken longest becomes late.
func (s *Scheduler) nextLate() (Time, bool) {
	if s.flying.head == 0 {
		return 0, false
	}
	begun, _ := s.items.at(s.flying.head).begun(s.now)
	return begun + slowAfter, true
}

// Stats returns the present counts, in O(1).
func (s *Scheduler) Stats() Stats {
	return Stats{
		Accounts:    len(s.byAccount),
		Lanes:       len(s.byKey) - s.idleLanes,
		IdleLanes:   s.idleLanes,
		ReadyLanes:  s.takeable(),
		DueLanes:    s.dueLanes,
		Items:       s.stored + int(s.young.count),
		YoungItems:  int(s.young.count),
		YoungSwift:  s.youngSwift,
		Busy:        s.busy,
		InFlight:    s.flights,
		PagesWanted: s.pagesWanted,
		PagesOut:    len(s.pages),
	}
}

// Unrecorded is how many attempts have ended and are not recorded.
func (s *Scheduler) Unrecorded() int { return s.busy - s.flights }

// OldestDue returns the earliest due time of what is due and not started, as
// of the latest Wake: now minus it is how late the scheduler's caller is.
func (s *Scheduler) OldestDue(now Time) (Time, bool) {
	e, ok := s.due.first()
	return Time(e.key), ok && Time(e.key) <= now
}
