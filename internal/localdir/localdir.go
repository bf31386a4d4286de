// Package localdir creates and examines the local directories that hold data or backups, and words
// the advice for one that cannot be used. It has no goroutines.
package localdir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/harepost/harepost/internal/osfile"
)

// UnderSystemd reports whether this process is a service with a unit like the one in deploy/systemd.
func UnderSystemd() bool { return os.Getenv("STATE_DIRECTORY") != "" }

// ExplainDenied adds advice to an error that means that this process may not use a directory. It
// returns other errors unchanged.
func ExplainDenied(err error) error {
	switch isReadOnly := errors.Is(err, syscall.EROFS); {
	case !isReadOnly && !errors.Is(err, fs.ErrPermission):
		return err
	case UnderSystemd():
		return fmt.Errorf("%w: under systemd the directory must be outside /home, be listed in ReadWritePaths=, and belong to a permanent user: "+
			"stop the service, run `useradd --system harepost`, and give it the directory with chown", err)
	case isReadOnly:
		return fmt.Errorf("%w: choose a writable directory; in a container, mount a volume there", err)
	case os.Getuid() < 0: // Windows
		return fmt.Errorf("%w: give this user access to the directory, or choose another", err)
	}
	return fmt.Errorf("%w: give the directory to user %d with chown, or choose another", err, os.Getuid())
}

// A large file leaves this part of its disk free, up to maxSpareBytes. A server may share the disk, and
// refuses sends at half of that.
const sparePart, maxSpareBytes = 5, 2 << 30

// Space returns the free space on the disk of dir, and how much of it a backup or its copy must leave.
// Some file systems do not report it.
func Space(dir string) (freeBytes, spareBytes int64, known bool) {
	disk, err := osfile.FS.GetDiskUsage(dir)
	return int64(disk.AvailBytes), min(int64(disk.TotalBytes/sparePart), maxSpareBytes), err == nil
}

// Make creates dir and its parents, accessible only to the owner because they hold payloads. It
// syncs each parent, so that a power cut cannot remove a directory with acknowledged data.
func Make(dir string) error {
	dir = filepath.Clean(dir)
	parent := filepath.Dir(dir)
	if _, err := os.Stat(parent); errors.Is(err, fs.ErrNotExist) && parent != dir {
		if err := Make(parent); err != nil && !errors.Is(err, fs.ErrExist) { // another goroutine may have made it
			return err
		}
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	return Sync(parent)
}

// Sync makes the entries of a directory durable.
func Sync(dir string) error { return osfile.SyncDir(osfile.FS, dir) }
