package engine

import (
	"testing"
	"time"

	"github.com/harepost/harepost/engine/fanout"
)

func TestMessageAcceptedDuringLeapShowsItsCorrectedRetry(t *testing.T) {
	t.Parallel()
	box := newPostbox(t, 500)
	simulate(t, func(t *testing.T) {
		s := newLeapingShop(t, nil)
		ep := s.addEndpoint(fanout.Endpoint{Target: box.target})
		s.clock.set(oneYear)
		msg := s.create("{}")
		s.awaitStatus(msg, ep, StatusRetrying)
		s.clock.set(0)
		letPass(5 * time.Second)
		page, err := s.e.History().Destinations(t.Context(), s.a, s.app, msg, fanout.Cursor[fanout.ID]{})
		s.check(err)
		if got, want := page.Items[0].Next, s.delivery(msg, ep).NextAttemptAt; !got.Equal(want) || time.Until(got) > 2*time.Hour {
			t.Errorf("the message's next attempt is at %v, and its delivery's at %v", got, want)
		}
	})
}

func TestJobSinceAFutureTimeReachesDeadLettersOfALeap(t *testing.T) {
	t.Parallel()
	box := newPostbox(t, 404)
	simulate(t, func(t *testing.T) {
		s := newLeapingShop(t, nil)
		s.clock.set(oneYear)
		id := s.send(box.target, nil).ID
		s.expect(id, StatusRejected)
		s.clock.set(0)
		letPass(5 * time.Second)
		box.status.Store(200)
		_, err := s.e.StartJob(t.Context(), s.a, JobReplay, Filter{Since: time.Now().Add(time.Hour)}, 0)
		s.check(err)
		s.expect(id, StatusDelivered)
	})
}
