package state

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"

	"github.com/harepost/harepost/engine/delivery"
)

// Reclaim frees the space of deleted deliveries by compacting them. Pebble does that by
// itself only as more is written. Reclaim may rewrite all remaining deliveries. Any
// goroutine may call it, one at a time.
func (s *State) Reclaim(ctx context.Context) error {
	if err := s.FlushContext(ctx); err != nil {
		return err
	}
	for _, a := range s.dir.Accounts() {
		for _, space := range sweptSpaces {
			prefix := appendAccount(nil, space, a)
			if err := s.reclaim(ctx, prefix, successor(prefix)); err != nil {
				return fmt.Errorf("state: reclaim space of %s: %w", a, err)
			}
		}
	}
	return nil
}

// ReclaimPending frees the space that finished deliveries took while they were pending.
// It may rewrite the remaining pending ones. Any goroutine may call it, one at a time.
func (s *State) ReclaimPending(ctx context.Context) error {
	return s.eachPendingRange(func(lower, upper []byte) error {
		if s.NoSpace() != nil && s.db.Metrics().MemTable.Count > 1 {
			return nil // a compaction begins with a flush, and that is stuck: see FlushSoon
		}
		return s.reclaim(ctx, lower, upper)
	})
}

// MeasurePending estimates the size of the pending deliveries on disk, including the space
// that ReclaimPending would free. Its cost grows with the number of accounts.
//
// The large backlogs that it finds get tables of their own from then on, so that
// ReclaimPending needs little space. Doing that for all accounts would make many tiny files.
func (s *State) MeasurePending() (sum int64, err error) {
	var bounds [][]byte
	err = s.eachPendingRange(func(lower, upper []byte) error {
		n, err := s.db.EstimateDiskUsage(lower, upper)
		sum += int64(n)
		if int64(n) >= s.opts.BaseLevelBytes/2 {
			bounds = append(bounds, lower, upper)
		}
		return err
	})
	s.backlogBounds.Store(&bounds)
	return sum, err
}

// eachPendingRange calls fn with each key range that holds pending deliveries only.
func (s *State) eachPendingRange(fn func(lower, upper []byte) error) error {
	for _, a := range s.dir.Accounts() {
		for _, prefix := range [...][]byte{
			append(appendAccount(nil, spaceBody, a), byte(classPending)),
			append(appendAccount(nil, spaceRow, a), byte(delivery.Queued)),
			append(appendAccount(nil, spaceRow, a), byte(delivery.Retrying)),
			appendAccount(nil, spaceQueue, a),
		} {
			if err := fn(prefix, successor(prefix)); err != nil {
				return fmt.Errorf("state: pending deliveries of %s: %w", a, err)
			}
		}
	}
	return nil
}

// reclaim compacts a range, unless it is too small to be worth it. It splits a large range,
// because a compaction writes all its output before it removes its input.
func (s *State) reclaim(ctx context.Context, lower, upper []byte) error {
	minBytes, maxBytes := uint64(s.opts.BaseLevelBytes/64), uint64(4*s.opts.BaseLevelBytes)
	n, err := s.db.EstimateDiskUsage(lower, upper)
	if err != nil || n < minBytes {
		return err
	}
	if middle := between(lower, upper); n > maxBytes && middle != nil {
		if err := s.reclaim(ctx, lower, middle); err != nil {
			return err
		}
		return s.reclaim(ctx, middle, upper)
	}
	return s.db.Compact(ctx, lower, upper, false)
}

// between returns a key halfway between two keys, or nil if they are too close.
func between(lower, upper []byte) []byte {
	same := 0
	for same < min(len(lower), len(upper)) && lower[same] == upper[same] {
		same++
	}
	var l, u [8]byte
	copy(l[:], lower[same:])
	copy(u[:], upper[same:])
	a, b := binary.BigEndian.Uint64(l[:]), binary.BigEndian.Uint64(u[:])
	middle := a + (b-a)/2
	if middle == a {
		return nil
	}
	key := binary.BigEndian.AppendUint64(append([]byte(nil), lower[:same]...), middle)
	if bytes.Compare(key, lower) <= 0 || bytes.Compare(key, upper) >= 0 {
		return nil
	}
	return key
}
