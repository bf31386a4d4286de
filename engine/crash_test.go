package engine

import (
	"context"
	crand "crypto/rand"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/randtest"
)

// ledger records the acknowledged and the received sends of a crash test.
type ledger struct {
	mu       sync.Mutex
	acked    map[string]DeliveryID // by the mark in the body
	received map[string]int
	next     atomic.Int64
	more     chan struct{} // receives a value for each acknowledgement
}

func newLedger() *ledger {
	return &ledger{acked: make(map[string]DeliveryID), received: make(map[string]int), more: make(chan struct{})}
}

func (l *ledger) ack(mark string, id DeliveryID) {
	l.mu.Lock()
	l.acked[mark] = id
	l.mu.Unlock()
}

func (l *ledger) snapshot() map[string]DeliveryID {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.acked)
}

// send sends until the engine refuses.
func (l *ledger) send(e *Engine, a AccountID, target Target, stop <-chan struct{}) {
	for {
		mark := fmt.Sprint("mark-", l.next.Add(1))
		s := sendTo(target, mark)
		s.Policy.MaxAttempts = 25
		s.Policy.MaxDelay = time.Second
		r, err := e.Send(context.Background(), a, s)
		if err != nil {
			return
		}
		l.ack(mark, r.ID)
		select {
		case l.more <- struct{}{}:
		case <-stop:
			return
		}
	}
}

// A power cut loses no acknowledged send, however much unsynced data survives. "make crash" runs
// more cuts than "make test".
func TestPowerCutLosesNothingAcknowledged(t *testing.T) {
	t.Parallel()
	seed := randtest.Seed(t)
	rng := rand.New(rand.NewPCG(seed, 5))
	l := newLedger()
	var down atomic.Bool
	target := receiver(t, func(w http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		// Respond with 500, because a 503 would slow down the lane and the test.
		if down.Load() || b[len(b)-1]%3 == 0 && r.Header.Get("X-Harepost-Attempt") == "1" {
			w.WriteHeader(500)
			return
		}
		l.mu.Lock()
		l.received[string(b)]++
		l.mu.Unlock()
	})
	o := testOptions(t, nil)
	o.Failed = nil // failures after the power cut do not matter
	var a AccountID
	fs := vfs.NewCrashableMem()
	cuts := randtest.Runs(t, 30)
	for cut := range cuts {
		o.FS = fs
		o.State.InMemoryDeliveries = 1 + rng.IntN(100)
		down.Store(rng.IntN(4) == 0)
		e, err := Open("data", o)
		if err != nil {
			t.Fatalf("start after cut %d: %v", cut, err)
		}
		if cut == 0 {
			a = newAccount(t, e)
		}
		checkReadable(t, e, a, l.acked, cut)
		stop := make(chan struct{})
		var senders sync.WaitGroup
		for range 8 {
			senders.Go(func() { l.send(e, a, target, stop) })
		}
		for range rng.IntN(80) {
			<-l.more
		}
		acked := l.snapshot() // before the cut: these must survive it
		fs = fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: rng.IntN(101), RNG: rng})
		close(stop)
		senders.Wait()
		if err := e.Close(); err != nil {
			t.Fatal(err)
		}
		l.acked = acked
	}
	down.Store(false)
	// The cuts need real time, in which retries become due while senders are busy.
	simulate(t, func(t *testing.T) {
		last := testOptions(t, fs)
		last.State = o.State
		e := openEngine(t, last)
		checkReadable(t, e, a, l.acked, cuts)
		duplicates := 0
		for mark, id := range l.acked {
			if d := await(t, e, a, id); d.Status != StatusDelivered {
				t.Errorf("%s ended as %s", mark, d.Status)
			}
			l.mu.Lock()
			if n := l.received[mark]; n == 0 {
				t.Errorf("%s was acknowledged and never received", mark)
			} else {
				duplicates += n - 1
			}
			l.mu.Unlock()
		}
		t.Logf("%d power cuts, %d acknowledged, 0 lost, %d received more than once", cuts, len(l.acked), duplicates)
		if r, err := e.state().Verify(); err != nil || len(r.Findings) > 0 {
			t.Errorf("verify: %v, %v", r.Findings, err)
		}
	})
}

func checkReadable(t *testing.T, e *Engine, a AccountID, acked map[string]DeliveryID, cut int) {
	t.Helper()
	for mark, id := range acked {
		d, err := e.Delivery(context.Background(), a, id, ReadOptions{Payload: true})
		if err != nil || string(d.Body) != mark {
			t.Fatalf("after cut %d: %s was acknowledged as %s: body %q, %v", cut, mark, id, d.Body, err)
		}
	}
}

