package engine

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/transport"
)

// listen subscribes a postbox to the account's operational webhooks.
func (s *shop) listen(box *postbox) {
	s.t.Helper()
	app, err := s.e.Catalog().OperationalApp(s.t.Context(), s.a, true)
	s.check(err)
	_, err = s.e.Catalog().CreateEndpoint(s.t.Context(), s.a, app.ID, fanout.Endpoint{Target: box.target})
	s.check(err)
}

// eventTypes returns the sorted types of the received operational webhooks.
func (m *postbox) eventTypes() (types []string) {
	for _, body := range m.received() {
		types = append(types, strings.Split(body, `"`)[3])
	}
	slices.Sort(types)
	return types
}

func TestEndpointIsDisabledByLastingFailures(t *testing.T) {
	t.Parallel()
	box, operator := newPostbox(t, 200), newPostbox(t, 200)
	simulate(t, func(t *testing.T) {
		s := newShop(t, nil)
		s.listen(operator)
		id := s.addEndpoint(fanout.Endpoint{Target: box.target, UID: "erp"})
		for _, step := range []struct {
			what          string
			hours, status int64
			disabled      bool
		}{
			{"the first failure", 0, 500, false},
			{"a failure within the period", 119, 500, false},
			{"a success", 0, 200, false},
			{"a failure after the success", 2, 500, false},
			{"a failure after twice the period", 241, 500, false},
			{"a failure after the period", 121, 500, true},
		} {
			s.skip(time.Duration(step.hours) * time.Hour)
			box.status.Store(step.status)
			s.create("{}")
			s.drain()
			s.restart()
			if ep, err := s.e.Catalog().Endpoint(t.Context(), s.a, s.app, "erp"); err != nil || ep.Disabled != step.disabled {
				t.Fatalf("after %s: disabled %t, %v", step.what, ep.Disabled, err)
			}
		}
		want := append([]string{fanout.EndpointCreated, fanout.EndpointDisabled}, slices.Repeat([]string{fanout.AttemptExhausted}, 5)...)
		want = append(want, fanout.AttemptRecovered)
		if got := operator.eventTypes(); !slices.Equal(got, want) {
			t.Errorf("operational webhooks %q, want %q", got, want)
		}
		if got := s.endpoint(id).DisabledReason; got != fanout.DisabledFailing || operator.count(fanout.EndpointDisabled, got) != 1 {
			t.Errorf("the reason is %q, and the operational webhooks are %q", got, operator.received())
		}
	})
}

func TestSuccessDuringShutdownKeepsAnEndpointEnabled(t *testing.T) {
	t.Parallel()
	box := newPostbox(t, 500)
	simulate(t, func(t *testing.T) {
		var s *shop
		stopped := make(chan struct{})
		s = newShop(t, func(o *Options) {
			o.Transport = hookedEgress{o.Transport, func(*transport.Result) bool {
				if box.status.Load() == 200 {
					s.e.core.Stop()
					close(stopped)
				}
				return true
			}}
		})
		id := s.addEndpoint(fanout.Endpoint{Target: box.target})
		failAfter := func(d time.Duration) (disabled bool) {
			s.skip(d)
			box.status.Store(500)
			s.create("{}")
			s.drain()
			return s.endpoint(id).Disabled
		}
		failAfter(0)
		s.skip(100 * time.Hour)
		box.status.Store(200)
		_, _, _ = s.tryCreate("{}", "", nil) // the engine may stop before it responds
		<-stopped
		s.restart()
		must.Equal(t, "disabled 21 hours after a success", failAfter(21*time.Hour), false)
		must.Equal(t, "disabled after the whole period", failAfter(121*time.Hour), true)
	})
}

func TestEndpointHealthIsLoggedOnlyWhenItChanges(t *testing.T) {
	t.Parallel()
	box := newPostbox(t, 200)
	s := newShop(t, nil)
	s.addEndpoint(fanout.Endpoint{Target: box.target})
	writes := func() (n int) {
		logged(t, s.e, func(_ uint64, k command.Kind, _ []byte) {
			if k == command.KindRecords {
				n++
			}
		})
		return n
	}
	before := writes()
	for _, status := range []int64{200, 200, 400, 400, 400, 200, 200} {
		box.status.Store(status)
		s.create("{}")
		s.drain()
	}
	if n := writes() - before; n != 2 {
		t.Errorf("%d writes, want one for the first failure and one for the success after it", n)
	}
}

