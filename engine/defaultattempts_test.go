package engine

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

const (
	redirects  = `{"status":302}`
	badGateway = `{"status":502}`
)

var timesOut = takes(time.Hour)

func streams(d time.Duration) string { return fmt.Sprintf(`{"streams":%d}`, d) }

func hangsTimes(attempts int) string { return fmt.Sprintf(`{"hangs":%d}`, attempts) }

// badGatewayFor is the body of a send that meets a deploy.
func badGatewayFor(d time.Duration) string {
	return fmt.Sprintf(`{"status":502,"until":%d}`, time.Now().Add(d).Unix())
}

// byDefault gives a send the policy that the API gives it. It must follow a queue or a key.
func byDefault(s *Send) {
	s.Policy = delivery.ServerPolicy()
	s.Policy.MaxAttempts = delivery.DefaultAttemptsOf(s.Queue, s.SkipFailed)
}

func naming(field delivery.PolicyFields) func(*Send) {
	return func(s *Send) { byDefault(s); s.Policy.MarkNamed(field) }
}

func withoutJitter(s *Send) { s.Policy.Jitter = JitterNone }

func skipping(s *Send) { s.OrderingKey, s.SkipFailed = "order-7", true }

// deliveries returns the company's deliveries, the oldest first.
func (c *company) deliveries() (all []Delivery) {
	c.e.AwaitViews()
	page, err := c.e.Deliveries().List(c.a, Filter{}, DeliveryID{}, 100)
	c.check(err)
	for i := range page.Deliveries {
		d, err := c.e.Delivery(c.t.Context(), c.a, page.Deliveries[len(page.Deliveries)-1-i].ID, ReadOptions{})
		c.check(err)
		all = append(all, d)
	}
	return all
}

// awaitEnd lets time pass until the oldest delivery has ended, and returns it.
func (c *company) awaitEnd() Delivery {
	for wait := time.Second; ; wait = min(2*wait, 10*time.Minute) {
		synctest.Sleep(wait)
		if all := c.deliveries(); len(all) > 0 && all[0].Status.Final() {
			return all[0]
		}
	}
}

func resultOf(d Delivery) string { return fmt.Sprint(d.Status, " after ", len(d.Attempts)) }

func lifeOf(d Delivery) time.Duration { return d.UpdatedAt.Sub(d.CreatedAt) }

func TestDefaultAttemptsDependOnHowTheyFail(t *testing.T) {
	const day = 24 * time.Hour
	for name, tc := range map[string]struct {
		body     string
		changes  []func(*Send)
		want     string
		from, to time.Duration // its life
	}{
		"a handler of 12 s":         {takes(12 * time.Second), nil, "delivered after 1", 0, time.Minute},
		"a stream of 14 minutes":    {streams(14 * time.Minute), nil, "delivered after 1", 0, time.Hour},
		"an endless stream":         {streams(day), nil, "dead_letter after 5", 2 * time.Hour, 3 * time.Hour},
		"a redirect":                {redirects, nil, "dead_letter after 5", 78 * time.Minute, 79 * time.Minute},
		"a hang":                    {timesOut, nil, "dead_letter after 5", 80 * time.Minute, 81 * time.Minute},
		"a 500":                     {fails, nil, "dead_letter after 25", time.Hour, day},
		"a 502":                     {badGateway, nil, "dead_letter after 25", time.Hour, day},
		"a 500 in a queue":          {fails, []func(*Send){inQueue}, "dead_letter after 5", 0, 16 * time.Second},
		"a redirect in a queue":     {redirects, []func(*Send){inQueue}, "dead_letter after 5", 0, 16 * time.Second},
		"a 502 in a queue":          {badGateway, []func(*Send){inQueue}, "dead_letter after 10", 0, 9 * time.Minute},
		"a 500 that may be skipped": {fails, []func(*Send){skipping}, "dead_letter after 5", 0, 16 * time.Second},
		"a 502 that may be skipped": {badGateway, []func(*Send){skipping}, "dead_letter after 10", 0, 9 * time.Minute},
		"a redirect, an expression": {redirects, []func(*Send){func(s *Send) { s.RetryDelay = "1000 * retried" }}, "dead_letter after 5", 6 * time.Second, 7 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			if tc.from >= time.Hour { // under the race detector, an hour of background tasks takes half a minute
				harnesstest.Long(t)
			}
			withCompany(t, func(c *company) {
				c.submit(tc.body, append(tc.changes, byDefault)...)
				if d := c.awaitEnd(); resultOf(d) != tc.want || lifeOf(d) < tc.from || lifeOf(d) > tc.to {
					c.t.Errorf("%s in %v, want %s in %v to %v", resultOf(d), lifeOf(d), tc.want, tc.from, tc.to)
				}
			})
		})
	}
}

