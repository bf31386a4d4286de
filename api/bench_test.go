package api

import (
	"bufio"
	"net"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/test/harnesstest"
)

const benchSend = `{"target":"https://hooks.example.com/v1/orders","headers":{"X-Event":"order.paid","X-Tenant":"t_4711"},` +
	`"body":{"id":"ord_123","event":"order.paid","amount":4200,"currency":"EUR","items":[{"sku":"a-1","n":2}]},` +
	`"delivery":{"max_attempts":5,"timeout_ms":10000},"idempotency_key":"ord_123-paid","sign":true}`

// BenchmarkServe measures the send path without the log, by sending to an unverified target.
func BenchmarkServe(b *testing.B) {
	s := startServer(b, Options{}, nil)
	key := s.account()
	ctx := parsedRequest(b, "POST /v1/send", key, benchSend)
	b.ReportAllocs()
	for b.Loop() {
		mustServe(b, s, ctx, 403)
	}
}

// parsedRequest returns a request parsed from its wire format.
func parsedRequest(t testing.TB, line, key, body string) *fasthttp.RequestCtx {
	ctx := new(fasthttp.RequestCtx)
	ctx.Init(&fasthttp.Request{}, nil, nil)
	head := line + " HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer " + key + "\r\nContent-Type: application/json\r\n" +
		"User-Agent: bench\r\nAccept: */*\r\nContent-Length: " + strconv.Itoa(len(body)) + "\r\n\r\n"
	if err := ctx.Request.Read(bufio.NewReader(strings.NewReader(head + body))); err != nil {
		t.Fatal(err)
	}
	return ctx
}

// mustServe serves a request and checks the status.
func mustServe(t testing.TB, s *testServer, ctx *fasthttp.RequestCtx, want int) {
	ctx.Response.Reset()
	s.serve(ctx)
	if ctx.Response.StatusCode() != want {
		t.Fatalf("%d %s", ctx.Response.StatusCode(), ctx.Response.Body())
	}
}

// inMemory keeps log and state in memory, in files as large as in production.
func inMemory(o *engine.Options) {
	o.FS = vfs.NewMem()
	o.LogSegmentBytes = 64 << 20
}

// startFastReceiver starts a loopback target that responds to every read without allocating. A
// small request is one read. Its cleanup waits for its connections, so start it before the server.
func startFastReceiver(t testing.TB) (url string) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() {
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			running.Go(func() {
				defer c.Close()
				reply := []byte("HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
				for buf := make([]byte, 16<<10); ; {
					if _, err := c.Read(buf); err != nil {
						return
					}
					if _, err := c.Write(reply); err != nil {
						return
					}
				}
			})
		}
	})
	t.Cleanup(func() { ln.Close(); running.Wait() })
	return "http://" + ln.Addr().String() + "/v1/orders"
}

// sendTo is benchSend to another target, and without its idempotency key.
func sendTo(target string) string {
	send := strings.Replace(benchSend, "https://hooks.example.com/v1/orders", target, 1)
	return strings.Replace(send, `"idempotency_key":"ord_123-paid",`, "", 1)
}

// BenchmarkSend measures complete sends from 64 concurrent clients, with an in-memory disk and
// delivery to a loopback target.
func BenchmarkSend(b *testing.B) {
	body := sendTo(startFastReceiver(b))
	s := startServer(b, Options{Dev: true}, inMemory)
	key := s.account()
	b.ReportAllocs()
	b.SetParallelism(64 / runtime.GOMAXPROCS(0))
	b.ResetTimer()
	b.RunParallel(func(pb *testing.PB) {
		ctx := parsedRequest(b, "POST /v1/send", key, body)
		for pb.Next() {
			mustServe(b, s, ctx, 202)
		}
	})
}

// BenchmarkPage lists the newest 25 of 5,000 finished deliveries.
func BenchmarkPage(b *testing.B) {
	send := sendTo(startFastReceiver(b))
	s := startServer(b, Options{Dev: true}, inMemory)
	key := s.account()
	for range 5 {
		mustServe(b, s, parsedRequest(b, "POST /v1/send/batch", key, "["+strings.Repeat(send+",", 999)+send+"]"), 202)
	}
	eventually(b, "none is queued", func() bool {
		page := s.do("GET", "/v1/deliveries?status=queued&limit=1", key, "").want(200)
		return len(page["data"].([]any)) == 0
	})
	ctx := parsedRequest(b, "GET /v1/deliveries?limit=25", key, "")
	b.ReportAllocs()
	for b.Loop() {
		mustServe(b, s, ctx, 200)
	}
	b.SetBytes(int64(len(ctx.Response.Body())))
}

// This counts the allocations of a whole send, including its log frame and the state update. The
// delivery is delayed by an hour, so no attempt is counted.
func TestServeSendAllocations(t *testing.T) {
	harnesstest.Long(t)
	if raceEnabled {
		t.Skip("the race detector makes sync.Pool drop items")
	}
	s := startServer(t, Options{Dev: true}, inMemory)
	send := strings.Replace(sendTo("http://127.0.0.1:18080/"), `"sign":true`, `"sign":true,"delay_ms":3600000`, 1)
	ctx := parsedRequest(t, "POST /v1/send", s.account(), send)
	for range 500 { // warm up pools and maps
		mustServe(t, s, ctx, 202)
	}
	if got := testing.AllocsPerRun(500, func() { mustServe(t, s, ctx, 202) }); got > 18 {
		t.Errorf("%.0f allocations, want at most 18", got)
	}
}
