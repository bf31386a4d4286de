package scheduler

// laneRef is the index of a lane in Scheduler.lanes; 0 is none.
type laneRef uint32

// accountRef is the index of an account in Scheduler.accounts; 0 is none.
type accountRef uint32

// lane is one account's traffic to one host, or in one flow: what its URLs share.
type lane struct {
	key     LaneKey
	account accountRef

	firstURL  urlRef // of the list of its URLs
	rest      urlRef // of those that have no state of their own; 0: there is none
	hand      urlRef // where forgetIdleURL continues
	urls      int32
	idle      int32 // of these, with nothing in them
	due       int32 // of these, with something due
	tried     int32 // of these, with an attempt that has ended
	broken    int32 // of these, whose breaker is not closed
	throttled int32 // of these, see isThrottled
	flights   int32 // of all
	late      int32 // of these, attempts that have taken longer than slowAfter

	// While missing, deliveries of the rest at or past missingFrom may be on disk though its
	// diskNext is past them, see leaveOut.
	restPage    uint32 // how many pages have been handed out for the rest
	missing     bool
	missingFrom Position
	rewoundAt   Time

	resumeAt Time // nothing is started before: an item was returned

	open        bool // its URLs may start something: it has turns
	blocked     bool // until the next probe, and no page is read for it
	unreachable bool // the latest connections did not come about: its URLs are slow ones
	shares      [bands]share

	limits limits

	// control knows whether connections come about. It limits nothing but by its breaker,
	// and by its pace where most URLs are refused, see sharesLimit.
	control
}

// account is what the lanes of one account share: their place in turn.
type account struct {
	id        uint64
	lanes     int32
	young     int32 // items of its lanes that are young, see Young
	suspended bool  // nothing of it is started, see Suspend
	shares    [bands]share
}

// isPaused reports whether somebody has paused the lane or suspended its account.
func (s *Scheduler) isPaused(l *lane) bool {
	return l.limits.set.Paused || s.accounts.at(l.account).suspended
}

// refreshLane gives the lane turns if it may start something, or takes them away.
func (s *Scheduler) refreshLane(r laneRef, l *lane) {
	if s.isPaused(l) {
		s.laneWheel.cancel(uint32(r))
		s.setOpen(r, l, false)
		return
	}
	held := Time(0)
	if l.due > 0 {
		held = s.laneHeldUntil(l)
	}
	blocked := l.breaker.state != Closed && l.breaker.probeAt > s.now
	unreachable := l.breaker.state != Closed || l.breaker.streak >= slowStreak
	if l.blocked && !blocked || l.unreachable != unreachable {
		s.broken += int(b2i(unreachable) - b2i(l.unreachable))
		l.blocked, l.unreachable = blocked, unreachable
		s.refreshURLs(r, l) // they may want pages, and belong to another band
	}
	l.blocked = blocked
	s.setOpen(r, l, held <= s.now && l.flights < s.laneLimit(l))
	if held > s.now && l.due > 0 {
		s.laneWheel.set(uint32(r), held)
	} else {
		s.laneWheel.cancel(uint32(r))
	}
}

// refreshURLs looks at all URLs of a lane again. The lane stays where it is.
func (s *Scheduler) refreshURLs(lr laneRef, l *lane) {
	for r := l.firstURL; r != 0; {
		u := s.urls.at(r)
		next := u.next
		if !u.isIdle {
			s.refreshURL(r, u)
		}
		r = next
	}
}

// laneHeldUntil returns when the lane may start something, as far as time alone
// decides; not after now if it may. It is called only when something is due, see
// control.heldUntil.
func (s *Scheduler) laneHeldUntil(l *lane) Time {
	l.resumeAt = min(l.resumeAt, s.now+maxHoldMs) // later: it was set before the clock went back
	return max(l.resumeAt, l.control.heldUntil(s.now), l.limits.heldUntil(s.now))
}

