package snapshot

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"reflect"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/engine/backup"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/osfile"
	"github.com/harepost/harepost/raftstore/internal/rafttest"
	"github.com/harepost/harepost/test/randtest"
)

// The receiver gets the sender's current state with the snapshot's index, term and configuration.
// The snapshot survives a restart, and can be sent to a third node once it is restored.
func TestASnapshotIsReceived(t *testing.T) {
	m, stream := leaderSnapshot(t)
	fs := vfs.NewMem()
	s := openSnapshots(t, fs)
	if list, err := s.List(); err != nil || len(list) != 0 {
		t.Fatalf("%v, %v", list, err)
	}
	rafttest.NoError(t, receive(s, m, bytes.NewReader(stream)))
	for range 2 { // the second time after a restart
		got, dir, ok := s.Newest()
		if !ok || dir == "" || got.Index != 100 || got.Term != 3 || got.ConfigurationIndex != 1 || got.Applied != 120 ||
			got.Bytes != m.Size || !reflect.DeepEqual(got.Configuration, oneVoter) {
			t.Fatalf("%+v in %q", got, dir)
		}
		requireState(t, fs, dir, 120)
		s = openSnapshots(t, fs)
	}
	restore(t, fs, s)
	for range 2 {
		got, dir, ok := s.Newest()
		if !ok || dir != "" || got.Applied != 120 {
			t.Fatalf("%+v in %q", got, dir)
		}
		s = openSnapshots(t, fs)
	}
	st := rafttest.NewState(t, fs, "data/state")
	if _, _, err := s.Open(m.ID); err == nil {
		t.Error("Open accepted the sender's snapshot id")
	}
	if list, _ := s.List(); len(list) == 1 {
		if _, _, err := s.Open(list[0].ID); err == nil {
			t.Error("Open succeeded before SetCheckpoint")
		}
	}
	s.SetCheckpoint(st.FlushAndCheckpoint)
	again, stream := readNewest(t, s)
	if again.Index != 100 || again.Term != 3 || len(leftovers(t, fs)) != 0 {
		t.Errorf("%+v, and %q", again, leftovers(t, fs))
	}
	third := vfs.NewMem()
	s = openSnapshots(t, third)
	rafttest.NoError(t, receive(s, again, bytes.NewReader(stream)))
	_, dir, _ := s.Newest()
	requireState(t, third, dir, 120)
}

// Local and received snapshots replace each other, but an older one never replaces a newer one.
func TestOnlyTheNewestIsKept(t *testing.T) {
	m, stream := leaderSnapshot(t)
	fs := vfs.NewMem()
	s := openSnapshots(t, fs)
	rafttest.NoError(t, s.Publish(50, 2, oneVoter, 1, 48))
	first, _, _ := s.Newest()
	rafttest.NoError(t, s.Publish(50, 2, oneVoter, 1, 50)) // same position
	second, dir, _ := s.Newest()
	if first.ID == second.ID || dir != "" || second.Applied != 50 || second.Received {
		t.Errorf("%+v after %+v", second, first)
	}
	rafttest.NoError(t, receive(s, m, bytes.NewReader(stream)))
	rafttest.NoError(t, receive(s, m, bytes.NewReader(stream))) // resent after a lost response
	if ids := snapshotsOnDisk(t, fs); len(ids) != 1 {
		t.Errorf("%q are kept", ids)
	}
	if err := s.Publish(99, 3, oneVoter, 1, 99); err == nil {
		t.Error("an older local snapshot replaced a received snapshot")
	}
	if err := s.Publish(130, 3, oneVoter, 1, 120); err == nil {
		t.Error("a state that was received is replaced before it was restored")
	}
	restore(t, fs, s)
	rafttest.NoError(t, s.Publish(130, 3, oneVoter, 1, 120))
	if err := receive(s, m, bytes.NewReader(stream)); err == nil {
		t.Error("an older received snapshot replaced a local snapshot")
	}
	if ids := snapshotsOnDisk(t, fs); len(ids) != 1 || len(leftovers(t, fs)) != 0 {
		t.Errorf("%q and %q are kept", ids, leftovers(t, fs))
	}
	if again, _, _ := openSnapshots(t, fs).Newest(); again.Index != 130 {
		t.Errorf("after a restart: %+v", again)
	}
}

