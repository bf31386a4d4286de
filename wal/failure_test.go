package wal

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/harepost/harepost/test/randtest"
)

// The disk fails at operation n, once or permanently, for every n. Nothing is acknowledged
// afterwards, and Failed is called once. Acknowledged entries survive a restart with or without the
// page cache.
func TestDiskFailsAtEveryOperation(t *testing.T) {
	rng := randtest.Source(t)
	seed := rng.Uint64()
	total := failAt(t, seed, -1, false) // count the operations
	if total < 300 {
		t.Fatalf("the trace has only %d operations", total)
	}
	step := max(1, total*2/times(t, 800))
	n := 0
	for at := 0; at < total; at += step {
		failAt(t, seed, at, false)
		failAt(t, seed, at, true)
		n += 2
	}
	t.Logf("%d failures in a trace of %d operations", n, total)
}

func failAt(t *testing.T, seed uint64, at int, permanent bool) (operations int) {
	t.Helper()
	mem := vfs.NewCrashableMem()
	var count atomic.Int64
	var failed atomic.Value
	var unfinished unfinishedSpare
	disk := onWrite(mem, func(op errorfs.Op) error {
		if unfinished.isDiscardedBy(op) {
			return nil
		}
		n := int(count.Add(1)) - 1
		if at >= 0 && (n == at || permanent && n > at) {
			failed.CompareAndSwap(nil, fmt.Sprintf("operation %d (%d on %s)", n, op.Kind, op.Path))
			return syscall.EIO
		}
		return nil
	})
	w := newWitness()
	o := w.watch(Options{FS: disk, SegmentBytes: MinSegmentBytes, Identity: [16]byte{1}})
	var appended []Entry
	var low Index
	err := runWorkload(o, w, rand.New(rand.NewPCG(seed, 0)), &appended, &low)
	if failed.Load() == nil {
		if err != nil {
			t.Fatalf("error without an injected fault: %v", err)
		}
		return int(count.Load())
	}
	what := failed.Load()
	if err == nil {
		t.Fatalf("%v failed, but no error was returned", what)
	}
	w.mu.Lock()
	acked, late, reported := len(w.acked), w.late, w.failed
	w.mu.Unlock()
	if late {
		t.Fatalf("%v failed: something was acknowledged afterwards", what)
	}
	if reported != nil && !errors.Is(reported, ErrFailed) || reported != nil && !errors.Is(reported, syscall.EIO) {
		t.Fatalf("%v failed: Failed received %v", what, reported)
	}
	for name, after := range map[string]*vfs.MemFS{"restart": mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1))}),
		"power cut": mem.CrashClone(vfs.CrashCloneCfg{})} {
		got, err := recovered(after, Options{SegmentBytes: MinSegmentBytes, AppliedIndex: Index(acked)})
		if err == nil {
			err = prefixAfterDrop(got, appended, low, acked)
		}
		if err != nil {
			t.Fatalf("%v failed, then a %s: %v", what, name, err)
		}
	}
	return 0
}

// An unfinishedSpare is the spare segment that the log is filling. If Close interrupts that, the log
// only tries to discard the file, which holds no data, and reports no error. Whether that happens
// depends on the scheduling of goroutines.
type unfinishedSpare struct{ path atomic.Value }

// isDiscardedBy follows all operations, and reports whether op closes or removes an unfinished spare.
func (s *unfinishedSpare) isDiscardedBy(op errorfs.Op) bool {
	switch op.Kind {
	case errorfs.OpCreate:
		if strings.HasSuffix(op.Path, ".spare") {
			s.path.Store(op.Path)
		}
	case errorfs.OpFileSync:
		s.path.CompareAndSwap(op.Path, "")
	case errorfs.OpFileClose, errorfs.OpRemove:
		return s.path.Load() == op.Path
	}
	return false
}

// prefixAfterDrop is like prefixOf for a log that may have dropped the entries below low.
func prefixAfterDrop(got, appended []Entry, low Index, acked int) error {
	if len(got) == 0 {
		if acked > 0 {
			return fmt.Errorf("%d entries were acknowledged, none came back", acked)
		}
		return nil
	}
	first := got[0].Index
	if first > max(low, 1) {
		return fmt.Errorf("log begins with %d, entries from %d were to be kept", first, low)
	}
	return prefixOf(got, appended[first-1:], acked-int(first-1))
}

