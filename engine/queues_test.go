package engine

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/transport"
)

// enqueue sends the bodies 0 to n-1 to the queue "q", in one batch. change may be nil.
func enqueue(t *testing.T, e *Engine, a AccountID, target Target, n int, change func(*Send)) (ids []DeliveryID) {
	t.Helper()
	sends, results := make([]*Send, n), make([]SendResult, n)
	for i := range sends {
		sends[i] = sendTo(target, fmt.Sprint(i))
		if sends[i].Queue = "q"; change != nil {
			change(sends[i])
		}
	}
	e.SendBatch(t.Context(), a, sends, results)
	for _, r := range results {
		must.NoError(t, r.Err)
		ids = append(ids, r.Receipt.ID)
	}
	return ids
}

func changeQueue(t *testing.T, e *Engine, a AccountID, c lane.QueueChange) lane.Queue {
	t.Helper()
	q, _, err := e.Queues().Change(t.Context(), a, "q", c, true)
	if err != nil {
		t.Error(err) // a worker may be the caller
	}
	return q
}

// Every delivery fails twice, and each third a third time, which makes it a dead letter. The flow
// lets one attempt run at a time, so that the receiver sees the order of the starts.
func TestQueueKeepsItsParallelismThroughRetries(t *testing.T) {
	t.Parallel()
	const deliveries, parallelism = 18, 3
	var mu sync.Mutex
	var started []int
	attempts, unfinished, most := make(map[int]int), 0, 0
	target := receiver(t, func(w http.ResponseWriter, r *http.Request) {
		var n int
		_, _ = fmt.Fscan(r.Body, &n)
		mu.Lock()
		defer mu.Unlock()
		if attempts[n]++; attempts[n] == 1 {
			started, unfinished = append(started, n), unfinished+1
			most = max(most, unfinished)
		} else if attempts[n] == 3 {
			unfinished--
		}
		if attempts[n] < 3 || n%3 == 0 {
			w.WriteHeader(500)
		}
	})
	simulate(t, func(t *testing.T) {
		e := openEngine(t, testOptions(t, vfs.NewMem()))
		a := newAccount(t, e)
		changeQueue(t, e, a, lane.QueueChange{Parallelism: parallelism})
		enqueue(t, e, a, target, deliveries, func(s *Send) { s.Flow = Flow{Key: "f", Parallelism: 1} })
		drain(t, e)
		if q, err := e.Queues().Get(a, "q"); err != nil || q.Lag != 0 || q.Active != 0 {
			t.Errorf("at the end, the queue is %+v, %v", q, err)
		}
	})
	mu.Lock()
	defer mu.Unlock()
	if most != parallelism || len(started) != deliveries || !slices.IsSorted(started) {
		t.Errorf("up to %d deliveries were unfinished, want %d; they started as %v", most, parallelism, started)
	}
}

// No attempt ends before all have started, so no success can widen the URL's window.
func TestParallelismAppliesFromTheFirstAttempt(t *testing.T) {
	t.Parallel()
	const parallelism = 20
	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	for name, change := range map[string]func(*Send){
		"of a queue": nil,
		"of a flow":  func(s *Send) { s.Queue, s.Flow = "", Flow{Key: "f", Parallelism: parallelism} },
	} {
		simulate(t, func(t *testing.T) {
			var started atomic.Int32
			release := make(chan struct{})
			o := testOptions(t, vfs.NewMem())
			o.Transport = hookedEgress{o.Transport, func(res *transport.Result) bool {
				started.Add(1)
				<-release
				*res = transport.Result{Outcome: transport.Delivered, Status: 200, Started: time.Now()}
				return false
			}}
			e := openEngine(t, o)
			a := newAccount(t, e)
			changeQueue(t, e, a, lane.QueueChange{Parallelism: parallelism})
			enqueue(t, e, a, target, 2*parallelism, change)
			time.Sleep(time.Second)
			must.Equal(t, "attempts with the parallelism "+name, started.Load(), parallelism)
			close(release)
			drain(t, e)
		})
	}
}

// A hookedEgress makes an attempt only if before returns true.
type hookedEgress struct {
	Egress
	before func(*transport.Result) bool
}

func (e hookedEgress) Do(req *transport.Request, res *transport.Result) {
	if e.before(res) {
		e.Egress.Do(req, res)
	}
}

