package agedstore

import (
	"errors"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/wal"
)

// release02 is an engine.Replica that reports a node of release 0.2 in its cluster, so that the
// engine writes only what that release reads. Its files are a single node's log.
type release02 struct{}

func (release02) Prepare(vfs.FS, string) (string, error) { return "", nil }
func (release02) LeadsAlone() bool                       { return true }

func (release02) OpenLog(o engine.LogOptions) (engine.Log, error) {
	l, err := wal.Open(o.Dir, wal.Options{
		FS: o.FS, SegmentBytes: o.SegmentBytes, QueueBytes: o.QueueBytes, Failed: o.Machine.Failed, Logger: o.Logger,
		Committed: func(entries []wal.Entry) {
			batch := make([]engine.Committed, len(entries))
			for i, e := range entries {
				batch[i] = engine.Committed{Index: uint64(e.Index), Cmd: e.Data, Cookie: e.Cookie}
			}
			o.Machine.Commit(batch)
		},
	})
	return log02{l, o.Machine}, err
}

// log02 is the log of release02. It is only used on a new directory.
type log02 struct {
	*wal.Log
	machine engine.Machine
}

// OldestProtocol implements engine.ProtocolLog.
func (log02) OldestProtocol() (int, string) { return 3, "0.2" }

func (l log02) Start() error {
	l.Log.Start()
	return l.machine.Lead(1)
}

func (l log02) Append(term uint64, cmd []byte, cookie any) error {
	return l.Log.Append(wal.Entry{Term: term, Data: cmd, Cookie: cookie})
}

func (l log02) AppendBatch(term uint64, batch []engine.Proposal) error {
	entries := make([]wal.Entry, len(batch))
	for i, p := range batch {
		entries[i] = wal.Entry{Term: term, Data: p.Cmd, Cookie: p.Cookie}
	}
	return l.Log.AppendBatch(entries)
}

func (l log02) AppendLater(term uint64, cmd []byte, cookie any) error {
	return l.Log.AppendLater(wal.Entry{Term: term, Data: cmd, Cookie: cookie})
}

func (l log02) Release(low uint64) error { return l.TruncateFront(wal.Index(low)) }
func (l log02) MostBytes() int           { return l.MaxEntryBytes() }
func (l log02) Bytes() int64             { return l.SizeBytes() }
func (log02) MayDispatch() bool          { return true }
func (log02) FirstIndex() uint64         { return 0 }

func (log02) Replay(uint64, func(engine.Committed) error) error { return nil }
func (log02) CopyTo(string, uint64) (uint64, error)             { return 0, errors.ErrUnsupported }
