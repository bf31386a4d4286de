package schedules

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/runner"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/timezone"
)

const (
	// maxSleep bounds the wait for the next time, because timers do not notice a leap of the clock.
	maxSleep = time.Second

	// The waits after a refusal that may end soon, after a read that failed, and for a schedule's lock.
	refusalWait = time.Second
	errorWait   = time.Minute
	lockWait    = 5 * time.Millisecond
)

// Task returns the task that makes the due runs.
func (s *Service) Task() runner.Task {
	return runner.Task{
		Name: "schedules", Every: time.Minute, Leader: true, Wake: s.changed,
		EndTerm: func() { s.table.reset(0) },
		Step: func(ctx context.Context) (runner.Next, error) {
			if wait, ok := s.step(ctx); ok {
				return runner.In(wait), s.fillErr
			}
			return runner.Idle, s.fillErr
		},
	}
}

// step commits one batch of due runs. It returns the wait until the next step, unless only a change
// can bring more work.
func (s *Service) step(ctx context.Context) (wait time.Duration, ok bool) {
	term, now := s.core.Term(), s.core.Now()
	if !s.table.isValid(term, now) || !s.refillAt.IsZero() && !now.Before(s.refillAt) {
		s.fill(ctx, term, now)
		return 0, true
	}
	first, ok := s.table.firstTurn()
	switch {
	case !ok:
		return maxSleep, !s.refillAt.IsZero()
	case first.After(now):
		return min(first.Sub(now), maxSleep), true
	case s.core.Space.Ready() != nil:
		return refusalWait, true
	}
	defer s.core.BeginWrite().Done()
	b := batch{service: s, term: term, now: now}
	b.gather()
	b.commit()
	return 0, true
}

// fill replaces the timetable with the stored schedules.
func (s *Service) fill(ctx context.Context, term uint64, now time.Time) {
	s.table.reset(term)
	s.refillAt = time.Time{}
	moved := 0
	s.fillErr = runner.EachAccount(ctx, s.core.State().Directory().Accounts(), func(a account.ID) error {
		n, err := s.fillAccount(a, now)
		moved += n
		if err == nil {
			return nil
		}
		s.errors.Inc()
		s.refillAt = now.Add(errorWait)
		return fmt.Errorf("some schedules cannot be read, so they do not run: %w", err)
	})
	if moved > 0 {
		s.core.Logger.Info("schedules were planned with other time zone rules, and their next runs have moved", "schedules", moved, "zone_rules", timezone.Current().Version)
	}
}

// fillAccount adds an account's schedules, and returns how many of them the zone rules have moved.
func (s *Service) fillAccount(a account.ID, now time.Time) (moved int, err error) {
	var malformed error
	lower, upper := record.Schedules.Range()
	err = s.core.Read(func(st *state.State) error {
		if !st.Records().Used() {
			return nil
		}
		return st.Records().Visit(a, lower, upper, false, func(_, value []byte) (bool, error) {
			if v, err := record.Schedules.Decode(value, nil); err == nil {
				if applyZoneRules(&v) {
					moved++
				}
				s.table.add(key{a, v.ID}, &v, now)
			} else {
				malformed = err
			}
			return true, nil
		})
	})
	return moved, errors.Join(err, malformed)
}
