package api

import (
	"bufio"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/api/internal/conns"
	"github.com/harepost/harepost/api/internal/svix"
	"github.com/harepost/harepost/engine"
)

// messageOf returns the request for a message with a payload of about n bytes.
func messageOf(n int) string {
	return `{"eventType":"a","eventId":"large","payload":{"a":"` + strings.Repeat("x", n) + `"}}`
}

// largeMessagePath is the message of addCustomers.
const largeMessagePath = "/api/v1/app/noisy/msg/large"

func startForCustomers(t *testing.T, o Options) *testServer {
	return startServer(t, o, func(o *engine.Options) { o.LogSegmentBytes = 8 << 20 })
}

// addCustomers creates an account with the applications "noisy" and "other". The first has a
// message of 1 MB.
func (s *testServer) addCustomers() (key, noisy, other string) {
	key = s.account()
	noisy = s.portalToken(key, "noisy", `{"readOnly":true,"application":{"name":"a","uid":"noisy"}}`)
	other = s.portalToken(key, "other", `{"application":{"name":"b","uid":"other"}}`)
	s.do("POST", "/api/v1/app/noisy/msg?with_content=false", key, messageOf(1_000_000)).want(202)
	return key, noisy, other
}

func (s *testServer) wantCustomerRefusals(limit string, n int) {
	s.t.Helper()
	want := fmt.Sprintf("harepost_api_customer_requests_refused_total{limit=%q} %d\n", limit, n)
	if !strings.Contains(s.do("GET", "/metrics", "", "").body, want) {
		s.t.Errorf("no metric %s", want)
	}
}

func TestSlowUploadsOfACustomerBlockOnlyThatCustomer(t *testing.T) {
	t.Parallel()
	s := startForCustomers(t, Options{BatchBytes: mebi, AccountBodyBytes: mebi, BodyBytes: 8 * mebi, BodyBytesPerSecond: 1, ReadTimeout: time.Hour})
	key, noisy, other := s.addCustomers()
	const path = "/api/v1/app/noisy/endpoint"
	length := fmt.Sprint("Content-Length: ", conns.CustomerBodyBytes)
	for range 8 {
		s.head(path, noisy, length)
	}
	s.awaitBodyBytes("the application's share", mebi)
	ninth := s.head(path, noisy, length)
	s.do("POST", "/api/v1/app/other/endpoint", other, "{}"+strings.Repeat(" ", 100_000)).wantInvalid("body.url")
	s.do("POST", "/api/v1/app/other/msg", key, messageOf(1_000_000)).want(202)
	ninth.SetDeadline(time.Now().Add(time.Minute))
	if resp, body := readResponse(t, "POST "+path, bufio.NewReader(ninth)); resp.StatusCode != 429 || !strings.Contains(body, "this application") {
		t.Errorf("above the share: %d %s", resp.StatusCode, body)
	}
	s.wantCustomerRefusals("body_memory", 1)
}

func TestReadsOfACustomerCountByTheirSize(t *testing.T) {
	t.Parallel()
	// One response of 1 MB exceeds this burst, and leaves the maximum debt.
	limit := svix.WorkLimit{Burst: time.Millisecond, PerSecond: time.Nanosecond, Wait: time.Millisecond}
	of := leading()
	of.standing.Node, of.standing.Leader = "n2", "n2"
	leader := startForCustomers(t, Options{Cluster: of, NodeID: "n2", customerWork: limit})
	c := following("n2")
	c.reply = servePeers(t, leader).reply
	follower := startFollower(t, c)
	key, noisy, other := leader.addCustomers()

	leader.do("GET", largeMessagePath, noisy, "").want(200)
	// The follower has no state, so only the leader can tell that this is a customer.
	for _, node := range []*testServer{leader, follower} {
		node.do("GET", "/api/v1/app/noisy", noisy, "").wantCode(429, "rate_limited", "1ms of work in a row")
	}
	leader.wantCustomerRefusals("work", 2)
	leader.do("GET", "/api/v1/health/ping", noisy, "").want(204)
	leader.do("GET", "/api/v1/app/other", other, "").want(200)
	for range 2 {
		leader.do("GET", largeMessagePath, key, "").want(200)
	}
}
