package scheduler

import "container/list"

// A URL that cannot get a new connection starts nothing until it gets an offer. Either too many
// handshakes wait for the CPU, or there is an outage: the server's own proxy, resolver or sockets have
// failed. The scheduler does not know when that ends. An offer that comes too early costs the caller
// a read, and the item is deferred again. Such offers also detect sends that have expired and URLs that
// have changed, and cost a few reads a second during an outage.
const (
	// handshakeOffers is how many URLs get an offer each resumePause, besides one for each handshake
	// that ends. Attempts that hang after their handshake would otherwise stop the offers.
	handshakeOffers = 64

	// outageOffers is the same for each kind of outage, among the URLs that have waited for
	// outagePause. These two bound the cost of an outage, whatever the backlog.
	outageOffers = 8
	outagePause  = 1000 // ms

	// recoveryOffers follow each attempt that shows an outage to be over, so they grow exponentially.
	recoveryOffers = 4
)

// offerQueues lists the deferrals of URLs that wait for an offer, the oldest first.
type offerQueues struct {
	handshakes list.List
	outages    [NoSockets - ProxyDown + 1]list.List
	byLane     map[laneRef]*list.List
}

// An offerWait is a deferral's place in the queue of its cause, and in its lane's.
type offerWait struct {
	since           Time
	lane            laneRef
	queue           *list.List
	inQueue, inLane *list.Element
}

// of returns the queue for a Claim.Outage.
func (q *offerQueues) of(outage Reason) *list.List {
	if outage == 0 {
		return &q.handshakes
	}
	return &q.outages[outage-ProxyDown]
}

// awaitOffer makes a URL wait for an offer, after an attempt that began at begun got no connection.
func (s *Scheduler) awaitOffer(d *deferral, outage Reason, begun Time) {
	u := s.urls.at(d.url)
	if outage != 0 {
		// The attempt may have hung, but not because of the receiver or the delivery.
		u.outage, u.slow = outage, u.isUsuallySlow()
		s.heads.dropTail(u)
	}
	if d.wait != nil {
		return
	}
	// The lane's last attempt may have ended since the refusal, and left its connection idle.
	if l := s.lanes.at(u.lane); l.flights == 0 && l.endedAt >= begun && u.retriedAfter != uint16(l.ended) {
		u.retriedAfter = uint16(l.ended) // once is enough, also if the clock went back
		return
	}
	q := &s.deferred.offers
	if q.byLane[u.lane] == nil {
		q.byLane[u.lane] = list.New()
	}
	queue := q.of(outage)
	d.wait = &offerWait{s.now, u.lane, queue, queue.PushBack(d), q.byLane[u.lane].PushBack(d)}
	s.deferred.order.Remove(d.place)
}

// endWait takes a deferral out of the queues for offers, if it is there.
func (ds *deferrals) endWait(d *deferral) {
	w := d.wait
	if w == nil {
		return
	}
	d.wait, d.place = nil, ds.order.PushBack(d)
	w.queue.Remove(w.inQueue)
	byLane := ds.offers.byLane
	byLane[w.lane].Remove(w.inLane)
	if byLane[w.lane].Len() == 0 {
		delete(byLane, w.lane)
	}
}

// offerAfter makes the offers that are due when an attempt of a lane has ended. One goes to a URL of
// that lane, which may now find an idle connection.
func (s *Scheduler) offerAfter(r laneRef, e Ended) {
	if waits := s.deferred.offers.byLane[r]; waits != nil {
		s.offerToFirst(waits, 1)
	}
	if e.Handshake {
		s.offerToFirst(&s.deferred.offers.handshakes, 1)
	}
}

// endOutage notes that a URL has made an attempt after an outage had stopped it. If that needed a new
// connection, the other URLs can probably have one too.
func (s *Scheduler) endOutage(r urlRef, u *url, e Ended) {
	queue := s.deferred.offers.of(u.outage)
	u.outage = 0
	if d := s.deferred.byURL[r]; d != nil {
		s.offer(d)
	}
	if !e.Reused {
		s.offerToFirst(queue, recoveryOffers)
	}
}

// offerPeriodically makes the offers of one resumePause.
func (s *Scheduler) offerPeriodically() {
	q := &s.deferred.offers
	s.offerToFirst(&q.handshakes, handshakeOffers)
	for i := range q.outages {
		queue := &q.outages[i]
		for range min(outageOffers, queue.Len()) {
			d := queue.Front().Value.(*deferral)
			if waited := s.now - d.wait.since; waited >= 0 && waited < outagePause { // less: the clock went back
				break
			}
			s.offer(d)
		}
	}
}

// offerToFirst makes an offer to the n URLs that have waited longest.
func (s *Scheduler) offerToFirst(queue *list.List, n int) {
	for range min(n, queue.Len()) {
		s.offer(queue.Front().Value.(*deferral))
	}
}

func (s *Scheduler) offer(d *deferral) {
	s.deferred.endWait(d)
	for len(d.items) > 0 && s.resume(d) {
	}
}
