package engine

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

// A keptShop is a shop that moves its data between the steps of a test; see eachKeeping.
type keptShop struct {
	*callbackShop
	keep func()
}

// eachKeeping runs a test three times. Its shop keeps the data in memory, writes it to disk, or restarts.
func eachKeeping(t *testing.T, change func(*Options), test func(*testing.T, keptShop)) {
	for name, keep := range map[string]func(*shop){
		"in memory": func(*shop) {},
		"on disk":   func(s *shop) { s.check(s.e.state().Flush()) },
		"restart":   (*shop).restart,
	} {
		t.Run(name, func(t *testing.T) {
			simulateCallbacks(t, change, func(t *testing.T, s *callbackShop) {
				test(t, keptShop{s, func() { keep(s.shop) }})
				s.verify()
			})
		})
	}
}

// postOnce sends to a path with one attempt and no callbacks, and lets a second pass.
func (s keptShop) postOnce(path string, change func(*Send)) DeliveryID {
	s.t.Helper()
	return s.post(path, func(send *Send) {
		send.Policy.MaxAttempts, send.Callback, send.FailureCallback = 1, nil, nil
		if change != nil {
			change(send)
		}
	})
}

// age lets time pass, and retention act on it.
func (s keptShop) age(d time.Duration) {
	s.t.Helper()
	s.keep()
	s.skip(d)
	synctest.Sleep(3 * time.Minute)
	s.keep()
}

// statuses returns the statuses of deliveries, with "gone" for a deleted one.
func (s keptShop) statuses(ids ...DeliveryID) string {
	s.t.Helper()
	var list []string
	for _, id := range ids {
		d, err := s.e.Delivery(s.t.Context(), s.a, id, ReadOptions{})
		if errors.Is(err, ErrNotFound) {
			list = append(list, "gone")
			continue
		}
		s.check(err)
		list = append(list, d.Status.String())
	}
	return strings.Join(list, " ")
}

// failMessage returns the id of a message's dead letter.
func (s keptShop) failMessage(ep fanout.ID) DeliveryID {
	s.t.Helper()
	return s.awaitStatus(s.create("{}"), ep, StatusDeadLetter).ID
}

// By default, a send's dead letter is never dropped.
func TestDeadLettersOfSendsAreKeptAndReplayableAfterYears(t *testing.T) {
	eachKeeping(t, func(o *Options) { o.RetainPayload = time.Hour }, func(t *testing.T, s keptShop) {
		body := noise(1, 4000)
		dead := s.postOnce("/500,200", func(send *Send) { send.Body, send.FailureCallback = []byte(body), s.callback("/404,200") })
		callback := s.get(dead).Attempts[0].FailureCallbackID
		rejected := s.postOnce("/404,200", func(send *Send) { send.QStash.Enabled = true })
		delivered := s.postOnce("/200", nil)
		late := s.postOnce("/500,200", func(send *Send) { send.NotBefore = s.e.Now().Add(2 * oneDay) })
		s.age(3 * oneDay)
		s.age(1000 * oneDay)
		must.Equal(t, "after years", s.statuses(dead, callback, rejected, late, delivered), "dead_letter rejected rejected dead_letter gone")
		must.Equal(t, "the body", string(s.get(dead).Body), body)

		for _, id := range []DeliveryID{callback, dead, rejected, late} {
			succeeds(t)(s.e.Replay(t.Context(), s.a, id))
			s.after(time.Second)
			must.Equal(t, "after a replay", s.statuses(id), "delivered")
		}
	})
}

func TestOldDeadLetterBlocksItsOrderingKeyUnlessItHasARetention(t *testing.T) {
	for retention, want := range map[time.Duration]string{0: "dead_letter queued", 30 * oneDay: "gone delivered"} {
		t.Run(retention.String(), func(t *testing.T) {
			eachKeeping(t, func(o *Options) { o.RetainDead = retention }, func(t *testing.T, s keptShop) {
				dead, next := s.postOnce("/500", withKey), s.postOnce("/200", withKey)
				s.age(29 * oneDay)
				must.Equal(t, "after 29 days", s.statuses(dead, next), "dead_letter queued")
				s.age(3 * oneDay)
				must.Equal(t, "after 32 days", s.statuses(dead, next), want)
			})
		})
	}
}

