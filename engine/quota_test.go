package engine

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/test/harnesstest"
)

// noise returns n incompressible bytes.
func noise(seed, n int) string {
	b := make([]byte, n)
	rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8)}).Read(b)
	return string(b)
}

// At its limit the engine drops finished deliveries, oldest first. When none are left, it refuses
// sends and continues to deliver.
func TestQuota(t *testing.T) {
	t.Parallel()
	harnesstest.Long(t)
	var down atomic.Bool
	arrived := make(chan string, 5000)
	target := receiver(t, func(w http.ResponseWriter, r *http.Request) {
		if down.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		arrived <- r.Header.Get("X-Harepost-Delivery")
	})
	simulate(t, func(t *testing.T) {
		fs := vfs.NewMem()
		o := testOptions(t, fs)
		o.MaxDataBytes = 5 << 20
		o.LogBytes = 1 << 20
		var ahead atomic.Int64 // a minute for each send: a step drops some of them, not all
		o.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
		trustSteps(&o)
		e := openEngine(t, o)
		a, ctx := newAccount(t, e), context.Background()
		send := func(i int) (DeliveryID, error) {
			ahead.Add(int64(time.Minute))
			s := sendTo(target, noise(i, 32<<10))
			s.Policy.MaxAttempts, s.Policy.Backoff = 25, BackoffFixed
			s.Policy.BaseDelay, s.Policy.MaxDelay = 12*time.Hour, 12*time.Hour
			r, err := e.Send(ctx, a, s)
			return r.ID, err
		}
		step := func() { // runs the next step without its pause
			e.quota.Check(t.Context(), e.state(), time.Minute)
		}
		nextArrival := func() string { // polls, because the channel is from outside the bubble
			awaitCondition(t, "a delivery to arrive", func() bool { return len(arrived) > 0 })
			return <-arrived
		}
		var delivered []DeliveryID
		for i := range 300 { // 10 MB through 5
			id, err := send(i)
			if errors.Is(err, ErrStorageFull) {
				step()
				continue
			}
			if err != nil {
				t.Fatal(err)
			}
			nextArrival()
			delivered = append(delivered, id)
			if i%10 == 9 {
				step()
			}
		}
		if n := len(delivered); n < 150 {
			t.Errorf("only %d of 300 sends were accepted, although all deliveries had finished", n)
		}
		gone := 0
		for _, id := range delivered {
			_, err := e.Delivery(ctx, a, id, ReadOptions{})
			switch {
			case errors.Is(err, ErrNotFound):
				gone++
			case err != nil:
				t.Fatal(err)
			default:
				// The oldest are dropped first, so all newer deliveries must exist.
				for _, newer := range delivered[gone:] {
					if _, err := e.Delivery(ctx, a, newer, ReadOptions{}); err != nil {
						t.Fatalf("%s is gone, the older %s is not: %v", newer, id, err)
					}
				}
			}
			if err == nil {
				break
			}
		}
		if gone == 0 || gone == len(delivered) {
			t.Errorf("%d of %d are gone", gone, len(delivered))
		}
		if n := metric(t, e, `harepost_retention_passes_total{reason="size"}`); n == 0 {
			t.Error("no pass is counted")
		}

		down.Store(true)
		var pending []DeliveryID
		for i := 1000; ; i++ {
			id, err := send(i)
			if errors.Is(err, ErrStorageFull) {
				if f, _ := e.state().Finished(); f == nil {
					break
				}
				step() // it may have been refused only because the steps are slower
				continue
			}
			if err != nil {
				t.Fatal(err)
			}
			pending = append(pending, id)
			if len(pending)%10 == 0 {
				step()
			}
			if len(pending) > 2000 {
				t.Fatalf("%d bytes are pending, and sends are still accepted", len(pending)*32<<10)
			}
		}
		results := make([]SendResult, 1)
		e.SendBatch(ctx, a, []*Send{sendTo(target, "x")}, results)
		if !errors.Is(results[0].Err, ErrStorageFull) || !errors.Is(e.Ready(), ErrStorageFull) {
			t.Errorf("a batch: %v; ready: %v", results[0].Err, e.Ready())
		}
		if n := metric(t, e, `harepost_sends_refused_total{reason="storage"}`); n == 0 {
			t.Error("no refusal is counted")
		}
		// An attempt that ends after the leap would be due 12 h later.
		awaitCondition(t, "the attempts to be recorded", func() bool { return e.dispatcher().Unfinished() == 0 })
		down.Store(false)
		ahead.Add(int64(24 * time.Hour))
		left := make(map[string]bool, len(pending))
		for _, id := range pending {
			left[id.String()] = true
		}
		for len(left) > 0 { // deliveries continue at the limit
			delete(left, nextArrival())
		}
		awaitSpace(t, "finished deliveries to be dropped", func() bool {
			if e.Ready() != nil {
				step()
			}
			return e.Ready() == nil
		})
		if _, err := send(5000); err != nil {
			t.Errorf("send after space was freed: %v", err)
		}
	})
}