// The queue is paused while a worker holds its first delivery, which then fails or is postponed.
func TestPausedQueueStartsNoAttempt(t *testing.T) {
	t.Parallel()
	for _, postponed := range []bool{false, true} {
		var healthy atomic.Bool
		target := receiver(t, func(w http.ResponseWriter, r *http.Request) {
			if _, _ = io.Copy(io.Discard, r.Body); !healthy.Load() {
				w.WriteHeader(500)
			}
		})
		simulate(t, func(t *testing.T) {
			var e *Engine
			var a AccountID
			var starts atomic.Int32
			fs := vfs.NewMem()
			open := func() {
				o := testOptions(t, fs)
				o.Transport = hookedEgress{o.Transport, func(res *transport.Result) bool {
					if starts.Add(1) > 1 {
						return true
					}
					changeQueue(t, e, a, lane.QueueChange{Paused: new(true)})
					res.Postponed = postponed
					return !postponed
				}}
				e = openEngine(t, o)
			}
			open()
			a = newAccount(t, e)
			ids := enqueue(t, e, a, target, 50, nil)
			for range 2 {
				synctest.Sleep(5 * time.Second)
				if items := e.dispatcher().Counts().Items; starts.Load() != 1 || items != 0 {
					t.Fatalf("postponed %t: %d attempts have started, and the scheduler holds %d", postponed, starts.Load(), items)
				}
				closeEngine(t, e)
				open()
			}
			healthy.Store(true)
			changeQueue(t, e, a, lane.QueueChange{Paused: new(false), Parallelism: 10})
			if drain(t, e); starts.Load() != 51 || await(t, e, a, ids[0]).Status != StatusDelivered {
				t.Errorf("postponed %t: %d attempts have started in all, want 51", postponed, starts.Load())
			}
		})
	}
}

func TestDeletingQueueCancelsItsBacklog(t *testing.T) {
	t.Parallel()
	const backlog = command.MaxControlled + 20
	d := &disk{FS: vfs.NewMem(), total: 1 << 30}
	d.free.Store(1 << 29)
	e := openEngine(t, testOptions(t, d))
	a, target := newAccount(t, e), receiver(t, func(http.ResponseWriter, *http.Request) { t.Error("a delivery was attempted") })
	// Only the first is delayed, so canceling it would start the next.
	ids := enqueue(t, e, a, target, 1, func(s *Send) { s.NotBefore = time.Now().Add(24 * time.Hour) })
	ids = append(ids, enqueue(t, e, a, target, backlog-1, nil)...)
	if inMemory, items := e.state().InMemory(), e.dispatcher().Counts().Items; inMemory > 0 || items > 1 {
		t.Errorf("%d deliveries are in memory, and %d in the scheduler", inMemory, items)
	}
	var metrics strings.Builder
	e.queues.UpdateMetrics()
	e.WriteMetrics(&metrics)
	if want := fmt.Sprintf("harepost_queues_lag %d\nharepost_queue_lag{account=%q,queue=\"q\"} %[1]d\n", backlog, a); !strings.Contains(metrics.String(), want) {
		t.Errorf("the metrics lack %s", want)
	}

	d.free.Store(0)
	e.space.Check(e.state())
	if _, _, err := e.Queues().Change(t.Context(), a, "new", lane.QueueChange{}, true); !errors.Is(err, ErrOverloaded) {
		t.Errorf("a new queue on a full disk: %v", err)
	}
	if _, err := e.Queues().Delete(t.Context(), a, "q", false, time.Time{}); !errors.Is(err, lane.ErrQueueNotEmpty) {
		t.Errorf("without cancel: %v", err)
	}
	if n, err := e.Queues().Delete(t.Context(), a, "q", true, time.Time{}); err != nil || n != backlog || e.state().Pending() != 0 {
		t.Fatalf("%d are canceled and %d pending: %v", n, e.state().Pending(), err)
	}
	if _, err := e.Queues().Get(a, "q"); !errors.Is(err, ErrNotFound) || await(t, e, a, ids[backlog-1]).Status != StatusCanceled {
		t.Errorf("the queue: %v; or its last delivery is not canceled", err)
	}
}

func TestSendsCreateQueuesUpToTheLimit(t *testing.T) {
	t.Parallel()
	e := openEngine(t, testOptions(t, vfs.NewMem()))
	a, target := newAccount(t, e), receiver(t, func(http.ResponseWriter, *http.Request) {})
	delivered := await(t, e, a, enqueue(t, e, a, target, 1, nil)[0])
	_, err := e.Queues().Delete(t.Context(), a, "q", false, time.Time{})
	must.NoError(t, err)
	var cmds [][]byte
	for i := range lane.MaxQueues - 1 {
		cmds = append(cmds, command.AppendPutQueue(nil, &command.PutQueue{Account: a, Name: fmt.Sprint("old-", i)}))
	}
	must.NoError(t, e.core.ProposeAll(t.Context(), e.core.Term(), cmds))

	var sends []*Send
	for _, name := range []string{"last", "beyond", "last", "old-0"} {
		sends = append(sends, sendTo(target, "x"))
		sends[len(sends)-1].Queue = name
	}
	results := make([]SendResult, len(sends))
	e.SendBatch(t.Context(), a, sends, results)
	for i, r := range results {
		if beyond := sends[i].Queue == "beyond"; beyond != errors.Is(r.Err, ErrTooMany) || !beyond && r.Err != nil {
			t.Errorf("a send to %s: %v", sends[i].Queue, r.Err)
		}
	}
	if _, err := e.Replay(t.Context(), a, delivered.ID); !errors.Is(err, ErrTooMany) {
		t.Errorf("a replay into a deleted queue: %v", err)
	}
	enqueue(t, e, newAccount(t, e), target, 1, nil)
}
