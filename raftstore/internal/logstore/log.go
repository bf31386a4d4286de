package logstore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/wal"
)

// IsMonotonic reports that the log allows no gaps. raft therefore deletes the whole log after it
// installs a snapshot.
func (s *Store) IsMonotonic() bool { return true }

// FirstIndex returns the oldest entry's index, or 0 if the log is empty. It may lie within a
// deleted prefix, because the log drops only whole segments and respects Hold.
func (s *Store) FirstIndex() (uint64, error) { return uint64(s.log.FirstIndex()), nil }

// LastIndex is the index of the last durable entry, 0 when there is none.
func (s *Store) LastIndex() (uint64, error) { return uint64(s.log.LastIndex()), nil }

// StoreLog is StoreLogs for one entry.
func (s *Store) StoreLog(log *raft.Log) error { return s.StoreLogs([]*raft.Log{log}) }

// StoreLogs makes entries durable with as few syncs as wal.Options.FrameBytes allows. They must
// directly follow the last entry; an empty log accepts any first index.
//
// Data and Extensions are retained, as in raft's own stores, and must not be modified afterwards.
// AppendedAt is dropped, since raft uses it only for a metric.
//
// On failure it blocks until Close; see the package comment.
func (s *Store) StoreLogs(logs []*raft.Log) error {
	if len(logs) == 0 {
		return nil
	}
	s.setStoringSince(time.Now())
	defer s.setStoringSince(time.Time{})
	if err := s.lockWrites(); err != nil {
		return err
	}
	defer s.unlockWrites()
	if err := s.ensureNextIndex(logs[0].Index); err != nil {
		return s.failAndBlock(err)
	}
	if err := s.storeLogs(logs); err != nil {
		return s.failAndBlock(err)
	}
	return nil
}

// ensureNextIndex checks that the next entry gets index i, and resets an empty log to i. raft does
// not notify an empty log when it installs a snapshot.
func (s *Store) ensureNextIndex(i uint64) error {
	next := s.log.NextIndex()
	if i == uint64(next) {
		return nil
	}
	if first := s.log.FirstIndex(); i == 0 || first != 0 {
		return fmt.Errorf("cannot store entry %d: the log holds %d to %d", i, first, next-1)
	}
	s.tail.reset()
	return s.log.Reset(wal.Index(i))
}

func (s *Store) storeLogs(logs []*raft.Log) error {
	first := logs[0].Index
	entries := make([]wal.Entry, len(logs))
	for i, l := range logs {
		if l.Index != first+uint64(i) {
			return fmt.Errorf("got entry %d, expected %d", l.Index, first+uint64(i))
		}
		entries[i] = wal.Entry{Term: l.Term, Type: wal.EntryType(l.Type), Ext: l.Extensions, Data: l.Data}
	}
	done := make(chan struct{})
	s.notifyAt(wal.Index(first)+wal.Index(len(logs))-1, done)
	if err := s.append(entries); err != nil {
		return err
	}
	select {
	case <-done:
	case <-s.failed:
	}
	if err := s.Err(); err != nil { // acknowledge nothing after a failure, even if done is closed
		return err
	}
	s.tail.add(logs)
	s.clearPlaceholders()
	return nil
}

// append queues the entries as one batch, or one by one if they exceed the queue's capacity.
func (s *Store) append(entries []wal.Entry) error {
	err := s.log.AppendBatch(entries)
	if !errors.Is(err, wal.ErrQueueFull) {
		return tooLarge(err, entries)
	}
	for i := range entries {
		entries[i].Index = 0
		if err := s.log.AppendWait(entries[i]); err != nil {
			return tooLarge(err, entries[i:i+1])
		}
	}
	return nil
}

// tooLarge adds the largest entry's size to wal.ErrTooLarge.
func tooLarge(err error, entries []wal.Entry) error {
	if !errors.Is(err, wal.ErrTooLarge) {
		return err
	}
	largest := 0
	for _, e := range entries {
		largest = max(largest, len(e.Data)+len(e.Ext))
	}
	return fmt.Errorf("%w: %d bytes", err, largest)
}

