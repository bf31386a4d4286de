package state

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/internal/stored/wire"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// The index of idempotency keys finds a send by its key, and recognizes its duplicates. From
// protocol.Release0_12 on, a send with a key has one entry there. The entry's hash begins with the KeyHash, and
// continues with half of the hash that duplicates share.
//
// Entries are grouped into periods by the times of their ids, so that one tombstone drops an account's period
// after its sends. A period lasts six hours. At the size limit the leader splits periods, because the entries
// of six hours could otherwise fill the limit.
//
// Before a period is dropped, each send that is still stored gets an entry of its own. So does a send whose
// entry a later send replaces. The leader drops such an entry some time after its send.

// A KeyHash depends only on an idempotency key, which rows hold in the clear too. It is zero for no key.
type KeyHash [8]byte

// HashKey returns the hash of a key.
func HashKey(key string) (h KeyHash) {
	if key != "" {
		var buf [128]byte
		sum := sha256.Sum256(append(buf[:0], key...))
		h = KeyHash(sum[:])
		h[7] |= 1
	}
	return h
}

// entryHash returns the hash of the entry of a send whose duplicates share a hash.
func (h KeyHash) entryHash(shared [16]byte) (hash [16]byte) {
	copy(hash[:], h[:])
	copy(hash[len(h):], shared[:])
	return hash
}

// keyPeriods describes the entries of one account. It does not change once it is in a keyIndex.
type keyPeriods struct {
	splits   []uint32 // ascending starts of periods, besides the multiples of keys.PeriodSeconds
	ownUntil int64    // the latest time of an id whose period was dropped before it, in Unix milliseconds
}

// periodAt returns the period that has a second.
func (p keyPeriods) periodAt(second uint32) command.KeyPeriod {
	start := second - second%keys.PeriodSeconds
	period := command.KeyPeriod{Start: start, End: start + keys.PeriodSeconds}
	for _, split := range p.splits {
		if split <= second {
			period.Start = max(period.Start, split)
		} else {
			period.End = min(period.End, split)
		}
	}
	return period
}

// keyIndex caches the rows of keys.SpaceKeyPeriods. The applier changes it.
type keyIndex struct {
	mu       sync.RWMutex
	accounts map[account.ID]keyPeriods
	from     delivery.ID // sends with lower ids may have no entry; lastID until the index has begun
}

func (x *keyIndex) of(a account.ID) keyPeriods {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return x.accounts[a]
}

func (x *keyIndex) change(fn func()) {
	x.mu.Lock()
	defer x.mu.Unlock()
	fn()
}

// KeysIndexedFrom returns the id from which every send with an idempotency key is indexed. Until a
// command.KeyIndex has begun the index, that is the highest id.
func (s *State) KeysIndexedFrom() (from delivery.ID, hasBegun bool) {
	x := &s.keyIndex
	x.mu.RLock()
	defer x.mu.RUnlock()
	return x.from, x.from != lastID
}

func (s *State) loadKeyIndex() error {
	x := &s.keyIndex
	x.accounts, x.from = make(map[account.ID]keyPeriods), lastID
	return s.db.Scan([]byte{keys.SpaceKeyPeriods}, []byte{keys.SpaceKeyPeriods + 1}, func(key, value []byte) error {
		name, r := wire.NewReader(key[1:]), wire.NewReader(value)
		if len(key) == 1 {
			copy(x.from[:], r.Fixed(len(x.from)))
			return r.Err()
		}
		p := keyPeriods{ownUntil: r.Varint()}
		for len(r.Rest()) > 0 && r.Err() == nil {
			p.splits = append(p.splits, uint32(r.Uvarint()))
		}
		x.accounts[account.ID(name.Uint64())] = p
		if err := errors.Join(name.Err(), r.Err()); err != nil {
			return fmt.Errorf("key %x: %w", key, err)
		}
		return nil
	})
}

