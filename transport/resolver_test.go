package transport

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"

	"github.com/miekg/dns"

	"github.com/harepost/harepost/transport/internal/dnsclient"
)

func lookup(t *testing.T, tr *Transport, name string) []string {
	t.Helper()
	addrs, _, err := tr.resolver.addresses(context.Background(), name)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	var out []string
	for _, a := range addrs {
		out = append(out, a.String())
	}
	return out
}

func failure(t *testing.T, tr *Transport, name string) *LookupError {
	t.Helper()
	_, _, err := tr.resolver.addresses(context.Background(), name)
	var lookup *LookupError
	if !errors.As(err, &lookup) {
		t.Fatalf("%s: %v", name, err)
	}
	return lookup
}

func TestAddressLookups(t *testing.T) {
	s := serveDNS(t)
	tr := open(t, s.use)
	check := func(name string, want ...string) {
		t.Helper()
		if got := lookup(t, tr, name); !slices.Equal(got, want) {
			t.Errorf("%s: %v, want %v", name, got, want)
		}
	}
	s.set("both.example", "2606:4700::1", "8.8.8.8", "8.8.4.4")
	check("both.example", "8.8.8.8", "8.8.4.4", "2606:4700::1")
	s.set("four.example", "8.8.8.8")
	check("four.example", "8.8.8.8")
	s.set("six.example", "2606:4700::1")
	check("six.example", "2606:4700::1")

	s.records("www.example", "www.example. 60 IN CNAME a.example.", "A.EXAMPLE. 60 IN CNAME b.example.", "b.example. 60 IN A 8.8.8.8")
	check("www.example", "8.8.8.8")
	s.records("pieces.example", "pieces.example. 60 IN CNAME more.example.")
	s.records("more.example", "more.example. 60 IN CNAME four.example.")
	check("pieces.example", "8.8.8.8")
	s.records("stray.example", "other.example. 60 IN A 8.8.8.8", "stray.example. 60 IN A 8.8.4.4")
	check("stray.example", "8.8.4.4")

	var many []string
	for i := range 100 {
		many = append(many, fmt.Sprintf("8.8.%d.%d", i, i))
	}
	s.set("many.example", many...)
	check("many.example", many[:dnsclient.MaxAddrs]...)
	if s.QueriesFor("many.example A tcp") == 0 {
		t.Error("the query with a truncated answer was not retried over TCP")
	}
}

func TestLookupFailures(t *testing.T) {
	t.Parallel()
	s := serveDNS(t)
	tr := open(t, s.use)
	notFound := func(name string, want bool) {
		t.Helper()
		if err := failure(t, tr, name); err.NotFound != want {
			t.Errorf("%s: %v", name, err)
		}
	}
	notFound("no-such-name.example", true)
	s.records("no-address.example", "no-address.example. 60 IN TXT x")
	notFound("no-address.example", true)
	s.records("dangling.example", "dangling.example. 60 IN CNAME gone.example.")
	notFound("dangling.example", true)
	s.records("loop.example", "loop.example. 60 IN CNAME loop2.example.", "loop2.example. 60 IN CNAME loop.example.")
	notFound("loop.example", false)

	rcode := func(code int) func(dns.ResponseWriter, *dns.Msg) bool {
		return func(w dns.ResponseWriter, q *dns.Msg) bool {
			w.WriteMsg(new(dns.Msg).SetRcode(q, code))
			return true
		}
	}
	s.Handle(rcode(dns.RcodeServerFailure))
	notFound("servfail.example", false)
	s.Handle(rcode(dns.RcodeRefused))
	notFound("refused.example", false)
	s.Handle(rcode(dns.RcodeSuccess)) // empty and without recursion: lame
	notFound("lame.example", false)
	s.Handle(func(w dns.ResponseWriter, q *dns.Msg) bool {
		w.Write([]byte("garbage"))
		w.Write(make([]byte, 12))
		return true
	})
	notFound("garbage.example", false)
	s.Handle(rcode(dns.RcodeRefused)) // a failure that has left the cache must not time out again
	for _, host := range []string{"garbage.example", "no-such-name.example", "refused.example"} {
		req := &Request{Scheme: "https", Host: host, Port: 443, Method: "POST"}
		if res := do(tr, req); res.Outcome != Failed || res.Code != CodeDNSFailure {
			t.Errorf("%s: %v %s", host, res.Outcome, res.Error())
		}
	}
}

