package target

import (
	"net/netip"
	"testing"

	"github.com/miekg/dns"
)

// Every host name resolves over UDP and TCP, and no other name does.
func TestHostsHaveNames(t *testing.T) {
	n, err := newNameServer(1000, netip.Addr{})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	ask := func(network, name string, kind uint16) *dns.Msg {
		t.Helper()
		c := dns.Client{Net: network}
		m, _, err := c.Exchange(new(dns.Msg).SetQuestion(name, kind), n.Addr())
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	for _, network := range []string{"udp", "tcp"} {
		for _, host := range []int{0, 7, 999} {
			m := ask(network, hostName(host)+".", dns.TypeA)
			if len(m.Answer) != 1 || m.Answer[0].(*dns.A).A.String() != hostAddress(host, 1000, netip.Addr{}).String() {
				t.Errorf("host %d over %s: %v", host, network, m)
			}
		}
	}
	if m := ask("udp", hostName(7)+".", dns.TypeAAAA); m.Rcode != dns.RcodeSuccess || len(m.Answer) != 0 {
		t.Errorf("an IPv6 address: %v", m)
	}
	for _, name := range []string{hostName(1000) + ".", "hx." + Domain + ".", "example.com."} {
		if m := ask("udp", name, dns.TypeA); m.Rcode != dns.RcodeNameError {
			t.Errorf("%s: %v", name, m)
		}
	}
	const proof = "of the domain"
	if err := n.SetType("_challenge."+Domain, "TXT", proof); err != nil {
		t.Fatal(err)
	}
	if m := ask("udp", "_challenge."+Domain+".", dns.TypeTXT); len(m.Answer) != 1 || m.Answer[0].(*dns.TXT).Txt[0] != proof {
		t.Errorf("the proof: %v", m)
	}
	if got := n.Queries(); got != 11 {
		t.Errorf("%d queries counted, want 11", got)
	}
}
