package load

import (
	"bufio"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/bench/internal/histogram"
	"github.com/harepost/harepost/bench/internal/mark"
)

// serveResponses starts a server that computes each raw response from the request's number and body.
func serveResponses(t *testing.T, reply func(n int, body []byte) string) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var count atomic.Int64
	var conns sync.WaitGroup
	converse := func(c net.Conn) {
		defer c.Close()
		in := bufio.NewReader(c)
		for {
			r, err := http.ReadRequest(in)
			if err != nil {
				return
			}
			body, err := io.ReadAll(r.Body)
			if err != nil {
				return
			}
			if _, err := io.WriteString(c, reply(int(count.Add(1))-1, body)); err != nil {
				return
			}
		}
	}
	conns.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			conns.Go(func() { converse(c) })
		}
	})
	t.Cleanup(func() { l.Close(); conns.Wait() })
	return "http://" + l.Addr().String()
}

const responseAccepted = "HTTP/1.1 202 Accepted\r\nContent-Length: 0\r\n\r\n"

// openLoad is an open loop over one connection.
func openLoad(url string, rate float64, duration time.Duration) Options {
	return Options{
		URL: url, Targets: []string{"http://127.0.0.1:1/"}, Connections: 1,
		Rate: ConstantRate(rate), Duration: duration, Payload: FixedSize(100),
	}
}

