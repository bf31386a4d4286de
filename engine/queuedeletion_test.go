package engine

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/test/must"
)

// A refusingLog refuses the commands of one kind, after the first few.
type refusingLog struct {
	core.Log
	kind    command.Kind
	allowed atomic.Int64
	err     error
}

var errRefusedByTest = errors.New("refused by the test")

// replaceLog must be called in simulated time. The engine's goroutines are then asleep, and each takes
// one of these two locks before it reads the field again.
func replaceLog(e *Engine, l core.Log) {
	synctest.Sleep(0)
	e.core.Log = l
	e.run.WriteMetrics(io.Discard)
	e.dispatcher().Wake()
	synctest.Sleep(0)
}

func refuse(e *Engine, kind command.Kind, allowed int64, err error) *refusingLog {
	l := &refusingLog{Log: e.core.Log, kind: kind, err: err}
	l.allowed.Store(allowed)
	replaceLog(e, l)
	return l
}

func (l *refusingLog) refuses(cmd []byte) bool {
	kind, _, _ := command.Parse(cmd)
	return kind == l.kind && l.allowed.Add(-1) < 0
}

func (l *refusingLog) Append(term uint64, cmd []byte, cookie any) error {
	if l.refuses(cmd) {
		return l.err
	}
	return l.Log.Append(term, cmd, cookie)
}

func (l *refusingLog) AppendBatch(term uint64, batch []Proposal) error {
	if l.refuses(batch[0].Cmd) {
		return l.err
	}
	return l.Log.AppendBatch(term, batch)
}

const deletedBacklog = 2*command.MaxControlled + 1

// interruptDeletion fills the queue "q", and lets its deletion fail after the first cancellations.
func interruptDeletion(t *testing.T, e *Engine, a AccountID, target Target) (*refusingLog, Job) {
	t.Helper()
	enqueue(t, e, a, target, deletedBacklog, delayedByADay)
	log := refuse(e, command.KindControl, 1, errRefusedByTest)
	if n, err := e.Queues().Delete(t.Context(), a, "q", true, time.Time{}); !errors.Is(err, errRefusedByTest) || n != command.MaxControlled {
		t.Fatalf("%d are canceled: %v", n, err)
	}
	jobs, _ := e.Jobs().List(a)
	if len(jobs) != 1 || !jobs[0].DeletesQueue() || jobs[0].Remaining() != deletedBacklog-command.MaxControlled {
		t.Fatalf("the jobs are %+v", jobs)
	}
	return log, jobs[0]
}

func wantDeleted(t *testing.T, e *Engine, j Job) {
	t.Helper()
	j = awaitJob(t, e, j.Account, j.ID)
	if _, err := e.Queues().Get(j.Account, "q"); !errors.Is(err, ErrNotFound) || j.Status != JobDone || j.Done != deletedBacklog || e.state().Pending() != 0 {
		t.Errorf("the queue: %v; the job: %+v", err, j)
	}
}

func TestInterruptedDeletionOfQueueFinishesByItself(t *testing.T) {
	t.Parallel()
	target := receiver(t, func(http.ResponseWriter, *http.Request) { t.Error("a delivery was attempted") })
	t.Run("power cut", func(t *testing.T) {
		simulate(t, func(t *testing.T) {
			s := newShop(t, onCrashableDisk)
			_, j := interruptDeletion(t, s.e, s.a, target)
			s.cutPower(vfs.CrashCloneCfg{})
			s.restart()
			wantDeleted(t, s.e, j)
			s.verify()
		})
	})
	t.Run("failover", func(t *testing.T) {
		simulate(t, func(t *testing.T) {
			l := newSharedLog(1)
			first, second := l.member(), l.member()
			old, next := openMember(t, first, vfs.NewMem()), openMember(t, second, vfs.NewMem())
			first.lead(t)
			_, j := interruptDeletion(t, old, newAccount(t, old), target)
			first.follow(t)
			second.lead(t)
			wantDeleted(t, next, j)
		})
	})
	t.Run("client gone", func(t *testing.T) {
		simulate(t, func(t *testing.T) {
			s := newShop(t, inMemtable)
			enqueue(t, s.e, s.a, target, deletedBacklog, delayedByADay)
			ctx, cancel := context.WithCancel(t.Context())
			cancel()
			_, _ = s.e.Queues().Delete(ctx, s.a, "q", true, time.Time{})
			synctest.Sleep(0)
			jobs, _ := s.e.Jobs().List(s.a)
			wantDeleted(t, s.e, jobs[0])
		})
	})
}

