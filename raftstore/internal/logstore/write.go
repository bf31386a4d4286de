package logstore

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/wal"
)

// A write is a batch of entries that the log has taken but not synced yet. It holds writeLock until
// the sync, so there is at most one, and every other change of the log waits for it. A write that
// fails never ends.
type write struct {
	first, last uint64
	since       time.Time
	synced      chan struct{}
}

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
	if err := BeginWrite(s, logs); err != nil {
		return err
	}
	// Acknowledge nothing after a failure, even if these entries are synced.
	if AwaitSync(s, logs[len(logs)-1].Index, nil) != nil || s.Err() != nil {
		return s.awaitClose()
	}
	return nil
}

// BeginWrite is StoreLogs for at least one entry, but does not wait for the sync. GetLog then finds the
// entries, but they are durable only when AwaitSync returns nil. Like Failed, it is not a method.
func BeginWrite(s *Store, logs []*raft.Log) error {
	s.setStoringSince(time.Now())
	defer s.setStoringSince(time.Time{})
	if err := s.lockWrites(); err != nil {
		return err
	}
	entries, err := s.nextEntries(logs)
	if err != nil {
		defer s.unlockWrites()
		return s.failAndBlock(err)
	}
	s.mu.Lock()
	s.unsynced = &write{first: logs[0].Index, last: logs[len(logs)-1].Index, since: time.Now(), synced: make(chan struct{})}
	s.mu.Unlock()
	s.tail.add(logs)
	s.clearPlaceholders()
	if err := s.append(entries); err != nil {
		return s.failAndBlock(err)
	}
	return nil
}

// AwaitSync waits until the entries up to index that BeginWrite has taken are durable. It returns the
// store's failure, or ErrClosed if the store or cancel is closed first. Like Failed, it is not a method.
func AwaitSync(s *Store, index uint64, cancel <-chan struct{}) error {
	s.mu.Lock()
	w := s.unsynced
	s.mu.Unlock()
	if w == nil || index < w.first {
		return nil
	}
	select {
	case <-w.synced:
		return nil
	case <-s.failed:
		return s.Err()
	case <-s.closed:
	case <-cancel:
	}
	return ErrClosed
}

// committed ends the write whose last entry has become durable. It runs on the writer's goroutine.
func (s *Store) committed(entries []wal.Entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if w := s.unsynced; w != nil && uint64(entries[len(entries)-1].Index) >= w.last {
		s.unsynced = nil
		close(w.synced)
		s.unlockWrites()
	}
}

// nextEntries converts logs, which must continue the log.
func (s *Store) nextEntries(logs []*raft.Log) ([]wal.Entry, error) {
	first := logs[0].Index
	if err := s.ensureNextIndex(first); err != nil {
		return nil, err
	}
	entries := make([]wal.Entry, len(logs))
	for i, l := range logs {
		if l.Index != first+uint64(i) {
			return nil, fmt.Errorf("got entry %d, expected %d", l.Index, first+uint64(i))
		}
		entries[i] = wal.Entry{Term: l.Term, Type: wal.EntryType(l.Type), Ext: l.Extensions, Data: l.Data}
	}
	return entries, nil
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

// setStoringSince records when the current BeginWrite began; zero means that none is running.
func (s *Store) setStoringSince(since time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.since = since
}

// Storing returns how long the oldest entries that are not durable yet have been waiting, or 0.
func (s *Store) Storing() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.unsynced != nil:
		return time.Since(s.unsynced.since)
	case s.since.IsZero():
		return 0
	}
	return time.Since(s.since)
}
