package server

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/internal/localdir"
	"github.com/harepost/harepost/internal/syserr"
)

// handshakeTimeout limits a TLS handshake, during which the connection counts towards
// --max-connections.
const handshakeTimeout = 10 * time.Second

// unixSocketMode lets the owner and the group connect, as a local proxy does.
const unixSocketMode = 0o660

// listeners are the API's TCP and Unix listeners. At least one is set.
type listeners struct {
	tcp  net.Listener // optional; a tlsListener if cert is set
	unix net.Listener // optional; always plain HTTP
	cert *certificate // nil for plain HTTP

	inboxes net.Listener // optional; like tcp

	own []*net.TCPListener // the ports of tcp and inboxes, except those that systemd holds
}

// openListeners binds the configured addresses, except those for which systemd has passed a socket.
func openListeners(cfg Config) (ls listeners, err error) {
	defer func() {
		if err != nil {
			ls.close()
		}
	}()
	passed, err := inheritSockets()
	if err == nil {
		err = passed.checkAddresses(cfg.Listen, cfg.InboxListen, cfg.UnixSocket)
	}
	if err != nil {
		return ls, exit.With(exit.Usage, err)
	}
	ls.cert = cfg.certificate
	if cfg.Listen != "" {
		if ls.tcp, err = passed.listen(cfg.Listen, ls.bind); err != nil {
			return ls, fmt.Errorf("--listen: %w", err)
		}
	}
	if ls.cert != nil {
		ls.tcp = &tlsListener{ls.tcp, ls.cert.config()}
	}
	if cfg.InboxListen != "" {
		if ls.inboxes, err = passed.listen(cfg.InboxListen, ls.bind); err != nil {
			return ls, fmt.Errorf("--inbox-listen: %w", err)
		} else if ls.cert != nil {
			ls.inboxes = &tlsListener{ls.inboxes, ls.cert.config()}
		}
	}
	if cfg.UnixSocket != "" {
		if ls.unix, err = passed.listen(cfg.UnixSocket, listenUnix); err != nil {
			return ls, fmt.Errorf("--unix-socket: %w", err)
		}
	}
	return ls, nil
}

// bind opens a port, and adds it to own.
func (ls *listeners) bind(address string) (net.Listener, error) {
	ln, err := flagvalue.Listen(address)
	if err == nil {
		ls.own = append(ls.own, ln.(*net.TCPListener))
	}
	return ln, err
}

// all returns the non-nil listeners.
func (ls listeners) all() []net.Listener {
	var all []net.Listener
	for _, ln := range []net.Listener{ls.tcp, ls.unix, ls.inboxes} {
		if ln != nil {
			all = append(all, ln)
		}
	}
	return all
}

// close closes the listeners and removes the socket file, unless it is systemd's. It is idempotent.
func (ls listeners) close() {
	for _, ln := range ls.all() {
		ln.Close()
	}
}

// address returns the TCP address, or the zero value without a TCP listener.
func (ls listeners) address() netip.AddrPort {
	if ls.tcp == nil {
		return netip.AddrPort{}
	}
	return ls.tcp.Addr().(*net.TCPAddr).AddrPort()
}

// url returns the API's URL for a client on this machine.
func (ls listeners) url() string {
	a := ls.address()
	switch {
	case !a.IsValid():
		return "unix://" + ls.unix.Addr().String()
	case a.Addr().IsUnspecified():
		a = netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), a.Port())
	}
	if ls.cert != nil {
		return "https://" + a.String()
	}
	return "http://" + a.String()
}

// listenUnix binds a Unix socket. It replaces a stale socket that refuses connections, but never
// any other file.
func listenUnix(path string) (net.Listener, error) {
	if err := removeStaleSocket(path); err != nil {
		return nil, err
	}
	ln, err := net.Listen("unix", path)
	if err != nil {
		return nil, localdir.ExplainDenied(err)
	}
	if err := os.Chmod(path, unixSocketMode); err != nil {
		ln.Close()
		return nil, err
	}
	return ln, nil
}

func removeStaleSocket(path string) error {
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case info.Mode().Type() != fs.ModeSocket:
		return fmt.Errorf("%s exists and is not a socket", path)
	}
	conn, err := net.DialTimeout("unix", path, time.Second)
	if err == nil {
		conn.Close()
		return fmt.Errorf("another server is listening on %s", path)
	}
	if !syserr.Is(err, syscall.ECONNREFUSED) {
		return fmt.Errorf("%s exists and may be in use by another server: %w", path, err)
	}
	return os.Remove(path)
}