func TestNamedNumbersCountExactlyAlsoIfTheyEqualTheDefault(t *testing.T) {
	harnesstest.Long(t)
	fiveInAQueue := func(s *Send) { inQueue(s); naming(delivery.FieldAttempts)(s); s.Policy.MaxAttempts = 5 }
	for name, tc := range map[string]struct {
		body        string
		change      func(*Send)
		want, error string
	}{
		"25 attempts":     {redirects, naming(delivery.FieldAttempts), "dead_letter after 25", "^http_status"},
		"five in a queue": {badGateway, fiveInAQueue, "dead_letter after 5", "^http_status"},
		"30 s":            {streams(time.Minute), naming(delivery.FieldTimeout), "dead_letter after 5", "of 30 s; raise the send's"},
		"no timeout":      {streams(time.Hour), byDefault, "dead_letter after 5", "of 15 min; let the receiver end its response"},
	} {
		t.Run(name, func(t *testing.T) {
			withCompany(t, func(c *company) {
				c.submit(tc.body, tc.change)
				if d := c.awaitEnd(); resultOf(d) != tc.want || !regexp.MustCompile(tc.error).MatchString(d.Attempts[0].Error) {
					c.t.Errorf("%s, with %q", resultOf(d), d.Attempts[0].Error)
				}
			})
		})
	}
}

func TestChangeThatNamesTheAttemptsMakesThemExact(t *testing.T) {
	withCompany(t, func(c *company) {
		c.submit(redirects, byDefault)
		synctest.Sleep(5 * time.Minute)
		succeeds(c.t)(c.e.Jobs().Change(c.t.Context(), c.a, c.deliveries()[0].ID, &Change{PolicyFields: []string{"max_attempts"}, Policy: Policy{MaxAttempts: 7}}))
		must.Equal(c.t, "attempts left", c.deliveries()[0].AttemptsLeft, delivery.AttemptsLeft{Min: 4, Max: 4})
		must.Equal(c.t, "the end", resultOf(c.awaitEnd()), "dead_letter after 7")
	})
}

func TestStreamBehindAnInboxOutlastsTheTimeoutOfMessages(t *testing.T) {
	for limit, want := range map[time.Duration]bool{0: true, time.Minute: false} {
		t.Run(fmt.Sprint("limit ", limit), func(t *testing.T) {
			withCompany(t, func(c *company) {
				asEvent.open(c)(streams(14 * time.Minute))
				synctest.Sleep(15 * time.Minute)
				must.Equal(c.t, "the first attempt has succeeded", c.deliveries()[0].Attempts[0].Succeeded(), want)
			}, func(o *Options) { o.MaxStreamTime = limit })
		})
	}
}

// The counts are in the stored attempts, so a new leader continues them, and a replay begins them anew.
func TestWorkIsCountedAcrossAFailoverButNotAcrossAReplay(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		c := newCompany(t, true)
		left := func() delivery.AttemptsLeft { return c.deliveries()[0].AttemptsLeft }
		c.submit(redirects, byDefault)
		synctest.Sleep(2 * time.Minute)
		must.Equal(t, "left after three runs", left(), delivery.AttemptsLeft{Min: 2, Max: 10})
		id := c.deliveries()[0].ID
		succeeds(t)(c.e.Jobs().Change(t.Context(), c.a, id, &Change{NextAttemptAt: time.Now(), KeepRetries: true}))
		synctest.Sleep(time.Minute)
		c.interrupt()
		must.Equal(t, "left after a manual attempt", left(), delivery.AttemptsLeft{Min: 2, Max: 10})
		must.Equal(t, "the end", resultOf(c.awaitEnd()), "dead_letter after 6")
		succeeds(t)(c.e.Replay(t.Context(), c.a, id))
		must.Equal(t, "the end of the replay", resultOf(c.awaitEnd()), "dead_letter after 11")
	})
}

func TestQueueOutlastsADeployInItsOrder(t *testing.T) {
	withCompany(t, func(c *company) {
		for range 20 {
			c.submit(badGatewayFor(50*time.Second), inQueue, byDefault, withoutJitter)
		}
		synctest.Sleep(5 * time.Minute)
		var last time.Time
		for i, d := range c.deliveries() {
			if d.Status != StatusDelivered || d.UpdatedAt.Before(last) {
				c.t.Errorf("send %d is %s, at %v", i, resultOf(d), d.UpdatedAt)
			}
			last = d.UpdatedAt
		}
	})
}

