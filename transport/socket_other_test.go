//go:build !linux

package transport

import (
	"net"
	"testing"
	"time"

	"github.com/harepost/harepost/internal/tcp"
)

// socketHungUp reports whether the peer has closed a socket. Unread bytes hide that.
func socketHungUp(fd uintptr) bool {
	_, err := tcp.ReceiveNow(fd, make([]byte, 1), true)
	return err != nil && err != tcp.ErrWouldBlock
}

// arrived gives the bytes written to a connection time to cross the loopback device.
// There is no portable way to ask whether they have.
func arrived(*testing.T, net.Conn) { time.Sleep(20 * time.Millisecond) }
