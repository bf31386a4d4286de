package target

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/bench/internal/mark"
)

// A caller sends marks to a receiver.
type caller struct {
	t      *testing.T
	client *http.Client
}

const testRun = 5

func newTestReceiver(t *testing.T, o Options) (*Receiver, *caller) {
	t.Helper()
	o.Run = testRun
	r, err := NewReceiver(o)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(r.CA()))
	c := &caller{t, &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}}
	t.Cleanup(func() {
		c.client.CloseIdleConnections()
		if err := errors.Join(r.Close(), r.Close()); err != nil {
			t.Error(err)
		}
	})
	return r, c
}

func marked(sequence uint32) []byte {
	return mark.AppendPayload(nil, 100, mark.Mark{Run: testRun, Sequence: sequence, SentAt: clock.Now()})
}

// send posts a marked payload and returns the response and its body.
func (c *caller) send(ctx context.Context, url string, sequence uint32) (*http.Response, []byte, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(marked(sequence)))
	if err != nil {
		c.t.Fatal(err)
	}
	resp, err := c.client.Do(r)
	if err != nil {
		return nil, nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return resp, body, err
}

// status posts a marked payload and returns the response status.
func (c *caller) status(url string, sequence uint32) int {
	c.t.Helper()
	resp, _, err := c.send(c.t.Context(), url, sequence)
	if err != nil {
		c.t.Fatal(err)
	}
	return resp.StatusCode
}

func TestFailuresAreTheSameWithTheSameSeed(t *testing.T) {
	const sends, path = 500, "b/fail=0.3:503,retry-after=7/x"
	b, err := parseBehaviour("/" + path)
	if err != nil {
		t.Fatal(err)
	}
	r, c := newTestReceiver(t, Options{Seed: 11})
	var failed uint64
	for sequence := range uint32(sends) {
		for arrival := uint32(1); ; arrival++ {
			want := http.StatusOK
			if b.outcome(dice{11, sequence, arrival}) != outcomeOK {
				want = http.StatusServiceUnavailable
				failed++
			}
			resp, _, err := c.send(t.Context(), r.Targets()[0]+path, sequence)
			if err != nil {
				t.Fatal(err)
			}
			if resp.StatusCode != want {
				t.Fatalf("send %d, arrival %d: %s, want %d", sequence, arrival, resp.Status, want)
			}
			if want == http.StatusOK {
				break
			}
			if after := resp.Header.Get("Retry-After"); after != "7" {
				t.Fatalf("Retry-After %q, want 7", after)
			}
		}
	}
	n := r.Counts()
	if n.Refused != failed || failed == 0 || n.Arrived != sends || n.Duplicates != 0 || n.Attempts != sends+failed {
		t.Errorf("%+v, want %d refused, %d arrived", n, failed, sends)
	}
}

func TestFailFirstFailsInitialAttempts(t *testing.T) {
	r, c := newTestReceiver(t, Options{})
	to := r.Targets()[0] + "b/fail-first=2:500/"
	for sequence := range uint32(3) {
		got := []int{c.status(to, sequence), c.status(to, sequence), c.status(to, sequence)}
		if fmt.Sprint(got) != "[500 500 200]" {
			t.Errorf("send %d got %v", sequence, got)
		}
	}
	if n := r.Counts(); n.Refused != 6 || n.Arrived != 3 {
		t.Errorf("%+v, want 6 refused and 3 arrived", n)
	}
}

func TestDelayIsNeverShorterThanRequested(t *testing.T) {
	r, c := newTestReceiver(t, Options{})
	const low = 60 * time.Millisecond
	for sequence, delay := range []string{"60ms", "uniform:60ms:80ms"} {
		begin := time.Now()
		if got := c.status(r.Targets()[0]+"b/delay="+delay+"/", uint32(sequence)); got != http.StatusOK {
			t.Errorf("status %d", got)
		}
		if took := time.Since(begin); took < low {
			t.Errorf("delay=%s responded after %s", delay, took)
		}
	}
}

// A request that waits must not keep a receiver from closing.
func TestCloseInterruptsDelaysAndBlackHoles(t *testing.T) {
	r, c := newTestReceiver(t, Options{})
	var sending sync.WaitGroup
	defer sending.Wait()
	for i, path := range []string{"b/delay=5m/", "b/fail=1:hole/"} {
		sending.Go(func() { _, _, _ = c.send(t.Context(), r.Targets()[0]+path, uint32(i)) })
	}
	until(t, "both have arrived", func() bool { return r.Counts().Attempts == 2 })
	if err := r.Close(); err != nil { // times out if a request still waits
		t.Error(err)
	}
}