// An open loop has no coordinated omission: a stall adds to the latency of every send due in it.
func TestOpenLoopChargesStallToEveryDueSend(t *testing.T) {
	t.Parallel()
	const duration, rate = 400 * time.Millisecond, 100
	began, measured := time.Now(), make(chan struct{})
	var more atomic.Int64 // how long the stall lasts after the last send was due
	url := serveResponses(t, func(n int, _ []byte) string {
		if n == 0 {
			<-measured
			more.Store(int64(2 * time.Since(began))) // longer than any lag of the first send
			resumed := make(chan struct{})
			time.AfterFunc(time.Duration(more.Load()), func() { close(resumed) })
			<-resumed
		}
		return responseAccepted
	})
	g, err := Generate(t.Context(), openLoad(url, rate, duration), func(latest Progress) {
		if latest.Measured {
			close(measured)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	if g.Attempted != 40 || g.Accepted != 40 || g.Unsent != 0 || g.ResponseLatency.Count != 40 {
		t.Fatalf("%d made, %d accepted, %d unsent, %d latencies; want all 40", g.Attempted, g.Accepted, g.Unsent, g.ResponseLatency.Count)
	}
	if g.Due != 40 || g.Queued < 30 {
		t.Errorf("%d of %d sends have waited for the connection", g.Queued, g.Due)
	}
	// The first send waited for the whole stall, the middle one for half of it.
	check := func(name string, gotMS float64, low time.Duration) {
		t.Helper()
		if gotMS < 1000*low.Seconds()*0.99 {
			t.Errorf("the %s is %.1f ms, want at least %s", name, gotMS, low)
		}
	}
	check("greatest latency", g.ResponseLatency.MaxMS, duration)
	check("75th percentile", histogram.Quantile(g.ResponseLatency, 75), duration*7/10)
	check("median", histogram.Quantile(g.ResponseLatency, 50), duration*45/100)
	check("10th percentile", histogram.Quantile(g.ResponseLatency, 10), duration*5/100)
	// The server's stall must not count as generator lag.
	if g.LateMax >= time.Duration(more.Load()) {
		t.Errorf("the generator reports a lag of %s", g.LateMax)
	}
}

func TestOpenLoopSendsConcurrently(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	var once sync.Once
	url := serveResponses(t, func(n int, _ []byte) string {
		if n == 7 {
			once.Do(func() { close(release) })
		}
		<-release // the first 7 responses wait for the eighth request
		return responseAccepted
	})
	o := openLoad(url, 100, 200*time.Millisecond)
	o.Connections = 8
	g, err := Generate(t.Context(), o, nil)
	if err != nil || g.Accepted != 20 || g.Failed+g.Unsent > 0 {
		t.Errorf("%d of 20 accepted, %d failed, %d unsent, %v", g.Accepted, g.Failed, g.Unsent, err)
	}
}

func TestWarmupIsNotMeasured(t *testing.T) {
	t.Parallel()
	url := serveResponses(t, func(int, []byte) string { return responseAccepted })
	o := openLoad(url, 200, 200*time.Millisecond)
	o.Warmup = 300 * time.Millisecond
	var out []Progress
	g, err := Generate(t.Context(), o, func(latest Progress) { out = append(out, latest) })
	if err != nil || g.Accepted != 100 || g.ResponseLatency.Count != 40 {
		t.Errorf("%d accepted and %d of them measured, want 100 and 40: %v", g.Accepted, g.ResponseLatency.Count, err)
	}
	began := 0
	for i, latest := range out {
		if latest.Measuring && (i == 0 || !out[i-1].Measuring) {
			began++
		}
	}
	if last := out[len(out)-1]; began != 1 || !last.Measured {
		t.Errorf("the measurement started %d times; the last progress is %+v", began, last)
	}
}

// The API recognises a repetition only if the body is identical.
func TestRepetitionsAreTheSameBytes(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	times := map[string]int{}
	requests := 0
	url := serveResponses(t, func(_ int, body []byte) string {
		mu.Lock()
		defer mu.Unlock()
		times[string(body)]++
		requests++
		return responseAccepted
	})
	o := openLoad(url, 1000, 300*time.Millisecond)
	o.Repeat = 0.5
	g, err := Generate(t.Context(), o, nil)
	if err != nil {
		t.Fatal(err)
	}
	mu.Lock()
	defer mu.Unlock()
	if requests != 300 || uint64(len(times)) != g.Attempted || g.Accepted != g.Attempted || g.Repeated != uint64(requests)-g.Attempted {
		t.Errorf("%d requests of %d different bodies; %d made, %d accepted, %d repeated", requests, len(times), g.Attempted, g.Accepted, g.Repeated)
	}
	if share := float64(g.Repeated) / 300; share < 0.35 || share > 0.65 {
		t.Errorf("a share of %.2f is repeated, want about half", share)
	}
}

func TestRefusalsOfAnOpenLoop(t *testing.T) {
	url := serveResponses(t, func(n int, _ []byte) string {
		switch n % 4 {
		case 0:
			return "HTTP/1.1 503 Service Unavailable\r\nRetry-After: 1\r\nContent-Length: 0\r\n\r\n"
		case 1:
			return "HTTP/1.1 429 Too Many Requests\r\nContent-Length: 0\r\n\r\n"
		case 2:
			return "HTTP/1.1 500 Internal Server Error\r\nContent-Length: 3\r\n\r\nbad"
		}
		return responseAccepted
	})
	g, err := Generate(t.Context(), openLoad(url, 400, 100*time.Millisecond), nil)
	if err != nil || g.Refused != 20 || g.Refused429 != 10 || g.Refused503 != 10 || g.Unadvised != 10 || g.Failed != 10 || g.Accepted != 10 {
		t.Errorf("%d refused, %d of them without a Retry-After, %d failed, %d accepted, %v; want 20, 10, 10, 10", g.Refused, g.Unadvised, g.Failed, g.Accepted, err)
	}
	if want := "status 500: \"bad\""; g.FirstFailure != want {
		t.Errorf("the first failure is %q, want %q", g.FirstFailure, want)
	}
}

func TestDirectPostIsAcceptedWith200(t *testing.T) {
	var mu sync.Mutex
	var marks []uint32
	url := serveResponses(t, func(_ int, body []byte) string {
		mu.Lock()
		defer mu.Unlock()
		if m, ok := mark.Read(body); ok {
			marks = append(marks, m.Sequence)
		}
		return "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"
	})
	o := openLoad("", 200, 100*time.Millisecond)
	o.Direct, o.Targets = true, []string{url + "/x"}
	g, err := Generate(t.Context(), o, nil)
	mu.Lock()
	if err != nil || g.Accepted != 20 || len(marks) != 20 {
		t.Errorf("%d accepted, %d marks, %v; want 20", g.Accepted, len(marks), err)
	}
	mu.Unlock()
	// The API must respond with 202, so 200 is a failure.
	o = openLoad(url, 200, 40*time.Millisecond)
	if g, err := Generate(t.Context(), o, nil); err != nil || g.Accepted != 0 || g.Failed != 8 {
		t.Errorf("%d accepted and %d failed, %v; want 8 failures", g.Accepted, g.Failed, err)
	}
}

func TestGeneratorVerifiesCertificate(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { w.WriteHeader(http.StatusAccepted) }))
	defer server.Close()
	o := openLoad(server.URL, 200, 50*time.Millisecond)
	if _, err := Generate(t.Context(), o, nil); err == nil {
		t.Error("a certificate from an unknown authority was trusted")
	}
	o.CA = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	if g, err := Generate(t.Context(), o, nil); err != nil || g.Accepted != 10 {
		t.Errorf("%d of 10 accepted, %d failed (%s), %v", g.Accepted, g.Failed, g.FirstFailure, err)
	}
}

func TestOpenLoopCountsUnsentRequests(t *testing.T) {
	l := &generator{options: Options{Batch: 10}, due: make(chan clock.Moment, 3), abort: make(chan struct{})}
	l.giveUp = clock.Now() - 1
	for range 3 {
		l.due <- clock.Now()
	}
	close(l.due)
	if _, _, ok := l.nextDue(); ok || l.unsent.Load() != 30 {
		t.Errorf("a finished load yields a request: %t, %d unsent, want 30", ok, l.unsent.Load())
	}
}

func TestGeneratorRejectsInvalidOptions(t *testing.T) {
	check := func(name string, change func(*Options)) {
		t.Helper()
		o := openLoad("http://127.0.0.1:1", 100, time.Second)
		change(&o)
		if _, err := Generate(t.Context(), o, nil); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
	check("no targets", func(o *Options) { o.Targets = nil })
	check("no connections", func(o *Options) { o.Connections = 0 })
	check("no time", func(o *Options) { o.Duration = 0 })
	check("no sizes", func(o *Options) { o.Payload = Sizes{} })
	check("direct batches", func(o *Options) { o.Direct, o.Batch = true, 5 })
	check("only repetitions", func(o *Options) { o.Repeat = 1 })
	check("no authorities", func(o *Options) { o.CA = "nothing" })
	check("no URL", func(o *Options) { o.URL = "http://%zz" })
	check("a key of two kilobytes", func(o *Options) { o.Keys = []string{fmt.Sprintf("%02000d", 7)} })
}