// The first failed write or sync stops the engine and calls Options.Failed. No later send is
// acknowledged, and all earlier ones survive.
func TestFailingDiskEndsTheEngine(t *testing.T) {
	t.Parallel()
	seed := randtest.Seed(t)
	rng := rand.New(rand.NewPCG(seed, 6))
	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	for run := range randtest.Runs(t, 15) {
		mem := vfs.NewCrashableMem()
		broken := errors.New("the disk is broken")
		var failing atomic.Bool
		var after atomic.Int64
		after.Store(rng.Int64N(120))
		inject := errorfs.InjectorFunc(func(op errorfs.Op) error {
			if !failing.Load() || op.Kind.ReadOrWrite() != errorfs.OpIsWrite || after.Add(-1) > 0 {
				return nil
			}
			return broken
		})
		o := testOptions(t, errorfs.Wrap(mem, inject))
		failed := make(chan error, 1)
		o.Failed = func(err error) { failed <- err }
		e, err := Open("data", o)
		if err != nil {
			t.Fatal(err)
		}
		a := newAccount(t, e)
		failing.Store(true)
		l := newLedger()
		for n := 0; ; n++ {
			mark := fmt.Sprint(run, "-", n)
			r, err := e.Send(context.Background(), a, sendTo(target, mark))
			if err != nil {
				if !errors.Is(err, ErrUnknown) {
					t.Errorf("run %d: the send that failed got %v, want ErrUnknown", run, err)
				}
				break
			}
			l.ack(mark, r.ID)
		}
		if err := <-failed; err == nil {
			t.Error("failed without a reason")
		}
		if _, err := e.Send(context.Background(), a, sendTo(target, "late")); !errors.Is(err, ErrUnknown) {
			t.Errorf("run %d: a send after the failure got %v", run, err)
		}
		if e.Ready() == nil {
			t.Error("ready after the failure")
		}
		e.Close() // may return the failure
		o.FS = mem.CrashClone(vfs.CrashCloneCfg{})
		o.Failed = nil
		again, err := Open("data", o)
		if err != nil {
			t.Fatalf("run %d: start after the failure: %v", run, err)
		}
		checkReadable(t, again, a, l.acked, run)
		if err := again.Close(); err != nil {
			t.Error(err)
		}
	}
}

// The failure of the log alone stops the engine, without a later write that would find it.
func TestOneFailedSyncOfTheLogEndsTheEngineImmediately(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		var failing atomic.Bool
		o := testOptions(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileSyncData && strings.Contains(op.Path, "/"+walDir+"/") && failing.Swap(false) {
				return syscall.EIO
			}
			return nil
		})))
		failed := make(chan error, 1)
		o.Failed = func(err error) { failed <- err }
		e, err := Open("data", o)
		must.NoError(t, err)
		defer e.Close() // returns the failure
		a := newAccount(t, e)
		synctest.Wait() // until the next segment is prepared
		failing.Store(true)
		must.NoError(t, e.log.Append(walTerm, command.AppendDeleteDomain(nil, a, "none.example"), nil))
		synctest.Wait()
		select {
		case err := <-failed:
			if !errors.Is(err, syscall.EIO) {
				t.Errorf("the engine failed with %v", err)
			}
		default:
			t.Errorf("the engine has not failed; a sync has: %t", !failing.Load())
		}
	})
}

// On a full disk or an exhausted quota the engine refuses sends and waits for space.
func TestStateWaitsForSpaceOnFullDisk(t *testing.T) {
	t.Parallel()
	t.Run("disk", func(t *testing.T) { testStateWithoutSpace(t, syscall.ENOSPC) })
	t.Run("quota", func(t *testing.T) { testStateWithoutSpace(t, syscall.EDQUOT) })
}

func testStateWithoutSpace(t *testing.T, noSpace error) {
	var full atomic.Bool
	inject := errorfs.InjectorFunc(func(op errorfs.Op) error {
		if full.Load() && strings.HasSuffix(op.Path, ".sst") && op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			return noSpace
		}
		return nil
	})
	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	e := openEngine(t, testOptions(t, errorfs.Wrap(vfs.NewMem(), inject)))
	a := newAccount(t, e)
	full.Store(true)
	if err := e.state().FlushSoon(); err != nil {
		t.Fatal(err)
	}
	for e.state().NoSpace() == nil && e.core.Err() == nil {
		runtime.Gosched()
	}
	e.space.Check(e.state())
	if _, err := e.Send(context.Background(), a, sendTo(target, "x")); !errors.Is(err, ErrOverloaded) {
		t.Errorf("a send on a full disk: %v", err)
	}
	if err := e.Ready(); !errors.Is(err, ErrOverloaded) {
		t.Errorf("ready on a full disk: %v", err)
	}
	full.Store(false)
	if err := e.state().Flush(); err != nil {
		t.Fatalf("flush after space was freed: %v", err)
	}
	if err := e.core.Err(); err != nil {
		t.Errorf("after the disk was full: %v", err)
	}
}

