package transport

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// With EgressAllow, a private name is judged by its address.
func TestPrivateNamesWorkWithEgressAllow(t *testing.T) {
	dns := serveDNS(t)
	tr := open(t, func(o *Options) { o.EgressAllow = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")} }, dns.use)
	for host, addr := range map[string]string{
		"orders": "10.1.2.3", "orders.shop.svc.cluster.local": "10.1.2.4", "db.internal": "10.1.2.5",
		"nas.home.arpa": "10.1.2.6", "my_app.internal": "10.1.2.7", "metadata.internal": "169.254.169.254", "other": "192.168.1.1",
	} {
		dns.set(host, addr)
		err := tr.CheckHost(t.Context(), host, 3000)
		if strings.HasPrefix(addr, "10.") {
			if err != nil {
				t.Errorf("%s, which is %s: %v", host, addr, err)
			}
			continue
		}
		blocked, ok := errors.AsType[*BlockedError](err)
		if !ok || blocked.Address.String() != addr || !strings.Contains(blocked.Reason(), addr) || strings.Contains(blocked.Error(), addr) {
			t.Errorf("%s, which is %s: %v", host, addr, err)
		}
	}
}

func TestReasonNamesTheFlagThatAllowsTheAddress(t *testing.T) {
	for want, blocked := range map[string]BlockedError{
		`"a.example" has the address 10.1.2.3, which is not public: start the server with --egress-allow 10.0.0.0/8`:                     {"a.example", netip.MustParseAddr("10.1.2.3")},
		`address 172.20.0.3, which is not public: start the server with --egress-allow 172.16.0.0/12`:                                    {"172.20.0.3", netip.MustParseAddr("172.20.0.3")},
		`address 169.254.1.1, which is not public: start the server with --egress-allow 169.254.1.1/32`:                                  {"169.254.1.1", netip.MustParseAddr("169.254.1.1")},
		`address fd00::5, which is not public: start the server with --egress-allow fd00::5/128`:                                         {"fd00::5", netip.MustParseAddr("fd00::5")},
		`"orders" is a private name: start the server with --egress-allow and the range of its address, as in --egress-allow 10.0.0.0/8`: {Host: "orders"},
	} {
		if got := blocked.Reason(); got != want {
			t.Errorf("%s\nwant %s", got, want)
		}
	}
}

// The search list applies only to local names.
func TestLocalNamesUseTheSearchList(t *testing.T) {
	dns := serveDNS(t)
	dns.set("orders.shop.svc.cluster.local", "10.0.0.1")
	dns.set("orders.cluster.local", "10.0.0.2")
	dns.set("plain", "10.0.0.3")
	dns.set("www.example.com.cluster.local", "10.0.0.4")
	c := &dnsClient{system: &systemConfig{
		checked: time.Now().Add(time.Hour), nservers: []string{dns.addr},
		suffixes: []string{"shop.svc.cluster.local", "svc.cluster.local", "cluster.local"}}}
	for name, want := range map[string]string{
		"orders": "10.0.0.1", "orders.shop.svc": "10.0.0.1", "plain": "10.0.0.3", "absent": "", "www.example.com": "",
	} {
		got, err := c.localAddresses(context.Background(), name)
		addrs := got.addrs
		if want == "" {
			if !errors.Is(err, errNoRecord) {
				t.Errorf("%s: %v, %v", name, addrs, err)
			}
		} else if err != nil || len(addrs) != 1 || addrs[0].String() != want {
			t.Errorf("%s: %v, %v, want %s", name, addrs, err, want)
		}
	}
}

func TestReadServersReadsTheSearchList(t *testing.T) {
	path := filepath.Join(t.TempDir(), "resolv.conf")
	text := "nameserver 10.96.0.10\nsearch shop.svc.cluster.local svc.cluster.local Cluster.Local. bad/name\noptions ndots:5\n"
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	servers, search := readServers(path)
	if !slices.Equal(servers, []string{"10.96.0.10:53"}) || !slices.Equal(search, []string{"shop.svc.cluster.local", "svc.cluster.local", "cluster.local"}) {
		t.Errorf("servers %q, search %q", servers, search)
	}
}
