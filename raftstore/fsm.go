package raftstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/raftstore/internal/snapshot"
)

// fsm adapts the engine to raft's state machine interface. raft serializes the calls.
type fsm struct {
	n       *Node
	machine engine.Machine
	batch   []engine.Committed
}

var _ raft.BatchingFSM = (*fsm)(nil)

// Apply implements raft.FSM.
func (f *fsm) Apply(l *raft.Log) any { return f.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch implements raft.BatchingFSM.
func (f *fsm) ApplyBatch(logs []*raft.Log) []any {
	if len(logs) > 0 {
		f.n.applying.Store(logs[0].Index)
		defer f.n.applying.Store(0)
	}
	f.batch = f.batch[:0]
	for _, l := range logs {
		if l.Type == raft.LogConfiguration && f.n.cfg.Members != nil {
			f.n.cfg.Members.Configured(l.Index, raft.DecodeConfiguration(l.Data))
		}
		if l.Type != raft.LogCommand {
			continue
		}
		if err := f.decodeEntry(l); err != nil {
			// Every node fails on this entry. Skipping it would lose acknowledged commands.
			f.machine.Failed(fmt.Errorf("raftstore: entry %d of the log: %w", l.Index, err))
		}
	}
	if len(f.batch) > 0 {
		f.machine.Commit(f.batch)
		clear(f.batch)
	}
	return make([]any, len(logs))
}

// decodeEntry appends an entry's commands to f.batch.
func (f *fsm) decodeEntry(l *raft.Log) error {
	first := len(f.batch)
	err := command.Each(l.Data, l.Term, func(cmd []byte) error {
		f.batch = append(f.batch, engine.Committed{Index: l.Index, Cmd: cmd})
		return nil
	})
	if err != nil {
		f.batch = f.batch[:first]
		return err
	}
	commands := f.batch[first:]
	var cookies []any
	head, _, err := command.ParseBatch(l.Data)
	if err == nil && head.Term == l.Term { // a batch proposed in another term is void
		var took time.Duration
		if cookies, took, err = f.n.batcher.claimApplied(head, len(commands)); err != nil {
			return err
		}
		if cookies != nil {
			f.n.metrics.commit.Update(took.Seconds())
		}
	} else if err == nil {
		f.n.failVoidBatch(head)
	}
	for i := range commands {
		if cookies != nil {
			commands[i].Cookie = cookies[i]
		} else if command.IsAccept(commands[i].Cmd) || command.IsMessage(commands[i].Cmd) {
			// The command stays in memory until its first attempt and must not pin the whole entry.
			commands[i].Cmd = bytes.Clone(commands[i].Cmd)
		}
	}
	return nil
}

// failVoidBatch notifies the waiters of a batch that was committed in another term.
func (n *Node) failVoidBatch(head command.Batch) {
	if head.Proposer != n.batcher.proposer {
		return
	}
	if f := n.batcher.claim(head.Number); f != nil {
		n.batcher.lost(f.cookies)
	}
}

// Snapshot implements raft.FSM.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	applied, err := f.machine.Settle()
	if err != nil {
		return nil, err
	}
	if last := f.lastWithoutCommands(applied); last > applied {
		// The last entries have no commands. An empty one moves the state past them, because the
		// log keeps the segment with the first entry that the state lacks.
		f.machine.Commit([]engine.Committed{{Index: last, Cmd: command.AppendTrim(nil, &command.Trim{})}})
		if applied, err = f.machine.Settle(); err != nil {
			return nil, err
		}
	}
	return &ownSnapshot{n: f.n, machine: f.machine, applied: applied}, nil
}

// lastWithoutCommands returns the end of the committed entries without commands that follow applied.
func (f *fsm) lastWithoutCommands(applied uint64) uint64 {
	for committed := f.n.raft.AppliedIndex(); applied < committed; applied++ {
		var l raft.Log
		if first, _ := f.n.store.FirstIndex(); applied+1 < first {
			continue // a received snapshot covers it
		}
		if f.n.store.GetLog(applied+1, &l) != nil || l.Type == raft.LogCommand && command.Each(l.Data, l.Term, func([]byte) error { return io.EOF }) != nil {
			break
		}
	}
	return applied
}

// ownSnapshot is a snapshot of the local state. Taking it only flushes the state; nothing is
// copied.
type ownSnapshot struct {
	n       *Node
	machine engine.Machine
	applied uint64
}

// Persist implements raft.FSMSnapshot.
func (s *ownSnapshot) Persist(sink raft.SnapshotSink) error {
	began := time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), flushWait)
	defer cancel()
	applied, low, err := s.machine.Flush(ctx)
	if err == nil && (applied < s.applied || low <= s.applied) {
		err = fmt.Errorf("raftstore: the state is durable up to %d and needs the log from %d, but must be complete up to %d", applied, low, s.applied)
	}
	if err != nil {
		return errors.Join(err, sink.Cancel())
	}
	s.n.store.Hold(s.machine.Needed(low))
	sink.(*snapshot.SnapshotSink).Own(applied)
	err = sink.Close()
	if err == nil {
		s.n.metrics.snapshot.Update(time.Since(began).Seconds())
	}
	return err
}

// Release implements raft.FSMSnapshot.
func (s *ownSnapshot) Release() {}

// flushWait bounds a flush, which would never finish on a full disk.
const flushWait = time.Minute

// Restore implements raft.FSM. It deletes the log first, because the log's entries may conflict
// with the received state.
func (f *fsm) Restore(source io.ReadCloser) error {
	dir, index, term, ok := snapshot.ReceivedDir(source)
	if !ok {
		return errors.New("raftstore: only a received snapshot can be restored")
	}
	if err := f.n.store.Replace(index, term); err != nil {
		return err
	}
	if err := f.machine.Restore(dir); err != nil {
		return err
	}
	f.n.store.Hold(index + 1)
	f.n.configuredBySnapshot()
	return nil
}
