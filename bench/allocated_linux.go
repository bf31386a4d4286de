package bench

import (
	"fmt"
	"io/fs"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// allocatedBytes returns the disk space that the files under dir occupy, not counting holes.
func allocatedBytes(dir string) (total uint64, err error) {
	err = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		var st unix.Stat_t
		if err == nil {
			err = unix.Lstat(path, &st)
		}
		total += uint64(st.Blocks) * 512 // st_blocks is always in units of 512 bytes
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("bench: what %s takes of the disk: %w", dir, err)
	}
	return total, nil
}
