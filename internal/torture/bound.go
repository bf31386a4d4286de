//go:build linux

package torture

import (
	"slices"
	"time"

	"github.com/harepost/harepost/internal/harness"
)

// A new leader repeats attempts whose results are not in the log of a majority. For each
// event with a leader change, the ledger computes how many attempts those can be:
//
//	  the newest acknowledged request          fault          new leader
//	  began here: window.durable               injected       is seen
//	─────┬──────────────────┬──────────────────────┬──────────────┬──────▶ time
//	     │◀── recordDelay ─▶│                      │              │
//	     │
//	  results from before   attempts that arrive in this time     attempts that arrive
//	  are durable: these    may be in flight or not recorded:     from here on are not
//	  are not repeated      their number is the bound             repeated
//
// Sends and results share one ordered log, so an acknowledged send proves that every result
// appended before it is durable.

const (
	// recordDelay is how long it may take from the receiver's response until the
	// attempt's result is appended to the log.
	recordDelay = 500 * time.Millisecond

	// repeatTime is how long a new leader may keep repeating its predecessor's attempts.
	repeatTime = 10 * time.Second

	// lateAfter is the grace period for a former leader's attempts after a leader change is seen.
	// The watch polls, and an attempt may have been in flight.
	lateAfter = 300 * time.Millisecond

	// seenWithin is the longest that the watch may take to see a leader change on a busy machine.
	seenWithin = 5 * time.Second

	// arrivalHistory is how long arrivals are kept between events.
	arrivalHistory = 5 * time.Second
)

// An arrival is an attempt with the node that made it.
type arrival struct {
	at   time.Duration
	node int
}

// keepArrivalLocked keeps an arrival for the bound, and counts it if it is late.
func (l *ledger) keepArrivalLocked(a arrival) {
	if l.window == nil && len(l.recent) > 0 && len(l.recent)%256 == 0 {
		old, _ := slices.BinarySearchFunc(l.recent, a.at-arrivalHistory, func(a arrival, t time.Duration) int { return int(a.at - t) })
		l.recent = slices.Delete(l.recent, 0, old)
	}
	l.recent = append(l.recent, a)
	if w := l.window; w != nil && a.node != noNode && w.wasLeader[a.node] && a.node != l.leader && a.at > l.leaderSince+lateAfter {
		w.late++
	}
}

// A repetition is the arrival of an attempt that had arrived before.
type repetition struct {
	harness.Delivery
	earlier harness.Arrival
	at      time.Duration
}

// checkRepetitionLocked reports a repetition if no leader change explains it or if the attempt's
// result was durable.
func (l *ledger) checkRepetitionLocked(r repetition) {
	w := l.window
	if w == nil {
		if r.at-l.leaderSince > repeatTime {
			l.suspect = append(l.suspect, r)
		}
		return
	}
	w.repeated++
	if r.earlier.At < w.began && r.earlier.Answered != 0 && r.earlier.Answered+recordDelay < w.durable {
		l.sends.Problem("send %d, attempt %d: response at %.3f s, durable by %.3f s, and repeated at %.3f s",
			r.Number, r.Attempt, r.earlier.Answered.Seconds(), w.durable.Seconds(), r.at.Seconds())
	}
}

// checkSuspectsLocked reports suspect repetitions older than maxAge. If leaderChanged is set, it
// discards the newer ones, which the change explains.
func (l *ledger) checkSuspectsLocked(maxAge time.Duration, leaderChanged bool) {
	now := l.now()
	l.suspect = slices.DeleteFunc(l.suspect, func(r repetition) bool {
		unexplained := now-r.at > maxAge
		if unexplained {
			l.sends.Problem("send %d, attempt %d: arrived at %.3f s and was repeated at %.3f s, between events",
				r.Number, r.Attempt, r.earlier.At.Seconds(), r.at.Seconds())
		}
		return unexplained || leaderChanged
	})
}

// problems returns the number of inconsistencies and the first few. Call it after the run.
func (l *ledger) problems() (count int, examples []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.checkSuspectsLocked(0, false)
	return l.sends.Problems()
}

// setLeader records that a node is the leader of a new term.
func (l *ledger) setLeader(node int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.checkSuspectsLocked(seenWithin, true)
	if w := l.window; w == nil {
		l.elections++
	} else {
		w.elections++
		if node != l.leader {
			w.late -= l.falselyLateLocked(node)
		}
		w.addLeader(l.leader)
	}
	l.leaderSince, l.leader = l.now(), node
}

// falselyLateLocked returns how many of a node's arrivals were wrongly counted as late because the
// watch had not yet seen its re-election.
func (l *ledger) falselyLateLocked(node int) (count int) {
	since := max(l.leaderSince+lateAfter, l.now()-lateAfter)
	for _, a := range l.recent {
		if l.window.wasLeader[node] && a.node == node && a.at > since {
			count++
		}
	}
	return count
}

func (w *window) addLeader(node int) {
	if node != noNode {
		w.wasLeader[node] = true
	}
}

// beginEvent opens the window of an event. It is called when the fault is injected.
func (l *ledger) beginEvent() {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.now()
	l.window = &window{
		began: now, firstSend: l.sends.Sends(), durable: l.durable, inFlight: l.inFlight, before: l.counts,
		lastAccepted: now, lastArrival: now,
	}
	l.window.addLeader(l.leader)
}

// endEvent closes the window, if there is one, and returns it.
func (l *ledger) endEvent() window {
	l.mu.Lock()
	defer l.mu.Unlock()
	w := l.window
	if w == nil {
		return window{}
	}
	for number := range l.failing {
		l.measureRetriesLocked(number)
	}
	l.window = nil
	if w.elections > 0 {
		for _, a := range l.recent {
			if a.at > w.durable-recordDelay && a.at <= l.leaderSince && (a.node == noNode || w.wasLeader[a.node]) {
				w.bound++
			}
		}
		w.bound += w.late
	}
	w.counts = l.counts.minus(w.before)
	return *w
}
