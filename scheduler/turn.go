package scheduler

// A band groups URLs by how long they hold a slot. Each band has its own fair queue and slot limit,
// so fast URLs find a slot however many others are slow or dead.
type band uint8

const (
	bandFast    band = iota // fast attempts; may use every slot
	bandUnknown             // no finished attempt yet; half of the slots
	bandSlow                // slow or failing attempts; a quarter of the slots
	bands
)

// maxLag bounds how far a tag may run ahead of virtual time, in microseconds. This limits how long
// a URL, lane or account is penalized for slow attempts.
const maxLag = 60_000_000

// turns is the fair queue of one band. It applies start-time fair queueing (Goyal, Vin and Cheng,
// 1996) to accounts, then their lanes, then their URLs. The account with the smallest start tag is
// next, and its tag advances by the attempt's worker time. Virtual time is the tag served last. An
// account that was idle resumes there, so it cannot save up credit. Two backlogged accounts thus
// get equal worker time, to within one attempt each.
//
// An attempt's cost is unknown when it starts, so it is charged the URL's average latency then, and
// the difference when it ends.
type turns struct {
	accounts   keyHeap // with a ready URL in a lane that is open, by share.tag
	places     places
	now        int64 // virtual time
	ready      int   // number of ready URLs
	flights    int32
	maxFlights int32
}

// hasSlot reports whether a URL of the band may start an attempt. The slow band can exceed its
// limit, because URLs move there with their attempts in flight. The combined check keeps the last
// quarter of the slots for fast URLs.
func (s *Scheduler) hasSlot(b band) bool {
	if s.turns[b].flights >= s.turns[b].maxFlights {
		return false
	}
	return b == bandFast || int(s.turns[bandUnknown].flights+s.turns[bandSlow].flights) < max(1, s.opts.Slots*3/4)
}

// A share is the fair-queueing state of an account or lane in one band.
type share struct {
	tag   int64   // virtual time at which its next attempt starts
	now   int64   // virtual time of the entries in ready
	ready keyHeap // lanes of an account, or URLs of a lane, by their tags
}

// makeReady adds the URL to its band's fair queue.
func (s *Scheduler) makeReady(r urlRef, u *url) {
	if u.ready {
		return
	}
	u.ready = true
	l := s.lanes.at(u.lane)
	sh := &l.shares[u.band]
	u.tag = max(u.tag, sh.now)
	sh.ready.set(&s.urlPlaces, uint32(r), u.tag)
	if l.open {
		s.turns[u.band].ready++
		if len(sh.ready.entries) == 1 {
			s.enterTurns(u.lane, l, u.band)
		}
	}
}

// unready removes the URL from the fair queue, and its lane and account if they become empty.
func (s *Scheduler) unready(r urlRef, u *url) {
	if !u.ready {
		return
	}
	u.ready = false
	l := s.lanes.at(u.lane)
	sh := &l.shares[u.band]
	sh.ready.remove(&s.urlPlaces, uint32(r))
	if l.open {
		s.turns[u.band].ready--
		if len(sh.ready.entries) == 0 {
			s.leaveTurns(u.lane, l, u.band)
		}
	}
	if l.rest != 0 && !s.hasReady(l) {
		s.wantSharedPage(l)
	}
}

// hasReady reports whether a URL of the lane is ready.
func (s *Scheduler) hasReady(l *lane) bool {
	for b := range l.shares {
		if len(l.shares[b].ready.entries) > 0 {
			return true
		}
	}
	return false
}

// setOpen adds a lane's ready URLs to the fair queues, or removes them.
func (s *Scheduler) setOpen(r laneRef, l *lane, open bool) {
	if l.open == open {
		return
	}
	l.open = open
	for b := range l.shares {
		n := len(l.shares[b].ready.entries)
		switch {
		case n == 0:
		case open:
			s.turns[b].ready += n
			s.enterTurns(r, l, band(b))
		default:
			s.turns[b].ready -= n
			s.leaveTurns(r, l, band(b))
		}
	}
}

