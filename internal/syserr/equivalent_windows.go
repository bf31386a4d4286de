package syserr

import (
	"errors"
	"slices"
	"syscall"

	"golang.org/x/sys/windows"
)

// equivalents lists the errors that Windows returns in place of each POSIX error.
var equivalents = map[syscall.Errno][]syscall.Errno{
	syscall.EADDRINUSE:    {windows.WSAEADDRINUSE},
	syscall.EADDRNOTAVAIL: {windows.WSAEADDRNOTAVAIL},
	syscall.EAGAIN:        {windows.ERROR_SHARING_VIOLATION, windows.ERROR_LOCK_VIOLATION},
	syscall.ECONNABORTED:  {windows.WSAECONNABORTED},
	syscall.ECONNREFUSED:  {windows.WSAECONNREFUSED, windows.ERROR_CONNECTION_REFUSED},
	syscall.ECONNRESET:    {windows.WSAECONNRESET, windows.WSAECONNABORTED, windows.ERROR_NETNAME_DELETED},
	syscall.EDQUOT:        {windows.ERROR_DISK_QUOTA_EXCEEDED},
	syscall.EMFILE:        {windows.WSAEMFILE, windows.ERROR_TOO_MANY_OPEN_FILES},
	syscall.ENOBUFS:       {windows.WSAENOBUFS},
	syscall.ENOMEM:        {windows.ERROR_NOT_ENOUGH_MEMORY},
	syscall.ENOSPC:        {windows.ERROR_DISK_FULL, windows.ERROR_HANDLE_DISK_FULL},
	syscall.EPIPE:         {windows.ERROR_BROKEN_PIPE, windows.ERROR_NO_DATA, windows.WSAESHUTDOWN, windows.WSAECONNRESET, windows.WSAECONNABORTED},
}

func isEquivalent(err, target error) bool {
	posix, _ := target.(syscall.Errno)
	return slices.ContainsFunc(equivalents[posix], func(native syscall.Errno) bool { return errors.Is(err, native) })
}
