package engine

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/transport"
)

// newStreamServer returns a jobServer whose jobs respond with 200, and print more than the sockets
// can buffer. So a job runs only once its attempt reads the stream. It ends when finish receives.
func newStreamServer(t *testing.T, finish <-chan struct{}) *jobServer {
	j := new(jobServer)
	j.target = receiver(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		j.started.Add(1)
		_, _ = w.Write(make([]byte, 12<<20))
		w.(http.Flusher).Flush()
		j.running.Add(1)
		defer j.running.Add(-1)
		select {
		case <-finish:
		case <-r.Context().Done():
		}
	})
	return j
}

// mustBeDeliveredOnce checks that a job had one attempt, which has succeeded.
func mustBeDeliveredOnce(t *testing.T, d Delivery) {
	t.Helper()
	if d.Status != StatusDelivered || len(d.Attempts) != 1 {
		t.Fatalf("the job is %s: %+v", d.Status, d.Attempts)
	}
}

// mustBeCutOff checks that an attempt has failed without a status, and that its error matches a pattern.
func mustBeCutOff(t *testing.T, a Attempt, pattern string) {
	t.Helper()
	if a.Outcome != OutcomeFailed || a.HTTPStatus != 0 || !regexp.MustCompile(pattern).MatchString(a.Error) {
		t.Errorf("%v with the status %d and the error %q, want %q", a.Outcome, a.HTTPStatus, a.Error, pattern)
	}
}

func TestStreamingJobRunsToItsEndAndHoldsItsOrder(t *testing.T) {
	t.Parallel()
	finish := make(chan struct{})
	j, e := newStreamServer(t, finish), openEngine(t, testOptions(t, vfs.NewMem()))
	a := newAccount(t, e)
	var ids []DeliveryID
	for range 2 {
		s := sendTo(j.target, "job")
		s.OrderingKey, s.Policy.Timeout = "one at a time", time.Hour
		r, err := e.Send(t.Context(), a, s)
		must.NoError(t, err)
		ids = append(ids, r.ID)
	}
	for i, id := range ids {
		awaitCondition(t, "the job has started", func() bool { return j.started.Load() > int64(i) })
		await(t, e, a, sendQuickly(t, e, a))
		if n := j.started.Load(); n != int64(i+1) || !e.dispatcher().Busy(id) {
			t.Fatalf("job %d has ended before its response; %d have started", i, n)
		}
		finish <- struct{}{}
		mustBeDeliveredOnce(t, await(t, e, a, id))
	}
}

// sendQuickly sends to a new receiver that responds immediately.
func sendQuickly(t *testing.T, e *Engine, a AccountID) DeliveryID {
	r, err := e.Send(t.Context(), a, sendTo(receiver(t, func(http.ResponseWriter, *http.Request) {}), "x"))
	must.NoError(t, err)
	return r.ID
}

func TestJobThatCrashesInItsStreamIsRetriedAndReported(t *testing.T) {
	t.Parallel()
	e := openEngine(t, testOptions(t, vfs.NewMem()))
	a, reports := newAccount(t, e), make(chan string, 1)
	s := sendTo(receiver(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		_, _ = io.WriteString(w, "step 8 of 20")
		w.(http.Flusher).Flush()
		panic(http.ErrAbortHandler)
	}), "job")
	s.Policy.MaxAttempts, s.Policy.BaseDelay, s.Policy.MaxDelay = 2, time.Millisecond, time.Millisecond
	s.FailureCallback = &Callback{Method: "POST", Policy: s.Policy, Target: receiver(t, func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		reports <- string(body)
	})}
	r, err := e.Send(t.Context(), a, s)
	must.NoError(t, err)
	d := await(t, e, a, r.ID)
	if d.Status != StatusDeadLetter || len(d.Attempts) != 2 {
		t.Fatalf("the job is %s: %+v", d.Status, d.Attempts)
	}
	mustBeCutOff(t, d.Attempts[1], "^connection_reset: the target began a 2xx response")
	if report := <-reports; !strings.Contains(report, d.Attempts[1].Error) || strings.Contains(report, `"response"`) {
		t.Errorf("the failure callback has %s", report)
	}
}

