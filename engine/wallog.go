package engine

import (
	"context"
	"errors"
	"fmt"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/wal"
)

// walLog adapts a wal.Log to Log. A single node has one term, from Start to Close.
type walLog struct {
	*wal.Log
	machine Machine
}

// walTerm is the only term of a single node.
const walTerm = 1

// entryCommand is the type of the entries that hold commands. Other types belong to the replicated
// log and are skipped.
const entryCommand wal.EntryType = 0

func walEntry(cmd []byte, cookie any) wal.Entry {
	return wal.Entry{Term: walTerm, Type: entryCommand, Data: cmd, Cookie: cookie}
}

func (l walLog) Append(_ uint64, cmd []byte, cookie any) error {
	return walError(l.Log.Append(walEntry(cmd, cookie)))
}

func (l walLog) AppendBatch(_ uint64, batch []Proposal) error {
	entries := make([]wal.Entry, len(batch))
	for i, p := range batch {
		entries[i] = walEntry(p.Cmd, p.Cookie)
	}
	return walError(l.Log.AppendBatch(entries))
}

func (l walLog) AppendLater(_ uint64, cmd []byte, cookie any) error {
	return walError(l.Log.AppendLater(walEntry(cmd, cookie)))
}

func walError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, wal.ErrQueueFull):
		return ErrOverloaded
	case errors.Is(err, wal.ErrClosed):
		return ErrClosed
	case errors.Is(err, wal.ErrTooLarge):
		return ErrTooLarge
	}
	return fmt.Errorf("%w: %w", ErrUnknown, err)
}

// Replay reads entries that a replicated log has written, too.
func (l walLog) Replay(from uint64, fn func(Committed) error) error {
	return l.Log.Replay(wal.Index(from), func(w wal.Entry) error {
		return EachCommand(w, func(cmd []byte) error { return fn(Committed{Index: uint64(w.Index), Cmd: cmd}) })
	})
}

// CommittedIndex implements shipping.Log, as the next two methods do.
func (l walLog) CommittedIndex() uint64 { return uint64(l.NextIndex()) - 1 }

func (l walLog) BytesFrom(index uint64) int64 { return l.Log.BytesFrom(wal.Index(index)) }

func (l walLog) ReadCommitted(from, last uint64, fn func(index uint64, cmd []byte) error) error {
	err := l.Replay(from, func(c Committed) error {
		if c.Index > last {
			return errReadEnough
		}
		return fn(c.Index, c.Cmd)
	})
	if errors.Is(err, errReadEnough) {
		return nil
	}
	return err
}

var errReadEnough = errors.New("engine: reached the last wanted entry")

func (l walLog) FirstIndex() uint64 { return uint64(l.Log.FirstIndex()) }

func (l walLog) Start() error {
	l.Log.Start()
	return l.machine.Lead(walTerm)
}

// MayDispatch is true: there is no other node.
func (l walLog) MayDispatch() bool { return true }

func (l walLog) OldestProtocol() (protocol int, node string) { return Protocol, "" }

func (l walLog) Release(low uint64) error { return l.TruncateFront(wal.Index(low)) }

// Scrub implements Log. The flush makes the engine call Release.
func (l walLog) Scrub(ctx context.Context) error {
	return l.Log.Scrub(ctx, func(wal.Index) error {
		if _, err := l.machine.Settle(); err != nil {
			return err
		}
		_, _, err := l.machine.Flush(ctx)
		return err
	})
}

func (l walLog) CopyTo(dir string, from uint64) (uint64, error) {
	last, err := l.Log.CopyTo(dir, wal.Index(from))
	return uint64(last), err
}

func (l walLog) MaxCommandBytes() int { return l.MaxEntryBytes() }

func (l walLog) Bytes() int64 { return l.SizeBytes() }

// openWAL opens the log of a single node.
func openWAL(o LogOptions) (Log, error) {
	var batch []Committed
	l, err := wal.Open(o.Dir, wal.Options{
		FS:           o.FS,
		SegmentBytes: o.SegmentBytes,
		ReserveBytes: o.ReserveBytes,
		QueueBytes:   o.QueueBytes,
		AppliedIndex: wal.Index(o.Applied),
		Committed: func(entries []wal.Entry) {
			batch = batch[:0]
			for i := range entries {
				e := &entries[i]
				batch = append(batch, Committed{uint64(e.Index), e.Data, e.Cookie})
			}
			o.Machine.Commit(batch)
			clear(batch)
		},
		Failed:  o.Machine.Failed,
		Observe: o.Observe,
		Logger:  o.Logger,
	})
	if err != nil {
		return nil, err
	}
	return walLog{l, o.Machine}, nil
}

// EachCommand calls fn for each command of an entry. cmd aliases the entry's data.
func EachCommand(w wal.Entry, fn func(cmd []byte) error) error {
	if w.Type != entryCommand {
		return nil
	}
	return command.Each(w.Data, w.Term, fn)
}
