package wal

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/randtest"
)

// A write torn at any byte loses all its entries or none. Earlier entries survive, and later
// appends never revive the remains of that write.
func TestTornTailAtEveryByte(t *testing.T) {
	rng := randtest.Source(t)
	for range times(t, 50) {
		tornTail(t, rng)
	}
}

func tornTail(t *testing.T, rng *rand.Rand) {
	fs := vfs.NewMem()
	w := newWitness()
	o := w.watch(Options{FS: fs, SegmentBytes: MinSegmentBytes, Compression: Compression(1 + rng.IntN(2))})
	l := mustOpen(t, o)
	l.Start()
	var appended []Entry
	s := script{rounds: 1 + rng.IntN(6), perRound: 3, bytes: 60}
	if err := s.play(l, w, rng, &appended); err != nil {
		t.Fatal(err)
	}
	mustClose(t, l)
	whole := imageOf(t, fs)
	name := whole.segments()[0]
	frames := whole.frames(t, name)
	last := frames[len(frames)-1]
	if last.kind == kindMark { // tear the last commit, not its mark
		last = frames[len(frames)-2]
	}
	acked := int(last.first) - 1
	stale := make([]byte, len(whole[name])) // the file's earlier content: zeros or stale data
	if rng.IntN(2) == 0 {
		for i := range stale {
			stale[i] = byte(rng.Uint32())
		}
	}
	for cut := last.off; cut <= last.end(); cut++ {
		m := whole.clone()
		copy(m[name][cut:], stale[cut:])
		kept := acked
		if cut >= last.off+frameHeaderBytes+int64(last.storedBytes) {
			kept = len(appended)
		}
		disk := m.disk(t)
		got, err := recovered(disk, o)
		if err == nil {
			err = prefixOf(got, appended, kept)
		}
		if err == nil && len(got) != acked && len(got) != len(appended) {
			err = fmt.Errorf("half a commit came back: %d entries of %d or %d", len(got), acked, len(appended))
		}
		if err == nil && cut%5 == 0 {
			err = checkAppendable(disk, o, got)
		}
		if err != nil {
			t.Fatalf("frame at %d to %d cut at %d: %v", last.off, last.end(), cut, err)
		}
	}
}

// checkAppendable appends an entry to a recovered log, and checks over two restarts that exactly
// that entry was added.
func checkAppendable(fs vfs.FS, o Options, have []Entry) error {
	o.FS = fs
	w := newWitness()
	l, err := Open(testDir, w.watch(o))
	if err != nil {
		return err
	}
	l.Start()
	e := Entry{Term: 9, Index: Index(len(have) + 1), Data: []byte("afterwards")}
	if err := l.Append(e); err != nil {
		return err
	}
	if err := w.wait(1); err != nil {
		return err
	}
	if err := l.Close(); err != nil {
		return err
	}
	for range 2 {
		got, err := recovered(fs, o)
		if err != nil {
			return err
		}
		want := append(slices.Clone(have), e)
		if err := prefixOf(got, want, len(want)); err != nil {
			return fmt.Errorf("after one more entry: %w", err)
		}
	}
	return nil
}

// Power is cut before each disk operation, losing a random part of the unsynced data. The log must
// open, with every acknowledged entry and only appended entries.
func TestPowerCutBeforeEveryOperation(t *testing.T) {
	rng := randtest.Source(t)
	cuts := 0
	for round := 0; round < times(t, 8) || cuts < 400; round++ {
		if round == 100 {
			t.Fatalf("only %d power cuts in %d rounds", cuts, round)
		}
		cuts += powerCuts(t, rng)
	}
	t.Logf("%d power cuts", cuts)
}

type cutDisk struct {
	fs    *vfs.MemFS
	op    string
	acked int
	low   Index // entries below it may have been dropped
	have  int   // appended so far
}

func powerCuts(t *testing.T, rng *rand.Rand) int {
	mem := vfs.NewCrashableMem()
	w := newWitness()
	var cuts []cutDisk
	var appended []Entry
	var low Index
	choice := rand.New(rand.NewPCG(rng.Uint64(), 0)) // shared by the writer and the preparer; guarded by w.mu
	hook := func(op errorfs.Op) error {
		w.mu.Lock()
		defer w.mu.Unlock()
		percent := []int{0, 30, 70, 100}[choice.IntN(4)]
		clone := mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: choice})
		cuts = append(cuts, cutDisk{clone, fmt.Sprintf("%d %s@%d keeping %d%%", op.Kind, op.Path, op.Offset, percent), len(w.acked), low, len(appended)})
		return nil
	}
	o := w.watch(Options{FS: onWrite(mem, hook), SegmentBytes: MinSegmentBytes, Compression: CompressionNone, Identity: [16]byte{1}})
	if err := runWorkload(o, w, rng, &appended, &low); err != nil {
		t.Fatal(err)
	}
	for i, c := range cuts {
		got, err := recovered(c.fs, Options{SegmentBytes: MinSegmentBytes, AppliedIndex: Index(c.acked)})
		if err == nil {
			err = prefixAfterDrop(got, appended[:c.have], c.low, c.acked)
		}
		if err == nil && i%8 == 0 && (len(got) == 0 || got[0].Index == 1) {
			err = checkAppendable(c.fs, Options{SegmentBytes: MinSegmentBytes}, got)
		}
		if err != nil {
			t.Fatalf("power cut %d, before %s: %v", i, c.op, err)
		}
	}
	return len(cuts)
}

