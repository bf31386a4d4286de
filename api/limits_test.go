package api

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/conns"
	"github.com/harepost/harepost/engine"
)

// An oversized or slow request gets a JSON error, although it was not read completely.
func TestRequestLimits(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{RequestBytes: 100_000, ReadBufferBytes: 2048}, nil)
	key := s.account()
	send := func(head, body string) (*http.Response, string) {
		t.Helper()
		c := s.dial()
		defer c.Close()
		go io.WriteString(c, head+"\r\n\r\n"+body) // fails when refused early
		return readResponse(t, head, bufio.NewReader(c))
	}
	check := func(what string, resp *http.Response, body string, status int, words ...string) {
		t.Helper()
		if resp.StatusCode != status || resp.Header.Get("Content-Type") != "application/json" || resp.Header.Get("X-Request-Id") == "" ||
			!strings.HasPrefix(body, `{"error":"`) {
			t.Errorf("%s: %d %v %s, want %d", what, resp.StatusCode, resp.Header, body, status)
		}
		for _, w := range words {
			if !strings.Contains(body, w) {
				t.Errorf("%s: %s, want %q in it", what, body, w)
			}
		}
	}
	post := func(path, key, rest string) string {
		return "POST " + path + " HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer " + key + "\r\n" + rest
	}
	large := strings.Repeat(" ", 100_001)

	resp, body := send(post("/v1/send", key, "Content-Length: 100001"), large)
	check("body one byte too long", resp, body, 413, "100000")
	resp, body = send(post("/v1/send", key, "Content-Length: 99999999999"), large)
	check("body far too long", resp, body, 413, "the body has 99999999999 bytes; the limit is 100000 bytes (the server's --max-request-bytes)")
	resp, body = send(post("/v1/send", key, "Transfer-Encoding: chunked"), "186a1\r\n"+large+"\r\n0\r\n\r\n")
	check("chunked body too long", resp, body, 413)
	resp, body = send(post("/v1/send", key, "Content-Length: 100000"), large[:100_000])
	check("body of the full length", resp, body, 400, "malformed JSON")
	resp, body = send(post("/v1/send", key, "Transfer-Encoding: chunked"), "186a0\r\n"+large[:100_000]+"\r\n0\r\n\r\n")
	check("chunked body of the full length", resp, body, 400, "malformed JSON")
	resp, body = send(post("http://x/v1/send?dry_run=false", key, "Content-Length: 100000"), large[:100_000])
	check("large body, absolute target", resp, body, 400, "malformed JSON")
	resp, body = send(post("/v1/send", "hp_live_wrong", "Content-Length: 100000"), large[:100_000])
	check("large body with an invalid key", resp, body, 401, "API key")
	resp, body = send(post("/v1/send", "hp_live_wrong", "Content-Length: 90"), large[:90])
	check("small body with an invalid key", resp, body, 401, "API key")
	resp, body = send(post("/v1/domains", key, "Content-Length: 16385"), large[:16385])
	check("large body where none is needed", resp, body, 413, "16384")
	resp, body = send("GET /healthz HTTP/1.1\r\nHost: x\r\nX-A: "+strings.Repeat("a", 3000), "")
	check("head too large", resp, body, 431, "2048")
	resp, body = send("GET /healthz?"+strings.Repeat("a", 3000)+" HTTP/1.1\r\nHost: x", "")
	check("request line too large", resp, body, 431)

	// Only the slow requests get a short timeout. The others could miss it on a busy machine.
	s = startServer(t, Options{ReadTimeout: 150 * time.Millisecond}, nil)
	resp, body = send(post("/v1/send", s.accountWithoutRequest(), "Content-Length: 100"), "half of it")
	check("body too slow", resp, body, 408, "150ms")
	if !resp.Close {
		t.Error("the connection of a slow request stays open")
	}

	c := s.dial()
	defer c.Close()
	io.WriteString(c, "GET /healthz HTTP/1.1\r\nHost")
	resp, body = readResponse(t, "GET /healthz", bufio.NewReader(c))
	check("head too slow", resp, body, 408)
}

