package engine

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/filter"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/randtest"
)

// costlyFilter passes a payload of longList that ends with n. It takes more work than an acceptance has.
func costlyFilter(n int) *filter.Filter {
	return filter.Stored(fmt.Sprintf(`{"topic":"order.paid","data":{"v":{"$or":[%s%d]}}}`, strings.Repeat("-1,", 100), n))
}

func longList(last int) string { return fmt.Sprintf(`{"v":[%s%d]}`, strings.Repeat("0,", 4000), last) }

// addCostly adds a paused endpoint with a costlyFilter.
func (s *shop) addCostly(box *postbox, n int, ordered bool) fanout.ID {
	ep := s.addHandled(box.target, fanout.Handling{Filter: costlyFilter(n), Ordered: ordered})
	s.setPaused(ep, true)
	return ep
}

// createUndecided creates a message of longList, which must wait for the filter of a paused endpoint.
func (s *shop) createUndecided(last int, ep fanout.ID) fanout.ID {
	s.t.Helper()
	msg := s.create(longList(last))
	must.Equal(s.t, "the status before the filter has finished", s.progress(msg, ep).Status, fanout.Pending)
	return msg
}

func (s *shop) progress(msg, ep fanout.ID) fanout.Progress {
	s.t.Helper()
	page, err := s.e.History().DestinationsAndSkipped(s.t.Context(), s.a, s.app, msg, fanout.Cursor[fanout.ID]{Limit: 250})
	s.check(err)
	return page.Items[slices.IndexFunc(page.Items, func(p fanout.Progress) bool { return p.Endpoint == ep })]
}

// wantMiss checks that an endpoint's filter has skipped a message, which has no attempt there.
func (s *shop) wantMiss(msg, ep fanout.ID) {
	s.t.Helper()
	attempted := slices.ContainsFunc(s.attempts(msg), func(at fanout.Attempt) bool { return at.Endpoint == ep })
	if p := s.progress(msg, ep); p.Skipped != fanout.SkippedFiltered || p.Status != fanout.Canceled || attempted {
		s.t.Fatalf("the status is %d, skipped for %q; it has an attempt: %t", p.Status, p.Skipped, attempted)
	}
}

func (s *shop) wantLists(box *postbox, lasts ...int) {
	s.t.Helper()
	s.drain()
	var got []int
	for _, body := range box.received() {
		got = append(got, int(body[len(body)-3]-'0'))
	}
	must.Equal(s.t, "the last values of the received lists", got, lasts)
}

// A message reaches no endpoint whose filter it does not match, unless it is resent. No bound on work drops it.
func TestLargeOrderReachesOnlyTheEndpointsWhoseFiltersItMatches(t *testing.T) {
	t.Parallel()
	const endpoints = 200
	box, events, s := newPostbox(t, 200), newPostbox(t, 200), newShop(t, nil)
	for i := range endpoints {
		s.addHandled(box.target, fanout.Handling{Filter: filter.Stored(fmt.Sprintf(`{"id":{"$exist":true},"data":{"items":{"sku":"s%d"}}}`, i))})
	}
	s.listen(events)
	order := func(id, last string) fanout.ID {
		payload := `{"items":[` + strings.Repeat(`{"sku":"other","n":1},`, 1000) + last + `]}`
		m, _, err := s.tryCreate(payload, id, nil)
		s.check(err)
		s.drain()
		return m.ID
	}
	none := order("none", "{}")
	must.Equal(t, "requests for an order that matches nothing", len(box.received()), 0)
	if s.e.core.Metrics.MessageDeliveries.Get() == 0 {
		t.Fatal("all filters were finished at acceptance")
	}
	must.Equal(t, "the count of misses", s.e.core.Metrics.Filtered.Get(), endpoints)
	summary, err := s.e.History().Summary(t.Context(), s.a, s.app, none)
	s.check(err)
	must.Equal(t, "the summary", summary, fanout.Summary{Skipped: endpoints, Exact: true})

	var all []string
	for i := range endpoints {
		all = append(all, fmt.Sprintf(`{"sku":"s%d"}`, i))
	}
	order("all", strings.Join(all, ","))
	must.Equal(t, "requests for an order that matches all", len(box.received()), endpoints)
	must.Equal(t, "dead letters", s.e.core.Metrics.Dead.Load(), 0)
	must.Equal(t, "operational webhooks", len(events.received()), 0)
	s.verify()
}

func TestUnfinishedFilterKeepsTheOrderThroughARestart(t *testing.T) {
	t.Parallel()
	box, s := newPostbox(t, 200), newShop(t, nil)
	ep := s.addCostly(box, 1, true)
	miss := s.createUndecided(2, ep)
	passed := s.createUndecided(1, ep)
	s.create(`{"v":[1]}`)
	s.restart()
	s.setPaused(ep, false)
	s.drain()
	must.Equal(t, "the order", box.received(), []string{longList(1), `{"v":[1]}`})
	s.wantMiss(miss, ep)
	if p := s.progress(passed, ep); p.Status != fanout.Success || p.Skipped != 0 {
		t.Errorf("the message that has passed has %+v", p)
	}
	s.wantListed(ep, map[fanout.Status]int{fanout.Success: 2})
	stats, err := s.e.History().Stats(t.Context(), s.a, s.app, ep, s.e.Now().Add(-time.Hour), s.e.Now().Add(time.Hour))
	s.check(err)
	must.Equal(t, "the statistics", stats, fanout.Stats{Success: 2})
}

