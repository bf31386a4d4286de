//go:build unix

package server

import "golang.org/x/sys/unix"

// openFileLimit returns the soft limit of open files, which Go has raised to the hard one.
func openFileLimit() (files uint64, known bool) {
	var limit unix.Rlimit
	err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit)
	return uint64(limit.Cur), err == nil
}