// Without space for another segment, sends are refused but deliveries continue. Sends are accepted
// again when space is freed.
func TestFullDiskRefusesSendsAndDelivers(t *testing.T) {
	t.Parallel()
	var full atomic.Bool
	inject := errorfs.InjectorFunc(func(op errorfs.Op) error {
		if full.Load() && op.Kind == errorfs.OpCreate && strings.HasSuffix(op.Path, ".spare") {
			return syscall.ENOSPC
		}
		return nil
	})
	release := make(chan struct{})
	free := sync.OnceFunc(func() { close(release) })
	target := receiver(t, func(http.ResponseWriter, *http.Request) { <-release })
	o := testOptions(t, errorfs.Wrap(vfs.NewMem(), inject))
	o.LogSegmentBytes = 512 << 10 // holds the sends accepted before the log notices
	e := openEngine(t, o)
	t.Cleanup(free) // otherwise Close waits for the target
	a := newAccount(t, e)
	full.Store(true)
	var acked []DeliveryID
	body := make([]byte, 2000)
	if _, err := crand.Read(body); err != nil { // incompressible
		t.Fatal(err)
	}
	for n := 0; ; n++ {
		e.space.Check(e.state())
		r, err := e.Send(context.Background(), a, sendTo(target, string(body)))
		if errors.Is(err, ErrOverloaded) {
			break
		}
		if err != nil {
			t.Fatalf("send %d: %v", n, err)
		}
		acked = append(acked, r.ID)
		if n > 1000 {
			t.Fatal("a full disk refuses nothing")
		}
	}
	free()
	for _, id := range acked {
		if d := await(t, e, a, id); d.Status != StatusDelivered {
			t.Errorf("%s ended as %s on a full disk", id, d.Status)
		}
	}
	full.Store(false)
	// A flush truncates the log, which frees a segment.
	for e.space.IsShort() {
		if err := e.state().Flush(); err != nil {
			t.Fatal(err)
		}
		e.space.Check(e.state())
	}
	if _, err := e.Send(context.Background(), a, sendTo(target, "again")); err != nil {
		t.Errorf("send after space was freed: %v", err)
	}
}

// After the log has failed, an attempt could not be recorded and would be repeated.
func TestNoAttemptBeginsAfterAFailure(t *testing.T) {
	t.Parallel()
	var failing atomic.Bool
	inject := errorfs.InjectorFunc(func(op errorfs.Op) error {
		if failing.Load() && op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			return errors.New("the disk is broken")
		}
		return nil
	})
	o := testOptions(t, errorfs.Wrap(vfs.NewMem(), inject))
	o.MaxInFlight = 1
	failed := make(chan error, 1)
	o.Failed = func(err error) { failed <- err }
	began, proceed := make(chan struct{}, 100), make(chan struct{})
	target := receiver(t, func(http.ResponseWriter, *http.Request) {
		began <- struct{}{}
		<-proceed
	})
	e, err := Open("data", o)
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close() // may return the failure
	a := newAccount(t, e)
	for range cap(began) {
		if _, err := e.Send(context.Background(), a, sendTo(target, "x")); err != nil {
			t.Fatal(err)
		}
	}
	<-began
	failing.Store(true)
	if _, err := e.Send(context.Background(), a, sendTo(target, "x")); !errors.Is(err, ErrUnknown) {
		t.Fatalf("the send that failed got %v, want ErrUnknown", err)
	}
	<-failed
	close(proceed)
	awaitCondition(t, "the worker to become idle", func() bool {
		a := e.dispatcher().Activity()
		return a.Workers == a.Idle
	})
	if n := len(began); n != 0 {
		t.Errorf("%d attempts began after the failure", n)
	}
}

// A failed read of a lane's queue is retried, even on an idle engine.
func TestLaneIsReadAgain(t *testing.T) {
	t.Parallel()
	var broken atomic.Bool
	inject := errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileReadAt && strings.HasSuffix(op.Path, ".sst") && broken.CompareAndSwap(true, false) {
			return errors.New("this sector is hard to read")
		}
		return nil
	})
	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	simulate(t, func(t *testing.T) {
		var clock wallClock
		o := testOptions(t, errorfs.Wrap(vfs.NewMem(), inject))
		o.Now = clock.now
		o.State.CacheBytes = 1 // nothing stays in the cache
		e, a, r := reopenWithDelayedSend(t, o, target)
		broken.Store(true)
		clock.set(time.Hour)
		awaitCondition(t, "the read that fails", func() bool { return !broken.Load() })
		if d := await(t, e, a, r.ID); d.Status != StatusDelivered {
			t.Error(d.Status)
		}
	})
}
