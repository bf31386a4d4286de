//go:build !portable

package transport

import (
	"bufio"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/harepost/harepost/test/harnesstest"
)

// dropIncoming makes c's socket drop incoming packets, as if they were still in transit. Writes to
// c still arrive.
func dropIncoming(t *testing.T, c net.Conn) {
	t.Helper()
	if err := attachDropFilter(tcpOf(c)); err != nil {
		t.Fatal(err)
	}
}

// needDropIncoming skips the test where only root may filter a TCP socket, as in newer kernels.
func needDropIncoming(t *testing.T) {
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	c, err := net.DialTCP("tcp", nil, ln.Addr().(*net.TCPAddr)) // a listener may use MPTCP, which takes no filter
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := attachDropFilter(c); err != nil {
		harnesstest.Missing(t, "run as root: the test attaches a filter to a socket: %v", err)
	}
}

func attachDropFilter(socket syscall.Conn) error {
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	program := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: 0}}
	var refused error
	err = raw.Control(func(fd uintptr) {
		refused = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &program)
	})
	return errors.Join(err, refused)
}

// suspected takes the idle connection to req's target from the pool, and forces the check for an
// unsolicited response on its next request.
func suspected(t *testing.T, tr *Transport, req *Request) *conn {
	t.Helper()
	c := tr.pool.get(destination{host: req.Host, port: req.Port, tls: req.Scheme == "https"})
	if c == nil || c.roundTrip <= 0 || c.socket.roundTrip() <= 0 {
		t.Fatalf("no connection, or of an unknown round trip: %+v", c)
	}
	c.roundTrip = time.Hour
	return c
}

// A response sent before any of the request arrived is unsolicited, regardless of timing. This
// holds with and without TLS, and when head and body are written separately.
func TestUnsolicitedResponsesAreDetected(t *testing.T) {
	needDropIncoming(t)
	ca := newAuthority(t)
	for _, scheme := range []string{"http", "https"} {
		for _, body := range []string{"{}", strings.Repeat("x", 3*joinedBytes)} {
			idle := make(chan net.Conn, 1)
			serve := func(c net.Conn) {
				readRequest(bufio.NewReader(c))
				io.WriteString(c, reply(200, ""))
				idle <- c
				discard(c)
			}
			if scheme == "https" {
				serve = secureWith(ca, serve)
			}
			tr := open(t, trust(ca))
			req := to(receiver(t, serve), "POST", "/", body)
			req.Scheme = scheme
			if res := do(tr, req); res.Outcome != Delivered {
				t.Fatal(res.Error())
			}
			c := suspected(t, tr, req)

			// The server writes after the freshness check.
			peer := <-idle
			dropIncoming(t, peer)
			io.WriteString(peer, reply(200, "unsolicited"))
			res := &Result{Started: time.Now()}
			x := exchanges.Get().(*exchange)
			keep, f := x.run(tr, c, req, res, res.Started.Add(5*time.Second))
			if keep || f != faultUnsolicited {
				t.Errorf("%s, %d bytes: status %d, keep %v, %v: an unsolicited response was accepted", scheme, len(body), res.Status, keep, f)
			}
			x.release()
			tr.pool.drop(c, reasonFailed)
		}
	}
}

// A real response is accepted however fast it is, even before the request is complete.
func TestFastResponsesAreAccepted(t *testing.T) {
	ca := newAuthority(t)
	over := make(chan struct{})
	defer close(over)
	for _, scheme := range []string{"http", "https"} {
		serve := func(c net.Conn) {
			tcpOf(c).SetReadBuffer(4 << 10) // keeps most of a large request unacknowledged
			br := bufio.NewReader(c)
			for {
				r, err := http.ReadRequest(br)
				if err != nil {
					return
				}
				if r.URL.Path == "/early" {
					io.WriteString(c, reply(413, ""))
					<-over
					return
				}
				io.Copy(io.Discard, r.Body)
				io.WriteString(c, reply(200, ""))
			}
		}
		if scheme == "https" {
			serve = secureWith(ca, serve)
		}
		tr := open(t, trust(ca))
		req := to(receiver(t, serve), "POST", "/", "{}")
		req.Scheme = scheme
		for range 200 {
			if res := do(tr, req); res.Outcome != Delivered {
				t.Fatal(scheme, res.Error())
			}
			tr.pool.put(suspected(t, tr, req), time.Now())
		}
		req.URI, req.Body = "/early", make([]byte, 300<<10)
		if res := do(tr, req); res.Status != 413 || !res.Timing.Reused {
			t.Errorf("%s, early response: %v %s", scheme, res.Outcome, res.Error())
		}
	}
}

// The check is skipped if the response took longer than a round trip, or the round-trip time is
// unknown.
func TestSlowResponsesSkipUnsolicitedCheck(t *testing.T) {
	for _, elapsed := range []time.Duration{50 * time.Millisecond, time.Second} {
		if c := (&conn{roundTrip: 50 * time.Millisecond}); c.unsolicited(elapsed, 1) { // without a socket to ask
			t.Errorf("unsolicited after %v on a path of 50 ms", elapsed)
		}
	}
	if (&conn{}).unsolicited(0, 1) {
		t.Error("unsolicited on a path of unknown length")
	}
}

// The 408 with which a server closes an idle connection can cross the request. It is not the
// request's response, however late it is read.
func TestRequestThatCrossesA408IsResent(t *testing.T) {
	needDropIncoming(t)
	peers := make(chan net.Conn, 2)
	tr := openPatient(t)
	req := to(receiver(t, func(c net.Conn) {
		peers <- c
		responding(always(reply(200, "")))(c)
	}), "POST", "/", strings.Repeat("x", joinedBytes))
	do(tr, req)
	idleFor(t, tr, req, time.Second).roundTrip = 0
	peer := <-peers
	dropIncoming(t, peer)
	req.Written = sync.OnceFunc(func() { io.WriteString(peer, reply(408, "", "Connection: close")) })
	req.Restore = func() bool { return true }
	if res := do(tr, req); res.Outcome != Delivered || !res.Timing.Resent {
		t.Errorf("%+v", res)
	}
}
