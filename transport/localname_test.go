package transport

import (
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/transport/internal/dnsclient"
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
		`"a.example" has the address 10.1.2.3, which is not public: start the server with --egress-allow 10.0.0.0/8`:                {Host: "a.example", Address: netip.MustParseAddr("10.1.2.3")},
		`address 172.20.0.3, which is not public: start the server with --egress-allow 172.16.0.0/12`:                               {Host: "172.20.0.3", Address: netip.MustParseAddr("172.20.0.3")},
		`address 169.254.1.1, which is link-local, where a cloud serves the machine's own credentials: correct the URL`:             {Host: "169.254.1.1", Address: netip.MustParseAddr("169.254.1.1")},
		`address fd00::5, which is not public: start the server with --egress-allow fd00::5/128`:                                    {Host: "fd00::5", Address: netip.MustParseAddr("fd00::5")},
		`"orders" is a private name: start the server with --egress-allow 10.0.0.0/8 (or another range, if that lacks its address)`: {Host: "orders"},
	} {
		if got := blocked.Reason(); got != want {
			t.Errorf("%s\nwant %s", got, want)
		}
	}
}

// The advised value replaces the present one, so it must keep the present ranges.
func TestFollowingTheReasonAllowsTheAddress(t *testing.T) {
	own := netip.MustParseAddrPort("127.0.0.1:8080")
	check := func(ranges, host string, port uint16, restricted bool) *BlockedError {
		tr, err := New(Options{EgressAllow: prefixes(strings.Split(ranges, ",")...), Forbidden: []netip.AddrPort{own}})
		if err != nil {
			t.Fatal(err)
		}
		defer tr.Close()
		return tr.CheckRequest(t.Context(), &Request{Host: host, Port: port, Restricted: restricted}, 0)
	}
	for _, host := range []string{"localhost", "LOCALHOST", "127.0.0.1", "::1", "192.168.1.1"} {
		reason := check("10.0.0.0/8", host, 3000, false).Reason()
		_, advised, _ := strings.Cut(reason, "--egress-allow ")
		if check(advised, host, 3000, false) != nil || check(advised, "10.0.0.5", 3000, false) != nil {
			t.Errorf("this does not help: %s", reason)
		}
	}
	if reason := check("10.0.0.0/8", "localhost", 3000, false).Reason(); !strings.Contains(reason, "host.docker.internal") {
		t.Errorf("in a container this leads to a dead letter: %s", reason)
	}
	if reason := check("127.0.0.1/32", "localhost", own.Port(), false).Reason(); !strings.Contains(reason, "Harepost itself") || strings.Contains(reason, "--") {
		t.Errorf("for the server's own address: %s", reason)
	}
	for host, needsRange := range map[string]bool{"10.0.0.5": false, "orders": false, "127.0.0.1": true} {
		reason := check("10.0.0.0/8", host, 3000, true).Reason()
		if !strings.Contains(reason, "--trust-target") || strings.Contains(reason, "--egress-allow") != needsRange || strings.Contains(reason, "--portal-egress-allow 10.0.0.0/8") {
			t.Errorf("for a restricted request: %s", reason)
		}
	}
}

func TestUnresolvedShortNameInKubernetesGetsItsServiceName(t *testing.T) {
	check := func(search, host string, restricted bool, want string) {
		t.Helper()
		conf := filepath.Join(t.TempDir(), "resolv.conf")
		if err := os.WriteFile(conf, []byte("nameserver 127.0.0.1\nsearch "+search+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		tr := open(t)
		tr.resolver.client = dnsclient.FromFiles(conf, "")
		// resolv.conf cannot name the port of a test's name server.
		tr.resolver.cache.Add(host, cached{err: &LookupError{NotFound: true}, expires: time.Now().Add(time.Hour)})
		res := do(tr, &Request{Scheme: "http", Host: host, Port: 80, Method: "POST", Timeout: patience, Restricted: restricted})
		if res.Code != CodeDNSFailure || res.ServiceName != want {
			t.Errorf("%s with the search list %q: %s; the Service %q", host, search, res.Error(), res.ServiceName)
		}
	}
	const cluster = "hooks.svc.cluster.local svc.cluster.local cluster.local"
	check(cluster, "orders.billing", false, "orders.billing.svc")
	check("hooks.svc.k8s.example svc.k8s.example k8s.example", "orders.billing", false, "orders.billing.svc")
	check("corp.example", "orders.billing", false, "")
	check(cluster, "orders.billing", true, "")
	for _, host := range []string{"orders", "orders.svc", "orders.billing.svc", "hooks.example.com"} {
		check(cluster, host, false, "")
	}
}
