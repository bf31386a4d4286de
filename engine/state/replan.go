package state

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// NewestBefore returns the acceptance time of the newest delivery or message before limit, or 0.
// Both are Unix milliseconds. It costs a few seeks per account. After an error, the result covers
// the data that could be read.
func (s *State) NewestBefore(limit int64) (newest int64, err error) {
	end := delivery.MakeID(uint64(max(limit, 0))<<16, 0)
	s.inMemory.mu.RLock()
	for id := range s.inMemory.byID {
		if id.UnixMilli() < limit {
			newest = max(newest, id.UnixMilli())
		}
	}
	s.inMemory.mu.RUnlock()
	for _, a := range s.dir.Accounts() {
		prefixes := [][]byte{keys.AppendAccount(nil, keys.SpaceMessage, a)}
		for _, st := range delivery.Statuses {
			prefixes = append(prefixes, (&keys.Place{Account: a, Status: st}).AppendRowPrefix(nil))
		}
		for _, prefix := range prefixes {
			_, last, failure := s.db.FirstAndLastKey(prefix, slices.Concat(prefix, end[:]))
			err = cmp.Or(err, failure)
			if len(last) == len(prefix)+len(end) {
				newest = max(newest, delivery.ID(last[len(prefix):]).UnixMilli())
			}
		}
	}
	return newest, err
}

// Misplanned returns the moves that correct an account's pending deliveries after a leap of the
// clock. shift returns how far a stored time was ahead, and now is in Unix milliseconds. It begins
// with a nil cursor and continues at next, until that is nil.
//
// A call reads up to limit stored deliveries, and the first also those in memory.
func (s *State) Misplanned(a account.ID, shift func(at, now int64) int64, now int64, cursor []byte, limit int) (moves []command.Amendment, next []byte, err error) {
	search := moveSearch{db: s.db, account: a, shift: shift, now: now}
	if cursor == nil { // first, because a delivery moves from memory to Pebble
		for _, w := range s.inMemoryRows(a) {
			if err := search.add(&w); err != nil {
				return nil, nil, err
			}
		}
	}
	enough := errors.New("the limit is reached")
	for _, st := range pendingStatuses {
		prefix := (&keys.Place{Account: a, Status: st}).AppendRowPrefix(nil)
		lower, upper := prefix, keys.Successor(prefix)
		if slices.Compare(cursor, upper) >= 0 {
			continue
		} else if slices.Compare(cursor, lower) > 0 {
			lower = cursor
		}
		err := s.db.Scan(lower, upper, func(key, value []byte) error {
			limit--
			if limit < 0 {
				next = slices.Clone(key)
				return enough
			}
			w, err := delivery.DecodeRow(value)
			if err != nil {
				return err
			}
			return search.add(&w)
		})
		if errors.Is(err, enough) {
			break
		}
		if err != nil {
			return nil, nil, fmt.Errorf("state: pending deliveries of %s: %w", a, err)
		}
	}
	return search.moves, next, nil
}

// inMemoryRows returns the rows of an account's in-memory deliveries. It reads them under the lock,
// because a delivery that leaves memory loses its record.
func (s *State) inMemoryRows(a account.ID) (rows []delivery.Row) {
	s.inMemory.mu.RLock()
	defer s.inMemory.mu.RUnlock()
	if l := s.inMemory.lists[a]; l != nil {
		for y := l.first; y != nil; y = y.next {
			w, _ := y.row()
			rows = append(rows, w)
		}
	}
	return rows
}

// A moveSearch collects the result of Misplanned.
type moveSearch struct {
	db      pebble.Reader
	account account.ID
	shift   func(at, now int64) int64
	now     int64
	moves   []command.Amendment
}

// add adds a move if the delivery's next attempt is later than the right clock would have planned.
func (ms *moveSearch) add(w *delivery.Row) error {
	shift := ms.shift(w.UpdatedAt, ms.now)
	mayHaveWaited := w.OrderNumber != 0 && w.Count == w.Base
	if shift == 0 && !mayHaveWaited {
		return nil
	}
	rec, due, err := decodeDue(w)
	if err != nil {
		return err
	}
	moved := w.MovedFrom != 0 && w.Amended.Timed != 0
	isFirstAttempt := w.Count == 0 && !w.Replayed && !w.Resends.Any()
	if (moved || isFirstAttempt) && due-w.UpdatedAt >= shift {
		// The sender may have named the time itself. A delay this long is less harmed by the leap
		// than that time would be by a move.
		shift = 0
	}
	from, to := due, due-shift
	if mayHaveWaited {
		row, _, err := readOrderRow(ms.db, orderOf(ms.account, &rec))
		if err != nil {
			return err
		}
		if head := row.head(w.OrderNumber); head != nil && head.due > due { // the time at which its turn came
			from, to = head.due, max(to, head.due-ms.shift(head.due, ms.now))
		}
	}
	if to = max(to, ms.now, 0); to < from {
		ms.moves = append(ms.moves, command.Amendment{ID: rec.ID, From: from, Due: to})
	}
	return nil
}

// decodeDue returns the record of a pending delivery, and the due time according to its row.
func decodeDue(w *delivery.Row) (rec delivery.Record, due int64, err error) {
	attempts, err := w.DecodeAttempts()
	if err := errors.Join(err, w.DecodeRecord(&rec)); err != nil {
		return rec, 0, err
	}
	return rec, w.NextDue(&rec, attempts), nil
}
