//go:build unix

package localdir

import "golang.org/x/sys/unix"

// ShareFileSystem reports whether two directories are known to be on one file system.
func ShareFileSystem(a, b string) bool {
	var x, y unix.Stat_t
	return unix.Stat(a, &x) == nil && unix.Stat(b, &y) == nil && x.Dev == y.Dev
}
