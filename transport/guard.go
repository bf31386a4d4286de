package transport

import (
	"net"
	"net/netip"
	"strings"

	"github.com/harepost/harepost/transport/internal/hostname"
)

// refusal is an error that wraps faultBlocked with the address that was refused.
type refusal struct{ address netip.Addr }

func (r *refusal) Error() string { return faultBlocked.Error() }
func (r *refusal) Unwrap() error { return faultBlocked }

// blockedIPv4 is every IPv4 range that is not the public Internet: the IANA
// special-purpose registry (RFC 6890 and its updates), multicast, class E, and
// Azure's platform address, which lies in public space.
var blockedIPv4 = prefixes(
	"0.0.0.0/8", "10.0.0.0/8", "100.64.0.0/10", "127.0.0.0/8", "169.254.0.0/16",
	"172.16.0.0/12", "192.0.0.0/24", "192.0.2.0/24", "192.31.196.0/24",
	"192.52.193.0/24", "192.88.99.0/24", "192.168.0.0/16", "192.175.48.0/24",
	"198.18.0.0/15", "198.51.100.0/24", "203.0.113.0/24", "224.0.0.0/4",
	"240.0.0.0/4", "168.63.129.16/32",
)

// globalIPv6 is the only IPv6 space IANA has given out; all else (loopback,
// mapped, translated, discard, unique local, link local, site local,
// multicast) is refused by being outside.
var globalIPv6 = netip.MustParsePrefix("2000::/3")

// blockedIPv6 lists the blocked ranges inside globalIPv6: IETF protocol assignments (including
// Teredo, benchmarking and ORCHID), documentation, 6to4 (which can embed any IPv4 address) and
// AS112.
var blockedIPv6 = prefixes("2001::/23", "2001:db8::/32", "2002::/16", "2620:4f:8000::/48", "3fff::/20")

// nat64 is the well-known prefix of RFC 6052: its last 32 bits are the IPv4
// address that will really be reached.
var nat64 = netip.MustParsePrefix("64:ff9b::/96")

func prefixes(list ...string) []netip.Prefix {
	out := make([]netip.Prefix, len(list))
	for i, s := range list {
		out[i] = netip.MustParsePrefix(s)
	}
	return out
}

// public reports whether a is an address of the public Internet. a is
// unmapped and has no zone.
func public(a netip.Addr) bool {
	if a.Is4() {
		return !anyContains(blockedIPv4, a)
	}
	if nat64.Contains(a) {
		b := a.As16()
		return public(netip.AddrFrom4([4]byte(b[12:])))
	}
	return globalIPv6.Contains(a) && !anyContains(blockedIPv6, a)
}

func anyContains(list []netip.Prefix, a netip.Addr) bool {
	for _, p := range list {
		if p.Contains(a) {
			return true
		}
	}
	return false
}

// guard decides which hosts and addresses may be connected to. It is immutable and safe for
// concurrent use.
type guard struct {
	allow     []netip.Prefix
	forbidden []netip.AddrPort

	// allowsPrivate allows every address but the link-local ones, where clouds have their metadata services.
	allowsPrivate bool
}

func newGuard(allow []netip.Prefix, forbidden []netip.AddrPort) *guard {
	g := &guard{}
	for _, p := range allow {
		g.allow = append(g.allow, unmapPrefix(p))
	}
	for _, ap := range forbidden {
		g.forbidden = append(g.forbidden, netip.AddrPortFrom(ap.Addr().Unmap(), ap.Port()))
	}
	return g
}

// unmapPrefix returns p without host bits, and as IPv4 if it is mapped. Contains is false between an
// IPv4 address and its mapped form, so everything is compared unmapped.
func unmapPrefix(p netip.Prefix) netip.Prefix {
	if a := p.Addr(); a.Is4In6() && p.Bits() >= 96 {
		p = netip.PrefixFrom(a.Unmap(), p.Bits()-96)
	}
	return p.Masked()
}

// allowed reports whether port of a may be connected to.
func (g *guard) allowed(a netip.Addr, port uint16) bool {
	if !a.IsValid() || a.Zone() != "" {
		return false
	}
	a = a.Unmap()
	if g.own(a, port) {
		return false
	}
	return anyContains(g.allow, a) || public(a) || g.allowsPrivate && (a.IsGlobalUnicast() || a.IsLoopback())
}

// own reports whether a and port are a forbidden endpoint. It lists the network interfaces only if
// the port matches a wildcard listener, which is rare for legitimate targets.
func (g *guard) own(a netip.Addr, port uint16) bool {
	for _, f := range g.forbidden {
		if f.Port() != port {
			continue
		}
		if f.Addr() == a {
			return true
		}
		if f.Addr().IsUnspecified() && (a.IsLoopback() || a.IsUnspecified() || onThisMachine(a)) {
			return true
		}
	}
	return false
}

// onThisMachine reports whether a belongs to a local interface. It fails closed: if the interfaces
// cannot be listed, it returns true.
func onThisMachine(a netip.Addr) bool {
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return true
	}
	for _, ia := range addrs {
		if n, ok := ia.(*net.IPNet); ok {
			if b, ok := netip.AddrFromSlice(n.IP); ok && b.Unmap() == a {
				return true
			}
		}
	}
	return false
}

// localAddrs returns the loopback addresses that EgressAllow permits. They are used for
// "localhost", which is never looked up in DNS.
func (g *guard) localAddrs(port uint16) []netip.Addr {
	var out []netip.Addr
	for _, a := range []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1}), netip.IPv6Loopback()} {
		if g.allowed(a, port) {
			out = append(out, a)
		}
	}
	return out
}

// mayLookUp reports whether host may be resolved. Local names are resolved only if the operator
// allows some private addresses. Otherwise they would be unusable anyway, and a lookup would reveal
// to an account which of them exist.
func (g *guard) mayLookUp(host string) bool {
	return hostname.Valid(host) && (len(g.allow) > 0 || g.allowsPrivate || !hostname.IsLocal(host))
}

// ParseLiteral parses a normalized host, without IPv6 brackets, as an IP address. It returns false
// for a name, usually without allocating.
func ParseLiteral(host string) (netip.Addr, bool) {
	// ParseAddr allocates an error for a name. Every address ends in a digit or contains a colon.
	if n := len(host); n == 0 || (host[n-1] < '0' || host[n-1] > '9') && strings.IndexByte(host, ':') < 0 {
		return netip.Addr{}, false
	}
	a, err := netip.ParseAddr(host)
	return a, err == nil
}