// A lookup does not wait long for an AAAA query that gets no answer.
func TestSilenceForAAAA(t *testing.T) {
	t.Parallel()
	s := serveDNS(t)
	s.set("half.example", "8.8.8.8")
	s.Handle(func(_ dns.ResponseWriter, q *dns.Msg) bool { return q.Question[0].Qtype == dns.TypeAAAA })
	synctest.Test(t, func(t *testing.T) {
		tr := open(t, s.use)
		var sockets atomic.Int64
		hangDials(tr, func() bool { return sockets.Add(1) > 1 })
		began := time.Now()
		got := lookup(t, tr, "half.example")
		// The other half of the grace passes on the first socket, while the clock stands still.
		if took := time.Since(began); !slices.Equal(got, []string{"8.8.8.8"}) || took != dnsclient.FamilyGrace/2 {
			t.Errorf("got %v after %v", got, took)
		}
	})
}

// The hosts file comes first, and its addresses are checked like others.
func TestGuardChecksAddressesFromHostsFile(t *testing.T) {
	hosts := filepath.Join(t.TempDir(), "hosts")
	if err := os.WriteFile(hosts, []byte("10.9.9.9 db.example.com\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	d := &dialer{guard: newGuard(nil, nil), resolver: newResolver(dnsclient.FromFiles("", hosts), 1, 1000, 1)}
	defer d.resolver.close()
	if _, _, err := d.addrs(context.Background(), "db.example.com", 443); !errors.Is(err, faultBlocked) {
		t.Errorf("a private address of the hosts file: %v", err)
	}
}

// A name may alias a request buffer that the API reuses. The cache must copy it, or one name would
// get another's addresses.
func TestResolverCopiesNames(t *testing.T) {
	s := serveDNS(t)
	tr := open(t, s.use)
	s.set("allowed.example", "8.8.8.8")
	s.set("blocked.example", "10.0.0.1")
	check := func(name string) error {
		buffer := []byte(name)
		defer copy(buffer, "another.request")
		return tr.CheckHost(context.Background(), unsafe.String(&buffer[0], len(buffer)), 443)
	}
	for range 3 {
		var blocked *BlockedError
		if err := check("allowed.example"); err != nil {
			t.Errorf("the allowed name: %v", err)
		}
		if err := check("blocked.example"); !errors.As(err, &blocked) {
			t.Errorf("the blocked name: %v", err)
		}
	}
	for _, q := range []string{"allowed.example A ", "blocked.example A "} {
		if n := s.QueriesFor(q); n != 1 {
			t.Errorf("%s: asked %d times, want once", q, n)
		}
	}
}

func TestLookupsAreCachedAndShared(t *testing.T) {
	s := serveDNS(t)
	tr := open(t, s.use)
	s.set("a.example", "8.8.8.8")
	release := make(chan struct{})
	s.Handle(func(dns.ResponseWriter, *dns.Msg) bool { <-release; return false })
	var wg sync.WaitGroup
	for range 50 {
		wg.Go(func() {
			if err := tr.CheckHost(context.Background(), "a.example", 443); err != nil {
				t.Error(err)
			}
		})
	}
	close(release)
	wg.Wait()
	failure(t, tr, "b.example")
	failure(t, tr, "b.example")
	lookup(t, tr, "a.example")
	for _, q := range []string{"a.example A ", "a.example AAAA ", "b.example A "} {
		if n := s.QueriesFor(q); n != 1 {
			t.Errorf("%s: asked %d times", q, n)
		}
	}
	if got := tr.Stats(); got.DNSEntries != 2 || got.Lookups != 2 {
		t.Errorf("%+v", got)
	}
}

func TestTTLs(t *testing.T) {
	s := serveDNS(t)
	tr := open(t, s.use, func(o *Options) { o.DNSEntries = 100 })
	keeps := func(name string, want time.Duration) {
		t.Helper()
		before := time.Now()
		tr.resolver.addresses(context.Background(), name)
		tr.resolver.mu.Lock()
		defer tr.resolver.mu.Unlock()
		e, ok := tr.resolver.cache.Get(name)
		if kept := e.expires.Sub(before); !ok || kept < want || time.Until(e.expires) > want {
			t.Errorf("%s is kept %v, want %v", name, kept, want)
		}
	}
	s.records("zero.example", "zero.example. 0 IN A 8.8.8.8")
	keeps("zero.example", minTTL)
	s.records("minute.example", "minute.example. 60 IN A 8.8.8.8")
	keeps("minute.example", time.Minute)
	s.records("day.example", "day.example. 86400 IN A 8.8.8.8")
	keeps("day.example", dnsclient.MaxTTL)
	s.records("chain.example", "chain.example. 30 IN CNAME end.example.", "end.example. 90 IN A 8.8.8.8")
	keeps("chain.example", 30*time.Second)
	keeps("absent.example", notFoundTTL)
	for i := range 200 {
		tr.resolver.addresses(context.Background(), fmt.Sprintf("n%d.example", i))
	}
	if n := tr.Stats().DNSEntries; n != 100 {
		t.Errorf("%d names cached, bound 100", n)
	}

	// An expired answer is not used.
	r := tr.resolver
	s.set("over.example", "8.8.4.4")
	r.mu.Lock()
	r.cache.Add("over.example", cached{addrs: []netip.Addr{netip.MustParseAddr("8.8.8.8")}, expires: time.Now()})
	r.mu.Unlock()
	if got := lookup(t, tr, "over.example"); !slices.Equal(got, []string{"8.8.4.4"}) {
		t.Errorf("got %v", got)
	}
}

func TestExpiredNamesLeaveTheCache(t *testing.T) {
	s := serveDNS(t)
	tr := open(t, s.use)
	r, past := tr.resolver, time.Now().Add(-time.Second)
	r.mu.Lock()
	r.cache.Add("old.example", cached{expires: past})
	r.cache.Add("partial.example", cached{expires: past, halfTTL: time.Minute})
	r.mu.Unlock()
	s.records("new.example", "new.example. 60 IN A 8.8.8.8")
	lookup(t, tr, "new.example")
	r.mu.Lock()
	defer r.mu.Unlock()
	if got := r.cache.Keys(); !slices.Equal(got, []string{"partial.example", "new.example"}) {
		t.Errorf("the cache has %v", got)
	}
}

// Lookups beyond the limit fail immediately with a retryable error.
func TestLookupsAreBounded(t *testing.T) {
	s := serveDNS(t)
	tr := open(t, s.use, func(o *Options) { o.Lookups = 2 })
	release := make(chan struct{})
	s.Handle(func(w dns.ResponseWriter, q *dns.Msg) bool {
		return q.Question[0].Name != "." && blocking(release)(w, q)
	})
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	for i := range tr.resolver.maxCalls {
		name := fmt.Sprintf("n%d.example", i)
		tr.resolver.mu.Lock()
		call, err := tr.resolver.startLocked(name, 0)
		tr.resolver.mu.Unlock()
		if err != nil {
			t.Fatal(err)
		}
		wg.Go(func() {
			select {
			case <-call.done:
			case <-ctx.Done():
			}
		})
	}
	if err := failure(t, tr, "one-more.example"); err.NotFound || !errors.Is(err, errLookupsFull) {
		t.Errorf("got %v", err)
	}
	res := do(tr, &Request{Scheme: "https", Host: "one-more.example", Port: 443, Method: "POST"})
	if res.Outcome != Failed || res.Code != CodeDNSFailure {
		t.Errorf("%v %s", res.Outcome, res.Error())
	}
	cancel()
	close(release)
	wg.Wait()
	tr.Close() // cancels the running lookups
	if err := failure(t, tr, "closed.example"); !errors.Is(err, errResolverClosed) {
		t.Errorf("after Close: %v", err)
	}
}

func TestTXT(t *testing.T) {
	s := serveDNS(t)
	tr := open(t, s.use)
	check := func(name string, want ...string) {
		t.Helper()
		got, err := tr.LookupTXT(context.Background(), name)
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
	s.records("_harepost.a.example", `_harepost.a.example. 60 IN TXT "harepost-verify=" "abc" "def"`, `_harepost.a.example. 60 IN TXT "v=spf1 -all"`)
	check("_harepost.a.example", "harepost-verify=abcdef", "v=spf1 -all")
	check("_HAREPOST.a.example.", "harepost-verify=abcdef", "v=spf1 -all")
	s.records("_harepost.b.example", "_harepost.b.example. 60 IN CNAME _harepost.a.example.", `_harepost.a.example. 60 IN TXT "via alias"`)
	check("_harepost.b.example", "via alias")
	s.records("esc.example", `esc.example. 60 IN TXT "a\"b\\c\200"`)
	check("esc.example", "a\"b\\c\xc8")
	long := strings.Repeat("0123456789", 25)
	s.records("long.example", fmt.Sprintf("long.example. 60 IN TXT %s %s %s %s %s %s", long, long, long, long, long, long))
	check("long.example", strings.Repeat(long, 6))
	if s.QueriesFor("long.example TXT tcp") != 1 {
		t.Error("a long record did not come over TCP")
	}
	var many []string
	for i := range dnsclient.MaxTXTRecords + 10 {
		many = append(many, fmt.Sprintf("many.example. 60 IN TXT n%d", i))
	}
	s.records("many.example", many...)
	if got, err := tr.LookupTXT(context.Background(), "many.example"); err != nil || len(got) != dnsclient.MaxTXTRecords {
		t.Errorf("%d records, %v", len(got), err)
	}

	// TXT records are not cached.
	s.records("new.example", "new.example. 60 IN TXT old")
	check("new.example", "old")
	s.records("new.example", "new.example. 60 IN TXT new")
	check("new.example", "new")
}

func TestTXTFailures(t *testing.T) {
	s := serveDNS(t)
	tr := open(t, s.use)
	check := func(name string, notFound bool) {
		t.Helper()
		_, err := tr.LookupTXT(context.Background(), name)
		var lookup *LookupError
		if !errors.As(err, &lookup) || lookup.NotFound != notFound {
			t.Errorf("%q: %v", name, err)
		}
	}
	check("absent.example", true)
	s.set("other.example", "8.8.8.8")
	check("other.example", true)
	check("", false)
	check("a..b", false)
	s.Handle(func(w dns.ResponseWriter, q *dns.Msg) bool {
		w.WriteMsg(new(dns.Msg).SetRcode(q, dns.RcodeServerFailure))
		return true
	})
	check("servfail.example", false)
	synctest.Test(t, func(t *testing.T) {
		const timeout = 50 * time.Millisecond
		tr := open(t, s.use)
		hangDials(tr, func() bool { return true })
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		began := time.Now()
		if _, err := tr.LookupTXT(ctx, "silent.example"); err == nil || time.Since(began) != timeout {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}

// When one of the A and AAAA queries fails or is late, the addresses of the other are
// used, and both are asked for again within seconds.
func TestPartialDNSAnswerExpiresEarly(t *testing.T) {
	t.Parallel()
	addrs := map[uint16]string{dns.TypeA: "8.8.8.8", dns.TypeAAAA: "2606:4700::1"}
	for failing, good := range map[uint16]uint16{dns.TypeA: dns.TypeAAAA, dns.TypeAAAA: dns.TypeA} {
		for _, trouble := range []string{"fails", "is late"} {
			t.Run(dns.TypeToString[failing]+" "+trouble, func(t *testing.T) {
				t.Parallel()
				s := serveDNS(t)
				s.set("both.example", "8.8.8.8", "2606:4700::1")
				s.Handle(func(w dns.ResponseWriter, q *dns.Msg) bool {
					if q.Question[0].Qtype != failing {
						return false
					}
					if trouble == "fails" {
						w.WriteMsg(new(dns.Msg).SetRcode(q, dns.RcodeServerFailure))
					}
					return true
				})
				synctest.Test(t, func(t *testing.T) {
					tr, late := open(t, s.use), trouble == "is late"
					var sockets atomic.Int64
					hangDials(tr, func() bool { return sockets.Add(1) > 1 && late })
					check := func(ttl time.Duration, want ...string) {
						t.Helper()
						sockets.Store(0)
						began := time.Now()
						if got := lookup(t, tr, "both.example"); !slices.Equal(got, want) {
							t.Errorf("got %v, want %v", got, want)
						}
						if took := time.Since(began); took > dnsclient.FamilyGrace {
							t.Errorf("took %s", took)
						}
						r := tr.resolver
						r.mu.Lock()
						defer r.mu.Unlock()
						e, _ := r.cache.Get("both.example")
						if left := time.Until(e.expires); left != ttl {
							t.Errorf("%v is valid for %s, want %s", want, left, ttl)
						}
						e.expires = time.Now()
						r.cache.Add("both.example", e)
					}
					check(5*time.Second, addrs[good])
					check(10*time.Second, addrs[good]) // the TTL doubles after another failure
					s.Handle(nil)
					late = false
					check(time.Minute, "8.8.8.8", "2606:4700::1")
				})
			})
		}
	}
}
