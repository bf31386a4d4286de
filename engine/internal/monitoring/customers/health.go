package customers

import (
	"cmp"
	"fmt"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/inorder"
	"github.com/harepost/harepost/engine/internal/views/stats"
	"github.com/harepost/harepost/engine/state"
)

const (
	day = 24 * time.Hour

	// lookBack is how far the history is searched for the last success. Each day costs a seek.
	lookBack = 28 * day
)

// Health returns the health of an endpoint, or fanout.ErrNotFound. Its cost is independent of the
// endpoint's backlog and traffic, except for one counter for each minute of the day with attempts.
func (s *Service) Health(a uint64, app, endpoint [20]byte) (fanout.Health, error) {
	view, err := s.catalog.ViewByID(account.ID(a), app)
	if err != nil {
		return fanout.Health{}, err
	}
	ep := view.Endpoint(endpoint)
	if ep == nil {
		return fanout.Health{}, fmt.Errorf("endpoint %s: %w", fanout.EndpointPrefix.Format(endpoint), fanout.ErrNotFound)
	}
	h, err := s.presentHealth(account.ID(a), ep)
	if err == nil {
		err = s.countLastDay(account.ID(a), ep, &h)
	}
	dropped, filterErr := s.countFiltered(new(state.HistoryCache), account.ID(a), ep)
	h.Filtered = dropped.count
	return h, cmp.Or(err, filterErr)
}

// presentHealth returns an endpoint's health without its last day.
func (s *Service) presentHealth(a account.ID, ep *fanout.Endpoint) (h fanout.Health, err error) {
	if ep.Polling {
		return s.pollingHealth(a, ep)
	}
	now := s.core.Now()
	until := now.Add(day) // attempts may be ahead of a clock that was set back
	if ep.Disabled {
		until = ep.UpdatedAt // the end of its backlog would hide the cause
	}
	var streak state.AttemptStreak
	var line inorder.Line
	var blocked *block
	var storedFrom delivery.ID
	err = s.core.Read(func(st *state.State) error {
		if streak, err = st.History().Streak(a, ep.App, ep.ID, now.Add(-lookBack), until); err == nil {
			line, err = st.OrderOfEndpoint(a, ep.ID)
		}
		if err == nil {
			blocked, err = blockOf(st, a, ep, &line)
		}
		if err == nil && len(streak.Failures) == 0 && streak.LastSuccess.IsZero() {
			storedFrom, err = st.History().CompleteFrom(a)
		}
		return err
	})
	if err != nil {
		return h, err
	}
	if len(streak.Failures) > 0 && streak.Failures[0].URL != ep.Target.URL {
		streak.Failures = nil // the present URL has not been tried
	}
	queue := s.destinations.Queue(state.LaneOfEndpoint(a, ep.ID))
	h = fanout.Health{LastSuccess: streak.LastSuccess, Waiting: queue.Waiting, Late: queue.Late}
	if line.Blocked {
		h.WaitingFor = inorder.Reason
	} else if !ep.Disabled {
		h.NextAttempt, h.WaitingFor = queue.NextAttempt, queue.WaitingFor
	}
	lastRequest := streak.LastSuccess
	if len(streak.Failures) > 0 {
		h.Cause = causeOf(&streak.Failures[0])
		lastRequest = h.Cause.At
	}
	if h.Blocked = blocked != nil; h.Blocked {
		h.Cause, h.BlockedSince = blocked.cause, blocked.since
	}
	droppedSince := s.droppedFailures(a, ep, storedFrom.Time(), queue.Pending, now)
	switch isRecent := now.Sub(lastRequest) < day; {
	case ep.Disabled:
		h.State, h.DisabledByServer = fanout.StateDisabled, ep.DisabledReason != ""
	case queue.Paused:
		h.State = fanout.StatePaused
	case h.Blocked:
		h.State, h.FailingSince = fanout.StateFailing, blocked.since
	case isDown(&streak) && (isRecent || queue.Pending > 0):
		h.State, h.FailingSince = fanout.StateFailing, streak.Since
		if stored := ep.FailingSince; streak.LastSuccess.IsZero() && !stored.IsZero() && stored.Before(now.Add(-lookBack)) {
			h.FailingSince = stored
		}
	case !droppedSince.IsZero():
		h.State, h.FailingSince = fanout.StateFailing, droppedSince
	case isRecent:
		h.State = fanout.StateHealthy
	default:
		h.State = fanout.StateIdle
	}
	return h, nil
}

// droppedFailures returns when an endpoint began to fail, if it is still dead and all its failures lie
// before storedFrom, so that retention may have dropped them. Otherwise it returns the zero time.
func (s *Service) droppedFailures(a account.ID, ep *fanout.Endpoint, storedFrom time.Time, pending int64, now time.Time) time.Time {
	first, last := s.stats.FailingSince(a, ep.ID, now)
	if last.Before(now) && last.Before(storedFrom) && (now.Sub(last) < day || pending > 0) {
		return first
	}
	// After a restart the statistics know only that the last attempt has failed, and not when.
	until, isSuspect := s.stats.SuspectUntil(stats.Subject{Account: a, ID: ep.ID})
	if ep.FailingSince.Before(storedFrom) && isSuspect && (now.Before(until) || pending > 0) {
		return ep.FailingSince
	}
	return time.Time{}
}

// countLastDay sets h.LastDay.
func (s *Service) countLastDay(a account.ID, ep *fanout.Endpoint, h *fanout.Health) error {
	first := s.core.Now().UTC().Truncate(time.Hour).Add(time.Hour - day)
	return s.core.Read(func(st *state.State) error {
		hours, err := st.History().Hours(a, ep.App, ep.ID, first, len(h.LastDay))
		for i, n := range hours {
			h.LastDay[i] = fanout.HourOfAttempts{Start: first.Add(time.Duration(i) * time.Hour), Success: n.Success, Fail: n.Fail}
		}
		return err
	})
}
