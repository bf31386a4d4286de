package transport

import (
	"net"
	"net/netip"
	"os"
	"syscall"
	"testing"

	"github.com/harepost/harepost/test/must"
)

// A lack of sockets is the server's outage, not the receiver's failure.
func TestSocketsRunOut(t *testing.T) {
	t.Parallel()
	runInNamespace(t, "TestInsideNamespaceWithoutAddresses")
}

// The loopback interface of a new namespace is down, so no connection is possible.
func TestInsideNamespaceWithoutAddresses(t *testing.T) {
	if os.Getenv(insideVariable) == "" {
		t.Skip("runs inside TestSocketsRunOut")
	}
	addr := netip.AddrPortFrom(netip.IPv6Loopback(), 80)
	tr := open(t, func(o *Options) { o.Resolver = "127.0.0.1:53" })
	wantOutage(t, "no IPv6 address", do(tr, named(addr, "::1")), "")

	var limit syscall.Rlimit
	must.NoError(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	must.NoError(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Max: limit.Max}))
	defer syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)
	for _, host := range []string{"127.0.0.1", "hooks.example"} {
		wantOutage(t, host, do(tr, named(addr, host)), OutageSockets)
	}
}

func TestNoLocalPortIsALackOfSockets(t *testing.T) {
	addr := net.TCPAddrFromAddrPort(receiver(t, discard))
	err := &net.OpError{Op: "dial", Net: "tcp", Addr: addr, Err: os.NewSyscallError("connect", syscall.EADDRNOTAVAIL)}
	if f := connectFault(err); f != faultNoResources {
		t.Error(f)
	}
}
