package schedules

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/objects/catalog"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/internal/cron"
)

// The bounds of a batch, and of an account's turn in it. A larger frame would delay the sends behind it.
const (
	batchSchedules = 512
	batchBytes     = 1 << 20
	turnSchedules  = 64
)

// A batch advances due schedules with one append to the log. It holds their locks until then.
type batch struct {
	service *Service
	term    uint64
	now     time.Time

	steps       []*step
	work, bytes int
}

// A step is what a batch does to one schedule.
type step struct {
	key
	now      time.Time
	due      time.Time       // in the timetable
	schedule record.Schedule // as it will be stored
	noted    []record.Run    // what the step adds to it
	request  *RunRequest     // nil if it makes no delivery
	err      error
}

func (st *step) note(r record.Run) { st.noted = append(st.noted, note(&st.schedule, r, st.now)) }

// gather lets the accounts take turns until the batch is full, or no schedule is due.
func (b *batch) gather() {
	s := b.service
	for ; !b.isFull(); b.work++ {
		a, ok := s.table.nextTurn(b.now)
		if !ok {
			return
		}
		switch err := s.admit(a); {
		case errors.Is(err, core.ErrUnauthorized):
			s.table.forget(a)
		case err != nil:
			s.table.postpone(a, b.now.Add(refusalWait))
		default:
			b.takeTurn(a)
		}
	}
}

func (b *batch) isFull() bool { return b.work >= batchSchedules || b.bytes >= batchBytes }

func (b *batch) takeTurn(a account.ID) {
	s := b.service
	var requests []*RunRequest
	for n := 0; n < turnSchedules && !b.isFull(); n++ {
		k, due, ok := s.table.take(a, b.now)
		if !ok {
			break
		}
		b.work++
		if !s.locks.TryLock(k) {
			s.table.lookAt(k, b.now.Add(lockWait))
			continue
		}
		st := &step{key: k, now: b.now, due: due}
		if !b.examine(st) {
			s.locks.Unlock(k)
			continue
		}
		b.steps = append(b.steps, st)
		if st.request != nil {
			requests, b.bytes = append(requests, st.request), b.bytes+len(st.request.Send.Body)
		}
	}
	if len(requests) > 0 {
		s.intake.Prepare(s.core.Context(), b.term, a, requests)
	}
	for _, o := range requests {
		b.bytes -= len(o.Send.Body) // a URL group multiplies it
		for _, p := range o.Accepts {
			b.bytes += len(p.Data)
		}
	}
}

// examine reads a schedule, and reports whether the step changes it. If not, it updates the timetable.
func (b *batch) examine(st *step) (changes bool) {
	s := b.service
	var err error
	st.schedule, err = s.read(st.key)
	switch v := &st.schedule; {
	case isGone(err):
		return false
	case err == nil && !isDue(v, b.now) && !isAhead(v.PlannedFrom, b.now):
		s.table.replace(b.term, st.key, v, b.now)
		return false
	case err == nil:
		err = b.advance(st)
	}
	if err != nil && s.admit(st.account) == nil && s.core.Err() == nil {
		s.errors.Inc()
		s.core.Logger.Error("a schedule cannot run; trying again in a minute", "account", st.account, "schedule", st.id, "error", err)
	}
	if err != nil {
		s.table.lookAt(st.key, b.now.Add(errorWait))
	}
	return err == nil
}

// advance moves a schedule past now, and decides on the latest time that has passed.
func (b *batch) advance(st *step) error {
	v := &st.schedule
	times, err := cron.Parse(v.Cron, v.Zone)
	if err != nil {
		return fmt.Errorf("this node cannot read its expression: %w", err)
	}
	first, wasDue := v.NextAt, isDue(v, b.now)
	plan(v, times, b.now)
	if !wasDue {
		return nil // the clock has gone back
	}
	planned, count := times.Through(first, b.now)
	if count > 1 {
		st.note(record.Run{PlannedAt: first, Outcome: record.RunMissed, Count: count - 1})
	}
	if v.SkipIfPending {
		if pending, err := b.service.dropFinished(st.account, v); err != nil {
			return err
		} else if pending {
			st.note(record.Run{PlannedAt: planned, Outcome: record.RunSkipped, Count: 1})
			return nil
		}
	}
	st.request = &RunRequest{ScheduleID: st.id, Number: v.Made, PlannedAt: planned, NextAt: v.NextAt}
	st.request.Send, _, err = b.service.readSend(st.key, true)
	return err
}

// dropFinished reports whether any run of a schedule is pending: runs on request can end in any
// order. It forgets the finished ones that note has kept beyond the list.
func (s *Service) dropFinished(a account.ID, v *record.Schedule) (anyPending bool, err error) {
	var kept []record.Run
	madeUp := makeUpRun(v.Recent)
	for i, r := range v.Recent {
		status, err := s.statusOf(a, r.Delivery)
		if err != nil {
			return false, err
		}
		isPending := status != 0 && !status.Final()
		anyPending = anyPending || isPending
		if isPending || i < maxRecent || i == madeUp {
			kept = append(kept, r)
		}
	}
	v.Recent = kept
	return anyPending, nil
}