func (s *Scheduler) enterTurns(r laneRef, l *lane, b band) {
	t, sh, ash := &s.turns[b], &l.shares[b], &s.accounts.at(l.account).shares[b]
	sh.tag = max(sh.tag, ash.now)
	ash.ready.set(&s.lanePlaces[b], uint32(r), sh.tag)
	if len(ash.ready.entries) == 1 {
		ash.tag = max(ash.tag, t.now)
		t.accounts.set(&t.places, uint32(l.account), ash.tag)
	}
}

func (s *Scheduler) leaveTurns(r laneRef, l *lane, b band) {
	t, ash := &s.turns[b], &s.accounts.at(l.account).shares[b]
	ash.ready.remove(&s.lanePlaces[b], uint32(r))
	if len(ash.ready.entries) == 0 {
		t.accounts.remove(&t.places, uint32(l.account))
	}
}

// nextTurn returns the next URL to serve. It rotates over the bands that have a ready URL and a
// free slot.
func (s *Scheduler) nextTurn() (urlRef, bool) {
	if s.flights >= s.opts.Slots {
		return 0, false
	}
	for range bands {
		s.bandTurn = (s.bandTurn + 1) % bands
		b := s.bandTurn
		if !s.hasSlot(b) {
			continue
		}
		if a, ok := s.turns[b].accounts.first(); ok {
			l, _ := s.accounts.at(accountRef(a.ref)).shares[b].ready.first()
			u, _ := s.lanes.at(laneRef(l.ref)).shares[b].ready.first()
			return urlRef(u.ref), true
		}
	}
	return 0, false
}

// serve advances virtual time to the tags of the URL being served.
func (s *Scheduler) serve(u *url, l *lane) {
	t, sh, ash := &s.turns[u.band], &l.shares[u.band], &s.accounts.at(l.account).shares[u.band]
	t.now = max(t.now, ash.tag)
	ash.now = max(ash.now, sh.tag)
	sh.now = max(sh.now, u.tag)
}

// charge adds cost, in microseconds and possibly negative, to the tags of a URL, its lane and its
// account.
func (s *Scheduler) charge(r urlRef, u *url, l *lane, cost int64) {
	b := u.band
	t, sh, ash := &s.turns[b], &l.shares[b], &s.accounts.at(l.account).shares[b]
	u.tag = min(u.tag+cost, sh.now+maxLag)
	sh.tag = min(sh.tag+cost, ash.now+maxLag)
	ash.tag = min(ash.tag+cost, t.now+maxLag)
	if u.ready {
		sh.ready.set(&s.urlPlaces, uint32(r), u.tag)
	}
	if l.open && len(sh.ready.entries) > 0 {
		ash.ready.set(&s.lanePlaces[b], uint32(u.lane), sh.tag)
	}
	if len(ash.ready.entries) > 0 {
		t.accounts.set(&t.places, uint32(l.account), ash.tag)
	}
}

// reband moves the URL to the band that it belongs to.
func (s *Scheduler) reband(r urlRef, u *url) {
	b := u.targetBand(s.lanes.at(u.lane))
	if b == u.band {
		return
	}
	s.unready(r, u)
	s.turns[u.band].flights -= u.flights
	s.turns[b].flights += u.flights
	if b == bandFast {
		s.youngFast += int(u.young)
	} else if u.band == bandFast {
		s.youngFast -= int(u.young)
	}
	u.band, u.tag = b, 0 // restart at the new band's virtual time
}

// targetBand returns the band that matches the URL's recent attempts.
func (u *url) targetBand(l *lane) band {
	switch {
	case u.control.isSlow() || l.unreachable:
		return bandSlow
	case u.latency == 0:
		return bandUnknown
	}
	return bandFast
}

// startableURLs returns the number of URLs from which Next could take an item.
func (s *Scheduler) startableURLs() int {
	if s.flights >= s.opts.Slots {
		return 0
	}
	n := 0
	for b := range s.turns {
		if s.hasSlot(band(b)) {
			n += s.turns[b].ready
		}
	}
	return n
}