// until polls until ok returns true.
func until(t *testing.T, what string, ok func() bool) {
	t.Helper()
	ticker := time.NewTicker(time.Millisecond)
	defer ticker.Stop()
	for !ok() {
		select {
		case <-ticker.C:
		case <-t.Context().Done():
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

func TestResetCausesConnectionReset(t *testing.T) {
	r, c := newTestReceiver(t, Options{TLSTargets: 1, Targets: 1})
	for i, to := range r.Targets() {
		_, _, err := c.send(t.Context(), to+"b/fail=1:reset/", uint32(i))
		if !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("%s: %v, want a reset connection", to, err)
		}
	}
	if n := r.Counts(); n.Broken != 2 || n.Arrived != 0 {
		t.Errorf("%+v, want 2 broken", n)
	}
}

func TestHalfSendsPartialResponseThenResets(t *testing.T) {
	r, _ := newTestReceiver(t, Options{})
	conn := dialReceiver(t, r)
	p := marked(1)
	fmt.Fprintf(conn, "POST /b/fail=1:half/ HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s", len(p), p)
	got, err := io.ReadAll(conn)
	if string(got) != halfResponse || !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("%q, %v; want half a response and a reset", got, err)
	}
}

func TestDripSendsByteByByte(t *testing.T) {
	r, _ := newTestReceiver(t, Options{})
	const pause = 20 * time.Millisecond
	conn := dialReceiver(t, r)
	p := marked(1)
	begin := time.Now()
	conn.SetDeadline(begin.Add(time.Minute)) // the whole body takes over 20 minutes
	fmt.Fprintf(conn, "POST /b/drip=%d:%s/ HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s", maxDripBytes, pause, len(p), p)
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	defer conn.Close() // or closing the body would read all of it
	b := make([]byte, 1)
	for n := 1; n <= 4; n++ {
		got, err := resp.Body.Read(b)
		if got != 1 || err != nil {
			t.Fatalf("byte %d: %d bytes, %v", n, got, err)
		}
		if took := time.Since(begin); took < time.Duration(n)*pause {
			t.Errorf("byte %d came after %s", n, took)
		}
	}
}

// A black hole parks the connection, and closes it when the client does.
func TestBlackHoleNeverResponds(t *testing.T) {
	const conns = 20
	r, c := newTestReceiver(t, Options{Targets: 1, TLSTargets: 1})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var sending sync.WaitGroup
	for i := range conns {
		sending.Go(func() {
			_, _, err := c.send(ctx, r.Targets()[i%2]+"b/group=3,fail=1:hole/", uint32(i))
			if !errors.Is(err, context.Canceled) {
				t.Errorf("a black hole ended with %v, want context.Canceled", err)
			}
		})
	}
	until(t, "all are held", func() bool { return r.parked.Load() == conns })
	n := r.Counts()
	if n.Held != conns || n.Arrived != 0 || n.Open != conns {
		t.Errorf("%+v, want %d held", n, conns)
	}
	cancel()
	sending.Wait()
	until(t, "none is open", func() bool { return r.Counts().Open == 0 })
}

// Connections beyond ParkedConns are closed.
func TestBlackHolesAreBounded(t *testing.T) {
	r, c := newTestReceiver(t, Options{ParkedConns: 1})
	to := r.Targets()[0] + "b/fail=1:hole/"
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	gaveUp := make(chan error)
	go func() {
		_, _, err := c.send(ctx, to, 1)
		gaveUp <- err
	}()
	until(t, "the first is held", func() bool { return r.parked.Load() == 1 })
	if _, _, err := c.send(t.Context(), to, 2); err == nil {
		t.Error("a black hole responded")
	}
	cancel()
	if err := <-gaveUp; !errors.Is(err, context.Canceled) {
		t.Errorf("the first ended with %v", err)
	}
}

func TestReportCountsArrivalsAndAttempts(t *testing.T) {
	r, c := newTestReceiver(t, Options{})
	to := r.Targets()[0]
	c.status(to, 1)
	c.status(to+"b/group=2/", 2)
	c.status(to+"b/group=2/", 3)
	c.status(to+"b/group=2/", 3)
	report := r.Report()
	if report.Latency.Count != 3 || report.Arrived != 3 || report.Duplicates != 1 || report.Attempts != 4 {
		t.Errorf("in all %+v, want 3 arrivals and a duplicate", report)
	}
	var attempts uint32
	for _, n := range report.Timeline.Attempts {
		attempts += n
	}
	if attempts != 4 {
		t.Errorf("the timeline has %d attempts, want 4", attempts)
	}
	r.Measure()
	if n := r.Report().Latency.Count; n != 0 {
		t.Errorf("%d latencies after Measure, want none", n)
	}
}

// Order is tracked per destination.
func TestReceiverCountsReorderedArrivals(t *testing.T) {
	r, c := newTestReceiver(t, Options{Targets: 2, Hosts: 2})
	to := r.Targets()
	for _, s := range []struct{ target, sequence int }{{0, 3}, {1, 2}, {2, 1}, {3, 0}} {
		c.status(to[s.target], uint32(s.sequence))
	}
	if n := r.Counts(); n.Reordered != 0 {
		t.Errorf("%d reordered among four destinations, want none", n.Reordered)
	}
	c.status(to[0], 9)
	c.status(to[0], 8)
	c.status(to[0], 10)
	c.status(to[0], 8) // a duplicate does not count as reordered
	if n := r.Counts(); n.Reordered != 1 || n.Duplicates != 1 {
		t.Errorf("%d reordered, %d duplicates, want one of each", n.Reordered, n.Duplicates)
	}
}

func TestManyHostsAreReachedByTheirAddresses(t *testing.T) {
	const hosts = 100_000
	r, c := newTestReceiver(t, Options{Hosts: hosts, TLSTargets: 1, Targets: 1})
	to := r.Targets()
	if len(to) != 2*hosts {
		t.Fatalf("%d targets, want %d", len(to), 2*hosts)
	}
	seen := make(map[string]bool)
	for i, u := range to {
		if seen[u] {
			t.Fatalf("%s occurs twice", u)
		}
		seen[u] = true
		if i%19_997 == 0 || i == len(to)-1 {
			if got := c.status(u, uint32(i)); got != http.StatusOK {
				t.Errorf("%s responded with %d", u, got)
			}
		}
	}
	if _, _, err := c.send(t.Context(), strings.Replace(to[0], "127.1.0.0", "127.200.0.1", 1), 1); err == nil {
		t.Error("an address outside the hosts responded")
	}
}

func TestTLSNeedsTheAuthority(t *testing.T) {
	r, c := newTestReceiver(t, Options{TLSTargets: 1})
	if to := r.Targets(); len(to) != 1 || !strings.HasPrefix(to[0], "https://127.0.0.1:") {
		t.Fatalf("targets %v, want one of https", to)
	}
	if got := c.status(r.Targets()[0], 1); got != http.StatusOK {
		t.Errorf("status %d", got)
	}
	stranger := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	var unknown x509.UnknownAuthorityError
	if _, err := stranger.Get(r.Targets()[0]); !errors.As(err, &unknown) {
		t.Errorf("without the authority: %v", err)
	}
}

// A port that is down refuses connections, and keeps its number when it comes back.
func TestPortGoesDownAndComesBack(t *testing.T) {
	r, c := newTestReceiver(t, Options{Targets: 2})
	to := r.Targets()
	turn := func(what string) {
		t.Helper()
		if err := r.Switch(0, what); err != nil {
			t.Fatal(err)
		}
	}
	c.status(to[0], 1)
	for round := range uint32(3) {
		turn(Down)
		turn(Down)                      // idempotent
		c.client.CloseIdleConnections() // an old connection would fail with a different error
		if _, _, err := c.send(t.Context(), to[0], 100+round); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("a port that is down: %v, want a refusal", err)
		}
		if got := c.status(to[1], 10+round); got != http.StatusOK {
			t.Errorf("the other port responded with %d", got)
		}
		turn("fail=1:503")
		if got := c.status(to[0]+"b/group=1/", 200+round); got != http.StatusServiceUnavailable {
			t.Errorf("a port that fails responded with %d", got)
		}
		turn("")
		if got := c.status(to[0], 20+round); got != http.StatusOK {
			t.Errorf("a port that is back responded with %d", got)
		}
	}
	if n := r.Counts(); n.Arrived != 7 || n.Refused != 3 || n.Duplicates != 0 {
		t.Errorf("%+v, want 7 arrived, 3 refused", n)
	}
	if err := r.Switch(2, ""); err == nil {
		t.Error("no error for an unknown port")
	}
	if err := r.Switch(0, "explode"); err == nil {
		t.Error("no error for an unknown behaviour")
	}
}