func TestDeadLetterThatWasStoredWithARetentionIsKeptWithoutIt(t *testing.T) {
	eachKeeping(t, func(o *Options) { o.RetainDead = 30 * oneDay }, func(t *testing.T, s keptShop) {
		dead := s.postOnce("/500", nil)
		s.age(29 * oneDay)
		s.opts.RetainDead = 0
		s.restart()
		s.age(100 * oneDay)
		must.Equal(t, "the dead letter", s.statuses(dead), "dead_letter")
	})
}

func TestDeadLetterOfAMessageIsDroppedWithTheMessage(t *testing.T) {
	eachKeeping(t, nil, func(t *testing.T, s keptShop) {
		ep := s.addEndpoint(fanout.Endpoint{Target: s.at(3, "/500")})
		older, send := s.failMessage(ep), s.postOnce("/500", nil)
		s.age(3 * oneDay)
		newer := s.failMessage(ep)
		s.age(86 * oneDay)
		must.Equal(t, "after 89 days", s.statuses(older, send, newer), "dead_letter dead_letter dead_letter")
		s.age(3 * oneDay)
		must.Equal(t, "after 92 days", s.statuses(older, send, newer), "gone dead_letter dead_letter")
		s.age(3 * oneDay)
		must.Equal(t, "after 95 days", s.statuses(older, send, newer), "gone dead_letter gone")
	})
}

func TestMessageThatFailsAfterItsRetentionLeavesNoDeadLetter(t *testing.T) {
	eachKeeping(t, func(o *Options) { o.FanOut.RetainMessages = time.Hour }, func(t *testing.T, s keptShop) {
		ep := s.addEndpoint(fanout.Endpoint{Target: s.at(3, "/500")})
		s.setPaused(ep, true)
		id := s.delivery(s.create("{}"), ep).ID
		s.age(5 * oneDay)
		must.Equal(t, "while it is pending", s.statuses(id), "queued")
		s.setPaused(ep, false)
		s.drain()
		s.age(2 * time.Hour)
		must.Equal(t, "after its failure", s.statuses(id), "gone")
	})
}

// Release 0.10.0 drops a message without its dead letters.
func TestDeadLetterThatHasOutlivedItsMessageIsDroppedAfterAStart(t *testing.T) {
	simulateCallbacks(t, nil, func(t *testing.T, shop *callbackShop) {
		s := keptShop{shop, func() {}}
		orphan, send := s.failMessage(s.addEndpoint(fanout.Endpoint{Target: s.at(3, "/500")})), s.postOnce("/500", nil)
		s.age(29 * oneDay)
		succeeds(t)(s.e.state().PlanDropHistory(s.a, state.HistoryCutoffs{Before: s.e.Now().UnixMilli()}, func(c *command.DropHistory) error {
			return s.e.core.Propose(t.Context(), s.e.core.Term(), command.AppendDropHistory(nil, c))
		}))
		s.opts.FanOut.RetainMessages = 7 * oneDay
		s.restart()
		s.age(0)
		must.Equal(t, "the dead letters", s.statuses(orphan, send), "gone dead_letter")
	})
}

