// Package syserr recognises system errors by their POSIX names on every system.
//
// On Windows, constants such as syscall.ECONNRESET compile, but no call returns them.
// Use [Is] instead of errors.Is for them. The package has no goroutines.
package syserr

import (
	"errors"
	"syscall"
)

// Is reports whether err matches target, or this system's equivalent of target.
func Is(err, target error) bool {
	return errors.Is(err, target) || isEquivalent(err, target)
}

// DiskFull reports whether err means that the disk or the user's quota is full.
// Such a write can succeed later, when space has been freed.
func DiskFull(err error) bool { return Is(err, syscall.ENOSPC) || Is(err, syscall.EDQUOT) }

// NoSockets reports whether err means that there is no descriptor or memory for another socket.
func NoSockets(err error) bool {
	return Is(err, syscall.EMFILE) || Is(err, syscall.ENFILE) || Is(err, syscall.ENOBUFS) || Is(err, syscall.ENOMEM)
}
