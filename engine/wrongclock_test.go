package engine

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/engine/fanout"
)

const (
	oneDay  = 24 * time.Hour
	oneYear = 365 * oneDay
)

// A leapingShop is a shop whose clock leaps when it is set. It must run in simulate.
type leapingShop struct {
	*shop
	log harness.Output
}

// newLeapingShop opens a shop whose messages are retried once, after an hour.
func newLeapingShop(t *testing.T, change func(*Options)) *leapingShop {
	t.Helper()
	s := &leapingShop{shop: &shop{t: t, opts: testOptions(t, vfs.NewCrashableMem())}}
	s.opts.RetainDead = 30 * oneDay
	s.opts.Now, s.opts.FanOut.RetrySchedule = s.clock.now, []time.Duration{time.Hour}
	s.opts.Logger = slog.New(slog.NewTextHandler(&s.log, nil))
	if change != nil {
		change(&s.opts)
	}
	s.e = openEngine(t, s.opts)
	s.addApp()
	return s
}

// restartAt stops the engine, sets the clock and starts the engine again.
func (s *leapingShop) restartAt(ahead time.Duration) {
	s.t.Helper()
	s.check(s.e.Close())
	s.clock.set(ahead)
	s.e = openEngine(s.t, s.opts)
}

// crashAt is restartAt after a power cut.
func (s *leapingShop) crashAt(ahead time.Duration) {
	s.t.Helper()
	s.opts.FS = s.opts.FS.(*vfs.MemFS).CrashClone(vfs.CrashCloneCfg{})
	s.restartAt(ahead)
}

// send sends to a target, with one retry after an hour.
func (s *leapingShop) send(target Target, change func(*Send)) Receipt {
	s.t.Helper()
	send := sendTo(target, "x")
	send.Policy.MaxAttempts, send.Policy.BaseDelay, send.Policy.MaxDelay, send.Policy.Jitter = 2, time.Hour, time.Hour, JitterNone
	if change != nil {
		change(send)
	}
	r, err := s.e.Send(s.t.Context(), s.a, send)
	s.check(err)
	return r
}

func (s *leapingShop) read(id DeliveryID) (Delivery, error) {
	return s.e.Delivery(s.t.Context(), s.a, id, ReadOptions{Payload: true})
}

// expect waits until a delivery has a status.
func (s *leapingShop) expect(id DeliveryID, want Status) (d Delivery) {
	s.t.Helper()
	awaitCondition(s.t, "status "+want.String(), func() bool {
		var err error
		d, err = s.read(id)
		s.check(err)
		return d.Status == want
	})
	return d
}

func (s *leapingShop) pause(target Target, paused bool) {
	s.t.Helper()
	_, err := s.e.Destinations().Change(s.t.Context(), s.a, refTo(target), DestinationChange{Paused: &paused})
	s.check(err)
}

func (s *leapingShop) expectLog(text string) {
	s.t.Helper()
	if !strings.Contains(s.log.String(), text) {
		s.t.Errorf("the log lacks %q", text)
	}
}

// A pastTraffic is finished data of every kind that retention drops.
type pastTraffic struct {
	delivered, dead DeliveryID
	message         fanout.ID
}

func (s *leapingShop) makeTraffic(good, bad *postbox) (p pastTraffic) {
	s.t.Helper()
	p.delivered = s.send(good.target, nil).ID
	p.dead = s.send(bad.target, func(s *Send) { s.Policy.MaxAttempts = 1 }).ID
	p.message = s.create(`{"n":1}`)
	s.drain()
	return p
}

// missing lists the parts of p that were dropped.
func (s *leapingShop) missing(p pastTraffic) (gone []string) {
	for name, id := range map[string]DeliveryID{"delivery": p.delivered, "dead letter": p.dead} {
		if d, err := s.read(id); err != nil || len(d.Body) == 0 {
			gone = append(gone, name)
		}
	}
	id, _ := p.message.Short()
	if _, _, err := s.e.state().History().Payload(s.a, id, 0); err != nil {
		gone = append(gone, "message")
	}
	return gone
}

func (s *leapingShop) expectKept(when string, p pastTraffic) {
	s.t.Helper()
	if gone := s.missing(p); len(gone) > 0 {
		s.t.Errorf("%s: dropped %v", when, gone)
	}
}