// runWorkload opens a log twice. Each time it appends, truncates at both ends and sets stable
// bytes.
func runWorkload(o Options, w *witness, rng *rand.Rand, appended *[]Entry, low *Index) error {
	for range 2 {
		l, err := Open(testDir, o)
		if err != nil {
			return err
		}
		l.Start()
		err = appendAndTruncate(l, w, rng, appended, low)
		if err := errors.Join(err, l.Close()); err != nil {
			return err
		}
	}
	return nil
}

func appendAndTruncate(l *Log, w *witness, rng *rand.Rand, appended *[]Entry, low *Index) error {
	s := script{rounds: 10, perRound: 5, bytes: 2500}
	for range 2 {
		if err := s.play(l, w, rng, appended); err != nil {
			return err
		}
		if err := cutLast(l, w, *appended); err != nil {
			return err
		}
		w.mu.Lock()
		*low = l.LastIndex() - 3
		w.mu.Unlock()
		if err := l.TruncateFront(*low); err != nil {
			return err
		}
	}
	return s.play(l, w, rng, appended)
}

// cutLast truncates the last entry and appends it again. So the log is a prefix of appended at
// every point.
func cutLast(l *Log, w *witness, appended []Entry) error {
	w.mu.Lock()
	w.acked = w.acked[:len(w.acked)-1]
	acked := len(w.acked)
	w.mu.Unlock()
	last := appended[len(appended)-1]
	if err := l.TruncateBack(last.Index - 1); err != nil {
		return err
	}
	if err := l.AppendWait(last); err != nil {
		return err
	}
	return w.wait(acked + 1)
}

// After a failed sync a frame may be in the page cache but not on disk. Recovery copies it, so that
// a later power cut cannot lose an entry that was already replayed.
func TestUnsyncedTailIsCopiedBeforeItIsTrusted(t *testing.T) {
	mem := vfs.NewCrashableMem()
	var failing atomic.Bool
	disk := onWrite(mem, func(op errorfs.Op) error {
		if failing.Load() && op.Kind == errorfs.OpFileSyncData && strings.HasSuffix(op.Path, ".spare") {
			return syscall.EIO
		}
		return nil
	})
	w := newWitness()
	l := mustOpen(t, w.watch(Options{FS: disk, SegmentBytes: MinSegmentBytes}))
	l.Start()
	append1 := func(i Index) {
		if err := l.AppendWait(Entry{Index: i, Term: 1, Data: payload(1, i, 30)}); err != nil {
			t.Fatal(err)
		}
	}
	append1(1)
	if err := w.wait(1); err != nil {
		t.Fatal(err)
	}
	l.waitPrepared() // otherwise the spare's sync would fail first
	failing.Store(true)
	append1(2)
	if err := w.wait(2); !errors.Is(err, syscall.EIO) {
		t.Fatalf("Failed received %v", err)
	}
	if err := l.Append(Entry{}); !errors.Is(err, ErrFailed) {
		t.Errorf("Append on a failed log returned %v", err)
	}
	if err := l.AppendWait(Entry{}); !errors.Is(err, ErrFailed) {
		t.Errorf("AppendWait on a failed log returned %v", err)
	}
	if err := l.TruncateBack(1); !errors.Is(err, ErrFailed) {
		t.Errorf("TruncateBack on a failed log returned %v", err)
	}
	if err := l.Close(); !errors.Is(err, ErrFailed) {
		t.Errorf("Close of a failed log returned %v", err)
	}
	if w.count() != 1 {
		t.Errorf("%d entries were acknowledged, one was synced", w.count())
	}

	report, err := Verify(mem, testDir)
	if err != nil || len(report.Findings) > 0 || report.Unproven != 1 || !strings.Contains(report.Failure, "sync segment 1") {
		t.Fatalf("Verify: %v, %+v", err, report)
	}
	again, err := Open(testDir, Options{FS: mem, SegmentBytes: MinSegmentBytes, Logger: quiet})
	if err != nil {
		t.Fatal(err)
	}
	if r := again.Recovery(); r.CopiedEntries != 1 || r.Failure == "" {
		t.Errorf("recovery: %+v", r)
	}
	shown, err := replayed(again)
	if err != nil || len(shown) != 2 {
		t.Fatalf("replayed %d entries, %v", len(shown), err)
	}
	cut := mem.CrashClone(vfs.CrashCloneCfg{}) // a power cut loses the page cache
	mustClose(t, again)
	l, err = Open(testDir, Options{FS: cut, SegmentBytes: MinSegmentBytes, Logger: quiet})
	if err != nil {
		t.Fatal(err)
	}
	if n := l.Recovery().CopiedEntries; n != 0 {
		t.Errorf("%d entries were copied again", n)
	}
	got, err := replayed(l)
	if err == nil {
		err = prefixOf(got, shown, 2)
	}
	mustClose(t, l)
	if err != nil {
		t.Errorf("after a power cut: %v", err)
	}
	if report, err := Verify(mem, testDir); err != nil || report.Failure != "" {
		t.Errorf("the failure marker still exists: %q, %v", report.Failure, err)
	}
}