func TestQueueInDeletionRefusesWhatItWouldCancel(t *testing.T) {
	t.Parallel()
	box := newPostbox(t, 500)
	simulate(t, func(t *testing.T) {
		s, ctx := newShop(t, inMemtable), asAdmin(t, "r")
		dead := await(t, s.e, s.a, enqueue(t, s.e, s.a, box.target, 1, func(s *Send) { s.Policy.MaxAttempts = 1 })[0])
		box.status.Store(200)
		log, j := interruptDeletion(t, s.e, s.a, box.target)

		send := sendTo(box.target, "x")
		send.Queue = "q"
		_, sendErr := s.e.Send(ctx, s.a, send)
		_, _, resumeErr := s.e.Queues().Change(ctx, s.a, "q", lane.QueueChange{Paused: new(false)}, false)
		_, _, createErr := s.e.Queues().Change(ctx, s.a, "q", lane.QueueChange{}, true)
		_, replayErr := s.e.Replay(ctx, s.a, dead.ID)
		_, changeErr := s.e.Jobs().Change(ctx, s.a, dead.ID, &Change{Replay: true, NextAttemptAt: s.e.Now()})
		for i, err := range []error{sendErr, resumeErr, createErr, replayErr, changeErr} {
			if !errors.Is(err, ErrOverloaded) {
				t.Errorf("call %d: %v", i, err)
			}
		}
		replay, err := s.e.Jobs().Start(ctx, s.a, JobReplay, Filter{}, 0)
		s.check(err)
		synctest.Sleep(2 * time.Minute)
		must.Equal(t, "the stalled jobs, without the waiting replay", stalledJobs(s.e, s.a), []string{j.ID.String()})

		log.allowed.Store(1 << 20)
		awaitJob(t, s.e, s.a, replay.ID)
		must.Equal(t, "the dead letter", await(t, s.e, s.a, dead.ID).Status, StatusDelivered)
		must.Equal(t, "the canceled deliveries", s.job(j.ID).Done, deletedBacklog)
	})
}

func TestCanceledDeletionLeavesQueuePausedWithTheRest(t *testing.T) {
	t.Parallel()
	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	simulate(t, func(t *testing.T) {
		s := newShop(t, inMemtable)
		log, j := interruptDeletion(t, s.e, s.a, target)
		succeeds(t)(s.e.Jobs().CancelJob(t.Context(), s.a, j.ID))
		log.allowed.Store(1 << 20)
		enqueue(t, s.e, s.a, target, 1, nil)
		synctest.Sleep(time.Minute)
		const left = deletedBacklog - command.MaxControlled + 1
		if q, err := s.e.Queues().Get(s.a, "q"); err != nil || !q.Paused || q.Lag != left {
			t.Fatalf("%+v, %v", q, err)
		}
		n, err := s.e.Queues().Delete(asAdmin(t, "again"), s.a, "q", true, time.Time{})
		s.check(err)
		must.Equal(t, "canceled by the next deletion", n, left)
		entries, _, err := s.e.trail.List(audit.Filter{}, audit.ID{}, 1)
		s.check(err)
		must.Equal(t, "the last audit entry", []any{entries[0].Action, entries[0].Actor.RequestID}, []any{audit.QueueDeleted, "again"})
	})
}
