package engine

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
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

// mustBeDeliveredOnce checks that a job had one attempt, whose warnings contain warning, or are empty like it.
func mustBeDeliveredOnce(t *testing.T, d Delivery, warning string) {
	t.Helper()
	if d.Status != StatusDelivered || len(d.Attempts) != 1 {
		t.Fatalf("the job is %s: %+v", d.Status, d.Attempts)
	}
	if got := strings.Join(d.Attempts[0].Warnings, "\n"); !strings.Contains(got, warning) || (got == "") != (warning == "") {
		t.Errorf("warnings %q, want %q", got, warning)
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
		mustBeDeliveredOnce(t, await(t, e, a, id), "")
	}
}

// sendQuickly sends to a new receiver that responds immediately.
func sendQuickly(t *testing.T, e *Engine, a AccountID) DeliveryID {
	r, err := e.Send(t.Context(), a, sendTo(receiver(t, func(http.ResponseWriter, *http.Request) {}), "x"))
	must.NoError(t, err)
	return r.ID
}

// nearlyOver is a context whose deadline has come, and that still lets the caller finish.
type nearlyOver struct{ context.Context }

func (nearlyOver) Deadline() (time.Time, bool) { return time.Now().Add(-time.Second), true }

func TestStreamingJobIsRecordedBeforeATransfer(t *testing.T) {
	t.Parallel()
	j, m, o := newStreamServer(t, nil), newSharedLog(1).member(), testOptions(t, vfs.NewMem())
	o.Replica = m
	e := openEngine(t, o)
	m.lead(t)
	a := newAccount(t, e)
	id := j.start(t, e, a)
	j.awaitRunning(t, 1)
	must.NoError(t, e.Quiesce(nearlyOver{t.Context()}))
	m.follow(t)
	m.lead(t)
	mustBeDeliveredOnce(t, await(t, e, a, id), "transferred its leadership")
	must.Equal(t, "requests", j.started.Load(), 1)
}

func TestStreamingJobIsRecordedBeforeAStop(t *testing.T) {
	harnesstest.Long(t) // a bubble's clock would stand still during the attempt
	t.Parallel()
	j, o := newStreamServer(t, nil), testOptions(t, vfs.NewMem())
	o.DrainTimeout = 4 * time.Second
	e := openEngine(t, o)
	a := newAccount(t, e)
	id := j.start(t, e, a)
	j.awaitRunning(t, 1)
	must.NoError(t, e.Close())
	mustBeDeliveredOnce(t, await(t, openEngine(t, o), a, id), "the server was stopped")
	must.Equal(t, "requests", j.started.Load(), 1)
}

func TestStreamingJobMayFinishWhileTheServerWaitsForIt(t *testing.T) {
	t.Parallel()
	finish := make(chan struct{})
	j, e := newStreamServer(t, finish), openEngine(t, testOptions(t, vfs.NewMem()))
	a := newAccount(t, e)
	id := j.start(t, e, a)
	j.awaitRunning(t, 1)
	e.dispatcher().EndStreamsInTime(time.Now(), time.Now().Add(time.Hour))
	close(finish)
	mustBeDeliveredOnce(t, await(t, e, a, id), "")
}

// The first stream moves to the only long slot, and the second is evicted.
func TestEvictedStreamIsDelivered(t *testing.T) {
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
	mustBeDeliveredOnce(t, await(t, e, a, evicted), "too many slow jobs")
}

// Each stream is delivered at its timeout, so the scheduler sees a receiver that is slow but healthy.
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
