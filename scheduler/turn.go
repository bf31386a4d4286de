package scheduler

// A band groups URLs by how long they hold a slot. Each band has its own fair queue and slot limit,
// so fast URLs find a slot however many others are slow or dead.
type band uint8

const (
	bandFast    band = iota // fast attempts; may use every slot
	bandUnknown             // no finished attempt yet; half of the slots
	bandSlow                // slow or failing attempts; a quarter of the slots
	bandLong                // attempts beyond LongAfter; has the long slots instead
	bands
)

// ordinary returns the band that counts a URL's attempts in ordinary slots.
func (b band) ordinary() band { return min(b, bandSlow) }

// partOf returns the band's part of the slots, or of the bytes of payloads.
func (b band) partOf(total int64) int64 { return max(1, total/[bands]int64{1, 2, 4, 4}[b]) }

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
// the difference when it ends. Counting attempts instead of time would favour slow receivers.
//
// Deficit round robin does not fit costs that range from a millisecond to half a minute. It is O(1)
// only with a quantum as large as the longest attempt, which would let a fast lane use its whole
// limit in one turn. A heap of start tags costs O(log n).
type turns struct {
	accounts   keyHeap // with a ready URL in a lane that is open, by share.tag
	places     places
	now        int64 // virtual time
	ready      int   // number of ready URLs
	flights    int32
	maxFlights int32

	// excess counts the flights of groups beyond their half of the slow band. Their URLs moved there
	// with these attempts, which must not keep other groups out of the band.
	excess int32
}

// A fairQueue picks the next ready URL and divides the slots among the bands.
type fairQueue struct {
	*registry

	turns      [bands]turns  // fair queues of ready URLs
	bandTurn   band          // the band served last
	heaps      heapPool      // of the shares
	urlPlaces  places        // heap indexes of URLs within their lanes
	lanePlaces [bands]places // heap indexes of lanes within their accounts
	flights    int           // attempts in flight in all bands
	awaitLong  int32         // watched attempts without a long slot
}

// hasSlot reports whether a URL of the band may start an attempt. The slow band can exceed its
// limit, because URLs move there with their attempts in flight. The combined check keeps the last
// quarter of the slots for fast URLs.
func (q *fairQueue) hasSlot(b band) bool {
	t := &q.turns[b]
	if b == bandLong {
		a, ok := t.accounts.first()
		return ok && q.spareLongSlots(int32(a.key)) > 0
	}
	if t.flights-t.excess >= t.maxFlights || q.freeSlots() <= 0 {
		return false
	}
	return b == bandFast || q.turns[bandUnknown].flights+q.turns[bandSlow].flights < q.maxNotFast()
}

// freeSlots returns how many of Options.Slots are free.
func (q *fairQueue) freeSlots() int { return q.opts.Slots - q.flights + int(q.turns[bandLong].flights) }

// maxNotFast returns the slots of the unknown and the slow band together.
func (q *fairQueue) maxNotFast() int32 { return int32(max(1, q.opts.Slots*3/4)) }

// A share is the fair-queueing state of an account in one band.
type share struct {
	tag   int64   // virtual time at which its next attempt starts
	now   int64   // virtual time of the entries in ready
	ready heapRef // its lanes, by their tags; 0 if there is none
}

// makeReady adds a URL with a due item to its band's fair queue, or updates its place there.
func (q *fairQueue) makeReady(r urlRef, u *url) {
	l := q.lanes.at(u.lane)
	before := q.urlsInTurn(l, u.band)
	q.placeURL(r, u, &l.shares[u.band])
	q.updateTurns(u.lane, l, u.band, before)
}

// remove removes a ready URL from the fair queue, and its lane and account if they become empty.
func (q *fairQueue) remove(r urlRef, u *url) {
	u.ready = false
	l := q.lanes.at(u.lane)
	before := q.urlsInTurn(l, u.band)
	q.heaps.remove(&l.shares[u.band].ready[u.class], &q.urlPlaces, uint32(r))
	q.updateTurns(u.lane, l, u.band, before)
}

