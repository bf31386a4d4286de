//go:build !linux

package transport

import (
	"net"
	"testing"

	"github.com/harepost/harepost/internal/tcp"
)

// socketHungUp reports whether the peer has closed a socket. Unread bytes hide that.
func socketHungUp(fd uintptr) bool {
	_, err := tcp.ReceiveNow(fd, make([]byte, 1), true)
	return err != nil && err != tcp.ErrWouldBlock
}

// arrived cannot wait here: there is no portable way to ask whether written bytes have
// reached the peer. The tests rely on the loopback device delivering them during the write.
func arrived(*testing.T, net.Conn) {}