func TestSizeLimitDropsDeadLettersLastAndSaysSo(t *testing.T) {
	harnesstest.Long(t)
	eachKeeping(t, func(o *Options) { o.MaxDataBytes, o.LogBytes = 5<<20, 1<<20 }, func(t *testing.T, s keptShop) {
		advice := ""
		flood := func(path string) { // 8 MB
			for i := range 250 {
				send := sendTo(s.at(1, path), noise(i, 32<<10))
				if _, err := s.e.Send(t.Context(), s.a, send); !errors.Is(err, ErrStorageFull) {
					s.check(err)
				}
				synctest.Sleep(time.Second)
				low := s.e.Conditions().Local()
				for _, c := range low.Of(condition.StorageLow) {
					advice = c.Cause
				}
			}
			s.keep()
		}
		dead, delivered := s.postOnce("/500", nil), s.postOnce("/200", nil)
		flood("/200")
		must.Equal(t, "after delivered sends", s.statuses(dead, delivered), "dead_letter gone")
		flood("/404")
		must.Equal(t, "after dead letters", s.statuses(dead), "gone")
		if !strings.HasSuffix(advice, "the oldest dead letters are deleted.") {
			t.Errorf("the warning is %q", advice)
		}
	})
}

func TestOldDeadLettersCauseAWarningOnlyIfDeliveriesWaitForThem(t *testing.T) {
	eachKeeping(t, nil, func(t *testing.T, s keptShop) {
		warnings := func() (text string) {
			for _, c := range append(s.conditionsOf(condition.DeadLetters), s.conditionsOf(condition.OrderBlocked)...) {
				text += fmt.Sprint(c.Kind.Name, " ", c.Count, ";")
			}
			return text
		}
		plain := s.postOnce("/500", nil)
		s.postOnce("/500", withKey)
		s.age(29 * oneDay)
		must.Equal(t, "after 29 days", warnings(), "dead_letters 2;order_blocked 1;")
		s.age(2 * oneDay)
		must.Equal(t, "after 31 days", warnings(), "")
		s.postOnce("/200", withKey)
		must.Equal(t, "with a waiting send", warnings(), "order_blocked 1;")
		succeeds(t)(s.e.Replay(t.Context(), s.a, plain))
		s.after(time.Second)
		must.Equal(t, "after another failure", warnings(), "dead_letters 1;order_blocked 1;")
	})
}

func TestKeysWithWaitingDeliveriesAreReportedAmongManyBlockedOnes(t *testing.T) {
	simulateCallbacks(t, inMemtable, func(t *testing.T, shop *callbackShop) {
		const blocked, awaited = 3000, 20
		s := keptShop{shop, func() {}}
		sendWithKeys := func(n int) {
			var sends []*Send
			for i := range n {
				sends = append(sends, sendTo(s.at(1, "/404"), "x"))
				sends[i].OrderingKey = fmt.Sprint(i)
			}
			sendBatch(s.e, s.a, sends...)
		}
		sendWithKeys(blocked)
		s.drain()
		s.age(31 * oneDay)
		sendWithKeys(awaited)
		s.restart()
		must.Equal(t, "blocked keys", len(s.conditionsOf(condition.OrderBlocked)), awaited)
		must.Equal(t, "warnings about dead letters", len(s.conditionsOf(condition.DeadLetters)), 0)
	})
}

func TestScheduleDoesNotFailAgainWhenItsDeliveredRunIsDropped(t *testing.T) {
	eachKeeping(t, nil, func(t *testing.T, s keptShop) {
		run := func(path string) {
			send, err := s.e.ScheduledSend(t.Context(), s.a, sendTo(s.at(1, path), "x"), 0)
			s.check(err)
			_, _, err = s.e.Schedules().Update(t.Context(), s.a, "yearly", true, func(v *ScheduleSettings) error {
				v.Send, v.Cron = send, "0 0 1 1 *"
				return nil
			})
			s.check(err)
			s.age(s.e.Now().AddDate(1, 0, 1-s.e.Now().YearDay()).Sub(s.e.Now()))
			s.age(10 * oneDay)
		}
		run("/404")
		must.Equal(t, "warnings after a failed run", len(s.conditionsOf(condition.ScheduleFailing)), 1)
		run("/200")
		must.Equal(t, "warnings after a delivered run", len(s.conditionsOf(condition.ScheduleFailing)), 0)
	})
}
