package scheduler

import (
	"container/list"
	"slices"
)

// A Claim is what an attempt needs besides its slot: memory for its payload, and a slot of its
// lane's group. A group is a set of lanes with one owner, such as the endpoints of an application.
// The disk queue stores neither the payload size nor the group; only the delivery's record does. So
// the caller reads the record after Next, and passes a Claim to Admit. A group may use half of each
// limit on slots, and all payloads share Options.PayloadBytes; see the type payloadLedger. A group's
// payloads can also be limited in bytes per second.
//
// If Admit refuses the claim, the caller calls Defer, and the item waits without a slot until its
// claim fits. The caller also defers an item whose TLS handshake would wait too long for the CPU, and
// an item whose attempt has failed in an outage of the server's proxy, resolver or sockets. In these
// two cases the item's URL starts nothing until the scheduler lets it try again, which is called an
// offer; see offers.go.
//
// Adding the payload size and the group to the disk queue would change the stored format. The cost of
// claiming after Next is a second read of the row after a refused claim; a send with a small payload
// makes no claim. The claim also carries the group's rate limit, so changing that limit writes only
// one record, and startup reads no application.
type Claim struct {
	// Group names the owner of the attempt's lane, or is 0. All claims of a lane name the same.
	Group uint64

	// Rate is the limit on starts per second that the lane inherits from its Group, or 0. It holds
	// until the next claim or SetLimits, unless the lane's configured rate is lower.
	Rate uint16

	// Bytes is the size of the payload, or 0 if it is too small to count. Claims with the same
	// Payload share one copy.
	Payload ID
	Bytes   int64

	// Paced counts Bytes against the group's pace of 16 MiB a second, also if the copy is shared. The engine
	// sets it for payloads above 16 KiB that go to a restricted endpoint, or that a customer replays singly.
	Paced bool

	// Handshake is only for Defer. The attempt needs a new connection, and too many handshakes wait
	// for the CPU. See offers.go.
	Handshake bool

	// Outage is only for Defer too. It is ProxyDown, ResolverDown or NoSockets if the attempt has
	// failed for that reason, and otherwise 0.
	Outage Reason
}

// Admit grants the claim of an attempt in flight, and reports whether it could. The attempt then
// holds its payload until Release or Done, and may claim it again after Release.
func (s *Scheduler) Admit(id ID, c Claim) bool {
	i := s.byID[id]
	n := s.items.at(i)
	if n.state != itemInFlight || n.flags&holdsPayload != 0 {
		return false
	}
	u := s.urls.at(n.url)
	l := s.lanes.at(u.lane)
	if l.group == 0 && c.Group != 0 {
		s.fair.joinGroup(l, c.Group)
	}
	if n.flags&inShare == 0 && !s.fair.groupHasSlot(l, u.band, 1) {
		return false
	}
	n.flags |= inShare
	if c.Group != 0 && !s.inheritRate(n, u.lane, l, c.Rate) {
		return false
	}
	if c.Bytes > 0 {
		h := holdOf(n.url, u, l, &c)
		if !s.payloads.fits(&h) || c.Paced && !s.passPace(l, admissions, c.Bytes) {
			return false
		}
		s.payloads.take(i, &h)
		n.flags |= holdsPayload
	}
	return true
}

// Extend adds the bytes of a response to the claim of an attempt in flight, and reports whether it
// could. The attempt must share its payload with no other. Release and Done free all its bytes.
func (s *Scheduler) Extend(id ID, bytes int64) bool {
	i := s.byID[id]
	n := s.items.at(i)
	if n.state != itemInFlight {
		return false
	}
	u := s.urls.at(n.url)
	old, holds := s.payloads.holds[i]
	if holds {
		s.payloads.release(i) // or it would fit as the payload that it has
	}
	h := holdOf(n.url, u, s.lanes.at(u.lane), &Claim{Payload: id, Bytes: old.bytes + bytes})
	if n.flags&inLongSlot != 0 {
		h = h.inBand(bandLong)
	}
	if !s.payloads.fits(&h) {
		if holds {
			s.payloads.take(i, &old)
		}
		return false
	}
	s.payloads.take(i, &h)
	n.flags |= holdsPayload
	return true
}

// Release reports that an attempt in flight no longer needs its payload.
func (s *Scheduler) Release(id ID, now Time) {
	s.now = now
	i := s.byID[id]
	if n := s.items.at(i); n.flags&holdsPayload != 0 {
		n.flags &^= holdsPayload
		s.payloads.release(i)
		s.resumeAfter(n.url)
	}
}

const (
	// maxDeferred bounds the deferred items of a URL. At this number the URL starts no more.
	maxDeferred = 1024
	// resumeScan is how many other URLs are offered a slot or payload that has become free.
	resumeScan = 16
	// resumePause is how often all deferred items are checked, in milliseconds. The item that was
	// offered a slot may not have started, and the offers reach only some URLs.
	resumePause = 100
)

// deferrals holds the items whose claims were refused.
type deferrals struct {
	byURL   map[urlRef]*deferral
	order   list.List // of the deferrals that await no offer; the least recently checked is first
	checkAt Time      // when Wake checks them

	offers offerQueues

	forGroup, forPayload, forHandshake, forOutage int // items, by the cause of their refusal
}

// A deferral is the deferred items of one URL.
type deferral struct {
	url   urlRef
	items []deferredItem // by position
	place *list.Element  // in order, while wait is nil
	wait  *offerWait     // nil unless the URL waits for an offer
}

