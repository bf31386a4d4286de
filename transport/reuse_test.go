package transport

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/harepost/harepost/internal/tcp"
	"github.com/harepost/harepost/test/randtest"
)

// idleFaults lists ways in which a server can disturb an idle connection. Each function reports
// whether it leaves the connection open.
var idleFaults = []struct {
	name string
	do   func(c net.Conn) bool
}{
	{"nothing", func(net.Conn) bool { return true }},
	{"an unsolicited 200", func(c net.Conn) bool { io.WriteString(c, reply(200, "unsolicited")); return true }},
	{"an unsolicited 408, and closes", func(c net.Conn) bool { io.WriteString(c, reply(408, "idle", "Connection: close")); return false }},
	{"two unsolicited responses", func(c net.Conn) bool { io.WriteString(c, reply(200, "one")+reply(200, "two")); return true }},
	{"half a response", func(c net.Conn) bool { io.WriteString(c, "HTTP/1.1 2"); return true }},
	{"one byte", func(c net.Conn) bool { io.WriteString(c, "H"); return true }},
	{"closes", func(net.Conn) bool { return false }},
	{"half a TLS record", func(c net.Conn) bool {
		if tc, ok := c.(*tls.Conn); ok {
			tc.NetConn().Write([]byte("\x17\x03\x03\x00\x20abc"))
			return true
		}
		return false
	}},
}

// turn is one request of a round in which both accounts send one.
type turn struct {
	round *round
	quiet chan struct{} // closed when the fault that follows the response has arrived
}

// round delays the responses until both requests have arrived. Otherwise the second request could
// cross a fault on the first one's connection, which a client cannot detect in time.
type round struct {
	left atomic.Int32
	both chan struct{}
	once sync.Once
}

func newRound() *round {
	r := &round{both: make(chan struct{})}
	r.left.Store(2)
	return r
}

func (r *round) arrive() {
	if r.left.Add(-1) == 0 {
		r.release()
	}
}

func (r *round) release() { r.once.Do(func() { close(r.both) }) }

// faultyEcho responds with 500 and the request's token. It then injects a fault, in the same write
// or afterwards.
func faultyEcho(t *testing.T, rnd func(int) int, turns *sync.Map) func(net.Conn) {
	return func(c net.Conn) {
		br := bufio.NewReader(c)
		for {
			r, _, err := readRequest(br)
			if err != nil {
				return
			}
			token := r.URL.Query().Get("token")
			known, ok := turns.Load(token)
			if !ok {
				t.Errorf("request %q came again", token)
				return
			}
			mine := known.(*turn)
			mine.round.arrive()
			<-mine.round.both
			response := reply(500, token)
			m := idleFaults[rnd(len(idleFaults))]
			if rnd(4) == 0 {
				response += reply(200, "unsolicited, with the response")
			}
			io.WriteString(c, response)
			open := m.do(c)
			arrived(t, c)
			if !open {
				c.Close()
			}
			close(mine.quiet)
			if !open {
				return
			}
		}
	}
}