// The higher term wins over the higher index, including when a restart finds both snapshots.
func TestAHigherTermIsNewer(t *testing.T) {
	m, stream := leaderSnapshot(t) // taken in term 3
	fs := vfs.NewMem()
	s := openSnapshots(t, fs)
	rafttest.NoError(t, s.Publish(130, 2, oneVoter, 1, 130))
	old, _, _ := s.Newest()
	if _, err := vfs.Clone(fs, fs, s.path(old.ID), "kept"); err != nil {
		t.Fatal(err)
	}
	rafttest.NoError(t, receive(s, m, bytes.NewReader(stream)))
	rafttest.NoError(t, fs.Rename("kept", s.path(old.ID))) // simulate a power cut before its deletion
	if now, dir, ok := openSnapshots(t, fs).Newest(); !ok || now.Index != 100 || now.Term != 3 || dir == "" {
		t.Errorf("a start finds %+v in %q", now, dir)
	}
}

func TestSnapshotIsKeptDuringRestore(t *testing.T) {
	m, stream := leaderSnapshot(t)
	fs := vfs.NewMem()
	s := openSnapshots(t, fs)
	rafttest.NoError(t, receive(s, m, bytes.NewReader(stream)))
	_, r := openNewest(t, s)
	dir, _, _, _ := ReceivedDir(r)
	rafttest.NoError(t, receive(s, m, bytes.NewReader(stream)))
	requireState(t, fs, dir, 120)
	rafttest.NoError(t, r.Close())
	rafttest.NoError(t, r.Close())
	if _, err := fs.Stat(dir); err == nil {
		t.Error("the replaced snapshot was not removed")
	}
	_, dir, _ = s.Newest()
	requireState(t, fs, dir, 120)
}

// An empty stream must not pass as a local snapshot.
func TestAnEmptyStreamIsRefused(t *testing.T) {
	fs := vfs.NewMem()
	s := openSnapshots(t, fs)
	m := raft.SnapshotMeta{Version: 1, Index: 7, Term: 1, Configuration: oneVoter}
	if err := receive(s, &m, bytes.NewReader(nil)); err == nil {
		t.Error("an empty stream is a snapshot")
	}
	sink, err := s.create(8, 1, oneVoter, 1)
	rafttest.NoError(t, err)
	sink.Own(8)
	if _, err := sink.Write([]byte("x")); err == nil {
		t.Error("Write succeeded on a local snapshot")
	}
	rafttest.NoError(t, sink.Cancel())
	rafttest.NoError(t, sink.Cancel())
	if err := sink.Close(); err == nil {
		t.Error("Close succeeded after Cancel")
	}
	if _, err := s.Create(0, 8, 1, oneVoter, 1, nil); err == nil {
		t.Error("Create accepted an obsolete version")
	}
	if _, _, ok := s.Newest(); ok || len(leftovers(t, fs)) != 0 {
		t.Errorf("something is left: %q", leftovers(t, fs))
	}
}

// A truncated or corrupted stream is refused, and the previous snapshot stays. Corruption in unused
// bytes of a tar header is harmless and may be accepted.
func TestADamagedStreamIsRefused(t *testing.T) {
	m, stream := leaderSnapshot(t)
	randtest.Each(t, 2, func(t *testing.T, seed uint64) {
		rng := rand.New(rand.NewPCG(seed, 1))
		fs := vfs.NewMem()
		s := openSnapshots(t, fs)
		rafttest.NoError(t, s.Publish(50, 2, oneVoter, 1, 50))
		before, _, _ := s.Newest()
		refused := func(what string, at int, m *raft.SnapshotMeta, stream []byte) {
			t.Helper()
			err := receive(s, m, bytes.NewReader(stream))
			now, dir, _ := s.Newest()
			if err == nil && what == "flipped" {
				requireState(t, fs, dir, 120)
				t.Logf("byte %d does not matter", at)
				s.Close()
				rafttest.NoError(t, fs.RemoveAll(snapshotsDir))
				s = openSnapshots(t, fs)
				rafttest.NoError(t, s.Publish(50, 2, oneVoter, 1, 50))
				before, _, _ = s.Newest()
				return
			}
			if err == nil || !reflect.DeepEqual(now, before) || len(leftovers(t, fs)) != 0 || len(snapshotsOnDisk(t, fs)) != 1 {
				t.Fatalf("%s at %d of %d: %v, %+v, %q", what, at, len(stream), err, now, leftovers(t, fs))
			}
		}
		end := len(bytes.TrimRight(stream, "\x00")) // only zeros follow
		for range 60 {
			n := rng.IntN(end)
			refused("cut off", n, m, stream[:n])
			short := *m
			short.Size = int64(n)
			refused("cut off and announced so", n, &short, stream[:n])
			flipped := bytes.Clone(stream)
			flipped[n] ^= 1 << rng.IntN(8)
			refused("flipped", n, m, flipped)
		}
		for _, more := range [][]byte{make([]byte, 1), make([]byte, 4096), []byte("x")} {
			long := *m
			long.Size += int64(len(more))
			refused("longer", len(more), &long, append(bytes.Clone(stream), more...))
		}
		failing := io.MultiReader(bytes.NewReader(stream[:rng.IntN(len(stream))]), errorReader{})
		if err := receive(s, m, failing); !errors.Is(err, errSender) {
			t.Errorf("a sender that dies: %v", err)
		}
		refused("empty", 0, m, nil)
	})
}