// setOpen adds a lane's ready URLs to the fair queues, or removes them.
func (q *fairQueue) setOpen(r laneRef, l *lane, open, longFull, retriesFull bool) {
	if l.open == open && l.longFull == longFull && l.retriesFull == retriesFull {
		return
	}
	var before [bands]int
	for b := range bands {
		before[b] = q.urlsInTurn(l, b)
	}
	l.open, l.longFull, l.retriesFull = open, longFull, retriesFull
	for b := range bands {
		q.updateTurns(r, l, b, before[b])
	}
}

// urlsInTurn returns how many ready URLs of a lane take part in the fair queue of a band.
func (q *fairQueue) urlsInTurn(l *lane, b band) int {
	switch t := &l.shares[b]; {
	case !l.isOpen(b) || t.isEmpty():
		return 0
	case l.retriesFull:
		return len(q.heaps.at(t.ready[Fresh]).entries)
	default:
		return q.readyURLs(t)
	}
}

// updateTurns follows a change of a lane's urlsInTurn, which was before.
func (q *fairQueue) updateTurns(r laneRef, l *lane, b band, before int) {
	n := q.urlsInTurn(l, b)
	q.turns[b].ready += n - before
	switch {
	case before == 0 && n > 0:
		q.enterTurns(r, l, b)
	case before > 0 && n == 0:
		q.leaveTurns(r, l, b)
	}
}

func (q *fairQueue) enterTurns(r laneRef, l *lane, b band) {
	t, sh, ash := &q.turns[b], &l.shares[b], &q.accounts.at(l.account).shares[b]
	sh.tag = max(sh.tag, ash.now)
	if isFirst := q.heaps.add(&ash.ready, &q.lanePlaces[b], uint32(r), sh.tag); isFirst {
		ash.tag = max(ash.tag, t.now)
		t.accounts.set(&t.places, uint32(l.account), q.accounts.at(l.account).turnKey(b))
	}
}

func (q *fairQueue) leaveTurns(r laneRef, l *lane, b band) {
	t, ash := &q.turns[b], &q.accounts.at(l.account).shares[b]
	q.heaps.remove(&ash.ready, &q.lanePlaces[b], uint32(r))
	if ash.ready == 0 {
		t.accounts.remove(&t.places, uint32(l.account))
	}
}

// nextTurn returns the next URL to serve. It rotates over the bands that have a ready URL and a
// free slot.
func (q *fairQueue) nextTurn() (urlRef, bool) {
	for range bands {
		q.bandTurn = (q.bandTurn + 1) % bands
		b := q.bandTurn
		if a, ok := q.turns[b].accounts.first(); ok && q.hasSlot(b) {
			l, _ := q.heaps.at(q.accounts.at(accountRef(a.ref)).shares[b].ready).first()
			return q.nextURL(q.lanes.at(laneRef(l.ref)), b), true
		}
	}
	return 0, false
}

// serve advances virtual time to the tags of the URL being served.
func (q *fairQueue) serve(u *url, l *lane) {
	t, sh, ash := &q.turns[u.band], &l.shares[u.band], &q.accounts.at(l.account).shares[u.band]
	t.now = max(t.now, ash.tag)
	ash.now = max(ash.now, sh.tag)
	sh.advance(u, l)
}

// charge adds cost, in microseconds and possibly negative, to the tags of a URL, its lane and its
// account.
func (q *fairQueue) charge(r urlRef, u *url, l *lane, cost int64) {
	b := u.band
	t, sh, ash := &q.turns[b], &l.shares[b], &q.accounts.at(l.account).shares[b]
	q.chargeURL(r, u, sh, cost)
	sh.tag = min(sh.tag+cost, ash.now+maxLag)
	ash.tag = min(ash.tag+cost, t.now+maxLag)
	if q.urlsInTurn(l, b) > 0 {
		q.heaps.at(ash.ready).set(&q.lanePlaces[b], uint32(u.lane), sh.tag)
	}
	if ash.ready != 0 {
		t.accounts.set(&t.places, uint32(l.account), q.accounts.at(l.account).turnKey(b))
	}
}

// startableURLs returns the number of URLs from which Next could take an item.
func (q *fairQueue) startableURLs() int {
	n := 0
	for b := range q.turns {
		if q.turns[b].ready > 0 && q.hasSlot(band(b)) {
			n += q.turns[b].ready
		}
	}
	return n
}