// Two accounts send to a server that writes unsolicited responses. Each request must get a failure
// with its own token; anything else is a misattributed response.
func TestNoResponseIsMisattributed(t *testing.T) {
	t.Parallel()
	ca := newAuthority(t)
	for _, scheme := range []string{"http", "https"} {
		t.Run(scheme, func(t *testing.T) {
			source := randtest.Source(t)
			var mu sync.Mutex
			rnd := func(n int) int { mu.Lock(); defer mu.Unlock(); return source.IntN(n) }
			var turns sync.Map // token: *turn
			var resets atomic.Int64
			serve := faultyEcho(t, rnd, &turns)
			if scheme == "https" {
				serve = secureWith(ca, serve)
			}
			addr := receiver(t, serve)
			tr := open(t, trust(ca))
			send := func(account, number int, r *round) {
				token := fmt.Sprintf("%d-%d", account, number)
				mine := &turn{round: r, quiet: make(chan struct{})}
				turns.Store(token, mine)
				req := to(addr, []string{"POST", "PUT", "GET"}[number%3], "/?token="+token, "{}")
				req.Scheme = scheme
				res := do(tr, req)
				turns.Delete(token)
				if res.Code == CodeConnectionReset {
					// The test cannot wait for a close to arrive, so it may come between the check
					// and the write. The request is then resent, unless the machine has stalled.
					resets.Add(1)
					r.arrive()
					return
				}
				if res.Outcome != Failed || res.Status != 500 || string(res.Body) != token {
					t.Errorf("request %s got response %v %q with %q", token, res.Outcome, res.Error(), res.Body)
					return
				}
				<-mine.quiet
			}
			requests := randtest.Number(t, "HAREPOST_CROSSTALK_N", randtest.Scaled(t, 1000))
			for number := range requests / 2 {
				r := newRound()
				var accounts sync.WaitGroup
				for account := range 2 {
					accounts.Go(func() { send(account, number, r) })
				}
				accounts.Wait()
				if t.Failed() {
					r.release() // unblocks a request whose partner never arrived
					return
				}
			}
			if s := tr.Stats(); s.Stale == 0 || s.Reuses == 0 {
				t.Errorf("the test did not exercise all cases: %+v", s)
			}
			if n := resets.Load(); n > int64(requests/50) {
				t.Errorf("%d of %d requests met a connection at its end", n, requests)
			}
		})
	}
}

// A busy TLS connection is read only by the batch, which must still notice every fault.
func TestQuietTLSConnectionIsReplacedAfterFault(t *testing.T) {
	ca := newAuthority(t)
	for _, fault := range idleFaults[1:] {
		for _, buffered := range []bool{false, true} { // in the TLS layer, or still in the socket
			peers := make(chan net.Conn, 2)
			tr := open(t, trust(ca))
			req := overTLS(to(receiver(t, secureWith(ca, func(c net.Conn) {
				peers <- c
				responding(always(reply(202, "")))(c)
			})), "POST", "/", "{}"))
			do(tr, req)
			c := tr.pool.get(destination{host: req.Host, port: req.Port, tls: true})
			for !c.quiet {
				if !c.checkTLSForBatch() {
					t.Fatal("a new connection is stale")
				}
			}
			peer := <-peers
			if buffered {
				io.WriteString(peer, "x") // reading it makes the TLS layer buffer what follows
			}
			if !fault.do(peer) {
				closeWrite(peer)
			}
			arrived(t, peer)
			if buffered {
				c.Read(make([]byte, 1))
			}
			tr.pool.put(c, time.Now().Add(time.Minute)) // counts as busy however slow the test is
			if res := do(tr, req); res.Status != 202 || res.Timing.Reused {
				t.Errorf("%s, buffered %t: status %d, reused %t: %s", fault.name, buffered, res.Status, res.Timing.Reused, res.Error())
			}
		}
	}
}

// closeWrite half-closes c. Unlike Close, it keeps the socket available for arrived.
func closeWrite(c net.Conn) {
	if tc, ok := c.(*tls.Conn); ok {
		tc.CloseWrite()
		c = tc.NetConn()
	}
	c.(*net.TCPConn).CloseWrite()
}

// If the server closes an idle connection, the transport dials again. The attempt does not fail,
// and nothing is sent twice.
func TestStaleConnectionsAreReplaced(t *testing.T) {
	ca := newAuthority(t)
	for _, scheme := range []string{"http", "https"} {
		var requests atomic.Int64
		closed := make(chan struct{}, 100)
		serve := func(c net.Conn) {
			if _, _, err := readRequest(bufio.NewReader(c)); err != nil {
				return
			}
			requests.Add(1)
			io.WriteString(c, reply(200, ""))
			closeWrite(c)
			arrived(t, c)
			closed <- struct{}{}
		}
		if scheme == "https" {
			serve = secureWith(ca, serve)
		}
		addr := receiver(t, serve)
		tr := open(t, trust(ca))
		methods := []string{"POST", "PUT", "GET", "PATCH", "DELETE"}
		for _, method := range methods {
			req := to(addr, method, "/", "{}")
			req.Scheme = scheme
			if res := do(tr, req); res.Outcome != Delivered {
				t.Errorf("%s %s: %s", scheme, method, res.Error())
			}
			<-closed
		}
		if got := requests.Load(); got != int64(len(methods)) {
			t.Errorf("%s: %d requests arrived of %d", scheme, got, len(methods))
		}
	}
}