// A truncation has no effect if its frame was written but the next segment was not.
func TestFailedTruncationHasNoEffect(t *testing.T) {
	mem := vfs.NewMem()
	var failing atomic.Bool
	disk := onWrite(mem, func(op errorfs.Op) error {
		if failing.Load() && op.Kind == errorfs.OpRename {
			return syscall.EIO
		}
		return nil
	})
	w := newWitness()
	l := mustOpen(t, w.watch(Options{FS: disk, SegmentBytes: MinSegmentBytes}))
	l.Start()
	var appended []Entry
	if err := (script{rounds: 4, perRound: 4, bytes: 100}).play(l, w, rand.New(rand.NewPCG(1, 1)), &appended); err != nil {
		t.Fatal(err)
	}
	failing.Store(true)
	if err := l.TruncateBack(2); !errors.Is(err, syscall.EIO) || !errors.Is(err, ErrFailed) {
		t.Errorf("TruncateBack returned %v", err)
	}
	if err := l.Close(); !errors.Is(err, ErrFailed) {
		t.Errorf("Close returned %v", err)
	}
	m := imageOf(t, mem)
	frames := m.frames(t, m.segments()[0])
	if frames[len(frames)-1].kind != kindTruncate {
		t.Fatal("the truncation's frame is not there: the test shows nothing")
	}
	for range 2 {
		got, err := recovered(mem, Options{SegmentBytes: MinSegmentBytes, AppliedIndex: Index(len(appended))})
		if err == nil {
			err = prefixOf(got, appended, len(appended))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := checkAppendable(mem, Options{SegmentBytes: MinSegmentBytes}, appended); err != nil {
		t.Error(err)
	}
}

// If a write of meta fails during a commit, the commit is not acknowledged although its sync
// succeeds.
func TestNothingIsAcknowledgedAfterAFailureElsewhere(t *testing.T) {
	var failing atomic.Bool
	entered, open := make(chan struct{}), make(chan struct{})
	disk := onWrite(vfs.NewMem(), func(op errorfs.Op) error {
		switch {
		case !failing.Load():
		case op.Kind == errorfs.OpFileWriteAt && strings.HasSuffix(op.Path, metaName):
			return syscall.EIO
		case op.Kind == errorfs.OpFileSyncData && strings.HasSuffix(op.Path, spareSuffix): // the segment was opened under its spare name
			close(entered)
			<-open
		}
		return nil
	})
	w := newWitness()
	l := mustOpen(t, w.watch(Options{FS: disk, SegmentBytes: MinSegmentBytes}))
	l.Start()
	if err := l.Append(Entry{}); err != nil {
		t.Fatal(err)
	}
	if err := w.wait(1); err != nil {
		t.Fatal(err)
	}
	l.waitPrepared() // so that only the segment is synced from here on
	failing.Store(true)
	if err := l.Append(Entry{}); err != nil {
		t.Fatal(err)
	}
	<-entered
	if err := l.SetStable([]byte("vote")); !errors.Is(err, ErrFailed) || !errors.Is(err, syscall.EIO) {
		t.Errorf("SetStable returned %v", err)
	}
	close(open)
	if err := w.wait(2); !errors.Is(err, syscall.EIO) {
		t.Errorf("Failed received %v", err)
	}
	if err := l.Close(); !errors.Is(err, ErrFailed) {
		t.Errorf("Close returned %v", err)
	}
	if w.count() != 1 || w.late {
		t.Errorf("%d entries were acknowledged, want the one before the failure", w.count())
	}
	if l.LastIndex() != 1 {
		t.Errorf("LastIndex is %d", l.LastIndex())
	}
}

// A disk that has failed once may report success although it has dropped data.
func TestFailedVoteFailsTheLogAlthoughTheDiskRecovers(t *testing.T) {
	failing := false
	w := newWitness()
	l := mustOpen(t, w.watch(Options{FS: onWrite(vfs.NewMem(), func(op errorfs.Op) error {
		if failing && op.Kind == errorfs.OpFileSyncData {
			failing = false
			return syscall.EIO
		}
		return nil
	})}))
	failing = true
	check := func(what string, err error) {
		t.Helper()
		if !errors.Is(err, ErrFailed) || !errors.Is(err, syscall.EIO) {
			t.Errorf("%s: got %v, want the first failure", what, err)
		}
	}
	check("SetStable", l.SetStable([]byte("vote")))
	check("Failed", w.failed)
	check("SetStable again", l.SetStable([]byte("vote")))
	check("Append", l.Append(Entry{}))
	check("TruncateFront", l.TruncateFront(1))
	check("Close", l.Close())
}

// A short write fails the log even if the file system reports no error.
func TestShortWriteIsAFailure(t *testing.T) {
	disk := &shortDisk{FS: vfs.NewMem()}
	w := newWitness()
	l := mustOpen(t, w.watch(Options{FS: disk, SegmentBytes: MinSegmentBytes}))
	l.Start()
	for i := range 3 {
		if err := l.Append(Entry{Data: []byte("x")}); err != nil {
			t.Fatal(err)
		}
		if err := w.wait(i + 1); err != nil {
			t.Fatal(err)
		}
	}
	disk.short.Store(true)
	if err := l.Append(Entry{Data: []byte("y")}); err != nil && !errors.Is(err, ErrFailed) {
		t.Fatal(err)
	}
	if err := w.wait(4); err == nil || !strings.Contains(err.Error(), "short write") {
		t.Errorf("Failed received %v", err)
	}
	if err := l.Close(); !errors.Is(err, ErrFailed) {
		t.Errorf("Close returned %v", err)
	}
}

type shortDisk struct {
	vfs.FS
	short atomic.Bool
}

type shortFile struct {
	vfs.File
	disk *shortDisk
}

func (d *shortDisk) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := d.FS.Create(name, c)
	return &shortFile{f, d}, err
}

func (f *shortFile) WriteAt(b []byte, off int64) (int, error) {
	if f.disk.short.Load() {
		return f.File.WriteAt(b[:len(b)-1], off)
	}
	return f.File.WriteAt(b, off)
}

func TestInterruptedPreallocationIsRepeated(t *testing.T) {
	var calls atomic.Int64
	disk := onWrite(vfs.NewMem(), func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFilePreallocate && calls.Add(1)%3 != 0 {
			return syscall.EINTR
		}
		return nil
	})
	w := newWitness()
	l := mustOpen(t, w.watch(Options{FS: disk, SegmentBytes: MinSegmentBytes}))
	l.Start()
	if err := l.AppendWait(Entry{Data: payload(1, 1, 100)}); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(w.wait(1), l.Close()); err != nil || calls.Load() < 3 {
		t.Errorf("after %d calls of fallocate: %v", calls.Load(), err)
	}
}

