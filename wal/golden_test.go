package wal

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/test/must"
)

// The samples have a sealed, a truncated and an open segment, partly compressed.
const (
	firstSample   = "testdata/v1"       // written by the first release; trailing zeros are trimmed
	currentSample = "testdata/v1-sized" // its headers record the size of the file
)

func TestReadsTheFirstFormat(t *testing.T) {
	var want []Entry
	synctest.Test(t, func(t *testing.T) { want, _ = goldenLog(t) })
	for _, dir := range []string{firstSample, currentSample} {
		got, err := recovered(readSample(t, dir).disk(t), Options{})
		if err == nil {
			err = prefixOf(got, want, len(want))
		}
		if err != nil {
			t.Errorf("%s: %v", dir, err)
		}
	}
}

// HAREPOST_GOLDEN=1 regenerates the sample, which is valid only for an unreleased format.
func TestWritesTheCurrentSample(t *testing.T) {
	var written image
	synctest.Test(t, func(t *testing.T) { _, written = goldenLog(t) })
	if os.Getenv("HAREPOST_GOLDEN") != "" {
		for name, b := range written {
			must.NoError(t, os.WriteFile(filepath.Join(currentSample, name), b, 0o644))
		}
	}
	if !written.equal(readSample(t, currentSample)) {
		t.Errorf("the log differs from %s: a change needs a new sample, and a new version if a release cannot read it", currentSample)
	}
}

func readSample(t *testing.T, dir string) image {
	t.Helper()
	files, err := os.ReadDir(dir)
	must.NoError(t, err)
	m := image{}
	for _, f := range files {
		m[f.Name()] = readFile(t, vfs.Default, filepath.Join(dir, f.Name()))
	}
	return m
}

// goldenLog writes the same bytes each time.
func goldenLog(t *testing.T) ([]Entry, image) {
	fs := vfs.NewMem()
	w := newWitness()
	o := w.watch(Options{FS: fs, SegmentBytes: MinSegmentBytes, Identity: [16]byte{0x11, 0x22, 0x33}, Rand: bytes.NewReader(make([]byte, 64)),
		Now: func() time.Time { return time.Unix(1_790_000_000, 0) }})
	l := mustOpen(t, o)
	l.Start()
	var want []Entry
	add := func(e Entry) {
		e.Index = Index(len(want) + 1)
		if err := l.Append(e); err != nil {
			t.Fatal(err)
		}
		want = append(want, e)
		synctest.Sleep(2 * defaultLater) // until it is committed, and the mark written
	}
	rng := rand.New(rand.NewPCG(5, 5))
	for i := range 24 {
		add(Entry{Term: uint64(1 + i/10), Type: EntryType(i), Ext: slices.Repeat([]byte{7}, i%4), Data: payload(1, Index(i), 40*i)})
	}
	add(Entry{Term: 4, Data: bytes.Repeat(sendEntry(rng), 3)}) // compresses
	if err := l.TruncateBack(Index(len(want) - 2)); err != nil {
		t.Fatal(err)
	}
	want = want[:len(want)-2]
	add(Entry{Term: 5, Data: bytes.Repeat(sendEntry(rng), 3)})
	if err := l.SetStable([]byte("term 5, vote for 2")); err != nil {
		t.Fatal(err)
	}
	mustClose(t, l)
	m := imageOf(t, fs)
	for name := range m {
		if _, _, segment := parseSegmentName(name); !segment && name != metaName {
			delete(m, name)
		}
	}
	return want, m
}
