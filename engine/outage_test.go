package engine

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/miekg/dns"

	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/transport"
)

// blocking is a log handler that blocks its callers while on is set.
type blocking struct {
	slog.Handler
	on      atomic.Bool
	held    atomic.Int64
	release chan struct{}
}

func (h *blocking) Enabled(context.Context, slog.Level) bool { return true }

func (h *blocking) Handle(context.Context, slog.Record) error {
	if h.on.Load() {
		h.held.Add(1)
		<-h.release
	}
	return nil
}

// stuckWriter is a scrape whose client does not read.
type stuckWriter struct{ began, release chan struct{} }

func (w *stuckWriter) Write(p []byte) (int, error) {
	select {
	case w.began <- struct{}{}:
	default:
	}
	<-w.release
	return len(p), nil
}

// A slow reader of logs or metrics neither stops nor repeats deliveries.
func TestSlowLogsAndMetricsRepeatNothing(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	arrived := make(map[string]int)
	target := receiver(t, func(_ http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		arrived[r.Header.Get("X-Harepost-Delivery")]++
	})
	h := &blocking{Handler: quiet.Handler(), release: make(chan struct{})}
	var clock wallClock
	o := testOptions(t, vfs.NewMem())
	o.Now, o.Logger = clock.now, slog.New(h)
	e := openEngine(t, o)
	unblock := sync.OnceFunc(func() { h.on.Store(false); close(h.release) })
	t.Cleanup(unblock)
	a, ctx := newAccount(t, e), context.Background()
	s := sendTo(target, "x")
	s.NotBefore = clock.now().Add(time.Hour)
	if _, err := e.Send(ctx, a, s); err != nil {
		t.Fatal(err)
	}
	var stuck sync.WaitGroup
	defer stuck.Wait()
	defer unblock()
	h.on.Store(true)
	scrape := &stuckWriter{began: make(chan struct{}, 1), release: h.release}
	stuck.Go(func() { e.WriteMetrics(scrape) })
	<-scrape.began
	stuck.Go(func() { _, _ = e.StartJob(ctx, a, JobCancel, Filter{Label: "none"}, 0) }) // logs the start of the job
	awaitCondition(t, "a goroutine to block in the logger", func() bool { return h.held.Load() > 0 })
	ids := make([]DeliveryID, 50)
	var sent atomic.Int64
	stuck.Go(func() {
		for i := range ids {
			r, err := e.Send(ctx, a, sendTo(target, "x"))
			if err != nil {
				t.Errorf("a send while the log is held up: %v", err)
			}
			ids[i] = r.ID
			sent.Add(1)
		}
	})
	awaitCondition(t, "sends to return while the logger is blocked", func() bool { return sent.Load() == int64(len(ids)) })
	once := func(when string) {
		t.Helper()
		for _, id := range ids {
			if d := await(t, e, a, id); d.Status != StatusDelivered || len(d.Attempts) != 1 {
				t.Errorf("%s: %s is %s after %d attempts", when, id, d.Status, len(d.Attempts))
			}
			mu.Lock()
			if n := arrived[id.String()]; n != 1 {
				t.Errorf("%s: %s arrived %d times", when, id, n)
			}
			mu.Unlock()
		}
	}
	once("while log and metrics are held up")
	clock.set(time.Minute) // beyond any retry's delay
	unblock()
	stuck.Wait()
	once("afterwards")
}

