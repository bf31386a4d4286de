package system

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// FindDisk returns the disk that holds dir.
func FindDisk(dir string) Disk {
	d := Disk{dir: dir}
	var st unix.Stat_t
	if unix.Stat(dir, &st) != nil {
		return d
	}
	link, err := os.Readlink(fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(uint64(st.Dev)), unix.Minor(uint64(st.Dev))))
	if err == nil {
		d.Name = filepath.Base(link)
	}
	return d
}

// Flush writes the file system's dirty pages, so that they do not count in a later sample.
func (d Disk) Flush() error {
	dir, err := os.Open(d.dir)
	if err != nil {
		return fmt.Errorf("bench: flush: %w", err)
	}
	if err := errors.Join(unix.Syncfs(int(dir.Fd())), dir.Close()); err != nil {
		return fmt.Errorf("bench: flush %s: %w", d.dir, err)
	}
	return nil
}

// filesystem returns the type of the file system that holds dir.
func filesystem(dir string) string {
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err != nil {
		return "unknown"
	}
	names := map[int64]string{
		unix.EXT4_SUPER_MAGIC: "ext4", unix.XFS_SUPER_MAGIC: "xfs", unix.BTRFS_SUPER_MAGIC: "btrfs",
		unix.TMPFS_MAGIC: "tmpfs", unix.RAMFS_MAGIC: "ramfs", unix.OVERLAYFS_SUPER_MAGIC: "overlay",
	}
	return cmp.Or(names[int64(fs.Type)], fmt.Sprintf("type %#x", fs.Type))
}

// AllocatedBytes returns the disk space that the files under dir occupy, not counting holes.
func AllocatedBytes(dir string) (total uint64, err error) {
	err = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		var st unix.Stat_t
		if err == nil {
			err = unix.Lstat(path, &st)
		}
		total += uint64(st.Blocks) * 512 // st_blocks is always in units of 512 bytes
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("bench: measure the size of %s: %w", dir, err)
	}
	return total, nil
}