// A number in the policy would keep the next bad payload in its queue for hours.
func TestBadPayloadInAQueueGetsNoAdviceToNameMoreAttempts(t *testing.T) {
	withCompany(t, func(c *company) {
		c.submit(fails, inQueue, byDefault)
		d := c.awaitEnd()
		must.Equal(c.t, "the result", resultOf(d), "dead_letter after 5")
		must.Equal(c.t, "the warnings", fmt.Sprint(d.Attempts[4].Warnings), "[]")
	})
}

// schedule creates a schedule whose runs have the default attempts, without jitter.
func (c *company) schedule(cron, body string) {
	run := c.newSend(body)
	naming(delivery.FieldTimeout)(run)
	run.Policy.Jitter = JitterNone
	send, err := c.e.ScheduledSend(c.t.Context(), c.a, run, 0)
	c.check(err)
	_, _, err = c.e.Schedules().Update(c.t.Context(), c.a, "job", true, func(s *ScheduleSettings) error { s.Send, s.Cron = send, cron; return nil })
	c.check(err)
}

// By default, a schedule's run outlasts a deploy of its receiver.
func TestRunOutlastsAnOutageUntilTheNextRunIsDue(t *testing.T) {
	harnesstest.Long(t)
	for name, tc := range map[string]struct {
		cron, body string
		outage     time.Duration
		want       string
	}{
		"a deploy":            {"@monthly", "", 50 * time.Second, "delivered after 7"},
		"an outage of hours":  {"@monthly", "", 3 * time.Hour, "delivered after 15"},
		"a lasting outage":    {"@monthly", badGateway, 0, "dead_letter after 25"},
		"a bad payload":       {"@monthly", fails, 0, "dead_letter after 5"},
		"work that times out": {"@monthly", timesOut, 0, "dead_letter after 5"},
		"every five minutes":  {"*/5 * * * *", badGateway, 0, "dead_letter after 9"}, // the tenth would be due after 511 s
	} {
		t.Run(name, func(t *testing.T) {
			withCompany(t, func(c *company) {
				if tc.outage > 0 {
					tc.body = badGatewayFor(tc.outage)
				}
				c.schedule(tc.cron, tc.body)
				if tc.cron == "@monthly" {
					succeeds(c.t)(c.e.Schedules().RunNow(c.t.Context(), c.a, "job"))
				}
				must.Equal(c.t, "the first run", resultOf(c.awaitEnd()), tc.want)
			}, func(o *Options) { o.BreakerFailures = -1 })
		})
	}
}

func TestStretchedDelayDoesNotPassTheExpiry(t *testing.T) {
	for body, want := range map[string]string{hangsTimes(3): "delivered after 4", timesOut: "dead_letter after 5"} {
		t.Run(want, func(t *testing.T) {
			withCompany(t, func(c *company) {
				c.submit(body, byDefault, func(s *Send) { s.ExpiresAt = time.Now().Add(15 * time.Minute) })
				must.Equal(c.t, "the send", resultOf(c.awaitEnd()), want)
			})
		})
	}
}

func TestRareScheduleIsFailingLongBeforeItsRunIsGivenUp(t *testing.T) {
	withCompany(t, func(c *company) {
		c.schedule("@monthly", badGateway)
		succeeds(c.t)(c.e.Schedules().RunNow(c.t.Context(), c.a, "job"))
		synctest.Sleep(3 * time.Minute)
		must.Equal(c.t, "warnings during a deploy", len(c.conditionsOf(condition.ScheduleFailing)), 0)
		synctest.Sleep(3 * time.Minute)
		must.Equal(c.t, "warnings later", len(c.conditionsOf(condition.ScheduleFailing)), 1)
	})
}

