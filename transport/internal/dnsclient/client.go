// Package dnsclient is a stub resolver (RFC 1034 section 5.3.1) for address and TXT records.
//
// Unlike net.Resolver, it returns TTLs, and it applies the search list only to local names. It
// ignores packets that do not match the query and bounds the size of every result. It has no
// cache. An address lookup or a check runs two goroutines, which end before it returns.
package dnsclient

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"github.com/harepost/harepost/internal/syserr"
)

// Limits of a lookup.
const (
	LookupTimeout = 5 * time.Second        // deadline that callers should set, for all servers and tries
	FamilyGrace   = 500 * time.Millisecond // wait for the second of A and AAAA
	MaxTTL        = time.Minute
	MaxAddrs      = 64  // per name; further addresses are ignored
	MaxTXTRecords = 128 // per name
)

const (
	hostsTTL        = 5 * time.Second         // TTL of entries from the hosts file
	exchangeTimeout = 1500 * time.Millisecond // one server, one try
	exchangeTries   = 2                       // rounds over the servers
	maxAliases      = 12                      // CNAMEs followed for one name
	maxRequeries    = 4                       // queries to complete a partial CNAME chain
	udpAnswerBytes  = 1232                    // advertised by EDNS0: fits every path unfragmented
	maxStrayPackets = 32                      // unrelated packets ignored per try
)

// ErrNoRecord means that the name does not exist or has no record of the requested type.
var ErrNoRecord = errors.New("no such record")

var (
	errTooManyAliases  = errors.New("alias chain is too long")
	errNoUsableAnswer  = errors.New("no server gave a usable answer")
	errAnswerMalformed = errors.New("answer is malformed")
	errTruncated       = errors.New("response is truncated")
)

// A Client sends recursive queries to name servers. It is safe for concurrent use.
type Client struct {
	// Dialer opens the sockets. It must not be changed after the first lookup.
	Dialer net.Dialer

	servers []string
	system  *systemConfig // nil if servers is set

	answered atomic.Pointer[dns.Question] // the latest with a conclusive response, see Check
}

// New returns a client that queries the servers, given as host:port, in order. Without servers it
// uses this machine's name servers, search list and hosts file.
func New(servers ...string) *Client {
	if len(servers) == 0 {
		return &Client{system: machineConfig()}
	}
	return &Client{servers: servers}
}

// FromFiles returns a client that is configured by a resolv.conf and a hosts file.
func FromFiles(resolvConf, hosts string) *Client {
	return &Client{system: newSystemConfig(resolvConf, hosts)}
}

// An Answer holds the addresses of a name.
type Answer struct {
	Addrs   []netip.Addr  // IPv4 first
	TTL     time.Duration // the shortest of the records used
	Partial bool          // the A or the AAAA query failed
}