// A full disk is a warning while the active segment has space, and a failure when the next is
// needed.
func TestFullDiskWarnsBeforeItFails(t *testing.T) {
	mem := vfs.NewMem()
	var full atomic.Bool
	disk := onWrite(mem, func(op errorfs.Op) error {
		if full.Load() && (op.Kind == errorfs.OpCreate || op.Kind == errorfs.OpFilePreallocate) && strings.HasSuffix(op.Path, spareSuffix) {
			return syscall.ENOSPC
		}
		return nil
	})
	w := newWitness()
	o := w.watch(Options{FS: disk, SegmentBytes: MinSegmentBytes, Compression: CompressionNone})
	l := mustOpen(t, o)
	l.Start()
	n := 0
	add := func(bytes int) error {
		n++
		if err := l.AppendWait(Entry{Data: payload(1, Index(n), bytes)}); err != nil {
			return err
		}
		return w.wait(n)
	}
	if err := add(100); err != nil {
		t.Fatal(err)
	}
	l.waitPrepared()
	full.Store(true)
	// Use up the prepared segment.
	for l.waitPrepared(); l.NoSpace() == nil; l.waitPrepared() {
		if err := add(3000); err != nil {
			t.Fatalf("the log failed before it warned: %v", err)
		}
		if n > 100 {
			t.Fatal("no warning of a full disk")
		}
	}
	if !errors.Is(l.NoSpace(), syscall.ENOSPC) {
		t.Errorf("NoSpace returned %v", l.NoSpace())
	}
	if err := add(10); err != nil {
		t.Fatalf("the active segment has space, but: %v", err)
	}
	acked := n
	var err error
	for err == nil && n < acked+100 {
		err = add(3000)
	}
	if !errors.Is(err, syscall.ENOSPC) || !errors.Is(err, ErrFailed) {
		t.Errorf("without a next segment, the log returned %v", err)
	}
	if err := l.Close(); !errors.Is(err, ErrFailed) {
		t.Errorf("Close returned %v", err)
	}
	full.Store(false)
	got, err := recovered(mem, Options{SegmentBytes: MinSegmentBytes, AppliedIndex: Index(w.count())})
	if err != nil || len(got) < w.count() {
		t.Errorf("with space again, %d of %d entries came back: %v", len(got), w.count(), err)
	}
}

