package transport

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

func wantOutage(t *testing.T, what string, res *Result, want Outage) {
	t.Helper()
	if res.Outcome != Failed || res.Outage != want || res.Postponed != (want != "") || res.Local != (want != "") {
		t.Errorf("%s: %v %s, outage %q, postponed %t; want the outage %q", what, res.Outcome, res.Error(), res.Outage, res.Postponed, want)
	}
}

// awaitDelivery repeats a request for as long as it is postponed.
func awaitDelivery(t *testing.T, tr *Transport, req *Request) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var res *Result
	err := harness.Poll(ctx, time.Millisecond, func() (bool, error) {
		res = do(tr, req)
		return !res.Postponed, nil
	})
	if err != nil || res.Outcome != Delivered {
		t.Errorf("after the outage: %s", res.Error())
	}
}

// named returns a request to a receiver by a name.
func named(addr netip.AddrPort, name string) *Request {
	req := to(addr, "POST", "/", "{}")
	req.Host, req.Timeout = name, time.Minute
	return req
}

// failNames makes s respond with rcode, or not at all for 0, to the queries for the selected names.
func failNames(s *dnsServer, rcode int, selected func(name string) bool) {
	s.Handle(func(w dns.ResponseWriter, q *dns.Msg) bool {
		fails := selected(q.Question[0].Name)
		if fails && rcode != 0 {
			w.WriteMsg(new(dns.Msg).SetRcode(q, rcode))
		}
		return fails
	})
}

func TestResolverThatAnswersNoNameIsAnOutage(t *testing.T) {
	t.Parallel()
	for name, rcode := range map[string]int{"SERVFAIL": dns.RcodeServerFailure, "REFUSED": dns.RcodeRefused, "silent": 0} {
		t.Run(name, func(t *testing.T) {
			if rcode == 0 {
				harnesstest.Long(t)
			}
			t.Parallel()
			s, addr := serveDNS(t), receiver(t, responding(always(reply(200, ""))))
			for _, name := range []string{"cached.example", "new.example", "other.example"} {
				s.set(name, "127.0.0.1")
			}
			tr := open(t, s.use)
			tr.resolver.watch.pause = time.Millisecond
			lookup(t, tr, "cached.example")
			failNames(s, rcode, func(string) bool { return true })
			for _, name := range []string{"new.example", "other.example"} {
				wantOutage(t, name, do(tr, named(addr, name)), OutageResolver)
			}
			for _, host := range []string{"cached.example", "127.0.0.1"} {
				if res := do(tr, named(addr, host)); res.Outcome != Delivered {
					t.Errorf("%s needs no lookup: %s", host, res.Error())
				}
			}
			s.Handle(nil)
			awaitDelivery(t, tr, named(addr, "other.example")) // its failure is cached
		})
	}
	t.Run("not there", func(t *testing.T) {
		taken, err := net.Dial("udp", serveDNS(t).addr) // a connected socket refuses other senders
		must.NoError(t, err)
		defer taken.Close()
		tr := open(t, func(o *Options) { o.Resolver = taken.LocalAddr().String() })
		wantOutage(t, "a closed port", do(tr, named(netip.AddrPortFrom(netip.IPv6Loopback(), 80), "new.example")), OutageResolver)
	})
}

func TestFailureOfOneNameIsNoOutage(t *testing.T) {
	t.Parallel()
	s, addr := serveDNS(t), netip.AddrPortFrom(netip.IPv6Loopback(), 80)
	tr := open(t, s.use)
	wantOutage(t, "NXDOMAIN", do(tr, named(addr, "absent.example")), "")

	// A customer's name is the last that was answered, and then its name server fails.
	s.records("hostile.example", "hostile.example. 0 IN TXT x")
	tr.LookupTXT(t.Context(), "hostile.example")
	failNames(s, dns.RcodeServerFailure, func(name string) bool { return name != "." })
	wantOutage(t, "SERVFAIL", do(tr, named(addr, "hostile.example")), "")
	failNames(s, 0, func(name string) bool { return name != "." })
	req := named(addr, "silent.example")
	req.Timeout = 20 * time.Millisecond
	wantOutage(t, "timeout", do(tr, req), "")
}

// Without the outage's own limit, the check would wait for the lookup and return a *LookupError.
func TestCheckOfAHostDoesNotWaitForAResolverThatIsDown(t *testing.T) {
	t.Parallel()
	s := serveDNS(t)
	failNames(s, 0, func(string) bool { return true })
	tr := open(t, s.use)
	tr.resolver.watch.down.Store(faultResolver)
	if err := tr.CheckHost(t.Context(), "new.example", 443); err != context.DeadlineExceeded {
		t.Errorf("got %v", err)
	}
}

func TestFailedLookupSaysWhetherAnythingAnswered(t *testing.T) {
	must.Equal(t, "after a timeout", lookupFault(&LookupError{Err: os.ErrDeadlineExceeded}), faultLookupSilent)
	must.Equal(t, "after SERVFAIL", lookupFault(&LookupError{Err: errors.New("server answered SERVFAIL")}), faultLookup)
}

func TestResolverOfAnInternalZoneIsNoOutage(t *testing.T) {
	t.Parallel()
	s := serveDNS(t)
	s.set("known.example", "127.0.0.1")
	failNames(s, dns.RcodeRefused, func(name string) bool { return name != "known.example." })
	tr := open(t, s.use)
	lookup(t, tr, "known.example")
	wantOutage(t, "another name", do(tr, named(netip.AddrPortFrom(netip.IPv6Loopback(), 80), "other.example")), "")
}
