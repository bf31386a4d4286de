package schedules

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/coretest"
	"github.com/harepost/harepost/engine/internal/objects/catalog"
	"github.com/harepost/harepost/engine/internal/objects/vault"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/test/must"
)

// A refusingIntake counts its calls, and makes every run a missed one.
type refusingIntake struct {
	coretest.Space
	calls    int
	accounts []account.ID // for each run
}

func (in *refusingIntake) Ready() error { in.calls++; return nil }

func (in *refusingIntake) Prepare(_ context.Context, _ uint64, a account.ID, runs []*RunRequest) {
	for _, run := range runs {
		in.accounts, run.Err = append(in.accounts, a), core.ErrTooLarge
	}
}

func newService(t testing.TB) (*Service, *refusingIntake) {
	c, in := coretest.NewWithMemTable(t, 4<<20), new(refusingIntake)
	c.Space = in
	return New(c, catalog.New(c, vault.New(c, nil), catalog.Options{}), in, nil), in
}

// addAccount stores n schedules that are due in an hour. Only complete ones can run.
func addAccount(t testing.TB, s *Service, n int, complete bool) account.ID {
	c := command.Records{Account: coretest.NewAccount(t, s.core)}
	for i := range n {
		v := record.Schedule{ID: fmt.Sprint(i), Cron: "@hourly", PlannedFrom: coretest.Start, NextAt: coretest.Start.Add(time.Hour)}
		if c.Put(record.Schedules.KeyOf(&v), record.Schedules.Clear(&v)); complete {
			send := partsOf(v.ID, &Settings{}).send
			c.Put(record.ScheduledSends.KeyOf(&send), record.ScheduledSends.Clear(&send))
		}
		if len(c.Changes) >= 1000 || i == n-1 {
			coretest.Commit(t, s.core, command.AppendRecords(nil, &c))
			c.Changes = nil
		}
	}
	return c.Account
}

func (s *Service) stepUntilIdle() {
	for wait, ok := s.step(context.Background()); ok && wait == 0; {
		wait, ok = s.step(context.Background())
	}
}

func TestIdleSchedulesCostNoWork(t *testing.T) {
	n := 100_000
	if testing.Short() {
		n = 2000
	}
	s, in := newService(t)
	s.stepUntilIdle()
	if _, wakes := s.step(context.Background()); wakes {
		t.Error("the runner wakes without any schedule")
	}
	a := addAccount(t, s, n, false)
	s.core.SetTerm(2)
	s.stepUntilIdle()
	schedules := s.table.accounts[a]
	must.Equal(t, "schedules in the timetable", len(schedules.order), n)

	s.core.CloseReads() // a read would count as an error
	applied, moves := coretest.State(s.core).Applied(), schedules.sets+s.table.turns.sets
	for range 3599 {
		coretest.Advance(s.core, time.Second)
		if wait, _ := s.step(context.Background()); wait != time.Second {
			t.Fatalf("at %s the runner sleeps for %s", s.core.Now(), wait)
		}
	}
	must.Equal(t, "commands", coretest.State(s.core).Applied(), applied)
	must.Equal(t, "moves in the timetable", schedules.sets+s.table.turns.sets, moves)
	must.Equal(t, "reads", s.errors.Get(), 0)
	must.Equal(t, "calls of the intake", in.calls, 0)
}

func TestAccountsTakeTurns(t *testing.T) {
	s, in := newService(t)
	sizes := map[account.ID]int{}
	for _, n := range []int{600, 600, 1} {
		sizes[addAccount(t, s, n, true)] = n
	}
	coretest.Advance(s.core, time.Hour)
	s.stepUntilIdle()
	must.Equal(t, "runs", len(in.accounts), 1201)
	for _, a := range in.accounts[:2*turnSchedules+1] {
		delete(sizes, a)
	}
	must.Equal(t, "accounts without a run in the first round", len(sizes), 0)
}

func TestUnreadableScheduleIsReportedAndTriedAgain(t *testing.T) {
	s, in := newService(t)
	addAccount(t, s, 1, false)
	addAccount(t, s, 1, true)
	coretest.Advance(s.core, time.Hour)
	for tries := range uint64(2) {
		s.stepUntilIdle()
		must.Equal(t, "errors", s.errors.Get(), tries+1)
		coretest.Advance(s.core, errorWait)
	}
	must.Equal(t, "runs of the other schedule", len(in.accounts), 1)
}

// BenchmarkIdleStep measures all that 100,000 schedules cost in a second in which none is due.
func BenchmarkIdleStep(b *testing.B) {
	s, _ := newService(b)
	addAccount(b, s, 100_000, false)
	s.stepUntilIdle()
	b.ReportAllocs()
	for b.Loop() {
		s.step(context.Background())
	}
}
