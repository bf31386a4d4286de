package harness

import (
	"fmt"
	"hash/fnv"
	"net/http"
	"sync"
	"time"
)

const (
	blockSends   = 4096
	maxSends     = 8 << 20
	keptProblems = 20
)

// An Outcome is the result of a send as its sender saw it.
type Outcome uint8

// The outcomes of a send.
const (
	Pending      Outcome = iota // no response yet
	Unknown                     // no response, or "outcome unknown": it may have been accepted
	Acknowledged                // 202
	Refused                     // any other response
	NotSent                     // no connection: the request never left
)

// A SentRecord is one send, as both ends of a server saw it.
type SentRecord struct {
	Outcome   Outcome
	Delivered bool          // the receiver responded to an attempt with success
	ID        uint64        // [HashID] of the id in the 202; 0 if none
	ArrivedID uint64        // [HashID] of the id in the first arrival; 0 if none
	Began     time.Duration // when the request began that got the response
	Ended     time.Duration // when the response came
	Arrivals  []Arrival     // in order
}

// An Arrival is one attempt at the receiver.
type Arrival struct {
	Attempt  int32
	Node     int32 // see [Delivery]
	At       time.Duration
	Answered time.Duration // 0 until the receiver has responded
}

// LastAttempt returns the number of the last attempt that has arrived; 0 without one.
func (s *SentRecord) LastAttempt() (last int) {
	for _, a := range s.Arrivals {
		last = max(last, int(a.Attempt))
	}
	return last
}

// A Ledger records the responses to senders and the arrivals at a receiver, by send number. It
// lives outside the servers, so it survives their crashes. Times are relative to its creation. It
// is safe for concurrent use.
type Ledger struct {
	opened time.Time

	mu       sync.Mutex
	blocks   []*[blockSends]SentRecord
	sends    int
	problems int
	examples []string // the first problems
}

// NewLedger returns an empty ledger.
func NewLedger() *Ledger { return &Ledger{opened: time.Now()} }

// Now returns the time since the ledger was opened.
func (l *Ledger) Now() time.Duration { return time.Since(l.opened) }

func (l *Ledger) recordLocked(number int) *SentRecord {
	return &l.blocks[number/blockSends][number%blockSends]
}

// Problem records a contradiction, which [Ledger.Problems] returns.
func (l *Ledger) Problem(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.problemLocked(format, args...)
}

func (l *Ledger) problemLocked(format string, args ...any) {
	l.problems++
	if l.problems <= keptProblems {
		l.examples = append(l.examples, fmt.Sprintf(format, args...))
	}
}

// Problems returns how many contradictions were found, and the first of them.
func (l *Ledger) Problems() (count int, examples []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.problems, l.examples
}

// Begin records a new send and returns its number; false when the ledger is full.
func (l *Ledger) Begin() (number int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.sends == maxSends {
		return 0, false
	}
	if l.sends%blockSends == 0 {
		l.blocks = append(l.blocks, new([blockSends]SentRecord))
	}
	l.sends++
	return l.sends - 1, true
}

// Sends returns how many sends have begun.
func (l *Ledger) Sends() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.sends
}

// Acknowledge records a 202 with a delivery's id, for a request that began then. It
// reports whether it is the first for that send.
func (l *Ledger) Acknowledge(number int, id string, began time.Duration) (first bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s, hash := l.recordLocked(number), HashID(id)
	if s.Outcome == Acknowledged {
		if s.ID != hash {
			l.problemLocked("send %d was acknowledged under two ids, the second is %s", number, id)
		}
		return false
	}
	s.Outcome, s.ID, s.Began, s.Ended = Acknowledged, hash, began, l.Now()
	if s.ArrivedID != 0 && s.ArrivedID != hash {
		l.problemLocked("send %d was acknowledged as %s and had arrived under another id", number, id)
	}
	return true
}

// End records how a send without an acknowledgement ended.
func (l *Ledger) End(number int, o Outcome) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.recordLocked(number).Outcome = o
}

// Arrive records an attempt. It reports whether it is the first of its send, and returns
// the earlier arrival of the same attempt, if there is one.
func (l *Ledger) Arrive(d Delivery) (first bool, repeated *Arrival) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if d.Number < 0 || d.Number >= l.sends {
		l.problemLocked("delivery %s, attempt %d, has a body that was never sent", d.ID, d.Attempt)
		return false, nil
	}
	s, hash := l.recordLocked(d.Number), HashID(d.ID)
	switch {
	case s.ArrivedID == 0:
		s.ArrivedID = hash
		if s.Outcome == Acknowledged && s.ID != hash {
			l.problemLocked("send %d arrived as %s and was acknowledged under another id", d.Number, d.ID)
		}
	case s.ArrivedID != hash:
		l.problemLocked("send %d arrived under two ids, the second is %s", d.Number, d.ID)
	}
	for i := range s.Arrivals {
		if before := s.Arrivals[i]; before.Attempt == int32(d.Attempt) {
			repeated = &before // keep the latest
		}
	}
	s.Arrivals = append(s.Arrivals, Arrival{Attempt: int32(d.Attempt), Node: int32(d.Node), At: l.Now()})
	return len(s.Arrivals) == 1, repeated
}

// Delivered reports whether the receiver has accepted a send.
func (l *Ledger) Delivered(number int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return number >= 0 && number < l.sends && l.recordLocked(number).Delivered
}

// Answer records the receiver's response on the attempt's earliest arrival without a response.
func (l *Ledger) Answer(d Delivery, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if d.Number < 0 || d.Number >= l.sends {
		return
	}
	s := l.recordLocked(d.Number)
	s.Delivered = s.Delivered || ok
	for i := range s.Arrivals {
		if a := &s.Arrivals[i]; a.Attempt == int32(d.Attempt) && a.Answered == 0 {
			a.Answered = l.Now()
			return
		}
	}
}

// Handler returns a [NumberedHandler] that records its deliveries in the ledger.
func (l *Ledger) Handler(failEvery uint32, failStatus int) http.Handler {
	return NumberedHandler(failEvery, failStatus, func(d Delivery) (bool, func(bool)) {
		first, _ := l.Arrive(d)
		return first, func(ok bool) { l.Answer(d, ok) }
	})
}

// HashID returns the hash of a delivery's id that a ledger keeps. It is never 0.
func HashID(id string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(id))
	return max(h.Sum64(), 1)
}

// Each calls f with every send, in order, while the ledger is locked.
func (l *Ledger) Each(f func(number int, s *SentRecord)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for number := range l.sends {
		f(number, l.recordLocked(number))
	}
}

// Missing counts the acknowledged sends whose request began before then and that the
// receiver has not accepted, and returns one of them.
func (l *Ledger) Missing(before time.Duration) (count, example int) {
	l.Each(func(number int, s *SentRecord) {
		if s.Outcome == Acknowledged && s.Began < before && !s.Delivered {
			count, example = count+1, number
		}
	})
	return count, example
}
