package api

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/test/must"
)

// A peer receives forwarded requests over TCP. The real cluster port is tested in raftstore.
type peer struct {
	addr   string
	server *fasthttp.Server

	mu     sync.Mutex
	seen   []string // heads of requests
	closes int      // exchanges after which a node would not use the connection again
}

// servePeers serves the PeerHandler of s.
func servePeers(t testing.TB, s *testServer) *peer {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &peer{addr: ln.Addr().String()}
	h := s.PeerHandler()
	p.server = &fasthttp.Server{
		Handler: func(ctx *fasthttp.RequestCtx) {
			p.mu.Lock()
			p.seen = append(p.seen, string(ctx.Request.Header.RawHeaders())+string(ctx.Request.Header.RequestURI()))
			p.mu.Unlock()
			h(ctx)
		},
		MaxRequestBodySize: 17 << 20, NoDefaultContentType: true, NoDefaultServerHeader: true, NoDefaultDate: true,
	}
	served := make(chan error, 1)
	go func() { served <- p.server.Serve(ln) }()
	t.Cleanup(func() {
		p.server.Shutdown()
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
	return p
}

// do sends a request as a forwarding node would.
func (p *peer) do(t testing.TB, method, path, body string) *fasthttp.Response {
	t.Helper()
	req, resp := &fasthttp.Request{}, &fasthttp.Response{}
	req.Header.SetMethod(method)
	req.SetRequestURI("http://peer" + path)
	req.Header.Set("Authorization", "Bearer "+adminToken)
	req.SetBodyString(body)
	if err := p.reply(t.Context(), req, resp); err != nil {
		t.Fatal(err)
	}
	return resp
}

// last is the head of the last request.
func (p *peer) last() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.seen[len(p.seen)-1]
}

// reply implements Cluster.Ask by sending the request to the peer.
func (p *peer) reply(ctx context.Context, req *fasthttp.Request, resp *fasthttp.Response) error {
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", p.addr)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNotSent, err)
	}
	defer conn.Close()
	deadline, _ := ctx.Deadline()
	conn.SetDeadline(deadline)
	w := bufio.NewWriter(conn)
	resp.SkipBody = req.Header.IsHead()
	if err := errors.Join(req.Write(w), w.Flush(), resp.ReadLimitBody(bufio.NewReader(conn), 64<<20)); err != nil {
		return fmt.Errorf("%w: %w", ErrUnanswered, err)
	}
	if req.ConnectionClose() || resp.ConnectionClose() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.closes++
	}
	return nil
}

// startPair starts a leader and a follower that forwards to it.
func startPair(t testing.TB) (leader, follower *testServer, c *fakeCluster, p *peer) {
	t.Helper()
	of := leading()
	of.standing.Node, of.standing.Leader = "n2", "n2"
	leader = startServer(t, Options{Dev: true, Cluster: of, NodeID: "n2"}, nil)
	p = servePeers(t, leader)
	c = following("n2")
	c.reply = p.reply
	return leader, startFollower(t, c), c, p
}

// A follower gives the same responses as the leader.
func TestProxyIsTransparent(t *testing.T) {
	t.Parallel()
	leader, follower, _, p := startPair(t)
	key := follower.account()
	got := startReceiver(t, 200)
	send := `{"target":"` + got.url + `/a","body":{"n":1}}`
	a := follower.do("POST", "/v1/send?dry%5Frun=false&consistency=strong", key, send, "Idempotency-Key: order-1", "X-Request-Id: mine-1", "Accept: application/json")
	id := a.want(202)["queue_id"].(string)
	if a.header.Get("X-Request-Id") != "mine-1" || a.header.Get(headerNode) != "n2" {
		t.Errorf("got %v", a.header)
	}
	head := p.last()
	for _, want := range []string{
		"Authorization: Bearer " + key + "\r\n", "Idempotency-Key: order-1\r\n", "X-Request-Id: mine-1\r\n", "Host: " + follower.addr + "\r\n",
		"Accept: application/json\r\n", "\r\n/v1/send?dry%5Frun=false&consistency=strong",
	} {
		if !strings.Contains(head, want) {
			t.Errorf("the leader got\n%s\nwithout %q", head, want)
		}
	}
	again := leader.do("POST", "/v1/send", key, send, "Idempotency-Key: order-1").want(202)
	if again["queue_id"] != id {
		t.Errorf("%v is not a duplicate of %s", again, id)
	}
	leader.awaitFinal(key, id)
	if d := follower.awaitFinal(key, id); d["queue_id"] != id {
		t.Errorf("%v", d)
	}
	follower.do("GET", "/v1/deliveries/"+id, "hp_live_other", "").refused(401)
	follower.do("GET", "/v1/deliveries/hr_x", key, "").refused(404)
	follower.do("DELETE", "/v1/accounts/acc_04t9qm2x7c3e0", adminToken, "").refused(404)
	follower.do("DELETE", "/v1/cluster/nodes/n3", adminToken, "").want(204)
	if a := follower.do("HEAD", "/v1/deliveries", key, ""); a.status != 200 || a.header.Get("Content-Length") == "" {
		t.Errorf("HEAD: %d %v", a.status, a.header)
	}
	follower.do("POST", "/v1/cluster/snapshot", adminToken, "").want(200) // not forwarded
	if head := p.last(); !strings.HasSuffix(head, "/v1/deliveries") {
		t.Errorf("the leader was asked %q", head)
	}
}

