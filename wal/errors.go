package wal

import (
	"errors"
	"fmt"
)

var (
	// ErrQueueFull is returned by Append if the entry would exceed Options.QueueBytes. Nothing was
	// queued, and the caller may retry.
	ErrQueueFull = errors.New("wal: queue full")

	// ErrClosed is returned after Close was called. Nothing was queued.
	ErrClosed = errors.New("wal: closed")

	// ErrFailed is wrapped by every error after the first failed write, sync or directory
	// operation. It is permanent. Only the next Open can tell which queued entries reached the
	// disk.
	ErrFailed = errors.New("wal: log has failed")

	// ErrTooLarge is returned by Append for an entry above Options.MaxEntryBytes. Nothing was
	// queued.
	ErrTooLarge = errors.New("wal: entry too large")

	// ErrTruncating is returned by Append during TruncateBack or Reset, when the next index is not
	// known. Nothing was queued.
	ErrTruncating = errors.New("wal: truncation in progress")

	// ErrIndex is returned by Append if Entry.Index is set but is not the next index. Nothing was
	// queued.
	ErrIndex = errors.New("wal: entry index is not the next index")

	// ErrNotFound is returned by Read and Replay for an index that the log does not hold.
	ErrNotFound = errors.New("wal: no such entry")

	// ErrLocked means that another Log, in this or another process, has the directory open.
	ErrLocked = errors.New("wal: directory is in use")

	// ErrIdentity means that the directory belongs to another node or cluster.
	ErrIdentity = errors.New("wal: directory belongs to another identity")

	// ErrVersion means that the directory was written by a newer format.
	ErrVersion = errors.New("wal: format is newer than this program")

	// ErrBehind means that the log ends before Options.AppliedIndex, so acknowledged entries are
	// missing.
	ErrBehind = errors.New("wal: log ends before the applied index")
)

// A CorruptionError locates damage in the log. The call that returns it has not modified the log.
type CorruptionError struct {
	Segment uint32 // segment number, 0 when the damage is not in a segment
	File    string // file name inside the log's directory
	Offset  int64  // byte offset in the file, or -1 for the whole file
	First   Index  // first affected index, 0 when unknown
	Last    Index  // last affected index, 0 when unknown
	Reason  string // description of the damage
	Err     error  // a sentinel such as ErrBehind, or nil
}

func (e *CorruptionError) Error() string {
	s := "wal: corruption in " + e.File
	if e.Offset >= 0 {
		s += fmt.Sprintf(" at offset %d", e.Offset)
	}
	s += ": " + e.Reason
	switch {
	case e.First == 0:
	case e.Last == 0:
		s += fmt.Sprintf(" (entries from %d)", e.First)
	default:
		s += fmt.Sprintf(" (entries %d to %d)", e.First, e.Last)
	}
	return s
}

// Unwrap returns e.Err.
func (e *CorruptionError) Unwrap() error { return e.Err }
