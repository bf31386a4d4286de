package jobs

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/objects/queues"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
)

// DeleteQueue starts the job that cancels a queue's deliveries and deletes it, unless that runs
// already, and waits for its end. It returns the number of canceled deliveries. After any error but
// lane.ErrQueueNotEmpty, a job that has started continues.
//
// Unless asOf is zero, it refuses a queue with a pending delivery that a dry run with that time has not counted.
func (s *Service) DeleteQueue(ctx context.Context, a account.ID, q *lane.Queue, asOf time.Time) (canceled int64, err error) {
	term, counted := s.core.Term(), delivery.Filter{Pending: true, Queue: q.Name, AsOf: asOf}
	for from, isLast := uint64(0), asOf.IsZero(); !isLast; {
		var ids []delivery.ID
		if ids, from, err = s.nextInQueue(a, &counted, from); err != nil {
			return 0, err
		}
		isLast = len(ids) < command.MaxControlled
	}
	if actor, given := audit.ActorOf(ctx); given {
		s.deleters.Store(queueKey{a, q.Name}, actor)
		defer s.deleters.Delete(queueKey{a, q.Name})
	}
	id, err := s.startDeletion(ctx, term, a, counted, q.Lag)
	if err != nil {
		return 0, err
	}
	err = s.await(ctx, term, jobKey{a, id}, func() (bool, error) {
		j, ok := s.core.State().Job(a, id)
		canceled = max(canceled, j.Done)
		if !ok { // it has ended, and newer jobs have displaced it
			if _, err := s.opts.Queues.Get(a, q.Name); errors.Is(err, core.ErrNotFound) {
				return true, nil
			} else if err != nil {
				return true, err
			}
		}
		if !ok || j.Status == job.Canceled {
			return true, fmt.Errorf("%w: %s, the deletion of %q, was canceled, and the queue stays paused", lane.ErrQueueNotEmpty, id, q.Name)
		}
		return j.Status == job.Done, nil
	})
	return canceled, err
}

type queueKey struct {
	account account.ID
	name    string
}

// startDeletion returns the job that deletes a queue. The number of queues bounds such jobs.
func (s *Service) startDeletion(ctx context.Context, term uint64, a account.ID, f delivery.Filter, lag int64) (job.ID, error) {
	defer s.locks.lockAccount(a)()
	if id := s.core.State().QueueDeletion(a, f.Queue); id != 0 {
		return id, nil
	}
	j, err := s.newJob(a, job.Cancel, f, nil, 0)
	if err != nil {
		return 0, err
	}
	j.Filter.Until, j.Matched, j.Request = time.Time{}, lag, 0 // see Job.DeletesQueue
	j, err = s.create(ctx, term, j)
	return j.ID, err
}

// maxFruitlessSteps bounds the steps in a row that cancel nothing. A delivery may finish just before one.
const maxFruitlessSteps = 10

// stepDeletion pauses a queue, cancels its next deliveries, or deletes it. Without the pause, each
// cancellation would start the next delivery. The caller has locked the account.
func (s *Service) stepDeletion(ctx context.Context, term uint64, w *work) (last bool, err error) {
	a, name := w.account, w.job.Filter.Queue
	if actor, ok := s.deleters.Load(queueKey{a, name}); ok {
		ctx = audit.WithActor(ctx, actor.(audit.Actor))
	}
	c := command.Control{Kind: job.Cancel, Account: a, At: s.core.Timestamp().UnixMilli(), Job: w.job.ID}
	from := w.nextTurn
	w.nextTurn = 0 // unless this step succeeds
	switch q, err := s.opts.Queues.Get(a, name); {
	case errors.Is(err, core.ErrNotFound):
		c.Last = true
	case err != nil:
		return false, err
	case q.Lag == 0: // a send that was admitted earlier can still join it
		if c.Last, err = s.opts.Queues.DeleteIfEmpty(ctx, term, a, name, w.job.Done); !c.Last {
			return false, err
		}
	case !q.Paused:
		return false, s.opts.Queues.Pause(ctx, a, name)
	default:
		c.IDs, from, err = s.nextInQueue(a, &w.job.Filter, from)
		if errors.Is(err, lane.ErrQueueNotEmpty) { // a send has joined it just before the job began
			stopped := w.job
			stopped.Status, stopped.UpdatedAt = job.Canceled, s.core.Timestamp()
			err = s.core.Propose(ctx, term, command.AppendPutJob(nil, &stopped))
			return err == nil, err
		} else if err != nil {
			return false, err
		}
	}
	changed, err := s.proposeIfReadable(ctx, term, &c, nil)
	if err != nil {
		return false, err
	}
	s.core.Metrics.CountControl(job.Cancel, changed, 0)
	w.fruitless++
	if changed > 0 || c.Last {
		w.nextTurn, w.fruitless = from, 0
	} else if w.fruitless >= maxFruitlessSteps {
		return false, fmt.Errorf("engine: the pending deliveries of the queue %q cannot be found: run harepost check", name)
	}
	return c.Last, nil
}

// nextInQueue returns the pending deliveries of a filter's queue from a turn on, and the turn after them.
// The error is lane.ErrQueueNotEmpty if the filter's AsOf leaves one of them out.
func (s *Service) nextInQueue(a account.ID, f *delivery.Filter, from uint64) (ids []delivery.ID, next uint64, err error) {
	err = s.core.Read(func(st *state.State) (err error) {
		ids, next, err = st.Queues().Pending(a, f.Queue, from, command.MaxControlled)
		return err
	})
	if err != nil || f.AsOf.IsZero() {
		return ids, next, err
	}
	_, err = s.selectDeliveries(a, ids, func(st *state.State, found *state.Stored) error {
		d, err := st.View(found)
		if err == nil && !d.Status.Final() && !f.Match(&d) {
			return fmt.Errorf("%w: %s has joined %q since it was counted", lane.ErrQueueNotEmpty, d.ID, f.Queue)
		}
		return err
	})
	return ids, next, err
}

// checkQueues returns queues.ErrDeleting if one of the deliveries belongs to a queue that is being
// deleted. Its replay would only turn a dead letter into a canceled delivery. The caller has locked them.
func (s *Service) checkQueues(a account.ID, ids []delivery.ID) error {
	memory := s.core.State()
	if len(memory.JobsWhere(a, func(j *job.Job) bool { return j.Status == job.Running && j.DeletesQueue() })) == 0 {
		return nil
	}
	_, err := s.selectDeliveries(a, ids, func(_ *state.State, f *state.Stored) error {
		var rec delivery.Record
		if err := f.Row.DecodeRecord(&rec); err != nil || !f.Status.Final() || memory.QueueDeletion(a, rec.Queue) == 0 {
			return err
		}
		return queues.ErrDeleting
	})
	return err
}
