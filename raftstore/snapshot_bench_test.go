package raftstore

import (
	"bytes"
	"io"
	"testing"

	"github.com/harepost/harepost/internal/osfile"
)

// BenchmarkSnapshot measures throughput on the real disk. Sending reads and checksums the files.
// Receiving checksums, writes, syncs and opens them.
func BenchmarkSnapshot(b *testing.B) {
	fs := osfile.FS
	dir := b.TempDir()
	st := NewState(b, fs, dir+"/state")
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
			noError(b, err)
			noError(b, r.Close())
		}
	})
	b.Run("receive", func(b *testing.B) {
		o.Dir = dir + "/receiver"
		to := openSnapshotsWith(b, o)
		b.SetBytes(m.Size)
		for b.Loop() {
			noError(b, receive(to, m, bytes.NewReader(stream)))
		}
	})
	b.Run("look", func(b *testing.B) {
		o.Dir = dir + "/receiver"
		_, data, _ := openSnapshotsWith(b, o).Newest()
		for b.Loop() {
			_, _, err := PeekState(fs, data)
			noError(b, err)
		}
	})
}