func TestPortGoingDownAbortsActiveRequests(t *testing.T) {
	for _, path := range []string{"b/delay=5m/", "b/fail=1:hole/"} {
		r, c := newTestReceiver(t, Options{})
		ended := make(chan error)
		go func() {
			_, _, err := c.send(t.Context(), r.Targets()[0]+path, 1)
			ended <- err
		}()
		until(t, "it is there", func() bool { n := r.Counts(); return n.Attempts == 1 && n.Open == 1 })
		if strings.Contains(path, "hole") {
			until(t, "it is held", func() bool { return r.parked.Load() == 1 })
		}
		if err := r.Switch(0, Down); err != nil {
			t.Fatal(err)
		}
		if err := <-ended; err == nil {
			t.Errorf("%s: got a response from a port that is down", path)
		}
		until(t, "nothing is open", func() bool { return r.Counts().Open == 0 })
	}
}

func TestReceiverRejectsInvalidOptions(t *testing.T) {
	check := func(o Options, want string) {
		t.Helper()
		r, err := NewReceiver(o)
		if err == nil {
			err = r.Close()
			t.Errorf("%+v was accepted", o)
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want an error with %q", o, err, want)
		}
	}
	check(Options{Targets: -1}, "ports")
	check(Options{Hosts: maxHosts + 1}, "addresses")
	check(Options{Hosts: 2, Listen: "127.0.0.1"}, "listen")
	check(Options{Listen: "nowhere"}, "nowhere")
	check(Options{Listen: "127.0.0.1:9", Targets: 2}, "one port")
	check(Options{Listen: "192.0.2.1"}, "reserve a port") // not a local address
}

