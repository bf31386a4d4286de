package state

import (
	"errors"
	"fmt"
	"slices"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// Rebuild restores the in-memory deliveries from an entry that Pebble already holds. It must be
// called for every entry in [Low, Applied], in order, before the first Apply or Stage.
func (s *State) Rebuild(e Entry) error {
	ap := &s.applier
	kind, r, err := command.Parse(e.Command)
	if err != nil {
		return fmt.Errorf("state: index %d: %w", e.Index, err)
	}
	ap.logBytes += int64(len(e.Command))
	switch kind {
	case command.KindAccept:
		c, err := command.ReadAccept(&r)
		if err != nil {
			return fmt.Errorf("state: index %d: accept: %w", e.Index, err)
		}
		if c.Stored {
			return nil
		}
		y, err := decodeInMemory(c)
		if err != nil {
			return fmt.Errorf("state: index %d: accept: %w", e.Index, err)
		}
		if !ap.dir.Has(y.Account) {
			return nil // deleting the account stored its in-memory deliveries
		}
		y.index, y.position = e.Index, ap.logBytes
		ap.inMemory.add([]*InMemory{y})
	case command.KindMessage:
		e.kind, e.payload = kind, r
		if err := ap.messages.decode(&e); err != nil {
			return fmt.Errorf("state: index %d: message: %w", e.Index, err)
		}
		if !e.Ignored {
			ap.inMemory.add(slices.DeleteFunc(e.Deliveries, func(y *InMemory) bool { return y.Accept.Ordered }))
		}
	case command.KindAttempt, command.KindMessageAttempt:
		c, err := readAttempt(kind, &r)
		if err != nil {
			return fmt.Errorf("state: index %d: attempt: %w", e.Index, err)
		}
		// The same condition as in applyAttempt.
		if y := ap.inMemory.byID[c.ID]; y != nil && c.Number == 1 && c.Account == y.Account {
			y.written = true
			ap.inMemory.remove([]*InMemory{y})
		}
	}
	return nil
}

// GiveUp makes the state usable after the last log entries up to Applied were lost. The in-memory
// deliveries that those entries accepted are lost too. If a delivery is both in memory and in
// Pebble, a lost entry recorded its attempt, so GiveUp removes it from memory. It then recounts the
// pending deliveries.
//
// Only the applier may call it, after the last Rebuild. Settle writes the result.
func (s *State) GiveUp() error {
	ap := &s.applier
	var ended []*InMemory
	var err error
	ap.inMemory.each(func(y *InMemory) {
		_, missing := findStored(ap.db, y.Account, y.ID)
		if missing == nil {
			ended = append(ended, y)
		} else if !errors.Is(missing, ErrNotFound) {
			err = errors.Join(err, missing)
		}
	})
	for _, y := range ended {
		y.written = true
	}
	ap.inMemory.remove(ended)
	pending := int64(ap.inMemory.len())
	for _, a := range slices.Concat(ap.dir.Accounts(), ap.dir.Deleted()) {
		for _, st := range pendingStatuses {
			p := keys.Place{Account: a, Status: st}
			prefix := p.AppendRowPrefix(nil)
			err = errors.Join(err, ap.db.Scan(prefix, keys.Successor(prefix), func(_, _ []byte) error { pending++; return nil }))
		}
	}
	if err != nil {
		return fmt.Errorf("state: discard lost entries up to %d: %w", ap.applied, err)
	}
	ap.pending.Store(pending)
	return nil
}
