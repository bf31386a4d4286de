package harness

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"

	"github.com/miekg/dns"
)

// A NameServer answers DNS queries over UDP and TCP on one port. A name without records
// does not exist. All methods may be called concurrently.
type NameServer struct {
	addr    string
	servers [2]*dns.Server
	serving sync.WaitGroup

	mu      sync.Mutex
	records map[string][]dns.RR // by lower-case name, with the final dot
	rcodes  map[string]int      // likewise
	answer  func(dns.ResponseWriter, *dns.Msg) bool
	total   int
	queries map[string]int // by "name TYPE network"
}

// NewNameServer starts a name server on a free port of host.
func NewNameServer(host string) (*NameServer, error) {
	udp, tcp, err := listenUDPAndTCP(host)
	if err != nil {
		return nil, fmt.Errorf("harness: name server: %w", err)
	}
	n := &NameServer{
		addr: udp.LocalAddr().String(), records: map[string][]dns.RR{}, rcodes: map[string]int{}, queries: map[string]int{},
	}
	n.servers = [2]*dns.Server{{PacketConn: udp, Handler: n}, {Listener: tcp, Handler: n}}
	for _, s := range n.servers {
		started := make(chan struct{})
		s.NotifyStartedFunc = func() { close(started) }
		n.serving.Go(func() { _ = s.ActivateAndServe() }) // returns after Close
		<-started
	}
	return n, nil
}

// listenUDPAndTCP listens on the same port for both protocols. It retries if the port that the
// kernel chose for UDP is in use for TCP.
func listenUDPAndTCP(host string) (net.PacketConn, net.Listener, error) {
	var last error
	for range 20 {
		udp, err := net.ListenPacket("udp", net.JoinHostPort(host, "0"))
		if err != nil {
			return nil, nil, err
		}
		tcp, err := net.Listen("tcp", udp.LocalAddr().String())
		if err == nil {
			return udp, tcp, nil
		}
		last = errors.Join(err, udp.Close())
	}
	return nil, nil, last
}

// Addr returns the server's address, HOST:PORT.
func (n *NameServer) Addr() string { return n.addr }

// Close ends the server and waits for its goroutines.
func (n *NameServer) Close() error {
	err := errors.Join(n.servers[0].Shutdown(), n.servers[1].Shutdown())
	n.serving.Wait()
	return err
}

// Set replaces all records of name. Each is in zone file form, such as "www.example.com. 60 IN
// CNAME example.com.". Records for other names are included in the response. With no records, the
// name exists but is empty.
func (n *NameServer) Set(name string, records ...string) error {
	var parsed []dns.RR
	for _, text := range records {
		rr, err := dns.NewRR(text)
		if err != nil {
			return fmt.Errorf("harness: DNS record %q: %w", text, err)
		}
		parsed = append(parsed, rr)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.records[fqdn(name)] = parsed
	return nil
}

// SetType replaces name's records of one type, such as "A" or "TXT". Their TTL is 0.
func (n *NameServer) SetType(name, rrtype string, values ...string) error {
	var parsed []dns.RR
	for _, value := range values {
		if rrtype == "TXT" {
			value = fmt.Sprintf("%q", value)
		}
		rr, err := dns.NewRR(fmt.Sprintf("%s 0 IN %s %s", fqdn(name), rrtype, value))
		if err != nil {
			return fmt.Errorf("harness: DNS record of %s: %w", name, err)
		}
		parsed = append(parsed, rr)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	others := slices.DeleteFunc(slices.Clone(n.records[fqdn(name)]), func(rr dns.RR) bool {
		return dns.TypeToString[rr.Header().Rrtype] == rrtype
	})
	n.records[fqdn(name)] = append(others, parsed...)
	return nil
}

// Fail makes queries for name return rcode, such as dns.RcodeServerFailure. 0 clears it.
func (n *NameServer) Fail(name string, rcode int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.rcodes[fqdn(name)] = rcode
}

// Handle sets a function that may answer a query itself. It returns false to have the
// query answered from the records. nil removes it.
func (n *NameServer) Handle(answer func(w dns.ResponseWriter, q *dns.Msg) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.answer = answer
}

// Queries returns the number of queries received.
func (n *NameServer) Queries() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.total
}

// QueriesFor counts the queries whose description, such as "www.example.com A udp", starts with
// prefix.
func (n *NameServer) QueriesFor(prefix string) (count int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for query, times := range n.queries {
		if strings.HasPrefix(query, prefix) {
			count += times
		}
	}
	return count
}

// maxDistinctQueries bounds the memory for queries counted by name: benchmarks look up
// hundreds of thousands.
const maxDistinctQueries = 10_000

// ServeDNS implements dns.Handler.
func (n *NameServer) ServeDNS(w dns.ResponseWriter, q *dns.Msg) {
	network := w.RemoteAddr().Network()
	if answer := n.count(q, network); answer != nil && answer(w, q) {
		return
	}
	m := new(dns.Msg).SetReply(q) // answer may have changed the question
	m.RecursionAvailable = true
	if len(q.Question) == 1 {
		n.fillResponse(m, fqdn(q.Question[0].Name), q.Question[0].Qtype)
	} else {
		m.Rcode = dns.RcodeFormatError
	}
	if network == "udp" {
		size := dns.MinMsgSize
		if options := q.IsEdns0(); options != nil {
			size = int(options.UDPSize())
		}
		m.Truncate(size)
	}
	_ = w.WriteMsg(m) // a client repeats a query that gets no response
}

// count counts a query, and returns the function that may answer it.
func (n *NameServer) count(q *dns.Msg, network string) func(dns.ResponseWriter, *dns.Msg) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.total++
	if len(q.Question) == 1 && len(n.queries) < maxDistinctQueries {
		asked := q.Question[0]
		n.queries[strings.TrimSuffix(fqdn(asked.Name), ".")+" "+dns.TypeToString[asked.Qtype]+" "+network]++
	}
	return n.answer
}

// fillResponse fills in a response from the records. It does not follow aliases, so that tests can
// check that the client does.
func (n *NameServer) fillResponse(m *dns.Msg, name string, qtype uint16) {
	n.mu.Lock()
	defer n.mu.Unlock()
	records, exists := n.records[name]
	if m.Rcode = n.rcodes[name]; m.Rcode == dns.RcodeSuccess && !exists {
		m.Rcode = dns.RcodeNameError
	}
	for _, rr := range records {
		if rr.Header().Rrtype == qtype || rr.Header().Rrtype == dns.TypeCNAME || fqdn(rr.Header().Name) != name {
			m.Answer = append(m.Answer, rr)
		}
	}
}

func fqdn(name string) string { return dns.CanonicalName(name) }
