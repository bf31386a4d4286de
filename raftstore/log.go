package raftstore

import (
	"errors"
	"time"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/raftstore/internal/logstore"
	"github.com/harepost/harepost/wal"
)

// replicatedLog adapts a Node to engine.Log.
type replicatedLog struct{ *Node }

var _ engine.Log = replicatedLog{}

// Replay implements engine.Log.
func (l replicatedLog) Replay(from uint64, fn func(engine.Committed) error) error {
	first, err := l.store.FirstIndex()
	if err != nil || first == 0 {
		return err
	}
	last, err := l.store.LastIndex()
	until := l.opts.Applied
	if l.cfg.Single {
		until = last
	}
	if err != nil || last < from || from > until {
		return err
	}
	return l.ReadCommitted(max(from, first), until, func(index uint64, cmd []byte) error {
		return fn(engine.Committed{Index: index, Cmd: cmd})
	})
}

// CommittedIndex returns the last index that is known to be committed. Until a restarted node hears
// from a leader, that is its applied index. The engine ships the log with this and the next two methods.
func (l replicatedLog) CommittedIndex() uint64 { return max(l.raft.CommitIndex(), l.opts.Applied) }

// BytesFrom returns the size of the entries from an index on.
func (l replicatedLog) BytesFrom(index uint64) int64 { return l.store.BytesFrom(index) }

// ReadCommitted calls fn with the commands of the entries in [from, last], which must be committed.
func (l replicatedLog) ReadCommitted(from, last uint64, fn func(index uint64, cmd []byte) error) error {
	err := l.store.Replay(from, func(w wal.Entry) error {
		if uint64(w.Index) > last {
			return errReplayed
		}
		return engine.EachCommand(w, func(cmd []byte) error { return fn(uint64(w.Index), cmd) })
	})
	if errors.Is(err, errReplayed) {
		return nil
	}
	return err
}

// errReplayed stops a replay at the last entry known to be committed.
var errReplayed = errors.New("raftstore: reached the last committed entry")

// FirstIndex implements engine.Log. It never reports a gap, because OpenLog has checked for one.
func (l replicatedLog) FirstIndex() uint64 {
	first, _ := l.store.FirstIndex()
	return min(first, l.opts.Low)
}

// Start implements engine.Log.
func (l replicatedLog) Start() error { return l.Node.start() }

// Append implements engine.Log.
func (l replicatedLog) Append(term uint64, cmd []byte, cookie any) error {
	return l.AppendBatch(term, []engine.Proposal{{Cmd: cmd, Cookie: cookie}})
}

// AppendBatch implements engine.Log.
func (l replicatedLog) AppendBatch(term uint64, batch []engine.Proposal) error {
	for i := range batch {
		if len(batch[i].Cmd) > l.MaxCommandBytes() {
			return engine.ErrTooLarge
		}
	}
	return l.batcher.append(term, batch)
}

// AppendLater implements engine.Log.
func (l replicatedLog) AppendLater(term uint64, cmd []byte, cookie any) error {
	if len(cmd) > l.MaxCommandBytes() {
		return engine.ErrTooLarge
	}
	return l.batcher.appendLater(term, engine.Proposal{Cmd: cmd, Cookie: cookie})
}

// MayDispatch implements engine.Log.
func (l replicatedLog) MayDispatch() bool { return l.Certain() }

// Release implements engine.Log. Once the log is large it requests a snapshot, which lets raft drop
// the entries that the state no longer needs.
func (l replicatedLog) Release(low uint64) error {
	l.store.Hold(low)
	if l.store.SizeBytes() >= max(l.opts.LogBytes, l.snapshotAt.Load()) {
		l.snapshotSoon()
	}
	return nil
}

// CopyTo implements engine.Log.
func (l replicatedLog) CopyTo(dir string, from uint64) (uint64, error) {
	return l.store.CopyTo(dir, from, l.CommittedIndex())
}

// OldestProtocol implements engine.Log.
func (l replicatedLog) OldestProtocol() (protocol int, node string) {
	if l.cfg.Members == nil {
		return engine.Protocol, ""
	}
	return l.cfg.Members.OldestProtocol()
}

// MaxCommandBytes implements engine.Log.
func (l replicatedLog) MaxCommandBytes() int { return l.maxCommandBytes }

// Bytes implements engine.Log.
func (l replicatedLog) Bytes() int64 { return l.store.SizeBytes() }

// NoSpace implements engine.Log.
func (l replicatedLog) NoSpace() error { return l.store.NoSpace() }

// closeWait is how long Close waits for queued commands.
const closeWait = 5 * time.Second

// Close implements engine.Log.
func (l replicatedLog) Close() error {
	n := l.Node
	if n.raft == nil {
		return n.store.Close()
	}
	n.batcher.close(closeWait)
	close(n.stop)
	if err := n.snapshots.Close(); err != nil {
		n.cfg.Logger.Warn("raftstore: close the snapshots", "error", err)
	}
	stopped := make(chan error, 1)
	go func() { stopped <- n.raft.Shutdown().Error() }()
	var err error
	select {
	case err = <-stopped:
	case <-logstore.Failed(n.store): // raft is blocked in the failed store until that is closed
		_ = n.store.Close()
		err = <-stopped
	}
	return errors.Join(err, n.awaitGoroutines(), n.store.Close())
}
