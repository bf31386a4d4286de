package admission

import (
	"fmt"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/core"
)

// A share holds one account's admitted units and queued sends. It is deleted a second or two after
// it becomes empty. The gate's mutex guards it.
type share struct {
	account account.ID
	inside  int  // units
	came    bool // a send arrived since the last Tidy

	first, last *queuedSend // the queue, in order of arrival
	length      int

	line     chan struct{} // holds a value while one new batch enters; nil before the first batch
	newBatch *queuedSend   // that batch while it is queued

	held       bool   // paused by the throttle
	prev, next *share // ring of unpaused shares with queued sends; nil outside it
}

// A queuedSend is a send that waits at the gate.
type queuedSend struct {
	share      *share
	units      int
	admitted   chan bool // receives the decision
	waits      bool      // still in the queue
	prev, next *queuedSend
}

// outcome converts the gate's decision into the result of Enter.
func (w *queuedSend) outcome(admitted bool) (Permit, error) {
	if !admitted {
		return Permit{}, fmt.Errorf("%w: the account has too many sends waiting for admission", core.ErrBusy)
	}
	return Permit{share: w.share, units: w.units, Waited: true}, nil
}

const (
	// unitSends and unitBytes define a unit. It stands for the space in a frame, and the applier's
	// time, by which a send delays others.
	unitSends = 16
	unitBytes = 64 << 10
)

// UnitsOf returns the units for sends that are accepted together, given their total body size.
func UnitsOf(sends, bytes int) int {
	return 1 + max((sends-1)/unitSends, bytes/unitBytes)
}

// shareOf returns the account's share, and creates it if necessary.
func (g *Gate) shareOf(a account.ID) *share {
	s := g.shares[a]
	if s == nil {
		s = &share{account: a}
		g.shares[a] = s
	}
	s.came = true
	return s
}

// maxShares is the number of shares above which an empty share is deleted immediately.
const maxShares = 4096

// pruneShare deletes s if it is empty and there are too many shares.
func (g *Gate) pruneShare(s *share) {
	if s.empty() && len(g.shares) > maxShares {
		delete(g.shares, s.account)
	}
}

func (s *share) empty() bool { return s.inside == 0 && s.first == nil && len(s.line) == 0 }

// Tidy deletes the shares of accounts that sent nothing since the last call. This raises the limit
// of the other accounts.
func (g *Gate) Tidy() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for a, s := range g.shares {
		if s.empty() && !s.came {
			delete(g.shares, a)
		}
		s.came = false
	}
	g.grant()
}

// queue adds a send to its account's queue. If the gate's queue is full, the send displaces the
// newest send of the longest queue. It is refused if its own queue would be the longest.
func (g *Gate) queue(s *share, units int) (*queuedSend, error) {
	if err := g.queueFull(s.length); err != nil {
		g.pruneShare(s)
		return nil, err
	}
	if g.waiting >= g.maxWaiting {
		longest := g.longest()
		w := longest.last
		g.remove(w)
		w.admitted <- false
		g.pruneShare(longest)
	}
	w := &queuedSend{share: s, units: units, admitted: make(chan bool, 1), waits: true}
	s.push(w)
	g.waiting++
	g.full.Store(g.waiting >= g.maxWaiting)
	g.enlist(s)
	return w, nil
}

// queueFull returns an error if an account with that many queued sends cannot queue another.
func (g *Gate) queueFull(queued int) error {
	if g.waiting < g.maxWaiting || g.longest().length > queued+1 {
		return nil
	}
	return fmt.Errorf("%w: %d sends are waiting for admission, %d of them from this account", core.ErrBusy, g.waiting, queued)
}

// Refusal returns an error if Enter would refuse any send of the account immediately.
func (g *Gate) Refusal(a account.ID) error {
	if !g.full.Load() {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if s := g.shares[a]; s != nil && s.length > 0 {
		return g.queueFull(s.length)
	}
	return nil
}

// longest returns the share with the most queued sends. It scans all shares.
func (g *Gate) longest() *share {
	var longest *share
	for _, s := range g.shares {
		if longest == nil || s.length > longest.length {
			longest = s
		}
	}
	return longest
}

// remove takes a send out of its queue.
func (g *Gate) remove(w *queuedSend) {
	s := w.share
	s.unlink(w)
	w.waits = false
	if s.newBatch == w {
		s.newBatch = nil
	}
	g.waiting--
	g.full.Store(false)
	if s.first == nil {
		g.delist(s)
	}
}

// push adds w to the end of the queue.
func (s *share) push(w *queuedSend) {
	w.prev = s.last
	if s.last == nil {
		s.first = w
	} else {
		s.last.next = w
	}
	s.last = w
	s.length++
}

// unlink undoes push.
func (s *share) unlink(w *queuedSend) {
	if w.prev == nil {
		s.first = w.next
	} else {
		w.prev.next = w.next
	}
	if w.next == nil {
		s.last = w.prev
	} else {
		w.next.prev = w.prev
	}
	w.prev, w.next = nil, nil
	s.length--
}

// hold pauses an account's sends.
func (g *Gate) hold(s *share) {
	s.held = true
	g.delist(s)
}

// resume undoes hold.
func (g *Gate) resume(s *share) {
	s.held = false
	g.enlist(s)
}

// enlist adds a share to the end of the ring if it has queued sends and is not paused.
func (g *Gate) enlist(s *share) {
	if s.next != nil || s.first == nil || s.held {
		return
	}
	if g.turn == nil {
		g.turn, s.prev, s.next = s, s, s
		return
	}
	s.prev, s.next = g.turn.prev, g.turn
	s.prev.next, s.next.prev = s, s
}

// delist takes a share out of the ring of turns.
func (g *Gate) delist(s *share) {
	if s.next == nil {
		return
	}
	if g.turn == s {
		g.turn = s.next
	}
	if s.next == s {
		g.turn = nil
	}
	s.prev.next, s.next.prev = s.next, s.prev
	s.prev, s.next = nil, nil
}
