package state

import (
	"math"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/internal/private"
)

// QueuePage is like QueuedTo for all URLs, but returns only the positions.
//
// Deprecated: use [State.QueuedTo].
func (s *State) QueuePage(l Lane, from Position, limit int) (page []Position, more bool, err error) {
	queued, _, more, err := s.QueuedTo(l, 0, from, limit)
	for _, q := range queued {
		page = append(page, q.Position)
	}
	return page, more, err
}

// MostJobs is the old name of MaxJobs.
//
// Deprecated: use [MaxJobs].
const MostJobs = MaxJobs

// Young is the old name of InMemory. Fields cannot have a second name, so the fields of Entry and
// Options keep the word.
//
// Deprecated: use [InMemory].
type Young = InMemory

// NewYoung is the old name of NewInMemory.
//
// Deprecated: use [NewInMemory].
func NewYoung(id delivery.ID, a account.ID, due int64, c command.Accept) *InMemory {
	return NewInMemory(id, a, due, c)
}

// Young is the old name of InMemory.
//
// Deprecated: use [State.InMemory].
func (s *State) Young() int { return s.InMemory() }

// EachYoung is the old name of EachInMemory.
//
// Deprecated: use [State.EachInMemory].
func (s *State) EachYoung(fn func(y *InMemory)) { s.EachInMemory(fn) }

// Order is the old name of OrderID.
//
// Deprecated: use [OrderID].
type Order = OrderID

// DueBefore returns the first attempt of each lane of an account, or of account.All, if that was due
// before a time in Unix milliseconds.
//
// Deprecated: it passes all pending deliveries. Use [State.Lanes].
func (s *State) DueBefore(a account.ID, before int64) (first map[Lane]Queued, examined int, err error) {
	first = make(map[Lane]Queued)
	_, examined, err = s.EachWaiting(private.Key{}, math.MaxInt64, nil, math.MaxInt, func(l Lane, q Queued, _ Position) {
		if old, ok := first[l]; (a == account.All || a == l.Account) && q.Due < before && (!ok || q.Due < old.Due) {
			first[l] = q
		}
	})
	return first, examined, err
}
