package scheduler

import "container/list"

// handshakeOffers is how many URLs get an offer each resumePause, besides one for each handshake that
// ends. Attempts that hang after their handshake would otherwise stop the offers.
const handshakeOffers = 64

// handshakeWaits lists the deferrals of URLs that wait for a handshake, the oldest first. Such a URL
// starts nothing until it gets an offer. The scheduler does not know how busy the CPU is: an offer
// that comes too early costs the caller a read, and the item is deferred again.
type handshakeWaits struct {
	all    list.List
	byLane map[laneRef]*list.List
}

// A handshakeWait is a deferral's place in both lists.
type handshakeWait struct {
	lane          laneRef
	inAll, inLane *list.Element
}

// awaitHandshake makes a URL wait for an offer, after an attempt that began at begun was refused.
func (s *Scheduler) awaitHandshake(d *deferral, begun Time) {
	w, r := &s.deferred.handshakes, s.urls.at(d.url).lane
	// The lane's last attempt may have ended since the refusal, and left its connection idle.
	if l := s.lanes.at(r); d.handshake != nil || l.flights == 0 && l.endedAt >= begun {
		return
	}
	if w.byLane[r] == nil {
		w.byLane[r] = list.New()
	}
	d.handshake = &handshakeWait{r, w.all.PushBack(d), w.byLane[r].PushBack(d)}
}

func (w *handshakeWaits) remove(d *deferral) {
	at := d.handshake
	if at == nil {
		return
	}
	d.handshake = nil
	w.all.Remove(at.inAll)
	if w.byLane[at.lane].Remove(at.inLane); w.byLane[at.lane].Len() == 0 {
		delete(w.byLane, at.lane)
	}
}

// offerAfter makes the offers that are due when an attempt of a lane has ended. One goes to a URL of
// that lane, which may now find an idle connection.
func (s *Scheduler) offerAfter(r laneRef, e Ended) {
	if waits := s.deferred.handshakes.byLane[r]; waits != nil {
		s.offerToFirst(waits)
	}
	if e.Handshake {
		s.offerHandshakes(1)
	}
}

// offerHandshakes makes an offer to the n URLs that have waited longest.
func (s *Scheduler) offerHandshakes(n int) {
	for range min(n, s.deferred.handshakes.all.Len()) {
		s.offerToFirst(&s.deferred.handshakes.all)
	}
}

func (s *Scheduler) offerToFirst(waits *list.List) {
	d := waits.Front().Value.(*deferral)
	s.deferred.handshakes.remove(d)
	for len(d.items) > 0 && s.resume(d) {
	}
}
