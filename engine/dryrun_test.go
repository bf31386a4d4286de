package engine

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/randtest"
)

// matching returns the deliveries that pass a filter.
func (s *shop) matching(f Filter) map[DeliveryID]Delivery {
	s.t.Helper()
	found := map[DeliveryID]Delivery{}
	for after := (DeliveryID{}); ; {
		page, err := s.e.Deliveries().List(s.a, f, after, 100)
		s.check(err)
		for _, d := range page.Deliveries {
			found[d.ID] = d
		}
		if after = page.Next; after.IsZero() {
			return found
		}
	}
}

func (s *shop) asOf() time.Time {
	s.t.Helper()
	at, err := s.e.Jobs().AsOf(s.t.Context(), s.a, time.Time{})
	s.check(err)
	return at
}

func (c *company) movePrefix(from, to string) *Change {
	return &Change{From: targetOf(c.t, clinicHost+from), Target: targetOf(c.t, clinicHost+to), Text: from + " " + to}
}

// A bulkAction is what a dialog counts and then starts.
type bulkAction struct {
	kind   job.Kind
	filter Filter
	change *Change
}

func (b bulkAction) String() string {
	return fmt.Sprintf("%s of %q under %q, change %t", b.kind, b.filter.Status, b.filter.TargetPrefix, b.change != nil)
}

func (c *company) randomBulkAction(rng *rand.Rand) (b bulkAction) {
	b.filter.TargetPrefix = []string{"", clinicHost + "/a"}[rng.IntN(2)]
	b.filter.Status = []Status{0, StatusQueued, StatusRetrying}[rng.IntN(3)]
	switch b.kind = []job.Kind{job.Cancel, job.Replay, job.Change}[rng.IntN(3)]; {
	case b.kind == job.Replay:
		b.filter.Status = 0
	case b.kind == job.Change && rng.IntN(2) == 0:
		b.change = c.movePrefix("/a", "/a/v2")
	case b.kind == job.Change:
		b.change = &Change{NextAttemptAt: time.Now().AddDate(0, 1, 0), Text: "next month"}
	}
	return b
}

// shown returns the deliveries that a person expects the action to count.
func (c *company) shown(b bulkAction) map[DeliveryID]Delivery {
	f := b.filter
	f.Dead, f.Pending = b.kind == job.Replay, b.kind != job.Replay
	if b.change != nil && b.change.From.Host != "" {
		f.TargetPrefix = b.change.From.URL
	}
	return c.matching(f)
}

func (c *company) countBulk(b bulkAction) int64 {
	if b.change == nil {
		n, err := c.e.Jobs().CountMatching(c.t.Context(), c.a, b.kind, b.filter)
		c.check(err)
		return n
	}
	n, err := c.e.Jobs().CountChanges(c.t.Context(), c.a, b.filter, b.change)
	c.check(err)
	return n.Matched
}

func (c *company) runBulk(b bulkAction) Job {
	start := func() (Job, error) { return c.e.Jobs().Start(c.t.Context(), c.a, b.kind, b.filter, 0) }
	if b.change != nil {
		start = func() (Job, error) { return c.e.Jobs().StartChange(c.t.Context(), c.a, b.filter, b.change, 0) }
	}
	j, err := start()
	c.check(err)
	c.awaitJobs()
	return c.job(j.ID)
}

// disturb makes one random thing happen to the company's sends.
func (c *company) disturb(rng *rand.Rand) {
	paths := []string{"/a", "/b"}
	switch rng.IntN(10) {
	case 0:
		rng.Shuffle(2, func(i, j int) { paths[i], paths[j] = paths[j], paths[i] })
		c.runBulk(bulkAction{kind: job.Change, change: c.movePrefix(paths[0], paths[1])})
	case 1:
		c.runBulk(bulkAction{kind: job.Replay})
	case 2:
		c.runBulk(bulkAction{kind: job.Change, change: &Change{SetHeaders: []Header{{Name: "X-Other", Value: fmt.Sprint(rng.Int())}}}})
	case 3:
		c.restart()
	case 4, 5:
		synctest.Sleep(time.Duration(rng.IntN(8000)) * time.Millisecond)
	default:
		for range 1 + rng.IntN(6) {
			c.submit([]string{works, fails, fails}[rng.IntN(3)], c.toPath(paths[rng.IntN(2)]), func(s *Send) {
				s.NotBefore = time.Now().Add(time.Duration(rng.IntN(10)) * time.Second)
				s.Policy.MaxAttempts, s.Policy.BaseDelay, s.Policy.Jitter = 1+rng.IntN(3), 5*time.Second, JitterNone
			})
		}
	}
}

