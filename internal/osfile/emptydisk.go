package osfile

import "github.com/cockroachdb/pebble/v2/vfs"

// EmptyDiskVariable makes a server process use [AsIfEmpty] if its value is "true". Only tests and
// demos set it.
const EmptyDiskVariable = "HAREPOST_TEST_EMPTY_DISK"

// minPlentyBytes is more than the disks that tests fill on purpose.
const minPlentyBytes = 2 << 30

// AsIfEmpty returns fs for a server whose data is thrown away. It reports a disk with plenty of free
// space as empty, so that the machine's other files do not cause the warning storage_low.
func AsIfEmpty(fs vfs.FS) vfs.FS { return emptyDiskFS{fs} }

type emptyDiskFS struct{ vfs.FS }

// GetDiskUsage leaves out the used space, unless little is free.
func (fs emptyDiskFS) GetDiskUsage(path string) (vfs.DiskUsage, error) {
	usage, err := fs.FS.GetDiskUsage(path)
	if usage.AvailBytes >= minPlentyBytes {
		usage.TotalBytes, usage.UsedBytes = usage.AvailBytes, 0
	}
	return usage, err
}

// Unwrap returns the wrapped file system.
func (fs emptyDiskFS) Unwrap() vfs.FS { return fs.FS }
