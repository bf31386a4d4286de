// Package diskfull tells the errors of a full disk from those of a broken one.
package diskfull

import (
	"errors"
	"runtime"
	"syscall"
)

// The numbers that Windows uses. Package syscall has no names for them.
const (
	windowsHandleDiskFull syscall.Errno = 39
	windowsDiskFull       syscall.Errno = 112
	windowsQuotaExceeded  syscall.Errno = 1295
)

// Is reports whether err means that the disk or the user's quota is full.
// Such a write can succeed later, when space has been freed.
func Is(err error) bool {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return true
	}
	return runtime.GOOS == "windows" &&
		(errors.Is(err, windowsHandleDiskFull) || errors.Is(err, windowsDiskFull) || errors.Is(err, windowsQuotaExceeded))
}
