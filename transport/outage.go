package transport

import (
	"errors"
	"net"
	"syscall"

	"github.com/harepost/harepost/internal/syserr"
	"github.com/harepost/harepost/transport/internal/hostname"
)

// An Outage names a failure on the sender's side, which says nothing about the target.
type Outage string

// The outages.
const (
	OutageProxy    Outage = "proxy"    // the forward proxy does not respond, or rejects the credentials
	OutageResolver Outage = "resolver" // the DNS resolver answers for no name
	OutageSockets  Outage = "sockets"  // descriptors or local ports have run out
)

// codeProxy marks a fault of the forward proxy itself. It never reaches a Result.
const codeProxy Code = "proxy"

// proxyFailure returns the fault of a proxy that has given no verdict on the target: it cannot be
// reached, hangs, closes, speaks another protocol or rejects the credentials.
func proxyFailure(detail string) *fault { return &fault{codeProxy, detail} }

// publicCode returns the code that a Result shows.
func (f *fault) publicCode() Code {
	switch {
	case f == faultProxyTimeout:
		return CodeTimeout
	case f.code == codeProxy:
		return CodeConnectionRefused
	}
	return f.code
}

// outageBehind returns the fault of the outage that has made an attempt end in f, or nil.
func (t *Transport) outageBehind(f *fault, req *Request, res *Result) *fault {
	switch {
	case f == faultNoResources:
		return f
	case f == faultInterrupted:
		return nil
	case f == faultLookup, f == faultLookupSilent, f == faultTimeoutDNS:
		return t.resolver.outage(res.Started)
	case t.dialer.proxy.serves(hostname.Normalize(req.Host), res.RemoteIP, req.Port):
		return t.dialer.proxy.checks.outage(f, req, res)
	}
	return nil
}

// outage returns the kind of a fault that outageBehind has returned.
func (f *fault) outage() Outage {
	switch f {
	case faultNoResources:
		return OutageSockets
	case faultResolver:
		return OutageResolver
	}
	return OutageProxy
}

// outOfPorts reports whether a connect has failed because no local port is free. A machine without an
// address of the target's family returns the same error, but then also for UDP, which has its own
// ports. Connecting a UDP socket sends nothing.
func outOfPorts(err error) bool {
	dial, ok := errors.AsType[*net.OpError](err)
	if !ok || dial.Addr == nil || !syserr.Is(err, syscall.EADDRNOTAVAIL) {
		return false
	}
	c, err := net.Dial("udp", dial.Addr.String())
	if err != nil {
		return syserr.NoSockets(err)
	}
	c.Close()
	return true
}