// notifyAt arranges for done to be closed when entry last is durable.
func (s *Store) notifyAt(last wal.Index, done chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last, s.done = last, done
}

// setStoringSince records when the current StoreLogs began; zero means that none is running.
func (s *Store) setStoringSince(since time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.since = since
}

// Storing returns how long the current StoreLogs has been running, or 0.
func (s *Store) Storing() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.since.IsZero() {
		return 0
	}
	return time.Since(s.since)
}

// committed runs on the writer's goroutine.
func (s *Store) committed(entries []wal.Entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last == 0 || entries[len(entries)-1].Index < s.last {
		return
	}
	s.last = 0
	close(s.done)
}

// GetLog reads an entry, whose bytes may be shared and must not be modified. For a missing entry it
// returns raft.ErrLogNotFound unwrapped, because raft compares it with ==.
//
// A read error fails the store, like a write error. For entries replaced by a snapshot, see
// Installed.
func (s *Store) GetLog(index uint64, log *raft.Log) error {
	if s.tail.get(index, log) {
		return nil
	}
	if first, last := uint64(s.log.FirstIndex()), uint64(s.log.LastIndex()); first == 0 || index < first || index > last {
		return s.getAbsent(index, log)
	}
	e, err := s.cursors.read(index)
	switch {
	case errors.Is(err, wal.ErrNotFound): // deleted concurrently
		return s.getAbsent(index, log)
	case err != nil:
		return s.failAndBlock(fmt.Errorf("read entry %d: %w", index, err))
	}
	*log = raft.Log{Index: index, Term: e.Term, Type: raft.LogType(e.Type), Data: e.Data, Extensions: e.Ext}
	return nil
}

// DeleteRange deletes the entries from min to max inclusive. The range must be a prefix, a suffix
// or the whole log. Indexes outside the log are ignored.
//
// Deleting the whole log is durable, and the next entry may have any index. It ignores Hold,
// because raft does it after installing a snapshot. raft also does it when compacting with
// TrailingLogs 0, so that setting must not be used.
//
// Deleting a suffix is durable too.
//
// Deleting a prefix drops only the whole segments that lie in the range and below Hold. They may
// reappear after a crash.
func (s *Store) DeleteRange(min, max uint64) error {
	if err := s.lockWrites(); err != nil {
		return err
	}
	defer s.unlockWrites()
	first, last := uint64(s.log.FirstIndex()), uint64(s.log.LastIndex())
	if min > max || first == 0 || max < first || min > last {
		return nil
	}
	var err error
	switch {
	case min <= first && max >= last:
		s.tail.reset()
		err = s.log.Reset(wal.Index(last) + 1)
		s.setPlaceholders(last)
	case max >= last:
		s.tail.cut(min)
		err = s.log.TruncateBack(wal.Index(min - 1))
	case min <= first:
		err = s.deletePrefix(max + 1)
	default:
		return fmt.Errorf("raftstore: delete entries %d to %d of %d to %d: the range is neither a prefix nor a suffix", min, max, first, last)
	}
	if err != nil {
		return s.failAndBlock(fmt.Errorf("delete entries %d to %d of %d to %d: %w", min, max, first, last, err))
	}
	s.cursors.closeIdle()
	return nil
}

// Scrub deletes the files with the entries so far; see [wal.Log.Scrub]. cover must move the snapshot
// and Hold past last. Like Failed, it is not a method.
func Scrub(ctx context.Context, s *Store, cover func(last uint64) error) error {
	return s.log.Scrub(ctx, func(last wal.Index) error {
		if err := cover(uint64(last)); err != nil {
			return err
		}
		select {
		case s.writeLock <- struct{}{}: // lockWrites would block on a failed store
		case <-ctx.Done():
			return ctx.Err()
		}
		defer s.unlockWrites()
		defer s.cursors.closeIdle()
		return s.deletePrefix(uint64(last) + 1)
	})
}

func (s *Store) deletePrefix(keep uint64) error {
	s.mu.Lock()
	keep = min(keep, s.hold)
	s.mu.Unlock()
	if err := s.log.TruncateFront(wal.Index(keep)); err != nil {
		return err
	}
	s.tail.drop(uint64(s.log.FirstIndex()))
	return nil
}
