// Package wal is a write-ahead log. It makes entries durable in group commits and replays them
// after a restart.
//
//	log, err := wal.Open(dir, wal.Options{AppliedIndex: applied, Committed: ..., Failed: ...})
//	err = log.Replay(applied+1, apply) // bring the state up to the log
//	log.Start()
//	err = log.Append(wal.Entry{...})   // does not block; Committed reports when it is durable
//	err = log.TruncateFront(flushed+1) // once the state no longer needs them
//	err = log.Scrub(ctx, release)      // truncates too, and removes the entries' bytes from every file
//	e, err := log.Cursor().Read(i)     // any entry; fastest in sequence
//	err = log.Close()
//
// # Guarantees
//
// An entry that was passed to Committed survives any crash, kill or power cut, with the same index
// and bytes. Entries are committed in append order, without gaps. Of the uncommitted entries, a
// crash keeps some prefix.
//
// Open never skips corrupt data. It either recovers the whole log or fails with the file and offset.
// It drops only a torn tail: the remains of the last, unacknowledged write. Open can tell corruption
// from a torn tail because only one write is outstanding at a time, and each frame records how far
// the segment was synced. A bad frame is corrupt if a later frame records it as synced, if it is not
// in the newest segment, or if the state has applied its entries (AppliedIndex). Only corruption of
// the very last frame looks like a torn tail. So an idle log writes a mark frame, which has no
// entries, after its last commit, to record that the commit was synced. A segment's header records
// the size of its file, so a file that has lost its end does not look like a torn tail either.
//
// The first failed write, sync, allocation or directory operation fails the log permanently
// (ErrFailed). There is no retry, because the kernel may report success the second time although it
// has dropped the data. Queued entries may or may not be on disk. The next Open copies all entries
// after the last sync that is known to have succeeded into a new, synced segment before it trusts
// them. Open makes this copy even if there is no failure marker (the file DIR.FAILED beside the log's
// directory), because a failing disk may lose the marker, and the copied tail is at most one commit
// long.
//
// The log makes one assumption about the disk: if power fails while a sector is rewritten, the
// bytes that the write leaves unchanged are preserved.
//
// # Errors
//
// Open refuses a directory that is in use (ErrLocked), has a different identity (ErrIdentity) or a
// newer format (ErrVersion), or ends before the applied index (ErrBehind). Append refuses entries
// while the queue is full (ErrQueueFull).
//
// # Goroutines
//
// Start starts two goroutines, and Close stops them. The writer owns the active segment and calls
// Committed, Observe and Failed. The preparer keeps one zero-filled segment file ready and recycles
// the files that TruncateFront drops. If the disk is too full for the next segment, NoSpace reports
// that while the active segment still has space.
//
// # Files
//
//	LOCK                             held while the log is open
//	meta                             identity, first and last segment, the bytes of SetStable
//	00000000000000000001-00000001.wal   segment 1, begins with entry 1
//	00000000000000004212-00000002.wal   segment 2, begins with entry 4212
//	00000003.spare                   prepared or recycled; not part of the log
//
// A segment is written only by the Log that created it. The first append after a restart starts a
// new segment, so nothing is ever written over the remains of a torn write. A segment's header
// records the end offset and last checksum of the previous segment, and bytes beyond that offset
// are ignored. So every segment but the newest has an exact length. This also makes truncation and
// recovery's copy of the tail atomic: they take effect when meta lists the new segment, after its
// header, its name and the directory are synced.
//
// Segments are numbered consecutively, and meta holds the first and last number, so any missing
// segment is detected. Files below the first number are left over from a truncation. One file above
// the last may exist if the process stopped while creating it.
//
// # Encoding
//
// All numbers are little-endian, and all checksums are CRC32C. FORMAT.md has the layout of each
// structure, with an example.
//
// # Prior art
//
// Synced offsets and per-file checksums come from the record logs of LevelDB and Pebble; chained
// checksums and prepared segments come from etcd. This log differs in three ways. The checksum seed
// includes a secret salt (see frameSeed). Both meta slots hold the same state instead of
// alternating (see metaFile). And each Open starts a new segment instead of appending to the last.
//
// # Not for other programs
//
// This package is internal to the server, and its names may change in any release.
// Other programs should use only the packages that docs/embedding.md lists.
package wal
