package dnsclient

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/harepost/harepost/test/harnesstest"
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