// The rest of a refused request is discarded, so the client can finish writing without a reset.
func TestRefusalLingers(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{LingerTimeout: 30 * time.Second}, nil)
	c := s.dial()
	defer c.Close()
	fmt.Fprintf(c, "POST /v1/domains HTTP/1.1\r\nHost: x\r\nContent-Length: 100000\r\n\r\n")
	r := bufio.NewReader(c)
	if resp, body := readResponse(t, "POST /v1/domains", r); resp.StatusCode != 413 {
		t.Fatalf("%d %s", resp.StatusCode, body)
	}
	if _, err := r.ReadByte(); err != io.EOF {
		t.Fatalf("after the response: %v", err)
	}
	// On a closed socket, the first write would cause a reset and the second would fail.
	for i := range 10 {
		if _, err := io.WriteString(c, strings.Repeat("b", 1000)); err != nil {
			t.Fatalf("write %d after the response: %v", i, err)
		}
	}
	c.Close()
	eventually(t, "the connection is gone", func() bool { return s.conns.Stats().Open == 0 })
}

// A client can write a refused batch of maximum size and still read the response.
func TestRefusedBatchLingers(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{LingerTimeout: 30 * time.Second}, nil)
	const length = 16 << 20
	c := s.head("/v1/send/batch", "hp_live_wrong", fmt.Sprintf("Content-Length: %d", length))
	part := strings.Repeat(" ", 1<<20)
	for i := range length / len(part) {
		if _, err := io.WriteString(c, part); err != nil {
			t.Fatalf("MiB %d: %v", i, err)
		}
	}
	if resp, body := readResponse(t, "POST /v1/send/batch", bufio.NewReader(c)); resp.StatusCode != 401 {
		t.Errorf("%d %s", resp.StatusCode, body)
	}
}

// Connections above the limit get a 503, except for probes.
func TestConnectionLimit(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Connections: 2}, nil)
	key := s.account()
	s.client.CloseIdleConnections()
	eventually(t, "all connections are closed", func() bool { return s.conns.Stats().Open == 0 })
	ask := func(c net.Conn, path string) (*http.Response, string) {
		t.Helper()
		fmt.Fprintf(c, "GET %s HTTP/1.1\r\nHost: x\r\n\r\n", path)
		return readResponse(t, "GET "+path, bufio.NewReader(c))
	}
	held := []net.Conn{s.busyConn(key), s.busyConn(key)}
	for _, path := range []string{"/v1/openapi.json", "/v1/send", "/nowhere"} {
		c := s.dial()
		defer c.Close()
		resp, body := ask(c, path)
		if resp.StatusCode != 503 || resp.Header.Get("Retry-After") != "1" || !resp.Close || !strings.Contains(body, `"error":"overloaded"`) {
			t.Errorf("connection over the limit, %s: %d %v %s", path, resp.StatusCode, resp.Header, body)
		}
		c.Close()
	}
	large := s.head("/v1/send", key, "Content-Length: 1000000")
	if resp, body := readResponse(t, "POST /v1/send", bufio.NewReader(large)); resp.StatusCode != 503 || !strings.Contains(body, "connections") {
		t.Errorf("a large body: %d %s", resp.StatusCode, body)
	}
	large.Close()
	eventually(t, "four were refused", func() bool { return s.conns.Stats().Refused == 4 })
	for _, path := range []string{"/healthz", "/readyz", "/metrics"} {
		c := s.dial()
		defer c.Close()
		if resp, body := ask(c, path); resp.StatusCode != 200 || !resp.Close {
			t.Errorf("%s above the limit: %d %v %s", path, resp.StatusCode, resp.Header, body)
		}
	}
	eventually(t, "the two are left", func() bool { return s.conns.Stats().Open == 2 })
	if n := s.conns.Stats().Refused; n != 4 {
		t.Errorf("%d refused", n)
	}
	held[0].Close()
	eventually(t, "a slot is free", func() bool { return s.conns.Stats().Open == 1 })
	s.do("GET", "/v1/openapi.json", "", "").want(200)
}

func TestSilentConnectionsDoNotBlockProbes(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Connections: 1}, nil)
	for range 1 + 5*conns.DefaultSpares {
		c := s.dial()
		defer c.Close()
	}
	// A probe may find no slot while evicted connections are still closing.
	eventually(t, "a probe succeeds", func() bool {
		c := s.dial()
		defer c.Close()
		io.WriteString(c, "GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n")
		resp, err := http.ReadResponse(bufio.NewReader(c), nil)
		if err != nil {
			return false
		}
		defer resp.Body.Close()
		return resp.StatusCode == 200
	})
	if n := s.conns.Stats().Spare; n > 2*conns.DefaultSpares {
		t.Errorf("%d spare connections", n)
	}
}

