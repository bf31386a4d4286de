package osfile

import "golang.org/x/sys/unix"

// IsInMemory reports whether the files in dir take memory instead of space on a disk.
func IsInMemory(dir string) bool {
	var s unix.Statfs_t
	return unix.Statfs(dir, &s) == nil && (uint32(s.Type) == unix.TMPFS_MAGIC || uint32(s.Type) == unix.RAMFS_MAGIC)
}
