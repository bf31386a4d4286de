//go:build linux || darwin

package conns

import (
	"net"

	"golang.org/x/sys/unix"
)

// maxUnsentBytes is about how much the kernel queues for a client that does not read.
const maxUnsentBytes = 32 << 10

// limitUnsent keeps unread responses out of the kernel, which would buffer megabytes for
// each socket, outside responseBudget. Unlike a small send buffer, it does not limit
// the bytes in transit. The connection works without it, so errors are ignored.
func limitUnsent(c *net.TCPConn) {
	if raw, err := c.SyscallConn(); err == nil {
		raw.Control(func(fd uintptr) {
			unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsentBytes)
		})
	}
}
