//go:build linux

package api

import (
	"bufio"
	"io"
	"net"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/harepost/harepost/engine"
)

// startWithLargeDelivery returns a server, a key, and a path whose response has 1 MB.
// Linux blocks the write of such a response until the client reads, see limitUnsent.
func startWithLargeDelivery(t *testing.T, o Options) (s *testServer, key, path string) {
	o.Dev = true
	s = startServer(t, o, func(o *engine.Options) { o.LogSegmentBytes = 8 << 20 })
	key = s.account()
	send := `{"target":"http://127.0.0.1:9999/","delay_ms":3600000,"body":"` + strings.Repeat("x", 1_000_000) + `"}`
	id := s.do("POST", "/v1/send", key, send).want(202)["queue_id"].(string)
	return s, key, "/v1/deliveries/" + id + "?include=payload"
}

// awaitWaiters waits until n requests wait for the response budget.
func (s *testServer) awaitWaiters(n int) {
	s.t.Helper()
	eventually(s.t, "requests wait for the response budget", func() bool { return s.conns.Stats().ResponseWaiters == n })
}

// leaveUnread sends requests on a new connection with a small receive buffer.
func (s *testServer) leaveUnread(requests string) net.Conn {
	c := s.openWith("")
	c.(*net.TCPConn).SetReadBuffer(64 << 10)
	c.Write([]byte(requests))
	return c
}

func TestUnreadResponsesAreBoundedForEachAccount(t *testing.T) {
	t.Parallel()
	s, key, path := startWithLargeDelivery(t, Options{ResponseBytes: 6 * mebi, WriteTimeout: time.Hour})
	s.conns.SetResponseTimeouts(time.Hour, time.Hour)
	var unread []net.Conn
	for range 6 {
		unread = append(unread, s.leaveUnread(getRequest(path, key)))
	}
	s.awaitWaiters(4)
	eventually(t, "two responses count with their size", func() bool { return s.conns.Stats().ResponseBytes/10_000 == 200 })

	s.conns.SetResponseTimeouts(time.Millisecond, time.Hour)
	const send = `{"target":"http://127.0.0.1:9999/","delay_ms":3600000}`
	s.do("GET", path, key, "").refused(503, "overloaded", "unread")
	s.do("POST", "/v1/send/batch", key, "["+strings.Repeat(send+",", 200)+send+"]").refused(503, "overloaded", "unread")
	s.do("POST", "/v1/send", key, send).want(202)
	s.do("GET", "/v1/deliveries", s.account(), "").want(200)
	s.wantStatus(s.openWith(""), "/metrics", "", 200)

	for _, c := range unread {
		c.Close()
	}
	eventually(t, "the budget is free", func() bool { return s.conns.Stats().ResponseBytes == 0 })
	if list := s.do("GET", "/v1/deliveries", key, "").want(200)["data"].([]any); len(list) != 2 {
		t.Errorf("%d deliveries, want none of the refused batch", len(list))
	}
}

func TestUnreadDocumentsTakeNoResponseMemory(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{WriteTimeout: time.Hour}, nil)
	for _, path := range []string{"/v1/openapi.json", "/api/v1/openapi.json"} {
		c := s.leaveUnread(strings.Repeat(getRequest(path, ""), 20))
		defer c.Close()
		for range 5 { // meanwhile the server is writing one of the twenty
			if _, err := io.CopyN(io.Discard, c, 50_000); err != nil {
				t.Fatal(err)
			}
			if n := s.conns.Stats().ResponseBytes; n != 0 {
				t.Fatalf("%s: %d bytes are reserved", path, n)
			}
		}
	}
}

func TestStalledClientIsDisconnectedForNewestRequest(t *testing.T) {
	t.Parallel()
	s, key, path := startWithLargeDelivery(t, Options{ResponseBytes: 4, WriteTimeout: time.Hour})
	s.conns.SetResponseTimeouts(time.Hour, time.Hour)
	for range 4 {
		s.leaveUnread(getRequest(path, key))
	}
	s.awaitWaiters(3)
	reader := s.openWith(getRequest("/v1/keys", key))
	s.awaitWaiters(4)
	// Simulate a tick of the deadline loop after the one blocked write has stalled.
	eventually(t, "a client is disconnected", func() bool {
		return s.conns.DisconnectOneStalled(2 * time.Hour)
	})
	if resp, body := readResponse(t, "GET /v1/keys", bufio.NewReader(reader)); resp.StatusCode != 200 {
		t.Errorf("%d %s", resp.StatusCode, body)
	}
	s.conns.SetResponseTimeouts(time.Hour, 0)
	s.awaitWaiters(0)
}