// maxInFlight is how many attempts of the lane may be in flight when its host is well.
func (s *Scheduler) maxInFlight(l *lane) int32 {
	if set := l.limits.set.Parallelism; set > 0 {
		return int32(min(set, 1<<30))
	}
	return int32(s.opts.LaneConcurrency)
}

// lateShare bounds the attempts of a lane that hang, to so many times its limit.
const lateShare = 4

// laneLimit is how many attempts of the lane may be in flight. Those that hang do not count,
// up to a bound, where nobody has set the limit: a hundred URLs that never respond would
// otherwise stop a host's thousand others until their attempts time out.
func (s *Scheduler) laneLimit(l *lane) int32 {
	most := s.maxInFlight(l)
	if l.breaker.state != Closed {
		return l.control.concurrency(most)
	}
	if l.limits.set.Parallelism == 0 && l.urls-l.idle > 1 {
		most += min(l.late, (lateShare-1)*most)
	}
	return most
}

// laneFor returns the lane of a key, new if need be. A new lane gets a URL at once.
func (s *Scheduler) laneFor(k LaneKey) (laneRef, *lane) {
	if r, ok := s.byKey[k]; ok {
		return r, s.lanes.at(r)
	}
	a, ok := s.byAccount[k.Account]
	if !ok {
		a = s.accounts.take()
		_, suspended := s.suspended[k.Account]
		s.accounts.at(a).id, s.accounts.at(a).suspended = k.Account, suspended
		s.byAccount[k.Account] = a
	}
	s.accounts.at(a).lanes++
	r := s.lanes.take()
	l := s.lanes.at(r)
	l.key, l.account, l.limits.set = k, a, s.limits[k]
	l.control = newControl(&s.opts)
	s.byKey[k] = r
	s.laneOrder.ReplaceOrInsert(r, struct{}{})
	return r, l
}

// removeLane forgets a lane that has no URLs.
func (s *Scheduler) removeLane(r laneRef, l *lane) {
	s.laneWheel.cancel(uint32(r))
	s.broken -= int(b2i(l.unreachable))
	delete(s.byKey, l.key)
	s.laneOrder.Delete(r)
	ar := l.account
	if a := s.accounts.at(ar); a.lanes > 1 {
		a.lanes--
	} else {
		delete(s.byAccount, a.id)
		s.accounts.put(ar)
	}
	s.lanes.put(r)
}

// brokenness is the kind of event that says how the lane's breaker is, see LaneView.
func (s *Scheduler) brokenness(l *lane) EventKind {
	if l.breaker.state != Closed || l.broken > 0 && l.broken == l.tried {
		return BreakerOpened
	}
	return BreakerClosed
}

// marks are what a URL has shown, as far as its lane counts it.
type marks struct{ tried, broken, throttled bool }

// count keeps the counts of a lane after a change to one of its URLs. It returns by how many
// more are broken.
func (l *lane) count(u *url, m marks) int {
	broken := b2i(m.broken) - b2i(u.marks.broken)
	l.tried += b2i(m.tried) - b2i(u.marks.tried)
	l.broken += broken
	l.throttled += b2i(m.throttled) - b2i(u.marks.throttled)
	u.marks = m
	return int(broken)
}

// isThrottled reports whether the URL has lately answered both well and with 429. One that
// answers nothing but 429 says nothing of its host.
func (u *url) isThrottled(now Time) bool {
	well, _ := u.counts()
	return u.throttledAt != 0 && now-u.throttledAt < healthWindow && well > 0
}

// sharesLimit reports whether a limit seems to hold for the lane and not for each URL: three
// quarters of the URLs that were lately used are throttled. Many APIs limit a
// key, and Slack a workspace besides each URL. Below four URLs that says nothing.
func (l *lane) sharesLimit() bool { return l.tried >= 4 && 4*l.throttled >= 3*l.tried }

func b2i(b bool) int32 {
	if b {
		return 1
	}
	return 0
}
