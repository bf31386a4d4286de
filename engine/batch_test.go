package engine

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/command"
)

func sendBatch(e *Engine, a AccountID, sends ...*Send) []SendResult {
	results := make([]SendResult, len(sends))
	e.SendBatch(context.Background(), a, sends, results)
	return results
}

// Batches and single sends race with the same keys in different orders. Each key yields one
// delivery, also across a restart, and no send deadlocks.
func TestBatchesRaceWithOneKeyEach(t *testing.T) {
	t.Parallel()
	var n atomic.Int64
	target := receiver(t, func(http.ResponseWriter, *http.Request) { n.Add(1) })
	o := testOptions(t, vfs.NewMem())
	e, err := Open("data", o)
	if err != nil {
		t.Fatal(err)
	}
	a := newAccount(t, e)
	const keys = 20
	keyed := func(k int) *Send {
		s := sendTo(target, "x")
		s.IdempotencyKey = fmt.Sprint("key ", k)
		return s
	}
	var mu sync.Mutex
	ids, firsts := map[string]DeliveryID{}, 0
	note := func(s *Send, r SendResult) {
		mu.Lock()
		defer mu.Unlock()
		if r.Err != nil {
			t.Errorf("%s: %v", s.IdempotencyKey, r.Err)
		}
		if !r.Receipt.Duplicate {
			firsts++
		}
		if id, ok := ids[s.IdempotencyKey]; ok && id != r.Receipt.ID {
			t.Errorf("%s: %s and %s", s.IdempotencyKey, id, r.Receipt.ID)
		}
		ids[s.IdempotencyKey] = r.Receipt.ID
	}
	race := func() {
		var wg sync.WaitGroup
		for i := range 20 {
			wg.Go(func() {
				var sends []*Send
				for k := range keys {
					if i%2 == 1 {
						k = keys - 1 - k
					}
					sends = append(sends, keyed(k), keyed(k))
				}
				for k, r := range sendBatch(e, a, sends...) {
					note(sends[k], r)
				}
			})
		}
		for k := range keys {
			for range 10 {
				wg.Go(func() {
					s := keyed(k)
					r, err := e.Send(context.Background(), a, s)
					note(s, SendResult{r, err})
				})
			}
		}
		wg.Wait()
	}
	race()
	if firsts != keys {
		t.Errorf("%d sends were the first of %d keys", firsts, keys)
	}
	closeEngine(t, e)
	e = openEngine(t, o)
	race()
	if firsts != keys {
		t.Errorf("after a restart: %d sends were the first of %d keys", firsts, keys)
	}
	for _, id := range ids {
		await(t, e, a, id)
	}
	if n.Load() != keys {
		t.Errorf("%d arrived", n.Load())
	}
	if left := e.core.Keys.Len(); left != 0 {
		t.Errorf("%d keys are still held", left)
	}
}

func TestBatchThatExceedsTheLogsQueueWaitsForSpace(t *testing.T) {
	t.Parallel()
	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	o := testOptions(t, vfs.NewMem())
	o.LogQueueBytes = 300 << 10
	e := openEngine(t, o)
	a := newAccount(t, e)
	var batches sync.WaitGroup
	for batch := range 4 {
		batches.Go(func() {
			var sends []*Send
			for i := range 40 {
				s := sendTo(target, strings.Repeat("x", 100<<10))
				s.IdempotencyKey = fmt.Sprint(batch, "-", i)
				sends = append(sends, s)
			}
			for i, r := range sendBatch(e, a, sends...) {
				if r.Err != nil || r.Receipt.Duplicate {
					t.Errorf("send %d: %+v", i, r)
				}
			}
		})
	}
	batches.Wait()
	if page, err := e.Deliveries().List(a, Filter{}, DeliveryID{}, 200); err != nil || len(page.Deliveries) != 160 {
		t.Errorf("%d deliveries, %v", len(page.Deliveries), err)
	}
}