const racingLabel = "racing"

// race makes sends, which wait for a day, until fn has returned.
func (c *company) race(fn func()) {
	var senders sync.WaitGroup
	for range 4 {
		senders.Go(func() {
			for range 5 {
				c.submit(works, c.toPath("/a"), func(s *Send) { s.NotBefore, s.Labels = time.Now().AddDate(0, 0, 1), []string{racingLabel} })
			}
		})
	}
	fn()
	senders.Wait()
}

// A job with the time of a dry run affects only what that dry run has counted, and is started once.
func TestBulkActionAffectsOnlyWhatWasCountedAndAccountsForAllOfIt(t *testing.T) {
	t.Parallel()
	randtest.Each(t, 120, func(t *testing.T, seed uint64) {
		simulate(t, func(t *testing.T) {
			c, rng := newCompany(t, false, func(o *Options) { o.BreakerFailures, o.Events = -1, EventOptions{} }), rand.New(rand.NewPCG(seed, 1))
			for range 12 {
				c.disturb(rng)
			}
			c.limit(DestinationChange{Paused: new(true)})
			synctest.Sleep(time.Second)
			b := c.randomBulkAction(rng)
			counted := c.shown(b)
			var n int64
			c.race(func() {
				b.filter.AsOf = c.asOf()
				n = c.countBulk(b)
			})

			c.limit(DestinationChange{Paused: new(false)})
			for range rng.IntN(8) {
				c.disturb(rng)
			}
			c.limit(DestinationChange{Paused: new(true)})
			synctest.Sleep(time.Second)
			before := c.matching(Filter{})
			j := c.runBulk(b)
			after := c.matching(Filter{})
			if again := c.runBulk(b); again.ID != j.ID {
				t.Errorf("%s: the repeat has started %s", b, again.ID)
			}

			var affected, racing int64
			for id, is := range c.matching(Filter{}) {
				was, isCounted := counted[id]
				isRacing := slices.Contains(is.Labels, racingLabel)
				isAffected := !is.UpdatedAt.Equal(before[id].UpdatedAt)
				if isAffected {
					affected++
				}
				// Only an end, or another target, lets a counted delivery escape.
				hasStayed := was.Status.Final() && before[id].UpdatedAt.Equal(was.UpdatedAt) ||
					!was.Status.Final() && !before[id].Status.Final() && is.ReplayDue.Equal(was.ReplayDue) && !strings.Contains(is.Target+before[id].Target, "/b")
				switch {
				case !is.UpdatedAt.Equal(after[id].UpdatedAt):
					t.Errorf("%s: the repeat has changed %s", b, id)
				case isAffected && isRacing:
					racing++
				case isAffected && !isCounted:
					t.Errorf("%s: %s was not counted, but went from %+v to %+v", b, id, before[id], is)
				case !isAffected && isCounted && hasStayed && !is.IsRetargetedSince(b.filter.AsOf):
					t.Errorf("%s: %s was counted as %s, but is still %s", b, id, was.Status, is.Status)
				}
			}
			if j.Matched != n || j.Done != affected || j.Done+j.Skipped != n || racing > n-int64(len(counted)) {
				t.Errorf("%s: %d were counted, %d of them racing; %d were affected, %d of them racing; the job is %+v",
					b, n, n-int64(len(counted)), affected, racing, j)
			}
			c.verify()
		})
	})
}

func TestDryRunWaitsForASendThatHasItsID(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		c := newCompany(t, false)
		writes := c.e.core.BeginWrite()
		s := c.newSend(works)
		s.NotBefore = time.Now().Add(time.Hour)
		prepared, err := c.e.prepare(c.a, s, nil, time.Now())
		c.check(err)
		counted := make(chan int64)
		go func() { counted <- c.countBulk(bulkAction{kind: job.Cancel, filter: Filter{AsOf: c.asOf()}}) }()
		synctest.Sleep(3 * time.Second)
		c.check(c.e.core.Submit(t.Context(), c.e.core.Term(), prepared).Err)
		writes.Done()
		must.Equal(t, "counted", <-counted, 1)
	})
}

