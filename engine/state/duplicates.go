package state

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/state/internal/history"
	"github.com/harepost/harepost/engine/state/internal/keyfilter"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// newFilter returns the filter for the keys that detect duplicates. Idempotency keys sort last, and
// so get the budget first. They expire sooner, so the same memory spares more lookups.
func (s *State) newFilter() *keyfilter.Filter {
	return keyfilter.New(s.db, s.opts.DuplicateFilterBytes,
		keyfilter.Space{Letter: keys.SpaceKeyIndex, PeriodAt: 1}, keyfilter.Space{Letter: keys.SpaceIdempotency, PeriodAt: 1},
		history.EventIDSpaces[0], history.EventIDSpaces[1])
}

// buildFilter keeps the filter built until stop is closed. Like compactions, it leaves the CPUs to
// the replay first.
func (s *State) buildFilter(stop <-chan struct{}) {
	if started := s.opts.CompactAfter; started != nil {
		select {
		case <-started:
		case <-stop:
			return
		}
	}
	s.filter.Run(stop)
}

// FilterKeysSince frees the filter of the index's periods that have ended before a time in Unix milliseconds.
func (s *State) FilterKeysSince(since int64) {
	second := keys.SecondOf(since)
	s.filter.CoverFrom(keys.AppendPeriod(nil, second-second%keys.PeriodSeconds))
}

// DuplicateFilter describes the filter of idempotency keys and event ids: its size, and how many
// lookups in Pebble it has spared and passed on.
func (s *State) DuplicateFilter() (sizeBytes int64, spared, passed uint64) {
	st := s.filter.Stats()
	return st.Bytes, st.Spared, st.Passed
}

// maxDenseBuckets is the most buckets that a lookup tries one by one. A longer range comes from a
// leap of the clock and is mostly empty.
const maxDenseBuckets = 32

// Idempotent finds the delivery that was accepted with an idempotency hash within the window before
// now. It also reads the bucket after now, because a duplicate may have read the clock before the
// original did, and because the clock may be set back.
func (s *State) Idempotent(a account.ID, hash [16]byte, now time.Time, window time.Duration) (delivery.ID, bool, error) {
	return s.IdempotentBetween(a, hash, now.Add(-window).UnixMilli(), now.UnixMilli())
}

// IdempotentBetween is like Idempotent for the window from since to until, in Unix milliseconds.
func (s *State) IdempotentBetween(a account.ID, hash [16]byte, since, until int64) (delivery.ID, bool, error) {
	r := bucketReader{state: s, space: keys.SpaceIdempotency, oldest: keys.BucketOf(since), newest: keys.BucketOf(until) + 1, span: 1}
	var buf [32]byte
	id, err := r.findNewest(func(bucket uint32) (uint32, delivery.ID) {
		id := r.lookUp(keys.AppendIdempotency(buf[:0], bucket, a, hash))
		if id.UnixMilli() <= since {
			id = delivery.ID{}
		}
		return bucket, id
	})
	if err != nil {
		return delivery.ID{}, false, fmt.Errorf("state: idempotency key: %w", err)
	}
	return id, !id.IsZero(), nil
}

// LastWithKey is IdempotentBetween for a send that may have a key. It returns zero if it finds none. It may
// return a send from before the window, whose entry a new send could replace.
func (s *State) LastWithKey(a account.ID, key KeyHash, shared [16]byte, since, until int64) (id delivery.ID, err error) {
	if key != (KeyHash{}) && s.Protocol() >= protocol.Release0_12 {
		if id, err = s.lastIndexed(a, key.entryHash(shared), since, until); err != nil {
			return id, fmt.Errorf("state: idempotency key: %w", err)
		}
		if from, hasBegun := s.KeysIndexedFrom(); !id.IsZero() || hasBegun && from.UnixMilli() < since {
			return id, nil
		}
	}
	id, _, err = s.IdempotentBetween(a, shared, since, until)
	return id, err
}

