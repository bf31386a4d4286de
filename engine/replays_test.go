package engine

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/test/must"
)

// setPortPaused pauses or resumes the destination of a port.
func (s keptShop) setPortPaused(port int, paused bool) {
	s.t.Helper()
	succeeds(s.t)(s.e.Destinations().Change(s.t.Context(), s.a, refToURL(s.t, s.at(port, "").URL), DestinationChange{Paused: &paused}))
	s.after(time.Second)
}

// replay replays deliveries, and lets a second pass.
func (s keptShop) replay(ids ...DeliveryID) {
	s.t.Helper()
	s.keep()
	for _, id := range ids {
		succeeds(s.t)(s.e.Replay(s.t.Context(), s.a, id))
	}
	s.after(time.Second)
	s.keep()
}

// requested returns the URIs of the requests to a port, without a prefix.
func (s keptShop) requested(port int, prefix string) string {
	s.egress.mu.Lock()
	defer s.egress.mu.Unlock()
	var list []string
	for _, r := range s.egress.requests {
		if int(r.Port) == port {
			list = append(list, strings.TrimPrefix(r.URI, prefix))
		}
	}
	return strings.Join(list, " ")
}

func TestCallbackOfAFailureWaitsForTheEndOfItsReplay(t *testing.T) {
	cancel := func(s keptShop, id DeliveryID) { succeeds(s.t)(s.e.Cancel(s.t.Context(), s.a, id)) }
	for name, c := range map[string]struct {
		path string
		end  func(keptShop, DeliveryID)
		want string
	}{
		"canceled before its attempt": {"/404", cancel, "delivered"},
		"canceled before a retry": {"/404,500", func(s keptShop, id DeliveryID) {
			s.setPortPaused(1, false)
			cancel(s, id)
		}, "delivered"},
		"delivered":      {"/404,200", func(s keptShop, _ DeliveryID) { s.setPortPaused(1, false) }, "canceled"},
		"rejected again": {"/404", func(s keptShop, _ DeliveryID) { s.setPortPaused(1, false) }, "canceled"},
	} {
		t.Run(name, func(t *testing.T) {
			eachKeeping(t, nil, func(t *testing.T, s keptShop) {
				s.setPortPaused(2, true)
				id := s.post(c.path, func(send *Send) { send.Policy.BaseDelay, send.Policy.MaxDelay = time.Hour, time.Hour })
				first := s.get(id).Attempts[0]
				s.setPortPaused(1, true)
				s.replay(id)
				s.setPortPaused(2, false)
				s.after(time.Minute)
				s.keep()
				must.Equal(t, "while the replay is pending", s.statuses(first.CallbackID, first.FailureCallbackID), "queued queued")
				c.end(s, id)
				s.after(2 * time.Minute)
				must.Equal(t, "after its end", s.statuses(first.CallbackID, first.FailureCallbackID), c.want+" "+c.want)
				must.Equal(t, "attempts of the callback", len(s.get(first.CallbackID).Attempts), 1)
			})
		})
	}
}

func TestFailedReplayBlocksItsKeyOnlyIfTheSendWasNeverDelivered(t *testing.T) {
	for path, want := range map[string]string{
		"/200,409": "rejected delivered", "/200,500": "dead_letter delivered", "/409": "rejected queued",
	} {
		t.Run(path[1:], func(t *testing.T) {
			eachKeeping(t, nil, func(t *testing.T, s keptShop) {
				id := s.postOnce(path, withKey)
				s.replay(id)
				s.replay(id)
				must.Equal(t, "the send and the next", s.statuses(id, s.postOnce("/200", withKey)), want)
			})
		})
	}
}

func TestStatisticsCountADeliveryOnceForEachResult(t *testing.T) {
	eachKeeping(t, nil, func(t *testing.T, s keptShop) {
		totals := func() string {
			s.e.AwaitViews()
			n := s.e.Stats().Report(s.a).Totals
			return fmt.Sprintf("%d accepted, %d delivered, %d failed, %d failed attempts", n.Accepted, n.Delivered, n.Failed, n.FailedAttempts)
		}
		retried := s.postOnce("/500", func(send *Send) { send.Policy.MaxAttempts = 2 })
		ids := []DeliveryID{retried, s.postOnce("/404", nil), s.postOnce("/200", nil)}
		ep := s.addEndpoint(fanout.Endpoint{Target: s.at(3, "/500")})
		msg := s.create("{}")
		s.drain()
		must.Equal(t, "at first", totals(), "4 accepted, 1 delivered, 3 failed, 4 failed attempts")
		s.resend(msg, ep)
		s.drain()
		s.replay(ids...)
		must.Equal(t, "after the same results", totals(), "4 accepted, 1 delivered, 3 failed, 8 failed attempts")
		s.replay(s.postOnce("/404,200", nil), s.postOnce("/200,404", nil))
		must.Equal(t, "after other results", totals(), "6 accepted, 3 delivered, 4 failed, 10 failed attempts")
	})
}