// An attempt is recorded even if its response exceeds the limits for reading and storing.
func TestLargeResponsesAreRecorded(t *testing.T) {
	t.Parallel()
	piece := strings.Repeat("r", 64<<10)
	target := receiver(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.HasSuffix(r.URL.Path, "/headers"):
			for i := range 64 {
				w.Header().Set(fmt.Sprint("X-Large-", i), piece[:32<<10])
			}
		case strings.HasSuffix(r.URL.Path, "/header"):
			w.Header().Set("X-Large", strings.Repeat(piece, 32))
		}
		w.WriteHeader(500)
		for range 256 { // 16 MiB
			if _, err := io.WriteString(w, piece); err != nil {
				return
			}
		}
	})
	e := openEngine(t, testOptions(t, vfs.NewMem()))
	a := newAccount(t, e)
	for _, what := range []string{"body", "header", "headers"} {
		to := target
		to.URL, to.URI = target.URL+"/"+what, target.URI+"/"+what
		s := sendTo(to, "x")
		s.Policy.MaxAttempts = 2
		r, err := e.Send(context.Background(), a, s)
		if err != nil {
			t.Fatal(err)
		}
		d := await(t, e, a, r.ID)
		if d.Status != StatusDeadLetter || len(d.Attempts) != 2 {
			t.Errorf("large %s: %s after %d attempts, want 2 recorded", what, d.Status, len(d.Attempts))
		}
		for _, at := range d.Attempts {
			if at.Outcome != OutcomeFailed || at.Error == "" || len(at.ResponseBody) > 64<<10 {
				t.Errorf("large %s: attempt %d is %s with %d bytes of response: %s", what, at.Number, at.Outcome, len(at.ResponseBody), at.Error)
			}
			if what == "body" && (at.HTTPStatus != 500 || len(at.ResponseBody) == 0 || !at.BodyTruncated) {
				t.Errorf("large body: status %d, %d bytes, truncated %t", at.HTTPStatus, len(at.ResponseBody), at.BodyTruncated)
			}
		}
	}
}

// unsteadyNames starts a name server that answers every query with 127.0.0.1, or with a
// failure while it is down.
func unsteadyNames(t *testing.T, down *atomic.Bool) (addr string) {
	t.Helper()
	n := harnesstest.NameServer(t)
	n.Handle(func(w dns.ResponseWriter, q *dns.Msg) bool {
		if down.Load() {
			return w.WriteMsg(new(dns.Msg).SetRcode(q, dns.RcodeServerFailure)) == nil
		}
		return answerLoopback(w, q)
	})
	return n.Addr()
}

// Deliveries resume after an outage of DNS or of the target in which every worker has failed
// repeatedly.
func TestDeliveriesResumeAfterOutage(t *testing.T) {
	t.Parallel()
	for _, what := range []string{"DNS", "target"} {
		t.Run(what, func(t *testing.T) {
			var noDNS, noTarget atomic.Bool
			noDNS.Store(what == "DNS")
			noTarget.Store(what == "target")
			target := receiver(t, func(http.ResponseWriter, *http.Request) {
				if noTarget.Load() {
					panic(http.ErrAbortHandler) // closes the connection without a response
				}
			})
			target.Host = "target.your-app.com"
			target.URL = fmt.Sprintf("http://%s:%d/hook", target.Host, target.Port)
			resolver := unsteadyNames(t, &noDNS)
			simulate(t, func(t *testing.T) {
				tr, err := transport.New(transport.Options{
					EgressAllow: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")},
					Resolver:    resolver,
					Logger:      quiet,
				})
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(tr.Close)
				o := testOptions(t, vfs.NewMem())
				o.Transport, o.MaxInFlight = tr, 2
				o.State.YoungDeliveries = 5 // some wait on disk
				e := openEngine(t, o)
				a, ctx := newAccount(t, e), context.Background()
				verifyByHand(t, e, a, "your-app.com")
				var ids []DeliveryID
				for range 20 {
					s := sendTo(target, "x")
					s.Policy.MaxAttempts, s.Policy.Backoff = 1000, BackoffFixed
					s.Policy.BaseDelay = 100 * time.Millisecond
					r, err := e.Send(ctx, a, s)
					if err != nil {
						t.Fatal(err)
					}
					ids = append(ids, r.ID)
				}
				for _, id := range ids {
					awaitCondition(t, "an attempt to fail twice", func() bool {
						d, err := e.Delivery(ctx, a, id, ReadOptions{})
						if err != nil || d.Status.Final() {
							t.Fatalf("in the outage %s is %s, %v", id, d.Status, err)
						}
						return len(d.Attempts) >= 2
					})
				}
				noDNS.Store(false)
				noTarget.Store(false)
				for _, id := range ids {
					if d := await(t, e, a, id); d.Status != StatusDelivered {
						t.Errorf("after the outage %s is %s", id, d.Status)
					}
				}
			})
		})
	}
}
