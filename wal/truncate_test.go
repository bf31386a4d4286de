package wal

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/test/must"
)

func TestTruncateFrontKeepsSegmentUntilItsLastEntryIsReleased(t *testing.T) {
	w := newWitness()
	o := w.watch(Options{FS: vfs.NewMem(), SegmentBytes: MinSegmentBytes})
	// Each run starts a segment. The first has the entries 1 and 2, and the second 3 and 4.
	for run := 1; run <= 2; run++ {
		l := mustOpen(t, o)
		l.Start()
		must.NoError(t, l.Append(Entry{}))
		must.NoError(t, l.Append(Entry{}))
		must.NoError(t, w.wait(2*run))
		mustClose(t, l)
	}
	l := mustOpen(t, o)
	defer mustClose(t, l)
	for _, c := range []struct{ keep, first Index }{
		{keep: 1, first: 1},
		{keep: 2, first: 1},
		{keep: 3, first: 3},
		{keep: 5, first: 3}, // the newest segment is never dropped
	} {
		must.NoError(t, l.TruncateFront(c.keep))
		if got := l.FirstIndex(); got != c.first {
			t.Errorf("after TruncateFront(%d) the log begins at %d, want %d", c.keep, got, c.first)
		}
	}
}
