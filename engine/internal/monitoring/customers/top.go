package customers

import (
	"cmp"
	"slices"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/views/stats"
)

// maxPassedOver bounds the subjects that one ranking examines besides those that it lists.
const maxPassedOver = 200

// BusiestApps returns the applications with the most messages in the last day. The account 0 stands
// for all.
func (s *Service) BusiestApps(a uint64, limit int) (fanout.Top[fanout.BusyApp], error) {
	counted := s.stats.BusiestApps(account.ID(a))
	top := fanout.Top[fanout.BusyApp]{Exact: counted.Exact, Complete: true, CountedSince: counted.CountedSince}
	for i, r := range counted.List {
		if len(top.List) == limit || i == limit+maxPassedOver {
			top.Complete = len(top.List) == limit
			break
		}
		owner, view, err := s.findApp(r.Account, r.ID)
		if err != nil {
			return top, err
		}
		if view != nil {
			top.List = append(top.List, fanout.BusyApp{Account: owner, App: nameApp(&view.App), Messages: r.Count})
		}
	}
	return top, nil
}

// FailingEndpoints returns the endpoints that are failing, and then others that have failed in the
// last day. Each part begins with the most failed attempts. The account 0 stands for all.
func (s *Service) FailingEndpoints(a uint64, limit int) (fanout.Top[fanout.EndpointReport], error) {
	counted, err := s.failedEndpoints(account.ID(a))
	top := fanout.Top[fanout.EndpointReport]{Exact: counted.Exact, CountedSince: counted.CountedSince}
	if err != nil {
		return top, err
	}
	failing, complete, err := s.findFailing(counted.List, limit)
	top.Complete = complete
	if err != nil {
		return top, err
	}
	listed := make(map[stats.Subject]bool, limit)
	add := func(e *examined) error {
		listed[stats.Subject{Account: e.account, ID: e.endpoint.ID}] = true
		if err := s.countLastDay(e.account, e.endpoint, &e.Health); err != nil {
			return err
		}
		top.List = append(top.List, e.EndpointReport)
		return nil
	}
	for _, e := range failing {
		if err := add(e); err != nil {
			return top, err
		}
	}
	for _, r := range counted.List[:min(len(counted.List), limit+maxPassedOver)] {
		if len(top.List) == limit {
			break
		}
		if listed[r.Subject] {
			continue
		}
		e, err := s.examine(r.Subject)
		if e != nil {
			err = add(e)
		}
		if err != nil {
			return top, err
		}
	}
	top.List = slices.DeleteFunc(top.List, func(e fanout.EndpointReport) bool {
		return e.Health.State != fanout.StateFailing && e.Health.FailedAttempts() == 0
	})
	slices.SortStableFunc(top.List, func(x, y fanout.EndpointReport) int {
		if x.Health.FailingSince.IsZero() != y.Health.FailingSince.IsZero() {
			return y.Health.FailingSince.Compare(x.Health.FailingSince) // the zero time comes last
		}
		return cmp.Compare(y.Health.FailedAttempts(), x.Health.FailedAttempts())
	})
	return top, nil
}

// findFailing returns the first suspects of a list that are failing, and reports whether it has
// examined enough of them to be sure.
//
// It clears the suspects that are not failing, and examines cleared ones last. Any number of them
// thus hide a failing endpoint only for some calls, of which the metrics make one every ten seconds.
func (s *Service) findFailing(list []stats.Ranked, limit int) (failing []*examined, complete bool, err error) {
	passed := 0
	for _, cleared := range [...]bool{false, true} {
		for i := range list {
			r := &list[i]
			if r.FailuresInRow == 0 || r.Cleared != cleared {
				continue
			}
			if len(failing) == limit || passed == maxPassedOver {
				return failing, cleared || len(failing) == limit, nil
			}
			e, err := s.examine(r.Subject)
			if err != nil {
				return nil, false, err
			}
			isFailing := e != nil && e.Health.State == fanout.StateFailing
			s.stats.SetCleared(r, !isFailing)
			if isFailing {
				failing = append(failing, e)
			} else {
				passed++
			}
		}
	}
	return failing, true, nil
}