var errSender = errors.New("the sender has died")

type errorReader struct{}

func (errorReader) Read([]byte) (int, error) { return 0, errSender }

// streamOf packs files into a stream.
func streamOf(t testing.TB, index uint64, files map[string][]byte) []byte {
	t.Helper()
	var out bytes.Buffer
	w, err := backup.NewWriter(&out, backup.Manifest{CreatedAt: time.Unix(1, 0), Index: index})
	rafttest.NoError(t, err)
	for name, b := range files {
		rafttest.NoError(t, w.Add(name, int64(len(b)), bytes.NewReader(b)))
	}
	rafttest.NoError(t, w.Close())
	return out.Bytes()
}

// filesOf unpacks a stream.
func filesOf(t testing.TB, stream []byte) map[string][]byte {
	t.Helper()
	files := map[string][]byte{}
	_, err := backup.Read(bytes.NewReader(stream), func(name string) (io.WriteCloser, error) {
		return &keptFile{files: files, name: name}, nil
	})
	rafttest.NoError(t, err)
	return files
}

type keptFile struct {
	bytes.Buffer
	files map[string][]byte
	name  string
}

func (f *keptFile) Close() error { f.files[f.name] = f.Bytes(); return nil }

// A stream with valid checksums is still refused if it has unsafe paths or an unusable state.
func TestAHostileStreamIsRefused(t *testing.T) {
	m, stream := leaderSnapshot(t)
	fs := vfs.NewMem()
	s := openSnapshots(t, fs)
	refused := func(what string, m raft.SnapshotMeta, stream []byte, text string) {
		t.Helper()
		m.Size = int64(len(stream))
		err := receive(s, &m, bytes.NewReader(stream))
		if _, _, ok := s.Newest(); err == nil || !strings.Contains(err.Error(), text) || ok || len(leftovers(t, fs)) != 0 {
			t.Errorf("%s: %v, and %q is left", what, err, leftovers(t, fs))
		}
	}
	for _, name := range []string{"state/../../evil", "../evil", "/evil", "state/.hidden", "state/sub/evil", "evil", "wal/evil", "meta.json"} {
		files := filesOf(t, stream)
		files[name] = []byte("evil")
		refused(name, *m, streamOf(t, 120, files), "")
	}
	for name := range filesOf(t, stream) {
		files := filesOf(t, stream)
		if strings.Contains(name, "OPTIONS") || strings.HasSuffix(name, ".log") {
			continue // Pebble does not need these files
		}
		delete(files, name)
		refused("without "+name, *m, streamOf(t, 120, files), "")
		if strings.Contains(name, "marker.") {
			continue // has no content
		}
		files = filesOf(t, stream)
		files[name] = files[name][:len(files[name])/2]
		refused("half of "+name, *m, streamOf(t, 120, files), "")
	}
	refused("without anything", *m, streamOf(t, 120, nil), "")
	refused("older than announced", *m, streamOf(t, 121, filesOf(t, stream)), "ends at index 120")
	if names, err := fs.List("data"); err != nil || len(names) != 1 {
		t.Errorf("written elsewhere: %q, %v", names, err)
	}
}

