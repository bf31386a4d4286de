package engine

import (
	"context"
	"errors"
	"time"

	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/meter"
	"github.com/harepost/harepost/engine/internal/schedules"
)

// Schedules stores schedules, whose runs become deliveries at the times of a cron expression.
type Schedules = schedules.Service

// Types that the methods of Schedules take or return.
type (
	Schedule            = schedules.Schedule
	ScheduleSettings    = schedules.Settings
	ScheduleReadOptions = schedules.ReadOptions
	ScheduledSend       = schedules.Template
)

// Schedules returns the engine's service for schedules.
func (e *Engine) Schedules() *Schedules { return e.schedules }

// ScheduledSend checks s like [Engine.Send], and returns it for the settings of a schedule. Each
// run's first attempt follows its planned time after delay. The times and the idempotency key of s
// are left out. The result shares memory with s.
func (e *Engine) ScheduledSend(ctx context.Context, a AccountID, s *Send, delay time.Duration) (ScheduledSend, error) {
	if err := errors.Join(e.Ready(), e.admit(a)); err != nil {
		return ScheduledSend{}, err
	}
	if _, err := e.checkTargets(ctx, a, s); err != nil {
		e.core.Metrics.CountRefusal(meter.RefusedTarget)
		return ScheduledSend{}, err
	}
	t := ScheduledSend{Record: recordOf(s), Body: s.Body, Flow: s.Flow, Delay: delay}
	t.IdempotencyKey, t.ExpiresAt = "", 0
	_, err := e.prepareRun(a, sendOf(&t), e.opts.Now())
	return t, err
}

// sendOf is the reverse of recordOf.
func sendOf(t *ScheduledSend) *Send {
	return &Send{
		Target: t.Target, Method: t.Method, Headers: t.Headers, Body: t.Body, Policy: t.Policy, Sign: t.Sign,
		Metadata: t.Metadata, Labels: t.Labels, Params: t.Params, OrderingKey: t.OrderingKey, SkipFailed: t.SkipFailed,
		Flow: t.Flow, Callback: t.Callback, FailureCallback: t.FailureCallback,
	}
}

// prepareRun is prepare for a command that must leave space for its schedule.
func (e *Engine) prepareRun(a AccountID, s *Send, now time.Time) (core.Command, error) {
	p, err := e.prepare(a, s, nil, now)
	if err == nil && len(p.Data)+schedules.AttachedBytes > e.log.MostBytes() {
		err = ErrTooLarge
	}
	return p, err
}

// Prepare implements schedules.Intake. The runs count against the account's rate limit like a batch.
// They do not wait at the gate, because only one batch of them is in progress.
func (in intake) Prepare(ctx context.Context, term uint64, a AccountID, runs []*schedules.Order) {
	b := batch{engine: in.Engine, account: a, term: term, results: make([]SendResult, len(runs)), now: in.opts.Now()}
	for _, run := range runs {
		s := sendOf(&run.Send)
		s.ScheduleID, s.PlannedAt, s.NotBefore = run.ScheduleID, run.PlannedAt, run.PlannedAt.Add(run.Send.Delay)
		b.sends = append(b.sends, s)
	}
	b.takeTokens()
	b.limitFlows(ctx)
	for i, run := range runs {
		var p core.Command
		if run.Err = b.results[i].Err; run.Err == nil {
			p, run.Err = in.prepareRun(a, b.sends[i], b.now)
		}
		if run.Err == nil {
			in.chargeSpace(p)
			run.Accepts = append(run.Accepts, p)
		}
	}
}
