package system

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"testing"

	"github.com/harepost/harepost/test/harnesstest"
)

func TestAllocatedBytesSumsNestedFiles(t *testing.T) {
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "below"), 0o700); err != nil {
		t.Fatal(err)
	}
	const size = 1 << 20
	for _, name := range []string{"a", "below/b"} {
		f, err := os.Create(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		// Synced, since some file systems give a file its blocks only then.
		if _, err := f.Write(make([]byte, size)); err != nil {
			t.Fatal(err)
		}
		if err := f.Sync(); err != nil {
			t.Fatal(err)
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := AllocatedBytes(dir); err != nil || got < size || got > 3*size {
		t.Errorf("two files of %d bytes take %d, %v", size, got, err)
	}
	if _, err := AllocatedBytes(filepath.Join(dir, "none")); err == nil {
		t.Error("no error for a missing directory")
	}
}

func TestWrittenOfStat(t *testing.T) {
	got, err := writtenOfStat([]byte("  120 3 4096 50   80 20 2048 70 0 90 120 0 0 0 0 10 5\n"))
	if err != nil || got != 2048*512 {
		t.Errorf("%d, %v; want %d", got, err, 2048*512)
	}
	for _, bad := range []string{"", "1 2 3 4 5 6", "1 2 3 4 5 6 x"} {
		if got, err := writtenOfStat([]byte(bad)); err == nil {
			t.Errorf("%q: %d", bad, got)
		}
	}
}

// Other processes may write too, so the test checks only a lower bound.
func TestDiskCountsFlushedBytes(t *testing.T) {
	d := FindDisk(t.TempDir())
	if d.Name == "" {
		harnesstest.Missing(t, "set TMPDIR to a directory on a disk: no block device is known of %s", d.dir)
	}
	before, err := d.WrittenBytes()
	if err != nil {
		t.Fatal(err)
	}
	const size = 4 << 20
	noise := make([]byte, size)
	if _, err := rand.Read(noise); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(d.dir, "noise"), noise, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := d.Flush(); err != nil {
		t.Fatal(err)
	}
	after, err := d.WrittenBytes()
	if err != nil || after < before+size {
		t.Errorf("the disk wrote %d bytes more after %d were flushed, %v", after-before, size, err)
	}
}
