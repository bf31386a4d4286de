package engine

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/test/must"
)

// withCompany runs a test with a single server.
func withCompany(t *testing.T, test func(*company), changes ...func(*Options)) {
	t.Parallel()
	simulate(t, func(t *testing.T) { test(newCompany(t, false, changes...)) })
}

// perform plays an act for so many seconds.
func (c *company) perform(a act, submit func(string, ...func(*Send)), seconds int) {
	for second := range seconds {
		a(c, submit, second)
		synctest.Sleep(time.Second)
	}
}

func TestOutageOfABusyReceiverIsReportedInTwoMinutes(t *testing.T) {
	for _, way := range allWays {
		t.Run(way.name, func(t *testing.T) {
			withCompany(t, func(c *company) {
				c.perform(together(startingAt(60, downFor(once)), repeated(4, burst(1, works))), way.open(c), 60+120)
				if len(c.warnings()) == 0 || len(c.messages()) == 0 {
					c.t.Errorf("the warnings are %v, and the chat has %q", c.warnings(), c.messages())
				}
			})
		})
	}
}

func TestLongPauseIsNotBlamedOnTheReceiver(t *testing.T) {
	withCompany(t, func(c *company) {
		c.perform(burst(1, fails, func(s *Send) { s.Policy.BaseDelay, s.Policy.Jitter = 10*time.Minute, JitterNone }), c.submit, 1)
		c.perform(together(asksForPause(time.Hour), steady(1, works)), c.submit, 300)
		if advice := c.warnings()[0].Advice; !strings.HasPrefix(advice, "Deliveries resume by themselves") {
			c.t.Errorf("the advice is %q", advice)
		}
	})
}

func TestDiscordsMillisecondsAreNoLongPause(t *testing.T) {
	withCompany(t, func(c *company) {
		toDiscord := func(s *Send) { s.Target = targetOf(c.t, clinicHost+"/discord") }
		c.perform(together(asksForPause(45*time.Second), burst(1, works, toDiscord)), c.submit, 30)
		must.Equal(c.t, "pending deliveries, and warnings", []int{int(c.e.state().PendingOf(c.a)), len(c.warnings())}, []int{1, 0})
	})
}

func TestAdviceForALowRateKeepsItsFraction(t *testing.T) {
	withCompany(t, func(c *company) {
		c.perform(afterLimit(DestinationChange{Rate: new(0.02)}, repeated(10, burst(1, works))), c.submit, 8*60)
		if command := c.warnings()[0].Command; !strings.Contains(command, "--rate 0.") {
			c.t.Errorf("the command is %q", command)
		}
	})
}

func TestDelayedSendDoesNotEndAFailure(t *testing.T) {
	withCompany(t, func(c *company) {
		c.perform(burst(1, fails, func(s *Send) { s.Policy.MaxAttempts = 1 }), c.submit, 70)
		c.perform(burst(1, works, func(s *Send) { s.NotBefore = time.Now().Add(time.Minute) }), c.submit, 20)
		must.Equal(c.t, "warnings of the failure", len(c.conditionsOf(condition.DestinationFailing)), 1)
	})
}

func TestEventsLagPostponesOnlyPlannedBacklogs(t *testing.T) {
	if testing.Short() {
		t.Skip("long: make test-long runs it")
	}
	for name, tc := range map[string]struct {
		act  act
		want []int // the warnings after 7 and after 14 minutes
	}{
		"a rate":          {afterLimit(DestinationChange{Rate: new(0.1)}, steady(1, works)), []int{0, 1}},
		"a queue":         {steady(1, takes(10*time.Second), inQueue), []int{0, 1}},
		"a failure":       {among(fails, once), []int{1, 1}},
		"a blocked queue": {blockedBy(inQueue), []int{1, 1}},
	} {
		t.Run(name, func(t *testing.T) {
			withCompany(t, func(c *company) {
				c.perform(tc.act, c.submit, 7*60)
				early := len(c.warnings())
				c.perform(tc.act, c.submit, 7*60)
				must.Equal(c.t, "the warnings", []int{early, len(c.warnings())}, tc.want)
			}, func(o *Options) { o.Events.Lag = 10 * time.Minute })
		})
	}
}

