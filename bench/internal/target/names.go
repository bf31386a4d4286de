package target

import (
	"net/netip"
	"strconv"
	"strings"

	"github.com/miekg/dns"

	"github.com/harepost/harepost/bench/harness"
)

// Domain is the domain of a receiver's hosts h0, h1, and so on. It is reserved for
// examples.
const Domain = "hosts.example.com"

// NameTTL is how long a response may be cached, in seconds.
const NameTTL = 60

// newNameServer starts a name server that computes its records, as there may be 100,000 hosts.
func newNameServer(hosts int, listen netip.Addr) (*harness.NameServer, error) {
	n, err := harness.NewNameServer("127.0.0.1")
	if err != nil {
		return nil, err
	}
	n.Handle(func(w dns.ResponseWriter, q *dns.Msg) bool {
		if len(q.Question) != 1 || q.Question[0].Qtype == dns.TypeTXT {
			return false // the domain's TXT record is stored
		}
		asked := q.Question[0]
		m := new(dns.Msg).SetReply(q)
		m.RecursionAvailable = true
		host, isHost := hostOfName(asked.Name, hosts)
		switch {
		case !isHost:
			m.Rcode = dns.RcodeNameError
		case asked.Qtype == dns.TypeA: // a host has no IPv6 address: an empty response
			a := hostAddress(host, hosts, listen).AsSlice()
			header := dns.RR_Header{Name: asked.Name, Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: NameTTL}
			m.Answer = []dns.RR{&dns.A{Hdr: header, A: a}}
		}
		_ = w.WriteMsg(m) // a client repeats a query that gets no response
		return true
	})
	return n, nil
}

// hostName returns the name of a host.
func hostName(host int) string { return "h" + strconv.Itoa(host) + "." + Domain }

// hostOfName returns the host number for a fully qualified name.
func hostOfName(name string, hosts int) (int, bool) {
	label, ok := strings.CutSuffix(strings.ToLower(name), "."+Domain+".")
	if !ok || !strings.HasPrefix(label, "h") {
		return 0, false
	}
	host, err := strconv.Atoi(label[1:])
	return host, err == nil && host >= 0 && host < hosts
}
