package server

import (
	"errors"
	"math"
	"net"

	"golang.org/x/sys/unix"
)

// noInterface is an index that no network interface has.
const noInterface = math.MaxInt32

// refuseNew makes the kernel refuse further connections to ln, while Accept still returns those that have
// begun. Linux has no call for that, but a listener that is tied to no real interface matches no
// new connection. Before Linux 5.7, this needs privileges.
func refuseNew(ln *net.TCPListener) error {
	raw, err := ln.SyscallConn()
	if err != nil {
		return err
	}
	var setErr error
	err = raw.Control(func(fd uintptr) {
		setErr = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_BINDTOIFINDEX, noInterface)
	})
	return errors.Join(err, setErr)
}