func TestUnreadMetricsWaitAndProbesDoNot(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{ResponseBytes: 4, WriteTimeout: time.Hour}, nil)
	s.conns.SetResponseTimeouts(time.Hour, time.Hour)
	for range 3 {
		s.leaveUnread(strings.Repeat(getRequest("/metrics", ""), 100))
	}
	s.awaitWaiters(2)
	s.do("GET", "/healthz", "", "").want(200)
	s.do("GET", "/readyz", "", "").want(200)
}

func TestMetricsPagesAreBuiltOneAtATime(t *testing.T) {
	t.Parallel()
	var building atomic.Int32
	s := startServer(t, Options{Metrics: func(io.Writer) {
		defer building.Add(-1)
		if building.Add(1) > 1 {
			t.Error("two pages are built concurrently")
		}
		for range 1000 {
			runtime.Gosched()
		}
	}}, nil)
	var scrapes []net.Conn
	for range 16 {
		scrapes = append(scrapes, s.openWith(getRequest("/metrics", "")))
	}
	for _, c := range scrapes {
		readResponse(t, "GET /metrics", bufio.NewReader(c))
	}
}

func TestClientThatDoesNotReadIsDisconnectedAtWriteTimeout(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{WriteTimeout: 100 * time.Millisecond}, nil)
	c := s.leaveUnread(strings.Repeat(getRequest("/metrics", ""), 100))
	eventually(t, "the client is disconnected", func() bool { return s.conns.Stats().Stalled == 1 && s.conns.Stats().ResponseBytes == 0 })
	wantClosed(t, c)
}

func TestUnreadResponsesOfACustomerBlockOnlyThatCustomer(t *testing.T) {
	t.Parallel()
	s := startForCustomers(t, Options{WriteTimeout: time.Hour})
	key, noisy, other := s.addCustomers()
	s.conns.SetResponseTimeouts(time.Hour, time.Hour)
	unread := []net.Conn{s.leaveUnread(getRequest(largeMessagePath, noisy))}
	held := func(n int64) func() bool {
		return func() bool { return s.conns.Stats().ResponseBytes/10_000 == n*100 }
	}
	eventually(t, "one response is unread", held(1))
	s.do("GET", "/api/v1/app/noisy/endpoint", noisy, "").want(200) // its portal works meanwhile
	for range 20 {
		unread = append(unread, s.leaveUnread(getRequest(largeMessagePath, noisy)))
	}
	eventually(t, "the third response has exceeded the application's share", held(3))
	s.awaitWaiters(1)

	s.conns.SetResponseTimeouts(time.Millisecond, time.Hour)
	s.do("POST", "/api/v1/app/other/msg", key, messageOf(20_000)).want(202)
	s.do("GET", largeMessagePath, key, "").want(200)
	s.do("GET", "/api/v1/app/other/msg", other, "").want(200)
	for _, c := range unread {
		c.Close()
	}
}

func TestCustomerAboveItsResponseShareGets429(t *testing.T) {
	t.Parallel()
	s := startForCustomers(t, Options{ResponseBytes: 16 * mebi, WriteTimeout: time.Hour})
	_, noisy, _ := s.addCustomers()
	s.conns.SetResponseTimeouts(time.Millisecond, time.Hour)
	s.leaveUnread(getRequest(largeMessagePath, noisy))
	eventually(t, "the response is unread", func() bool { return s.conns.Stats().ResponseBytes/10_000 == 100 })
	s.do("GET", "/api/v1/app/noisy/endpoint", noisy, "").wantCode(429, "rate_limited", "unread for this application")
	s.wantCustomerRefusals("response_memory", 1)
}