// eachWayToLeap runs a test for a clock that is set during a run, between two runs, and at a crash.
func eachWayToLeap(t *testing.T, change func(*Options), test func(t *testing.T, s *leapingShop, set func(time.Duration))) {
	for _, way := range []string{"running", "restart", "crash"} {
		t.Run(way, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				s := newLeapingShop(t, change)
				synctest.Sleep(time.Second)
				test(t, s, map[string]func(time.Duration){"running": s.clock.set, "restart": s.restartAt, "crash": s.crashAt}[way])
			})
		})
	}
}

// A clock that is wrong for less than an hour drops and expires nothing, also across a restart.
func TestClockAheadDropsNothing(t *testing.T) {
	t.Parallel()
	good, bad := newPostbox(t, 200), newPostbox(t, 500)
	eachWayToLeap(t, func(o *Options) { o.RetainPayload = time.Hour }, func(t *testing.T, s *leapingShop, set func(time.Duration)) {
		before := s.makeTraffic(good, bad)
		set(oneYear)
		during := s.makeTraffic(good, bad)
		synctest.Sleep(2 * time.Minute)
		set(oneYear) // a further restart must not trust the sends of the wrong clock
		synctest.Sleep(2 * time.Minute)
		s.expectKept("during the leap", before)
		s.expectLog("the clock has jumped ahead")
		s.expectLog("type=clock.leapt")
		if lead := metric(t, s.e, "harepost_clock_leap_seconds"); lead < 364*oneDay.Seconds() {
			t.Errorf("the metric shows a leap of %v s", lead)
		}
		set(0)
		synctest.Sleep(2 * time.Minute)
		s.expectKept("after the correction", before)
		s.expectKept("after the correction", during)
		if n := s.e.Stats().Report(s.a).Totals.Accepted; n != 2 {
			t.Errorf("the statistics have %d of the 2 sends from before the leap", n)
		}
		if r := s.send(good.target, nil); time.Until(r.CreatedAt).Abs() > time.Second {
			t.Errorf("after the correction, a send is dated %s", r.CreatedAt)
		}
		if lead := metric(t, s.e, "harepost_clock_leap_seconds"); lead != 0 {
			t.Errorf("after the correction, the metric shows a leap of %v s", lead)
		}
	})
}

// Data of earlier releases and restored backups come without the clock's file.
func TestClockAheadDropsNothingWithoutSavedTime(t *testing.T) {
	t.Parallel()
	good, bad := newPostbox(t, 200), newPostbox(t, 500)
	simulate(t, func(t *testing.T) {
		s := newLeapingShop(t, nil)
		before := s.makeTraffic(good, bad)
		s.check(s.e.Close())
		s.check(s.opts.FS.RemoveAll("data/clock"))
		s.restartAt(oneYear)
		s.makeTraffic(good, bad)
		synctest.Sleep(2 * time.Minute)
		s.expectKept("during the leap", before)
	})
}

// Retention resumes when the clock has run steadily for an hour.
func TestRetentionResumesAnHourAfterRealDowntime(t *testing.T) {
	t.Parallel()
	good, bad := newPostbox(t, 200), newPostbox(t, 500)
	simulate(t, func(t *testing.T) {
		s := newLeapingShop(t, nil)
		before := s.makeTraffic(good, bad)
		expiring := s.send(good.target, func(s *Send) {
			s.NotBefore, s.ExpiresAt = time.Now().Add(oneDay), time.Now().Add(2*oneDay)
		})
		s.restartAt(oneYear)
		if r := s.send(good.target, nil); r.CreatedAt.Sub(s.clock.now()).Abs() > time.Second {
			t.Errorf("a send is dated %s", r.CreatedAt)
		}
		synctest.Sleep(30 * time.Minute)
		s.restartAt(oneYear)
		synctest.Sleep(29 * time.Minute)
		s.expectKept("within the hour", before)
		s.expect(expiring.ID, StatusQueued)
		synctest.Sleep(3 * time.Minute)
		if gone := s.missing(before); len(gone) != 3 {
			t.Errorf("after the hour, only %v were dropped", gone)
		}
		if d := s.expect(expiring.ID, StatusDeadLetter); !strings.HasPrefix(d.Attempts[0].Error, "expired") {
			t.Errorf("an expired send was attempted: %+v", d.Attempts)
		}
		s.expectLog("type=clock.trusted")
	})
}

