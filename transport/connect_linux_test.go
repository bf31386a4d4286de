package transport

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// A slowNetwork delays the connects to some addresses, and records all connects. Under synctest the
// clock advances during such a delay, and stands still while a real socket waits.
type slowNetwork struct {
	mu      sync.Mutex
	delays  map[string]time.Duration // by address
	started []time.Duration
}

// switchOff gives tr a network in which the connects to addrs hang.
func switchOff(tr *Transport, addrs ...string) *slowNetwork {
	n, began := &slowNetwork{delays: map[string]time.Duration{}}, time.Now()
	for _, a := range addrs {
		n.delays[a] = time.Hour
	}
	tr.dialer.net.ControlContext = func(ctx context.Context, network, address string, c syscall.RawConn) error {
		n.mu.Lock()
		n.started = append(n.started, time.Since(began))
		n.mu.Unlock()
		host, _, _ := net.SplitHostPort(address)
		select {
		case <-time.After(n.delays[host]):
			return tr.dialer.control(ctx, network, address, c)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return n
}

func (n *slowNetwork) starts() string { return fmt.Sprint(n.started) }

// The machines of a receiver. Only Linux has all these loopback addresses.
const machineA, machineB, machineC, machineV6 = "127.0.0.2", "127.0.0.3", "127.0.0.4", "::1"

// A fleet is a receiver whose name has several addresses.
type fleet struct {
	dns  *dnsServer
	dest destination
}

func serveFleet(t *testing.T, serve func(machine string, c net.Conn), machines ...string) fleet {
	f := fleet{dns: serveDNS(t), dest: destination{host: "fleet.example.com"}}
	f.dns.set(f.dest.host, machines...)
	for served, tries := 0, 0; served < len(machines); tries++ {
		machine := machines[served]
		ln, err := net.Listen("tcp", net.JoinHostPort(machine, fmt.Sprint(f.dest.port)))
		switch {
		case err == nil:
			f.dest.port = receiverOn(t, ln, func(c net.Conn) { serve(machine, c) }).Port()
			served++
		case tries < 100: // the port is taken at this address
			served, f.dest.port = 0, 0
		default:
			t.Fatal(err)
		}
	}
	return f
}

func respondAndClose(_ string, c net.Conn) {
	responding(always(reply(200, "", "Connection: close")))(c)
}

func (f fleet) request() *Request {
	return &Request{Scheme: "http", Host: f.dest.host, Port: f.dest.port, Method: "POST", Timeout: 30 * time.Second, Attempt: 1}
}

// inListedOrder makes the next dial try the machines in the order of their DNS records.
func inListedOrder(tr *Transport) {
	tr.dialer.failures, tr.dialer.random = failedAddresses{}, func(int) int { return 0 }
}

// Each further address starts after 250 ms if a socket is free. IPv6 never races IPv4.
func TestRaceStartsEachAddressWhenItMay(t *testing.T) {
	needIPv6(t)
	const off = time.Hour
	machines := []string{machineA, machineB, machineC, machineV6}
	f := serveFleet(t, respondAndClose, machines...)
	for name, tc := range map[string]struct {
		delays         []time.Duration // of the machines
		spares         int
		starts, winner string
	}{
		"all are fast":           {nil, 9, "[0s]", machineA},
		"the first is off":       {[]time.Duration{off}, 9, "[0s 250ms]", machineB},
		"two are off":            {[]time.Duration{off, off}, 9, "[0s 250ms 500ms]", machineC},
		"the first keeps trying": {[]time.Duration{5 * time.Second, off, off}, 9, "[0s 250ms 500ms]", machineA},
		"IPv4 cannot connect":    {[]time.Duration{off, off, off}, 9, "[0s 250ms 500ms 15.25s]", machineV6},
		"one spare socket":       {[]time.Duration{off, off}, 1, "[0s 250ms 7.5s]", machineC},
		"no spare socket":        {[]time.Duration{off, off}, 0, "[0s 7.5s 15s]", machineC},
		"all are off":            {[]time.Duration{off, off, off, off}, 9, "[0s 250ms 500ms 15.25s]", ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			tr := open(t, f.dns.use, func(o *Options) { o.Conns, o.SpareConns = 10, tc.spares })
			network := switchOff(tr)
			for i, delay := range tc.delays {
				network.delays[machines[i]] = delay
			}
			inListedOrder(tr)
			res := do(tr, f.request())
			if network.starts() != tc.starts {
				t.Errorf("%s: the connects started at %s, want %s", name, network.starts(), tc.starts)
			}
			if tc.winner == "" {
				if res.Code != CodeTimeout || fmt.Sprint(res.Tried) != fmt.Sprint(machines) || res.Latency != 30*time.Second {
					t.Errorf("%s: %+v", name, res)
				}
			} else if res.Outcome != Delivered || res.RemoteIP.String() != tc.winner || res.Tried != nil {
				t.Errorf("%s: %+v", name, res)
			}
		})
	}
}

// One bad address of a name costs 250 ms, once a minute.
func TestAddressThatIsOffCostsOneDelayUntilItIsForgotten(t *testing.T) {
	f := serveFleet(t, respondAndClose, machineA, machineB)
	synctest.Test(t, func(t *testing.T) {
		tr := open(t, f.dns.use)
		switchOff(tr, machineA)
		for range 2 {
			began := time.Now()
			for range 50 {
				if res := do(tr, f.request()); res.Outcome != Delivered {
					t.Fatal(res.Error())
				}
			}
			if took := time.Since(began); took != raceDelay {
				t.Errorf("50 new connections took %s", took)
			}
			time.Sleep(failureMemory)
		}
	})
}

func TestRaceSendsOneRequestAndClosesTheLoser(t *testing.T) {
	var accepted, requests atomic.Int32
	ended := make(chan struct{}, 100)
	f := serveFleet(t, func(_ string, c net.Conn) {
		accepted.Add(1)
		responding(func(*http.Request, string) string {
			requests.Add(1)
			return reply(200, "", "Connection: close")
		})(c)
		ended <- struct{}{}
	}, machineA, machineB)
	const attempts = 50
	synctest.Test(t, func(t *testing.T) {
		tr := open(t, f.dns.use)
		switchOff(tr).delays = map[string]time.Duration{machineA: time.Second + raceDelay, machineB: time.Second}
		for range attempts {
			inListedOrder(tr)
			do(tr, f.request())
		}
	})
	if accepted.Load() == attempts || requests.Load() != attempts {
		t.Errorf("%d attempts made %d connections and %d requests", attempts, accepted.Load(), requests.Load())
	}
	for range accepted.Load() {
		select {
		case <-ended:
		case <-time.After(patience):
			t.Fatal("a connection was left open")
		}
	}
}

func TestRetryAvoidsTheAddressThatHasFailed(t *testing.T) {
	for response, want := range map[string]struct {
		machine  string
		isReused bool
	}{
		"not HTTP\r\n\r\n": {machineB, false}, reply(500, ""): {machineB, false}, reply(503, ""): {machineB, false}, reply(429, ""): {machineA, true},
	} {
		f := serveFleet(t, func(_ string, c net.Conn) { responding(always(response))(c) }, machineA, machineB)
		tr, req := open(t, f.dns.use, func(o *Options) { o.Conns = 10 }), f.request() // no race, however slow the test is
		inListedOrder(tr)
		do(tr, req)
		req.Attempt = 2
		if res := do(tr, req); res.RemoteIP.String() != want.machine || res.Timing.Reused != want.isReused {
			t.Errorf("after %q, the retry got %+v", response, res)
		}
	}
}

func TestRetryAvoidsTheAddressWhoseHandshakeHasFailed(t *testing.T) {
	f := serveFleet(t, func(string, net.Conn) {}, machineA, machineB)
	f.dest.tls = true
	tr, req := open(t, f.dns.use, func(o *Options) { o.Conns = 10 }), f.request()
	req.Scheme = "https"
	inListedOrder(tr)
	if first, second := do(tr, req), do(tr, req); first.Outcome != Failed || first.Tried != nil || first.RemoteIP == second.RemoteIP {
		t.Errorf("%+v, and then %v", first, second.RemoteIP)
	}
}

// The pool has two connections to a machine that then hangs.
func TestRetryAfterTimeoutLeavesKeptConnectionsOnlyForAnotherAddress(t *testing.T) {
	for _, machines := range [][]string{{machineA, machineB}, {machineA}} {
		f := serveFleet(t, func(_ string, c net.Conn) {
			responding(func(r *http.Request, _ string) string {
				if r.URL.Path == "/hang" {
					discard(c)
				}
				return reply(200, "")
			})(c)
		}, machines...)
		tr, req := open(t, f.dns.use, func(o *Options) { o.Conns = 10 }), f.request()
		inListedOrder(tr)
		do(tr, req)
		held := tr.pool.get(f.dest)
		do(tr, req)
		hanging := f.request()
		hanging.URI, hanging.Timeout = "/hang", 200*time.Millisecond
		if res := do(tr, hanging); res.Code != CodeTimeout {
			t.Fatalf("%+v", res)
		}
		tr.pool.put(held, time.Now())
		req.Attempt = 2
		if res := do(tr, req); res.RemoteIP.String() != machines[len(machines)-1] || res.Timing.Reused != (len(machines) == 1) {
			t.Errorf("with %v, the retry got %+v", machines, res)
		}
	}
}

// An HTTP status changes the order of a name's addresses only for retries.
func TestTrafficStaysSpreadAfterADeploy(t *testing.T) {
	for _, response := range []string{reply(503, ""), reply(500, ""), "not HTTP\r\n\r\n"} {
		for _, failures := range []int{2, 10} { // all machines but one, and all
			f := serveFleet(t, func(_ string, c net.Conn) {
				responding(func(r *http.Request, _ string) string {
					if r.URL.Path == "/deploying" {
						return response
					}
					return reply(200, "", "Connection: close")
				})(c)
			}, machineA, machineB, machineC)
			tr, req := open(t, f.dns.use, func(o *Options) { o.Conns = 10 }), f.request()
			for req.URI = "/deploying"; req.Attempt <= failures; req.Attempt++ {
				if res := do(tr, req); res.Outcome != Failed {
					t.Fatalf("%+v", res)
				}
			}
			got := map[string]int{}
			for range 100 {
				got[do(tr, f.request()).RemoteIP.String()]++
			}
			if min(got[machineA], got[machineB], got[machineC]) < 5 {
				t.Errorf("after %d times %q, the machines got %v", failures, response, got)
			}
		}
	}
}

func TestRetryDoesNotReturnToTheMachineThatHasErred(t *testing.T) {
	f := serveFleet(t, func(machine string, c net.Conn) {
		responding(always(reply(map[string]int{machineA: 502, machineB: 200}[machine], "", "Connection: close")))(c)
	}, machineA, machineB)
	tr, req := open(t, f.dns.use, func(o *Options) { o.Conns = 10 }), f.request()
	inListedOrder(tr)
	var got []int
	for _, req.Attempt = range []int{1, 2, 1} { // first attempts stay spread
		got = append(got, do(tr, req).Status)
	}
	if fmt.Sprint(got) != "[502 200 502]" {
		t.Errorf("the statuses were %v", got)
	}
}

func TestRetriesFindTheOnlyMachineThatWorks(t *testing.T) {
	for _, connection := range []string{"Connection: close", "Connection: keep-alive"} {
		f := serveFleet(t, func(machine string, c net.Conn) {
			responding(always(reply(map[string]int{machineA: 502, machineB: 502, machineC: 200}[machine], "", connection)))(c)
		}, machineA, machineB, machineC)
		tr := open(t, f.dns.use, func(o *Options) { o.Conns = 10 })
		inListedOrder(tr)
		var got []int
		for _, attempt := range []int{1, 2, 3, 2, 2} {
			req := f.request()
			req.Attempt = attempt
			got = append(got, do(tr, req).Status)
		}
		if fmt.Sprint(got) != "[502 502 200 200 200]" {
			t.Errorf("with %q, the statuses were %v", connection, got)
		}
	}
}
