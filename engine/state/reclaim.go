package state

import (
	"cmp"
	"context"
	"fmt"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// Reclaim frees the space of deleted deliveries by compacting them. Pebble does that by
// itself only as more is written. Reclaim may rewrite all remaining deliveries. Any
// goroutine may call it, one at a time.
func (s *State) Reclaim(ctx context.Context) error {
	if err := s.FlushContext(ctx); err != nil {
		return err
	}
	return s.eachAccount(func(a account.ID) error {
		for _, space := range sweptSpaces {
			prefix := keys.AppendAccount(nil, space, a)
			if err := s.db.Reclaim(ctx, prefix, keys.Successor(prefix)); err != nil {
				return fmt.Errorf("state: reclaim space of %s: %w", a, err)
			}
		}
		return nil
	})
}

// eachAccount calls fn for each account, and returns the last error. It continues after a damaged
// file, which is the only error that the next account would not have too.
func (s *State) eachAccount(fn func(account.ID) error) (last error) {
	for _, a := range s.dir.Accounts() {
		err := fn(a)
		last = cmp.Or(err, last)
		if err != nil && onlyDamage(err) == nil {
			break
		}
	}
	return last
}

// ReclaimPending frees the space that finished deliveries took while they were pending.
// It may rewrite the remaining pending ones. Any goroutine may call it, one at a time.
func (s *State) ReclaimPending(ctx context.Context) error {
	return s.eachPendingRange(func(lower, upper []byte) error {
		if s.NoSpace() != nil && s.db.Metrics().MemTable.Count > 1 {
			return nil // a compaction begins with a flush, and that is stuck: see FlushSoon
		}
		return s.db.Reclaim(ctx, lower, upper)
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
	s.db.SetTableBounds(bounds)
	return sum, err
}

// eachPendingRange calls fn with each key range that holds pending deliveries only.
func (s *State) eachPendingRange(fn func(lower, upper []byte) error) error {
	return s.eachAccount(func(a account.ID) error {
		for _, prefix := range [...][]byte{
			append(keys.AppendAccount(nil, keys.SpaceBody, a), byte(keys.ClassPending)),
			append(keys.AppendAccount(nil, keys.SpaceRow, a), byte(delivery.Queued)),
			append(keys.AppendAccount(nil, keys.SpaceRow, a), byte(delivery.Retrying)),
			keys.AppendAccount(nil, keys.SpaceQueue, a),
		} {
			if err := fn(prefix, keys.Successor(prefix)); err != nil {
				return fmt.Errorf("state: pending deliveries of %s: %w", a, err)
			}
		}
		return nil
	})
}