// addresses returns the addresses of an absolute name.
func (c *Client) addresses(ctx context.Context, name string) (Answer, error) {
	if c.system != nil {
		if addrs := c.system.hostAddrs(name); len(addrs) > 0 {
			return Answer{Addrs: addrs, TTL: hostsTTL}, nil
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	var queries sync.WaitGroup
	defer func() { cancel(); queries.Wait() }()
	responses := make(chan family, 2)
	for _, qtype := range []uint16{dns.TypeA, dns.TypeAAAA} {
		queries.Go(func() { responses <- c.family(ctx, name, qtype) })
	}
	first := <-responses
	// Some name servers never respond to AAAA queries. Once one family has an address, the other
	// gets only a short grace period.
	grace := LookupTimeout
	if first.err == nil {
		grace = FamilyGrace
	}
	timer := time.NewTimer(grace)
	defer timer.Stop()
	select {
	case second := <-responses:
		return join(first, second)
	case <-timer.C:
		return join(first, family{err: context.DeadlineExceeded})
	}
}

// family is the result of the A or the AAAA query.
type family struct {
	addrs []netip.Addr
	ttl   time.Duration
	err   error
}

// join merges the results of both queries. If one failed, the other's addresses are still returned.
// If there are no addresses, a failure takes precedence over ErrNoRecord. A query that got no socket
// fails the lookup, because the name's servers are not to blame for the missing half.
func join(a, b family) (Answer, error) {
	for _, err := range []error{a.err, b.err} {
		if syserr.NoSockets(err) {
			return Answer{}, err
		}
	}
	if a.err != nil || b.err == nil && a.addrs[0].Is6() {
		a, b = b, a
	}
	switch {
	case a.err == nil && b.err == nil:
		return Answer{Addrs: clip(append(a.addrs, b.addrs...)), TTL: min(a.ttl, b.ttl)}, nil
	case a.err == nil:
		return Answer{Addrs: clip(a.addrs), TTL: a.ttl, Partial: !errors.Is(b.err, ErrNoRecord)}, nil
	case errors.Is(a.err, ErrNoRecord):
		return Answer{}, b.err
	}
	return Answer{}, a.err
}

func clip(addrs []netip.Addr) []netip.Addr { return addrs[:min(len(addrs), MaxAddrs)] }

func (c *Client) family(ctx context.Context, name string, qtype uint16) family {
	records, ttl, err := c.resolve(ctx, name, qtype)
	if err != nil {
		return family{err: err}
	}
	f := family{ttl: ttl}
	for _, rr := range records {
		var ip net.IP
		switch rr := rr.(type) {
		case *dns.A:
			ip = rr.A
		case *dns.AAAA:
			ip = rr.AAAA
		}
		if addr, ok := netip.AddrFromSlice(ip); ok {
			f.addrs = append(f.addrs, addr.Unmap())
		}
	}
	if len(f.addrs) == 0 {
		return family{err: ErrNoRecord}
	}
	return f
}

// TXT returns the joined strings of every TXT record of name.
func (c *Client) TXT(ctx context.Context, name string) ([]string, error) {
	records, _, err := c.resolve(ctx, name, dns.TypeTXT)
	if err != nil {
		return nil, err
	}
	var out []string
	for _, rr := range records[:min(len(records), MaxTXTRecords)] {
		if t, ok := rr.(*dns.TXT); ok {
			out = append(out, unescapeTXT(strings.Join(t.Txt, "")))
		}
	}
	if len(out) == 0 {
		return nil, ErrNoRecord
	}
	return out, nil
}

// unescapeTXT undoes the presentation escapes (\" \\ \ddd) in which the
// library keeps the bytes of a TXT string.
func unescapeTXT(s string) string {
	if !strings.Contains(s, `\`) {
		return s
	}
	digit := func(b byte) bool { return '0' <= b && b <= '9' }
	out := make([]byte, 0, len(s))
	for i := 0; i < len(s); i++ {
		switch {
		case s[i] != '\\' || i+1 == len(s):
			out = append(out, s[i])
		case i+3 < len(s) && digit(s[i+1]) && digit(s[i+2]) && digit(s[i+3]):
			out = append(out, (s[i+1]-'0')*100+(s[i+2]-'0')*10+s[i+3]-'0')
			i += 3
		default:
			i++
			out = append(out, s[i])
		}
	}
	return string(out)
}

// resolve returns the records of type qtype at the end of name's CNAME chain. Servers usually send
// the whole chain in one response; a partial chain takes further queries.
func (c *Client) resolve(ctx context.Context, name string, qtype uint16) ([]dns.RR, time.Duration, error) {
	name = dns.CanonicalName(name)
	ttl := MaxTTL
	for range maxRequeries {
		msg, err := c.ask(ctx, name, qtype)
		if err != nil {
			return nil, 0, err
		}
		final, records, part, err := follow(msg.Answer, name, qtype)
		if err != nil {
			return nil, 0, err
		}
		ttl = min(ttl, part)
		if len(records) > 0 {
			return records, ttl, nil
		}
		if final == name || msg.Rcode == dns.RcodeNameError {
			return nil, 0, ErrNoRecord
		}
		name = final
	}
	return nil, 0, errTooManyAliases
}

// follow walks the CNAMEs of an answer from name and returns where they end,
// the records of type qtype there, and the shortest TTL on the way.
func follow(answer []dns.RR, name string, qtype uint16) (string, []dns.RR, time.Duration, error) {
	ttl := MaxTTL
	shorten := func(rr dns.RR) { ttl = min(ttl, time.Duration(rr.Header().Ttl)*time.Second) }
	for range maxAliases {
		var records []dns.RR
		var alias *dns.CNAME
		for _, rr := range answer {
			if dns.CanonicalName(rr.Header().Name) != name || rr.Header().Class != dns.ClassINET {
				continue
			}
			if rr.Header().Rrtype == qtype {
				records = append(records, rr)
				shorten(rr)
			} else if cname, ok := rr.(*dns.CNAME); ok && alias == nil {
				alias = cname
			}
		}
		if len(records) > 0 || alias == nil {
			return name, records, ttl, nil
		}
		shorten(alias)
		name = dns.CanonicalName(alias.Target)
	}
	return "", nil, 0, errTooManyAliases
}

// ask queries the servers in order until one gives a conclusive response: records, no records, or
// no such name.
func (c *Client) ask(ctx context.Context, name string, qtype uint16) (*dns.Msg, error) {
	servers := c.servers
	if c.system != nil {
		servers = c.system.servers()
	}
	last := errNoUsableAnswer
	for range exchangeTries {
		for _, server := range servers {
			if ctx.Err() != nil {
				return nil, last
			}
			msg, err := c.exchange(ctx, server, name, qtype)
			if syserr.NoSockets(err) {
				return nil, err
			}
			if err != nil {
				last = err
				continue
			}
			if conclusive(msg) {
				c.answered.Store(&dns.Question{Name: strings.Clone(name), Qtype: qtype})
				return msg, nil
			}
			last = fmt.Errorf("server answered %s", dns.RcodeToString[msg.Rcode])
		}
	}
	return nil, last
}

// Check returns an error if the servers answer neither of two control queries. One is for the root,
// which no other name server can delay. The other repeats the query that was answered last, for servers
// that know only an internal zone. It has no effect unless the first fails too.
func (c *Client) Check(ctx context.Context) error {
	questions := []*dns.Question{{Name: ".", Qtype: dns.TypeNS}}
	if q := c.answered.Load(); q != nil && q.Name != "." {
		questions = append(questions, q)
	}
	ctx, cancel := context.WithCancel(ctx)
	var queries sync.WaitGroup
	defer func() { cancel(); queries.Wait() }()
	results := make(chan error, len(questions))
	for _, q := range questions {
		queries.Go(func() {
			_, err := c.ask(ctx, q.Name, q.Qtype)
			results <- err
		})
	}
	var err error
	for range questions {
		if err = <-results; err == nil {
			break
		}
	}
	return err
}

// conclusive reports whether msg is a final response. An empty response from a server that is
// neither authoritative nor recursive (a lame server) is not.
func conclusive(msg *dns.Msg) bool {
	switch msg.Rcode {
	case dns.RcodeNameError:
		return true
	case dns.RcodeSuccess:
		return len(msg.Answer) > 0 || msg.Authoritative || msg.RecursionAvailable
	}
	return false
}

// exchange queries one server over UDP with EDNS0. It retries without EDNS0 if the server does not
// support it, and over TCP if the response is truncated.
func (c *Client) exchange(ctx context.Context, server, name string, qtype uint16) (*dns.Msg, error) {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	query := new(dns.Msg).SetQuestion(name, qtype)
	query.SetEdns0(udpAnswerBytes, false)
	msg, err := c.roundTrip(ctx, "udp", server, query)
	if err == nil && (msg.Rcode == dns.RcodeFormatError || msg.Rcode == dns.RcodeNotImplemented) {
		query.Extra = nil
		query.Id = dns.Id()
		msg, err = c.roundTrip(ctx, "udp", server, query)
	}
	if errors.Is(err, errTruncated) || err == nil && msg.Truncated {
		query.Id = dns.Id()
		msg, err = c.roundTrip(ctx, "tcp", server, query)
	}
	return msg, err
}

// roundTrip sends query from a new socket, hence a random port, and waits for a response with the
// same id and question. Stray and forged packets are ignored.
func (c *Client) roundTrip(ctx context.Context, network, server string, query *dns.Msg) (*dns.Msg, error) {
	raw, err := c.Dialer.DialContext(ctx, network, server)
	if err != nil {
		return nil, err
	}
	defer raw.Close()
	if deadline, ok := ctx.Deadline(); ok {
		raw.SetDeadline(deadline)
	}
	defer context.AfterFunc(ctx, func() { raw.SetDeadline(time.Unix(1, 0)) })()
	conn := &dns.Conn{Conn: raw, UDPSize: udpAnswerBytes}
	if err := conn.WriteMsg(query); err != nil {
		return nil, err
	}
	for range maxStrayPackets {
		msg, err := readMessage(conn)
		var netErr net.Error
		switch {
		case msg != nil && isResponseTo(msg, query):
			return msg, err
		case errors.As(err, &netErr), err != nil && network == "tcp":
			return nil, err
		}
	}
	return nil, errAnswerMalformed
}

// readMessage reads one message. With errTruncated it also returns the part that it could parse.
func readMessage(conn *dns.Conn) (*dns.Msg, error) {
	var header dns.Header
	packet, err := conn.ReadMsgHeader(&header)
	if err != nil {
		return nil, err
	}
	msg := new(dns.Msg)
	if err := msg.Unpack(packet); err != nil || len(msg.Answer) < int(header.Ancount) {
		return msg, errTruncated
	}
	return msg, nil
}

// isResponseTo reports whether msg is the response to query. Names are compared case-insensitively,
// because servers may change the case.
func isResponseTo(msg, query *dns.Msg) bool {
	if !msg.Response || msg.Id != query.Id || msg.Opcode != dns.OpcodeQuery {
		return false
	}
	if len(msg.Question) != 1 {
		// Some servers leave the question out of an error.
		return len(msg.Question) == 0 && msg.Rcode != dns.RcodeSuccess && msg.Rcode != dns.RcodeNameError
	}
	a, b := msg.Question[0], query.Question[0]
	return a.Qtype == b.Qtype && a.Qclass == b.Qclass && strings.EqualFold(a.Name, b.Name)
}
