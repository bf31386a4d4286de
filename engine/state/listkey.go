package state

import (
	"errors"
	"slices"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// listByKey is scan for a filter with an idempotency key. It scans only the sends from before the index.
func (l *lister) listByKey(s *State, a account.ID) error {
	from, _ := s.KeysIndexedFrom()
	if compareIDs(from, l.upper) >= 0 {
		return l.scan(s, a)
	}
	sends, isComplete, err := s.sendsWithKey(a, l.filter.IdempotencyKey)
	if err != nil {
		return err
	}
	if !isComplete {
		return l.scan(s, a)
	}
	sends = slices.DeleteFunc(sends, func(k keyedSend) bool { return !l.contains(k.id) || compareIDs(k.id, from) < 0 })
	l.upper = from
	if l.ascending {
		if err := l.scan(s, a); err != nil || !l.page.Next.IsZero() {
			return err
		}
		return l.examineSends(s, sends)
	}
	slices.Reverse(sends)
	if err := l.examineSends(s, sends); err != nil || !l.page.Next.IsZero() {
		return err
	}
	return l.scan(s, a)
}

// examineSends fills the page from sends that are in the list's order.
func (l *lister) examineSends(s *State, sends []keyedSend) error {
	l.guide, l.mark = nil, nil
	for _, k := range sends {
		if err := l.examineSend(s, k); err != nil || !l.page.Next.IsZero() {
			return err
		}
		if l.searched > MaxSearchedBytes {
			l.page.Next = k.id
			return nil
		}
	}
	return nil
}

// examineSend reads memory before Pebble, as Find does.
func (l *lister) examineSend(s *State, k keyedSend) error {
	src := source{place: keys.Place{Status: delivery.Queued, ID: k.id}}
	owner, found, isInMemory := s.inMemory.get(k.id)
	l.snap = s.db.NewSnapshot()
	defer l.snap.Close()
	if isInMemory && owner == k.account {
		src.inMemory = []inMemoryRecord{{k.id, found.Row.Record, found.Row.Body, found.message}}
	} else if found, err := findStored(l.snap, k.account, k.id); err == nil {
		src.place = found.place
	} else if errors.Is(err, ErrNotFound) {
		return nil
	} else {
		return err
	}
	_, err := l.examine(&src)
	return errors.Join(err, src.close())
}
