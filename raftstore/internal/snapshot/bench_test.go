package snapshot

import (
	"bytes"
	"io"
	"testing"

	"github.com/harepost/harepost/internal/osfile"
	"github.com/harepost/harepost/raftstore/internal/rafttest"
)

// BenchmarkSnapshot measures throughput on the real disk. Sending reads and checksums the files.
// Receiving checksums, writes, syncs and opens them.
func BenchmarkSnapshot(b *testing.B) {
	fs := osfile.FS
	dir := b.TempDir()
	st := rafttest.NewState(b, fs, dir+"/state")
	st.Grow(100_000)
	o := snapshotOptions(b, fs)
	o.Dir = dir + "/sender"
	s := openSnapshotsWith(b, o)
	s.SetCheckpoint(st.FlushAndCheckpoint)
	publishOwn(b, s, st)
	m, stream := readNewest(b, s)
	b.Run("send", func(b *testing.B) {
		b.SetBytes(m.Size)
		for b.Loop() {
			_, r := openNewest(b, s)
			_, err := io.Copy(io.Discard, r)
			rafttest.NoError(b, err)
			rafttest.NoError(b, r.Close())
		}
	})
	b.Run("receive", func(b *testing.B) {
		o.Dir = dir + "/receiver"
		to := openSnapshotsWith(b, o)
		b.SetBytes(m.Size)
		for b.Loop() {
			rafttest.NoError(b, receive(to, m, bytes.NewReader(stream)))
		}
	})
	b.Run("look", func(b *testing.B) {
		o.Dir = dir + "/receiver"
		_, data, _ := openSnapshotsWith(b, o).Newest()
		for b.Loop() {
			_, _, err := PeekState(fs, data)
			rafttest.NoError(b, err)
		}
	})
}
