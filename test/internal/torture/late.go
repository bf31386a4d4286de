//go:build linux

package torture

import (
	"slices"
	"time"
)

// A former leader must start no attempt once its successor is elected, so only attempts in flight
// may arrive late. An attempt from another node than the known leader may also come from a new
// leader that has not been seen yet. It is a suspect until that node next reports its term.

// A suspect is an arrival from another node than the known leader.
type suspect struct {
	at   time.Duration
	node int
	term uint64 // of the known leader
}

// noteSuspectLocked keeps an arrival during an event if it may be late.
func (l *ledger) noteSuspectLocked(node int, at time.Duration) {
	if leader := l.leaderLocked(); l.window != nil && node != noNode && node != leader.node {
		l.window.suspects = append(l.window.suspects, suspect{at, node, leader.term})
	}
}

// setTerm records the term that a node reported to a request that started at began. The node's
// earlier suspects are late, unless it has reached a later term and may have been elected.
func (l *ledger) setTerm(node int, term uint64, began time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	w := l.window
	if w == nil {
		return
	}
	w.suspects = slices.DeleteFunc(w.suspects, func(s suspect) bool {
		decided := s.node == node && s.at < began
		if decided && term <= s.term {
			w.lateByTerm[s.term]++
			w.late = max(w.late, w.lateByTerm[s.term])
		}
		return decided
	})
}
