package osfile

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A terabyteDisk has the given free space.
type terabyteDisk struct {
	vfs.FS
	freeBytes uint64
}

func (d terabyteDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{TotalBytes: 1 << 40, AvailBytes: d.freeBytes, UsedBytes: 1<<40 - d.freeBytes}, nil
}

func TestAsIfEmptyHidesOtherFilesUnlessLittleIsFree(t *testing.T) {
	for free, total := range map[uint64]uint64{99 << 30: 99 << 30, 1 << 30: 1 << 40} {
		usage, err := AsIfEmpty(terabyteDisk{freeBytes: free}).GetDiskUsage("data")
		must(t, err)
		if want := (vfs.DiskUsage{TotalBytes: total, AvailBytes: free, UsedBytes: total - free}); usage != want {
			t.Errorf("the usage is %+v, want %+v", usage, want)
		}
	}
}