// maxReasonBytes bounds the text that a missed run stores.
const maxReasonBytes = 200

// commands returns the commands of a step. The last one stores the schedule.
func (st *step) commands(manual bool) []core.Command {
	o := st.request
	if o != nil && o.Err != nil {
		st.note(record.Run{PlannedAt: o.PlannedAt, Outcome: record.RunMissed, Count: 1, Reason: fmt.Sprintf("%.*s", maxReasonBytes, o.Err)})
	} else if o != nil {
		st.note(record.Run{PlannedAt: o.PlannedAt, Outcome: record.RunMade, Count: 1, Manual: manual, Delivery: o.Accepts[len(o.Accepts)-1].InMemory.ID})
	}
	changes := command.Records{Account: st.account}
	changes.Put(record.Schedules.KeyOf(&st.schedule), record.Schedules.Clear(&st.schedule)) // it has no secret
	if o == nil || o.Err != nil {
		return []core.Command{{Data: command.AppendRecords(nil, &changes)}}
	}
	last := &o.Accepts[len(o.Accepts)-1]
	last.Data = command.AppendAttached(make([]byte, 0, len(last.Data)+len(changes.Changes[0].Value)+128), last.Data, []command.Records{changes})
	return o.Accepts
}

// isLasting reports whether the intake's refusal would not end by itself. Such a run is missed.
func isLasting(err error) bool {
	return errors.Is(err, core.ErrTooLarge) || errors.Is(err, core.ErrTooMany) || errors.Is(err, core.ErrNotFound)
}

// commit appends the steps, waits for their results, and releases their schedules.
func (b *batch) commit() {
	s := b.service
	var cmds []core.Command
	var owners []*step
	for _, st := range b.steps {
		if o := st.request; o != nil && o.Err != nil && !isLasting(o.Err) {
			st.err = o.Err
			continue
		}
		for _, cmd := range st.commands(false) {
			cmds, owners = append(cmds, cmd), append(owners, st)
		}
	}
	// Once the context has ended, the engine refuses the changes that the locks would keep out.
	s.core.SubmitAll(s.core.Context(), b.term, cmds, func(i int, r core.Result) bool {
		owners[i].err = cmp.Or(owners[i].err, r.Failure())
		return true
	})
	for _, st := range b.steps {
		if st.err == nil {
			s.count(st)
			s.table.replace(b.term, st.key, &st.schedule, b.now)
		} else {
			s.table.lookAt(st.key, st.due)
		}
		s.locks.Unlock(st.key)
	}
	for _, st := range b.steps {
		if st.err != nil {
			s.table.postpone(st.account, s.core.Now().Add(refusalWait))
		}
	}
	b.logMissed()
}

// logMissed logs one line for the missed runs of the batch, which after downtime has hundreds.
func (b *batch) logMissed() {
	var example []any
	runs := 0
	for _, st := range b.steps {
		for _, r := range st.noted {
			if st.err == nil && r.Outcome == record.RunMissed {
				runs += r.Count
				example = []any{"account", st.account, "schedule", st.id, "reason", reasonOf(&r)}
			}
		}
	}
	if runs > 0 {
		b.service.core.Logger.Warn("scheduled runs were missed", append([]any{"runs", runs}, example...)...)
	}
}

// count adds a committed step to the metrics.
func (s *Service) count(st *step) {
	for _, r := range st.noted {
		s.runs[r.Outcome].Add(r.Count)
	}
}

// RunNow makes a run besides the planned ones, also if the schedule is paused or its last run is
// pending. Its errors are ErrNotFound, and the errors of a send.
func (s *Service) RunNow(ctx context.Context, a account.ID, id string) (made delivery.ID, err error) {
	st := &step{key: key{a, id}, now: s.core.Now()}
	err = s.withLock(ctx, st.key, func() (err error) {
		term := s.core.Term()
		if err := cmp.Or(s.core.Space.Ready(), s.admit(a)); err != nil {
			return err
		}
		if st.schedule, err = catalog.ObjectsOf(s.catalog, record.Schedules).Get(a, id); err != nil {
			return err
		}
		if st.schedule.SkipIfPending {
			if _, err := s.dropFinished(a, &st.schedule); err != nil {
				return err
			}
		}
		st.request = &RunRequest{ScheduleID: id, Number: st.schedule.Made, PlannedAt: s.core.Timestamp(), NextAt: st.schedule.NextAt}
		if st.request.Send, _, err = s.readSend(st.key, true); err != nil {
			return err
		}
		defer s.core.BeginWrite().Done()
		s.intake.Prepare(s.core.Context(), term, a, []*RunRequest{st.request})
		if st.request.Err != nil {
			return st.request.Err
		}
		s.core.SubmitAll(s.core.Context(), term, st.commands(true), func(_ int, r core.Result) bool {
			err = cmp.Or(err, r.Failure())
			return true
		})
		return err
	})
	if err != nil {
		return delivery.ID{}, err
	}
	s.count(st)
	return st.schedule.Last, nil
}