func TestAcceptRetriesWhenOutOfDescriptors(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, nil)
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s.addr = inner.Addr().String()
	served := make(chan error, 1)
	go func() { served <- s.Serve(&exhaustedListener{Listener: inner, failures: 3}) }()
	s.do("GET", "/healthz", "", "").want(200)
	if !strings.Contains(s.log.String(), "too many open files") {
		t.Errorf("not in the log: %s", s.log.String())
	}
	s.client.CloseIdleConnections()
	if err := s.Shutdown(context.Background()); err != nil {
		t.Error(err)
	}
	if err := <-served; err != nil {
		t.Error(err)
	}
	// After Shutdown, Serve closes its listener.
	late, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Serve(late); err != nil {
		t.Error(err)
	}
	if _, err := late.Accept(); err == nil {
		t.Error("the listener is open")
	}
}

// exhaustedListener fails its first accepts with EMFILE.
type exhaustedListener struct {
	net.Listener
	failures int
}

func (l *exhaustedListener) Accept() (net.Conn, error) {
	if l.failures > 0 {
		l.failures--
		return nil, &net.OpError{Op: "accept", Net: "tcp", Err: os.NewSyscallError("accept4", syscall.EMFILE)}
	}
	return l.Listener.Accept()
}

func TestLargeRequestBuffersAreReleased(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, nil)
	key := s.account()
	f := func(spaces, kept int) {
		t.Helper()
		var ctx fasthttp.RequestCtx
		ctx.Request.Header.SetMethod("POST")
		ctx.Request.SetRequestURI("/v1/send")
		ctx.Request.Header.Set("Authorization", "Bearer "+key)
		ctx.Request.SetBodyString(strings.Repeat(" ", spaces))
		s.serve(&ctx)
		if ctx.Response.StatusCode() != 400 || !strings.Contains(string(ctx.Response.Body()), "too early") {
			t.Errorf("%d spaces: %d %s", spaces, ctx.Response.StatusCode(), ctx.Response.Body())
		}
		if got := cap(ctx.Request.Body()); got < kept || got > conns.KeptBytes {
			t.Errorf("%d spaces: a buffer of %d bytes is kept", spaces, got)
		}
	}
	f(1000, 1000)
	f(conns.KeptBytes+1, 0)
	f(1<<20, 0)
}

