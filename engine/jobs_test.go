package engine

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/operations/jobs"
)

// A bulk replay gives each delivery a fresh budget: dead after three attempts,
// it fails twice more and is delivered by its sixth.
func TestBulkReplayGetsRetries(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	got := make(map[string]int)
	target := receiver(t, func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		id := r.Header.Get("X-Harepost-Delivery")
		if got[id]++; fmt.Sprint(got[id]) != r.Header.Get("X-Harepost-Attempt") {
			t.Errorf("request %d of %s has attempt header %s", got[id], id, r.Header.Get("X-Harepost-Attempt"))
		}
		if got[id] < 6 {
			w.WriteHeader(503)
		}
	})
	simulate(t, func(t *testing.T) {
		e := openEngine(t, testOptions(t, vfs.NewMem()))
		a, ctx := newAccount(t, e), context.Background()
		var ids []DeliveryID
		for range 30 {
			r, err := e.Send(ctx, a, sendTo(target, "x")) // three attempts
			if err != nil {
				t.Fatal(err)
			}
			ids = append(ids, r.ID)
		}
		for _, id := range ids {
			if d := await(t, e, a, id); d.Status != StatusDeadLetter || len(d.Attempts) != 3 {
				t.Fatalf("%s after %d attempts", d.Status, len(d.Attempts))
			}
		}
		j, err := e.Jobs().Start(ctx, a, JobReplay, Filter{}, 0)
		if err != nil {
			t.Fatal(err)
		}
		if j = awaitJob(t, e, a, j.ID); j.Done != int64(len(ids)) {
			t.Errorf("%+v", j)
		}
		for _, id := range ids {
			d := await(t, e, a, id)
			if d.Status != StatusDelivered || len(d.Attempts) != 6 {
				t.Errorf("replayed in bulk, %s is %s after %d attempts, want it delivered after 3 and 3", id, d.Status, len(d.Attempts))
			}
			for i, at := range d.Attempts {
				if at.Number != i+1 {
					t.Errorf("attempt %d is number %d", i+1, at.Number)
				}
			}
		}
		verifyState(t, e)
	})
}

// After the domain is deleted, each replayed delivery is rejected without a request.
func TestBulkReplayWithoutItsDomainEnds(t *testing.T) {
	t.Parallel()
	var reached atomic.Int64
	target := receiver(t, func(w http.ResponseWriter, _ *http.Request) {
		reached.Add(1)
		w.WriteHeader(503)
	})
	o := testOptions(t, vfs.NewMem())
	o.DevLoopback = false
	e := openEngine(t, o)
	a, ctx := newAccount(t, e), context.Background()
	verifyByHand(t, e, a, target.Host)
	ids := makeDeadLetters(t, e, a, target, 100)
	before := reached.Load()
	if err := e.Accounts().DeleteDomain(ctx, a, target.Host); err != nil {
		t.Fatal(err)
	}
	j, err := e.Jobs().Start(ctx, a, JobReplay, Filter{}, 0)
	if err != nil {
		t.Fatal(err)
	}
	if j = awaitJob(t, e, a, j.ID); j.Status != JobDone || j.Done != int64(len(ids)) {
		t.Errorf("%+v", j)
	}
	for _, id := range ids {
		d := await(t, e, a, id)
		if d.Status != StatusRejected || len(d.Attempts) != 2 || d.Attempts[1].Error != errorRemoved {
			t.Errorf("%s is %s after %d attempts: %s", id, d.Status, len(d.Attempts), d.Attempts[len(d.Attempts)-1].Error)
		}
	}
	if n := e.state().Pending(); n != 0 {
		t.Errorf("%d deliveries are pending: they loop", n)
	}
	if n := reached.Load() - before; n != 0 {
		t.Errorf("%d attempts reached a target whose domain was deleted", n)
	}
	verifyState(t, e)
}

// logRecorder is a log handler that records its messages.
type logRecorder struct {
	slog.Handler
	mu   sync.Mutex
	seen []string
}

func newLogRecorder() *logRecorder { return &logRecorder{Handler: quiet.Handler()} }

func (h *logRecorder) Handle(_ context.Context, r slog.Record) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	line := r.Message
	r.Attrs(func(a slog.Attr) bool { line += " " + a.String(); return true })
	h.seen = append(h.seen, line)
	return nil
}

func (h *logRecorder) has(text string) (line string, ok bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, line := range h.seen {
		if strings.Contains(line, text) {
			return line, true
		}
	}
	return "", false
}