// The body of an in-memory delivery is only in the log, and a receiver gets no entry that its
// snapshot covers.
func TestSnapshotIsRefusedWhenStateNeedsCoveredEntry(t *testing.T) {
	fs := vfs.NewMem()
	st := rafttest.NewState(t, fs, "data/state")
	st.Grow(5)
	rec := delivery.Record{
		ID: delivery.MakeID(delivery.Sequence(time.Unix(1_800_000_000, 0)), 7), Account: 1, Method: "POST",
		Target: delivery.Target{URL: "https://a.example/", Scheme: "https", Host: "a.example", Port: 443, URI: "/"},
		Policy: delivery.Policy{MaxAttempts: 1, Timeout: time.Second},
	}
	rec.NotBefore = rec.ID.UnixMilli()
	accept := command.AppendAccept(nil, &command.Accept{Record: delivery.AppendRecord(nil, &rec)})
	rafttest.NoError(t, st.Apply([]state.Entry{{Index: 6, Command: accept}}))
	sender := openSnapshots(t, fs)
	sender.SetCheckpoint(st.FlushAndCheckpoint)
	publishOwn(t, sender, st)
	m, stream := readNewest(t, sender)

	s := openSnapshots(t, vfs.NewMem())
	if err := receive(s, m, bytes.NewReader(stream)); err == nil || !strings.Contains(err.Error(), "needs the log from index 6") {
		t.Errorf("a snapshot that covers the delivery's entry: %v", err)
	}
	m.Index = 5
	if err := receive(s, m, bytes.NewReader(stream)); err != nil {
		t.Errorf("a snapshot that ends before the delivery's entry: %v", err)
	}
}

// Installing a snapshot that the log has passed would discard acknowledged entries.
func TestALateSnapshotIsRefused(t *testing.T) {
	m, stream := leaderSnapshot(t)
	for what, c := range map[string]struct {
		first, last, term uint64
		refused           bool
	}{
		"the log has more":        {90, 105, 3, true},
		"the log ends there":      {90, 100, 3, false},
		"the log ends before":     {90, 99, 3, false},
		"the log conflicts":       {90, 105, 2, false},
		"the log begins after it": {101, 105, 3, false},
		"the log is empty":        {0, 0, 0, false},
	} {
		s := openSnapshots(t, vfs.NewMem())
		log := raft.NewInmemStore()
		for i := c.first; i <= c.last && i > 0; i++ {
			rafttest.NoError(t, log.StoreLog(&raft.Log{Index: i, Term: c.term}))
		}
		s.SetLog(log)
		if err := receive(s, m, bytes.NewReader(stream)); (err != nil) != c.refused {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// A crash or an error at any disk operation leaves either the old or the complete new snapshot.
func TestACrashLeavesOneWholeSnapshot(t *testing.T) {
	m, stream := leaderSnapshot(t)
	randtest.Each(t, 1, func(t *testing.T, seed uint64) {
		rng := rand.New(rand.NewPCG(seed, 1))
		for own := range 2 {
			act := func(s *SnapshotStore) error {
				if own == 1 {
					return s.Publish(100, 3, oneVoter, 1, 100)
				}
				return receive(s, m, bytes.NewReader(stream))
			}
			for at := 0; ; at++ {
				fs := crashable(t)
				s := openSnapshots(t, fs)
				rafttest.NoError(t, s.Publish(50, 2, oneVoter, 1, 50))
				var crashed *vfs.MemFS
				var mu sync.Mutex // Pebble's goroutines write, too
				n := 0
				hook := func(fail bool) vfs.FS {
					n = 0
					return errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
						mu.Lock()
						defer mu.Unlock()
						if op.Kind.ReadOrWrite() != errorfs.OpIsWrite {
							return nil
						}
						if n++; n-1 != at {
							return nil
						}
						if fail {
							return syscall.ENOSPC
						}
						crashed = fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: rng.IntN(101), RNG: rng})
						return nil
					}))
				}
				// An operation fails.
				failed := false
				o := snapshotOptions(t, hook(true))
				o.Failed = func(error) { failed = true }
				s, err := OpenSnapshots(o)
				if err == nil {
					err = act(s)
					rafttest.NoError(t, s.Close())
				}
				if n > at {
					requireOneSnapshot(t, fs, err == nil, err != nil && !failed)
				}
				// The power is cut.
				fs = crashable(t)
				rafttest.NoError(t, openSnapshots(t, fs).Publish(50, 2, oneVoter, 1, 50))
				s = openSnapshotsWith(t, snapshotOptions(t, hook(false)))
				rafttest.NoError(t, act(s))
				rafttest.NoError(t, s.Close())
				if crashed == nil { // all operations were tried
					requireOneSnapshot(t, fs.CrashClone(vfs.CrashCloneCfg{}), true, false)
					t.Logf("own %d: %d operations", own, at)
					break
				}
				requireOneSnapshot(t, crashed, false, false)
			}
		}
	})
}