// Data from a clock that is behind gets the right date, so that it is not dropped early.
func TestClockBehindDropsNothing(t *testing.T) {
	t.Parallel()
	good, bad := newPostbox(t, 200), newPostbox(t, 500)
	eachWayToLeap(t, nil, func(t *testing.T, s *leapingShop, set func(time.Duration)) {
		set(-oneYear)
		during := s.makeTraffic(good, bad)
		retry := s.send(bad.target, nil)
		s.expect(retry.ID, StatusRetrying)
		if time.Until(retry.CreatedAt).Abs() > time.Minute {
			t.Errorf("a send is dated %s", retry.CreatedAt)
		}
		synctest.Sleep(2 * time.Second)
		s.expectLog("the clock has jumped back")
		set(0)
		synctest.Sleep(2 * time.Minute)
		s.expectKept("after the correction", during)
		s.expect(retry.ID, StatusRetrying)
	})
}

func TestWrongClockForgetsNoIdempotencyKey(t *testing.T) {
	t.Parallel()
	good := newPostbox(t, 200)
	for _, leap := range []time.Duration{100 * oneDay, 8 * time.Hour, -oneYear} {
		t.Run(leap.String(), func(t *testing.T) {
			eachWayToLeap(t, nil, func(t *testing.T, s *leapingShop, set func(time.Duration)) {
				use := func(when string, key byte, repeated bool) {
					t.Helper()
					hash := [16]byte{key}
					r := s.send(good.target, func(s *Send) { s.IdempotencyKey = string('a' + key) })
					_, replayed, err := s.tryCreate("{}", "", &hash)
					s.check(err)
					_, saved, err := s.e.Catalog().Response(t.Context(), s.a, hash)
					s.check(err)
					if r.Duplicate != repeated || replayed != repeated || saved != repeated {
						t.Errorf("%s, key %d is known to sends: %t, messages: %t, responses: %t", when, key, r.Duplicate, replayed, saved)
					}
					if !saved {
						s.check(s.e.Catalog().SaveResponse(t.Context(), s.a, hash, []byte("response")))
					}
					s.drain()
				}
				use("before the leap", 1, false)
				set(leap)
				synctest.Sleep(61 * time.Second)
				use("during the leap", 1, true)
				use("during the leap", 2, false)
				set(0)
				synctest.Sleep(61 * time.Second)
				use("after the correction", 1, true)
				use("after the correction", 2, true)
				use("after the correction", 3, false)
			})
		})
	}
}

func TestWrongClockExpiresNothing(t *testing.T) {
	t.Parallel()
	for _, leap := range []time.Duration{100 * oneDay, -oneYear} {
		box := newPostbox(t, 200)
		t.Run(leap.String(), func(t *testing.T) {
			eachWayToLeap(t, func(o *Options) { o.FanOut.RetrySchedule = []time.Duration{time.Minute, time.Minute} },
				func(t *testing.T, s *leapingShop, set func(time.Duration)) {
					box.status.Store(500)
					ep := s.addEndpoint(fanout.Endpoint{Target: box.target})
					expires := func(s *Send) { s.Policy.BaseDelay, s.ExpiresAt = time.Minute, time.Now().Add(time.Hour) }
					ids := []DeliveryID{s.send(box.target, expires).ID}
					message := s.create("{}")
					s.expect(ids[0], StatusRetrying)
					s.awaitStatus(message, ep, StatusRetrying)
					ids = append(ids, s.send(box.target, func(s *Send) {
						expires(s)
						s.NotBefore = time.Now().Add(time.Second) // it stays in memory
					}).ID)
					box.status.Store(200)
					set(leap)
					synctest.Sleep(2 * time.Second)
					other := s.send(box.target, nil)
					s.expect(other.ID, StatusDelivered) // the others do not block it
					set(0)
					synctest.Sleep(2 * time.Minute)
					for _, id := range ids {
						if d, err := s.read(id); err != nil || d.Status != StatusDelivered {
							t.Errorf("a send is %s: %+v, %v", d.Status, d.Attempts, err)
						}
					}
					if d := s.delivery(message, ep); d.Status != StatusDelivered {
						t.Errorf("the message is %s: %+v", d.Status, d.Attempts)
					}
				})
		})
	}
}

func TestWrongClockSendsNothingThatHasExpired(t *testing.T) {
	t.Parallel()
	for _, leap := range []time.Duration{100 * oneDay, -oneYear} {
		box := newPostbox(t, 200)
		t.Run(leap.String(), func(t *testing.T) {
			eachWayToLeap(t, nil, func(t *testing.T, s *leapingShop, set func(time.Duration)) {
				box.status.Store(500)
				id := s.send(box.target, func(s *Send) {
					s.Policy.BaseDelay, s.ExpiresAt = 30*time.Second, time.Now().Add(time.Minute)
				}).ID
				s.expect(id, StatusRetrying)
				box.status.Store(200)
				s.pause(box.target, true)
				set(leap)
				synctest.Sleep(2 * time.Minute)
				s.pause(box.target, false)
				synctest.Sleep(time.Minute)
				set(0)
				synctest.Sleep(time.Minute)
				d, err := s.read(id)
				if err != nil || d.Status != StatusDeadLetter || !strings.Contains(d.Attempts[len(d.Attempts)-1].Error, "expired") {
					t.Errorf("the send is %s, want it expired: %+v, %v", d.Status, d.Attempts, err)
				}
			})
		})
	}
}

