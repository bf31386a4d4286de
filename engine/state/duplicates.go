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
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/state/internal/history"
	"github.com/harepost/harepost/engine/state/internal/keyfilter"
	"github.com/harepost/harepost/engine/state/internal/keys"
	"github.com/harepost/harepost/engine/state/internal/pebbledb"
)

// newFilter returns the filter for the keys that detect duplicates. Idempotency keys sort last, and
// so get the budget first. They expire sooner, so the same memory spares more lookups.
func (s *State) newFilter() *keyfilter.Filter {
	return keyfilter.New(s.db, s.opts.DuplicateFilterBytes,
		keyfilter.Space{Letter: keys.SpaceIdempotency, PeriodAt: 1}, history.EventIDSpaces[0], history.EventIDSpaces[1])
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
	r := bucketReader{db: s.db, oldest: keys.BucketOf(since), newest: keys.BucketOf(until) + 1}
	var id delivery.ID
	var buf [32]byte
	found := false
	for bucket := int64(r.newest); bucket >= int64(r.oldest) && !found && r.err == nil; bucket-- {
		if bucket-int64(r.oldest) > maxDenseBuckets {
			if bucket = r.lastUsed(uint32(bucket)); bucket < 0 {
				break
			}
		}
		key := keys.AppendIdempotency(buf[:0], uint32(bucket), a, hash)
		switch s.filter.Check(key) {
		case keyfilter.Likely:
			id, found = r.get(bytes.Clone(key))
		case keyfilter.Unknown:
			id, found = r.seek(bytes.Clone(key))
		case keyfilter.Absent:
		}
		found = found && id.UnixMilli() > since
	}
	if err := r.close(); err != nil {
		return delivery.ID{}, false, fmt.Errorf("state: idempotency key: %w", err)
	}
	if !found {
		return delivery.ID{}, false, nil
	}
	return id, true, nil
}

// A bucketReader reads the idempotency keys of some buckets. It must not be used after an error.
type bucketReader struct {
	db             *pebbledb.DB
	oldest, newest uint32

	it  *pebble.Iterator // opened on first use
	err error
}

func bucketStart(bucket uint32) []byte { return keys.AppendIdempotency(nil, bucket, 0, [16]byte{}) }

// get returns the id under a key that probably exists.
func (r *bucketReader) get(key []byte) (id delivery.ID, found bool) {
	value, err := r.db.GetCopy(key)
	if !errors.Is(err, pebble.ErrNotFound) {
		r.err = err
	}
	copy(id[:], value)
	return id, err == nil
}

// seek is get for a key that is probably absent. It consults the Bloom filters of the last level,
// which Get skips.
func (r *bucketReader) seek(key []byte) (id delivery.ID, found bool) {
	if found = r.open() && r.landed(r.it.SeekPrefixGE(key)); found {
		copy(id[:], r.it.Value())
	}
	return id, found
}

// lastUsed returns the last bucket with keys up to the given one, or -1.
func (r *bucketReader) lastUsed(bucket uint32) int64 {
	if !r.open() || !r.landed(r.it.SeekLT(bucketStart(bucket+1))) {
		return -1
	}
	return int64(binary.BigEndian.Uint32(r.it.Key()[1:]))
}

func (r *bucketReader) open() bool {
	if r.it == nil {
		r.it, r.err = r.db.NewIter(&pebble.IterOptions{
			LowerBound: bucketStart(r.oldest), UpperBound: bucketStart(r.newest + 1), UseL6Filters: true,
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
