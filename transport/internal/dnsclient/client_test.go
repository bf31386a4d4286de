package dnsclient

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"
	"go.uber.org/goleak"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// setA replaces the A records of name.
func setA(t *testing.T, s *harness.NameServer, name string, addrs ...string) {
	t.Helper()
	if err := s.SetType(name, "A", addrs...); err != nil {
		t.Fatal(err)
	}
}

func lookup(t *testing.T, c *Client, name string) (addrs []string) {
	t.Helper()
	got, err := c.Addresses(t.Context(), name)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	for _, a := range got.Addrs {
		addrs = append(addrs, a.String())
	}
	return addrs
}

// countSockets makes c count the sockets that it opens.
func countSockets(c *Client) *atomic.Int64 {
	var sockets atomic.Int64
	c.Dialer.Control = func(_, _ string, _ syscall.RawConn) error {
		sockets.Add(1)
		return nil
	}
	return &sockets
}

// Each lookup has a new socket, and thus a random port.
func TestLookupTakesOneSocket(t *testing.T) {
	s := harnesstest.NameServer(t)
	c := New(s.Addr())
	sockets := countSockets(c)
	setA(t, s, "a.example", "8.8.8.8")
	lookup(t, c, "a.example")
	if lookup(t, c, "a.example"); sockets.Load() != 2 {
		t.Errorf("two lookups took %d sockets", sockets.Load())
	}
}

// A recursive server adds the SOA record of the zone in which an alias ends without records.
func TestAliasWithoutAAAANeedsNoFurtherQuery(t *testing.T) {
	for zone, want := range map[string]int{"cdn.example.": 0, "other.example.": 1} {
		s := harnesstest.NameServer(t)
		if err := s.Set("www.example", "www.example. 60 IN CNAME a.cdn.example.", "a.cdn.example. 60 IN A 8.8.8.8"); err != nil {
			t.Fatal(err)
		}
		s.Handle(func(w dns.ResponseWriter, q *dns.Msg) bool {
			if q.Question[0].Qtype != dns.TypeAAAA || q.Question[0].Name != "www.example." {
				return false
			}
			m := new(dns.Msg).SetReply(q)
			alias, _ := dns.NewRR("www.example. 60 IN CNAME a.cdn.example.")
			soa, _ := dns.NewRR(zone + " 60 IN SOA ns.example. admin.example. 1 1 1 1 60")
			m.Answer, m.Ns = []dns.RR{alias}, []dns.RR{soa}
			w.WriteMsg(m)
			return true
		})
		got := lookup(t, New(s.Addr()), "www.example")
		if n := s.QueriesFor("a.cdn.example AAAA "); n != want || !slices.Equal(got, []string{"8.8.8.8"}) {
			t.Errorf("with the SOA of %s: %v after %d further queries, want %d", zone, got, n, want)
		}
	}
}

// Some firewalls forget a port after its first response.
func TestQueryThatIsLostOnTheSharedSocketIsRepeated(t *testing.T) {
	t.Parallel()
	s := harnesstest.NameServer(t)
	setA(t, s, "a.example", "8.8.8.8")
	var asked sync.Once
	s.Handle(func(_ dns.ResponseWriter, q *dns.Msg) (dropped bool) {
		if q.Question[0].Qtype == dns.TypeA {
			asked.Do(func() { dropped = true })
		}
		return dropped
	})
	c := New(s.Addr())
	sockets := countSockets(c)
	if got := lookup(t, c, "a.example"); !slices.Equal(got, []string{"8.8.8.8"}) || sockets.Load() != 2 {
		t.Errorf("got %v with %d sockets", got, sockets.Load())
	}
}

// Packets that do not match the query are ignored.
func TestForgedAnswersAreIgnored(t *testing.T) {
	s := harnesstest.NameServer(t)
	c := New(s.Addr())
	setA(t, s, "real.example", "8.8.8.8")
	s.Handle(func(w dns.ResponseWriter, q *dns.Msg) bool {
		forged := func(change func(*dns.Msg)) {
			m := new(dns.Msg).SetReply(q)
			m.RecursionAvailable = true
			rr, _ := dns.NewRR(q.Question[0].Name + " 60 IN A 6.6.6.6")
			m.Answer = []dns.RR{rr}
			change(m)
			w.WriteMsg(m)
		}
		forged(func(m *dns.Msg) { m.Id++ })
		forged(func(m *dns.Msg) { m.Response = false })
		forged(func(m *dns.Msg) { m.Question[0].Name = "other.example." })
		forged(func(m *dns.Msg) { m.Question = nil })
		w.Write([]byte{1, 2, 3})
		return false
	})
	if got := lookup(t, c, "real.example"); !slices.Equal(got, []string{"8.8.8.8"}) {
		t.Errorf("accepted %v", got)
	}
}

// The client retries without EDNS0 if the server does not support it. It accepts an answer that
// echoes the question in a different letter case.
func TestOldServers(t *testing.T) {
	for _, rcode := range []int{dns.RcodeFormatError, dns.RcodeNotImplemented} {
		s := harnesstest.NameServer(t)
		c := New(s.Addr())
		setA(t, s, "old.example", "8.8.8.8")
		s.Handle(func(w dns.ResponseWriter, q *dns.Msg) bool {
			if q.IsEdns0() != nil {
				w.WriteMsg(new(dns.Msg).SetRcode(q, rcode))
				return true
			}
			q.Question[0].Name = strings.ToUpper(q.Question[0].Name)
			return false
		})
		if err := s.Set("OLD.EXAMPLE", "OLD.EXAMPLE. 60 IN A 8.8.8.8"); err != nil {
			t.Fatal(err)
		}
		if got := lookup(t, c, "old.example"); !slices.Equal(got, []string{"8.8.8.8"}) {
			t.Errorf("after %s: got %v", dns.RcodeToString[rcode], got)
		}
	}
}

