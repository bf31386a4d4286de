package scheduler

import "time"

// A Verdict classifies the health of a destination as seen by one attempt.
type Verdict uint8

// The verdicts.
const (
	NoVerdict  Verdict = iota // no attempt was made, or it failed for a local reason
	Healthy                   // success
	Throttled                 // 429
	Overloaded                // timeout, 502, 503 or 504
	Faulty                    // any other failure: no connection, other 5xx
	Rejected                  // a working receiver refused the delivery, as with 401: no success, but no reason to slow down
	Erred                     // 500: the receiver is alive, and the delivery may be the cause
)

// working reports whether the receiver has dealt with the request.
func (v Verdict) working() bool { return v == Healthy || v == Rejected }

// failed reports whether the verdict counts toward opening a breaker.
func (v Verdict) failed() bool { return v == Overloaded || v == Faulty || v == Erred }

// Ended describes the result of an attempt. The zero value means that no request was made, so the
// attempt does not count against any rate or pace.
type Ended struct {
	Verdict Verdict
	Took    time.Duration // worker time; charged to the URL's share
	// RetryAfter is the response's Retry-After, or 0. It pauses the URL for up to an hour.
	RetryAfter time.Duration
	// Unreachable is true if no connection was established. The verdict then applies to the host
	// rather than the URL.
	Unreachable bool
	// Handshake is true if the attempt made a TLS handshake, see Claim.Handshake.
	Handshake bool
	// Reused is true if the attempt used a kept connection, and so says nothing about an outage.
	Reused bool
}

// isSlow reports whether the attempt took slowAfter or longer.
func (e *Ended) isSlow() bool { return Time(e.Took.Milliseconds()) >= slowAfter }

// A finding is what the control of a URL or a lane learns from a result.
type finding struct {
	Ended
	isIgnored  bool // only the control's health counts it
	skipsPacer bool // the pacer does not count it, but the breaker does
	isAccepted bool // the pacer counts a success, and not a refusal
}

// classify returns the corrected result of an attempt, and what it means for the pace and the breaker of
// its URL and its host. It changes only the evidence for a jobLimit and for a shared limit.
func (s *Scheduler) classify(u *url, l *lane, n *item, begun Time, e Ended) (_ Ended, ofURL, ofLane finding) {
	switch {
	case e.Verdict == Erred && e.isSlow():
		e.Verdict = Faulty // first attempts would hold slots as if they hung
	case u.refusesJob(e):
		u.jobs.refused(begun, s.now, u.flights)
		e.Verdict = Rejected // no concern of the pacer or the breaker
	}
	s.noteFirstResponses(u, l, e) // this result may be the one that shows a shared limit

	// Does the result concern the URL, the host or both?
	ofURL.Ended, ofLane.Took = e, e.Took
	switch {
	case e.Unreachable && !l.isUnpaced(): // an unpaced URL counts it, since its lane has no breaker
		ofURL, ofLane = ofLane, ofURL
	case e.Verdict == Throttled && l.sharesLimit(u, e.RetryAfter):
		ofLane.Ended = e
		ofLane.RetryAfter = l.sharedPause(e.RetryAfter, s.now)
	case e.Verdict == Healthy:
		ofLane.Verdict = Healthy
	case e.Verdict != NoVerdict:
		ofLane.Verdict = Rejected // the host works
	}
	ofURL.complete(&u.control, n.id)
	ofLane.complete(&l.control, n.id)

	// Does it say nothing about the URL's load?
	switch v := ofURL.Verdict; {
	case u.isFutile(n.class, &ofURL.Ended, s.now), u.isOvertaken(begun, &ofURL.Ended):
		ofURL.isIgnored = true // the delivery is the cause
	case ofURL.RetryAfter != 0: // the receiver has asked for less
	case u.tail != 0 && (v == Overloaded || v == Faulty):
		ofURL.skipsPacer = true // the oldest deliveries fail at any pace, and would only slow down the newest
	case u.expectsLong && e.isSlow() && v != Throttled:
		ofURL.skipsPacer = true // jobRuns has counted it
	}
	return e, ofURL, ofLane
}

// complete is the part of classify that is the same for a URL and a lane.
func (f *finding) complete(c *control, id ID) {
	f.RetryAfter = min(f.RetryAfter, maxHold)
	f.isIgnored, f.skipsPacer = c.isUnpaced(), c.breaker.repeats(id, f.Verdict)
	f.isAccepted = f.Verdict.working() || f.Verdict == Erred && c.blamesDeliveries()
}
