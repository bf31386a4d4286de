package scheduler

import "time"

// urlRef is the index of a URL in Scheduler.urls; 0 is none.
type urlRef uint32

// urlKey identifies a URL of a lane. Hash 0 is the shared queue of all URLs without their own
// state.
type urlKey struct {
	LaneKey
	hash uint64
}

// pageState is the state of a URL's page request.
type pageState uint8

const (
	pageNone   pageState = iota
	pageWanted           // queued for NextPage
	pageOut              // being read by the caller
)

// A url is a lane's queue for one URL, or its shared queue.
type url struct {
	hash       uint64 // 0: the shared queue
	lane       laneRef
	prev, next urlRef // in the lane's list

	waiting [classes]itemRef // heap roots of the waiting items
	stored  itemList         // waiting items that are on disk
	young   int32            // number of unflushed waiting items
	busy    int32            // taken by Next, not recorded
	flights int32            // attempts in flight
	turn    uint8            // index into classTurns

	// If onDisk is set, items at or past diskNext may exist only on disk. For the shared queue,
	// this covers the items of every URL of the lane.
	onDisk   bool
	diskNext Position

	// leftAt is the value of lane.restPage when an item past diskNext was last left on disk. That
	// page may lack the item, so it must not advance diskNext.
	leftAt uint32

	page     pageState
	pageSize uint8  // a page has firstPage<<pageSize items
	pageAt   Time   // earliest retry after a failed page
	pagedAt  Time   // when the last page arrived
	pageNext urlRef // in the list of wanted pages

	throttledAt Time // the last 429; 0: there was none
	marks       marks

	isDue bool // something is due and not started
	ready bool // in the fair queue
	band  band
	tag   int64 // start tag within the lane

	isIdle             bool // empty, and in the list of idle URLs
	idlePrev, idleNext urlRef

	limits limits
	control
}

// first returns when the URL's first waiting item is due, in memory or on
// disk; false if none waits.
func (s *Scheduler) first(u *url) (due Time, ok bool) {
	if u.onDisk {
		due, ok = u.diskNext.Due, true
	}
	if u.hash == 0 {
		if l := s.lanes.at(u.lane); l.missing && (!ok || l.missingFrom.Due < due) {
			due, ok = l.missingFrom.Due, true
		}
	}
	for _, i := range u.waiting {
		if i == 0 {
			continue
		}
		if n := s.items.at(i); !ok || n.due < due {
			due, ok = n.due, true
		}
	}
	return due, ok
}

// classTurns is the weighted round robin of a URL's classes. Classes with nothing due are skipped.
var classTurns = [...]Class{Fresh, Retry, Fresh, Replay, Fresh, Retry, Fresh}

// choose returns the class to serve next, or false if no item in memory is due. Retries and replays
// wait until all earlier items have been read from disk. Fresh items do not, so that a backlog of
// retries cannot delay first attempts.
func (s *Scheduler) choose(u *url) (Class, bool) {
	var can [classes]bool
	any := false
	for c, i := range u.waiting {
		if i == 0 {
			continue
		}
		n := s.items.at(i)
		if n.due <= s.now && (!u.onDisk || Class(c) == Fresh || n.position().Compare(u.diskNext) < 0) {
			can[c], any = true, true
		}
	}
	if !any {
		return 0, false
	}
	for at := int(u.turn); ; at++ {
		if c := classTurns[at%len(classTurns)]; can[c] {
			return c, true
		}
	}
}

// refresh updates the heaps and timers of a URL and its lane after a change. A URL with a due item
// is in the due heap, whether it is ready, limited or waiting for a page. A URL whose first item is
// due later is only in the wheel. A paused or suspended URL is in neither. An empty URL is idle and
// is eventually removed.
func (s *Scheduler) refresh(r urlRef, u *url) {
	lr := u.lane
	s.refreshURL(r, u)
	if l := s.lanes.at(lr); l.account != 0 { // otherwise the lane was removed with the URL
		s.refreshLane(lr, l)
	}
}

