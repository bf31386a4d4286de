//go:build !portable

package transport

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"

	"github.com/harepost/harepost/test/harnesstest"
)

// A keep-alive connection that is dropped silently costs no attempt. The receiver's sockets drop every packet, as a
// firewall does that has forgotten them.
func TestSilentlyDroppedConnectionIsReplaced(t *testing.T) {
	t.Parallel()
	needDropIncoming(t)
	ca := newAuthority(t)
	var cases sync.WaitGroup // each waits for the kernel's retransmissions
	defer cases.Wait()
	for _, tc := range []struct {
		protocol string
		body     int
		idle     time.Duration // negative: the write is batched
	}{
		{"http", 2, 20 * time.Second}, {"http", 2, -time.Minute}, {"https", 2, 20 * time.Second},
		{"https", 8 << 20, 20 * time.Second}, {"h2", 2, 20 * time.Second},
	} {
		serve := responding(always(reply(200, "")))
		switch tc.protocol {
		case "https":
			serve = secureWith(ca, serve)
		case "h2":
			serve = framed(ca, func(net.Conn, *http2.Framer, uint32) bool { return false })
		}
		peers := make(chan net.Conn, 4)
		req := to(receiver(t, func(c net.Conn) { peers <- c; serve(c) }), "POST", "/", "{}")
		if req.Timeout = time.Minute; tc.protocol != "http" {
			overTLS(req)
		}
		dest := destination{host: req.Host, port: req.Port, tls: tc.protocol != "http"}
		tr := open(t, trust(ca))
		if tc.protocol == "h2" {
			tr = openForHTTP2(t, ca, req)
		}
		do(tr, req)
		older := tr.pool.get(dest)
		do(tr, req)
		newer := tr.pool.get(dest)
		// A delayed acknowledgement, as of HTTP/2's last frame, would show that the receiver is alive.
		awaitAcks(older.socket.Control)
		awaitAcks(newer.socket.Control)
		for range 2 {
			peer := <-peers
			arrived(t, peer)
			dropIncoming(t, peer)
		}
		tr.pool.put(older, time.Now().Add(-30*time.Second))
		tr.pool.put(newer, time.Now().Add(-tc.idle))
		req.Body = make([]byte, tc.body)
		cases.Go(func() {
			if res := do(tr, req); res.Outcome != Delivered || !res.Timing.Resent || !isClosed(older) {
				t.Errorf("%+v: %q, %+v, the older connection closed: %t", tc, res.Error(), res.Timing, isClosed(older))
			}
			if limit := tr.pool.times.limit(newer, time.Now()); (limit < tc.idle) != (tc.idle > 0) || limit < tc.idle/2 {
				t.Errorf("%+v: learned an idle time of %v", tc, limit)
			}
		})
	}
}

// A receiver that is slow to respond, or so slow to read that its window is zero, acknowledges.
func TestSlowReceiverGetsNoSecondRequest(t *testing.T) {
	harnesstest.Long(t)
	t.Parallel()
	var cases sync.WaitGroup
	defer cases.Wait()
	for _, bytes := range []int{2, 16 << 20} {
		var arrivals atomic.Int64
		tr := open(t)
		req := to(receiver(t, func(c net.Conn) {
			br := bufio.NewReader(c)
			for {
				r, err := http.ReadRequest(br)
				if err != nil {
					return
				}
				if arrivals.Add(1) == 2 {
					<-time.After(3 * ackWait)
				}
				io.Copy(io.Discard, r.Body)
				io.WriteString(c, reply(200, ""))
			}
		}), "POST", "/", "{}")
		do(tr, req)
		req.Body, req.Timeout = make([]byte, bytes), time.Minute
		cases.Go(func() {
			if res := do(tr, req); res.Outcome != Delivered || !res.Timing.Reused || arrivals.Load() != 2 {
				t.Errorf("%d bytes: %q, %+v, %d requests", bytes, res.Error(), res.Timing, arrivals.Load())
			}
		})
	}
}

// Time alone decides nothing: on a long path, the kernel has not yet timed out after ackWait.
func TestAckWatchWaitsForTheKernelsTimeouts(t *testing.T) {
	pt := newPoolTest(t, func(*Options) {})
	c := pt.used("far")
	defer pt.p.drop(c, reasonFailed)
	c.watch.start(c.socket, time.Now())
	if c.watch.check(c.socket); c.watch.stop(false) {
		t.Error("a connection without a retransmission was closed")
	}
}

func TestAckWatchOfBusyConnectionRunsForEveryRequest(t *testing.T) {
	pt := newPoolTest(t, func(*Options) {})
	c := pt.used("busy")
	defer pt.p.drop(c, reasonFailed)
	synctest.Test(t, func(t *testing.T) {
		var w ackWatch
		for _, pause := range []time.Duration{0, ackWait / 2, 2 * ackWait} {
			w.start(c.socket, time.Now())
			w.stop(true)
			time.Sleep(pause)
			if w.start(c.socket, time.Now()); !w.timer.Stop() {
				t.Errorf("no timer runs for a request %v after the previous one", pause)
			}
			w.stop(false)
		}
	})
}

func TestIdleTimeIsLearnedFromAClose(t *testing.T) {
	peers := make(chan net.Conn, 2)
	tr := open(t)
	req := to(receiver(t, func(c net.Conn) {
		peers <- c
		responding(always(reply(200, "")))(c)
	}), "POST", "/", "{}")
	do(tr, req)
	c := idleFor(t, tr, req, 20*time.Second)
	peer := <-peers
	closeWrite(peer)
	arrived(t, peer)
	if res := do(tr, req); res.Outcome != Delivered || res.Timing.Resent {
		t.Fatalf("%+v", res)
	}
	if learned := tr.pool.times.lessons.get(c.dest).closesAt.idle; learned < 10*time.Second {
		t.Errorf("learned %v from a close after 20 s", learned)
	}
}
