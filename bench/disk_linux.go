package bench

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// findDisk returns the disk that holds dir.
func findDisk(dir string) disk {
	d := disk{dir: dir}
	var st unix.Stat_t
	if unix.Stat(dir, &st) != nil {
		return d
	}
	link, err := os.Readlink(fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(uint64(st.Dev)), unix.Minor(uint64(st.Dev))))
	if err == nil {
		d.name = filepath.Base(link)
	}
	return d
}

// flush writes the file system's dirty pages, so that they do not count in a later sample.
func (d disk) flush() error {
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
	switch int64(fs.Type) {
	case unix.EXT4_SUPER_MAGIC:
		return "ext4"
	case unix.XFS_SUPER_MAGIC:
		return "xfs"
	case unix.BTRFS_SUPER_MAGIC:
		return "btrfs"
	case unix.TMPFS_MAGIC:
		return "tmpfs"
	case unix.RAMFS_MAGIC:
		return "ramfs"
	case unix.OVERLAYFS_SUPER_MAGIC:
		return "overlay"
	default:
		return fmt.Sprintf("type %#x", fs.Type)
	}
}
