package engine

import (
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/test/must"
)

// A jobServer is a receiver whose jobs run until their connection is closed, while hold is set.
type jobServer struct {
	target           Target
	hold             atomic.Bool
	started, running atomic.Int64
}

func newJobServer(t *testing.T) *jobServer {
	j := new(jobServer)
	j.hold.Store(true)
	j.target = receiver(t, func(_ http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		if j.started.Add(1); j.hold.Load() {
			j.running.Add(1)
			defer j.running.Add(-1)
			<-r.Context().Done()
		}
	})
	return j
}

func (j *jobServer) awaitRunning(t *testing.T, n int64) {
	t.Helper()
	awaitCondition(t, "the expected number of jobs runs", func() bool { return j.running.Load() == n })
}

// start sends a job with one attempt of two hours.
func (j *jobServer) start(t *testing.T, e *Engine, a AccountID) DeliveryID {
	s := sendTo(j.target, "job")
	s.Policy.Timeout, s.Policy.MaxAttempts = 2*time.Hour, 1
	r, err := e.Send(t.Context(), a, s)
	must.NoError(t, err)
	return r.ID
}

// runOnNewEngine opens an engine, which leads if m is its replica, and waits until it runs a job.
func (j *jobServer) runOnNewEngine(t *testing.T, o Options, m *member) (*Engine, AccountID, DeliveryID) {
	e := openEngine(t, o)
	if o.Replica != nil {
		m.lead(t)
	}
	a := newAccount(t, e)
	id := j.start(t, e, a)
	j.awaitRunning(t, 1)
	return e, a, id
}

// stepClocks gives o clocks that the returned function moves forward.
func stepClocks(o *Options) func(*Engine, time.Duration) {
	var ahead atomic.Int64
	began := time.Now()
	o.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	o.Elapsed = func() time.Duration { return time.Since(began) + time.Duration(ahead.Load()) }
	return func(e *Engine, d time.Duration) {
		ahead.Add(int64(d))
		e.dispatcher().Wake()
	}
}

// A slow job delays no stop of the server.
func TestSlowJobIsAbandonedAndRepeatedWithoutUsingAnAttempt(t *testing.T) {
	t.Parallel()
	for _, event := range []string{"restart", "change of leader"} {
		t.Run(event, func(t *testing.T) {
			j, m, o := newJobServer(t), newSharedLog(1).member(), testOptions(t, vfs.NewMem())
			if o.DrainTimeout = time.Millisecond; event != "restart" {
				o.Replica = m
			}
			e, a, id := j.runOnNewEngine(t, o, m)
			j.hold.Store(false)
			if o.Replica == nil {
				must.NoError(t, e.Close())
				e = openEngine(t, o)
			} else {
				m.follow(t)
				m.lead(t)
			}
			j.awaitRunning(t, 0)
			if d := await(t, e, a, id); d.Status != StatusDelivered || len(d.Attempts) != 1 || j.started.Load() != 2 {
				t.Errorf("%s with the attempts %+v, after %d requests", d.Status, d.Attempts, j.started.Load())
			}
		})
	}
}

// The first job moves to the only long slot. The second is ended, and a short send gets its slot.
func TestSlowJobsGiveUpTheirSlots(t *testing.T) {
	t.Parallel()
	j, o := newJobServer(t), testOptions(t, vfs.NewMem())
	o.MaxInFlight, o.MaxLongInFlight, o.DrainTimeout = 2, 1, time.Millisecond
	step := stepClocks(&o)
	e := openEngine(t, o)
	a := newAccount(t, e)
	j.hold.Store(false)
	await(t, e, a, j.start(t, e, a)) // the URL is known to be fast
	j.hold.Store(true)
	j.start(t, e, a)
	j.awaitRunning(t, 1)
	step(e, 31*time.Second)
	awaitCondition(t, "the first job is long", func() bool { return e.dispatcher().Counts().Long == 1 })

	other := newJobServer(t)
	evicted := other.start(t, e, a)
	other.awaitRunning(t, 1)
	short, err := e.Send(t.Context(), a, sendTo(receiver(t, func(http.ResponseWriter, *http.Request) {}), "x"))
	must.NoError(t, err)
	step(e, 31*time.Second)
	if d := await(t, e, a, evicted); d.Status != StatusDeadLetter || !strings.Contains(d.Attempts[0].Error, "too many slow jobs") {
		t.Errorf("the second job is %s: %+v", d.Status, d.Attempts)
	}
	other.awaitRunning(t, 0)
	if d := await(t, e, a, short.ID); d.Status != StatusDelivered || j.running.Load() != 1 {
		t.Errorf("the short send is %s, beside %d jobs", d.Status, j.running.Load())
	}
	must.NoError(t, e.Close())
}
