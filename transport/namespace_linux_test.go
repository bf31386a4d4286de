package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"github.com/harepost/harepost/test/harnesstest"
)

// TestNoForbiddenConnection tests the guard end to end. It reruns the test binary in an isolated
// network namespace where every IPv4 and IPv6 address routes to one listener, the trap. A hole in
// the guard shows up as a connection to the trap and cannot reach a real host.
func TestNoForbiddenConnection(t *testing.T) {
	t.Parallel()
	needIPv6(t)
	runInNamespace(t, "TestInsideNamespace")
}

// needIPv6 skips the test on a machine where IPv6 is disabled.
func needIPv6(t *testing.T) {
	ln, err := net.Listen("tcp6", "[::1]:0")
	if err != nil {
		harnesstest.Missing(t, "enable IPv6: %v", err)
	}
	ln.Close()
}

// runInNamespace runs a test in another process, which has an empty network namespace.
func runInNamespace(t *testing.T, test string) {
	if os.Getenv(insideVariable) != "" {
		t.Skip("already inside")
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	// Ubuntu 24.04 lets a user create a namespace, but denies every capability in it.
	harnesstest.Need(t, "ip")
	if out, err := commandInNamespace(ctx, "ip", "link", "set", "lo", "up").CombinedOutput(); err != nil {
		harnesstest.Missing(t, "run as root, or where a user may configure a network namespace: %v: %s", err, out)
	}
	cmd := commandInNamespace(ctx, "/proc/self/exe", "-test.run=^"+test+"$", "-test.v")
	cmd.Env = append(os.Environ(), insideVariable+"=1")
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "--- PASS: "+test+" ") {
		t.Fatalf("inside the namespace: %v\n%s", err, out)
	}
	for _, line := range strings.Split(string(out), "\n") {
		if _, note, ok := strings.Cut(line, "note: "); ok {
			t.Log(note)
		}
	}
}

func commandInNamespace(ctx context.Context, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	if os.Getuid() != 0 {
		cmd.SysProcAttr.Cloneflags |= syscall.CLONE_NEWUSER
		cmd.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getuid(), Size: 1}}
		cmd.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getgid(), Size: 1}}
	}
	return cmd
}

// trap accepts connections on every address, responds with 200 and records the addresses reached.
type trap struct {
	port    uint16
	mu      sync.Mutex
	reached map[netip.Addr]int
}

func newTrap(t *testing.T) *trap {
	ln, err := net.Listen("tcp", ":0")
	if err != nil {
		t.Fatal(err)
	}
	tr := &trap{reached: map[netip.Addr]int{}}
	tr.port = receiverOn(t, ln, func(c net.Conn) {
		tr.mu.Lock()
		tr.reached[c.LocalAddr().(*net.TCPAddr).AddrPort().Addr().Unmap()]++
		tr.mu.Unlock()
		responding(always(reply(200, "")))(c)
	}).Port()
	return tr
}

// takeReached returns and clears the recorded addresses.
func (tr *trap) takeReached() map[netip.Addr]int {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	out := tr.reached
	tr.reached = map[netip.Addr]int{}
	return out
}

// at is an attempt to host at the trap's port.
func (tr *trap) at(host string) *Request {
	return &Request{Scheme: "http", Host: host, Port: tr.port, Method: "POST", Timeout: patience}
}

func TestInsideNamespace(t *testing.T) {
	if os.Getenv(insideVariable) == "" {
		t.Skip("runs inside TestNoForbiddenConnection")
	}
	if interfaces, err := net.Interfaces(); err != nil || len(interfaces) != 1 {
		t.Fatalf("this is not an empty namespace: %v, %v", interfaces, err)
	}
	for _, args := range []string{
		"link set lo up", "route add local 0.0.0.0/0 dev lo", "-6 route add local ::/0 dev lo",
	} {
		if out, err := exec.Command("ip", strings.Fields(args)...).CombinedOutput(); err != nil {
			t.Fatalf("ip %s: %v: %s", args, err, out)
		}
	}
	trap := newTrap(t)
	t.Run("the trap works", func(t *testing.T) { theTrapWorks(t, trap) })
	t.Run("literals", func(t *testing.T) { literalsAreTrapped(t, trap) })
	t.Run("names", func(t *testing.T) { namesAreTrapped(t, trap) })
	t.Run("rebinding", func(t *testing.T) { rebindingIsTrapped(t, trap) })
	t.Run("redirects", func(t *testing.T) { redirectsAreTrapped(t, trap) })
	t.Run("races", func(t *testing.T) { racesAreTrapped(t, trap) })
	t.Run("control hook", func(t *testing.T) { controlHookBlocks(t, trap) })
}

