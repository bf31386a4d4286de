package transport

import (
	"crypto/tls"
	"net"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

// socketHungUp reports whether the peer has closed a socket, even if data is unread.
func socketHungUp(fd uintptr) bool {
	fds := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}
	n, err := unix.Poll(fds, 0)
	return err == nil && n > 0 && fds[0].Revents&(unix.POLLRDHUP|unix.POLLHUP|unix.POLLERR) != 0
}

// arrived waits until the peer has received everything written to c, or has disconnected.
func arrived(t *testing.T, c net.Conn) {
	if tc, ok := c.(*tls.Conn); ok {
		c = tc.NetConn()
	}
	raw, err := c.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Error(err)
		return
	}
	awaitAcks(raw.Control)
}

// awaitAcks is arrived for the socket with this Control method.
func awaitAcks(control func(func(fd uintptr)) error) {
	for unacknowledged := 1; unacknowledged > 0; runtime.Gosched() {
		var ioctlErr error
		err := control(func(fd uintptr) {
			if unacknowledged, ioctlErr = unix.IoctlGetInt(int(fd), unix.SIOCOUTQ); socketHungUp(fd) {
				unacknowledged = 0
			}
		})
		if err != nil || ioctlErr != nil {
			return
		}
	}
}