func TestLateMissIsReplayedAndResentLikeAnyOther(t *testing.T) {
	t.Parallel()
	box, s := newPostbox(t, 200), newShop(t, nil)
	ep := s.addCostly(box, 1, false)
	s.skip(time.Second)
	second, third := s.createUndecided(2, ep), s.createUndecided(3, ep)
	s.setPaused(ep, false)
	s.drain()
	must.Equal(t, "the count of the notice", s.awaitOnly(fanout.EndpointPrefix.Format(ep), condition.EndpointFiltered).Count, 2)
	run := func(kinds ...fanout.SelectionKind) {
		for _, kind := range kinds {
			s.startTask(kind, ep)
			s.awaitJobs()
		}
	}
	run(fanout.Failed, fanout.Missing, fanout.Attempted)
	s.wantLists(box)
	s.wantMiss(second, ep)

	s.changeEndpoint(ep, func(ep *fanout.Endpoint) { ep.Filter = costlyFilter(2) })
	run(fanout.Missing)
	s.wantLists(box, 2)
	s.resend(third, ep)
	s.wantLists(box, 2, 3)
	s.wantListed(ep, map[fanout.Status]int{fanout.Success: 2})
}

func TestUnfinishedFilterHoldsWhateverHappensBeforeTheAttempt(t *testing.T) {
	t.Parallel()
	setFilter := func(s *shop, ep fanout.ID, f *filter.Filter) {
		s.changeEndpoint(ep, func(ep *fanout.Endpoint) { ep.Filter = f })
	}
	// Each case has two waiting messages, of which the filter passes the first.
	for name, c := range map[string]struct {
		happen func(s *shop, ep fanout.ID, box *postbox, miss fanout.ID)
		want   []int
	}{
		"the filter changes":    {func(s *shop, ep fanout.ID, _ *postbox, _ fanout.ID) { setFilter(s, ep, costlyFilter(2)) }, []int{2}},
		"the filter is deleted": {func(s *shop, ep fanout.ID, _ *postbox, _ fanout.ID) { setFilter(s, ep, nil) }, []int{1, 2}},
		"the filter cannot be read": {func(s *shop, ep fanout.ID, _ *postbox, miss fanout.ID) {
			setFilter(s, ep, filter.Stored(`{"later":1}`))
			s.setPaused(ep, false)
			s.drain()
			must.Equal(s.t, "the status", s.progress(miss, ep).Status, fanout.Fail)
			setFilter(s, ep, costlyFilter(1))
		}, []int{1}},
		"the endpoint is disabled": {func(s *shop, ep fanout.ID, _ *postbox, miss fanout.ID) {
			s.changeEndpoint(ep, func(ep *fanout.Endpoint) { ep.Disabled = true })
			s.setPaused(ep, false)
			s.drain()
			s.wantMiss(miss, ep)
			s.changeEndpoint(ep, func(ep *fanout.Endpoint) { ep.Disabled = false })
		}, []int{1}},
		"the deliveries are canceled and replayed": {func(s *shop, ep fanout.ID, _ *postbox, _ fanout.ID) {
			_, err := s.e.Jobs().Start(s.t.Context(), s.a, JobCancel, Filter{}, 0)
			s.check(err)
			s.awaitJobs()
			s.drain()
			s.setPaused(ep, false)
			_, err = s.e.Jobs().Tasks().Start(s.t.Context(), s.a, fanout.Selection{Kind: fanout.Attempted, App: s.app, Endpoint: ep, Status: new(fanout.Canceled)})
			s.check(err)
			s.awaitJobs()
		}, []int{1}},
	} {
		t.Run(name, func(t *testing.T) {
			box, s := newPostbox(t, 200), newShop(t, nil)
			ep := s.addCostly(box, 1, false)
			s.createUndecided(1, ep)
			c.happen(s, ep, box, s.createUndecided(2, ep))
			s.setPaused(ep, false)
			s.drain()
			s.recoverAll(ep)
			var want []string
			for _, n := range c.want {
				want = append(want, longList(n))
			}
			if got := box.received(); !slices.Equal(slices.Sorted(slices.Values(got)), want) {
				t.Errorf("%d messages have arrived, want those that end with %d", len(got), c.want)
			}
			s.verify()
		})
	}
}

func TestPayloadIsKeptForAFailureAfterALateFilterButNotForAMiss(t *testing.T) {
	t.Parallel()
	s := newShop(t, func(o *Options) { o.RetainPayload = time.Hour })
	ep := s.addCostly(newPostbox(t, 500), 1, false)
	failed, miss := s.createUndecided(1, ep), s.createUndecided(2, ep)
	s.setPaused(ep, false)
	s.drain()
	s.skip(3 * time.Hour)
	s.e.retention.DropExpired(t.Context(), s.e.state())
	if !s.holdsPayload(failed) || s.holdsPayload(miss) {
		t.Errorf("the payload is kept for the failure: %t, and for the miss: %t", s.holdsPayload(failed), s.holdsPayload(miss))
	}
}

