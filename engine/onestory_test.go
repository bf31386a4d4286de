package engine

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/views/stats"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/randtest"
)

// A story is a company with one endpoint, and the messages that were made for it.
type story struct {
	*company
	ep       fanout.ID
	messages []fanout.ID // without the test events
}

func storyOptions(o *Options) {
	o.BreakerFailures, o.Events, o.FanOut.RetrySchedule = -1, EventOptions{}, []time.Duration{20 * time.Second}
}

func newStory(t *testing.T) *story {
	s := &story{company: newCompany(t, false, storyOptions)}
	s.setUp()
	return s
}

func (s *story) setUp() {
	for _, name := range []string{"order.paid", "other"} {
		_, err := s.e.Catalog().CreateEventType(s.t.Context(), s.a, fanout.EventType{Name: name})
		s.check(err)
	}
	s.ep = s.addEndpoint(fanout.Endpoint{Target: targetOf(s.t, clinicHost+"/")})
}

func (s *story) subscribe(types ...string) {
	s.changeEndpoint(s.ep, func(ep *fanout.Endpoint) { ep.EventTypes = types })
}

func (s *story) deliveryID(msg fanout.ID) DeliveryID {
	id, _ := msg.Short()
	return id.ForEndpoint(s.ep)
}

// allow fails the test for an error that the state of a message or its endpoint does not explain.
func (s *story) allow(err error) {
	s.t.Helper()
	if !slices.ContainsFunc([]error{ErrNotFound, ErrFinished, ErrPending, fanout.ErrDisabled}, func(known error) bool { return errors.Is(err, known) }) {
		s.check(err)
	}
}

func (s *story) replay(sel fanout.Selection) {
	sel.App, sel.Endpoint = s.app, s.ep
	_, err := s.e.Jobs().Tasks().Start(s.t.Context(), s.a, sel)
	s.allow(err)
	s.awaitJobs()
}

// step makes one random thing happen, and names it.
func (s *story) step(rng *rand.Rand) string {
	ctx, msg := s.t.Context(), s.messages[rng.IntN(len(s.messages))]
	switch rng.IntN(16) {
	case 0:
		s.locked(func() { s.isDown = !s.isDown })
		return "toggle the receiver"
	case 1, 2:
		_, err := s.e.Cancel(ctx, s.a, s.deliveryID(msg))
		s.allow(err)
		return "cancel"
	case 3:
		s.allow(s.e.Messages().Resend(ctx, s.a, s.app, msg, s.ep))
		return "resend"
	case 4:
		_, err := s.e.Replay(ctx, s.a, s.deliveryID(msg))
		s.allow(err)
		return "replay"
	case 5:
		s.subscribe([][]string{nil, nil, {"other"}}[rng.IntN(3)]...)
		return "subscribe"
	case 6:
		s.changeEndpoint(s.ep, func(ep *fanout.Endpoint) { ep.Disabled = rng.IntN(3) == 0 })
		return "disable or enable"
	case 7:
		canceled := s.matching(Filter{Status: StatusCanceled})
		s.replay([]fanout.Selection{{Kind: fanout.Failed}, {Kind: fanout.Attempted, Status: new(fanout.Fail)}, {Kind: fanout.Attempted}}[rng.IntN(3)])
		for id, was := range canceled {
			if is := s.matching(Filter{})[id]; !is.UpdatedAt.Equal(was.UpdatedAt) {
				s.t.Fatalf("a replay of failures has taken the canceled %+v", was)
			}
		}
		return "replay failures"
	case 8:
		s.replay(fanout.Selection{Kind: fanout.Missed})
		return "catch up"
	case 9:
		_, err := s.e.Messages().SendExample(ctx, s.a, s.app, s.ep, &fanout.Message{EventType: "order.paid", Payload: []byte(works)})
		s.allow(err)
		return "test"
	case 10:
		s.restart()
		return "restart"
	case 11, 12:
		synctest.Sleep(time.Duration(rng.IntN(100)) * time.Second)
		return "wait"
	}
	s.messages = append(s.messages, s.create([]string{works, fails, `{"hangs":1}`, takes(3 * time.Second)}[rng.IntN(4)]))
	return "create"
}

// The status of a message at its endpoint, and over all endpoints, for each status of its delivery.
var (
	progressOfDelivery = map[Status][]fanout.Status{
		StatusQueued: {fanout.Pending}, StatusRetrying: {fanout.Sending, fanout.Pending}, StatusDelivered: {fanout.Success},
		StatusRejected: {fanout.Fail}, StatusDeadLetter: {fanout.Fail}, StatusCanceled: {fanout.Canceled},
	}
	outcomeOfProgress = map[fanout.Status]fanout.Outcome{
		fanout.Pending: fanout.OutcomePending, fanout.Sending: fanout.OutcomePending, fanout.Success: fanout.OutcomeDelivered,
		fanout.Fail: fanout.OutcomeFailed, fanout.Canceled: fanout.OutcomeCanceled,
	}
)

