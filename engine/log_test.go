package engine

import (
	"bytes"
	"context"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/wal"
)

// wholeLog returns testOptions with a log that is never truncated, for use with logged.
func wholeLog(t testing.TB) Options {
	o := testOptions(t, vfs.NewMem())
	o.LogSegmentBytes = 4 << 20
	return o
}

// logged calls fn with every command in the engine's log so far, in order.
func logged(t testing.TB, e *Engine, fn func(index uint64, k command.Kind, cmd []byte)) {
	t.Helper()
	err := e.log.(walLog).Log.Replay(0, func(entry wal.Entry) error {
		k, _, err := command.Parse(entry.Data)
		if err == nil {
			fn(uint64(entry.Index), k, entry.Data)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// A blockingCookie blocks the applier until the test receives from done.
type blockingCookie struct{ done chan struct{} }

func (c *blockingCookie) Delivery() *state.InMemory { return nil }
func (c *blockingCookie) Applied(*state.Entry)      {}
func (c *blockingCookie) Finish(error)              { c.done <- struct{}{} }

// blockApplier applies cmd and then blocks the applier until unblock is called. Later commands
// become durable, but their proposers keep waiting.
func blockApplier(t testing.TB, e *Engine, cmd []byte) (unblock func()) {
	t.Helper()
	applied := &blockingCookie{done: make(chan struct{})}
	if err := e.log.Append(1, cmd, applied); err != nil {
		t.Fatal(err)
	}
	unblock = sync.OnceFunc(func() { <-applied.done })
	t.Cleanup(unblock) // otherwise Close waits for the applier
	return unblock
}

// countLogged is how many commands of a kind are in the log.
func countLogged(t testing.TB, e *Engine, kind command.Kind) (n int) {
	t.Helper()
	logged(t, e, func(_ uint64, k command.Kind, _ []byte) {
		if k == kind {
			n++
		}
	})
	return n
}

// metric is the value of one line of the engine's metrics.
func metric(t testing.TB, e *Engine, name string) float64 {
	t.Helper()
	var page bytes.Buffer
	e.WriteMetrics(&page)
	for line := range strings.Lines(page.String()) {
		if value, ok := strings.CutPrefix(line, name+" "); ok {
			v, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
			if err != nil {
				t.Fatal(err)
			}
			return v
		}
	}
	t.Fatalf("no line %s in\n%s", name, page.String())
	return 0
}

// appends is a Log that counts the calls of its append methods.
type appends struct {
	Log
	single, batches, commands int
}

func (l *appends) Append(term uint64, cmd []byte, cookie any) error {
	l.single++
	return l.Log.Append(term, cmd, cookie)
}

func (l *appends) AppendLater(term uint64, cmd []byte, cookie any) error {
	l.single++
	return l.Log.AppendLater(term, cmd, cookie)
}

func (l *appends) AppendBatch(term uint64, batch []Proposal) error {
	l.batches++
	l.commands += len(batch)
	return l.Log.AppendBatch(term, batch)
}

// tapped returns a second engine that shares e's state and log, and counts its own appends.
// It starts no goroutines and relies on e's.
func tapped(e *Engine) (*Engine, *appends) {
	l := &appends{Log: e.log}
	beside := newEngine(e.dir, e.opts)
	beside.log, beside.core.Log = l, l
	beside.space, beside.quota = e.space, e.quota
	beside.current.Store(e.state())
	beside.core.SetTerm(e.core.Term())
	return beside, l
}

// expired makes n dead letters without a target: they had expired before
// their first attempt.
func expired(t testing.TB, e *Engine, a AccountID, target Target, n int) {
	t.Helper()
	for left := n; left > 0; {
		sends := make([]*Send, min(left, 500))
		for i := range sends {
			sends[i] = sendTo(target, "x")
			sends[i].ExpiresAt = time.Unix(1, 0)
		}
		for _, r := range sendBatch(e, a, sends...) {
			if r.Err != nil {
				t.Fatal(r.Err)
			}
		}
		left -= len(sends)
	}
	awaitCondition(t, "all to be dead letters", func() bool {
		got, err := e.Jobs().CountMatching(context.Background(), a, JobPurge, Filter{})
		return err == nil && got == int64(n)
	})
}

// newJob returns a job over all deliveries of an account, for the test to commit.
func newJob(t testing.TB, e *Engine, a AccountID, k JobKind, matched int64) Job {
	t.Helper()
	id, err := job.NewID()
	if err != nil {
		t.Fatal(err)
	}
	now := e.core.Timestamp()
	f := Filter{Dead: k != JobCancel, Pending: k == JobCancel}
	f.Until = now.Add(time.Millisecond)
	return Job{ID: id, Account: a, Kind: k, Filter: f, Status: JobRunning, Matched: matched, CreatedAt: now, UpdatedAt: now}
}
