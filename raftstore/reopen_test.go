package raftstore

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/raftstore/internal/rafttest"
	"github.com/harepost/harepost/raftstore/internal/snapshot"
)

// These tests open a node's log and snapshots without raft or an engine.

// diskWithLog returns a disk whose log has one command in each entry from first to last, in term 1.
// The log is empty if first is 0.
func diskWithLog(t *testing.T, first, last uint64) *vfs.MemFS {
	t.Helper()
	fs := vfs.NewCrashableMem()
	s := openStoreOf(t, fs)
	for i := first; first > 0 && i <= last; i++ {
		must(t, s.StoreLog(&raft.Log{Index: i, Term: 1, Data: cmd(command.KindAccept, "x")}))
	}
	must(t, s.Close())
	return fs
}

// prepareNode returns a node on fs, and the directory of a received state that awaits its restore.
func prepareNode(t *testing.T, fs vfs.FS) (n *Node, restore string) {
	t.Helper()
	n = NewNode(Config{ID: "n1", Logger: silent})
	restore, err := n.Prepare(fs, "data")
	must(t, err)
	t.Cleanup(func() { must(t, n.snapshots.Close()) })
	return n, restore
}

// openLogAt opens the log of a prepared node whose state ends at applied.
func openLogAt(t *testing.T, n *Node, fs vfs.FS, applied uint64) (engine.Log, error) {
	log, err := n.OpenLog(engine.LogOptions{
		FS: fs, Dir: "data/wal", SegmentBytes: 256 << 10, Applied: applied, Low: applied + 1,
		Machine: struct{ engine.Machine }{}, Logger: silent,
	})
	if err == nil {
		t.Cleanup(func() { must(t, log.Close()) })
	}
	return log, err
}

// A node that has lost acknowledged entries must not vote, so it does not start.
func TestOpenLogRefusesDirectoryThatLostEntries(t *testing.T) {
	for name, c := range map[string]struct {
		first, last     uint64 // the log
		snapshot        uint64 // the snapshot's index; 0: there is none
		snapshotApplied uint64
		applied         uint64 // the state
		refusal         string
	}{
		"the log follows the state":                  {6, 10, 0, 0, 5, ""},
		"a gap precedes the log":                     {7, 10, 0, 0, 5, "entries are missing"},
		"the gap has no commands":                    {8, 10, 7, 5, 5, ""},
		"the gap reaches beyond the snapshot":        {9, 10, 7, 5, 5, "entries are missing"},
		"the log ends with the state":                {1, 10, 0, 0, 10, ""},
		"the log ends before the state":              {1, 10, 0, 0, 11, "has lost acknowledged entries"},
		"the log is gone":                            {0, 0, 0, 0, 1, "has lost acknowledged entries"},
		"the state was ahead of its snapshot":        {0, 0, 10, 12, 12, ""},
		"the log restores an old state":              {6, 10, 10, 10, 5, ""},
		"the log and the state precede the snapshot": {6, 9, 10, 10, 5, "older than the snapshot"},
		"an old state has no log":                    {0, 0, 10, 10, 5, "older than the snapshot"},
	} {
		t.Run(name, func(t *testing.T) {
			fs := diskWithLog(t, c.first, c.last)
			n, _ := prepareNode(t, fs)
			if c.snapshot > 0 {
				must(t, n.snapshots.Publish(c.snapshot, 1, rafttest.ThreeServers(), 1, c.snapshotApplied))
			}
			_, err := openLogAt(t, n, fs, c.applied)
			if (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
				t.Errorf("OpenLog returned %v, want the refusal %q", err, c.refusal)
			}
		})
	}
}

// The entries after the state may be uncommitted, and a leader may replace them.
func TestReplayEndsAtStateWhenLogIsLonger(t *testing.T) {
	fs := diskWithLog(t, 1, 10)
	n, _ := prepareNode(t, fs)
	log, err := openLogAt(t, n, fs, 5)
	must(t, err)
	var replayed []uint64
	must(t, log.Replay(3, func(c engine.Committed) error {
		replayed = append(replayed, c.Index)
		return nil
	}))
	if want := []uint64{3, 4, 5}; !slices.Equal(replayed, want) {
		t.Errorf("the entries %v were replayed, want %v", replayed, want)
	}
}

// receiveSnapshot gives a node the snapshot of another node at index 5 and term 2, and returns its id.
func receiveSnapshot(t *testing.T, n *Node) string {
	t.Helper()
	fs := vfs.NewMem()
	st := rafttest.NewState(t, fs, "data/state")
	st.Grow(5)
	sender, err := snapshot.OpenSnapshots(snapshot.SnapshotOptions{FS: fs, Dir: "data/cluster/snapshots", Logger: silent})
	must(t, err)
	sender.SetCheckpoint(st.FlushAndCheckpoint)
	must(t, sender.Publish(5, 2, rafttest.ThreeServers(), 1, 5))
	newest, _, _ := sender.Newest()
	m, stream, err := sender.Open(newest.ID)
	must(t, err)
	sink, err := n.snapshots.Create(m.Version, m.Index, m.Term, m.Configuration, m.ConfigurationIndex, nil)
	must(t, err)
	_, err = io.Copy(sink, stream)
	must(t, errors.Join(err, sink.Close(), stream.Close(), sender.Close()))
	return sink.ID()
}

// checkLogIsEmpty fails the test if the log on fs has entries.
func checkLogIsEmpty(t *testing.T, fs vfs.FS) {
	t.Helper()
	s := openStoreOf(t, fs)
	last, err := s.LastIndex()
	must(t, errors.Join(err, s.Close()))
	if last != 0 {
		t.Errorf("the state is replaced while the log has conflicting entries up to %d", last)
	}
}

// A restoringMachine calls a function instead of restoring a state.
type restoringMachine struct {
	engine.Machine
	restore func()
}

func (m restoringMachine) Restore(string) error {
	m.restore()
	return nil
}

// After a crash, the entries of a deposed leader would be replayed into the received state.
func TestRestoreDeletesLogBeforeReplacingState(t *testing.T) {
	fs := diskWithLog(t, 1, 10)
	n, _ := prepareNode(t, fs)
	_, err := openLogAt(t, n, fs, 0)
	must(t, err)
	n.store.Start()
	_, source, err := n.snapshots.Open(receiveSnapshot(t, n))
	must(t, err)
	restored := false
	f := &fsm{n: n, machine: restoringMachine{restore: func() {
		restored = true
		checkLogIsEmpty(t, fs.CrashClone(vfs.CrashCloneCfg{}))
	}}}
	must(t, errors.Join(f.Restore(source), source.Close()))
	if !restored {
		t.Error("the state was not replaced")
	}
}

// A restart keeps the same order if the node has crashed between receiving and restoring a snapshot.
func TestPrepareDeletesLogWhenRestoreWasInterrupted(t *testing.T) {
	fs := diskWithLog(t, 1, 10)
	n, _ := prepareNode(t, fs)
	receiveSnapshot(t, n)
	restarted := vfs.NewMem() // Prepare writes a segment of the default size, which is slow on a crashable disk
	_, err := vfs.Clone(fs, restarted, "data", "data")
	must(t, err)
	if _, restore := prepareNode(t, restarted); restore == "" {
		t.Fatal("the received state is not restored")
	}
	checkLogIsEmpty(t, restarted)
}