func TestInvalidBehaviourGets400(t *testing.T) {
	r, c := newTestReceiver(t, Options{})
	if got := c.status(r.Targets()[0]+"b/fail=2:500/", 1); got != http.StatusBadRequest {
		t.Errorf("status %d, want 400", got)
	}
	if n := r.Counts(); n.Strangers != 1 || n.Attempts != 0 {
		t.Errorf("%+v, want one stranger", n)
	}
}

// dialReceiver opens a connection to a receiver's first port, closed with the test.
func dialReceiver(t *testing.T, r *Receiver) net.Conn {
	t.Helper()
	u, err := url.Parse(r.Targets()[0])
	if err != nil {
		t.Fatal(err)
	}
	conn, err := net.Dial("tcp", u.Host)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

func TestReceiverCountsDuplicatesAndStrangers(t *testing.T) {
	r, c := newTestReceiver(t, Options{Targets: 2})
	urls := r.Targets()
	postBody := func(url string, body []byte) {
		resp, err := c.client.Post(url, "application/json", bytes.NewReader(body))
		if err != nil || resp.StatusCode != http.StatusOK {
			t.Fatal(resp, err)
		}
		resp.Body.Close()
	}
	post := func(url string, m mark.Mark) { postBody(url, mark.AppendPayload(nil, 100, m)) }
	post(urls[0], mark.Mark{Run: 5, Sequence: 1, SentAt: clock.Now()})
	post(urls[1], mark.Mark{Run: 5, Sequence: 2, SentAt: clock.Now()})
	post(urls[1], mark.Mark{Run: 5, Sequence: 1, SentAt: clock.Now()})
	post(urls[0], mark.Mark{Run: 6, Sequence: 3, SentAt: clock.Now()})
	post(urls[0], mark.Mark{Run: 5, Sequence: mark.MaxSends, SentAt: clock.Now()})
	postBody(urls[0], []byte("no mark"))
	if c := r.Counts(); c.Arrived != 2 || c.Duplicates != 1 || c.Strangers != 3 {
		t.Errorf("%+v, want 2 arrived, 1 duplicate, 3 strangers", c)
	}
}