func TestNewLeaderWithASlowerClockDatesNoSendBeforeACount(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		var lag time.Duration
		c := newCompany(t, true, func(o *Options) { o.Now = func() time.Time { return time.Now().Add(-lag) } })
		later := func(s *Send) { s.NotBefore = time.Now().Add(time.Hour) }
		c.submit(works, later)
		synctest.Sleep(time.Second)
		b := bulkAction{kind: job.Cancel, filter: Filter{AsOf: c.asOf()}}
		must.Equal(t, "counted", c.countBulk(b), 1)
		synctest.Wait()
		lag = 500 * time.Millisecond
		c.interrupt()
		c.submit(works, later)
		synctest.Sleep(time.Second)
		must.Equal(t, "canceled", c.runBulk(b).Done, 1)
	})
}

func TestReplayOfMessagesAccountsForThoseThatHaveArrivedSinceItsCount(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		c := newCompany(t, false, func(o *Options) { o.FanOut.RetrySchedule = []time.Duration{} })
		ep := c.addEndpoint(fanout.Endpoint{Target: targetOf(t, clinicHost+"/")})
		c.locked(func() { c.isDown = true })
		first := c.create(works)
		c.create(works)
		c.drain()
		sel := fanout.Selection{Kind: fanout.Failed, App: c.app, Endpoint: ep, AsOf: c.asOf()}
		n, err := c.e.Jobs().Tasks().Count(t.Context(), c.a, sel, DeliveryID{})
		c.check(err)
		must.Equal(t, "counted", n.Sendable, 2)
		c.locked(func() { c.isDown = false })
		c.resend(first, ep)
		c.drain()
		c.restart()

		var started []JobID
		for range 2 {
			j, err := c.e.Jobs().Tasks().Start(t.Context(), c.a, sel)
			c.check(err)
			c.awaitJobs()
			started = append(started, j.ID)
		}
		j := c.job(started[0])
		must.Equal(t, "matched, done and skipped", [...]int64{j.Matched, j.Done, j.Skipped}, [...]int64{2, 1, 1})
		must.Equal(t, "the job of the repeat", started[1], j.ID)
		jobs, err := c.e.Jobs().List(c.a)
		c.check(err)
		must.Equal(t, "listed jobs", len(jobs), 1)
	})
}

func TestCanceledJobCanBeStartedAgainWithItsCount(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		c := newCompany(t, false)
		for range 20 {
			c.submit(works, func(s *Send) { s.NotBefore = time.Now().Add(time.Hour) })
		}
		b := bulkAction{kind: job.Cancel, filter: Filter{AsOf: c.asOf()}}
		c.countBulk(b)
		slow, err := c.e.Jobs().Start(t.Context(), c.a, b.kind, b.filter, 1)
		c.check(err)
		synctest.Sleep(3 * time.Second)
		slow, err = c.e.Jobs().CancelJob(t.Context(), c.a, slow.ID)
		c.check(err)
		must.Equal(t, "canceled by both", slow.Done+c.runBulk(b).Done, 20)
	})
}

func TestDeletionOfAQueueCancelsOnlyWhatWasCounted(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		c := newCompany(t, false)
		_, _, err := c.e.Queues().Change(t.Context(), c.a, "jobs", lane.QueueChange{Paused: new(true)}, true)
		c.check(err)
		c.submit(works, inQueue)
		asOf := c.asOf()
		_, err = c.e.Jobs().Control(t.Context(), c.a, job.Cancel, slices.Collect(maps.Keys(c.matching(Filter{Pending: true}))))
		c.check(err)
		c.submit(works, inQueue) // the lag is the same again

		if _, err := c.e.Queues().Delete(t.Context(), c.a, "jobs", true, asOf); !errors.Is(err, lane.ErrQueueNotEmpty) {
			t.Fatalf("with a send that was not counted: %v", err)
		}
		must.Equal(t, "pending", len(c.matching(Filter{Pending: true})), 1)
		canceled, err := c.e.Queues().Delete(t.Context(), c.a, "jobs", true, c.asOf())
		c.check(err)
		must.Equal(t, "canceled after a new count", canceled, 1)
	})
}