// A refused send does not affect the others. Nil sends are skipped.
func TestBatchChecksEachTarget(t *testing.T) {
	t.Parallel()
	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	e := openEngine(t, testOptions(t, vfs.NewMem()))
	a := newAccount(t, e)
	stranger := sendTo(targetOf(t, "https://not-verified.example:443/"), "x")
	results := sendBatch(e, a, sendTo(target, "1"), stranger, nil, sendTo(target, "2"), stranger)
	for i, want := range []string{"", "no verified domain covers not-verified.example", "", "", "no verified domain covers not-verified.example"} {
		if got := fmt.Sprint(results[i].Err); got != want && (want != "" || results[i].Err != nil) {
			t.Errorf("send %d: %v", i, got)
		}
	}
	if results[2] != (SendResult{}) {
		t.Errorf("a nil send: %+v", results[2])
	}
	for _, i := range []int{0, 3} {
		await(t, e, a, results[i].Receipt.ID)
	}
}

// A batch retries its set-aside sends one by one. All of them must return when the engine fails,
// even though the log still queues commands that it will never commit.
func TestBatchFollowersReturnAfterFailure(t *testing.T) {
	t.Parallel()
	m := newSharedLog(1).member()
	o := testOptions(t, vfs.NewMem())
	o.Replica, o.Failed = m, func(error) {}
	e := openEngine(t, o)
	m.lead(t)
	a := newAccount(t, e)
	m.shared.mu.Lock()
	m.hold = true
	m.shared.mu.Unlock()

	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	b := batch{engine: e, account: a, now: e.opts.Now(), results: make([]SendResult, 3)}
	for i := range b.results {
		s := sendTo(target, "x")
		s.IdempotencyKey = fmt.Sprint(i)
		b.sends, b.followers = append(b.sends, s), append(b.followers, i)
	}
	b.term = e.core.Term()
	followed := make(chan struct{})
	go func() {
		defer close(followed)
		b.follow(t.Context())
	}()
	m.shared.mu.Lock()
	for len(m.queue) == 0 {
		m.shared.more.Wait()
	}
	m.shared.mu.Unlock()
	e.core.Fail(errors.New("no more"))
	<-followed
	for i, r := range b.results {
		if !errors.Is(r.Err, ErrUnknown) {
			t.Errorf("send %d: %v, want ErrUnknown", i, r.Err)
		}
	}
}

func BenchmarkSendBatch(b *testing.B) {
	for _, n := range []int{1, 10, 100, 1000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			target := receiver(b, func(http.ResponseWriter, *http.Request) {})
			e := openEngine(b, testOptions(b, vfs.NewMem()))
			a := newAccount(b, e)
			sends, results := make([]*Send, n), make([]SendResult, n)
			for i := range sends {
				sends[i] = sendTo(target, "x")
			}
			for b.Loop() {
				e.SendBatch(context.Background(), a, sends, results)
			}
			b.ReportMetric(float64(n*b.N)/b.Elapsed().Seconds(), "sends/s")
		})
	}
}

// A batch is one append: an entry for each of its sends, and one frame, one
// write and one sync for all of them.
func TestABatchIsOneAppend(t *testing.T) {
	t.Parallel()
	e := openEngine(t, wholeLog(t))
	a := newAccount(t, e)
	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	const size = 500
	sends := make([]*Send, size)
	for i := range sends {
		sends[i] = sendTo(target, fmt.Sprint(i))
		sends[i].NotBefore = time.Now().Add(time.Hour) // no attempt's record comes between
		if i%2 == 0 {
			sends[i].IdempotencyKey = fmt.Sprint(i)
		}
	}
	frames, entries := metric(t, e, "harepost_log_commit_entries_count"), metric(t, e, "harepost_log_commit_entries_sum")
	syncs := metric(t, e, "harepost_log_sync_duration_seconds_count")
	beside, l := tapped(e)
	for i, r := range sendBatch(beside, a, sends...) {
		if r.Err != nil {
			t.Fatalf("send %d: %v", i, r.Err)
		}
	}
	if l.batches != 1 || l.commands != size || l.single != 0 {
		t.Errorf("a batch of %d sends made %d appends of %d commands, and %d of one", size, l.batches, l.commands, l.single)
	}
	if n := countLogged(t, e, command.KindAccept); n != size {
		t.Errorf("%d sends are %d entries in the log", size, n)
	}
	if n := metric(t, e, "harepost_log_commit_entries_sum") - entries; n != size {
		t.Errorf("%d sends were committed as %v entries", size, n)
	}
	if n := metric(t, e, "harepost_log_commit_entries_count") - frames; n != 1 {
		t.Errorf("a batch made %v frames", n)
	}
	if n := metric(t, e, "harepost_log_sync_duration_seconds_count") - syncs; n != 1 {
		t.Errorf("a batch made %v syncs", n)
	}
}