// crashable returns a disk with a durable data directory, which the store expects to exist.
func crashable(t *testing.T) *vfs.MemFS {
	t.Helper()
	fs := vfs.NewCrashableMem()
	rafttest.NoError(t, fs.MkdirAll("data", 0o755))
	rafttest.NoError(t, osfile.SyncDir(fs, ""))
	return fs
}

// requireOneSnapshot reopens the store and checks that it has the snapshot at either 50 or 100.
func requireOneSnapshot(t *testing.T, fs vfs.FS, mustNew, mustOld bool) {
	t.Helper()
	s := openSnapshots(t, fs)
	defer s.Close()
	m, dir, ok := s.Newest()
	switch {
	case !ok:
		t.Fatal("no snapshot is left")
	case m.Index == 50 && !mustNew:
	case m.Index == 100 && !mustOld:
		if m.Received {
			requireState(t, fs, dir, 120)
		}
	default:
		t.Fatalf("the snapshot at %d is left; the new one must be: %t, the old one must be: %t", m.Index, mustNew, mustOld)
	}
	if ids := snapshotsOnDisk(t, fs); len(ids) != 1 || len(leftovers(t, fs)) != 0 {
		t.Fatalf("%q and %q are left", ids, leftovers(t, fs))
	}
}

// A damaged or newer meta.json is refused with instructions, and nothing is deleted.
func TestADamagedMetaIsRefused(t *testing.T) {
	fs := vfs.NewMem()
	s := openSnapshots(t, fs)
	rafttest.NoError(t, s.Publish(50, 2, oneVoter, 1, 48))
	m, _, _ := s.Newest()
	name := s.path(m.ID, snapshotMetaName)
	good, err := readFile(fs, name)
	rafttest.NoError(t, err)
	try := func(what string, b []byte, text string) {
		t.Helper()
		rafttest.NoError(t, writeFile(fs, name, bytes.Clone(b))) // the test file system may modify the buffer
		if _, err := OpenSnapshots(snapshotOptions(t, fs)); (err == nil) != (text == "") || err != nil && !strings.Contains(err.Error(), text) {
			t.Errorf("%s: %v", what, err)
		}
	}
	const remedy = "serve --join"
	for i := range good {
		bad := bytes.Clone(good)
		if bad[i] ^= 1; bytes.Equal(bytes.TrimSpace(bad), bytes.TrimSpace(good)) {
			continue
		}
		rafttest.NoError(t, writeFile(fs, name, bytes.Clone(bad)))
		if s, err := OpenSnapshots(snapshotOptions(t, fs)); err == nil {
			if got, _, _ := s.Newest(); !reflect.DeepEqual(got, m) { // the flip must have been harmless
				t.Errorf("byte %d: %+v", i, got)
			}
		} else if !strings.Contains(err.Error(), remedy) && !strings.Contains(err.Error(), "later version") {
			t.Errorf("byte %d: %v", i, err)
		}
	}
	try("empty", nil, remedy)
	try("half", good[:len(good)/2], remedy)
	try("a number", []byte("7"), remedy)
	try("of the future", bytes.Replace(good, []byte(`"format": 1`), []byte(`"format": 2`), 1), "later version of harepost")
	try("of the past", bytes.Replace(good, []byte(`"format": 1`), []byte(`"format": 0`), 1), remedy)
	try("formatted by a person", bytes.ReplaceAll(good, []byte("  "), []byte("\t")), "")
	rafttest.NoError(t, fs.Remove(name))
	if _, err := OpenSnapshots(snapshotOptions(t, fs)); err == nil || !strings.Contains(err.Error(), remedy) {
		t.Errorf("missing: %v", err)
	}
	rafttest.NoError(t, writeFile(fs, name, bytes.Clone(good)))
	rafttest.NoError(t, fs.Rename(s.path(m.ID), s.path("50-2-9")))
	if _, err := OpenSnapshots(snapshotOptions(t, fs)); err == nil || !strings.Contains(err.Error(), "contains id") {
		t.Errorf("renamed: %v", err)
	}
}

