package harness

import (
	"context"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"
)

// newTestResolver starts a name server and returns a resolver that asks it.
func newTestResolver(t *testing.T) (*NameServer, *net.Resolver) {
	t.Helper()
	n, err := NewNameServer("127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Close(); err != nil {
			t.Error(err)
		}
	})
	return n, &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, n.Addr())
	}}
}

func TestNameServerAnswers(t *testing.T) {
	n, resolver := newTestResolver(t)
	long := strings.Repeat("v", 200)
	for _, err := range []error{
		n.SetType("a.example.test", "A", "127.0.0.2"),
		n.SetType("a.example.test", "A", "127.0.0.3"), // replaces
		n.SetType("a.example.test", "TXT", "one", "two"),
		n.Set("alias.example.test", "alias.example.test. 60 IN CNAME a.example.test.", "a.example.test. 60 IN A 127.0.0.3"),
		n.Set("empty.example.test"),
		n.SetType("long.example.test", "TXT", long+"1", long+"2", long+"3", long+"4", long+"5", long+"6", long+"7"),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	n.Fail("broken.example.test", dns.RcodeServerFailure)
	for _, name := range []string{"a.example.test", "A.Example.Test", "alias.example.test"} {
		got, err := resolver.LookupNetIP(t.Context(), "ip4", name)
		if err != nil || len(got) != 1 || got[0].String() != "127.0.0.3" {
			t.Errorf("%s: %v, %v", name, got, err)
		}
	}
	got, err := resolver.LookupTXT(t.Context(), "a.example.test")
	if slices.Sort(got); err != nil || !slices.Equal(got, []string{"one", "two"}) {
		t.Errorf("TXT records %q, %v", got, err)
	}
	// More than fits a datagram comes over TCP.
	if got, err := resolver.LookupTXT(t.Context(), "long.example.test"); err != nil || len(got) != 7 {
		t.Errorf("%d long TXT records, %v", len(got), err)
	}
	if n.QueriesFor("long.example.test TXT tcp") == 0 {
		t.Error("a long response was not truncated over UDP")
	}
	for name, notFound := range map[string]bool{"unknown.example.test": true, "broken.example.test": false} {
		_, err := resolver.LookupHost(t.Context(), name)
		if failure, is := err.(*net.DNSError); !is || failure.IsNotFound != notFound {
			t.Errorf("%s: %v", name, err)
		}
	}
	if err := n.SetType("x.example.test", "A", "no address"); err == nil {
		t.Error("a record without an address was taken")
	}
}

func TestNameServerHandle(t *testing.T) {
	n, resolver := newTestResolver(t)
	n.Handle(func(w dns.ResponseWriter, q *dns.Msg) bool {
		m := new(dns.Msg).SetReply(q)
		rr, err := dns.NewRR(q.Question[0].Name + " 0 IN A 127.0.0.9")
		if err != nil {
			t.Error(err)
		}
		m.Answer = []dns.RR{rr}
		return w.WriteMsg(m) == nil
	})
	if got, err := resolver.LookupNetIP(t.Context(), "ip4", "any.example.test"); err != nil || len(got) != 1 || got[0].String() != "127.0.0.9" {
		t.Errorf("%v, %v", got, err)
	}
	if n.Queries() == 0 {
		t.Error("no query was counted")
	}
}
