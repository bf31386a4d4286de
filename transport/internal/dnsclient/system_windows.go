package dnsclient

import (
	"cmp"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"unsafe"

	"golang.org/x/sys/windows"
)

// machineConfig returns the name resolution settings of this machine.
// Windows has no resolv.conf, and its hosts file does not list localhost. The servers come from
// the network adapters, without a search list.
func machineConfig() *systemConfig {
	s := newSystemConfig("", filepath.Join(cmp.Or(os.Getenv("SystemRoot"), `C:\Windows`), `System32\drivers\etc\hosts`))
	s.supplement = func() {
		if servers := adapterServers(); len(servers) > 0 {
			s.nservers = servers[:min(len(servers), maxServers)]
		}
		if s.names == nil {
			s.names = make(map[string][]netip.Addr)
		}
		if s.names["localhost"] == nil {
			s.names["localhost"] = []netip.Addr{netip.MustParseAddr("127.0.0.1"), netip.IPv6Loopback()}
		}
	}
	return s
}

// placeholderServers contains the addresses that Windows lists when no server is set.
var placeholderServers = netip.MustParsePrefix("fec0::/10")

// adapterServers returns the name servers of the network adapters that are up.
func adapterServers() (servers []string) {
	for adapter := firstAdapter(); adapter != nil; adapter = adapter.Next {
		if adapter.OperStatus != windows.IfOperStatusUp {
			continue
		}
		for entry := adapter.FirstDnsServerAddress; entry != nil; entry = entry.Next {
			addr, ok := netip.AddrFromSlice(entry.Address.IP())
			if !ok || placeholderServers.Contains(addr) {
				continue
			}
			if addr.IsLinkLocalUnicast() {
				addr = addr.WithZone(fmt.Sprint(adapter.Ipv6IfIndex))
			}
			if server := netip.AddrPortFrom(addr, 53).String(); !slices.Contains(servers, server) {
				servers = append(servers, server)
			}
		}
	}
	return servers
}

// firstAdapter returns the head of the list of network adapters; nil if it cannot be read.
func firstAdapter() *windows.IpAdapterAddresses {
	for size := uint32(16 << 10); ; {
		buf := make([]byte, size)
		first := (*windows.IpAdapterAddresses)(unsafe.Pointer(&buf[0]))
		err := windows.GetAdaptersAddresses(windows.AF_UNSPEC, 0, 0, first, &size)
		if err == nil {
			return first
		}
		if err != windows.ERROR_BUFFER_OVERFLOW || int(size) <= len(buf) {
			return nil
		}
	}
}
