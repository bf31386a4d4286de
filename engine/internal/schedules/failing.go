package schedules

import (
	"fmt"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/record"
)

const (
	// failingRuns is the number of overdue runs at which a schedule is failing. A frequent schedule's
	// runs leave its list long before they use up their attempts.
	failingRuns = 3

	schedulesPerRead = 256
)

// CountFailing returns the number of active schedules whose runs do not arrive, except in suspended
// accounts. It is no method, because package engine exports those.
func CountFailing(s *Service) (n int, err error) {
	for _, a := range s.core.State().Directory().Accounts() {
		for from, done := "", false; !done && s.admit(a) == nil; {
			if err := s.core.Err(); err != nil {
				return 0, err
			}
			page, err := s.schedules.List(a, fanout.Cursor[string]{From: from, Limit: schedulesPerRead}, nil)
			for i := 0; err == nil && i < len(page.Items); i++ {
				var failing bool
				if failing, err = s.isFailing(a, &page.Items[i]); failing {
					n++
				}
				from = page.Items[i].ID
			}
			if err != nil {
				return 0, fmt.Errorf("count the failing schedules of %s: %w", a, err)
			}
			done = page.Done
		}
	}
	return n, nil
}

// isFailing reports whether, after the last run that was delivered, one was given up or failingRuns
// are overdue.
func (s *Service) isFailing(a account.ID, v *record.Schedule) (bool, error) {
	if v.NextAt.IsZero() {
		return false, nil
	}
	var pending []time.Time // planned times, newest first
	for _, r := range v.Recent {
		status, err := s.statusOf(a, r.Delivery)
		if err != nil || status.Dead() {
			return err == nil, err
		}
		if status == delivery.Delivered {
			break
		}
		if status == delivery.Queued || status == delivery.Retrying {
			pending = append(pending, r.PlannedAt)
		}
	}
	if len(pending) < failingRuns {
		return false, nil
	}
	send, err := s.sends.Get(a, v.ID)
	if isGone(err) {
		return false, nil
	}
	due := s.core.Now().Add(-time.Duration(send.DelayMillis) * time.Millisecond)
	return err == nil && len(slices.DeleteFunc(pending, due.Before)) >= failingRuns, err
}