// A forwarded request keeps its target and is marked as forwarded. A client cannot reach the
// internal routes with an encoded path or by omitting the host.
func TestProxyForwardsRequestTargetUnchanged(t *testing.T) {
	t.Parallel()
	_, follower, _, p := startPair(t)
	const path = "/v1/deliveries/..%2Finternal%2Fv1%2Fwho"
	for _, request := range []string{
		"GET " + path + " HTTP/1.1\r\nHost: x\r\n\r\n",
		"GET " + path + " HTTP/1.1\r\nHost: x\r\nX-Harepost-Handed-On:\r\nConnection: X-Harepost-Handed-On\r\n\r\n",
		"GET http://x" + path + " HTTP/1.1\r\nHost: x\r\n\r\n",
		"GET " + path + " HTTP/1.0\r\n\r\n",
		"GET http://x" + path + " HTTP/1.0\r\n\r\n",
	} {
		if resp, body := readResponse(t, request, bufio.NewReader(follower.openWith(request))); resp.StatusCode != 401 {
			t.Errorf("%q got %d %s", request, resp.StatusCode, body)
		}
		head := p.last()
		if strings.Count(head, headerForwarded+": true\r\n") != 1 || !strings.HasSuffix(head, path) {
			t.Errorf("%q is forwarded as\n%s", request, head)
		}
	}
}

func TestNothingThatAClientSendsCostsTheConnectionToTheLeader(t *testing.T) {
	t.Parallel()
	_, follower, _, p := startPair(t)
	key, body := follower.account(), later("http://127.0.0.1:9000/hook", "")
	sized := fmt.Sprintf("Content-Length: %d\r\n\r\n%s", len(body), body)
	for _, c := range []struct {
		line, rest string
		status     int
		staysOpen  bool
	}{
		{"POST /v1/send HTTP/1.0", sized, 202, false},
		{"POST /v1/send HTTP/1.0", "Connection: close\r\n" + sized, 202, false},
		{"POST /v1/send HTTP/1.0", "Connection: keep-alive\r\n" + sized, 202, true},
		{"GET /v1/deliveries HTTP/1.0", "\r\n", 200, false},
		{"HEAD /v1/deliveries HTTP/1.0", "\r\n", 200, false},
		{"POST /v1/send HTTP/1.1", "Connection: close\r\n" + sized, 202, false},
		{"POST /v1/send HTTP/1.1", "Connection: keep-alive\r\nconnection: close\r\nKeep-Alive: max=1\r\n" + sized, 202, false},
		{"POST /v1/send HTTP/1.1", "Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: AA\r\n" + sized, 202, true},
		{"POST /v1/send HTTP/1.1", fmt.Sprintf("Transfer-Encoding: chunked\r\nTE: trailers\r\n\r\n%x\r\n%s\r\n0\r\n\r\n", len(body), body), 202, true},
		{"GET /v1/deliveries HTTP/1.1", "Transfer-Encoding: chunked\r\n\r\n0\r\n\r\n", 200, true},
	} {
		request := c.line + "\r\nHost: x\r\nAuthorization: Bearer " + key + "\r\n" + c.rest
		resp, text := readResponse(t, request, bufio.NewReader(follower.openWith(request)))
		if resp.StatusCode != c.status || resp.ContentLength < 0 || resp.Close == c.staysOpen {
			t.Errorf("%q got %d with the length %d and %v: %s", request, resp.StatusCode, resp.ContentLength, resp.Header, text)
		}
		p.mu.Lock()
		must.Equal(t, fmt.Sprintf("closed connections after %q", request), p.closes, 0)
		p.mu.Unlock()
	}
}