// disagreement compares every view of the story's messages, and describes the first difference.
func (s *story) disagreement() string {
	ctx, all := s.t.Context(), s.matching(Filter{})
	var want stats.Counts
	for _, msg := range s.messages {
		d, hasDelivery := all[s.deliveryID(msg)]
		if !hasDelivery {
			continue
		}
		at, err := s.e.History().Destinations(ctx, s.a, s.app, msg, fanout.Cursor[fanout.ID]{})
		s.check(err)
		summary, err := s.e.History().Summary(ctx, s.a, s.app, msg)
		s.check(err)
		status := at.Items[0].Status
		isListed := slices.ContainsFunc(s.listed(s.ep, status), func(p fanout.Progress) bool { return p.Message.ID == msg })
		if !slices.Contains(progressOfDelivery[d.Status], status) || summary.Outcome() != outcomeOfProgress[status] || !isListed {
			return fmt.Sprintf("the delivery is %s, the message has %d and is %s, listed: %t; %+v", d.Status, status, summary.Outcome(), isListed, d.Attempts)
		}
		want.Accepted++
		hasArrived := false
		for _, a := range d.Attempts {
			hasArrived = hasArrived || a.Succeeded()
			if !a.IsUnsent() {
				want.Attempts++
			}
			if !a.IsUnsent() && !a.Succeeded() {
				want.FailedAttempts++
			}
		}
		if hasArrived {
			want.Delivered++
		} else if d.Status.Dead() {
			want.Failed++
		}
	}
	for _, length := range []time.Duration{time.Hour, 24 * time.Hour, 7 * 24 * time.Hour} {
		periods := map[string]stats.Period{
			"endpoint": s.e.Stats().ReceiverPeriod(StatsOfEndpoint(s.a, s.ep), length), "application": s.e.Stats().ReceiverPeriod(StatsOfApp(s.a, s.app), length),
		}
		if length > time.Hour { // an account's minutes are not saved
			periods["account"], periods["server"] = s.e.Stats().Period(s.a, length), s.e.Stats().Period(AllAccounts, length)
		}
		for name, p := range periods {
			if p.Totals.P50, p.Totals.P99 = 0, 0; p.Totals != want {
				return fmt.Sprintf("the %s has %+v in %v, want %+v", name, p.Totals, length, want)
			}
		}
	}
	got, err := s.e.History().Stats(ctx, s.a, s.app, s.ep, time.Now().Add(-24*time.Hour), time.Now())
	s.check(err)
	if got.Success+got.Fail != want.Attempts || got.Fail != want.FailedAttempts {
		return fmt.Sprintf("the history has %+v, want %+v", got, want)
	}
	return ""
}

// A message's delivery, its lists and the statistics agree. A canceled message does not count as failed.
func TestAllViewsOfAMessageAgreeAfterAnyHistory(t *testing.T) {
	t.Parallel()
	randtest.Each(t, 60, func(t *testing.T, seed uint64) {
		simulate(t, func(t *testing.T) {
			s, rng := newStory(t), rand.New(rand.NewPCG(seed, 1))
			s.messages = append(s.messages, s.create(fails))
			var steps []string
			for range 40 {
				steps = append(steps, s.step(rng))
				synctest.Sleep(100 * time.Millisecond)
				s.e.AwaitViews()
				if text := s.disagreement(); text != "" {
					t.Fatalf("after %q: %s", steps, text)
				}
			}
			s.verify()
		})
	})
}

func TestDroppedSubscriptionCancelsAtOnceAndACatchUpUndoesThat(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		s := newStory(t)
		s.locked(func() { s.isDown = true })
		dropped, withdrawn := s.create(works), s.create(works)
		synctest.Sleep(time.Second)
		_, err := s.e.Cancel(t.Context(), s.a, s.deliveryID(withdrawn))
		s.check(err)
		s.subscribe("order.paid", "other") // it still has the message's type
		s.wantListed(s.ep, map[fanout.Status]int{fanout.Sending: 1, fanout.Canceled: 1})
		s.subscribe("other")
		s.wantListed(s.ep, map[fanout.Status]int{fanout.Canceled: 2})

		s.locked(func() { s.isDown = false })
		s.replay(fanout.Selection{Kind: fanout.Missed})
		s.wantListed(s.ep, map[fanout.Status]int{fanout.Canceled: 2})
		s.subscribe()
		s.replay(fanout.Selection{Kind: fanout.Missed})
		s.drain()
		must.Equal(t, "the dropped message", s.delivery(dropped, s.ep).Status, StatusDelivered)
		must.Equal(t, "the message that a person has canceled", s.delivery(withdrawn, s.ep).Status, StatusCanceled)

		s.replay(fanout.Selection{Kind: fanout.Attempted, Status: new(fanout.Canceled)})
		s.drain()
		s.wantListed(s.ep, map[fanout.Status]int{fanout.Success: 2})
	})
}

