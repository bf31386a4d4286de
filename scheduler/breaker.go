package scheduler

import (
	"encoding/binary"
	"math"
	"time"
)

// Breaker is the state of a destination's circuit breaker.
type Breaker uint8

// The states of a breaker.
const (
	Closed   Breaker = iota // attempts are made
	Open                    // no attempt is made until ProbeAt, except first attempts after Erred
	HalfOpen                // a probe is in flight
)

var breakerNames = [...]string{"closed", "open", "half_open"}

// String returns the name that the API uses.
func (b Breaker) String() string { return breakerNames[b] }

const (
	defaultTrip = 10 // failures in a row of different deliveries; a 4xx is no failure

	// The interval between probes equals the length of the outage so far, clamped to minOpen and
	// usualOpen. After an outage of up to an hour, full speed is thus reached within 30 s.
	minOpen   = Time(5 * time.Second / time.Millisecond)
	usualOpen = Time(15 * time.Second / time.Millisecond)
	// After an hour the interval is 1/openShare of the outage, so that dead destinations cost few
	// attempts: one every ten minutes after forty hours.
	openShare = 240
	maxOpen   = Time(10 * time.Minute / time.Millisecond)

	// A destination with random failures is probed every retryProbe until the probability that all
	// probes failed by chance is below maxProbeChance.
	retryProbe     = Time(time.Second / time.Millisecond)
	maxProbeChance = 0.005
)

// breaker stops attempts while none succeeds (Nygard, "Release It!", 2007). Attempts
// that become due meanwhile wait. Failures in a row of one delivery count once, since
// the delivery may be the cause.
//
// While the failures are Erred, the breaker stops only retries and replays. The receiver is alive,
// and may well accept a delivery that it has not seen.
type breaker struct {
	state        Breaker
	erred        bool   // the last failure was Erred
	failedLong   bool   // the last result was a failure after LongAfter
	probes       uint8  // consecutive failed probes since the last long wait
	streak       uint16 // failures in a row, of different deliveries
	lastFailed   uint32 // hash of the delivery that failed last; 0: none
	failingSince Time   // when the streak began; 0: there is none
	probeAt      Time   // when an open breaker lets one attempt through
}

// holdsAll reports whether the breaker lets only probes through.
func (b *breaker) holdsAll() bool { return b.state != Closed && !b.erred }

// admits reports whether an attempt of the class may start without being a probe.
func (b *breaker) admits(c Class) bool { return b.state == Closed || b.erred && c == Fresh }

// attemptStarted makes an attempt of an open breaker its probe. If the probe gets no
// response, another one follows after a while, and not only when the first times out.
func (b *breaker) attemptStarted(now Time) {
	if b.state != Closed {
		b.state, b.probeAt = HalfOpen, now+b.wait(now)
	}
}

// attemptEnded records a result and returns the event that it causes, or 0. The breaker opens after
// tripAfter consecutive failures that span minTime, which gives slower successes time to arrive.
// chance is the destination's baseline failure rate.
func (b *breaker) attemptEnded(id ID, v Verdict, tripAfter int, minTime Time, chance float32, begun, now Time) EventKind {
	if !v.failed() {
		return b.succeeded()
	}
	repeated := b.repeats(id, v)
	if b.failingSince == 0 {
		b.failingSince = now
	}
	b.lastFailed, b.erred = hashOf(id), v == Erred
	if !repeated {
		add(&b.streak)
	}
	switch {
	case b.state == HalfOpen:
		b.probeFailed(chance, now)
	case b.state == Closed && !repeated && tripAfter > 0 && int(b.streak) >= tripAfter && now-min(begun, b.failingSince) >= minTime:
		b.state, b.probes, b.probeAt = Open, 0, now+minOpen
		return BreakerOpened
	}
	return 0
}

// succeeded ends the streak of failures, and returns BreakerClosed if that closes the breaker, or 0.
func (b *breaker) succeeded() EventKind {
	b.streak, b.lastFailed, b.failingSince = 0, 0, 0
	if b.state == HalfOpen || b.state == Open && b.erred {
		b.state = Closed
		return BreakerClosed
	}
	return 0
}

// repeats reports whether an attempt is a further failure of the delivery that failed
// last.
func (b *breaker) repeats(id ID, v Verdict) bool { return v.failed() && b.lastFailed == hashOf(id) }

// probeFailed lets another probe follow soon if this one may have failed by chance.
func (b *breaker) probeFailed(chance float32, now Time) {
	b.state = Open
	b.probes = min(b.probes, math.MaxUint8-1) + 1
	if math.Pow(float64(chance), float64(b.probes)) > maxProbeChance {
		b.probeAt = min(b.probeAt, now+retryProbe)
	} else {
		b.probes = 0
	}
}

// wait returns the time from one probe to the next.
func (b *breaker) wait(now Time) Time {
	if b.failingSince == 0 { // an attempt succeeded after the breaker had opened
		return minOpen
	}
	outage := now - b.failingSince
	return min(max(minOpen, min(outage, usualOpen), outage/openShare), maxOpen)
}

// Probe ends the waits of a lane's URLs for their next probe and for a Retry-After. Open breakers
// stay open until an attempt succeeds. Paces and configured limits still apply.
func (s *Scheduler) Probe(k LaneKey, now Time) { s.endWaits(k, now, func(*control) {}) }

// Moved is Probe for a lane whose deliveries go to another receiver from now on. It also forgets the
// former receiver's pace and latency.
func (s *Scheduler) Moved(k LaneKey, now Time) {
	s.endWaits(k, now, func(c *control) {
		c.forgetPace(&s.opts, now)
		c.latency = 0
	})
}

// endWaits ends the waits of a lane and of its URLs, and calls also for each of their controls.
func (s *Scheduler) endWaits(k LaneKey, now Time, also func(*control)) {
	s.now = now
	r, ok := s.byKey[laneID{k, false}]
	if !ok {
		return
	}
	l := s.lanes.at(r)
	l.control.endWait(now)
	also(&l.control)
	for next := l.firstURL; next != 0; next = s.urls.at(next).next {
		u := s.urls.at(next)
		u.control.endWait(now)
		u.retryHold.until = 0
		also(&u.control)
	}
	s.refreshURLs(r, l)
	if l.account != 0 {
		s.refreshLane(r, l)
	}
}

func hashOf(id ID) uint32 {
	return max(1, binary.BigEndian.Uint32(id[12:])^binary.BigEndian.Uint32(id[4:]))
}

// EventKind is the type of an Event.
type EventKind uint8

// The kinds of events.
const (
	BreakerOpened EventKind = 1 + iota // not reported again when a probe fails
	BreakerClosed
)

// An Event reports a change of a lane's breaker.
type Event struct {
	Lane LaneKey
	Kind EventKind
	At   Time
}

// maxEvents bounds the event queue. Further events are dropped.
const maxEvents = 1024

func (s *Scheduler) report(k LaneKey, kind EventKind) {
	if len(s.events) < maxEvents {
		s.events = append(s.events, Event{k, kind, s.now})
	}
}

// NextEvent removes and returns the oldest queued event.
func (s *Scheduler) NextEvent() (Event, bool) {
	if len(s.events) == 0 {
		return Event{}, false
	}
	e := s.events[0]
	s.events = append(s.events[:0], s.events[1:]...)
	return e, true
}