// A state that cannot be copied, or is older than its snapshot, is not sent. Retries are delayed.
func TestFailedCheckpointIsNotSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		s := openSnapshots(t, fs)
		rafttest.NoError(t, s.Publish(50, 2, oneVoter, 1, 50))
		calls := 0
		result := errors.New("no space")
		s.SetCheckpoint(func(_ context.Context, dir string) (uint64, error) {
			calls++
			return 49, errors.Join(fs.MkdirAll(dir, 0o755), result)
		})
		m, _, _ := s.Newest()
		for range 5 {
			if _, _, err := s.Open(m.ID); !errors.Is(err, result) {
				t.Errorf("%v", err)
			}
		}
		if calls != 1 {
			t.Errorf("%d calls, want 1", calls)
		}
		time.Sleep(checkpointPause)
		result = nil
		if _, _, err := s.Open(m.ID); err == nil || calls != 2 || !strings.Contains(err.Error(), "49") {
			t.Errorf("a state that is behind: %v after %d", err, calls)
		}
		if len(leftovers(t, fs)) != 0 {
			t.Errorf("%q are left", leftovers(t, fs))
		}
	})
}

// At most maxSending checkpoints are open, and closing a reader frees a slot.
func TestSendersAreBounded(t *testing.T) {
	fs := vfs.NewMem()
	st := rafttest.NewState(t, fs, "data/state")
	st.Grow(10)
	s := openSnapshots(t, fs)
	s.SetCheckpoint(st.FlushAndCheckpoint)
	publishOwn(t, s, st)
	var readers []io.ReadCloser
	for range maxSending {
		_, r := openNewest(t, s)
		readers = append(readers, r)
	}
	m, _, _ := s.Newest()
	if _, _, err := s.Open(m.ID); err == nil {
		t.Error("Open exceeded maxSending")
	}
	st.Grow(20)
	publishOwn(t, s, st) // must not affect open readers
	for i, r := range readers {
		var b bytes.Buffer
		if i%2 == 0 { // the other readers close early
			_, err := io.Copy(&b, r)
			rafttest.NoError(t, err)
			if n := len(filesOf(t, b.Bytes())); n == 0 {
				t.Error("nothing was sent")
			}
		}
		rafttest.NoError(t, r.Close())
		rafttest.NoError(t, r.Close())
	}
	if len(leftovers(t, fs)) != 0 {
		t.Errorf("%q are left", leftovers(t, fs))
	}
	_, r := openNewest(t, s)
	rafttest.NoError(t, s.Close())
	if _, err := io.Copy(io.Discard, r); !errors.Is(err, ErrSnapshotsClosed) {
		t.Errorf("a read after the store was closed: %v", err)
	}
	rafttest.NoError(t, r.Close())
	m, _, _ = s.Newest()
	if _, _, err := s.Open(m.ID); !errors.Is(err, ErrSnapshotsClosed) {
		t.Errorf("open: %v", err)
	}
	if err := s.Publish(99, 9, oneVoter, 1, 20); !errors.Is(err, ErrSnapshotsClosed) {
		t.Errorf("publish: %v", err)
	}
}

// Close aborts an incoming snapshot, which leaves no files.
func TestCloseEndsReceiving(t *testing.T) {
	m, stream := leaderSnapshot(t)
	fs := vfs.NewMem()
	s := openSnapshots(t, fs)
	sink, err := s.create(m.Index, m.Term, m.Configuration, m.ConfigurationIndex)
	rafttest.NoError(t, err)
	_, err = sink.Write(stream[:len(stream)/2])
	rafttest.NoError(t, err)
	rafttest.NoError(t, s.Close())
	if _, err := sink.Write(stream[len(stream)/2:]); !errors.Is(err, ErrSnapshotsClosed) {
		t.Errorf("%v", err)
	}
	if err := sink.Close(); err == nil || err != sink.Close() || len(leftovers(t, fs)) != 0 {
		t.Errorf("%v, and %q is left", err, leftovers(t, fs))
	}
}

func TestSendingIsPaced(t *testing.T) {
	m, stream := leaderSnapshot(t)
	synctest.Test(t, func(t *testing.T) {
		p := pace{perSecond: 100_000}
		began := time.Now()
		for left := len(stream); left > 0; left -= 4096 {
			rafttest.NoError(t, p.wait(t.Context(), min(left, 4096)))
		}
		if took, want := time.Since(began).Seconds(), float64(m.Size)/100_000; took < want*.99 || took > want*1.01 {
			t.Errorf("%d bytes took %.2f s, not %.2f", m.Size, took, want)
		}
		time.Sleep(time.Hour)
		began = time.Now()
		rafttest.NoError(t, p.wait(t.Context(), 100_000))
		if took := time.Since(began); took != time.Second {
			t.Errorf("idle time allowed a burst: %v", took)
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := p.wait(ctx, 1<<30); err == nil {
			t.Error("wait ignored the canceled context")
		}
	})
}