func TestStreamThatOutlastsItsTimeoutFailsWithAdvice(t *testing.T) {
	harnesstest.Long(t) // a bubble's clock would stand still during the attempt
	t.Parallel()
	j, e := newStreamServer(t, nil), openEngine(t, testOptions(t, vfs.NewMem()))
	a, s := newAccount(t, e), sendTo(j.target, "job")
	s.Policy.Timeout, s.Policy.MaxAttempts = 3*time.Second, 1
	r, err := e.Send(t.Context(), a, s)
	must.NoError(t, err)
	mustBeCutOff(t, await(t, e, a, r.ID).Attempts[0], `^timeout: .* within the timeout of 3 s; raise the send's delivery\.timeout_ms`)
}

// A stop or a transfer of leadership repeats a streaming job like any running attempt.
func TestStreamingJobIsRepeatedWithoutUsingAnAttempt(t *testing.T) {
	t.Parallel()
	const wait = 200 * time.Millisecond
	for _, event := range []string{"stop", "transfer"} {
		t.Run(event, func(t *testing.T) {
			t.Parallel()
			finish := make(chan struct{})
			j, m, o := newStreamServer(t, finish), newSharedLog(1).member(), testOptions(t, vfs.NewMem())
			if o.DrainTimeout = wait; event == "transfer" {
				o.Replica = m
			}
			e, a, id := j.runOnNewEngine(t, o, m)
			if o.Replica == nil {
				must.NoError(t, e.Close())
				e = openEngine(t, o)
			} else {
				ctx, cancel := context.WithTimeout(t.Context(), wait)
				defer cancel()
				must.Equal(t, "the wait for the job", e.Quiesce(ctx), context.DeadlineExceeded)
				m.follow(t)
				m.lead(t)
			}
			close(finish)
			mustBeDeliveredOnce(t, await(t, e, a, id))
			must.Equal(t, "requests", j.started.Load(), 2)
		})
	}
}

func TestStreamingJobMayFinishWhileTheServerWaitsForIt(t *testing.T) {
	t.Parallel()
	finish := make(chan struct{})
	j, e := newStreamServer(t, finish), openEngine(t, testOptions(t, vfs.NewMem()))
	a := newAccount(t, e)
	id := j.start(t, e, a)
	j.awaitRunning(t, 1)
	e.dispatcher().SetQuiesced(true)
	close(finish)
	must.NoError(t, e.Quiesce(t.Context()))
	mustBeDeliveredOnce(t, await(t, e, a, id))
}

// The first stream moves to the only long slot, and the second is evicted.
func TestEvictedStreamFails(t *testing.T) {
	t.Parallel()
	j, o := newStreamServer(t, nil), testOptions(t, vfs.NewMem())
	o.MaxInFlight, o.MaxLongInFlight, o.DrainTimeout = 2, 1, time.Millisecond
	step := stepClocks(&o)
	e := openEngine(t, o)
	a := newAccount(t, e)
	j.start(t, e, a)
	j.awaitRunning(t, 1)
	step(e, 31*time.Second)
	awaitCondition(t, "the first job is long", func() bool { return e.dispatcher().Counts().Long == 1 })

	other := newStreamServer(t, nil)
	evicted := other.start(t, e, a)
	other.awaitRunning(t, 1)
	step(e, 31*time.Second)
	mustBeCutOff(t, await(t, e, a, evicted).Attempts[0], "^timeout: .*too many slow jobs")
}

func TestEndlessStreamsDoNotDelayAnotherReceiver(t *testing.T) {
	t.Parallel()
	const slots = 16
	var endless atomic.Bool
	j, o := new(jobServer), testOptions(t, vfs.NewMem())
	j.target = receiver(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if w.(http.Flusher).Flush(); endless.Load() {
			j.running.Add(1)
			<-r.Context().Done()
		}
	})
	o.MaxInFlight, o.DrainTimeout = slots, time.Millisecond
	e := openEngine(t, o)
	a := newAccount(t, e)
	for range 4 * slots { // the URL is known to be fast, and may use many slots
		await(t, e, a, j.start(t, e, a))
	}
	endless.Store(true)
	for range 4 * slots {
		j.start(t, e, a)
	}
	awaitCondition(t, "some streams run", func() bool { return j.running.Load() > 1 })
	for range 3 {
		must.Equal(t, "the other send", await(t, e, a, sendQuickly(t, e, a)).Status, StatusDelivered)
	}
	must.Equal(t, "pending streams", e.state().Pending(), 4*slots)
}