func TestOperationalWebhooksReportFailingAndRecovered(t *testing.T) {
	t.Parallel()
	box, operator := newPostbox(t, 400), newPostbox(t, 200)
	s := newShop(t, nil, time.Millisecond, time.Millisecond, time.Millisecond, time.Hour)
	ep := s.addEndpoint(fanout.Endpoint{Target: box.target})
	s.listen(operator)
	m, _, err := s.tryCreate("{}", "evt-1", nil)
	s.check(err)
	awaitCondition(t, "the first webhook", func() bool { return len(operator.received()) > 0 })
	box.status.Store(200)
	s.skip(2 * time.Hour)
	s.drain()
	attempts := s.attempts(m.ID)
	payload := func(eventType string, at fanout.Attempt) string {
		return fmt.Sprintf(`{"type":%q,"data":{"appId":%q,"appUid":"shop","endpointId":%q,"msgId":%q,"msgEventId":"evt-1",`+
			`"lastAttempt":{"id":%q,"responseStatusCode":%d,"timestamp":%q}}}`,
			eventType, fanout.AppPrefix.Format(s.app), fanout.EndpointPrefix.Format(ep), fanout.MessagePrefix.Format(m.ID),
			fanout.AttemptPrefix.Format(at.ID), at.HTTPStatus, at.ID.Time().Format(time.RFC3339Nano))
	}
	want := []string{payload(fanout.AttemptFailing, attempts[1]), payload(fanout.AttemptRecovered, attempts[0])}
	if got := operator.received(); !slices.Equal(got, want) {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

// A failing operational webhook causes no further one. All receivers fail, and the management organization listens to
// itself too.
func TestOperationalWebhooksDoNotLoop(t *testing.T) {
	t.Parallel()
	own, management := newPostbox(t, 400), newPostbox(t, 400)
	s, ctx := newShop(t, nil), t.Context()
	manager, err := s.e.catalog.AccountOfOrg(ctx, fanout.ManagementOrg, true)
	s.check(err)
	for _, a := range []AccountID{manager, s.a} {
		org, err := s.e.catalog.OrgOf(ctx, a)
		s.check(err)
		app, _, err := s.e.Catalog().CreateApp(ctx, manager, fanout.App{Name: "Org", UID: fanout.OrgPrefix.Format(org)}, false)
		s.check(err)
		_, err = s.e.Catalog().CreateEndpoint(ctx, manager, app.ID, fanout.Endpoint{Target: management.target})
		s.check(err)
	}
	s.listen(own)
	s.addEndpoint(fanout.Endpoint{Target: own.target})
	s.drain()
	if want := []string{fanout.EndpointCreated}; !slices.Equal(own.eventTypes(), want) || !slices.Equal(management.eventTypes(), want) {
		t.Errorf("the account received %q, and the management organization %q; want %q", own.eventTypes(), management.eventTypes(), want)
	}
}

// A backlog behind an open breaker gives each message only a few attempts in days.
func TestEndpointIsDisabledAlthoughThrottlingDelaysItsRetries(t *testing.T) {
	t.Parallel()
	s := newShop(t, nil, slices.Repeat([]time.Duration{4 * time.Hour}, 7)...)
	id := s.addEndpoint(fanout.Endpoint{Target: newPostbox(t, 500).target, UID: "erp"})
	msg := s.create("{}")
	for i, hours := range []time.Duration{0, 10, 109, 5} {
		s.skip(hours * time.Hour)
		awaitCondition(t, "the next attempt", func() bool { return len(s.delivery(msg, id).Attempts) > i })
		if ep, err := s.e.Catalog().Endpoint(t.Context(), s.a, s.app, "erp"); err != nil || ep.Disabled != (i == 3) {
			t.Fatalf("after attempt %d: disabled %t, %v", i+1, ep.Disabled, err)
		}
	}
}

func TestRecoveryFindsTheBacklogOfADisabledEndpoint(t *testing.T) {
	t.Parallel()
	box := newPostbox(t, 200)
	s := newShop(t, nil, time.Hour)
	ep := s.addEndpoint(fanout.Endpoint{Target: box.target})
	s.check(s.e.Quiesce(t.Context()))
	msg := s.create("{}")
	s.changeEndpoint(ep, func(ep *fanout.Endpoint) { ep.Disabled = true })
	s.e.Resume()
	s.awaitStatus(msg, ep, StatusRejected)
	s.changeEndpoint(ep, func(ep *fanout.Endpoint) { ep.Disabled = false })
	s.startTask(fanout.Failed, ep)
	s.awaitJobs()
	if s.drain(); len(box.received()) != 1 {
		t.Errorf("received %q, want the message once", box.received())
	}
	s.verify()
}
