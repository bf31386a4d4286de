package wal

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/harepost/harepost/test/must"
)

// scrubOptions make segments of a few entries, whose bytes can be found in the files.
func scrubOptions(fs vfs.FS) Options {
	return Options{FS: fs, SegmentBytes: 32 << 10, FrameBytes: 4 << 10, MaxEntryBytes: 4 << 10, Compression: CompressionNone}
}

func appendAll(t *testing.T, l *Log, w *witness, n int, text string) {
	t.Helper()
	for range n {
		acked := w.count()
		if err := errors.Join(l.Append(Entry{Data: bytes.Repeat([]byte(text), 500)}), w.wait(acked+1)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestScrubLeavesNoBytesOfEarlierEntries(t *testing.T) {
	for entries := 0; entries < 80; entries += 7 {
		fs, w := vfs.NewMem(), newWitness()
		l := mustOpen(t, w.watch(scrubOptions(fs)))
		l.Start()
		for range entries { // the truncations fill the log with recycled files
			appendAll(t, l, w, 1, "secret")
			if err := l.TruncateFront(l.NextIndex()); err != nil {
				t.Fatal(err)
			}
		}
		err := l.Scrub(t.Context(), func(last Index) error {
			appendAll(t, l, w, 25, "public")
			return l.TruncateFront(last + 1)
		})
		if err != nil {
			t.Fatal(err)
		}
		mustClose(t, l)
		for name, content := range imageOf(t, fs) {
			if bytes.Contains(content, []byte("secret")) {
				t.Errorf("after %d entries, %s has bytes of a scrubbed one", entries, name)
			}
		}
		if got, err := recovered(fs, scrubOptions(fs)); err != nil || len(got) != 25 || got[0].Index != Index(entries+1) {
			t.Errorf("after %d entries, %d later ones came back: %v", entries, len(got), err)
		}
	}
}

func TestScrubbedBytesStayDeletedAfterPowerCut(t *testing.T) {
	for name, before := range map[string]func(*testing.T, *Log){
		"in segments": func(*testing.T, *Log) {},
		// The next scrub then neither starts a segment nor drops any.
		"in recycled files": func(t *testing.T, l *Log) {
			refused := errors.New("refused")
			if err := l.Scrub(t.Context(), func(Index) error { return refused }); !errors.Is(err, refused) {
				t.Fatal(err)
			}
			l.mu.Lock()
			first := l.segments[0]
			l.mu.Unlock()
			must.NoError(t, l.TruncateFront(l.NextIndex()))
			l.waitFor(func() bool { return first.removed })
		},
	} {
		t.Run(name, func(t *testing.T) {
			mem, w := vfs.NewCrashableMem(), newWitness()
			l := mustOpen(t, w.watch(scrubOptions(mem)))
			defer mustClose(t, l)
			l.Start()
			appendAll(t, l, w, 1, "secret")
			before(t, l)
			must.NoError(t, l.Scrub(t.Context(), func(last Index) error { return l.TruncateFront(last + 1) }))
			for name, content := range imageOf(t, mem.CrashClone(vfs.CrashCloneCfg{})) {
				if bytes.Contains(content, []byte("secret")) {
					t.Errorf("%s has come back with bytes of a scrubbed entry", name)
				}
			}
		})
	}
}

func TestScrubOfIdleLogSurvivesPowerCutBeforeEveryOperation(t *testing.T) {
	disk, w, rng := vfs.NewCrashableMem(), newWitness(), rand.New(rand.NewPCG(1, 2))
	var cuts []*vfs.MemFS // guarded by w.mu
	l := mustOpen(t, w.watch(scrubOptions(onWrite(disk, func(errorfs.Op) error {
		w.mu.Lock()
		defer w.mu.Unlock()
		if len(w.acked) == 20 {
			cuts = append(cuts, disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50, RNG: rng}))
		}
		return nil
	}))))
	l.Start()
	appendAll(t, l, w, 20, "secret")
	if err := l.Scrub(t.Context(), func(last Index) error { return l.TruncateFront(last + 1) }); err != nil {
		t.Fatal(err)
	}
	mustClose(t, l)
	for i, cut := range append(cuts, disk) {
		l := mustOpen(t, newWitness().watch(scrubOptions(cut)))
		if next := l.NextIndex(); next != 21 {
			t.Errorf("after cut %d, the next index is %d", i, next)
		}
		mustClose(t, l)
	}
}

func TestFailedScrubsNeitherFailNorGrowTheLog(t *testing.T) {
	w, full, refused := newWitness(), false, errors.New("refused")
	l := mustOpen(t, w.watch(scrubOptions(onWrite(vfs.NewMem(), func(op errorfs.Op) error {
		w.mu.Lock()
		defer w.mu.Unlock()
		if full && op.Kind == errorfs.OpCreate {
			return syscall.ENOSPC
		}
		return nil
	}))))
	defer mustClose(t, l)
	l.Start()
	appendAll(t, l, w, 1, "secret")
	for range 5 {
		if err := l.Scrub(t.Context(), func(Index) error { return refused }); !errors.Is(err, refused) {
			t.Fatal(err)
		}
	}
	if n := l.SizeBytes(); n > 64<<10 {
		t.Errorf("the log has grown to %d bytes", n)
	}
	w.mu.Lock()
	full = true
	w.mu.Unlock()
	var err error
	for range 2 { // the first may find a prepared file
		appendAll(t, l, w, 1, "secret")
		err = l.Scrub(t.Context(), func(last Index) error { return l.TruncateFront(last + 1) })
	}
	if !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("scrub on a full disk: %v", err)
	}
	appendAll(t, l, w, 1, "public")
}
