package transport

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"strconv"

	"github.com/harepost/harepost/transport/internal/hostname"
)

// BlockedError reports that connections to a host are not allowed. Its text names neither the
// resolved address nor the rule, so it can be shown to an account without revealing the server's
// network.
type BlockedError struct {
	Host string

	// Address is the refused address. It is invalid if the name itself was refused. See Reason.
	Address netip.Addr

	// Restricted is true if the request was; see Request.Restricted.
	Restricted bool

	badPort uint16   // the port, if that was refused instead of the host
	port    uint16   // of the request
	options *Options // of the transport that has refused it, or nil
}

// newBlockedError describes err, with which a dialer refused host.
func (t *Transport) newBlockedError(host string, port uint16, err error, restricted bool) *BlockedError {
	blocked := &BlockedError{Host: host, Restricted: restricted, port: port, options: &t.options}
	if r, ok := errors.AsType[*refusal](err); ok {
		blocked.Address = r.address
	}
	return blocked
}

// findAddress resolves a private name that was refused without a lookup, so that Reason can name the
// range that it needs. A name that has no blocked address is left as it is.
func (t *Transport) findAddress(ctx context.Context, blocked *BlockedError) {
	host := hostname.Normalize(blocked.Host)
	if blocked.Address.IsValid() || host == "localhost" || !hostname.Valid(host) {
		return
	}
	addrs, _, _ := t.resolver.addresses(ctx, host) // without an address, Reason guesses
	if len(addrs) > 0 && !t.dialer.guard.allowed(addrs[0], blocked.port) {
		blocked.Address = addrs[0]
	}
}

func (e *BlockedError) Error() string {
	return "transport: host " + e.Host + ": " + faultBlocked.detail
}

// approveAdvice names the command that makes an endpoint's requests no longer Restricted.
const approveAdvice = "approve the URL with `harepost endpoints update APP ENDPOINT --target URL --trust-target`"

// Reason returns the refused address and the setting that would allow it. Show it only to the operator
// and trusted accounts.
func (e *BlockedError) Reason() string {
	if e.badPort != 0 {
		return "port " + strconv.Itoa(int(e.badPort)) + " belongs to another protocol: if you chose it, " + approveAdvice
	}
	address := e.Address.Unmap()
	if hostname.Normalize(e.Host) == "localhost" {
		address = netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	problem := "address " + address.String()
	if _, literal := ParseLiteral(e.Host); !literal {
		problem = strconv.Quote(e.Host) + " has the " + problem
	}
	o := cmp.Or(e.options, &Options{})
	unrestricted := newGuard(o.EgressAllow, o.Forbidden)
	switch {
	case unrestricted.own(address, e.port):
		return problem + ", where Harepost itself listens on port " + strconv.Itoa(int(e.port)) + ": no setting allows that, so correct the URL"
	case address.IsLinkLocalUnicast():
		return problem + ", which is link-local, where a cloud serves the machine's own credentials: correct the URL"
	case address.IsLoopback():
		problem += ", which is not public. In a container that is Harepost's own container, so use the receiver's service name or host.docker.internal. Otherwise "
	case address.IsValid():
		problem += ", which is not public: "
	default:
		problem = strconv.Quote(e.Host) + " is a private name: "
	}

	needed, doubt, mayReach := privateIPv4[0], " (or another range, if that lacks its address)", len(o.EgressAllow) > 0
	if address.IsValid() {
		needed, doubt, mayReach = allowanceFor(address), "", unrestricted.allowed(address, e.port)
	}
	allow := o.adviseRange("egress-allow", o.EgressAllow, needed) + doubt
	if !e.Restricted {
		return problem + allow
	}
	advice := "if you trust it, " + approveAdvice
	if !mayReach {
		advice += ", and " + allow
	}
	if address.IsValid() { // and not its whole range, which customers must not reach
		only := netip.PrefixFrom(address, address.BitLen())
		advice += "; to open this address to all customers instead, " + o.adviseRange("portal-egress-allow", o.PortalEgressAllow, only)
	}
	return problem + advice
}

// adviseRange says how to add a range to those of a setting. It gives the whole new value, because a
// new value replaces the present one.
func (o *Options) adviseRange(setting string, present []netip.Prefix, added netip.Prefix) string {
	var value string
	for _, p := range present {
		value += p.String() + ","
	}
	value += added.String()
	if o.AdviseSetting == nil {
		return "start the server with --" + setting + " " + value
	}
	return o.AdviseSetting(setting, value)
}

// allowanceFor returns the range that an operator most likely means to allow: the whole private
// IPv4 range that a belongs to, else only a.
func allowanceFor(a netip.Addr) netip.Prefix {
	for _, p := range privateIPv4 {
		if p.Contains(a) {
			return p
		}
	}
	return netip.PrefixFrom(a, a.BitLen())
}

var privateIPv4 = prefixes("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16")
