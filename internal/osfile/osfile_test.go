package osfile

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func expectContent(t *testing.T, name, want string) {
	t.Helper()
	if got, err := os.ReadFile(name); string(got) != want || err != nil {
		t.Errorf("%s holds %q, %v; want %q", name, got, err, want)
	}
}

func TestOpenFileCanBeRenamed(t *testing.T) {
	name := filepath.Join(t.TempDir(), "spare")
	f, err := FS.Create(name, vfs.WriteCategoryUnspecified)
	must(t, err)
	must(t, FS.Rename(name, name+".wal"))
	_, err = f.WriteAt([]byte("entry"), 0)
	must(t, errors.Join(err, f.SyncData(), f.Close()))
	f, err = FS.OpenReadWrite(name+".wal", vfs.WriteCategoryUnspecified)
	must(t, err)
	must(t, errors.Join(FS.Rename(name+".wal", name), f.Close()))
	expectContent(t, name, "entry")
}

// Snapshots are hard links to the files of the state.
func TestCreateLeavesOtherLinksIntact(t *testing.T) {
	name := filepath.Join(t.TempDir(), "table")
	must(t, os.WriteFile(name, []byte("rows"), 0o600))
	must(t, FS.Link(name, name+".link"))
	f, err := FS.Create(name, vfs.WriteCategoryUnspecified)
	must(t, err)
	must(t, f.Close())
	expectContent(t, name, "")
	expectContent(t, name+".link", "rows")
}

func TestDirLockFollowsRenameUntilClosed(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	must(t, os.Mkdir(dir+".restoring", 0o700))
	lock, err := LockDir(dir + ".restoring")
	must(t, err)
	must(t, os.Rename(dir+".restoring", dir))
	if _, err := LockDir(dir); !errors.Is(err, syscall.EAGAIN) {
		t.Fatalf("second lock: %v, want EAGAIN", err)
	}
	must(t, errors.Join(lock.Close(), lock.Close()))
	lock, err = LockDir(dir)
	must(t, errors.Join(err, lock.Close()))
}

func TestClaimedFileIsNotRemoved(t *testing.T) {
	f, err := os.CreateTemp(t.TempDir(), "")
	must(t, err)
	if !Claim(f) || RemoveUnclaimed(f.Name()) == nil {
		t.Fatal("the claim did not protect the file")
	}
	must(t, Release(f, func(name string) error { return os.Rename(name, name+".done") }))
	must(t, RemoveUnclaimed(f.Name()+".done"))
}

func TestPipeHasDataOnlyWhileBytesAreUnread(t *testing.T) {
	r, w, err := os.Pipe()
	must(t, err)
	defer r.Close()
	before := PipeHasData(r, 0)
	_, err = w.WriteString("x")
	must(t, errors.Join(err, w.Close()))
	unread := PipeHasData(r, 0)
	_, err = r.Read(make([]byte, 1))
	must(t, err)
	if after := PipeHasData(r, 0); before || !unread || after {
		t.Errorf("empty: %t, with a byte: %t, drained and closed: %t", before, unread, after)
	}
}