// The next server is asked when one is silent, refuses, or is not there.
func TestSeveralServers(t *testing.T) {
	t.Parallel()
	dead, refusing, good := harnesstest.NameServer(t), harnesstest.NameServer(t), harnesstest.NameServer(t)
	refusing.Handle(func(w dns.ResponseWriter, q *dns.Msg) bool {
		w.WriteMsg(new(dns.Msg).SetRcode(q, dns.RcodeRefused))
		return true
	})
	dead.Handle(func(dns.ResponseWriter, *dns.Msg) bool { return true })
	setA(t, good, "a.example", "8.8.8.8")
	system := &systemConfig{checked: time.Now(), nservers: []string{refusing.Addr(), dead.Addr(), good.Addr()}}
	c := &Client{system: system}
	got, err := c.addresses(context.Background(), "a.example")
	if err != nil || len(got.Addrs) != 1 {
		t.Errorf("%v, %v", got.Addrs, err)
	}
	if refusing.QueriesFor("a.example A ") != 1 || dead.QueriesFor("a.example A ") != 1 || good.QueriesFor("a.example A ") != 1 {
		t.Error("the servers were not asked in turn")
	}
}

// The delay is in the dial, because a bubble's clock stands still while a socket waits.
func TestSlowOrLossyServersRespondWithinALookup(t *testing.T) {
	const lost = time.Hour
	servers := []*harness.NameServer{harnesstest.NameServer(t), harnesstest.NameServer(t)}
	for _, s := range servers {
		must.NoError(t, s.SetType("a.example", "TXT", "found"))
	}
	for scene, c := range map[string]struct {
		delays [][]time.Duration // of each server's first and second response
		took   time.Duration
	}{
		"one slow server":             {[][]time.Duration{{2 * time.Second, 2 * time.Second}}, 3500 * time.Millisecond},
		"two slow servers":            {[][]time.Duration{{2 * time.Second, 2 * time.Second}, {2 * time.Second, 2 * time.Second}}, 3500 * time.Millisecond},
		"the first is dead":           {[][]time.Duration{{lost, lost}, {0, 0}}, 1500 * time.Millisecond},
		"a loss beside a dead first":  {[][]time.Duration{{lost, lost}, {lost, 0}}, 4500 * time.Millisecond},
		"a loss beside a dead second": {[][]time.Duration{{lost, 0}, {lost, lost}}, 4 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			client, delays := new(Client), map[string][]time.Duration{}
			for i, d := range c.delays {
				client.servers, delays[servers[i].Addr()] = append(client.servers, servers[i].Addr()), d
			}
			client.Dialer.ControlContext = func(ctx context.Context, _, address string, _ syscall.RawConn) error {
				delay := delays[address][0]
				delays[address] = delays[address][1:]
				select {
				case <-time.After(delay):
					return nil
				case <-ctx.Done():
					return ctx.Err()
				}
			}
			ctx, cancel := context.WithTimeout(t.Context(), LookupTimeout)
			defer cancel()
			began := time.Now()
			if _, err := client.TXT(ctx, "a.example"); err != nil || time.Since(began) != c.took {
				t.Errorf("%s: %v after %v", scene, err, time.Since(began))
			}
		})
	}
}

// The first send to a name waits for its lookup, and many clients give up after five seconds.
func TestOneSilentServerFailsALookupBeforeItsTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := &Client{servers: []string{"127.0.0.1:9"}}
		client.Dialer.ControlContext = func(ctx context.Context, _, _ string, _ syscall.RawConn) error {
			<-ctx.Done()
			return ctx.Err()
		}
		began := time.Now()
		if _, err := client.TXT(t.Context(), "a.example"); err == nil || time.Since(began) != 4*time.Second {
			t.Errorf("%v after %v", err, time.Since(began))
		}
	})
}

// A UDP response that ends inside its records is asked for again over TCP, whether or
// not it says that it is truncated.
func TestCutResponseIsAskedForOverTCP(t *testing.T) {
	t.Parallel()
	want := []string{"8.8.8.8", "8.8.4.4", "1.1.1.1"}
	for name, less := range map[string]int{"inside a record": 7, "between two records": 16} {
		for _, truncated := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, truncated bit %t", name, truncated), func(t *testing.T) {
				s := harnesstest.NameServer(t)
				c := New(s.Addr())
				setA(t, s, "cut.example", want...)
				s.Handle(func(w dns.ResponseWriter, q *dns.Msg) bool {
					if w.RemoteAddr().Network() != "udp" || q.Question[0].Qtype != dns.TypeA {
						return false
					}
					m := new(dns.Msg).SetReply(q)
					m.Truncated, m.RecursionAvailable, m.Compress = truncated, true, true
					for _, a := range want {
						rr, _ := dns.NewRR(q.Question[0].Name + " 60 IN A " + a)
						m.Answer = append(m.Answer, rr)
					}
					packet, err := m.Pack()
					if err != nil {
						t.Error(err)
					}
					w.Write(packet[:len(packet)-less])
					return true
				})
				if got := lookup(t, c, "cut.example"); !slices.Equal(got, want) {
					t.Errorf("got %v, want %v", got, want)
				}
			})
		}
	}
}