// After the clock is corrected, no retry is later than its policy allows.
func TestAttemptsPlannedDuringLeapAreMoved(t *testing.T) {
	t.Parallel()
	for _, leap := range []time.Duration{8 * time.Hour, oneYear} {
		box, paused := newPostbox(t, 500), newPostbox(t, 200)
		t.Run(leap.String(), func(t *testing.T) {
			eachWayToLeap(t, func(o *Options) { o.Keyring, o.FanOut.RetrySchedule = benchKeyring(t), []time.Duration{time.Minute} },
				func(t *testing.T, s *leapingShop, set func(time.Duration)) {
					box.status.Store(500)
					ep := s.addEndpoint(fanout.Endpoint{Target: box.target})
					soon := func(s *Send) { s.Policy.BaseDelay = time.Minute }
					ordered := func(s *Send) { soon(s); s.OrderingKey = "k" }
					scheduledAt := time.Now().Add(2 * oneYear).Truncate(time.Millisecond)
					scheduled := s.send(box.target, func(s *Send) { s.NotBefore = scheduledAt })
					dead := s.send(paused.target, nil)
					s.expect(dead.ID, StatusDelivered)
					s.pause(paused.target, true)
					turn := func(s *Send) { s.OrderingKey = "turn" }
					blocker, waited := s.send(paused.target, turn), s.send(paused.target, turn)

					set(leap)
					planned := time.Now()
					message, resent := s.create("{}"), s.create("{}")
					retry, hourly, head := s.send(box.target, soon), s.send(box.target, nil), s.send(box.target, ordered)
					due := map[string]DeliveryID{
						"retry": retry.ID, "ordered retry": head.ID, "replay": dead.ID, "turn that came": waited.ID,
						"turn":          s.send(box.target, ordered).ID,
						"first attempt": s.send(paused.target, nil).ID,
						"delayed send":  s.send(paused.target, func(send *Send) { send.NotBefore = s.clock.now().Add(time.Minute) }).ID,
					}
					_, err := s.e.Replay(t.Context(), s.a, dead.ID)
					s.check(err)
					_, err = s.e.Cancel(t.Context(), s.a, blocker.ID)
					s.check(err)
					for _, r := range []Receipt{retry, hourly, head} {
						s.expect(r.ID, StatusRetrying)
					}
					s.awaitStatus(message, ep, StatusRetrying)
					s.awaitStatus(resent, ep, StatusRetrying)
					s.check(s.e.Messages().Resend(t.Context(), s.a, s.app, resent, ep))
					awaitCondition(t, "the resend to fail", func() bool { return len(s.delivery(resent, ep).Attempts) == 2 })
					box.status.Store(200)

					set(0)
					s.pause(paused.target, false)
					synctest.Sleep(time.Until(planned.Add(80 * time.Second)))
					for name, id := range due {
						if d, err := s.read(id); err != nil || d.Status != StatusDelivered {
							t.Errorf("the %s is %s until %s, %v", name, d.Status, d.NextAttemptAt, err)
						}
					}
					for _, id := range []fanout.ID{message, resent} {
						if d := s.delivery(id, ep); d.Status != StatusDelivered {
							t.Errorf("a message is %s until %s after %d attempts", d.Status, d.NextAttemptAt, len(d.Attempts))
						}
					}
					page, err := s.e.History().MessagesOfEndpoint(t.Context(), s.a, s.app, ep, fanout.Filter{}, fanout.Cursor[fanout.ID]{Limit: 9})
					if err != nil || len(page.Items) != 2 || page.Items[0].Status != fanout.Success || page.Items[1].Status != fanout.Success {
						t.Errorf("the history shows %+v, %v", page.Items, err)
					}
					s.restart()
					if d, _ := s.read(hourly.ID); d.NextAttemptAt.Sub(planned.Add(time.Hour)).Abs() > 5*time.Second {
						t.Errorf("a retry after an hour is due after %s", d.NextAttemptAt.Sub(planned))
					}
					if d, _ := s.read(scheduled.ID); !d.NextAttemptAt.Equal(scheduledAt) {
						t.Errorf("a send for %s was moved to %s", scheduledAt, d.NextAttemptAt)
					}
					s.verify()
				})
		})
	}
}