// refreshURL is refresh without the lane.
func (s *Scheduler) refreshURL(r urlRef, u *url) {
	s.reband(r, u)
	l := s.lanes.at(u.lane)
	due, waits := s.first(u)
	if waits || u.busy > 0 {
		s.unidle(r, u)
	}
	switch {
	case waits && (u.limits.set.Paused || s.isPaused(l)):
		s.setDue(r, u, 0, false)
		s.unready(r, u)
		s.wheel.cancel(uint32(r))
	case waits && due <= s.now:
		s.setDue(r, u, due, true)
		s.refreshDue(r, u, l)
	default:
		s.setDue(r, u, 0, false)
		s.unready(r, u)
		switch {
		case waits:
			s.wheel.set(uint32(r), due)
		case u.busy > 0:
			s.wheel.cancel(uint32(r))
		default:
			s.idle(r, u)
		}
	}
}

// refreshDue is refreshURL for a URL that has something due.
func (s *Scheduler) refreshDue(r urlRef, u *url, l *lane) {
	held := s.urlHeldUntil(u)
	if held <= s.now && !l.blocked {
		s.rewind(u, l)
	}
	_, ok := s.choose(u)
	isFree := u.flights < s.urlLimit(u, l)
	if ok && held <= s.now && isFree {
		s.makeReady(r, u)
	} else {
		s.unready(r, u)
	}
	wake := held
	if held <= s.now && !l.blocked { // a delayed URL needs no more items
		wake = s.wantPage(r, u, l)
	}
	if wake <= s.now && ok && !isFree && u.flights < u.control.concurrency(s.maxInFlight(l)) {
		wake = s.now + sharePause
	}
	if held <= s.now && !ok {
		wake = s.nextInMemory(u, wake)
	}
	if wake > s.now {
		s.wheel.set(uint32(r), wake)
	} else {
		s.wheel.cancel(uint32(r))
	}
}

// nextInMemory returns the earlier of wake and the next due time in memory. It is for URLs whose
// only due items are on disk.
func (s *Scheduler) nextInMemory(u *url, wake Time) Time {
	for _, i := range u.waiting {
		if i == 0 {
			continue
		}
		if due := s.items.at(i).due; due > s.now && (wake <= s.now || due < wake) {
			wake = due
		}
	}
	return wake
}

// setDue updates the due heap and the counts of due URLs and lanes.
func (s *Scheduler) setDue(r urlRef, u *url, due Time, isDue bool) {
	if isDue {
		s.due.set(&s.duePlaces, uint32(r), int64(due))
	} else if u.isDue {
		s.due.remove(&s.duePlaces, uint32(r))
	}
	if isDue == u.isDue {
		return
	}
	u.isDue = isDue
	l := s.lanes.at(u.lane)
	if isDue {
		if l.due++; l.due == 1 {
			s.dueLanes++
		}
		return
	}
	if l.due--; l.due == 0 {
		s.dueLanes--
	}
}

// urlHeldUntil returns the earliest start that the URL's time-based limits allow. Call it only when
// an item is due, see control.heldUntil.
func (s *Scheduler) urlHeldUntil(u *url) Time {
	return max(u.control.heldUntil(s.now), u.limits.heldUntil(s.now))
}

// shareOfFree limits a URL's attempts in flight to a multiple of the lane's free slots, while other
// URLs are active. However many URLs hang, a slot remains for another (Choudhury and Hahne,
// "Dynamic Queue Length Thresholds for Shared-Memory Packet Switches", 1998). With 3, one URL gets
// three quarters of the lane, and a second gets three quarters of the remainder.
const shareOfFree = 3

// sharePause is how often a URL limited by shareOfFree is rechecked, in milliseconds. Other URLs
// may free slots while its own attempts hang.
const sharePause = 50

// urlLimit is how many attempts of the URL may be in flight.
func (s *Scheduler) urlLimit(u *url, l *lane) int32 {
	maxInFlight := s.maxInFlight(l)
	limit := u.control.concurrency(maxInFlight)
	if set := u.limits.set.Parallelism; set > 0 {
		limit = min(limit, int32(min(set, 1<<30)))
	}
	if l.urls-l.idle > 1 {
		free := s.laneLimit(l) - l.flights
		limit = min(limit, max(1, shareOfFree*(free+u.flights)/(shareOfFree+1)))
	}
	return limit
}

const (
	// idleFor is how long the state of a URL without deliveries is kept.
	idleFor = Time(time.Minute / time.Millisecond)
	// brokenFor is how long an idle URL with an open breaker is kept past its probe time.
	brokenFor = Time(10 * time.Minute / time.Millisecond)
)

