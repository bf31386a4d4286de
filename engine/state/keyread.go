package state

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// readKeyIndex calls fn with an iterator over all entries of the index. It sees an entry that moves meanwhile once.
func (s *State) readKeyIndex(fn func(*pebble.Iterator) error) error {
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: []byte{keys.SpaceKeyIndex}, UpperBound: []byte{keys.SpaceOwnKey + 1}})
	if err != nil {
		return err
	}
	return cmp.Or(fn(it), it.Close())
}

// eachKeyEntry calls fn with the entries of an account whose hashes begin with a prefix, the oldest period
// first. After fn returns false, it continues with the next period. It seeks about twice for each period.
func eachKeyEntry(it *pebble.Iterator, a account.ID, hashPrefix []byte, fn func(start uint32, id delivery.ID) bool) error {
	for ok := it.First(); ok && it.Key()[0] == keys.SpaceKeyIndex; {
		start := keys.StartOfEntry(it.Key())
		prefix := keys.AppendKeyEntry(nil, start, a, hashPrefix)
		for ok = it.SeekGE(prefix); ok && bytes.HasPrefix(it.Key(), prefix); ok = it.Next() {
			var id delivery.ID
			copy(id[:], it.Value())
			if !fn(start, id) {
				break
			}
		}
		ok = ok && it.SeekGE(keys.AppendPeriod(nil, start+1))
	}
	return it.Error()
}

// KeyPeriods returns the periods in which an account has entries, the oldest first.
func (s *State) KeyPeriods(a account.ID) (periods []command.KeyPeriod, err error) {
	p := s.keyIndex.of(a)
	err = s.readKeyIndex(func(it *pebble.Iterator) error {
		return eachKeyEntry(it, a, nil, func(start uint32, _ delivery.ID) bool {
			periods = append(periods, command.KeyPeriod{Start: start, End: p.periodAt(start).End})
			return false
		})
	})
	return periods, err
}

// maxKeyedSends is the most sends with one key that a list takes from the index. A key of more is so
// common that a scan finds it as fast.
const maxKeyedSends = 5000

// A keyedSend is a send that may have a key.
type keyedSend struct {
	account account.ID
	id      delivery.ID
}

// sendsWithKey returns the sends that the index has for a key, in the order of their ids. Some may be gone.
func (s *State) sendsWithKey(a account.ID, key string) (sends []keyedSend, isComplete bool, err error) {
	accounts := []account.ID{a}
	if a == account.All {
		accounts = s.dir.Accounts()
	}
	hash := HashKey(key)
	err = s.readKeyIndex(func(it *pebble.Iterator) error {
		for _, a := range accounts {
			add := func(id delivery.ID) bool {
				sends = append(sends, keyedSend{a, id})
				return len(sends) <= maxKeyedSends
			}
			prefix := keys.OwnKeyPrefix(a, hash[:])
			err := errors.Join(
				eachKeyEntry(it, a, hash[:], func(_ uint32, id delivery.ID) bool { return add(id) }),
				eachOwnKey(it, prefix, keys.Successor(prefix), func(own command.OwnKey) bool { return add(own.ID) }),
			)
			if err != nil || len(sends) > maxKeyedSends {
				return err
			}
		}
		return nil
	})
	if err != nil || len(sends) > maxKeyedSends {
		return nil, false, err
	}
	slices.SortFunc(sends, func(x, y keyedSend) int { return compareIDs(x.id, y.id) })
	return slices.Compact(sends), true, nil
}

// eachOwnKey calls fn with the own entries between two keys, until it returns false.
func eachOwnKey(it *pebble.Iterator, lower, upper []byte, fn func(command.OwnKey) bool) error {
	for ok := it.SeekGE(lower); ok && bytes.Compare(it.Key(), upper) < 0; ok = it.Next() {
		rest := it.Key()[len(keys.OwnKeyPrefix(0, nil)):]
		if len(rest) != 32 {
			return fmt.Errorf("key %x: malformed", it.Key())
		}
		if !fn(command.OwnKey{Hash: [16]byte(rest), ID: delivery.ID(rest[16:])}) {
			break
		}
	}
	return it.Error()
}

// maxSiblings bounds the entries of one key that are read to find a send's.
const maxSiblings = 256

// findKeyEntry returns the key of a send's entry among those with a prefix, or nil. It is valid until the iterator moves.
func findKeyEntry(it *pebble.Iterator, prefix []byte, id delivery.ID) []byte {
	for n, ok := 0, it.SeekGE(prefix); ok && n < maxSiblings && bytes.HasPrefix(it.Key(), prefix); n, ok = n+1, it.Next() {
		if bytes.Equal(it.Value(), id[:]) || bytes.HasSuffix(it.Key(), id[:]) {
			return it.Key()
		}
	}
	return nil
}

// KeysThatOutlive returns the entries that an account's sends need before their period is dropped. It reads a
// page of the sends after an id, and returns where the next begins, or zero.
func (s *State) KeysThatOutlive(a account.ID, p command.KeyPeriod, after delivery.ID) (own []command.OwnKey, next delivery.ID, err error) {
	f := delivery.Filter{Since: time.Unix(int64(p.Start), 0), Until: time.Unix(int64(p.End), 0)}
	hasKey := ListOptions{AsStored: true, Keep: func(d delivery.Delivery) bool { return d.IdempotencyKey != "" }}
	page, err := s.ListWith(hasKey, a, &f, after, maxExamined)
	if err != nil {
		return nil, next, err
	}
	it, err := s.db.NewIter(nil)
	if err != nil {
		return nil, next, err
	}
	for i := 0; i < len(page.Deliveries) && it.Error() == nil; i++ {
		d := &page.Deliveries[i]
		hash := HashKey(d.IdempotencyKey)
		entry, prefix := command.OwnKey{Hash: hash.entryHash([16]byte{}), ID: d.ID}, keys.AppendKeyEntry(nil, p.Start, a, hash[:])
		if key := findKeyEntry(it, prefix, d.ID); key != nil {
			copy(entry.Hash[len(hash):], key[len(prefix):])
		}
		own = append(own, entry)
	}
	return own, page.Next, it.Close()
}

// GoneOwnKeys examines up to limit of an account's own entries from a position on, and returns those whose sends
// are gone. next is where to continue, or zero.
func (s *State) GoneOwnKeys(a account.ID, from command.OwnKey, limit int) (gone []command.OwnKey, next command.OwnKey, err error) {
	var page []command.OwnKey
	err = s.readKeyIndex(func(it *pebble.Iterator) error {
		return eachOwnKey(it, keys.AppendOwnKey(nil, a, from.Hash, from.ID), keys.Successor(keys.OwnKeyPrefix(a, nil)), func(own command.OwnKey) bool {
			page = append(page, own)
			return len(page) <= limit
		})
	})
	if len(page) > limit {
		page, next = page[:limit], page[limit]
	}
	for i := 0; i < len(page) && err == nil; i++ {
		if _, err = s.Find(a, page[i].ID); errors.Is(err, ErrNotFound) {
			gone, err = append(gone, page[i]), nil
		}
	}
	return gone, next, err
}