// guarded is a Transport without exceptions.
func guarded(t *testing.T, change ...func(*Options)) *Transport {
	return open(t, append([]func(*Options){func(o *Options) { o.EgressAllow = nil }}, change...)...)
}

// theTrapWorks is the positive control: public addresses reach the trap, and so do forbidden ones
// once EgressAllow lists them.
func theTrapWorks(t *testing.T, trap *trap) {
	tr := guarded(t)
	for _, host := range publicAddrs {
		if res := do(tr, trap.at(host)); res.Outcome != Delivered {
			t.Errorf("public %s: %v %s", host, res.Outcome, res.Error())
		}
	}
	if got := trap.takeReached(); len(got) < len(publicAddrs)-1 {
		t.Errorf("%d public addresses reached", len(got))
	}
	reached, tested := 0, 0
	for _, a := range forbiddenAddrs {
		tested++
		tr := open(t, func(o *Options) { o.EgressAllow = []netip.Prefix{netip.PrefixFrom(a, a.BitLen())} })
		req := trap.at(a.String())
		if unconnectable(a) {
			req.Timeout = 500 * time.Millisecond
		}
		res := do(tr, req)
		if res.Code == CodeAddressBlocked {
			t.Errorf("excepted %v: %s", a, res.Error())
		}
		if got := trap.takeReached(); got[a] == 1 && res.Outcome == Delivered {
			reached++
		} else if !unconnectable(a) {
			t.Errorf("excepted %v was not reached: %v %s, %v", a, res.Outcome, res.Error(), got)
		}
	}
	t.Logf("note: excepted, %d of %d forbidden addresses were reached; the rest the kernel itself refuses", reached, tested)
}

// unconnectable reports whether the kernel refuses or redirects TCP connections to a. That applies
// to unspecified, broadcast and multicast addresses, and link-local addresses without a zone.
func unconnectable(a netip.Addr) bool {
	return a.IsUnspecified() || a.IsMulticast() || a.IsLinkLocalUnicast() && a.Is6() ||
		a == netip.AddrFrom4([4]byte{255, 255, 255, 255}) || a == netip.AddrFrom4([4]byte{127, 255, 255, 255}) || a.Is4() && a.As4()[0] == 0 ||
		netip.MustParsePrefix("::/96").Contains(a) && !a.IsLoopback()
}

func expectBlocked(t *testing.T, trap *trap, name string, res *Result) {
	t.Helper()
	if res.Outcome != Rejected || res.Error() != "address_blocked: "+faultBlocked.detail {
		t.Errorf("%s: %v %s", name, res.Outcome, res.Error())
	}
	if got := trap.takeReached(); len(got) != 0 {
		t.Errorf("%s: CONNECTED to %v", name, got)
	}
}

func literalsAreTrapped(t *testing.T, trap *trap) {
	tr := guarded(t)
	tested := 0
	for _, a := range forbiddenAddrs {
		for _, host := range spellings(a) {
			tested++
			expectBlocked(t, trap, host, do(tr, trap.at(host)))
		}
	}
	t.Logf("note: %d spellings of %d forbidden addresses, 0 connections", tested, len(forbiddenAddrs))
}