// putIdempotency writes the entry by which the duplicates of an accepted send are recognized.
func (ap *applier) putIdempotency(b *writeBatch, y *InMemory) error {
	if y.KeyHash == (KeyHash{}) || ap.stamp.Version < protocol.Release0_12 {
		ap.key = keys.AppendIdempotency(ap.key[:0], keys.BucketOf(y.ID.UnixMilli()), y.Account, y.Accept.Hash)
		return b.Set(ap.key, y.ID[:], nil)
	}
	hash := y.KeyHash.entryHash(y.Accept.Hash)
	if former := y.Accept.Replaces; former != nil {
		if err := b.Set(keys.AppendOwnKey(nil, y.Account, hash, *former), nil, nil); err != nil {
			return err
		}
	}
	period := ap.keyIndex.of(y.Account).periodAt(keys.SecondOf(y.ID.UnixMilli()))
	ap.key = keys.AppendKeyEntry(ap.key[:0], period.Start, y.Account, hash[:])
	return b.Set(ap.key, y.ID[:], nil)
}

// applyKeyIndex has a batch of its own. Readers may see the new periods before that is committed, which
// hides no entry: earlier commands have given the sends of a dropped period their own, and a new period is empty.
func (ap *applier) applyKeyIndex(b *writeBatch, e *Entry, c command.KeyIndex) error {
	x := &ap.keyIndex
	if c.Begin {
		x.change(func() { x.from = c.From })
		return b.Set([]byte{keys.SpaceKeyPeriods}, c.From[:], nil)
	}
	if e.Ignored = !ap.dir.Has(c.Account); e.Ignored {
		return nil
	}
	p := x.of(c.Account)
	p.splits = slices.Clone(p.splits)
	for _, own := range c.Own {
		if err := b.Set(keys.AppendOwnKey(nil, c.Account, own.Hash, own.ID), nil, nil); err != nil {
			return err
		}
		p.ownUntil = max(p.ownUntil, own.ID.UnixMilli())
	}
	for _, own := range c.Gone {
		if err := b.Delete(keys.AppendOwnKey(nil, c.Account, own.Hash, own.ID), nil); err != nil {
			return err
		}
	}
	if c.Drop.End != 0 {
		if err := ap.dropKeyPeriod(b, c.Account, c.Drop.Start); err != nil {
			return err
		}
		p.splits = slices.DeleteFunc(p.splits, func(split uint32) bool { return split < c.Drop.End })
	}
	if c.SplitAt != 0 {
		p.splits = append(p.splits, c.SplitAt)
		slices.Sort(p.splits)
	}
	x.change(func() { x.accounts[c.Account] = p })
	return b.Set(keys.AppendAccount(nil, keys.SpaceKeyPeriods, c.Account), p.append(nil), nil)
}

func (p keyPeriods) append(dst []byte) []byte {
	dst = binary.AppendVarint(dst, p.ownUntil)
	for _, split := range p.splits {
		dst = binary.AppendUvarint(dst, uint64(split))
	}
	return dst
}

func (ap *applier) dropKeyPeriod(b *writeBatch, a account.ID, start uint32) error {
	prefix := keys.AppendKeyEntry(nil, start, a, nil)
	return b.DeleteRange(prefix, keys.Successor(prefix), nil)
}

// eraseKey deletes the entries of a send that is purged.
func (ap *applier) eraseKey(b *writeBatch, rec *delivery.Record) error {
	a, hash := account.ID(rec.Account), HashKey(rec.IdempotencyKey)
	period := ap.keyIndex.of(a).periodAt(keys.SecondOf(rec.ID.UnixMilli()))
	return ap.readKeyIndex(func(it *pebble.Iterator) (err error) {
		for _, prefix := range [...][]byte{keys.AppendKeyEntry(nil, period.Start, a, hash[:]), keys.OwnKeyPrefix(a, hash[:])} {
			if key := findKeyEntry(it, prefix, rec.ID); key != nil {
				err = errors.Join(err, b.Delete(key, nil))
			}
			err = errors.Join(err, it.Error())
		}
		return err
	})
}

// sweepKeyIndex drops the periods of a deleted account. sweptSpaces has the rest of its index.
func (ap *applier) sweepKeyIndex(b *writeBatch, a account.ID) error {
	periods, err := ap.KeyPeriods(a)
	for _, p := range periods {
		err = errors.Join(err, ap.dropKeyPeriod(b, a, p.Start))
	}
	ap.keyIndex.change(func() { delete(ap.keyIndex.accounts, a) })
	return err
}