// A running stream reserves memory only for about what it has printed.
func TestHundredStreamingJobsHaveTheirWholeResponsesInCallbacks(t *testing.T) {
	t.Parallel()
	const jobs, reservedBytes = 100, 32 << 10
	output, finish, reports := strings.Repeat("x", 20_000), make(chan struct{}), make(chan callbackBody, jobs)
	release := sync.OnceFunc(func() { close(finish) })
	defer release()
	e := openEngine(t, testOptions(t, vfs.NewMem()))
	a := newAccount(t, e)
	job := receiver(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		_, _ = io.WriteString(w, output)
		w.(http.Flusher).Flush()
		<-finish
	})
	callback := receiver(t, func(_ http.ResponseWriter, r *http.Request) {
		var report callbackBody
		_ = json.NewDecoder(r.Body).Decode(&report)
		reports <- report
	})
	for n := range jobs {
		s := sendTo(job, "job")
		s.Target.URI, s.Target.URL = fmt.Sprint("/", n), fmt.Sprint(job.URL, "/", n)
		s.Policy.Timeout, s.Callback = time.Hour, &Callback{Method: "POST", Policy: s.Policy, Target: callback}
		_, err := e.Send(t.Context(), a, s)
		must.NoError(t, err)
	}
	held := func() float64 { return metric(t, e, "harepost_attempt_payload_bytes") }
	awaitCondition(t, "each job has memory for its output", func() bool { return held() == jobs*reservedBytes })
	release()
	for range jobs {
		if got := (<-reports).Response; got.Body != output || got.Truncated {
			t.Fatalf("a callback has %d bytes, truncated: %t", len(got.Body), got.Truncated)
		}
	}
	awaitCondition(t, "the memory is free", func() bool { return held() == 0 })
}

// A streamingEgress stands for receivers that respond with 200, and then work for eight seconds.
type streamingEgress struct{ Egress }

func (streamingEgress) Do(req *transport.Request, res *transport.Result) {
	const work = 8 * time.Second
	*res = transport.Result{Status: http.StatusOK, Outcome: transport.Delivered, Connected: true, Started: time.Now(), BodyDuration: work}
	if req.StreamTimer != nil {
		req.StreamTimer.Reset(time.Second)
	}
	time.Sleep(work)
}

func TestSendsDoNotWaitBehindStreams(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		s := newShop(t, func(o *Options) { o.Transport = streamingEgress{o.Transport} })
		var ids []DeliveryID
		for range 100 {
			r, err := s.e.Send(t.Context(), s.a, sendTo(targetOf(t, "http://127.0.0.1:1/job"), "x"))
			must.NoError(t, err)
			ids = append(ids, r.ID)
			time.Sleep(200 * time.Millisecond)
		}
		synctest.Sleep(time.Minute)
		for _, id := range ids {
			if wait := await(t, s.e, s.a, id).Attempts[0].StartedAt.Sub(id.Time()); wait > time.Second {
				t.Fatalf("a first attempt has waited for %v", wait)
			}
		}
	})
}

// If the wait for memory used up the timeout, a stream that has ended long ago would fail.
func TestWaitForMemoryLeavesTimeToReadTheResponse(t *testing.T) {
	simulateCallbacks(t, func(o *Options) { o.MaxPayloadBytesInFlight = 50_000 }, func(t *testing.T, s *callbackShop) {
		s.post("/200/60000/drips", nil)
		id := s.post("/200/60000", func(send *Send) { send.Policy.Timeout = 10 * time.Second })
		s.after(5 * time.Second)
		must.Equal(t, "status after six of its ten seconds", s.get(id).Status, StatusDelivered)
	})
}