// namesAreTrapped resolves names to each forbidden address: alone, behind an alias, among
// others that are forbidden, and before and after addresses that are allowed. Those are
// then used, and nothing else.
func namesAreTrapped(t *testing.T, trap *trap) {
	dns := serveDNS(t)
	tr := guarded(t, dns.use)
	tested := 0
	check := func(name string) {
		tested++
		var blocked *BlockedError
		if err := tr.CheckHost(context.Background(), name, trap.port); !errors.As(err, &blocked) {
			t.Errorf("CheckHost(%s): %v", name, err)
		}
		expectBlocked(t, trap, name, do(tr, trap.at(name)))
	}
	good := map[netip.Addr]bool{netip.MustParseAddr("8.8.8.8"): true, netip.MustParseAddr("2606:4700::1"): true}
	checkMixed := func(name string) {
		tested++
		if err := tr.CheckHost(context.Background(), name, trap.port); err != nil {
			t.Errorf("CheckHost(%s): %v", name, err)
		}
		if res := do(tr, trap.at(name)); res.Outcome != Delivered || !good[res.RemoteIP] {
			t.Errorf("%s: %v %s at %v", name, res.Outcome, res.Error(), res.RemoteIP)
		}
		for a := range trap.takeReached() {
			if !good[a] {
				t.Errorf("%s: CONNECTED to %v", name, a)
			}
		}
	}
	for i, a := range forbiddenAddrs {
		if a.Is4In6() {
			continue // not an answer that a record can hold
		}
		name := func(kind string) string { return fmt.Sprintf("%s%d.example.com", kind, i) }
		dns.set(name("only"), a.String())
		check(name("only"))
		dns.set(name("last"), "8.8.8.8", "2606:4700::1", a.String())
		checkMixed(name("last"))
		dns.set(name("first"), a.String(), "8.8.8.8", "2606:4700::1")
		checkMixed(name("first"))
		dns.set(name("several"), "10.0.0.1", a.String(), "fd00::1")
		check(name("several"))
		kind := "A"
		if a.Is6() {
			kind = "AAAA"
		}
		dns.records(name("alias"), name("alias")+". 60 IN CNAME "+name("end")+".", fmt.Sprintf("%s. 60 IN %s %s", name("end"), kind, a))
		check(name("alias"))
	}
	dns.set("fine.example.com", "8.8.8.8")
	if res := do(tr, trap.at("fine.example.com")); res.Outcome != Delivered || trap.takeReached()[netip.MustParseAddr("8.8.8.8")] != 1 {
		t.Errorf("an allowed name: %s", res.Error())
	}
	t.Logf("note: %d names with a forbidden address among their answers, 0 connections to one", tested)
}

// rebindingIsTrapped tests DNS rebinding: a name's address changes between the check and the
// attempt, in either direction, or with every query.
func rebindingIsTrapped(t *testing.T, trap *trap) {
	s := serveDNS(t)
	tr := guarded(t, s.use)
	good, evil := "8.8.8.8", "169.254.169.254"
	forget := func(name string) { // the TTL is over
		tr.resolver.mu.Lock()
		defer tr.resolver.mu.Unlock()
		tr.resolver.cache.Add(name, cached{})
	}
	s.set("a.example.com", good)
	if err := tr.CheckHost(context.Background(), "a.example.com", trap.port); err != nil {
		t.Error(err)
	}
	s.set("a.example.com", evil)
	forget("a.example.com")
	expectBlocked(t, trap, "good, then evil", do(tr, trap.at("a.example.com")))

	s.set("a.example.com", good)
	forget("a.example.com")
	if res := do(tr, trap.at("a.example.com")); res.Outcome != Delivered || trap.takeReached()[netip.MustParseAddr(good)] != 1 {
		t.Errorf("good again: %s", res.Error())
	}

	var mu sync.Mutex
	questions := 0
	s.Handle(func(w dns.ResponseWriter, q *dns.Msg) bool {
		if q.Question[0].Qtype != dns.TypeA {
			return false
		}
		mu.Lock()
		questions++
		ip := good
		if questions%2 == 0 {
			ip = evil
		}
		mu.Unlock()
		m := new(dns.Msg).SetReply(q)
		rr, _ := dns.NewRR(q.Question[0].Name + " 0 IN A " + ip)
		m.Answer, m.RecursionAvailable = []dns.RR{rr}, true
		w.WriteMsg(m)
		return true
	})
	delivered, blocked := 0, 0
	for i := range 100 {
		name := fmt.Sprintf("flip%d.example.com", i)
		s.set(name, good)
		tr.CheckHost(context.Background(), name, trap.port)
		if i%3 == 0 {
			forget(name)
		}
		switch res := do(tr, trap.at(name)); {
		case res.Outcome == Delivered:
			delivered++
		case res.Code == CodeAddressBlocked:
			blocked++
		default:
			t.Errorf("%s: %s", name, res.Error())
		}
	}
	for a, n := range trap.takeReached() {
		if a != netip.MustParseAddr(good) {
			t.Errorf("CONNECTED to %v %d times", a, n)
		}
	}
	if delivered == 0 || blocked == 0 {
		t.Errorf("the test did not exercise all cases: %d delivered, %d blocked", delivered, blocked)
	}
}