// A send at each default limit is accepted, and one above it is refused.
func TestDefaultLimits(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true}, func(o *engine.Options) { o.LogSegmentBytes = 64 << 20 })
	key := s.account()
	const later = `{"target":"http://127.0.0.1:9999/","delay_ms":3600000`
	send := func(members string) string { return later + members + "}" }
	members := func(format string, n int) string { // n members, comma-separated
		var b strings.Builder
		for i := range n {
			if i > 0 {
				b.WriteByte(',')
			}
			fmt.Fprintf(&b, format, i)
		}
		return b.String()
	}
	text := func(n int) string { return strings.Repeat("x", n) }
	filled := func(n int) string { // a send of n bytes
		return send(`,"body":"` + text(n-len(send(`,"body":""`))) + `"`)
	}
	for _, c := range []struct {
		what   string
		limit  int
		body   func(n int) string
		status int // above the limit
	}{
		{"headers", 64, func(n int) string { return send(`,"headers":{` + members(`"X-%d":"v"`, n) + `}`) }, 400},
		{"bytes of headers", 16 << 10, func(n int) string { return send(`,"headers":{"X-A":"` + text(n-len("X-A")) + `"}`) }, 400},
		{"bytes of metadata", 16 << 10, func(n int) string { return send(`,"metadata":{"k":"` + text(n-len(`{"k":""}`)) + `"}`) }, 400},
		{"labels", 8, func(n int) string { return send(`,"labels":[` + members(`"l%d"`, n) + `]`) }, 400},
		{"characters of a label", 64, func(n int) string { return send(`,"labels":["` + strings.Repeat("é", n) + `"]`) }, 400},
		{"characters of an idempotency key", 255, func(n int) string { return send(`,"idempotency_key":"` + strings.Repeat("é", n) + `"`) }, 400},
		{"bytes of a URL", 2048, func(n int) string {
			return `{"delay_ms":3600000,"target":"http://127.0.0.1:9999/` + text(n-len("http://127.0.0.1:9999/")) + `"}`
		}, 400},
		{"bytes of a request", 1 << 20, filled, 413},
	} {
		if a := s.do("POST", "/v1/send", key, c.body(c.limit)); a.status != 202 {
			t.Errorf("%d %s: %d %.300s, want 202", c.limit, c.what, a.status, a.body)
		}
		if a := s.do("POST", "/v1/send", key, c.body(c.limit+1)); a.status != c.status {
			t.Errorf("%d %s, one too many: %d %.300s, want %d", c.limit+1, c.what, a.status, a.body, c.status)
		}
	}
	list := func() int { return len(s.do("GET", "/v1/deliveries?limit=100", key, "").want(200)["data"].([]any)) }
	if n := list(); n != 8 {
		t.Errorf("%d deliveries, want one for each bound", n)
	}

	other := s.account() // for the batches
	batch := func(status int, body string, headers ...string) *response {
		t.Helper()
		a := s.do("POST", "/v1/send/batch", other, body, headers...)
		if a.status != status {
			t.Errorf("a batch of %d bytes: %d %.300s, want %d", len(body), a.status, a.body, status)
		}
		return a
	}
	const lines = "Content-Type: application/x-ndjson"
	for _, ndjson := range []bool{true, false} {
		body, headers := batchOf(ndjson, strings.Split(strings.Repeat(send("")+"\n", 10_001), "\n")[:10_001]...)
		batch(413, body, headers...)
	}
	padded := func(n int) string { return "[" + send("") + strings.Repeat(" ", n-len(send(""))-2) + "]" }
	batch(413, padded(16<<20+1))
	batch(413, send("")+strings.Repeat("\n", 16<<20+1-len(send(""))), lines)
	if list := s.do("GET", "/v1/deliveries", other, "").want(200)["data"].([]any); len(list) != 0 {
		t.Errorf("%d deliveries of batches that were refused", len(list))
	}
	batch(202, padded(16<<20))
	batch(202, send("")+strings.Repeat("\n", 16<<20-len(send(""))), lines)
	body, headers := batchOf(true, strings.Split(strings.Repeat(send("")+"\n", 10_000), "\n")[:10_000]...)
	if n := strings.Count(batch(202, body, headers...).body, `"status":"queued"`); n != 10_000 {
		t.Errorf("%d of the 10,000 sends of a batch were accepted", n)
	}
	// An item has the bound of a single send.
	items := results(t, batch(202, filled(1<<20)+"\n"+filled(1<<20+1)+"\n", lines).want(202))
	if items[0]["status"] != "queued" || items[1]["status"] != 413.0 {
		t.Errorf("items of 1 MiB and one byte more: %v and %v", items[0]["status"], items[1]["status"])
	}
}

// An overloaded engine causes a 503 with Retry-After, and the send is not stored.
func TestOverloadedSendsAreNotAccepted(t *testing.T) {
	t.Parallel()
	var full atomic.Bool
	inject := errorfs.InjectorFunc(func(op errorfs.Op) error {
		if full.Load() && op.Kind == errorfs.OpCreate && strings.HasSuffix(op.Path, ".spare") {
			return syscall.ENOSPC
		}
		return nil
	})
	s := startServer(t, Options{Dev: true}, func(o *engine.Options) {
		o.FS = errorfs.Wrap(vfs.NewMem(), inject)
		o.LogSegmentBytes = 512 << 10
	})
	key := s.account()
	noise := make([]byte, 12<<10) // incompressible
	if _, err := rand.Read(noise); err != nil {
		t.Fatal(err)
	}
	body := `{"target":"http://127.0.0.1:9999/","delay_ms":3600000,"body":"` + base64.StdEncoding.EncodeToString(noise) + `"}`
	full.Store(true)
	taken := 0
	var a *response
	for a = s.do("POST", "/v1/send", key, body); a.status == 202 && taken < 1000; a = s.do("POST", "/v1/send", key, body) {
		taken++
	}
	a.refused(503, "overloaded", "nothing was accepted")
	if after := a.header.Get("Retry-After"); after != "1" {
		t.Errorf("Retry-After %q, want 1", after)
	}
	a = s.do("POST", "/v1/send/batch", key, "["+body+",{},"+body+"]")
	a.refused(503, "overloaded", "nothing was accepted")
	if after := a.header.Get("Retry-After"); after != "1" {
		t.Errorf("Retry-After of a batch %q, want 1", after)
	}
	listed, path := 0, "/v1/deliveries?limit=100"
	for next := any(""); next != nil; {
		page := s.do("GET", path+"&cursor="+next.(string), key, "").want(200)
		listed += len(page["data"].([]any))
		next = page["next_cursor"]
	}
	if listed != taken {
		t.Errorf("%d deliveries are listed, and %d sends got 202", listed, taken)
	}
}
