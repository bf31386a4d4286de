package schedules

import (
	"strings"
	"sync"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/stored/record"
)

// A key identifies a schedule.
type key struct {
	account account.ID
	id      string
}

// A timetable says when the leader must look at each schedule. Accounts take turns, so that one with
// many due schedules does not delay the others. It is safe for concurrent use.
type timetable struct {
	mu       sync.Mutex
	term     uint64 // in which it was filled; 0 on a follower
	accounts map[account.ID]*agenda[string]
	turns    agenda[account.ID] // no later than the account's first schedule, unless it is postponed
	latest   time.Time          // the latest PlannedFrom that was right when it was noted
}

// reset empties the timetable for a term.
func (t *timetable) reset(term uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.term, t.accounts, t.turns, t.latest = term, make(map[account.ID]*agenda[string]), agenda[account.ID]{}, time.Time{}
}

// isValid reports whether the timetable belongs to a term, and the clock has not gone back since.
func (t *timetable) isValid(term uint64, now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.term == term && !isAhead(t.latest, now)
}

// replace notes a schedule as it is stored, or its deletion if s is nil. The caller must have held
// the schedule's lock since it read s in the given term.
func (t *timetable) replace(term uint64, k key, s *record.Schedule, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if term != t.term {
		return // filling the timetable reads the schedule anew
	}
	if g := t.accounts[k.account]; g != nil {
		g.remove(k.id)
	}
	t.addLocked(k, s, now)
}

// add notes a schedule that may have changed since it was read. It keeps an earlier time.
func (t *timetable) add(k key, s *record.Schedule, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.addLocked(k, s, now)
}

func (t *timetable) addLocked(k key, s *record.Schedule, now time.Time) {
	switch {
	case s == nil || s.NextAt.IsZero():
	case isAhead(s.PlannedFrom, now):
		t.lowerLocked(k, now)
	default:
		t.lowerLocked(k, s.NextAt)
		if s.PlannedFrom.After(t.latest) {
			t.latest = s.PlannedFrom
		}
	}
}

// lookAt has the leader look at a schedule at a time, or earlier.
func (t *timetable) lookAt(k key, at time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lowerLocked(k, at)
}

func (t *timetable) lowerLocked(k key, at time.Time) {
	if t.term == 0 {
		return
	}
	if t.accounts[k.account] == nil {
		t.accounts[k.account] = new(agenda[string])
	}
	t.accounts[k.account].lower(strings.Clone(k.id), at.UnixMilli()) // the id may be a part of a record
	t.turns.lower(k.account, at.UnixMilli())
}

// nextTurn returns the account that has waited longest, and moves it behind the others that wait.
func (t *timetable) nextTurn(now time.Time) (a account.ID, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	first := t.turns.first()
	if first == nil || first.at > now.UnixMilli() {
		return 0, false
	}
	t.turns.set(first.key, now.UnixMilli())
	return first.key, true
}

// take removes an account's first schedule if that is due. Otherwise it sets the account's next turn.
func (t *timetable) take(a account.ID, now time.Time) (k key, due time.Time, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch first := t.accounts[a].first(); {
	case first == nil:
		t.forgetLocked(a)
	case first.at > now.UnixMilli():
		t.turns.set(a, first.at)
	default:
		t.accounts[a].remove(first.key)
		return key{a, first.key}, time.UnixMilli(first.at), true
	}
	return key{}, time.Time{}, false
}

// postpone sets an account's next turn. Its schedules stay due.
func (t *timetable) postpone(a account.ID, until time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.turns.set(a, until.UnixMilli())
}

// forget removes an account's schedules.
func (t *timetable) forget(a account.ID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.forgetLocked(a)
}

func (t *timetable) forgetLocked(a account.ID) {
	delete(t.accounts, a)
	t.turns.remove(a)
}

// firstTurn returns the time of the next turn, if there is one.
func (t *timetable) firstTurn() (at time.Time, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if first := t.turns.first(); first != nil {
		return time.UnixMilli(first.at), true
	}
	return time.Time{}, false
}

// each calls fn for the accounts that have schedules, with their number and the first one's time.
func (t *timetable) each(fn func(a account.ID, schedules int, first time.Time)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for a, g := range t.accounts {
		if first := g.first(); first != nil {
			fn(a, len(g.order), time.UnixMilli(first.at))
		}
	}
}