// A suspended account's in-memory delivery may pin the log for weeks. That must cause neither the
// loss of finished deliveries nor constant flushes.
func TestPinnedLogDropsNoFinishedDeliveries(t *testing.T) {
	t.Parallel()
	harnesstest.Long(t)
	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	simulate(t, func(t *testing.T) {
		o := testOptions(t, vfs.NewMem())
		o.LogSegmentBytes, o.State.MemTableBytes = 0, 0
		o.MaxDataBytes = 64 << 20 // the minimum that serve accepts
		e := openEngine(t, o)
		ctx := context.Background()
		sleeping, a := newAccount(t, e), newAccount(t, e)
		s := sendTo(target, "x")
		s.NotBefore = e.opts.Now().Add(1500 * time.Millisecond)
		if _, err := e.Send(ctx, sleeping, s); err != nil {
			t.Fatal(err)
		}
		suspend(t, e, sleeping, true)
		first, err := e.Send(ctx, a, sendTo(target, "the oldest"))
		if err != nil {
			t.Fatal(err)
		}
		await(t, e, a, first.ID)
		for i := range 1200 { // 38 MiB, which fits unless the log stays pinned
			r, err := e.Send(ctx, a, sendTo(target, noise(i, 32<<10)))
			if err != nil {
				t.Fatalf("send %d with %d bytes of log: %v", i, e.log.Bytes(), err)
			}
			await(t, e, a, r.ID)
			if i%20 == 0 {
				e.quota.Check(t.Context(), e.state(), checkInterval)
			}
		}
		if n, limit := e.log.Bytes(), e.opts.LogBytes*5/4+4*e.opts.LogSegmentBytes; n > limit {
			t.Errorf("the log has %d bytes, want at most %d", n, limit)
		}
		if n := e.state().Metrics().Flush.Count; n > 60 {
			t.Errorf("%d flushes for 1,200 sends", n)
		}
		if _, err := e.Delivery(ctx, a, first.ID, ReadOptions{}); err != nil {
			t.Errorf("the oldest delivery: %v", err)
		}
		if err := e.Ready(); err != nil {
			t.Error(err)
		}
	})
}

// A clock leap does not make a step of the quota drop more.
func TestALeapDoesNotMakeTrimsLarger(t *testing.T) {
	t.Parallel()
	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	simulate(t, func(t *testing.T) {
		o := testOptions(t, vfs.NewMem())
		o.MaxDataBytes = 64 << 20
		var ahead atomic.Int64
		o.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
		e := openEngine(t, o)
		ctx := context.Background()
		a := newAccount(t, e)
		var ids []DeliveryID
		send := func() {
			t.Helper()
			r, err := e.Send(ctx, a, sendTo(target, noise(len(ids), 4<<10)))
			if err != nil {
				t.Fatal(err)
			}
			await(t, e, a, r.ID)
			ids = append(ids, r.ID)
		}
		for range 200 {
			ahead.Add(int64(time.Hour))
			send()
		}
		ahead.Add(int64(365 * 24 * time.Hour))
		send()
		if err := e.state().Flush(); err != nil {
			t.Fatal(err)
		}
		if _, err := e.quota.Trim(t.Context(), e.state(), e.quota.DataBytes(e.state())); err != nil {
			t.Fatal(err)
		}
		left := 0
		for _, id := range ids {
			if _, err := e.Delivery(ctx, a, id, ReadOptions{}); err == nil {
				left++
			}
		}
		if left == len(ids) || left < len(ids)*3/4 {
			t.Errorf("one step left %d of %d", left, len(ids))
		}
	})
}

// Bodies of any size are dropped before their rows, except those of pending deliveries and dead
// letters.
func TestRetainPayload(t *testing.T) {
	t.Parallel()
	target := receiver(t, func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "dead") {
			w.WriteHeader(http.StatusGone)
		}
	})
	gone := target
	gone.URL, gone.URI = target.URL+"/dead", target.URI+"/dead"
	var ahead atomic.Int64
	o := testOptions(t, vfs.NewMem())
	o.RetainPayload = time.Hour
	o.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	trustSteps(&o)
	e := openEngine(t, o)
	a, ctx := newAccount(t, e), context.Background()
	type kept struct {
		id   DeliveryID
		body string
		drop bool
	}
	var all []kept
	for _, k := range []kept{{body: "short", drop: true}, {body: noise(1, 5000), drop: true}, {body: "dead"}, {body: ""}} {
		to := target
		if k.body == "dead" {
			to = gone
		}
		r, err := e.Send(ctx, a, sendTo(to, k.body))
		if err != nil {
			t.Fatal(err)
		}
		await(t, e, a, r.ID)
		k.id = r.ID
		all = append(all, k)
	}
	check := func(dropped bool) {
		t.Helper()
		for _, k := range all {
			d, err := e.Delivery(ctx, a, k.id, ReadOptions{Payload: true})
			if err != nil {
				t.Fatal(err)
			}
			if gone := k.drop && dropped; d.BodyDropped != gone || !gone && string(d.Body) != k.body || d.BodyBytes != len(k.body) {
				t.Errorf("body of %d bytes: %d are there, dropped %v", len(k.body), len(d.Body), d.BodyDropped)
			}
		}
	}
	e.retention.DropExpired(t.Context(), e.state())
	check(false)
	ahead.Store(int64(4 * time.Hour))
	e.retention.DropExpired(t.Context(), e.state())
	check(true)
	if _, err := e.Replay(ctx, a, all[0].id); !errors.Is(err, ErrPayloadGone) {
		t.Errorf("replay without a body: %v", err)
	}
	if _, err := e.Replay(ctx, a, all[2].id); err != nil {
		t.Errorf("replay of a dead letter: %v", err)
	}
	if n := metric(t, e, `harepost_retention_passes_total{reason="body_age"}`); n != 1 {
		t.Errorf("%v passes are counted", n)
	}
}
