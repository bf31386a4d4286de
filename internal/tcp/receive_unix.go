//go:build unix && (!linux || portable)

package tcp

import "syscall"

// receive reads into p without waiting. It returns EAGAIN if nothing has arrived, and
// 0 bytes at the end of the stream. Go's sockets are in non-blocking mode.
func receive(fd uintptr, p []byte, flags int) (int, syscall.Errno) {
	for {
		n, _, err := syscall.Recvfrom(int(fd), p, flags)
		if err == nil {
			return n, 0
		}
		if err != syscall.EINTR {
			return 0, err.(syscall.Errno)
		}
	}
}