type deferredItem struct {
	ref      itemRef
	forGroup bool
	claim    Claim
}

func (ds *deferrals) count(it *deferredItem, n int) {
	switch {
	case it.claim.Outage != 0:
		ds.forOutage += n
	case it.claim.Handshake:
		ds.forHandshake += n
	case it.forGroup:
		ds.forGroup += n
	default:
		ds.forPayload += n
	}
}

// Defer takes back an attempt whose claim Admit has refused, in place of Done and Recorded. It
// frees the slot, and counts against no rate. Next returns the item again when the claim fits.
//
// The URL's other items continue meanwhile, since their payloads may be small. If the group has no
// slot, they wait too.
func (s *Scheduler) Defer(id ID, c Claim, now Time) {
	s.now = now
	i := s.byID[id]
	n := s.items.at(i)
	if n.state != itemInFlight {
		return
	}
	r, it := n.url, deferredItem{i, n.flags&inShare == 0, c}
	begun, _ := n.begun(s.now)
	s.conclude(i, Ended{})
	n.state = itemDeferred
	s.busy--
	d := s.deferred.byURL[r]
	if d == nil {
		if len(s.deferred.byURL) == 0 {
			s.deferred.checkAt = now + resumePause
		}
		d = &deferral{url: r}
		d.place, s.deferred.byURL[r] = s.deferred.order.PushBack(d), d
	}
	d.items = slices.Insert(d.items, s.placeIn(d, n), it)
	s.deferred.count(&it, +1)
	if c.Handshake || c.Outage != 0 {
		s.awaitOffer(d, c.Outage, begun)
	}
	s.resume(d) // the claim may fit by now
	s.refresh(r, s.urls.at(r))
}

// placeIn returns the index that an item has, or would have, in d.
func (s *Scheduler) placeIn(d *deferral, n *item) int {
	at, _ := slices.BinarySearchFunc(d.items, n.position(), func(it deferredItem, p Position) int {
		return s.items.at(it.ref).position().Compare(p)
	})
	return at
}

// undefer takes an item out of its URL's deferral.
func (s *Scheduler) undefer(u *url, n *item) {
	d := s.deferred.byURL[n.url]
	at := s.placeIn(d, n)
	s.deferred.count(&d.items[at], -1)
	if d.items = slices.Delete(d.items, at, at+1); len(d.items) == 0 {
		s.deferred.endWait(d)
		s.deferred.order.Remove(d.place)
		delete(s.deferred.byURL, n.url)
	}
	u.stopped = false
}

// resume queues the first item of d again if its claim fits, and reports whether it did. Nothing is
// reserved for the item, because its URL may be paused before it starts.
func (s *Scheduler) resume(d *deferral) bool {
	r, first := d.url, d.items[0]
	u := s.urls.at(r)
	l := s.lanes.at(u.lane)
	mayStart, h := d.wait == nil && s.fair.groupHasSlot(l, u.band, 0), holdOf(r, u, l, &first.claim)
	getsMemory := func() bool { return s.payloads.fits(&h) && (!first.claim.Paced || s.passPace(l, offers, h.bytes)) }
	if mayStart && (h.bytes == 0 || getsMemory()) {
		s.putBack(u, first.ref)
		s.refresh(r, u)
		return true
	}
	if stopped := !mayStart || len(d.items) >= maxDeferred; stopped != u.stopped {
		u.stopped = stopped
		s.refresh(r, u)
	}
	return false
}

// putBack makes a busy or deferred item wait again, at its old position.
func (s *Scheduler) putBack(u *url, i itemRef) {
	n := s.items.at(i)
	s.unbusy(u, i)
	if s.heads.onDisk(n.logIndex) && s.heads.staysOnDisk(u, n.class, n.position()) {
		s.heads.forget(i)
	} else {
		s.heads.enqueue(u, i)
		s.heads.trim(u)
	}
}

// resumeAfter offers what an attempt of a URL has freed to that URL and to one other.
func (s *Scheduler) resumeAfter(r urlRef) {
	if d := s.deferred.byURL[r]; d != nil {
		s.resume(d)
	}
	for range min(resumeScan, s.deferred.order.Len()) {
		if s.resumeNext() {
			return
		}
	}
}

// resumeNext calls resume for the deferral that was checked least recently.
func (s *Scheduler) resumeNext() bool {
	first := s.deferred.order.Front()
	s.deferred.order.MoveToBack(first)
	return s.resume(first.Value.(*deferral))
}

// resumeAll checks a bounded number of deferrals, if that is due.
func (s *Scheduler) resumeAll() {
	if wait := s.deferred.checkAt - s.now; wait > 0 && wait <= resumePause { // more: the clock went back
		return
	}
	s.deferred.checkAt = s.now + resumePause
	s.offerPeriodically()
	for range min(wakeBatch, s.deferred.order.Len()) {
		s.resumeNext()
	}
}

// addDeferred adds a URL's deferred items to its view.
func (s *Scheduler) addDeferred(v *URLView, r urlRef) {
	d := s.deferred.byURL[r]
	if d == nil {
		return
	}
	for _, it := range d.items {
		if s.heads.onDisk(s.items.at(it.ref).logIndex) {
			v.Held++
		} else {
			v.InMemory++
		}
	}
	if first := s.items.at(d.items[0].ref); !v.Waits || first.due < v.OldestDue {
		v.Waits, v.OldestDue, v.Waiting = true, first.due, first.id
	}
}
