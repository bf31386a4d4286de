// Package dnsclient is a stub resolver (RFC 1034 section 5.3.1) for address and TXT records.
//
// Unlike net.Resolver, the client returns TTLs, and applies the search list only to local names. It
// ignores packets that do not match the query, and bounds the size of every result. It has no cache.
// [Client.Check] runs two goroutines. So does an address lookup, if the first responses to its A and
// AAAA queries are not final. The goroutines end before the call returns.
package dnsclient

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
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
	exchangeTimeout = 1500 * time.Millisecond // of a query's first try, see tryTimeout
	pairWait        = FamilyGrace / 2         // for the second response on a shared socket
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
	errServerFailure   = errors.New("server answered SERVFAIL")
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
	name = dns.CanonicalName(name)
	// A socket costs more than a query, so the first A and AAAA queries share one.
	four, six := newQuery(name, dns.TypeA), newQuery(name, dns.TypeAAAA)
	c.roundTrip(ctx, "udp", c.serverList()[0], four, six)
	if four.isFinal() && six.isFinal() {
		return join(c.family(ctx, four), c.family(ctx, six))
	}
	ctx, cancel := context.WithCancel(ctx)
	var queries sync.WaitGroup
	defer func() { cancel(); queries.Wait() }()
	responses := make(chan family, 2)
	for _, q := range []*query{four, six} {
		queries.Go(func() { responses <- c.family(ctx, q) })
	}
	first := <-responses
	// Some name servers never respond to AAAA queries. Once one family has an address, the other
	// gets only a short grace period.
	grace := LookupTimeout
	if first.err == nil {
		grace = FamilyGrace
		if six.outrun { // a repeated A query gets all of it: most hosts need IPv4
			grace -= pairWait
		}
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

func (c *Client) family(ctx context.Context, q *query) family {
	records, ttl, err := c.resolve(ctx, q)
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
	records, _, err := c.resolve(ctx, newQuery(dns.CanonicalName(name), dns.TypeTXT))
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

// resolve returns the records at the end of the CNAME chain of q's name. Servers usually send the
// whole chain in one response; a partial chain takes further queries.
func (c *Client) resolve(ctx context.Context, q *query) ([]dns.RR, time.Duration, error) {
	ttl := MaxTTL
	for range maxRequeries {
		if err := c.ask(ctx, q); err != nil {
			return nil, 0, err
		}
		final, records, part, err := follow(q.response.Answer, q.Name, q.Qtype)
		if err != nil {
			return nil, 0, err
		}
		ttl = min(ttl, part)
		if len(records) > 0 {
			return records, ttl, nil
		}
		if q.deniesRecordsAt(final) {
			return nil, 0, ErrNoRecord
		}
		q = newQuery(final, q.Qtype)
	}
	return nil, 0, errTooManyAliases
}

// deniesRecordsAt reports whether a response without records is the last word on the end of its
// chain. An SOA record shows that the server has followed the chain (RFC 2308 section 2.2).
func (q *query) deniesRecordsAt(final string) bool {
	isSOA := func(rr dns.RR) bool {
		return rr.Header().Rrtype == dns.TypeSOA && dns.IsSubDomain(rr.Header().Name, final)
	}
	return final == q.Name || q.response.Rcode == dns.RcodeNameError || slices.ContainsFunc(q.response.Ns, isSOA)
}

// isFinal reports whether q has a response after which resolve needs no further query.
func (q *query) isFinal() bool {
	if q.err != nil || q.response == nil || q.response.Truncated || !conclusive(q.response) {
		return false
	}
	final, records, _, err := follow(q.response.Answer, q.Name, q.Qtype)
	return err != nil || len(records) > 0 || q.deniesRecordsAt(final)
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

// serverList returns the servers to ask, at least one.
func (c *Client) serverList() []string {
	if c.system != nil {
		return c.system.servers()
	}
	return c.servers
}

// ask queries the servers in order until q has a conclusive response: records, no records, or no
// such name. A result that q has already counts as the first server's.
func (c *Client) ask(ctx context.Context, q *query) error {
	servers, last, timeouts := c.serverList(), errNoUsableAnswer, 0
	for range exchangeTries {
		for _, server := range servers {
			if ctx.Err() != nil && !q.hasResult() {
				return last
			}
			q.timeout = tryTimeout(timeouts)
			c.exchange(ctx, server, q)
			switch {
			case syserr.NoSockets(q.err):
				return q.err
			case os.IsTimeout(q.err):
				last, timeouts = q.err, timeouts+1
			case q.err != nil:
				last = q.err
			case conclusive(q.response):
				c.answered.Store(&dns.Question{Name: strings.Clone(q.Name), Qtype: q.Qtype})
				return nil
			case q.response.Rcode == dns.RcodeServerFailure:
				last = errServerFailure
			default:
				last = fmt.Errorf("server answered %s", dns.RcodeToString[q.response.Rcode])
			}
			q.response, q.err, q.plain = nil, nil, false
		}
	}
	return last
}

// tryTimeout returns how long a try may take after some that have timed out. The first timeout may
// mean that the servers are slow, so the next try is long. The tries after it are short, so that a
// lost packet can still be repeated within LookupTimeout.
func tryTimeout(timeouts int) time.Duration {
	switch timeouts {
	case 0:
		return exchangeTimeout
	case 1:
		return 2500 * time.Millisecond
	}
	return 500 * time.Millisecond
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
		queries.Go(func() { results <- c.ask(ctx, newQuery(q.Name, q.Qtype)) })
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