func TestRetryAfterDuringLeapEndsWithTheCorrection(t *testing.T) {
	t.Parallel()
	var asked atomic.Bool
	target := receiver(t, func(w http.ResponseWriter, _ *http.Request) {
		if !asked.Swap(true) {
			w.Header().Set("Retry-After", "5")
			w.WriteHeader(http.StatusTooManyRequests)
		}
	})
	simulate(t, func(t *testing.T) {
		s := newLeapingShop(t, nil)
		s.clock.set(8 * time.Hour)
		first := s.send(target, func(s *Send) { s.Policy.RespectRetryAfter = true })
		s.expect(first.ID, StatusRetrying)
		s.clock.set(0)
		second := s.send(target, nil)
		synctest.Sleep(6 * time.Second)
		for _, r := range []Receipt{first, second} {
			if d, err := s.read(r.ID); err != nil || d.Status != StatusDelivered {
				t.Errorf("a send is %s and waits for %s, %v", d.Status, d.WaitingFor, err)
			}
		}
	})
}

// A leapingCluster has two nodes, each with its own clock. The first is the leader.
type leapingCluster struct {
	nodes   [2]*leapingShop
	members [2]*member
}

// newLeapingCluster starts the second node with its clock set ahead.
func newLeapingCluster(t *testing.T, ahead time.Duration) (c leapingCluster) {
	shared := newSharedLog(1)
	for i := range c.nodes {
		s := &leapingShop{shop: &shop{t: t, opts: testOptions(t, vfs.NewMem())}}
		s.clock.set(time.Duration(i) * ahead)
		c.nodes[i], c.members[i] = s, shared.member()
		s.opts.Now, s.opts.Replica = s.clock.now, c.members[i]
		s.e = openEngine(t, s.opts)
	}
	c.members[0].lead(t)
	c.nodes[0].addApp()
	c.nodes[1].a, c.nodes[1].app = c.nodes[0].a, c.nodes[0].app
	return c
}

func (c *leapingCluster) failOver(t *testing.T) *leapingShop {
	c.members[0].follow(t)
	c.members[1].lead(t)
	return c.nodes[1]
}

func TestFollowerWithWrongClockDropsNothingAsLeader(t *testing.T) {
	t.Parallel()
	good, bad := newPostbox(t, 200), newPostbox(t, 500)
	for _, ahead := range []time.Duration{oneYear, -oneYear} {
		simulate(t, func(t *testing.T) {
			c := newLeapingCluster(t, ahead)
			before := c.nodes[0].makeTraffic(good, bad)
			during := c.failOver(t).makeTraffic(good, bad)
			synctest.Sleep(2 * time.Minute)
			c.members[1].follow(t)
			c.members[0].lead(t)
			synctest.Sleep(2 * time.Minute)
			for _, s := range c.nodes {
				s.expectKept("clock off by "+ahead.String(), before)
				s.expectKept("clock off by "+ahead.String(), during)
			}
		})
	}
}

func TestNewLeaderRepairsTheLeapOfTheOldLeader(t *testing.T) {
	t.Parallel()
	bad := newPostbox(t, 500)
	simulate(t, func(t *testing.T) {
		c := newLeapingCluster(t, 0)
		old := c.nodes[0]
		old.expect(old.send(bad.target, nil).ID, StatusRetrying)
		old.clock.set(oneYear)
		keyed := func(s *Send) { s.IdempotencyKey = "k" }
		r := old.send(bad.target, keyed)
		old.expect(r.ID, StatusRetrying)
		s := c.failOver(t)
		synctest.Sleep(2 * time.Second)
		if d, err := s.read(r.ID); err != nil || time.Until(d.NextAttemptAt).Round(time.Minute) != time.Hour {
			t.Errorf("a retry after an hour is due in %s, %v", time.Until(d.NextAttemptAt), err)
		}
		if again := s.send(bad.target, keyed); again.ID != r.ID {
			t.Error("the new leader has forgotten an idempotency key")
		}
		assertSame(t, "the old leader", dumpState(t, old.e), dumpState(t, s.e))
	})
}

