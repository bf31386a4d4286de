package wal

import (
	"errors"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/harepost/harepost/test/must"
)

// A restarted process sees all that the last one wrote, synced or not. The tests in this file thus
// reopen the same disk, and only then cut the power. A restart on a CrashClone would hide a missing
// sync, because a clone makes all that it keeps durable.

// stableAfterPowerCut returns the stable bytes that a disk has without its unsynced data.
func stableAfterPowerCut(t *testing.T, mem *vfs.MemFS) string {
	t.Helper()
	l := mustOpen(t, Options{FS: mem.CrashClone(vfs.CrashCloneCfg{}), Logger: quiet})
	defer mustClose(t, l)
	return string(l.Stable())
}

// A failed Open may leave the directory or meta unsynced. The next Open finds them and must sync them.
func TestVoteAfterFailedFirstOpenSurvivesPowerCut(t *testing.T) {
	failedDirectorySync := false
	for at := 0; ; at++ {
		mem := vfs.NewCrashableMem()
		var ops []errorfs.Op
		l, err := Open(testDir, Options{Logger: quiet, FS: onWrite(mem, func(op errorfs.Op) error {
			if ops = append(ops, op); len(ops) == at+1 {
				return syscall.EIO
			}
			return nil
		})})
		if len(ops) <= at { // every operation has had its turn
			must.NoError(t, err)
			_ = l.Close() // its first operation fails
			break
		}
		if !errors.Is(err, syscall.EIO) {
			t.Fatalf("operation %d (%+v) failed, but Open returned %v", at, ops[at], err)
		}
		if ops[at].Kind == errorfs.OpFileSync && ops[at].Path == testDir && exists(mem, testDir+"/"+metaName) {
			failedDirectorySync = true
		}
		l = mustOpen(t, Options{FS: mem, Logger: quiet})
		must.NoError(t, l.SetStable([]byte("vote")))
		got := stableAfterPowerCut(t, mem)
		mustClose(t, l)
		if got != "vote" {
			t.Fatalf("operation %d (%+v) failed; after a restart, a vote and a power cut, the stable bytes are %q", at, ops[at], got)
		}
	}
	if !failedDirectorySync {
		t.Error("no sync of the directory failed after the creation of meta")
	}
}

// A node acts on the vote that it finds at its start, even if the sync of that vote failed.
func TestUnsyncedVoteFoundAtRestartSurvivesPowerCut(t *testing.T) {
	mem := vfs.NewCrashableMem()
	failing := false
	l := mustOpen(t, Options{Logger: quiet, FS: onWrite(mem, func(op errorfs.Op) error {
		if failing && op.Kind == errorfs.OpFileSyncData {
			return syscall.EIO
		}
		return nil
	})})
	failing = true
	if err := errors.Join(l.SetStable([]byte("vote")), l.Close()); !errors.Is(err, syscall.EIO) {
		t.Fatalf("SetStable and Close returned %v", err)
	}
	l = mustOpen(t, Options{FS: mem, Logger: quiet})
	defer mustClose(t, l)
	must.Equal(t, "stable bytes after the restart", string(l.Stable()), "vote")
	must.Equal(t, "stable bytes after the power cut", stableAfterPowerCut(t, mem), "vote")
}

// Open removes a segment whose creation was interrupted. If a power cut brought it back beside the
// next segment, which has the same number, the log could not be opened.
func TestUnfinishedSegmentStaysRemovedAfterPowerCut(t *testing.T) {
	mem := vfs.NewCrashableMem()
	var failing atomic.Bool
	w := newWitness()
	l := mustOpen(t, w.watch(scrubOptions(onWrite(mem, func(op errorfs.Op) error {
		if failing.Load() && op.Kind == errorfs.OpFileSync && op.Path == testDir {
			return syscall.EIO
		}
		return nil
	}))))
	l.Start()
	appendAll(t, l, w, 2, "x")
	failing.Store(true)
	if err := errors.Join(l.TruncateBack(1), l.Close()); !errors.Is(err, syscall.EIO) {
		t.Fatalf("TruncateBack and Close returned %v", err)
	}
	must.Equal(t, "segments after the failure", len(imageOf(t, mem).segments()), 2)

	l = mustOpen(t, newWitness().watch(scrubOptions(mem)))
	defer mustClose(t, l)
	must.Equal(t, "entries copied, which would sync the directory", l.Recovery().CopiedEntries, 0)
	must.Equal(t, "segments after a restart and a power cut", len(imageOf(t, mem.CrashClone(vfs.CrashCloneCfg{})).segments()), 1)
}
