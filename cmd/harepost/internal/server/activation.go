package server

import (
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
)

// firstActivatedFD is the descriptor of the first socket that systemd passes; see sd_listen_fds(3).
const firstActivatedFD = 3

// activated are the listeners that the service manager holds, and has passed to this process. Their
// sockets outlive the process, so the kernel queues connections during a restart.
type activated []net.Listener

// inheritSockets returns the passed sockets. It closes their descriptors and removes their variables, so
// that no child process inherits them.
func inheritSockets() (sockets activated, err error) {
	if os.Getenv("LISTEN_PID") != strconv.Itoa(os.Getpid()) {
		return nil, nil
	}
	count, _ := strconv.Atoi(os.Getenv("LISTEN_FDS"))
	for _, name := range []string{"LISTEN_PID", "LISTEN_FDS", "LISTEN_FDNAMES"} {
		os.Unsetenv(name)
	}
	for fd := firstActivatedFD; fd < firstActivatedFD+count; fd++ {
		file := os.NewFile(uintptr(fd), "descriptor "+strconv.Itoa(fd))
		ln, err := net.FileListener(file) // its copy is closed on exec
		file.Close()
		if err != nil {
			return sockets, fmt.Errorf("LISTEN_FDS: %w: the socket unit may have only ListenStream= lines", err)
		}
		sockets = append(sockets, ln)
	}
	return sockets, nil
}

// listen removes and returns the socket with an address. Without one, it binds the address.
func (a *activated) listen(address string, bind func(string) (net.Listener, error)) (net.Listener, error) {
	i := slices.IndexFunc(*a, func(ln net.Listener) bool { return hasAddress(ln, address) })
	if i < 0 {
		return bind(address)
	}
	ln := (*a)[i]
	*a = slices.Delete(*a, i, i+1)
	return ln, nil
}

// checkAddresses returns an error if a socket has none of the addresses. Serving it could expose the API
// where the settings do not, and ignoring it would leave its clients waiting.
func (a activated) checkAddresses(addresses ...string) error {
	for _, ln := range a {
		if !slices.ContainsFunc(addresses, func(address string) bool { return hasAddress(ln, address) }) {
			return fmt.Errorf("systemd has passed a socket on %s, which is not the address of --listen, --inbox-listen or --unix-socket: "+
				"give ListenStream= in the socket unit and that setting the same address", ln.Addr())
		}
	}
	return nil
}

// hasAddress reports whether a listener is bound to the address or the path of a flag.
func hasAddress(ln net.Listener, address string) bool {
	bound, isTCP := ln.Addr().(*net.TCPAddr)
	if !isTCP {
		return ln.Addr().String() == address
	}
	wanted, err := net.ResolveTCPAddr("tcp", address)
	if err != nil || wanted.Port != bound.Port {
		return false
	}
	return wanted.IP.Equal(bound.IP) || wanted.IP == nil && bound.IP.IsUnspecified()
}
