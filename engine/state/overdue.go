package state

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// DueBefore returns the first attempt of each lane of an account, or of account.All, if that was due
// before a time in Unix milliseconds. It costs one seek for each lane with a disk queue, and a visit
// of the in-memory deliveries that are as old. After an error, the result has the other accounts.
func (s *State) DueBefore(a account.ID, before int64) (first map[Lane]Queued, examined int, err error) {
	first = make(map[Lane]Queued)
	examined = s.inMemory.dueBefore(a, before, first)
	accounts := []account.ID{a}
	if a == account.All {
		accounts = s.backlogs.accounts()
	}
	for _, a := range accounts {
		n, failure := s.storedDueBefore(a, before, first)
		examined += n
		if failure != nil {
			err = fmt.Errorf("state: destination queues of %s: %w", a, failure)
		}
	}
	return first, examined, err
}

// storedDueBefore adds the disk queues of an account to the result of DueBefore.
func (s *State) storedDueBefore(a account.ID, before int64, first map[Lane]Queued) (examined int, err error) {
	prefix := keys.AppendAccount(nil, keys.SpaceQueue, a)
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: prefix, UpperBound: keys.Successor(prefix)})
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for ok := it.First(); ok; ok = it.SeekGE(keys.Successor(it.Key()[:keys.LaneBytes])) {
		l, p, valid := parseQueue(it.Key())
		if !valid {
			return 0, fmt.Errorf("queue key %x: malformed", it.Key())
		}
		if inMemory, ok := first[l]; p.Due >= before || ok && inMemory.Due <= p.Due {
			continue
		}
		value, err := it.ValueAndErr()
		if err != nil {
			return 0, err
		}
		url, err := queuedURL(s.db, l, p, value)
		if err != nil {
			return 0, err
		}
		first[l] = Queued{p, url}
	}
	return int(it.Stats().InternalStats.PointCount), nil // including the tombstones of a drained backlog
}

// dueBefore adds the in-memory deliveries to the result of DueBefore.
func (s *inMemorySet) dueBefore(a account.ID, before int64, first map[Lane]Queued) (examined int) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	lists := s.lists
	if a != account.All {
		lists = map[account.ID]*inMemoryList{a: s.lists[a]}
	}
	for _, list := range lists {
		if list == nil {
			continue
		}
		for y := list.first; y != nil && y.ID.UnixMilli() < before; y = y.next {
			examined++
			if old, ok := first[y.Lane()]; y.Due < before && !y.Accept.Ordered && (!ok || y.Due < old.Due) {
				first[y.Lane()] = Queued{Position{y.Due, y.ID, 1}, y.URL()}
			}
		}
	}
	return examined
}

// accounts returns the accounts that have pending deliveries on disk.
func (l *backlogs) accounts() (list []account.ID) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	for a := range l.sums {
		list = append(list, a)
	}
	return list
}
