package events

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/coretest"
)

// A scene is a Reporter whose list the test sets.
type scene struct {
	*Reporter
	t       *testing.T
	out     *outbox
	now     time.Time
	present []condition.Condition
	err     error
}

func newScene(t *testing.T) *scene {
	s := &scene{t: t, now: coretest.Start}
	s.Reporter, s.out = newReporter(t)
	for _, reach := range []condition.Reach{condition.Node, condition.Server} {
		s.board.Register(fmt.Sprint("test ", reach), reach, func(survey *condition.Survey) error {
			for _, c := range s.present {
				if c.Kind.Local == (reach == condition.Node) {
					survey.Add(c)
				}
			}
			return s.err
		})
	}
	return s
}

// pass lets time pass with a list, and returns the types of the events of that time.
func (s *scene) pass(d time.Duration, present ...condition.Condition) string {
	s.present, s.out.sent = present, nil
	for end := s.now.Add(d); s.now.Before(end); s.now = s.now.Add(max(d/500, time.Second)) {
		s.Poll(s.t.Context(), s.now)
	}
	var types []string
	for _, ev := range s.out.sent {
		types = append(types, ev["type"].(string))
	}
	return strings.Join(types, " ")
}

func (s *scene) expect(want string, d time.Duration, present ...condition.Condition) {
	s.t.Helper()
	if got := s.pass(d, present...); got != want {
		s.t.Errorf("by %s the events are %q, want %q", s.now.Sub(coretest.Start), got, want)
	}
}

func (s *scene) one(k *condition.Kind, id string) condition.Condition {
	return condition.Condition{
		Kind: k, Subject: condition.Subject{Type: condition.OfQueue, ID: id, Account: 7}, Since: s.now, Cause: "It is wrong.",
		ExpiresAt: s.now.Add(20 * 24 * time.Hour),
	}
}

func TestEveryKindIsRaisedAndClearedOnce(t *testing.T) {
	released := map[*condition.Kind][2]string{
		condition.Outage:              {eventOutageBegan, eventOutageEnded},
		condition.ClockLeapt:          {eventClockLeapt, eventClockTrusted},
		condition.CertificateExpiring: {eventCertificate, eventCleared},
		condition.DestinationFailing:  {eventRaised + " " + eventFailing, eventCleared},
		condition.EndpointFailing:     {eventRaised + " " + eventFailing, eventCleared},
	}
	s := newScene(t)
	for _, k := range condition.Kinds {
		types, isReleased := released[k]
		if !isReleased && k.Severity != condition.Notice {
			types = [2]string{eventRaised, eventCleared}
		}
		c := s.one(k, "a")
		for i, present := range [][]condition.Condition{{c}, nil} {
			if got := s.pass(70*time.Minute, present...); got != types[i] {
				t.Errorf("%s: the events are %q, want %q", k.Name, got, types[i])
			}
			for _, ev := range s.out.sent {
				if shown := ev["condition"].(map[string]any); shown["id"] != c.ID() || shown["cause"] != c.Cause || ev["state"] != []string{"raised", "cleared"}[i] {
					t.Errorf("%s: the event is %v", k.Name, ev)
				}
			}
		}
	}
	if len(s.followed) != 0 {
		t.Errorf("%d conditions are still followed", len(s.followed))
	}
}

func TestMinorConditionCountsAsAbsent(t *testing.T) {
	s := newScene(t)
	c := s.one(condition.MessagesRefused, "a")
	minor := c
	minor.IsMinor = true
	s.expect("", time.Hour, minor)
	s.expect(eventRaised, time.Minute, c)
	s.expect(eventCleared, time.Hour, minor)
}

func TestEventsDoNotFlap(t *testing.T) {
	s := newScene(t)
	c := s.one(condition.SourceLagging, "a")
	s.expect("", 7*time.Second, c)
	s.expect("", time.Minute)
	s.expect(eventRaised, 20*time.Second, c)
	s.expect("", 20*time.Second)
	s.expect("", time.Minute, c)
	s.expect(eventCleared, time.Minute)
	s.expect(eventRaised, time.Minute, c)
	for range 10 {
		s.expect("", 5*time.Minute)
		s.expect("", time.Minute, c)
	}
	s.expect("", 11*time.Minute, c)
	s.expect(eventCleared, time.Minute)
}

func TestFailedCheckClearsNothing(t *testing.T) {
	s := newScene(t)
	s.expect(eventRaised, time.Minute, s.one(condition.ScheduleMissed, "a"))
	s.err = errors.New("a damaged file")
	s.expect(eventRaised+" "+eventRaised, time.Hour) // both checks
	s.err = nil
	s.expect(strings.Repeat(" "+eventCleared, 3)[1:], time.Minute)
}

func TestFailureIsReportedOncePerThreshold(t *testing.T) {
	s := newScene(t)
	c := s.one(condition.DestinationFailing, "a")
	s.expect(eventRaised, time.Minute, c)
	s.expect("", 58*time.Minute, c)
	s.expect(eventFailing, 2*time.Minute, c)
	s.expect("", 4*time.Hour, c)
	s.expect("", time.Minute, c)
	s.now = s.now.Add(25 * time.Hour)
	if s.expect(eventFailing, 100*time.Hour, c); s.out.sent[0]["threshold_seconds"] != 86400.0 {
		t.Errorf("the event is %v", s.out.sent[0])
	}
	s.expect(eventOutageBegan, time.Hour, s.one(condition.Outage, "proxy"))

	s = newScene(t)
	s.opts.FailingAfter = []time.Duration{}
	s.expect("", 100*time.Hour, c)
}

