package transport

import (
	"net/netip"
	"testing"

	"github.com/miekg/dns"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/harnesstest"
)

// dnsServer is a name server on loopback whose methods fail the test on bad records.
type dnsServer struct {
	*harness.NameServer
	t    testing.TB
	addr string
}

func serveDNS(t testing.TB) *dnsServer {
	t.Helper()
	n := harnesstest.NameServer(t)
	return &dnsServer{NameServer: n, t: t, addr: n.Addr()}
}

func (s *dnsServer) use(o *Options) { o.Resolver = s.addr }

// set gives name these addresses and no other records.
func (s *dnsServer) set(name string, addrs ...string) {
	s.t.Helper()
	var records []string
	for _, a := range addrs {
		kind := " A "
		if netip.MustParseAddr(a).Is6() {
			kind = " AAAA "
		}
		records = append(records, name+". 60 IN"+kind+a)
	}
	s.records(name, records...)
}

// records gives name these records, in zone file form, and no others.
func (s *dnsServer) records(name string, records ...string) {
	s.t.Helper()
	if err := s.Set(name, records...); err != nil {
		s.t.Fatal(err)
	}
}

// blocking leaves queries without a response until release is closed.
func blocking(release <-chan struct{}) func(dns.ResponseWriter, *dns.Msg) bool {
	return func(dns.ResponseWriter, *dns.Msg) bool { <-release; return true }
}