// Recovery may crash at any operation, repeatedly, and still reaches the same state.
func TestCrashDuringRecoveryAtEveryOperation(t *testing.T) {
	rng := randtest.Source(t)
	cuts := 0
	// The number of crash points varies, because some disks need no writes to recover.
	for round := 0; round < times(t, 20) || cuts < 20; round++ {
		if round == 100 {
			t.Fatalf("only %d crashes during recovery in %d rounds", cuts, round)
		}
		for _, disk := range tornDisks(t, rng) {
			cuts += recoverOften(t, rng, disk, 2)
		}
	}
	t.Logf("%d crashes during recovery", cuts)
}

// tornDisks returns disks after power cuts during commits, rotations and truncations. The first disk
// always ends with a torn write.
func tornDisks(t *testing.T, rng *rand.Rand) []*vfs.MemFS {
	mem := vfs.NewCrashableMem()
	w := newWitness()
	var disks []*vfs.MemFS // guarded by w.mu, as torn and tearing are
	var torn *vfs.MemFS
	tearing := false
	choice := rand.New(rand.NewPCG(rng.Uint64(), 0))
	// A path does not tell a segment from a spare: an open file keeps the name it was opened with.
	keep := func(op errorfs.Op) error {
		w.mu.Lock()
		defer w.mu.Unlock()
		if tearing && torn == nil && op.Kind == errorfs.OpFileSyncData {
			torn = tearLastWrite(mem, choice)
		}
		if len(w.acked) > 0 && choice.IntN(6) == 0 {
			disks = append(disks, mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50 * choice.IntN(3), RNG: choice}))
		}
		return nil
	}
	l := mustOpen(t, w.watch(Options{FS: onWrite(mem, keep), SegmentBytes: MinSegmentBytes, Compression: CompressionNone}))
	l.Start()
	var appended []Entry
	s := script{rounds: 8, perRound: 6, bytes: 2500}
	must.NoError(t, s.play(l, w, rng, &appended))
	w.mu.Lock()
	tearing = true
	w.mu.Unlock()
	must.NoError(t, l.Append(Entry{Data: payload(1, l.NextIndex(), 5000)})) // longer than a block of the disk
	must.NoError(t, w.wait(len(appended)+1))
	must.NoError(t, l.TruncateFront(l.LastIndex()/2))
	must.NoError(t, l.TruncateBack(l.LastIndex()-2))
	mustClose(t, l)
	if torn == nil {
		t.Fatal("no power cut tore a write: the test shows nothing")
	}
	rng.Shuffle(len(disks), func(i, j int) { disks[i], disks[j] = disks[j], disks[i] })
	return append([]*vfs.MemFS{torn}, disks[:min(len(disks), 2)]...)
}

// tearLastWrite returns a disk that has kept only a part of an unsynced frame, or nil if there is no
// such frame. At least every fourth power cut tears a frame that covers two blocks.
func tearLastWrite(mem *vfs.MemFS, rng *rand.Rand) *vfs.MemFS {
	for range 100 {
		disk := mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50, RNG: rng})
		if report, err := Verify(disk, testDir); err == nil && report.TornTail {
			return disk
		}
	}
	return nil
}

func recoverOften(t *testing.T, rng *rand.Rand, disk *vfs.MemFS, depth int) int {
	all := vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rng}
	want, err := recovered(disk.CrashClone(all), Options{SegmentBytes: MinSegmentBytes})
	if err != nil {
		t.Fatal(err)
	}
	var clones []*vfs.MemFS
	work := disk.CrashClone(all)
	hooked := onWrite(work, func(errorfs.Op) error {
		clones = append(clones, work.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50 * rng.IntN(3), RNG: rng}))
		return nil
	})
	if _, err := recovered(hooked, Options{SegmentBytes: MinSegmentBytes}); err != nil {
		t.Fatal(err)
	}
	cuts := len(clones)
	for i, c := range clones {
		got, err := recovered(c.CrashClone(all), Options{SegmentBytes: MinSegmentBytes})
		if err == nil {
			err = prefixOf(got, want, len(want))
		}
		if err != nil {
			t.Fatalf("recovery cut off before its operation %d: %v", i, err)
		}
		if depth > 1 && i%5 == 0 {
			cuts += recoverOften(t, rng, c, depth-1)
		}
	}
	return cuts
}
