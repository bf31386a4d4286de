package cmdtest

import (
	"net"
	"sync"
	"syscall"
)

// RefusingAddr returns a loopback address that refuses every connection. This process
// has bound its port and does not listen on it, so that no other program gets it.
var RefusingAddr = sync.OnceValue(func() *net.TCPAddr {
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		panic(err)
	}
	syscall.CloseOnExec(fd)
	if err := syscall.Bind(fd, &syscall.SockaddrInet4{}); err != nil { // on every address
		panic(err)
	}
	name, err := syscall.Getsockname(fd)
	if err != nil {
		panic(err)
	}
	return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: name.(*syscall.SockaddrInet4).Port}
})

// RefusingURL returns a target at RefusingAddr.
func RefusingURL() string { return "http://" + RefusingAddr().String() + "/" }
