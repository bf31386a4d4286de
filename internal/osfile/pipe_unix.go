//go:build unix

package osfile

import (
	"os"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// PipeHasData reports whether a pipe holds unread bytes. It reads none, and waits for the first up to a limit.
func PipeHasData(f *os.File, limit time.Duration) bool {
	if runtime.GOOS == "darwin" { // its poll reports an empty, closed pipe as readable
		info, err := f.Stat()
		return err == nil && info.Size() > 0
	}
	poll := []unix.PollFd{{Fd: int32(f.Fd()), Events: unix.POLLIN}}
	_, err := unix.Poll(poll, int(limit.Milliseconds()))
	return err == nil && poll[0].Revents&unix.POLLIN != 0
}

// SocketHasData reports whether a socket holds unread bytes. It neither reads nor waits.
func SocketHasData(f *os.File) bool {
	n, _, err := unix.Recvfrom(int(f.Fd()), make([]byte, 1), unix.MSG_PEEK|unix.MSG_DONTWAIT)
	return err == nil && n > 0
}