func TestLagEndsOnlyWhenItsDestinationHasCaughtUp(t *testing.T) {
	withCompany(t, func(c *company) {
		grows := afterLimit(DestinationChange{Parallelism: new(1)}, steady(1, takes(2*time.Second)))
		c.perform(grows, c.submit, 200)
		must.Equal(c.t, "the messages of a growing backlog", len(c.lagMessages()), 1)
		synctest.Sleep(150 * time.Second)
		must.Equal(c.t, "the messages while it drains", len(c.lagMessages()), 1)
		synctest.Sleep(90 * time.Second)
		must.Equal(c.t, "the end", c.lagMessages()[1], "Ended: deliveries have caught up. See `harepost status`.")

		c.perform(grows, c.submit, 200)
		c.limit(DestinationChange{Paused: new(true)})
		synctest.Sleep(time.Minute)
		want := fmt.Sprintf("Ended: the destination that lagged is paused or failing. %d deliveries wait now. See `harepost status`.", c.e.state().PendingOf(c.a))
		must.Equal(c.t, "the end by a pause", c.lagMessages()[3], want)
	}, func(o *Options) { o.Events.Lag = time.Minute })
}

func TestDestinationHasTheAgeOfItsQueues(t *testing.T) {
	withCompany(t, func(c *company) {
		c.perform(burst(3, takes(200*time.Second), inQueue, asLongJob), c.submit, 300)
		waiting := func() []Destination {
			list, _, err := c.e.Destinations().List(c.a, DestinationQuery{Limit: 10, State: WaitingDestination})
			c.check(err)
			return list
		}
		must.Equal(c.t, "the age", waiting()[0].OldestDueAge(time.Now()).Round(time.Minute), 5*time.Minute)
		synctest.Sleep(102 * time.Second)
		must.Equal(c.t, "waiting destinations once the last job runs", len(waiting()), 0)
	})
}

// sendEvents stores events about one subject, as the reporter does.
func (c *company) sendEvents(types ...string) {
	for _, name := range types {
		c.check(c.e.sendEvent(c.t.Context(), fmt.Appendf(nil, `{"type":%q,"text":%[1]q}`, name), "subject", name))
	}
}

func (c *company) storedEvents(status Status) []Delivery {
	page, err := c.e.Deliveries().List(OperatorAccount, Filter{Status: status}, DeliveryID{}, 10)
	c.check(err)
	return page.Deliveries
}

func TestWarningDoesNotWaitBehindAnOlderEvent(t *testing.T) {
	const warning, end = "destination.failing", "destination.recovered"
	for name, tc := range map[string]struct {
		older, newer string
		isRepaired   bool
		want         []string
		canceled     int
	}{
		"the handler fails on the end": {end, warning, false, []string{warning}, 1},
		"the chat is back":             {end, warning, true, []string{end, warning}, 0},
		"the chat is back for an end":  {warning, end, true, []string{warning, end}, 0},
		"an end waits":                 {warning, end, false, nil, 0},
	} {
		for _, hasFailover := range []bool{false, true} {
			t.Run(fmt.Sprint(name, "/", hasFailover), func(t *testing.T) {
				t.Parallel()
				simulate(t, func(t *testing.T) {
					c := newCompany(t, hasFailover)
					c.locked(func() { c.chatRefuses = func(ev chatEvent) bool { return ev.Type == tc.older } })
					synctest.Sleep(time.Second)
					c.sendEvents(tc.older)
					for synctest.Sleep(10 * time.Minute); time.Until(c.storedEvents(StatusRetrying)[0].NextAttemptAt) < time.Minute; {
						synctest.Sleep(time.Minute)
					}
					planned := c.storedEvents(StatusRetrying)[0].NextAttemptAt
					c.locked(func() {
						if c.chatAttempts = 0; tc.isRepaired {
							c.chatRefuses = nil
						}
					})
					c.sendEvents(tc.newer)
					if hasFailover {
						c.interrupt()
					}
					synctest.Sleep(15 * time.Second)
					if got := c.messages(); !slices.Equal(got, tc.want) {
						t.Fatalf("the chat has %q", got)
					}
					must.Equal(t, "canceled events, and dead letters", []int{len(c.storedEvents(StatusCanceled)), len(c.storedEvents(StatusDeadLetter))}, []int{tc.canceled, 0})
					if tc.want == nil {
						must.Equal(t, "the planned retry", c.storedEvents(StatusRetrying)[0].NextAttemptAt, planned)
						c.locked(func() { must.Equal(t, "additional attempts", c.chatAttempts, 1) })
					}
				})
			})
		}
	}
}