// idle moves an empty URL to the idle list, or removes it if its state has expired.
func (s *Scheduler) idle(r urlRef, u *url) {
	l := s.lanes.at(u.lane)
	until := max(u.limits.heldUntil(s.now), u.control.rememberedUntil(s.now))
	if l.urls == 1 { // removing the URL would remove the lane
		until = max(until, l.resumeAt, l.limits.heldUntil(s.now), l.control.rememberedUntil(s.now))
	}
	if until <= s.now {
		s.removeURL(r, u)
		return
	}
	s.wheel.set(uint32(r), until)
	if u.isIdle {
		return
	}
	u.isIdle, u.idlePrev = true, s.lastIdle
	if s.lastIdle == 0 {
		s.firstIdle = r
	} else {
		s.urls.at(s.lastIdle).idleNext = r
	}
	s.lastIdle = r
	if l.idle++; l.idle == l.urls {
		s.idleLanes++
	}
	if s.idleURLs++; s.idleURLs > s.opts.IdleLanes {
		s.removeURL(s.firstIdle, s.urls.at(s.firstIdle))
	}
}

// unidle takes the URL out of the list of idle ones.
func (s *Scheduler) unidle(r urlRef, u *url) {
	if !u.isIdle {
		return
	}
	if u.idlePrev == 0 {
		s.firstIdle = u.idleNext
	} else {
		s.urls.at(u.idlePrev).idleNext = u.idleNext
	}
	if u.idleNext == 0 {
		s.lastIdle = u.idlePrev
	} else {
		s.urls.at(u.idleNext).idlePrev = u.idlePrev
	}
	u.isIdle, u.idlePrev, u.idleNext = false, 0, 0
	l := s.lanes.at(u.lane)
	if l.idle == l.urls {
		s.idleLanes--
	}
	l.idle--
	s.idleURLs--
}

// urlFor returns the state of a URL, creating it if needed. If the lane is full, it returns the
// shared queue.
func (s *Scheduler) urlFor(k LaneKey, hash uint64) (urlRef, *url) {
	key := urlKey{k, hash}
	if r, ok := s.byURL[key]; ok {
		return r, s.urls.at(r)
	}
	lr, l := s.laneFor(k)
	if hash != 0 && l.urls >= int32(s.opts.URLs) && !s.forgetIdleURL(l) {
		return s.urlFor(k, 0)
	}
	r := s.urls.take()
	u := s.urls.at(r)
	u.hash, u.lane, u.limits.set = hash, lr, s.urlLimits[LaneKey{k.Account, hash}]
	u.control = newControl(&s.opts)
	u.band = bandUnknown
	if u.next = l.firstURL; u.next != 0 {
		s.urls.at(u.next).prev = r
	}
	l.firstURL = r
	if l.idle > 0 && l.idle == l.urls {
		s.idleLanes--
	}
	l.urls++
	if hash == 0 {
		l.rest = r
	}
	s.byURL[key] = r
	s.duePlaces.grow(uint32(r))
	return r, u
}

// forgetIdleURL tries to evict an idle URL from a full lane. Each call examines a few URLs,
// starting where the previous call stopped.
func (s *Scheduler) forgetIdleURL(l *lane) bool {
	for range 16 {
		if l.hand == 0 {
			l.hand = l.firstURL
		}
		r := l.hand
		u := s.urls.at(r)
		l.hand = u.next
		if u.isIdle && u.hash != 0 && u.breaker.state == Closed {
			s.removeURL(r, u)
			return true
		}
	}
	return false
}

// removeURL deletes a URL that is neither ready nor due, and its lane if that becomes empty.
func (s *Scheduler) removeURL(r urlRef, u *url) {
	s.unidle(r, u)
	s.wheel.cancel(uint32(r))
	lr := u.lane
	l := s.lanes.at(lr)
	delete(s.byURL, urlKey{l.key, u.hash})
	if u.prev == 0 {
		l.firstURL = u.next
	} else {
		s.urls.at(u.prev).next = u.next
	}
	if u.next != 0 {
		s.urls.at(u.next).prev = u.prev
	}
	if u.hash == 0 {
		l.rest = 0
	}
	if l.hand == r {
		l.hand = u.next
	}
	s.broken += l.count(u, marks{})
	s.urls.put(r)
	if l.urls--; l.urls == 0 {
		s.removeLane(lr, l)
	} else if l.idle == l.urls {
		s.idleLanes++
	}
}
