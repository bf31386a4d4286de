//go:build !portable

package osfile

import (
	"os"
	"path/filepath"
	"testing"
	"unsafe"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"
)

// cachedPages returns how many pages of the first size bytes of f are in the page cache.
func cachedPages(t *testing.T, f vfs.File, size int) (cached int) {
	t.Helper()
	mapped, err := unix.Mmap(int(f.Fd()), 0, size, unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Munmap(mapped)
	pages := make([]byte, size/unix.Getpagesize())
	if _, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&mapped[0])), uintptr(size), uintptr(unsafe.Pointer(&pages[0]))); errno != 0 {
		t.Fatal(errno)
	}
	for _, p := range pages {
		cached += int(p & 1)
	}
	return cached
}

func TestDropCacheFreesPagesOfSyncedFile(t *testing.T) {
	const size = 4 << 20
	dir := t.TempDir()
	var stat unix.Statfs_t
	if err := unix.Statfs(dir, &stat); err != nil || stat.Type != unix.EXT4_SUPER_MAGIC && stat.Type != unix.XFS_SUPER_MAGIC {
		const advice = "set TMPDIR to a directory on ext4 or XFS; tmpfs and others may ignore the hint"
		if os.Getenv("HAREPOST_TEST_STRICT") == "true" {
			t.Fatal("cannot be skipped with HAREPOST_TEST_STRICT=true: " + advice)
		}
		t.Skip(advice)
	}
	f, err := FS.Create(filepath.Join(dir, "table"), vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.Write(make([]byte, size)); err != nil {
		t.Fatal(err)
	}
	if err := f.Sync(); err != nil {
		t.Fatal(err)
	}
	before := cachedPages(t, f, size)
	DropCache(f)
	if after := cachedPages(t, f, size); after > before/2 {
		t.Errorf("%d of %d pages are still cached", after, before)
	}
}
