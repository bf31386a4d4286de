package customer

import (
	"errors"
	"syscall"
)

// narrow gives a socket the segments of a real network and a small window. With loopback's
// segments of 64 KiB, the kernel would buffer a whole page, and the server would never wait.
func narrow(_, _ string, c syscall.RawConn) error {
	var err error
	controlErr := c.Control(func(fd uintptr) {
		err = errors.Join(
			syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG, 1400),
			syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, 16<<10))
	})
	return errors.Join(controlErr, err)
}