// lastIndexed returns the newest send with a hash in the index's periods of a window, or zero.
func (s *State) lastIndexed(a account.ID, hash [16]byte, since, until int64) (id delivery.ID, err error) {
	p := s.keyIndex.of(a)
	r := bucketReader{
		state: s, space: keys.SpaceKeyIndex, span: keys.PeriodSeconds,
		oldest: p.periodAt(keys.SecondOf(since)).Start, newest: keys.SecondOf(until) + keys.PeriodSeconds,
	}
	var buf [32]byte
	id, err = r.findNewest(func(second uint32) (uint32, delivery.ID) {
		start := p.periodAt(second).Start
		return start, r.lookUp(keys.AppendKeyEntry(buf[:0], start, a, hash[:]))
	})
	// A period may have been dropped during the lookups.
	if err != nil || !id.IsZero() || s.keyIndex.of(a).ownUntil <= since {
		return id, err
	}
	return s.lastOwnKey(a, hash, since)
}

// lastOwnKey returns the newest send since a time that has an own entry with a hash, or zero.
func (s *State) lastOwnKey(a account.ID, hash [16]byte, since int64) (id delivery.ID, err error) {
	lower, upper := keys.AppendOwnKey(nil, a, hash, delivery.FirstID(time.UnixMilli(since))), keys.AppendOwnKey(nil, a, hash, lastID)
	err = s.readKeyIndex(func(it *pebble.Iterator) error {
		return eachOwnKey(it, lower, upper, func(own command.OwnKey) bool { id = own.ID; return true })
	})
	return id, err
}

// A bucketReader reads the idempotency keys of some buckets, or of some periods of the index. It must not be used after an error.
type bucketReader struct {
	state          *State
	space          byte
	oldest, newest uint32
	span           uint32 // the longest distance between two buckets

	it  *pebble.Iterator // opened on first use
	err error
}

func (r *bucketReader) start(bucket uint32) []byte {
	return binary.BigEndian.AppendUint32([]byte{r.space}, bucket)
}

// findNewest calls look for the buckets from the newest on, until that returns an id, and closes the reader. look
// also returns the start of the bucket that has the given position.
func (r *bucketReader) findNewest(look func(position uint32) (start uint32, id delivery.ID)) (id delivery.ID, _ error) {
	for position := int64(r.newest); position >= int64(r.oldest) && id.IsZero() && r.err == nil; {
		if position-int64(r.oldest) > maxDenseBuckets*int64(r.span) {
			if position = r.lastUsed(uint32(position)); position < 0 {
				break
			}
		}
		var start uint32
		start, id = look(uint32(position))
		position = int64(start) - 1
	}
	return id, r.close()
}

// lookUp returns the id under a key, or zero.
func (r *bucketReader) lookUp(key []byte) (id delivery.ID) {
	switch r.state.filter.Check(key) {
	case keyfilter.Likely:
		return r.get(bytes.Clone(key))
	case keyfilter.Unknown:
		return r.seek(bytes.Clone(key))
	case keyfilter.Absent:
	}
	return id
}

// get returns the id under a key that probably exists.
func (r *bucketReader) get(key []byte) (id delivery.ID) {
	value, err := r.state.db.GetCopy(key)
	if !errors.Is(err, pebble.ErrNotFound) {
		r.err = err
	}
	copy(id[:], value)
	return id
}

// seek is get for a key that is probably absent. It consults the Bloom filters of the last level,
// which Get skips.
func (r *bucketReader) seek(key []byte) (id delivery.ID) {
	if r.open() && r.landed(r.it.SeekPrefixGE(key)) {
		copy(id[:], r.it.Value())
	}
	return id
}

// lastUsed returns the last bucket with keys up to the given one, or -1.
func (r *bucketReader) lastUsed(bucket uint32) int64 {
	if !r.open() || !r.landed(r.it.SeekLT(r.start(bucket+1))) {
		return -1
	}
	return int64(binary.BigEndian.Uint32(r.it.Key()[1:]))
}

func (r *bucketReader) open() bool {
	if r.it == nil {
		r.it, r.err = r.state.db.NewIter(&pebble.IterOptions{
			LowerBound: r.start(r.oldest), UpperBound: r.start(r.newest + 1), UseL6Filters: true,
		})
	}
	return r.err == nil
}

// landed keeps the error of a seek, because the next seek would clear it.
func (r *bucketReader) landed(valid bool) bool {
	r.err = r.it.Error()
	return valid
}

func (r *bucketReader) close() error {
	if r.it == nil {
		return r.err
	}
	err := r.it.Close()
	return cmp.Or(r.err, err)
}
