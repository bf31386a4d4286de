package logstore

import (
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/wal"
)

// A position identifies the last entry of a snapshot.
type position struct{ index, term uint64 }

// raft v1.8.0 mishandles a log that was deleted in favor of a snapshot, in two cases. In both, the
// follower rejects new entries because it cannot find the preceding entry, and the leader backs up
// until it sends the snapshot again.
//
// In the first case, the response to the first entries after the snapshot is lost and the leader
// repeats them. The preceding entry is the snapshot's last, which is not in the log.
//
// In the second, the follower's old log was longer than the snapshot, as a deposed leader's may be.
// raft deletes the log but keeps its cached last index L. The snapshot is then sent in a loop until
// the node restarts or the cluster passes L.
//
// The store works around both with placeholder entries. It reports the snapshot's entry S with its
// term. Until the next write it also reports S+1 to L with term 0, which conflicts with every
// leader, so raft deletes them and stores the new entries. Like raft's cached index, the
// placeholders exist only in memory.
//
//	raft's view          1 ............ S ............. L
//	the log                       (empty)
//	the leader sends                    S+1, S+2 ...
//	raft looks up                       GetLog(S), GetLog(S+1)
//
// Placeholders are never replicated. Sending S would require S-1, and a node with such a log cannot
// win an election before it has stored an entry.
//
// A follower must catch up with one snapshot. raftstore's TestRaftStillRejectsEntriesAfterASnapshot
// fails when the placeholders are obsolete.

// Installed records that a received snapshot ends at index and term. Call it before raft restores
// the snapshot. GetLog then returns an empty entry of that term if index is missing. After the
// whole log is deleted, and until the next StoreLogs, it also returns entries of term 0 from there
// to the log's former end.
func (s *Store) Installed(index, term uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.installed, s.deletePending = position{index, term}, true
}

// Replace durably deletes all entries before a snapshot that ends at index and term is restored.
// The next entry is index+1. Replace calls Installed.
func (s *Store) Replace(index, term uint64) error {
	s.Installed(index, term)
	if err := s.lockWrites(); err != nil {
		return err
	}
	defer s.unlockWrites()
	last := uint64(s.log.LastIndex())
	s.tail.reset()
	if err := s.log.Reset(wal.Index(index) + 1); err != nil {
		return s.failAndBlock(fmt.Errorf("delete the log before entry %d: %w", index+1, err))
	}
	s.setPlaceholders(last)
	s.cursors.closeIdle()
	return nil
}

// setPlaceholders records the last index of a log that was deleted completely.
func (s *Store) setPlaceholders(last uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.placeholderEnd = 0
	if s.deletePending {
		s.placeholderEnd, s.deletePending = last, false
	}
}

// clearPlaceholders undoes setPlaceholders.
func (s *Store) clearPlaceholders() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.placeholderEnd = 0
}

// getAbsent returns a placeholder or raft.ErrLogNotFound for an entry that is not in the log.
func (s *Store) getAbsent(index uint64, log *raft.Log) error {
	s.mu.Lock()
	installed, placeholderEnd := s.installed, s.placeholderEnd
	s.mu.Unlock()
	switch {
	case index == installed.index && index > 1: // raft would replicate entry 1, which needs no predecessor
		*log = raft.Log{Index: index, Term: installed.term, Type: raft.LogNoop}
	case index > installed.index && index <= placeholderEnd:
		*log = raft.Log{Index: index, Type: raft.LogNoop}
	default:
		return raft.ErrLogNotFound
	}
	return nil
}

// Align reconciles the log with the newest snapshot, which ends at index and term. Call it after
// Start and before passing the store to raft.
//
// A crash between installing a snapshot and deleting the log can leave a log that ends before the
// snapshot, or that conflicts with it and so has an uncommitted tail. Align durably deletes such a
// log. Afterwards GetLog reports the snapshot's entry, as after Installed.
func (s *Store) Align(index, term uint64) error {
	s.mu.Lock()
	s.installed = position{index, term}
	s.mu.Unlock()
	first, last := uint64(s.log.FirstIndex()), uint64(s.log.LastIndex())
	if first == 0 || index < first {
		return nil
	}
	if index <= last {
		var l raft.Log
		if err := s.GetLog(index, &l); err != nil {
			return fmt.Errorf("raftstore: read the snapshot's entry %d: %w", index, err)
		}
		if l.Term == term {
			return nil
		}
	}
	if err := s.lockWrites(); err != nil {
		return err
	}
	defer s.unlockWrites()
	s.o.Logger.Info("raftstore: deleting the log, which ends before the snapshot or conflicts with it",
		"first", first, "last", last, "snapshot_index", index, "snapshot_term", term)
	s.tail.reset()
	if err := s.log.Reset(wal.Index(index) + 1); err != nil {
		return s.failAndBlock(fmt.Errorf("delete the log before entry %d: %w", index+1, err))
	}
	s.cursors.closeIdle()
	return nil
}
