package dnsclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

// The machine's own files are read, and read again when they change.
func TestSystemFiles(t *testing.T) {
	dir := t.TempDir()
	conf, hosts := filepath.Join(dir, "resolv.conf"), filepath.Join(dir, "hosts")
	write := func(path, text string) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(conf, "# comment\nnameserver 10.0.0.1\nnameserver fd00::1\nsearch example.com\nnameserver 10.0.0.3\nnameserver 10.0.0.4\n")
	write(hosts, "# comment\n10.9.9.9 Db.Example.COM db # here\nfd00::9 db.example.com\nnonsense x\n\n10.9.9.8\n")
	s := newSystemConfig(conf, hosts)
	now := time.Now()
	at := func(d time.Duration) *systemConfig { s.refreshLocked(now.Add(d)); return s }
	if got := at(0).nservers; !slices.Equal(got, []string{"10.0.0.1:53", "[fd00::1]:53", "10.0.0.3:53"}) {
		t.Errorf("servers %v", got)
	}
	if got := fmt.Sprint(s.names["db.example.com"], s.names["db"], s.names["x"]); got != "[10.9.9.9 fd00::9] [10.9.9.9] []" {
		t.Errorf("hosts %s", got)
	}
	write(conf, "nameserver 10.0.0.200\n")
	write(hosts, "")
	if got := at(systemConfigAge - time.Millisecond).nservers; len(got) != 3 {
		t.Errorf("read again too early: %v", got)
	}
	if got := at(systemConfigAge).nservers; !slices.Equal(got, []string{"10.0.0.200:53"}) || len(s.names) != 0 {
		t.Errorf("not read again: %v %v", got, s.names)
	}
	os.Remove(conf)
	os.Remove(hosts)
	if got := at(2 * systemConfigAge).nservers; !slices.Equal(got, []string{"127.0.0.1:53"}) {
		t.Errorf("without a file: %v", got)
	}
}

// The search list applies only to local names.
func TestLocalNamesUseTheSearchList(t *testing.T) {
	server := harnesstest.NameServer(t)
	setA(t, server, "orders.shop.svc.cluster.local", "10.0.0.1")
	setA(t, server, "orders.cluster.local", "10.0.0.2")
	setA(t, server, "plain", "10.0.0.3")
	setA(t, server, "www.example.com.cluster.local", "10.0.0.4")
	c := &Client{system: &systemConfig{
		checked: time.Now().Add(time.Hour), nservers: []string{server.Addr()},
		suffixes: []string{"shop.svc.cluster.local", "svc.cluster.local", "cluster.local"}}}
	for name, want := range map[string]string{
		"orders": "10.0.0.1", "orders.shop.svc": "10.0.0.1", "plain": "10.0.0.3", "absent": "", "www.example.com": "",
	} {
		got, err := c.Addresses(context.Background(), name)
		addrs := got.Addrs
		if want == "" {
			if !errors.Is(err, ErrNoRecord) {
				t.Errorf("%s: %v, %v", name, addrs, err)
			}
		} else if err != nil || len(addrs) != 1 || addrs[0].String() != want {
			t.Errorf("%s: %v, %v, want %s", name, addrs, err, want)
		}
	}
}

// The name server fails the names in broken, as a resolver outside of a cluster may.
func TestLocalNameIsLookedUpInTheOrderOfTheCLibrary(t *testing.T) {
	const kubernetes = "search shop.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5"
	const compose, plain = "search corp.example\noptions ndots:0", "search corp.example"
	const right, wrong = "10.0.0.1", "10.6.6.6"
	for scene, c := range map[string]struct {
		conf, hosts, name, right, wrong, broken, refused string
	}{
		"a container":                  {conf: compose, name: "orders", right: "orders", wrong: "orders.corp.example"},
		"a machine beside containers":  {conf: compose, name: "nas", right: "nas.corp.example", broken: "nas"},
		"a machine without containers": {conf: plain, name: "orders", right: "orders.corp.example", wrong: "orders"},
		"a Service":                    {conf: kubernetes, name: "orders.shop.svc", right: "orders.shop.svc.cluster.local", broken: "orders.shop.svc"},
		"a Service's full name":        {conf: kubernetes, name: "a.b.svc.cluster.local", right: "a.b.svc.cluster.local", wrong: "a.b.svc.cluster.local.cluster.local"},
		".svc without Kubernetes":      {conf: plain, name: "orders.svc", right: "orders.svc", wrong: "orders.svc.corp.example"},
		"the hosts file":               {conf: plain, hosts: right + " orders", name: "orders", wrong: "orders.corp.example"},
		"a long search list":           {conf: "search a b c d e f g h.example", name: "orders", right: "orders.h.example"},
		"a public name":                {conf: kubernetes, name: "orders.shop", wrong: "orders.shop.svc.cluster.local"},
		"a failing search domain":      {conf: "search a.example b.example", name: "orders", broken: "orders.a.example", right: "orders.b.example"},
		"only a failing search domain": {conf: "search a.example b.example", name: "orders", broken: "orders.a.example"},
		"a refused search domain":      {conf: "search a.example b.example", name: "orders", refused: "orders.a.example", wrong: "orders.b.example"},
	} {
		t.Run(scene, func(t *testing.T) {
			server, dir := harnesstest.NameServer(t), t.TempDir()
			setA(t, server, cmp.Or(c.right, "unused"), right)
			setA(t, server, cmp.Or(c.wrong, "unused"), wrong)
			server.Handle(func(w dns.ResponseWriter, q *dns.Msg) bool {
				rcode, fails := map[string]int{c.broken + ".": dns.RcodeServerFailure, c.refused + ".": dns.RcodeRefused}[q.Question[0].Name]
				return fails && w.WriteMsg(new(dns.Msg).SetRcode(q, rcode)) == nil
			})
			conf, hosts := filepath.Join(dir, "resolv.conf"), filepath.Join(dir, "hosts")
			must.NoError(t, os.WriteFile(conf, []byte("nameserver 127.0.0.1\n"+c.conf+"\n"), 0o600))
			must.NoError(t, os.WriteFile(hosts, []byte(c.hosts), 0o600))
			client := FromFiles(conf, hosts)
			client.system.supplement = func() { client.system.nservers = []string{server.Addr()} } // resolv.conf has no ports
			got, err := client.Addresses(t.Context(), c.name)
			if exists := c.right != "" || c.hosts != ""; exists != (err == nil) || exists && fmt.Sprint(got.Addrs) != "["+right+"]" {
				t.Errorf("%s has %v, %v", c.name, got.Addrs, err)
			}
			if c.broken != "" && errors.Is(err, ErrNoRecord) {
				t.Errorf("%s is said not to exist, although a lookup has failed", c.name)
			}
		})
	}
}

func TestReadServersReadsTheSearchList(t *testing.T) {
	path := filepath.Join(t.TempDir(), "resolv.conf")
	text := "nameserver 10.96.0.10\nsearch shop.svc.cluster.local svc.cluster.local Cluster.Local. bad/name\noptions ndots:5\n"
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	servers, search, minDots := readServers(path)
	if minDots != 5 || !slices.Equal(servers, []string{"10.96.0.10:53"}) || !slices.Equal(search, []string{"shop.svc.cluster.local", "svc.cluster.local", "cluster.local"}) {
		t.Errorf("servers %q, search %q, ndots %d", servers, search, minDots)
	}
}
