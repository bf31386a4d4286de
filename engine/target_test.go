package engine

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/miekg/dns"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/limits/admission"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/transport"
)

// unansweredNames are the names for which a name server has sent no response.
type unansweredNames struct {
	mu    sync.Mutex
	names map[string]bool
}

func (u *unansweredNames) count() int {
	u.mu.Lock()
	defer u.mu.Unlock()
	return len(u.names)
}

// partialNames starts a name server that answers for names under good.example, and sends
// no response for others.
func partialNames(t *testing.T) (addr string, unanswered *unansweredNames) {
	t.Helper()
	u := &unansweredNames{names: map[string]bool{}}
	n := harnesstest.NameServer(t)
	n.Handle(func(w dns.ResponseWriter, q *dns.Msg) bool {
		name := strings.ToLower(q.Question[0].Name)
		if strings.HasSuffix(name, ".good.example.") {
			return answerLoopback(w, q)
		}
		u.mu.Lock()
		defer u.mu.Unlock()
		u.names[name] = true
		return true
	})
	return n.Addr(), u
}

// answerLoopback answers a query with the address 127.0.0.1.
func answerLoopback(w dns.ResponseWriter, q *dns.Msg) bool {
	m := new(dns.Msg).SetReply(q)
	m.RecursionAvailable = true
	if q.Question[0].Qtype == dns.TypeA {
		m.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: q.Question[0].Name, Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: 60}, A: net.IPv4(127, 0, 0, 1)}}
	}
	_ = w.WriteMsg(m) // a client repeats a query that gets no response
	return true
}

// Batches to unresponsive names use only their account's share of the lookups. Another account's
// send does not wait for them.
func TestLookupsOfOneAccountAreBounded(t *testing.T) {
	t.Parallel()
	resolver, unanswered := partialNames(t)
	o := testOptions(t, vfs.NewMem())
	tr, err := transport.New(transport.Options{Resolver: resolver, EgressAllow: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}, Logger: quiet})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(tr.Close)
	o.Transport = tr
	e := openEngine(t, o)
	noisy, other := newAccount(t, e), newAccount(t, e)
	verifyByHand(t, e, noisy, "mute.example")
	verifyByHand(t, e, other, "good.example")
	to := func(host string) *Send {
		s := sendTo(Target{URL: "https://" + host + "/", Scheme: "https", Host: host, Port: 443, URI: "/"}, "{}")
		s.NotBefore = time.Now().Add(time.Hour) // no attempt during the test
		return s
	}
	ctx, cancel := context.WithCancel(t.Context())
	var batches sync.WaitGroup
	const n, hosts = 8, 100 // fits one account's share of the gate
	for b := range n {
		batches.Go(func() {
			sends, results := make([]*Send, hosts), make([]SendResult, hosts)
			for i := range sends {
				sends[i] = to(fmt.Sprintf("h%d-%d.mute.example", b, i))
			}
			e.SendBatch(ctx, noisy, sends, results)
			for i, r := range results {
				if r.Err != nil {
					t.Errorf("batch %d, send %d: %v; trouble with DNS is no reason to refuse", b, i, r.Err)
				}
			}
		})
	}
	awaitCondition(t, "the noisy account's share is taken", func() bool { return unanswered.count() >= admission.LookupsPerAccount })
	if _, err := e.Send(t.Context(), other, to("a.good.example")); err != nil {
		t.Errorf("the other account: %v", err)
	}
	// The name server has seen all earlier queries by now. Allow twice the share, because the first
	// lookups may have timed out on a slow machine.
	if asked := unanswered.count(); asked > 2*admission.LookupsPerAccount {
		t.Errorf("%d concurrent lookups for one account, want at most %d", asked, admission.LookupsPerAccount)
	}
	cancel() // sends to unresolved hosts are still accepted
	batches.Wait()
	ctx, cancel = context.WithTimeout(t.Context(), patience)
	defer cancel()
	for _, a := range []AccountID{noisy, other} {
		for n := range admission.LookupsPerAccount {
			if !e.lookups.Acquire(ctx, a, fmt.Sprint(n)) {
				t.Fatalf("only %d slots of %s were released", n, a)
			}
		}
	}
}

// guarded returns options that allow only these addresses.
func guarded(t *testing.T, fs vfs.FS, allow ...string) Options {
	t.Helper()
	to := transport.Options{Logger: quiet, Resolver: "127.0.0.1:1"}
	for _, a := range allow {
		to.EgressAllow = append(to.EgressAllow, netip.MustParsePrefix(a))
	}
	tr, err := transport.New(to)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(tr.Close)
	o := testOptions(t, fs)
	o.Transport, o.DevLoopback = tr, false
	return o
}

// The address is checked at every attempt. Only trusted accounts see it in the error.
func TestAttemptAtARefusedAddressNamesItForTrustedAccounts(t *testing.T) {
	t.Parallel()
	fs := vfs.NewMem()
	var clock wallClock
	o := guarded(t, fs, "127.0.0.0/8")
	o.Now = clock.now
	e, err := Open("data", o)
	if err != nil {
		t.Fatal(err)
	}
	made, err := e.CreateTrustedAccount(context.Background(), "own")
	if err != nil {
		t.Fatal(err)
	}
	s := sendTo(targetOf(t, "http://127.0.0.1:9/hook"), "x")
	s.NotBefore = clock.now().Add(time.Hour)
	r, err := e.Send(context.Background(), made.Account.ID, s)
	if err != nil {
		t.Fatal(err)
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}

	clock.set(time.Hour)
	o = guarded(t, fs)
	o.Now = clock.now
	e = openEngine(t, o)
	if !e.Accounts().IsTrusted(made.Account.ID) {
		t.Error("the account is not trusted after a restart")
	}
	d := await(t, e, made.Account.ID, r.ID)
	if len(d.Attempts) != 1 || d.Status != StatusRejected {
		t.Fatalf("%s after %d attempts", d.Status, len(d.Attempts))
	}
	if text := d.Attempts[0].Error; !strings.HasPrefix(text, "address_blocked: the target's address is not allowed: ") || !strings.Contains(text, "--egress-allow 127.0.0.1/32") {
		t.Errorf("error %q", text)
	}
	if reason := e.attempts.Refusals.Report(newAccount(t, e), &transport.BlockedError{Host: s.Target.Host}); reason != "" {
		t.Errorf("another account reads %q", reason)
	}
}

func TestServiceNameIsAdvisedToTrustedAccountsButNotToCustomers(t *testing.T) {
	for _, trusted := range []bool{false, true} {
		t.Run(fmt.Sprint("trusted ", trusted), func(t *testing.T) {
			withJobRoute(t, nil, func(t *testing.T, r *jobRoute) {
				s := &shop{t: t, e: r.e, opts: r.o}
				s.addApp()
				r.a = s.a
				_, err := r.e.Accounts().Change(t.Context(), r.a, AccountChange{Trusted: &trusted})
				s.check(err)
				ep := s.addEndpoint(fanout.Endpoint{Target: targetOf(t, clinicHost+"/endpoint")})
				send, message := r.send(r.job("unresolved")), s.create(`"unresolved"`)
				synctest.Sleep(time.Minute)
				if got := r.get(send).Attempts[0].Error; strings.HasSuffix(got, "write it as orders.billing.svc") != trusted {
					t.Errorf("a send has the error %q", got)
				}
				if got := s.delivery(message, ep).Attempts[0].Error; got != "dns_failure: " {
					t.Errorf("a customer reads %q", got)
				}
			})
		})
	}
}
