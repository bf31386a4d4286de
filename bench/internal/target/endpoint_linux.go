package target

import (
	"errors"
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"
)

// newEndpoint listens on at. A second socket stays bound without listening, so that while the
// endpoint is down the port refuses connections but the kernel does not reassign it.
func newEndpoint(index, hosts int, at netip.AddrPort) (*endpoint, error) {
	d := &endpoint{index: index, hosts: hosts, conns: make(map[*endpointConn]struct{})}
	d.changed.L = &d.mu
	family := unix.AF_INET6
	if at.Addr().Is4() {
		family = unix.AF_INET
	}
	var err error
	if d.reserve, err = unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0); err != nil {
		return nil, fmt.Errorf("bench: receiver: reserve a port: %w", err)
	}
	port, err := reservePort(d.reserve, d.hosts, at)
	if err == nil {
		d.addr = netip.AddrPortFrom(at.Addr(), port)
		err = d.open()
	}
	if err != nil {
		return nil, errors.Join(err, unix.Close(d.reserve))
	}
	return d, nil
}

func reservePort(socket, hosts int, at netip.AddrPort) (port uint16, err error) {
	if err := unix.SetsockoptInt(socket, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1); err != nil {
		return 0, fmt.Errorf("bench: receiver: reserve a port: %w", err)
	}
	if err := stayOnLoopback(socket, hosts); err != nil {
		return 0, err
	}
	var want unix.Sockaddr = &unix.SockaddrInet6{Addr: at.Addr().As16(), Port: int(at.Port())}
	if at.Addr().Is4() {
		want = &unix.SockaddrInet4{Addr: at.Addr().As4(), Port: int(at.Port())}
	}
	if err := unix.Bind(socket, want); err != nil {
		return 0, fmt.Errorf("bench: receiver: reserve a port of %s: %w", at.Addr(), err)
	}
	bound, err := unix.Getsockname(socket)
	if err != nil {
		return 0, fmt.Errorf("bench: receiver: get the reserved port: %w", err)
	}
	switch b := bound.(type) {
	case *unix.SockaddrInet4:
		return uint16(b.Port), nil
	case *unix.SockaddrInet6:
		return uint16(b.Port), nil
	}
	return 0, fmt.Errorf("bench: receiver: get the reserved port: address %T", bound)
}

// releasePort closes the socket that reserves the port.
func (d *endpoint) releasePort() error { return unix.Close(d.reserve) }

// stayOnLoopback binds a wildcard socket to the loopback device, so that other machines cannot
// reach it. This needs no privileges since Linux 5.7.
func stayOnLoopback(socket, hosts int) error {
	if hosts == 1 {
		return nil
	}
	if err := unix.BindToDevice(socket, "lo"); err != nil {
		return fmt.Errorf("bench: receiver: bind a socket to the loopback device: %w", err)
	}
	return nil
}