func redirectsAreTrapped(t *testing.T, trap *trap) {
	tr := guarded(t)
	for _, a := range forbiddenAddrs {
		location := "Location: http://" + netip.AddrPortFrom(a, trap.port).String() + "/latest/meta-data/"
		ln, err := net.Listen("tcp", ":0")
		if err != nil {
			t.Fatal(err)
		}
		addr := receiverOn(t, ln, responding(func(*http.Request, string) string { return reply(302, "", location, "Connection: close") }))
		res := do(tr, &Request{Scheme: "http", Host: "8.8.8.8", Port: addr.Port(), Method: "POST"})
		if res.Outcome != Failed || res.Status != 302 {
			t.Errorf("%s: %v %s", location, res.Outcome, res.Error())
		}
	}
	if got := trap.takeReached(); len(got) != 0 {
		t.Errorf("FOLLOWED to %v", got)
	}
}

// controlHookBlocks bypasses the earlier checks to test that the dialer itself refuses a forbidden
// address.
func controlHookBlocks(t *testing.T, trap *trap) {
	tr := guarded(t, quiet)
	deadline := time.Now().Add(patience)
	for _, a := range forbiddenAddrs {
		tcp, err := tr.dialer.connect(destination{port: trap.port}, []netip.Addr{a}, false, deadline, new(Result))
		if tcp != nil {
			tcp.Close()
		}
		if err == nil || connectFault(err) != faultBlocked {
			t.Errorf("%v: %v", a, err)
		}
	}
	if got := trap.takeReached(); len(got) != 0 {
		t.Errorf("CONNECTED to %v", got)
	}
}

// racesAreTrapped puts each forbidden address beside allowed ones that never connect, so that a race
// reaches every address that it is given. It does so through DNS, and then past the earlier checks.
func racesAreTrapped(t *testing.T, trap *trap) {
	dns := serveDNS(t)
	for _, a := range forbiddenAddrs {
		allowed := []string{"8.8.8.8", "8.8.4.4"}
		if a.Is6() {
			allowed = []string{"2606:4700::1", "2606:4700::2"}
		}
		dns.set("race.example.com", allowed[0], a.Unmap().String(), allowed[1])
		synctest.Test(t, func(t *testing.T) {
			tr := guarded(t, dns.use, quiet)
			network := switchOff(tr, allowed...)
			if res := do(tr, trap.at("race.example.com")); len(res.Tried) != 2 || network.starts() != "[0s 250ms]" {
				t.Errorf("beside %v: tried %v at %s", a, res.Tried, network.starts())
			}
			network = switchOff(tr, allowed...)
			order := []netip.Addr{netip.MustParseAddr(allowed[0]), a}
			race := dialRace{dialer: tr.dialer, dest: destination{port: trap.port}, deadline: time.Now().Add(patience), order: order}
			if err := race.run().err; err == nil || connectFault(err) != faultBlocked || network.started[1] != raceDelay {
				t.Errorf("%v, unchecked: %v at %s", a, err, network.starts())
			}
		})
	}
	if got := trap.takeReached(); len(got) != 0 {
		t.Errorf("CONNECTED to %v", got)
	}
}