// When the replacement cannot be made, that is the attempt's result.
func TestRedialFails(t *testing.T) {
	closed := make(chan struct{})
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	addr := receiverOn(t, ln, func(c net.Conn) {
		readRequest(bufio.NewReader(c))
		io.WriteString(c, reply(200, ""))
		ln.Close()
		closeWrite(c)
		arrived(t, c)
		close(closed)
	})
	tr := open(t)
	do(tr, to(addr, "POST", "/", "{}"))
	<-closed
	res := do(tr, to(addr, "POST", "/", "{}"))
	if res.Outcome != Failed || res.Code != CodeConnectionRefused || res.Timing.Reused {
		t.Errorf("%v %s", res.Outcome, res.Error())
	}
}

// Unread TLS 1.3 session tickets do not cause an idle connection to be closed. They are used to
// resume the next session.
func TestSessionTicketsDoNotMakeConnectionStale(t *testing.T) {
	ca := newAuthority(t)
	ready := make(chan struct{})
	config := &tls.Config{
		Certificates: []tls.Certificate{ca.issue(nil, "127.0.0.1")},
		ClientAuth:   tls.RequestClientCert, // or the tickets come inside the handshake
	}
	addr := receiver(t, ca.secure(config, func(c *tls.Conn) {
		arrived(t, c) // the tickets that follow the handshake
		close(ready)
		responding(always(reply(200, "")))(c)
	}))
	tr := open(t, trust(ca))
	dest := destination{host: "127.0.0.1", port: addr.Port(), tls: true}
	c, f := tr.dialer.dial(dest, &Request{}, &Result{Started: time.Now()})
	if f != nil {
		t.Fatal(f)
	}
	tr.pool.reserve()
	tr.pool.open.Add(1)
	<-ready
	if n, err := c.socket.peek(); n == 0 {
		t.Fatalf("no tickets are waiting (%v): the test tests nothing", err)
	}
	if !c.checkTLSForBatch() || c.quiet || !c.fresh() {
		t.Fatalf("tickets were mistaken for a response, or for silence: %t", c.quiet)
	}
	if _, err := c.socket.peek(); err != tcp.ErrWouldBlock {
		t.Fatal("the tickets are still there")
	}
	c.reused = true
	tr.pool.put(c, time.Now())
	if res := do(tr, overTLS(to(addr, "POST", "/", "{}"))); res.Outcome != Delivered || !res.Timing.Reused {
		t.Fatalf("%+v", res)
	}

	// And in the ordinary course of things one connection is enough.
	addr = receiver(t, secureWith(ca, responding(always(reply(200, "")))))
	before := tr.Stats()
	for range 20 {
		if res := do(tr, overTLS(to(addr, "POST", "/", "{}"))); res.Outcome != Delivered {
			t.Fatal(res.Error())
		}
	}
	if s := tr.Stats(); s.Dials != before.Dials+1 || s.Stale != before.Stale {
		t.Errorf("20 requests: %d dials, %d stale", s.Dials-before.Dials, s.Stale-before.Stale)
	}
}

// A connection that has been idle too long is not used, even before the sweep
// has found it: its server is about to close it.
func TestOldIdleConnectionsAreNotUsed(t *testing.T) {
	tr := open(t)
	addr := receiver(t, responding(always(reply(200, ""))))
	dest := destination{host: "127.0.0.1", port: addr.Port()}
	for _, tc := range []struct {
		idle   time.Duration
		reused bool
	}{{0, false}, {30 * time.Second, true}, {longestIdle(), false}} {
		if c := tr.pool.get(dest); c != nil {
			tr.pool.put(c, time.Now().Add(-tc.idle))
		}
		if res := do(tr, to(addr, "POST", "/", "{}")); res.Outcome != Delivered || res.Timing.Reused != tc.reused {
			t.Errorf("idle for %v: reused %v, %s", tc.idle, res.Timing.Reused, res.Error())
		}
	}
}
