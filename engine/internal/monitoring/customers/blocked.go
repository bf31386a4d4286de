package customers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/runner"
	"github.com/harepost/harepost/engine/internal/stored/inorder"
	"github.com/harepost/harepost/engine/internal/views/stats"
	"github.com/harepost/harepost/engine/state"
)

const (
	// blockersPerRead bounds one read, because a read delays a shutdown or a snapshot.
	blockersPerRead = 256

	// An account may have millions of blocked keys that are never used again. After maxIdleReads, a walk
	// therefore skips the keys behind which no delivery waits.
	maxIdleReads = 4

	// A search for blocked endpoints that passes more than maxFresh accounts and ordering keys is
	// reused for restFactor times as long as it took, as the board does with conditions.
	maxFresh   = 1000
	restFactor = 50
)

// A block is a message that has failed for good, and keeps an ordered endpoint's later ones waiting.
type block struct {
	since time.Time // the first of the failures that have led to it
	cause *fanout.FailedRequest
}

// blockOf returns nil if an endpoint's order is not blocked, or is about to be released.
func blockOf(st *state.State, a account.ID, ep *fanout.Endpoint, line *inorder.Line) (*block, error) {
	if !line.Blocked || !inorder.Blocks(ep) {
		return nil, nil
	}
	found, err := st.Find(a, line.Head)
	if errors.Is(err, state.ErrNotFound) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	d, err := delivery.View(found.Status, &found.Row)
	if err != nil || len(d.Attempts) <= found.Row.Base { // it has just been resent
		return nil, err
	}
	last := &d.Attempts[len(d.Attempts)-1]
	b := &block{since: d.Attempts[found.Row.Base].CreatedAt, cause: causeOf(&state.AttemptFailure{
		ID: fanout.AttemptID(d.ID, last), At: last.CreatedAt, Message: d.Message.ID, HTTPStatus: last.HTTPStatus, Error: last.Error,
	})}
	if stored := ep.FailingSince; !stored.IsZero() && stored.Before(b.since) { // it outlasts a resend that fails
		b.since = stored.Truncate(time.Millisecond)
	}
	return b, nil
}

// eachBlocker calls fn, outside a read, with the dead letters that block an account's ordering keys.
func (s *Service) eachBlocker(a account.ID, fn func(*delivery.Delivery) error) error {
	var after state.OrderID
	for reads := 0; reads == 0 || after != (state.OrderID{}); reads++ {
		var page []delivery.Delivery
		err := errors.Join(s.core.Err(), s.core.Read(func(st *state.State) (err error) {
			page, after, err = st.Blockers(a, after, blockersPerRead, reads >= maxIdleReads)
			return err
		}))
		for i := 0; i < len(page) && err == nil; i++ {
			err = fn(&page[i])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// eachAccount calls fn with an account, or with all. One's error does not stop the others.
func (s *Service) eachAccount(a account.ID, fn func(account.ID) error) error {
	accounts := []account.ID{a}
	if a == account.All {
		accounts = s.core.State().Directory().Accounts()
	}
	return runner.EachAccount(s.core.Context(), accounts, fn)
}

// A blockedList is a costly result of blockedEndpoints.
type blockedList struct {
	endpoints []stats.Subject
	until     time.Time // by the monotonic clock
}

// blockedEndpoints returns the endpoints of an account, or of all, whose order is blocked. After an
// error the result has the others. The caller must not change it.
func (s *Service) blockedEndpoints(a account.ID) (endpoints []stats.Subject, err error) {
	began, passed := time.Now(), 0
	if last, ok := s.manyBlocked.Load(a); ok && began.Before(last.(blockedList).until) {
		return last.(blockedList).endpoints, nil
	}
	err = s.eachAccount(a, func(a account.ID) error {
		passed++
		return s.eachBlocker(a, func(d *delivery.Delivery) error {
			passed++
			if !d.Message.ID.IsZero() {
				endpoints = append(endpoints, stats.Subject{Account: a, ID: d.Message.Endpoint})
			}
			return nil
		})
	})
	s.manyBlocked.Delete(a)
	if err == nil && passed > maxFresh {
		s.manyBlocked.Store(a, blockedList{endpoints, time.Now().Add(restFactor * time.Since(began))})
	}
	return endpoints, err
}

// failedEndpoints is stats.Collector.FailedEndpoints with the blocked endpoints as suspects. They
// make no attempts, so the statistics forget them after a day, or after a test event's success.
func (s *Service) failedEndpoints(a account.ID) (stats.Top, error) {
	top := s.stats.FailedEndpoints(a)
	endpoints, err := s.blockedEndpoints(a)
	counts := make(map[stats.Subject]int64, len(endpoints))
	for _, e := range endpoints {
		counts[e] = 0
	}
	top.List = slices.DeleteFunc(top.List, func(r stats.Ranked) (blocked bool) {
		if _, blocked = counts[r.Subject]; blocked {
			counts[r.Subject] = r.Count
		}
		return blocked
	})
	for _, e := range endpoints {
		top.List = append(top.List, stats.Ranked{Subject: e, Count: counts[e], FailuresInRow: 1})
	}
	slices.SortStableFunc(top.List, func(x, y stats.Ranked) int { return int(y.Count - x.Count) })
	return top, err
}

// BlockedTask returns the task that calls disable with every endpoint that is failing because it is
// blocked. A paused one is not failing. disableAfter only sets its pace.
func (s *Service) BlockedTask(disableAfter time.Duration, disable func(a account.ID, ep *fanout.Endpoint, since time.Time) error) runner.Task {
	step := func(ctx context.Context) error {
		if s.core.IsCopy() {
			return nil
		}
		endpoints, first := s.blockedEndpoints(account.All)
		for i := 0; i < len(endpoints) && ctx.Err() == nil; i++ {
			e, err := s.examine(endpoints[i])
			if e != nil && e.Health.Blocked && e.Health.State == fanout.StateFailing {
				err = disable(e.account, e.endpoint, e.Health.FailingSince)
			}
			runner.Advanced(ctx)
			if err != nil && first == nil {
				first = fmt.Errorf("endpoint %s: %w", fanout.EndpointPrefix.Format(endpoints[i].ID), err)
			}
		}
		return first
	}
	every := time.Minute
	if disableAfter >= 0 {
		every = min(max(disableAfter/10, time.Second), every)
	}
	return runner.Task{Name: "blocked_endpoints", Every: every, Leader: true, Step: runner.Periodic(step)}
}