// A job that is blocked by a full disk or the data limit resumes when space is freed.
func TestJobResumesWhenSpaceIsFreed(t *testing.T) {
	t.Parallel()
	var full atomic.Bool
	inject := errorfs.InjectorFunc(func(op errorfs.Op) error {
		if full.Load() && op.Kind == errorfs.OpCreate && strings.HasSuffix(op.Path, ".spare") {
			return syscall.ENOSPC
		}
		return nil
	})
	for name, c := range map[string]struct{ lose, give func(*Engine, AccountID) }{
		"the data is at its limit": {
			func(e *Engine, _ AccountID) { e.quota.SetFull(true, 0) },
			func(e *Engine, _ AccountID) { e.quota.SetFull(false, 0) },
		},
		"the disk is full": {
			func(e *Engine, a AccountID) {
				full.Store(true)
				for e.Ready() == nil { // until the log needs a segment that it cannot have
					s := sendTo(targetOf(t, "http://127.0.0.1:1/"), noise(1, 2000))
					s.NotBefore = e.core.Timestamp().Add(1 << 40)
					_, _ = e.Send(context.Background(), a, s)
					e.space.Check(e.state())
				}
			},
			func(e *Engine, _ AccountID) {
				full.Store(false)
				awaitCondition(t, "free space", func() bool {
					if err := e.state().Flush(); err != nil {
						t.Fatal(err)
					}
					e.space.Check(e.state())
					return e.Ready() == nil
				})
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			var m statusReceiver
			m.status.Store(503)
			target := receiver(t, m.serve)
			simulate(t, func(t *testing.T) {
				h := newLogRecorder()
				o := testOptions(t, errorfs.Wrap(vfs.NewMem(), inject))
				o.LogSegmentBytes = 512 << 10
				o.Logger = slog.New(h)
				e := openEngine(t, o)
				a, ctx := newAccount(t, e), context.Background()
				ids := makeDeadLetters(t, e, a, target, 80) // two steps
				m.status.Store(200)
				c.lose(e, a)
				j := newJob(t, e, a, JobReplay, -1) // as if started earlier; StartJob would refuse it now
				if err := e.core.Propose(ctx, 1, command.AppendPutJob(nil, &j)); err != nil {
					t.Fatal(err)
				}
				e.jobs.Wake()
				awaitCondition(t, "the job to fail for now", func() bool { _, ok := h.has("a job step failed"); return ok })
				if now, err := e.Jobs().Get(a, j.ID); err != nil || now.Status != JobRunning || now.Done != 0 {
					t.Errorf("while storage is full, the job is %+v, %v", now, err)
				}
				c.give(e, a)
				if j = awaitJob(t, e, a, j.ID); j.Status != JobDone || j.Done != int64(len(ids)) {
					t.Errorf("after space was freed, the job is %+v", j)
				}
				for _, id := range ids {
					if d := await(t, e, a, id); d.Status != StatusDelivered {
						t.Errorf("%s is %s", id, d.Status)
					}
				}
			})
		})
	}
}

// A job has at most one bounded step in the log, so other commands come before its next step. The
// test blocks the applier during the first step, which gives the job time to append more, and then
// sends.
func TestJobsAreDoneInBoundedSteps(t *testing.T) {
	t.Parallel()
	for _, k := range []JobKind{JobReplay, JobPurge, JobCancel} {
		t.Run(k.String(), func(t *testing.T) {
			e := openEngine(t, wholeLog(t))
			a, ctx := newAccount(t, e), context.Background()
			target := receiver(t, func(http.ResponseWriter, *http.Request) {})
			later := func() *Send {
				s := sendTo(target, "x")
				s.NotBefore = time.Now().Add(time.Hour)
				return s
			}
			const n = 4*jobs.MaxStepDeliveries + 1
			if k != JobCancel {
				expired(t, e, a, target, n)
			} else {
				sends := make([]*Send, n)
				for i := range sends {
					sends[i] = later()
				}
				sendBatch(e, a, sends...)
			}
			j := newJob(t, e, a, k, n)
			accepted := countLogged(t, e, command.KindAccept)
			sent := make(chan error, 1)
			unblock := blockApplier(t, e, command.AppendPutJob(nil, &j))
			awaitCondition(t, "the job to begin", func() bool { _, ok := e.state().Job(a, j.ID); return ok })
			e.jobs.Wake()
			awaitCondition(t, "its first step", func() bool { return countLogged(t, e, command.KindControl) > 0 })
			go func() {
				_, err := e.Send(ctx, a, later())
				sent <- err
			}()
			awaitCondition(t, "a send to be in the log beside a job", func() bool {
				return countLogged(t, e, command.KindAccept) > accepted
			})
			unblock()
			if err := <-sent; err != nil {
				t.Errorf("a send during a job: %v", err)
			}
			if j = awaitJob(t, e, a, j.ID); j.Done != n {
				t.Errorf("%+v", j)
			}
			var before, after, ids int
			logged(t, e, func(_ uint64, kind command.Kind, cmd []byte) {
				switch kind {
				case command.KindAccept:
					accepted--
				case command.KindControl:
					_, r, _ := command.Parse(cmd)
					c, err := command.ReadControl(&r)
					if err != nil {
						t.Fatal(err)
					}
					if len(c.IDs) > jobs.MaxStepDeliveries {
						t.Errorf("a step has %d deliveries, more than %d", len(c.IDs), jobs.MaxStepDeliveries)
					}
					if ids += len(c.IDs); accepted < 0 {
						after++
					} else {
						before++
					}
				}
			})
			if before != 1 || after < n/jobs.MaxStepDeliveries {
				t.Errorf("%d steps were in the log before the send and %d after it: it had to wait for more than one", before, after)
			}
			if ids != n {
				t.Errorf("the steps have %d deliveries, not %d", ids, n)
			}
		})
	}
}
