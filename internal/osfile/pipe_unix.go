//go:build unix

package osfile

import (
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// PipeHasData reports whether a pipe holds unread bytes. It neither reads nor waits.
func PipeHasData(f *os.File) bool {
	if runtime.GOOS == "darwin" { // its poll reports an empty, closed pipe as readable
		info, err := f.Stat()
		return err == nil && info.Size() > 0
	}
	poll := []unix.PollFd{{Fd: int32(f.Fd()), Events: unix.POLLIN}}
	_, err := unix.Poll(poll, 0)
	return err == nil && poll[0].Revents&unix.POLLIN != 0
}
