//go:build linux

package torture

import (
	"sync"
	"time"

	"github.com/harepost/harepost/bench/harness"
)

// maxNodes is the size of a cluster.
const maxNodes = 3

// A ledger records sends and arrivals in a [harness.Ledger] and attributes them to events. It
// measures gaps in acceptance and delivery, and checks repeated attempts. Times are
// relative to its creation. All methods may be called concurrently.
type ledger struct {
	sends *harness.Ledger

	mu       sync.Mutex // guards the fields below; locked before the mutex of sends
	counts   Counts
	inFlight int                   // attempts awaiting the receiver's response
	failing  map[int]time.Duration // sends being retried, with the time of their first failure

	// accepted holds, for each node, the start time of the latest request that it acknowledged.
	accepted [maxNodes]time.Duration

	leaders     []leadership // in order
	elections   int          // leader changes between events, the first leader included
	checkpoints []checkpoint // in order
	unpluggings []unplugging

	window *window // the current event's window; nil between events
}

// Counts are sums over a run or an event.
type Counts struct {
	Sent         int `json:"sent"`
	Acknowledged int `json:"acknowledged"`
	Refused      int `json:"refused"`   // sends without a key: any response but a 202
	Unknown      int `json:"unknown"`   // sends without a key: no response, or "outcome unknown"
	Requests     int `json:"asked"`     // total over all sends
	Retried      int `json:"retried"`   // requests that repeat one with the same key
	Rechecked    int `json:"rechecked"` // requests that repeat an acknowledged one, and were acknowledged
	Repeated     int `json:"repeated"`  // arrivals of an attempt that had arrived before
	AfterSuccess int `json:"again"`     // arrivals of a send that had already been delivered
	Skipped      int `json:"held"`      // sends that were due while too many were in flight
}

// A window holds the ledger's measurements for one event.
type window struct {
	began     time.Duration // just after the fault was injected
	firstSend int           // number of the first send after that
	inFlight  int           // ledger.inFlight at that moment
	before    Counts        // at that moment

	lastAccepted  time.Duration // when the newest acknowledgement came
	lastArrival   time.Duration
	acceptedGap   time.Duration // the longest time without an acknowledgement
	arrivalGap    time.Duration // the longest time without an arrival
	acceptedAfter time.Duration // from began until a later request was acknowledged; 0: none was
	arrivedAfter  time.Duration // from began until a later send arrived; 0: none did
	retrying      time.Duration // the longest time for which a send failed

	elections  int
	suspects   []suspect
	lateByTerm map[uint64]int // arrivals from former leaders, by the term of the known leader
	late       int            // the highest of these counts
	counts     Counts         // during the event; set by endEvent
}

func newLedger() *ledger {
	return &ledger{sends: harness.NewLedger(), failing: map[int]time.Duration{}}
}

func (l *ledger) now() time.Duration { return l.sends.Now() }

// beginEvent opens the window of an event. It is called when the fault is injected.
func (l *ledger) beginEvent() {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.now()
	l.window = &window{
		began: now, firstSend: l.sends.Sends(), inFlight: l.inFlight, before: l.counts,
		lastAccepted: now, lastArrival: now, lateByTerm: map[uint64]int{},
	}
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
	w.counts = l.counts.minus(w.before)
	return *w
}

// begin records a new send and returns its number; false when the ledger is full.
func (l *ledger) begin() (number int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if number, ok = l.sends.Begin(); ok {
		l.counts.Sent++
	}
	return number, ok
}

// beginRequest records a request, and returns the time.
func (l *ledger) beginRequest(retry bool) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.counts.Requests++
	if retry {
		l.counts.Retried++
	}
	return l.now()
}

// acknowledge records a node's 202 for a request that started at began.
func (l *ledger) acknowledge(number int, id string, node int, began time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.accepted[node] = max(l.accepted[node], began)
	if !l.sends.Acknowledge(number, id, began) {
		l.counts.Rechecked++
		return
	}
	l.counts.Acknowledged++
	l.measureRetriesLocked(number)
	delete(l.failing, number)
	w := l.window
	if w == nil {
		return
	}
	now := l.now()
	w.acceptedGap = max(w.acceptedGap, now-w.lastAccepted)
	w.lastAccepted = now
	if w.acceptedAfter == 0 && began >= w.began {
		w.acceptedAfter = max(now-w.began, 1)
	}
}

// end records how a send without an acknowledgement ended.
func (l *ledger) end(number int, o harness.Outcome) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sends.End(number, o)
	delete(l.failing, number)
	switch o {
	case harness.Refused:
		l.counts.Refused++
	case harness.Unknown:
		l.counts.Unknown++
	}
}

// fail records that a send failed and will be retried.
func (l *ledger) fail(number int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, again := l.failing[number]; !again {
		l.failing[number] = l.now()
	}
}

// measureRetriesLocked updates the window with the time for which a send has failed.
func (l *ledger) measureRetriesLocked(number int) {
	if since, failed := l.failing[number]; failed && l.window != nil {
		l.window.retrying = max(l.window.retrying, l.now()-max(since, l.window.began))
	}
}

// skip records that a send was due and not made.
func (l *ledger) skip() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.counts.Skipped++
}

// arrive records an attempt from a node; see [harness.NumberedHandler] for the results.
func (l *ledger) arrive(d harness.Delivery, node int) (first bool, respond func(ok bool)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.now()
	if l.sends.Delivered(d.Number) {
		l.counts.AfterSuccess++
	}
	d.Node = node
	first, earlier := l.sends.Arrive(d)
	l.inFlight++
	if w := l.window; w != nil {
		w.arrivalGap = max(w.arrivalGap, now-w.lastArrival)
		w.lastArrival = now
		if first && w.arrivedAfter == 0 && d.Number >= w.firstSend {
			w.arrivedAfter = max(now-w.began, 1)
		}
	}
	if earlier != nil {
		l.counts.Repeated++
	}
	l.noteSuspectLocked(node, now)
	return first, func(ok bool) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.inFlight--
		l.sends.Answer(d, ok)
	}
}

// acceptedByAll reports whether each node has acknowledged a request that began after the given
// time.
func (l *ledger) acceptedByAll(nodes int, after time.Duration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, began := range l.accepted[:nodes] {
		if began < after {
			return false
		}
	}
	return true
}

// total returns the counts of the whole run.
func (l *ledger) total() Counts {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.counts
}

func (c Counts) minus(before Counts) Counts {
	c.Sent -= before.Sent
	c.Acknowledged -= before.Acknowledged
	c.Refused -= before.Refused
	c.Unknown -= before.Unknown
	c.Requests -= before.Requests
	c.Retried -= before.Retried
	c.Rechecked -= before.Rechecked
	c.Repeated -= before.Repeated
	c.AfterSuccess -= before.AfterSuccess
	c.Skipped -= before.Skipped
	return c
}
