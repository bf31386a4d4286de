//go:build unix

package tcp

import "golang.org/x/sys/unix"

// OpenFileLimit returns the soft limit of open files, which Go has raised to the hard one.
func OpenFileLimit() (files uint64, known bool) {
	var limit unix.Rlimit
	err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit)
	return uint64(limit.Cur), err == nil
}
