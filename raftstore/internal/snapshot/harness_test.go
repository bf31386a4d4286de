package snapshot

import (
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/raftstore/internal/rafttest"
)

const snapshotsDir = "data/cluster/snapshots"

var discard = slog.New(slog.DiscardHandler)

// requireState fails unless the state in dir is consistent and has all accounts up to index.
func requireState(t testing.TB, fs vfs.FS, dir string, index uint64) {
	t.Helper()
	s, err := state.Open(dir, state.Options{FS: fs, ReadOnly: true, CacheBytes: 1 << 20, MemTableBytes: 64 << 10, Logger: discard})
	rafttest.NoError(t, err)
	defer s.Close()
	r, err := s.Verify()
	if err != nil || len(r.Findings) > 0 {
		t.Fatalf("the state is inconsistent: %v, %v", r.Findings, err)
	}
	if n := len(s.Directory().Accounts()); s.Applied() != index || uint64(n) != index {
		t.Fatalf("the state is at %d with %d accounts, want %d", s.Applied(), n, index)
	}
}

func snapshotOptions(t testing.TB, fs vfs.FS) SnapshotOptions {
	return SnapshotOptions{
		FS: fs, Dir: snapshotsDir, Logger: discard,
		Failed: func(err error) { t.Errorf("the store failed: %v", err) },
	}
}

func openSnapshots(t testing.TB, fs vfs.FS) *SnapshotStore {
	t.Helper()
	return openSnapshotsWith(t, snapshotOptions(t, fs))
}

func openSnapshotsWith(t testing.TB, o SnapshotOptions) *SnapshotStore {
	t.Helper()
	s, err := OpenSnapshots(o)
	rafttest.NoError(t, err)
	t.Cleanup(func() { s.Close() })
	return s
}

var oneVoter = raft.Configuration{Servers: []raft.Server{
	{ID: "n1", Address: "127.0.0.1:7001", Suffrage: raft.Voter}, {ID: "n2", Address: "127.0.0.1:7002", Suffrage: raft.Nonvoter},
}}

// publishOwn publishes a snapshot of a state as it is now.
func publishOwn(t testing.TB, s *SnapshotStore, st *rafttest.State) {
	t.Helper()
	rafttest.NoError(t, st.Flush())
	rafttest.NoError(t, s.Publish(st.Applied(), 3, oneVoter, 1, st.Applied()))
}

// openNewest opens the newest snapshot.
func openNewest(t testing.TB, s *SnapshotStore) (*raft.SnapshotMeta, io.ReadCloser) {
	t.Helper()
	list, err := s.List()
	if err != nil || len(list) != 1 {
		t.Fatalf("%d snapshots, %v", len(list), err)
	}
	m, r, err := s.Open(list[0].ID)
	rafttest.NoError(t, err)
	return m, r
}

// readNewest returns the complete stream of the newest snapshot.
func readNewest(t testing.TB, s *SnapshotStore) (*raft.SnapshotMeta, []byte) {
	t.Helper()
	m, r := openNewest(t, s)
	b, err := io.ReadAll(r)
	rafttest.NoError(t, err)
	rafttest.NoError(t, r.Close())
	if int64(len(b)) != m.Size {
		t.Fatalf("%d bytes were sent, %d were announced", len(b), m.Size)
	}
	return m, b
}

// receive installs a stream in the same steps as raft.
func receive(s *SnapshotStore, m *raft.SnapshotMeta, stream io.Reader) error {
	sink, err := s.Create(m.Version, m.Index, m.Term, m.Configuration, m.ConfigurationIndex, nil)
	if err != nil {
		return err
	}
	n, err := io.Copy(sink, stream)
	if err == nil && n != m.Size {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		sink.Cancel()
		return err
	}
	return sink.Close()
}

// leaderSnapshot returns the stream of a snapshot at index 100 whose state has advanced to 120.
func leaderSnapshot(t testing.TB) (m *raft.SnapshotMeta, stream []byte) {
	t.Helper()
	fs := vfs.NewMem()
	st := rafttest.NewState(t, fs, "data/state")
	st.Grow(100)
	s := openSnapshots(t, fs)
	s.SetCheckpoint(st.FlushAndCheckpoint)
	publishOwn(t, s, st)
	st.Grow(120)
	m, stream = readNewest(t, s)
	return m, stream
}

// restore moves a received state out of the store, as the engine does.
func restore(t testing.TB, fs vfs.FS, s *SnapshotStore) {
	t.Helper()
	m, r := openNewest(t, s)
	if _, _, _, ok := ReceivedDir(struct{ io.ReadCloser }{r}); ok {
		t.Fatal("ReceivedDir accepted an opaque wrapper")
	}
	dir, index, _, ok := ReceivedDir(wrapped{wrapped{r}})
	if !ok || index != m.Index {
		t.Fatalf("%q, %d, %t", dir, index, ok)
	}
	if n, err := io.Copy(io.Discard, r); n != 0 || err == nil {
		t.Fatalf("%d bytes of a snapshot that is not restored are sent on, %v", n, err)
	}
	rafttest.NoError(t, fs.RemoveAll("data/state"))
	rafttest.NoError(t, fs.Rename(dir, "data/state"))
	rafttest.NoError(t, r.Close())
}

type wrapped struct{ io.ReadCloser }

func (w wrapped) WrappedReadCloser() io.ReadCloser { return w.ReadCloser }

// leftovers returns the temporary directories in the store.
func leftovers(t testing.TB, fs vfs.FS) (names []string) {
	t.Helper()
	all, err := fs.List(snapshotsDir)
	rafttest.NoError(t, err)
	for _, name := range all {
		if strings.HasPrefix(name, incomingPrefix) || strings.HasPrefix(name, checkpointPrefix) {
			names = append(names, name)
		}
	}
	return names
}

// snapshotsOnDisk returns the ids of the snapshots that a restart would find.
func snapshotsOnDisk(t testing.TB, fs vfs.FS) (ids []string) {
	t.Helper()
	all, err := fs.List(snapshotsDir)
	rafttest.NoError(t, err)
	for _, name := range all {
		if _, ok := parseSnapshotID(name); ok {
			ids = append(ids, name)
		}
	}
	return ids
}
