package destinations

import (
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/delivery/profile"
	"github.com/harepost/harepost/engine/internal/delivery/schedbridge"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/condition"
	"github.com/harepost/harepost/internal/customer"
	"github.com/harepost/harepost/scheduler"
)

const (
	// overdueAfter is how long a delivery may be due before it is reported.
	overdueAfter = 15 * time.Minute

	// overdueWatchTime is the last part of overdueAfter, in which the leader watches the lane. A
	// backlog that drains after downtime or a pause is as old as one that is stuck.
	overdueWatchTime = 2 * time.Minute
)

// A front describes the first attempt of a lane, which has been due for long. It comes from the
// state, so that work which the scheduler has lost is noticed too.
type front struct {
	state.Queued
	at      time.Time
	pending int64 // of the lane

	inFlight bool
	timeout  time.Duration // if it is in flight

	isLimited bool // a rate, quota or parallelism is configured
	isLagging bool // an attempt that has not started is as late
}

// An overdueWatch compares the fronts of lanes over time.
type overdueWatch struct {
	mu    sync.Mutex // guards the fields below
	term  uint64
	lanes map[state.Lane]*watchedFront
}

type watchedFront struct {
	sample        front     // at the start of the period
	inFlightSince time.Time // when the sample's attempt was first seen in flight; zero if it is not
	losesGround   bool      // in the last period, the backlog has moved, but not caught up
}

// observe reports whether a lane is overdue: its front stands still, or moves too slowly.
func (w *watchedFront) observe(f *front) bool {
	passed, stands := f.at.Sub(w.sample.at), f.Position == w.sample.Position
	if !stands || !f.inFlight {
		w.inFlightSince = time.Time{}
	}
	if stands {
		w.sample.pending = f.pending // what piles up now says nothing about its speed later
	}
	switch {
	case passed < 0:
		*w = watchedFront{sample: *f}
	case stands && f.inFlight:
		if w.inFlightSince.IsZero() {
			w.inFlightSince = f.at
		}
		return w.losesGround || f.at.Sub(w.inFlightSince) >= f.timeout+overdueWatchTime
	case stands:
		return w.losesGround || passed >= overdueWatchTime
	case passed >= overdueWatchTime:
		w.losesGround = f.isLagging && !f.isLimited && f.Due-w.sample.Due < passed.Milliseconds() && f.pending >= w.sample.pending
		w.sample = *f
	}
	return w.losesGround
}

// update replaces the watched lanes of an account, or of account.All, and returns the overdue ones.
func (w *overdueWatch) update(term uint64, a account.ID, fronts map[state.Lane]*front) (overdue []state.Lane) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.term != term || w.lanes == nil {
		w.term, w.lanes = term, make(map[state.Lane]*watchedFront)
	}
	maps.DeleteFunc(w.lanes, func(l state.Lane, _ *watchedFront) bool {
		return (a == account.All || a == l.Account) && fronts[l] == nil
	})
	for l, f := range fronts {
		if w.lanes[l] == nil {
			w.lanes[l] = &watchedFront{sample: *f}
		}
		if w.lanes[l].observe(f) {
			overdue = append(overdue, l)
		}
	}
	return overdue
}

// reportOverdue reports the lanes whose work does not move, unless another condition explains that.
func (r *Reporter) reportOverdue(s *condition.Survey, explained map[state.Lane]bool) error {
	a, term, now := account.ID(s.Account), r.core.Term(), r.core.TrustedNow()
	fronts := make(map[state.Lane]*front)
	err := r.core.Read(func(st *state.State) error {
		if r.core.Clock.Lead() != 0 || st.NoSpace() != nil || r.core.Log.NoSpace() != nil {
			return nil // attempts wait for the clock or the disk
		}
		first, examined, err := st.DueBefore(a, now.Add(overdueWatchTime-overdueAfter).UnixMilli())
		s.Examined(examined)
		for l, q := range first {
			if explained[l] || r.isStopped(l) {
				continue
			}
			f, failure := r.examineFront(st, l, q, now)
			if f != nil {
				fronts[l] = f
			} else if failure != nil {
				err = failure
			}
		}
		return err
	})
	for _, l := range r.overdue.update(term, a, fronts) {
		f, name := fronts[l], r.NameOf(l)
		if c := r.core.CustomerOf(l.Account, name.String()); c != nil && c.Health.State == customer.Failing {
			continue
		}
		subject, text := r.subject(l.Account, name)
		cause := "Deliveries to " + text + " are long overdue"
		if f.inFlight && !f.isLagging {
			cause = "An attempt to " + text + " does not end"
		}
		s.Add(condition.Condition{
			Kind: condition.DeliveriesOverdue, Subject: subject, Since: time.UnixMilli(f.Due), Count: f.pending,
			Cause: cause + waiting(f.pending), Command: condition.Command("deliveries get", f.ID.String()),
		})
	}
	return err
}

// examineFront returns nil if the first attempt of a lane is meant to wait, or waits for an outage.
func (r *Reporter) examineFront(st *state.State, l state.Lane, q state.Queued, now time.Time) (*front, error) {
	found, err := st.Find(l.Account, q.ID)
	var rec delivery.Record
	if err == nil {
		err = found.Row.DecodeRecord(&rec)
	}
	v, _ := r.inspect().Lane(l)
	reason, _, waits := r.inspect().WaitingFor(l, schedbridge.Item(q.Position, q.URL, profile.Of(&rec).Unpaced))
	url, _ := st.Directory().Setting(state.Lane{Account: l.Account, Destination: q.URL})
	hasRate := v.Limits.Rate != 0 || v.Limits.Quota.Starts != 0 || url.Rate != 0 || url.Quota.Limit != 0
	hasParallelism := v.Limits.Parallelism != 0 || url.Parallelism != 0
	stored, _ := st.Backlog(l)
	f := &front{
		Queued: q, at: now, pending: max(stored.Pending+int64(v.Young), 1), inFlight: !waits, isLimited: hasRate || hasParallelism,
		isLagging: v.Waits && now.Sub(schedbridge.WallTime(v.OldestDue)) >= overdueAfter,
	}
	isMeant := reason == scheduler.RetryAfter || reason == scheduler.Rate && hasRate || reason == scheduler.Concurrency && hasParallelism
	isScheduled := v.Waits && int64(v.OldestDue) <= q.Due
	switch {
	case url.Paused, waits && (reason.IsOutage() || isMeant && isScheduled):
		return nil, nil
	case waits: // also if its row cannot be read
		return f, nil
	case errors.Is(err, state.ErrNotFound):
		return nil, nil
	case err != nil:
		return nil, err
	}
	f.timeout = rec.Policy.Timeout
	return f, nil
}