// ofCustomer returns a condition of a customer's endpoint.
func (s *scene) ofCustomer(k *condition.Kind, n int) condition.Condition {
	c := s.one(k, fanout.EndpointPrefix.Format(fanout.ID{byte(n), 1}))
	c.Subject.Type, c.Subject.IsCustomer = condition.OfEndpoint, true
	return c
}

func TestCustomersFailureIsReportedOnceUnlessThresholdsAreSet(t *testing.T) {
	s := newScene(t)
	c := s.ofCustomer(condition.EndpointFailing, 1)
	s.expect("", 59*time.Minute, c, s.ofCustomer(condition.DeadLetters, 1))
	s.expect(eventFailing, 30*time.Hour, c)
	s.expect("", time.Hour, s.ofCustomer(condition.EndpointBlocked, 1))

	s = newScene(t)
	s.opts.FailingAfter = defaultFailingAfter
	s.expect(strings.Repeat(" "+eventFailing, 3)[1:], 30*time.Hour, c)
}

func TestCustomersDoNotUseUpTheCompanysShareOfEvents(t *testing.T) {
	s := newScene(t)
	var present []condition.Condition
	for n := range 3 * accountEventsPerMinute {
		present = append(present, s.ofCustomer(condition.EndpointDisabled, n))
	}
	s.pass(20*time.Second, present...)
	s.expect(eventRaised, 20*time.Second, append(present, s.one(condition.ScheduleFailing, "own"))...)
}

func TestCertificateIsReportedAtEachStage(t *testing.T) {
	s := newScene(t)
	c := s.one(condition.CertificateExpiring, "a")
	s.expect(strings.Repeat(" "+eventCertificate, 4)[1:], 25*24*time.Hour, c)
	s.expect(eventCertificate, time.Hour, s.one(condition.CertificateExpiring, "a")) // a replacement that expires soon too
}

func TestManyConditionsFloodNothingAndHideNothing(t *testing.T) {
	s := newScene(t)
	var many []condition.Condition
	for i := range 2*accountEventsPerMinute + 10 {
		many = append(many, s.one(condition.ScheduleMissed, fmt.Sprint(i)))
	}
	other, own := s.one(condition.ScheduleMissed, "other"), s.one(condition.DeadLetters, "own")
	other.Subject.Account, own.Subject.Account = 8, uint64(core.OperatorAccount)
	many = append(many, other, own, s.one(condition.SourceRefused, "outbox"))
	for i, want := range []int{accountEventsPerMinute + 2, accountEventsPerMinute, 10, 0} {
		s.pass(retryTime, many...)
		raised := slices.DeleteFunc(s.out.sent, func(ev map[string]any) bool { return ev["type"] != eventRaised })
		if len(raised) != want {
			t.Errorf("period %d has %d events, want %d", i, len(raised), want)
		}
	}
	if n := s.core.Metrics.EventsDropped.Get(); n != accountEventsPerMinute+10 {
		t.Errorf("%d events count as dropped", n)
	}
}

func TestNewLossIsReportedBesideAnOldOne(t *testing.T) {
	for _, kind := range []*condition.Kind{condition.DeadLetters, condition.InboxLost} {
		s := newScene(t)
		c := s.one(kind, "a")
		lose := func() {
			if c.Count++; kind == condition.DeadLetters {
				c.LatestAt = s.now
			}
		}
		lose()
		s.expect(eventRaised, 20*time.Second, c)
		lose()
		s.expect("", 40*time.Second, c)
		s.expect(eventRaised, 30*time.Second, c)
		s.expect("", 4*time.Hour, c)

		c.Count-- // one is purged
		s.expect("", time.Minute, c)
		lose()
		s.expect(eventRaised, 10*time.Second, c)

		events := 0
		for range 4 * 60 {
			lose()
			events += len(strings.Fields(s.pass(time.Minute, c)))
		}
		if events != 6 { // after 1, 5, 21, 81, 141 and 201 minutes
			t.Errorf("%s: four hours of losses have %d events", kind.Name, events)
		}
	}
}

func TestPanicOfOneEventSilencesNoOther(t *testing.T) {
	s := newScene(t)
	s.board.Register("panics", condition.Node, s.board.ReportPanics)
	s.appOf = func(account.ID, fanout.ID) fanout.ID { panic("on purpose") }
	bad, good := s.one(condition.EndpointFailing, fanout.EndpointPrefix.Format(fanout.ID{1})), s.one(condition.ScheduleMissed, "a")
	bad.Subject.Type, bad.Since = condition.OfEndpoint, s.now.Add(time.Second) // so that it comes first
	kinds := func() (names []string) {
		for _, ev := range s.out.sent {
			names = append(names, fmt.Sprint(ev["condition"].(map[string]any)["kind"], " ", ev["state"]))
		}
		return names
	}

	s.pass(time.Minute, bad, good)
	if got, want := kinds(), []string{"schedule_missed raised", "internal_error raised"}; !slices.Equal(got, want) {
		t.Errorf("the events are %q, want %q", got, want)
	}
	s.pass(time.Minute, bad)
	if got, want := kinds(), []string{"schedule_missed cleared"}; !slices.Equal(got, want) {
		t.Errorf("then the events are %q, want %q", got, want)
	}
}