func TestRetryNowOfAMissKeepsThePayloadUntilThePlannedAttempt(t *testing.T) {
	t.Parallel()
	for filterEnd, want := range map[int][]int{1: nil, 2: {2}} { // the filter at the planned attempt
		box, s := newPostbox(t, 200), newShop(t, func(o *Options) { o.RetainPayload = time.Hour })
		ep := s.addCostly(box, 1, false)
		s.setPaused(ep, false)
		m := fanout.Message{EventType: "order.paid", Payload: []byte(longList(2)), DeliverAt: s.e.Now().Add(10 * time.Hour)}
		m, _, err := s.e.Messages().Create(t.Context(), s.a, "shop", &m, 0, nil)
		s.check(err)
		_, err = s.e.Jobs().Change(t.Context(), s.a, s.delivery(m.ID, ep).ID, &Change{NextAttemptAt: s.e.Now(), KeepRetries: true})
		s.check(err)
		must.Equal(t, "the status after the miss", s.awaitAttempts(m.ID, ep, 1).Status, StatusRetrying)
		must.Equal(t, "the status at the endpoint", s.progress(m.ID, ep).Status, fanout.Pending)
		s.verify()
		s.skip(3 * time.Hour)
		s.e.retention.DropExpired(t.Context(), s.e.state())
		must.Equal(t, "the payload is kept", s.holdsPayload(m.ID), true)

		s.changeEndpoint(ep, func(ep *fanout.Endpoint) { ep.Filter = costlyFilter(filterEnd) })
		s.skip(8 * time.Hour)
		s.wantLists(box, want...)
		if want == nil {
			s.wantMiss(m.ID, ep)
		}
		s.wantListed(ep, map[fanout.Status]int{fanout.Success: len(want)})
		s.verify()
	}
}

// The worker has read the delivery before the resend, so only the applier knows that it stays pending.
func TestResendDuringTheFilterKeepsThePayload(t *testing.T) {
	t.Parallel()
	box, s := newPostbox(t, 200), newShop(t, nil)
	ep := s.addCostly(box, 1, false)
	msg := s.createUndecided(2, ep)
	s.resend(msg, ep)
	now := s.e.core.Timestamp()
	miss := command.Attempt{Account: s.a, ID: s.delivery(msg, ep).ID, Number: 1, Status: StatusCanceled, UpdatedAt: now.UnixMilli()}
	made := delivery.Attempt{Number: 1, Outcome: delivery.OutcomeRejected, Withheld: true, StartedAt: now, CreatedAt: now}
	s.check(s.e.core.Propose(t.Context(), 1, command.AppendAttempt(nil, &miss, &made)))
	must.Equal(t, "the status after the miss", s.awaitAttempts(msg, ep, 1).Status, StatusRetrying)
	s.verify()

	s.restart() // the scheduler has not heard of that record
	s.setPaused(ep, false)
	s.wantLists(box, 2)
	s.wantListed(ep, map[fanout.Status]int{fanout.Success: 1})
	s.verify()
}

func TestUndecidedFilterIsFinishedByTheNextLeader(t *testing.T) {
	t.Parallel()
	box, log := newPostbox(t, 200), newSharedLog(randtest.Seed(t))
	open := func(m *member) *Engine {
		o := testOptions(t, vfs.NewMem())
		o.Replica = m
		return openEngine(t, o)
	}
	first, second := log.member(), log.member()
	s, next := &shop{t: t, e: open(first)}, open(second)
	first.lead(t)
	s.addApp()
	ep := s.addCostly(box, 1, true)
	miss := s.createUndecided(2, ep)
	s.createUndecided(1, ep)
	first.follow(t)
	s.e = next
	second.lead(t)
	s.setPaused(ep, false)
	s.wantLists(box, 1)
	s.wantMiss(miss, ep)
}

func TestStoredFilterThatCannotMatchIsACondition(t *testing.T) {
	t.Parallel()
	box, s := newPostbox(t, 200), newShop(t, nil)
	ep := s.addHandled(box.target, fanout.Handling{Filter: filter.Stored(`{"topic":"order.*"}`)})
	id := fanout.EndpointPrefix.Format(ep)
	s.wantMiss(s.create("{}"), ep)
	c := s.awaitLasting(id, condition.FilterNeverMatches, 1, "endpoints filter show shop "+id)
	if !strings.Contains(c.Cause, `{"$startsWith":"order."}`) {
		t.Errorf("the cause lacks the right spelling: %s", c.Cause)
	}
	s.skip(time.Second)
	s.changeEndpoint(ep, func(ep *fanout.Endpoint) { ep.Filter = filter.Stored(`{"topic":{"$startsWith":"order."}}`) })
	s.awaitOnly(id, nil)
}