func TestSendsAndSchedulesHaveExactNumbersUntilEveryNodeIsUpgraded(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		log := newSharedLog(1)
		m := log.member()
		log.hasOlderNode.Store(true)
		c := newIdleCompany(t)
		c.opts = c.options(func(o *Options) { o.Replica = m })
		c.e = openEngine(t, c.opts)
		m.lead(t)
		c.addApp()
		callback := &Callback{Target: targetOf(t, clinicHost), Method: "POST", Policy: delivery.ServerPolicy()}
		later := func(s *Send) { s.NotBefore, s.Callback = time.Now().Add(time.Hour), callback }
		sendAll := func() (numbers []string) {
			c.submit(works, later, byDefault)
			c.submit(works, later, inQueue, byDefault)
			c.schedule("@monthly", redirects)
			succeeds(t)(c.e.Schedules().RunNow(t.Context(), c.a, "job"))
			all := c.deliveries()
			for _, d := range all[len(all)-3:] {
				numbers = append(numbers, fmt.Sprint(d.MaxAttempts, " ", d.NamesAttempts, " ", d.Callback == nil || d.Callback.Policy.Unnamed == 0))
			}
			synctest.Sleep(time.Minute)
			return numbers
		}
		must.Equal(t, "beside an older node", sendAll(), []string{"25 true true", "5 true true", "5 true true"})
		must.Equal(t, "the protocol", c.e.RequiredProtocol(), BaseProtocol)
		for _, a := range c.deliveries()[2].Attempts {
			must.Equal(t, "the stored kind of a failure", a.Failure, delivery.OtherFailure)
		}
		log.hasOlderNode.Store(false)
		must.Equal(t, "after its upgrade", sendAll(), []string{"25 false false", "10 false false", "25 false true"})
		must.Equal(t, "the protocol", c.e.RequiredProtocol(), Protocol)
	})
}

// A send that hangs fails for the third time after 155 s, and for the fourth after 20 minutes.
func TestTroubleWithTheDefaultsIsReportedSoon(t *testing.T) {
	harnesstest.Long(t)
	good := steady(1, works, byDefault)
	for name, tc := range map[string]struct {
		act    act
		within int // seconds
		want   string
	}{
		"one payload hangs":         {together(good, burst(1, timesOut, byDefault)), 75, `^deliveries_overdue: .* failed [23] times, last with timeout`},
		"one payload is redirected": {together(good, burst(1, redirects, byDefault)), 75, `^deliveries_overdue: .* last with HTTP 302`},
		"a hang blocks a key":       {together(burst(1, timesOut, withKey, byDefault), steady(1, works, withKey, byDefault)), 75, `^(order_blocked|destination_failing): `},
		"a quiet receiver hangs":    {burst(1, timesOut, byDefault), 75, `^destination_failing: .* timeout`},
		"a busy receiver hangs":     {steady(2, timesOut, byDefault), 75, `^destination_failing: .* time(out|d out)`},
		"one in twenty hangs":       {together(steady(5, works, byDefault), repeated(4, burst(1, timesOut, byDefault))), 135, `^deliveries_overdue: `},
		"the same, but quieter":     {together(good, repeated(20, burst(1, timesOut, byDefault))), 180, `^deliveries_overdue: `},
		"a queue's receiver is off": {together(downFor(once), burst(20, works, inQueue, byDefault, withoutJitter)), 75, `^destination_failing: `},
	} {
		for _, w := range []way{asSend, {"ids", withIDs}} {
			t.Run(name+"/"+w.name, func(t *testing.T) {
				withCompany(t, func(c *company) {
					submit := w.open(c)
					for second := range 900 {
						c.perform(func(*company, func(string, ...func(*Send)), int) { tc.act(c, submit, second) }, submit, 1)
						if second != tc.within && second != 899 {
							continue
						}
						var texts []string
						for _, found := range c.warnings() {
							texts = append(texts, found.Kind.Name+": "+found.Cause)
						}
						if !regexp.MustCompile("(?m)" + tc.want).MatchString(strings.Join(texts, "\n")) {
							c.t.Errorf("after %d s, the warnings are %q", second, texts)
						}
					}
				})
			})
		}
	}
}

func TestSlowWorkAndRandomTimeoutsRaiseNoWarning(t *testing.T) {
	harnesstest.Long(t)
	for name, scene := range map[string]act{
		"handlers of 25 s":      steady(1, takes(25*time.Second), byDefault),
		"streams of 14 minutes": repeated(60, burst(1, streams(14*time.Minute), byDefault)),
		"a deploy of a queue":   together(downFor(50), burst(20, works, inQueue, byDefault, withoutJitter)),
		"two timeouts by chance": together(steady(3, works, byDefault), repeated(150, burst(1, hangsTimes(1), byDefault)),
			startingAt(800, burst(1, hangsTimes(2), byDefault))),
	} {
		for _, w := range []way{asSend, {"ids", withIDs}} {
			t.Run(name+"/"+w.name, func(t *testing.T) {
				withCompany(t, func(c *company) {
					c.perform(together(scene, func(c *company, _ func(string, ...func(*Send)), second int) {
						if second%5 == 0 && len(c.warnings()) > 0 {
							c.t.Fatalf("after %d s, the warnings are %v", second, c.warnings())
						}
					}), w.open(c), 1000)
				})
			})
		}
	}
}
