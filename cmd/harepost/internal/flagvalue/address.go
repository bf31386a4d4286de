package flagvalue

import (
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"github.com/harepost/harepost/internal/weburl"
)

// SplitAddress splits HOST:PORT and validates the port. Errors name the flag.
func SplitAddress(flag, address string) (host, port string, err error) {
	host, port, err = net.SplitHostPort(address)
	if err != nil || strings.ContainsAny(address, "/?#@") {
		return "", "", fmt.Errorf("%s %q is not HOST:PORT (as in 127.0.0.1:8080 or [::1]:8080)", flag, weburl.Mask(address))
	}
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return "", "", fmt.Errorf("%s %q: the port must be a number from 0 to 65535", flag, address)
	}
	return host, port, nil
}

// IsLoopback reports whether address is reachable only from this machine. The only name that
// qualifies is localhost, because other names may resolve differently later.
func IsLoopback(flag, address string) (bool, error) {
	host, _, err := SplitAddress(flag, address)
	if err != nil {
		return false, err
	}
	if host == "localhost" {
		return true, nil
	}
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.Unmap().IsLoopback(), nil
}

// Listen is like net.Listen for TCP, except that 0.0.0.0 does not also bind IPv6 addresses.
func Listen(address string) (net.Listener, error) {
	network := "tcp"
	host, _, _ := net.SplitHostPort(address)
	if ip, err := netip.ParseAddr(host); err == nil && ip.Is4() {
		network = "tcp4"
	}
	return net.Listen(network, address)
}