// The leader is a real server, from whose router some routes are removed.
func TestProxyNamesALeaderThatLacksTheRoute(t *testing.T) {
	t.Parallel()
	leader, follower, c, _ := startPair(t)
	key := follower.account()
	lacking := []string{"GET /v1/schedules/{id}", "PUT /v1/schedules/{id}", "GET /v1/conditions", "GET /v2/logs",
		"GET /api/v1/app/{app}/conditions", "GET /v1/fan-out/app/{app}/conditions", "PATCH /api/v1/app/{app}"}
	dialects := map[*web.Dialect]bool{}
	var older []*web.Dialect
	for _, r := range leader.router.Resources {
		if d := *r.Dialect; !dialects[r.Dialect] {
			d.Routes = slices.DeleteFunc(slices.Clone(d.Routes), func(r web.Route) bool { return slices.Contains(lacking, r.Method+" "+r.Path) })
			dialects[r.Dialect], older = true, append(older, &d)
		}
	}
	old, err := New(leader.env.Engine, leader.o)
	must.NoError(t, err)
	t.Cleanup(func() { must.NoError(t, old.Shutdown(context.Background())) })
	old.router = web.NewRouter(older...)
	p := servePeers(t, &testServer{Server: old})
	c.change(func() { c.otherVersion, c.reply = "0.3.0", p.reply })

	const ours, svix = `{"error":"not possible before all nodes`, `{"code":"conflict","detail":"not possible before all nodes`
	for _, want := range []struct {
		request string
		status  int
		begins  string
	}{
		{"GET /v1/conditions", 409, ours},
		{"PUT /v1/schedules/a", 409, ours},
		{"GET /v2/logs", 409, ours},
		{"GET /api/v1/app/a/conditions", 409, svix},
		{"GET /v1/fan-out/app/a/conditions", 409, svix},
		{"PATCH /api/v1/app/a", 409, svix},
		{"DELETE /v1/schedules/a", 404, `{"error":"not found"`},
		{"GET /v2/topics/a", 404, `{"error":`},
		{"GET /api/v1/app/a", 404, `{"code":"not_found"`},
		{"GET /v1/fan-out/app/a", 404, `{"code":"not_found"`},
		{"GET /v1/nothing", 404, `{"error":"not found"`},
		{"GET /v2/nothing", 404, `{"error":`},
		{"GET /api/v1/nothing", 404, `{"code":"not_found","detail":"Harepost has no such route`},
	} {
		method, path, _ := strings.Cut(want.request, " ")
		req, _ := http.NewRequest(method, "http://"+follower.addr+path, nil) // the documents have no 409 for these
		req.Header.Set("Authorization", "Bearer "+key)
		resp, err := follower.client.Do(req)
		must.NoError(t, err)
		body, _ := io.ReadAll(resp.Body)
		resp.Body.Close()
		if text := string(body); resp.StatusCode != want.status || !strings.HasPrefix(text, want.begins) ||
			strings.Contains(text, "release 0.3.0 lacks this route: upgrade node n2") != (want.status == 409) || resp.Header.Get("Allow") != "" {
			t.Errorf("%s: %d %v %s", want.request, resp.StatusCode, resp.Header, text)
		}
	}
}

// A follower forwards a large body even if it does not know the key. The leader checks the key.
func TestProxyLargeBatch(t *testing.T) {
	t.Parallel()
	_, follower, _, p := startPair(t)
	key := follower.account()
	line := `{"target":"http://127.0.0.1:19999/","delay_ms":86400000,"body":"` + strings.Repeat("x", 900_000) + `"}` + "\n"
	batch := strings.Repeat(line, 17)
	batch = batch + strings.Repeat("\n", 16<<20-len(batch)) // exactly the batch limit
	a := follower.do("POST", "/v1/send/batch", key, batch, "Content-Type: application/x-ndjson")
	results := a.want(202)["results"].([]any)
	for _, r := range results {
		if r.(map[string]any)["queue_id"] == nil {
			t.Fatalf("%.300v", r)
		}
	}
	if len(results) != 17 || !strings.Contains(p.last(), "Content-Type: application/x-ndjson\r\n") {
		t.Errorf("%d results", len(results))
	}
	follower.do("POST", "/v1/send/batch", "hp_live_unknown", batch, "Content-Type: application/x-ndjson").refused(401)
	follower.do("POST", "/v1/send/batch", key, batch+"\n").refused(413)
	if n := follower.conns.Stats().BodyBytes; n != 0 {
		t.Errorf("%d bytes of bodies are still counted", n)
	}
}