// Truncation frees files, so NoSpace clears without a restart.
func TestTruncateFrontClearsNoSpace(t *testing.T) {
	mem := vfs.NewMem()
	var full atomic.Bool
	disk := onWrite(mem, func(op errorfs.Op) error {
		if full.Load() && op.Kind == errorfs.OpCreate && strings.HasSuffix(op.Path, spareSuffix) {
			return syscall.ENOSPC
		}
		return nil
	})
	w := newWitness()
	l := mustOpen(t, w.watch(Options{FS: disk, SegmentBytes: MinSegmentBytes, Compression: CompressionNone}))
	l.Start()
	n := 0
	add := func() {
		n++
		if err := l.AppendWait(Entry{Data: payload(1, Index(n), 3000)}); err != nil {
			t.Fatal(err)
		}
		if err := w.wait(n); err != nil {
			t.Fatal(err)
		}
	}
	for len(l.segmentNames()) < 4 {
		add()
	}
	l.waitPrepared()
	full.Store(true)
	for l.NoSpace() == nil {
		add()
		l.waitPrepared()
	}
	for range 20 { // several segments' worth, all from recycled files
		if err := l.TruncateFront(l.LastIndex()); err != nil {
			t.Fatal(err)
		}
		l.waitFor(func() bool { return l.spares.ready != nil })
		if err := l.NoSpace(); err != nil {
			t.Fatalf("a segment is ready, but NoSpace returned: %v", err)
		}
		add()
	}
	full.Store(false)
	mustClose(t, l)
}

// waitPrepared waits until the preparer has a segment ready or has found the disk full.
func (l *Log) waitPrepared() {
	l.waitFor(func() bool { return l.spares.ready != nil || l.spares.noSpace != nil })
}

// waitFor waits until the preparer makes done true, or the log fails.
func (l *Log) waitFor(done func() bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for !done() && l.failed == nil {
		l.sparesChanged.Wait()
	}
}

func (l *Log) segmentNames() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var names []string
	for _, s := range l.segments {
		names = append(names, s.name)
	}
	return names
}