// startMove starts a job that moves deliveries from port 1 to port 4, and replays them, ten a second.
func (s keptShop) startMove(from, to string) JobID {
	s.t.Helper()
	j, err := s.e.Jobs().StartChange(s.t.Context(), s.a, Filter{}, &Change{From: s.at(1, from), Target: s.at(4, to), Replay: true}, 10)
	s.check(err)
	return j.ID
}

func TestChangeJobReplaysInOrderAndMovesWaitingDeliveriesFirst(t *testing.T) {
	for name, order := range map[string]func(int, *Send){
		"queue":       func(_ int, s *Send) { s.Queue = "q" },
		"key":         func(_ int, s *Send) { s.OrderingKey, s.SkipFailed = "k", true },
		"blocked key": func(i int, s *Send) { s.OrderingKey, s.SkipFailed = "k", i < 3 },
	} {
		t.Run(name, func(t *testing.T) {
			eachKeeping(t, nil, func(t *testing.T, s keptShop) {
				for i := range 8 {
					s.postOnce(fmt.Sprint("/404/0/", i), func(send *Send) { order(i, send) })
				}
				toOldURL, id := s.requested(1, ""), s.startMove("/404", "/200")
				synctest.Sleep(550 * time.Millisecond)
				s.keep()
				j := awaitJob(t, s.e, s.a, id)
				s.drain()
				must.Equal(t, "the requests", s.requested(4, "/200/0/"), "0 1 2 3 4 5 6 7")
				must.Equal(t, "the requests to the old URL", s.requested(1, ""), toOldURL)
				must.Equal(t, "matched, done and skipped", []int64{j.Matched, j.Done, j.Skipped}, []int64{8, 8, 0})
			})
		})
	}
}

func TestChangeJobChangesEachDeliveryOnceIfItFailsMeanwhile(t *testing.T) {
	eachKeeping(t, nil, func(t *testing.T, s keptShop) {
		// The job reaches the newest before it fails, and the oldest afterwards.
		due := s.e.Now().Add(time.Minute)
		for i := range 8 {
			s.postOnce(fmt.Sprint("/404/0/", i), func(send *Send) {
				if send.NotBefore = due; i > 0 && i < 7 {
					send.NotBefore = due.Add(time.Hour)
				}
			})
		}
		s.keep()
		synctest.Sleep(due.Sub(s.e.Now()) - 350*time.Millisecond)
		j, err := s.e.Jobs().StartChange(t.Context(), s.a, Filter{}, &Change{From: s.at(1, "/404/0"), Target: s.at(1, "/404/0/v2"), Replay: true}, 10)
		s.check(err)
		j = awaitJob(t, s.e, s.a, j.ID)
		s.after(time.Second)
		must.Equal(t, "requests to the new URL", strings.Count(s.requested(1, ""), "v2"), 2)
		must.Equal(t, "matched and done", []int64{j.Matched, j.Done}, []int64{8, 8})
	})
}

func TestJobThatRunsDeliveriesEarlyStartsAQueueInOrder(t *testing.T) {
	eachKeeping(t, nil, func(t *testing.T, s keptShop) {
		changeQueue(t, s.e, s.a, lane.QueueChange{Parallelism: 10})
		for i := range 8 {
			s.postOnce(fmt.Sprint("/200/0/", i), func(send *Send) { send.Queue, send.NotBefore = "q", s.e.Now().Add(oneDay) })
		}
		s.keep()
		succeeds(t)(s.e.Jobs().StartChange(t.Context(), s.a, Filter{}, &Change{NextAttemptAt: s.e.Now()}, 10))
		s.drain()
		must.Equal(t, "the requests", s.requested(1, "/200/0/"), "0 1 2 3 4 5 6 7")
	})
}