func TestClockAheadKeepsSecretInItsGracePeriod(t *testing.T) {
	t.Parallel()
	good := newPostbox(t, 200)
	simulate(t, func(t *testing.T) {
		s := newLeapingShop(t, nil)
		ep := s.addEndpoint(fanout.Endpoint{Target: good.target})
		s.check(s.e.Catalog().RotateSecret(t.Context(), s.a, s.app, fanout.EndpointPrefix.Format(ep), "", oneDay, false))
		s.clock.set(oneYear)
		s.changeEndpoint(ep, func(ep *fanout.Endpoint) { ep.Description = "changed" })
		s.clock.set(0)
		s.awaitStatus(s.create("{}"), ep, StatusDelivered)
		if signatures := strings.Fields(good.header("Webhook-Signature")); len(signatures) != 2 {
			t.Errorf("the signatures are %q", signatures)
		}
	})
}

func TestClockAheadDisablesNoEndpoint(t *testing.T) {
	t.Parallel()
	box := newPostbox(t, 500)
	simulate(t, func(t *testing.T) {
		s := newLeapingShop(t, func(o *Options) { o.FanOut.RetrySchedule = []time.Duration{} })
		s.addEndpoint(fanout.Endpoint{Target: box.target, UID: "erp"})
		for _, ahead := range []time.Duration{0, 6 * 24 * time.Hour, 0} {
			s.clock.set(ahead)
			s.create("{}")
			s.drain()
		}
		if ep, err := s.e.Catalog().Endpoint(t.Context(), s.a, s.app, "erp"); err != nil || ep.Disabled || ep.FailingSince.IsZero() {
			t.Errorf("%+v, %v; want an endpoint that fails and is enabled", ep, err)
		}
	})
}

// wallClock is the system clock with an adjustable offset and no monotonic reading.
type wallClock struct{ ahead atomic.Int64 }

func (c *wallClock) now() time.Time { return time.Now().Round(0).Add(time.Duration(c.ahead.Load())) }

func (c *wallClock) set(ahead time.Duration) { c.ahead.Store(int64(ahead)) }

// trustSteps makes the engine take every step of o.Now for time that has passed, not for a leap.
func trustSteps(o *Options) {
	now := o.Now
	start := now()
	o.Elapsed = func() time.Duration { return now().Sub(start) }
}

// Setting the clock back does not delay later sends.
func TestClockSetBack(t *testing.T) {
	t.Parallel()
	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	var clock wallClock
	o := testOptions(t, vfs.NewMem())
	o.Now = clock.now
	e := openEngine(t, o)
	a := newAccount(t, e)
	for _, ahead := range []time.Duration{0, -time.Hour} {
		clock.set(ahead)
		r, err := e.Send(context.Background(), a, sendTo(target, "x"))
		if err != nil {
			t.Fatal(err)
		}
		if d := await(t, e, a, r.ID); d.Status != StatusDelivered {
			t.Errorf("with the clock %s ahead: %s", ahead, d.Status)
		}
	}
}

// reopenWithDelayedSend stores a send that is due in an hour by o.Now, and opens the engine again.
// The delivery is then only on disk.
func reopenWithDelayedSend(t *testing.T, o Options, target Target) (*Engine, AccountID, Receipt) {
	t.Helper()
	e, err := Open("data", o)
	if err != nil {
		t.Fatal(err)
	}
	a := newAccount(t, e)
	s := sendTo(target, "x")
	s.NotBefore = o.Now().Add(time.Hour)
	r, err := e.Send(context.Background(), a, s)
	if err != nil {
		t.Fatal(err)
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	return openEngine(t, o), a, r
}

// An idle engine notices that the clock was set forward.
func TestClockSetForward(t *testing.T) {
	t.Parallel()
	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	simulate(t, func(t *testing.T) {
		var clock wallClock
		o := testOptions(t, vfs.NewMem())
		o.Now = clock.now
		e, a, r := reopenWithDelayedSend(t, o, target)
		awaitCondition(t, "the timer to sleep until the delivery is due", func() bool {
			return e.dispatcher().Activity().Sleeping
		})
		clock.set(time.Hour)
		if d := await(t, e, a, r.ID); d.Status != StatusDelivered {
			t.Error(d.Status)
		}
	})
}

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
		synctest.Sleep(5 * time.Second)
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
		synctest.Sleep(5 * time.Second)
		box.status.Store(200)
		_, err := s.e.Jobs().Start(t.Context(), s.a, JobReplay, Filter{Since: time.Now().Add(time.Hour)}, 0)
		s.check(err)
		s.expect(id, StatusDelivered)
	})
}