// A chunked body is forwarded whole, without hop-by-hop headers.
func TestProxyForwardsChunkedBody(t *testing.T) {
	t.Parallel()
	_, follower, _, p := startPair(t)
	key := follower.account()
	conn := follower.dial()
	defer conn.Close()
	fmt.Fprintf(conn, "POST /v1/domains HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nTransfer-Encoding: chunked\r\n"+
		"Connection: close\r\nTE: trailers\r\nExpect: 100-continue\r\nProxy-Authorization: Basic eA==\r\n\r\n", key)
	r := bufio.NewReader(conn)
	if resp, _ := readResponse(t, "POST /v1/domains", r); resp.StatusCode != 100 {
		t.Fatal(resp.Status)
	}
	io.WriteString(conn, "8\r\n{\"domain\r\n14\r\n\":\"chunked.example\"}\r\n0\r\n\r\n")
	if resp, body := readResponse(t, "POST /v1/domains", r); resp.StatusCode != 201 || !strings.Contains(body, "chunked.example") {
		t.Errorf("%s %s", resp.Status, body)
	}
	for _, name := range []string{"Transfer-Encoding", "TE:", "Expect", "Proxy-", "Connection"} {
		if strings.Contains(p.last(), name) {
			t.Errorf("the leader got %s in\n%s", name, p.last())
		}
	}
}

// A leader that dies during a request may have accepted it.
func TestProxyLeaderDies(t *testing.T) {
	t.Parallel()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	var dying sync.WaitGroup
	defer dying.Wait()
	defer ln.Close()
	dying.Go(func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			r := bufio.NewReader(conn)
			for line := ""; line != "\r\n" && err == nil; line, err = r.ReadString('\n') {
			}
			io.WriteString(conn, "HTTP/1.1 202 Accepted\r\nContent-Le")
			conn.Close()
		}
	})
	c := following("n2")
	c.reply = (&peer{addr: ln.Addr().String()}).reply
	s := startFollower(t, c)
	a := s.do("POST", "/v1/send", "hp_live_x", `{"target":"https://your-app.com/"}`, "X-Request-Id: mine-2")
	a.refused(503, "outcome unknown", "same idempotency key")
	if a.header.Get("X-Request-Id") != "mine-2" || a.header.Get(headerNode) != "n1" {
		t.Errorf("%v", a.header)
	}
}

// A client that disconnects releases its connection and body reservation.
func TestProxyCleansUpAfterClientDisconnects(t *testing.T) {
	t.Parallel()
	asked, response := make(chan struct{}), make(chan struct{})
	c := following("n2")
	c.reply = func(ctx context.Context, req *fasthttp.Request, resp *fasthttp.Response) error {
		close(asked)
		select {
		case <-response:
		case <-ctx.Done():
		}
		if n := len(req.Body()); n != 20_000 {
			return errors.New("the body has changed")
		}
		resp.SetBody(bytes.Repeat([]byte("x"), 1<<20))
		return nil
	}
	s := startFollower(t, c)
	conn := s.dial()
	fmt.Fprintf(conn, "POST /v1/send HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer x\r\nContent-Length: 20000\r\n\r\n%s", strings.Repeat("x", 20_000))
	<-asked
	if n := s.conns.Stats().BodyBytes; n != 20_000 {
		t.Errorf("%d bytes of bodies are counted", n)
	}
	conn.Close()
	close(response)
	eventually(t, "the connection is gone", func() bool { return s.conns.Stats().Open == 0 && s.conns.Stats().BodyBytes == 0 })
	if n := s.proxy.unknown.Get(); n != 0 {
		t.Errorf("%d unknown", n)
	}
}

// If the leader does not respond in time, the outcome is unknown.
func TestProxyTimeout(t *testing.T) {
	t.Parallel()
	c := following("n2")
	c.reply = func(ctx context.Context, _ *fasthttp.Request, _ *fasthttp.Response) error {
		<-ctx.Done()
		return fmt.Errorf("%w: %w", ErrUnanswered, ctx.Err())
	}
	s := startServer(t, Options{Dev: true, Cluster: c, NodeID: "n1", ProxyTimeout: 30 * time.Millisecond}, nil)
	s.do("POST", "/v1/send", "hp_live_x", "{}").refused(503, "outcome unknown")
}

func TestPanicOnTheLeaderDoesNotDelayLaterTransfers(t *testing.T) {
	t.Parallel()
	s := startNode(t, leading())
	key := s.account()
	s.routeOf(matrixRequest{method: "GET", target: "/v1/keys"}).Handle = func(*web.Call) error { panic("a bug") }
	s.do("GET", "/v1/keys", key, "").refused(500)
	must.Equal(t, "the running handlers", s.proxy.running.Load(), int64(0))
}
