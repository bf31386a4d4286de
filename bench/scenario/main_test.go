package scenario

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/signal"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/valyala/fasthttp"
	"go.uber.org/goleak"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/internal/forwarder"
	"github.com/harepost/harepost/bench/internal/loopback"
	"github.com/harepost/harepost/bench/internal/mark"
	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/test/harnesstest"
)

// The test binary also acts as the child processes and as a faulty engine. The tests that start
// them need bench/internal, which test/e2e cannot import, so they are marked as long instead.
// The scenarios run against the real program in test/e2e.
func TestMain(m *testing.M) {
	if runtime.GOOS != "linux" {
		fmt.Println("skipped: the benchmark needs Linux")
		return
	}
	if len(os.Args) > 2 && os.Args[1] == "play" {
		if err := bench.RunChild(context.Background(), os.Args[2], os.Stdin, os.Stdout); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	if len(os.Args) > 1 && os.Args[1] == "serve" {
		if err := serveFaulty(os.Args[2:]); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	// By default the race detector delays the exit of every child by a second.
	os.Setenv("GORACE", os.Getenv("GORACE")+" atexit_sleep_ms=20")
	// fasthttp's date updater never exits, and its cleaners exit only after a sleep of 10 s.
	goleak.VerifyTestMain(m,
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.updateServerDate.func1"),
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.(*HostClient).connsCleaner"),
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.(*workerPool).Start.func2"))
}

// smallOptions returns options for a short run against the faulty engine.
func smallOptions(t *testing.T, systems ...string) bench.Options {
	return bench.Options{
		Systems:    systems,
		Engine:     []string{os.Args[0]},
		Child:      []string{os.Args[0], "play"},
		Basics:     bench.Basics{Quick: true, Dir: t.TempDir()},
		Rounds:     1,
		Warmup:     new(50 * time.Millisecond),
		Duration:   300 * time.Millisecond,
		ProbeWait:  30 * time.Second,
		DrainWait:  30 * time.Second,
		SettleWait: 250 * time.Millisecond,
	}
}

// smallThroughput returns a Throughput scenario with smallOptions.
func smallThroughput(t *testing.T, systems ...string) *Throughput {
	return &Throughput{Options: smallOptions(t, systems...), Connections: []int{8}}
}

// A funcScenario gives a test access to a session.
type funcScenario struct {
	bench.Options
	run func(*bench.Session) error
}

func (f *funcScenario) Name() string                                      { return "test" }
func (f *funcScenario) Complete() error                                   { return nil }
func (f *funcScenario) Execute(_ context.Context, s *bench.Session) error { return f.run(s) }

// inSession calls run in a session with the options o, and returns the report.
func inSession(t *testing.T, o bench.Options, run func(*bench.Session) error) *report.Report {
	t.Helper()
	r, err := bench.Measure(t.Context(), &funcScenario{o, run})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// faulty imitates the engine's flags and routes. Extra flags make it lose, repeat or delay
// deliveries.
type faulty struct {
	node                       string // node id; empty outside a cluster
	drop, repeat, hangUp, late int    // sequence numbers; -1: none
	answerDelay, arrivalDelay  time.Duration
	client                     fasthttp.Client
	sending                    sync.WaitGroup
	slots                      chan struct{} // bounds concurrent deliveries
}

func serveFaulty(args []string) error {
	f := &faulty{slots: make(chan struct{}, 256)}
	flags := flag.NewFlagSet("serve", flag.ContinueOnError)
	flags.Bool("dev", false, "as the engine")
	flags.String("data-dir", "", "as the engine")
	listen := flags.String("listen", "", "as the engine")
	for _, name := range []string{"admin-token", "cluster-addr", "join", "join-token", "bootstrap-expect", "cluster-entry-bytes", "cluster-entries-in-flight"} {
		flags.String(name, "", "as the engine")
	}
	flags.StringVar(&f.node, "node-id", "", "as the engine")
	flags.IntVar(&f.drop, "drop", -1, "sequence number to lose")
	flags.IntVar(&f.repeat, "repeat", -1, "sequence number to deliver twice")
	flags.IntVar(&f.hangUp, "hang-up", -1, "sequence number to deliver without a response")
	flags.IntVar(&f.late, "late", -1, "sequence number to deliver after three seconds")
	flags.DurationVar(&f.answerDelay, "answer-delay", 0, "before every answer")
	flags.DurationVar(&f.arrivalDelay, "arrival-delay", 0, "before every delivery")
	if err := flags.Parse(args); err != nil {
		return err
	}
	l, err := net.Listen("tcp", *listen)
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	server := fasthttp.Server{Handler: f.handle}
	defer context.AfterFunc(ctx, func() { _ = server.Shutdown() })()
	err = server.Serve(l)
	f.sending.Wait()
	return loopback.IgnoreClosed(err)
}

func (f *faulty) handle(ctx *fasthttp.RequestCtx) {
	switch string(ctx.Path()) {
	case "/readyz":
	case "/metrics":
		ctx.SetBodyString("harepost_deliveries_pending 0\n")
	case "/v1/cluster":
		role := "follower"
		if f.node == "n1" {
			role = "leader"
		}
		ctx.SetBodyString(fmt.Sprintf(`{"node_id":%q,"leader_id":"n1","role":%q}`, f.node, role))
	case "/v1/accounts":
		ctx.SetStatusCode(http.StatusCreated)
		ctx.SetBodyString(`{"account_id":"acc_test","api_key":"hp_live_test"}`)
	case "/v1/send":
		if string(ctx.Request.Header.Peek("Authorization")) != "Bearer hp_live_test" {
			ctx.SetStatusCode(http.StatusUnauthorized)
			return
		}
		f.send(ctx)
	case "/v1/send/batch":
		f.sendBatch(ctx)
	default:
		ctx.SetStatusCode(http.StatusNotFound)
	}
}

func (f *faulty) send(ctx *fasthttp.RequestCtx) {
	e, err := forwarder.ReadEnvelope(ctx.PostBody())
	if err != nil {
		ctx.Error(err.Error(), http.StatusBadRequest)
		return
	}
	f.deliver(e)
	if m, _ := mark.Read(e.Body); int(m.Sequence) == f.hangUp {
		ctx.Conn().Close()
	}
	if f.answerDelay > 0 {
		harnesstest.InjectDelay(f.answerDelay)
	}
	ctx.SetStatusCode(http.StatusAccepted)
}

// sendBatch accepts a batch except for every tenth send.
func (f *faulty) sendBatch(ctx *fasthttp.RequestCtx) {
	var sends []json.RawMessage
	if err := json.Unmarshal(ctx.PostBody(), &sends); err != nil {
		ctx.Error(err.Error(), http.StatusBadRequest)
		return
	}
	var results []string
	for i, send := range sends {
		e, err := forwarder.ReadEnvelope(send)
		if err != nil || i%10 == 9 {
			results = append(results, `{"error":"overloaded","status":503,"retry_after":1}`)
			continue
		}
		f.deliver(e)
		results = append(results, `{"queue_id":"hr_1","status":"queued"}`)
	}
	ctx.SetStatusCode(http.StatusAccepted)
	ctx.SetBodyString(`{"results":[` + strings.Join(results, ",") + `]}`)
}

// deliver posts the body to the target in the background.
func (f *faulty) deliver(e forwarder.Envelope) {
	target, body := string(e.Target), append([]byte(nil), e.Body...)
	m, _ := mark.Read(body)
	times := 1
	switch int(m.Sequence) {
	case f.drop:
		times = 0
	case f.repeat:
		times = 2
	}
	f.slots <- struct{}{}
	f.sending.Go(func() {
		defer func() { <-f.slots }()
		if f.arrivalDelay > 0 {
			harnesstest.InjectDelay(f.arrivalDelay)
		}
		if int(m.Sequence) == f.late {
			harnesstest.InjectDelay(3 * time.Second)
		}
		for range times {
			if err := f.post(target, body); err != nil {
				fmt.Fprintln(os.Stderr, err)
			}
		}
	})
}

func (f *faulty) post(target string, body []byte) error {
	request, response := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(request)
	defer fasthttp.ReleaseResponse(response)
	request.SetRequestURI(target)
	request.Header.SetMethod(http.MethodPost)
	request.SetBody(body)
	if err := f.client.Do(request, response); err != nil {
		return err
	}
	if response.StatusCode() != http.StatusOK {
		return errors.New("the receiver responded with " + http.StatusText(response.StatusCode()))
	}
	return nil
}
