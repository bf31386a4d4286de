package transport

import (
	"fmt"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// receiversOn starts a receiver on each address, all on one port.
func receiversOn(t *testing.T, addrs ...string) (port uint16) {
	t.Helper()
	for range 20 {
		var listeners []net.Listener
		port = 0
		for _, a := range addrs {
			ln, err := net.Listen("tcp", fmt.Sprintf("%s:%d", a, port))
			if err != nil {
				break // the port is taken there
			}
			port = uint16(ln.Addr().(*net.TCPAddr).Port)
			listeners = append(listeners, ln)
		}
		if len(listeners) == len(addrs) {
			for _, ln := range listeners {
				receiverOn(t, ln, responding(always(reply(200, ""))))
			}
			return port
		}
		for _, ln := range listeners {
			ln.Close()
		}
	}
	t.Fatalf("no port is free on all of %v", addrs)
	return 0
}

// expire invalidates dest's address in the resolver and in its idle connection. It returns how long
// the connection would still have trusted the address.
func expire(t *testing.T, tr *Transport, dest destination) time.Duration {
	t.Helper()
	tr.resolver.mu.Lock()
	tr.resolver.cache.Add(dest.host, cached{})
	tr.resolver.mu.Unlock()
	c := tr.pool.get(dest)
	if c == nil {
		t.Fatal("no idle connection")
	}
	left := time.Until(c.renew)
	c.renew = time.Now()
	tr.pool.put(c, time.Now())
	return left
}

// An idle connection is replaced within the TTL, or a minute at most, after its DNS record changes.
// It is kept if the record is unchanged or DNS fails.
func TestConnectionFollowsItsDNSRecord(t *testing.T) {
	s := serveDNS(t)
	tr := open(t, s.use)
	dest := destination{host: "moves.example", port: receiversOn(t, "127.0.0.1", "127.0.0.2")}
	expect := func(addr string, reused bool) {
		t.Helper()
		req := to(netip.AddrPortFrom(netip.Addr{}, dest.port), "POST", "/", "{}")
		req.Host = dest.host
		res := do(tr, req)
		if res.Outcome != Delivered || res.RemoteIP != netip.MustParseAddr(addr) || res.Timing.Reused != reused {
			t.Errorf("%v %s at %v, reused %t; want %s, reused %t", res.Outcome, res.Error(), res.RemoteIP, res.Timing.Reused, addr, reused)
		}
	}
	s.records(dest.host, "moves.example. 86400 IN A 127.0.0.1")
	expect("127.0.0.1", false)
	expect("127.0.0.1", true)
	if left := expire(t, tr, dest); left > time.Minute {
		t.Errorf("the address was trusted for %s, want 1m at most", left)
	}
	expect("127.0.0.1", true)

	s.records(dest.host, "moves.example. 20 IN A 127.0.0.2")
	expire(t, tr, dest)
	expect("127.0.0.2", false)
	expect("127.0.0.2", true)
	if left := expire(t, tr, dest); left > 20*time.Second {
		t.Errorf("the address was trusted for %s, want the TTL of 20s", left)
	}

	s.Fail(dest.host, dns.RcodeServerFailure)
	expect("127.0.0.2", true)
	s.Fail(dest.host, 0)
	s.records(dest.host, "moves.example. 20 IN A 10.0.0.1")
	expire(t, tr, dest)
	req := to(netip.AddrPortFrom(netip.Addr{}, dest.port), "POST", "/", "{}")
	req.Host = dest.host
	if res := do(tr, req); res.Code != CodeAddressBlocked {
		t.Errorf("moved to a forbidden address: %v %s", res.Outcome, res.Error())
	}
}

// A name in use is looked up again before its addresses expire. No attempt waits for that,
// and when it fails, the addresses stay valid.
func TestNameInUseIsLookedUpAhead(t *testing.T) {
	s := serveDNS(t)
	tr := open(t, s.use)
	r := tr.resolver
	s.set("busy.example", "8.8.8.8")
	lookup(t, tr, "busy.example")
	r.mu.Lock()
	e, _ := r.cache.Get("busy.example")
	r.mu.Unlock()
	if early := e.expires.Sub(e.renew); early != 15*time.Second {
		t.Errorf("looked up %s before the addresses expire, want 15s", early)
	}
	ahead := func(fails bool, want string) { // triggers a refresh and waits for it
		t.Helper()
		r.mu.Lock()
		e, _ := r.cache.Get("busy.example")
		e.renew = time.Now()
		r.cache.Add("busy.example", e)
		r.mu.Unlock()
		release := make(chan struct{})
		s.Handle(func(w dns.ResponseWriter, q *dns.Msg) bool {
			<-release
			if fails {
				w.WriteMsg(new(dns.Msg).SetRcode(q, dns.RcodeServerFailure))
			}
			return fails
		})
		lookup(t, tr, "busy.example") // returns although no server responds
		r.mu.Lock()
		call := r.calls["busy.example"]
		r.mu.Unlock()
		close(release)
		if call == nil {
			t.Fatal("no lookup was started")
		}
		<-call.done
		if got := lookup(t, tr, "busy.example"); got[0] != want {
			t.Errorf("got %v, want %s", got, want)
		}
	}
	s.set("busy.example", "8.8.4.4")
	ahead(false, "8.8.4.4")
	s.set("busy.example", "1.1.1.1")
	ahead(true, "8.8.4.4")
	ahead(false, "1.1.1.1")
}