// An outage raises two warnings in the same moment.
func TestEventIsNotCanceledAfterItsFirstAttempt(t *testing.T) {
	withCompany(t, func(c *company) {
		want := []string{"destination.breaker_opened", "condition.raised"}
		c.locked(func() { c.chatPause = 20 * time.Second })
		synctest.Sleep(time.Second)
		c.sendEvents(want...)
		synctest.Sleep(time.Minute)
		must.Equal(c.t, "the chat", c.messages(), want)
		c.locked(func() { must.Equal(c.t, "its attempts", c.chatAttempts, 3) })
	})
}

func TestLaterTimeWithdrawsTheAdditionalAttempt(t *testing.T) {
	for _, way := range allWays {
		t.Run(way.name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				c := newCompany(t, true)
				c.perform(together(downFor(once), burst(3, works, func(s *Send) { s.Policy.BaseDelay, s.Policy.Jitter = time.Hour, JitterNone })), way.open(c), 2)
				c.limit(DestinationChange{Paused: new(true)}) // the attempts wait, as behind an open breaker
				later := time.Now().Add(20 * time.Minute).Truncate(time.Second).UTC()
				for _, change := range []*Change{{NextAttemptAt: time.Now(), KeepRetries: true}, {NextAttemptAt: later}} {
					_, err := c.e.Jobs().StartChange(t.Context(), c.a, Filter{}, change, 0)
					c.check(err)
					synctest.Sleep(time.Second)
				}
				c.interrupt()
				c.locked(func() { c.isDown = false })
				c.limit(DestinationChange{Paused: new(false)})
				synctest.Sleep(21 * time.Minute)
				page, err := c.e.Deliveries().List(c.a, Filter{Status: StatusDelivered}, DeliveryID{}, 10)
				c.check(err)
				must.Equal(t, "delivered", len(page.Deliveries), 3)
				for _, d := range page.Deliveries {
					if last := d.Attempts[len(d.Attempts)-1]; len(d.Attempts) != 2 || last.Manual || last.StartedAt.Before(later) {
						t.Errorf("the attempts are %+v", d.Attempts)
					}
				}
			})
		})
	}
}

func TestDryRunCountsTheDelayedSendsThatWouldStart(t *testing.T) {
	withCompany(t, func(c *company) {
		c.perform(together(burst(1, fails), burst(2, works, func(s *Send) { s.NotBefore = time.Now().Add(time.Hour) })), c.submit, 1)
		for delay, want := range map[time.Duration]int64{0: 2, 2 * time.Hour: 0} {
			n, err := c.e.Jobs().CountChanges(c.t.Context(), c.a, Filter{}, &Change{NextAttemptAt: time.Now().Add(delay)})
			c.check(err)
			must.Equal(c.t, "matched, and early", []int64{n.Matched, n.Early}, []int64{3, want})
		}
	})
}
