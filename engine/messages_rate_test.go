package engine

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/fanout"
)

func (s *shop) setAppRate(rate int) {
	s.t.Helper()
	_, _, err := s.e.Catalog().UpdateApp(s.t.Context(), s.a, "shop", false, func(app *fanout.App) error { app.Rate = rate; return nil })
	s.check(err)
}

func TestApplicationRateLimitsEachEndpointWithoutItsOwn(t *testing.T) {
	t.Parallel()
	first, second, own := newPostbox(t, 200), newPostbox(t, 200), newPostbox(t, 200)
	simulate(t, func(t *testing.T) {
		s := newShop(t, nil)
		s.setAppRate(1)
		ep := s.addEndpoint(fanout.Endpoint{Target: first.target})
		s.addEndpoint(fanout.Endpoint{Target: second.target})
		s.addEndpoint(fanout.Endpoint{Target: own.target, Rate: 2})
		s.createMany(40)
		// wantRates counts for three seconds. A change takes effect at the next attempt.
		wantRates := func(what string, settle time.Duration, rates ...int) {
			t.Helper()
			synctest.Sleep(settle)
			boxes, before := []*postbox{first, second, own}, [3]int{}
			for i, box := range boxes {
				before[i] = len(box.received())
			}
			synctest.Sleep(3 * time.Second)
			for i, box := range boxes {
				if got := len(box.received()) - before[i]; got < 3*rates[i]-1 || got > 3*rates[i]+1 {
					t.Errorf("%s: endpoint %d got %d requests in 3 s, want %d a second", what, i, got, rates[i])
				}
			}
		}
		wantRates("at first", 0, 1, 1, 2)
		if shown, err := s.e.Destinations().Matching(s.a, DestinationRef{FlowKey: fanout.EndpointPrefix.Format(ep)}); err != nil || shown[0].Rate != 1 {
			t.Errorf("the destination is shown as %+v, %v, want the rate 1", shown, err)
		}
		s.restart()
		wantRates("after a restart", 0, 1, 1, 2)
		s.setAppRate(4)
		wantRates("after a change", time.Second, 4, 4, 2)
		s.setAppRate(0)
		synctest.Sleep(2 * time.Second)
		if got := len(first.received()); got != 40 {
			t.Errorf("without a rate, %d of 40 messages have arrived", got)
		}
	})
}

// A task that queued its resends faster could not be canceled.
func TestTaskKeepsToTheApplicationsRate(t *testing.T) {
	t.Parallel()
	box := newPostbox(t, 200)
	simulate(t, func(t *testing.T) {
		s := newShop(t, nil)
		s.setAppRate(1)
		s.createMany(10)
		id := s.startTask(fanout.Missing, s.addEndpoint(fanout.Endpoint{Target: box.target}))
		synctest.Sleep(3 * time.Second)
		if j := s.job(id); j.Done == 0 || j.Done > 5 {
			t.Errorf("the task has queued %d resends in 3 s", j.Done)
		}
	})
}
