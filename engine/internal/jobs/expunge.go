package jobs

import (
	"context"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/protocol"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/state"
)

// startExpunge queues a job that expunges an application's messages. An id bounds them, because a
// time would not separate the messages of the current millisecond.
func (s *Service) startExpunge(ctx context.Context, term uint64, a account.ID, app fanout.ID) (job.Job, error) {
	if err := s.core.RequireProtocol(protocol.Views, "expunge-all-contents"); err != nil {
		return job.Job{}, err
	}
	id, err := job.NewID()
	if err != nil {
		return job.Job{}, err
	}
	now := s.core.Timestamp()
	return s.enqueue(ctx, term, job.Job{
		ID: id, Account: a, Kind: job.Expunge, Messages: &fanout.Selection{Kind: fanout.Stored, App: app, Until: now},
		After: s.opts.NextID(now), Status: job.Running, Matched: -1, CreatedAt: now, UpdatedAt: now,
	})
}

// An erasePlan is the position of a job that expunges. It is only in memory: a new plan starts
// again, and skips the messages that are erased already.
type erasePlan struct {
	account account.ID
	term    uint64
	state   *state.State
	next    func() (step command.Erase, more bool, err error)
}

// stepExpunge is step for a job that expunges messages. After the last step it asks for another
// round, in which the application's next job starts.
func (s *Service) stepExpunge(ctx context.Context, j *job.Job) (time.Time, error) {
	term, plan := s.core.Term(), s.plans[j.ID]
	delete(s.plans, j.ID) // after an error, it would be past a step that is not committed
	var step command.Erase
	var more bool
	err := s.core.Read(func(st *state.State) (err error) {
		if plan.state != st || plan.term != term {
			plan = erasePlan{j.Account, term, st, state.PlanErase(st, j.Account, j.Messages.App, delivery.ID{}, j.After)}
		}
		step, more, err = plan.next()
		return err
	})
	if err != nil {
		return time.Time{}, err
	}
	step.At, step.Job, step.Last = s.core.Timestamp().UnixMilli(), j.ID, !more
	if err := s.core.Propose(ctx, term, command.AppendErase(nil, &step)); err != nil {
		return time.Time{}, err
	}
	if more {
		s.plans[j.ID] = plan
	} else {
		s.jobEnded(j.Account, j.ID)
	}
	return s.core.Now(), nil
}