func TestReplayedDeadLetterLeavesTheFiguresOfItsOwnDayOnly(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		s := newStory(t)
		s.locked(func() { s.isDown = true })
		old := s.create(works)
		for range 30 { // further traffic merges the old buckets
			synctest.Sleep(time.Hour)
			s.create(fails)
		}
		synctest.Sleep(time.Minute)
		failed := func(length time.Duration) [2]int64 {
			return [2]int64{s.e.Stats().Period(s.a, length).Totals.Failed, s.e.Stats().ReceiverPeriod(StatsOfEndpoint(s.a, s.ep), length).Totals.Failed}
		}
		day := failed(24 * time.Hour)
		s.locked(func() { s.isDown = false })
		s.resend(old, s.ep)
		s.drain()
		must.Equal(t, "failed in the last day", failed(24*time.Hour), day)
		must.Equal(t, "failed in the last week", failed(7*24*time.Hour), [2]int64{30, 30})
	})
}

func TestDestinationWithFiguresIsListedAfterARestart(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		c := newCompany(t, false, func(o *Options) { o.Events = EventOptions{} })
		to := func(url string) func(*Send) {
			return func(s *Send) { s.Target, s.Policy.MaxAttempts = targetOf(t, url), 1 }
		}
		c.submit(works, to("http://127.0.0.1:11/quiet"))
		c.submit(fails, to("http://127.0.0.1:12/broken"))
		c.drain()
		synctest.Sleep(2 * time.Minute)
		c.restart()
		names := func(state DestinationState) (names []string) {
			list, _, err := c.e.Destinations().List(c.a, DestinationQuery{State: state, Limit: 10})
			c.check(err)
			for _, d := range list {
				names = append(names, d.Name.Text)
			}
			return slices.Sorted(slices.Values(names))
		}
		must.Equal(t, "all", fmt.Sprint(names(0)), "[http://127.0.0.1:11 http://127.0.0.1:12]")
		must.Equal(t, "failing", fmt.Sprint(names(FailingDestination)), "[http://127.0.0.1:12]")
		for ref, want := range map[DestinationRef]int{{Host: "127.0.0.1"}: 2, {Host: "127.0.0.1", Port: 11}: 1} {
			found, err := c.e.Destinations().Matching(c.a, ref)
			c.check(err)
			must.Equal(t, fmt.Sprint("the destinations of ", ref), len(found), want)
			must.Equal(t, "the first", found[0].Name.Text, "http://127.0.0.1:11")
		}
		synctest.Sleep(time.Hour)
		must.Equal(t, "failing an hour later", len(names(FailingDestination)), 0)
	})
}

// Otherwise the next message would overtake it at an ordered endpoint, and it would count as canceled too.
func TestDroppedSubscriptionLetsARunningAttemptEnd(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		s := newStory(t)
		running, waiting := s.create(takes(3*time.Second)), s.create(fails)
		synctest.Sleep(time.Second)
		s.subscribe("other")
		statusOf := func(msg fanout.ID) Status { return s.matching(Filter{})[s.deliveryID(msg)].Status }
		must.Equal(t, "during the attempt", []Status{statusOf(running), statusOf(waiting)}, []Status{StatusQueued, StatusCanceled})
		synctest.Sleep(5 * time.Second)
		must.Equal(t, "after it", statusOf(running), StatusDelivered)
	})
}

func TestFirstExpungeOrTestEventAfterAnUpgradeFollowsTheNewRules(t *testing.T) {
	t.Parallel()
	for name, act := range map[string]func(s *story) error{
		"expunge": func(s *story) error { return s.e.History().ExpungePayload(s.t.Context(), s.a, s.app, s.create(fails)) },
		"test event": func(s *story) error {
			_, err := s.e.Messages().SendExample(s.t.Context(), s.a, s.app, s.ep, &fanout.Message{EventType: "order.paid", Payload: []byte(works)})
			return err
		},
	} {
		simulate(t, func(t *testing.T) {
			s, log := newStoryBesideAnOlderNode(t)
			log.hasOlderNode.Store(false)
			s.check(act(s))
			must.Equal(t, "the protocol after the "+name, s.e.RequiredProtocol(), Protocol)
		})
	}
}

func newStoryBesideAnOlderNode(t *testing.T) (*story, *sharedLog) {
	log, s := newSharedLog(1), &story{company: newIdleCompany(t)}
	m := log.member()
	log.hasOlderNode.Store(true)
	s.opts = s.options(storyOptions, func(o *Options) { o.Replica = m })
	s.e = openEngine(t, s.opts)
	m.lead(t)
	s.addApp()
	s.setUp()
	return s, log
}
