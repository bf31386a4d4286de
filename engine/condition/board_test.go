package condition

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func newBoard(term *uint64) *Board {
	return NewBoard(Options{
		Now: time.Now, Term: func() uint64 { return *term }, Logger: slog.New(slog.DiscardHandler),
		AccountName: func(a uint64) string { return fmt.Sprint("account ", a) },
	})
}

func reporting(list ...Condition) Reporter {
	return func(s *Survey) error {
		for _, c := range list {
			s.Add(c)
		}
		return nil
	}
}

func of(k *Kind, account uint64) Condition {
	return Condition{Kind: k, Subject: Subject{Account: account}}
}

func kindsOf(l List) string {
	var names []string
	for _, c := range l.Conditions {
		names = append(names, c.Kind.Name)
	}
	return strings.Join(names, " ")
}

func TestEarlierWatchDoesNotReplaceALaterOne(t *testing.T) {
	term := uint64(1)
	b := newBoard(&term)
	b.Register("node", Node, func(*Survey) error {
		b.Register("node", Node, reporting(of(Outage, 0)))
		b.Watch()
		return nil
	})
	b.Watch()
	if l, _ := b.Watched(); kindsOf(l) != Outage.Name {
		t.Errorf("the watched list has %q, want %q", kindsOf(l), Outage.Name)
	}
}

func TestEachScopeSeesItsOwn(t *testing.T) {
	term := uint64(1)
	b := newBoard(&term)
	b.opts.Now = func() time.Time { return time.Unix(1e9, 0) } // then the kind decides the order
	b.Register("node", Node, reporting(of(Outage, 0), of(StorageLow, 0)))
	b.Register("sources", Accounts, reporting(of(SourceRefused, 7)))
	b.Register("queues", Accounts, reporting(of(QueuePaused, 7), of(DeadLetters, 8)))
	b.Register("endpoints", Apps, reporting(of(EndpointBlocked, 7), of(EndpointFailing, 8), of(OrderBlocked, 7)))
	f := func(scope Scope, want string) {
		t.Helper()
		if got := kindsOf(b.List(scope)); got != want {
			t.Errorf("%+v sees %q, want %q", scope, got, want)
		}
	}
	f(Scope{Operator: true}, "outage dead_letters endpoint_blocked endpoint_failing order_blocked source_refused storage_low queue_paused")
	f(Scope{Operator: true, Account: 8}, "outage dead_letters endpoint_failing storage_low")
	f(Scope{Account: 7}, "outage endpoint_blocked order_blocked source_refused queue_paused")
	f(Scope{Portal: true, Account: 7, Apps: [][20]byte{{1}}}, "endpoint_blocked")
	term = 0
	f(Scope{Operator: true}, "outage storage_low")
}

// A check that fails is an error, and never leads to a clean verdict.
func TestFailedCheckIsAnErrorForEveryone(t *testing.T) {
	b := newBoard(new(uint64(1)))
	b.Register("endpoints", Apps, func(*Survey) error { return errors.New("a secret of another account") })
	for _, scope := range []Scope{{Operator: true}, {Account: 7}, {Portal: true, Account: 7, Apps: [][20]byte{{1}}}} {
		if l := b.List(scope); l.Verdict() != Error || kindsOf(l) != "check_failed" || strings.Contains(l.Conditions[0].Cause, "secret") {
			t.Errorf("%+v sees %+v", scope, l)
		}
	}
}

func TestListKeepsTheNewestAndCountsAll(t *testing.T) {
	const n = 2*MaxPerKind + 5
	b, start := newBoard(new(uint64(1))), time.Unix(1e9, 0).UTC()
	b.Register("queues", Accounts, func(s *Survey) error {
		for i := range n {
			s.Add(Condition{Kind: QueuePaused, Since: start.Add(time.Duration(n-1-i) * time.Second)})
		}
		return nil
	})
	l := b.List(Scope{Operator: true})
	if len(l.Conditions) != MaxPerKind || l.Totals[QueuePaused] != n || l.Conditions[0].Since != start.Add((n-1)*time.Second) || l.Verdict() != Notice {
		t.Errorf("%d of %d conditions, the first since %s", len(l.Conditions), l.Totals[QueuePaused], l.Conditions[0].Since)
	}
}

func TestCustomersTroubleNeitherCountsNorHidesTheCompanys(t *testing.T) {
	const customers = 2*MaxPerKind + 5
	b, start := newBoard(new(uint64(1))), time.Unix(1e9, 0).UTC()
	var own []Condition
	b.Register("endpoints", Apps, func(s *Survey) error {
		for range customers {
			s.Add(Condition{Kind: EndpointFailing, Subject: Subject{Account: 7, IsCustomer: true}, Since: start.Add(time.Hour)})
		}
		return reporting(own...)(s)
	})
	wantMetric := func(severity Severity, n int) {
		t.Helper()
		var page strings.Builder
		b.Watch()
		b.WriteMetrics(&page)
		if want := fmt.Sprintf("{kind=\"endpoint_failing\",severity=%q} %d\n", severity, n); !strings.Contains(page.String(), want) {
			t.Errorf("the metrics lack %s", want)
		}
	}
	for scope, want := range map[*Scope]Severity{{Operator: true}: OK, {Account: 7}: OK, {Portal: true, Account: 7, Apps: [][20]byte{{1}}}: Warning} {
		if l := b.List(*scope); l.Verdict() != want || l.OfCustomers[EndpointFailing] != customers {
			t.Errorf("%+v has the verdict %s and %d of customers", scope, l.Verdict(), l.OfCustomers[EndpointFailing])
		}
	}
	wantMetric(Warning, 0)

	own = []Condition{of(EndpointFailing, 7), of(ScheduleFailing, 7)}
	own[0].Since, own[1].Since = start, start.Add(time.Minute)
	l := b.List(Scope{Account: 7})
	if l.Verdict() != Warning || l.Conditions[0].Kind != ScheduleFailing || l.Conditions[1].Owner() != CompanyOwner {
		t.Errorf("the verdict is %s, and the list begins with %+v", l.Verdict(), l.Conditions[:2])
	}
	wantMetric(Warning, 1)
	wantMetric(Notice, customers)
}

func TestOnlyCostlyResultIsReusedAndOnlyInItsTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		term, calls, objects := uint64(1), 0, maxFresh
		b := newBoard(&term)
		b.Register("endpoints", Apps, func(s *Survey) error {
			calls++
			s.Examined(objects)
			time.Sleep(time.Second)
			return nil
		})
		f := func(want int) {
			t.Helper()
			if b.Watch(); calls != want {
				t.Errorf("%d calls, want %d", calls, want)
			}
		}
		f(1)
		objects++
		f(2)
		f(2)
		term++
		f(3)
		time.Sleep(restFactor * time.Second)
		f(4)
	})
}

func TestWantedKindRepeatsOnlyTheOperatorsCostlyReporters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, calls := newBoard(new(uint64(1))), make(map[Reach]int)
		for _, reach := range []Reach{Server, Accounts, Apps} {
			b.Register(fmt.Sprint(reach), reach, func(s *Survey) error {
				calls[reach]++
				s.Examined(maxFresh + 1)
				time.Sleep(time.Second)
				return nil
			})
		}
		b.List(Scope{Operator: true, Account: 7})
		b.List(Scope{Account: 7, Wanted: EndpointsUnrestricted})
		b.List(Scope{Operator: true, Account: 7, Wanted: EndpointsUnrestricted})
		if calls[Server] != 2 || calls[Accounts] != 1 || calls[Apps] != 1 {
			t.Errorf("calls by reach: %v", calls)
		}
	})
}

func TestStartWithoutStoredTimeIsKeptWhileTheConditionLasts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, start := newBoard(new(uint64(1))), time.Now()
		b.Register("queues", Accounts, reporting(of(QueuePaused, 7)))
		b.Watch()
		time.Sleep(time.Hour)
		if c := b.List(Scope{Account: 7}).Conditions[0]; !c.Since.Equal(start) || c.Count != 1 || c.Subject.AccountName != "account 7" {
			t.Errorf("%+v, want it since %s", c, start)
		}
	})
}

func TestMetricHasEveryKindOnlyWhenTheLeaderHasCounted(t *testing.T) {
	term := uint64(1)
	b := newBoard(&term)
	has := func(k *Kind, value string) bool {
		var page strings.Builder
		b.WriteMetrics(&page)
		return strings.Contains(page.String(), fmt.Sprintf("{kind=%q,severity=%q} %s", k.Name, k.Severity, value))
	}
	for _, k := range Kinds {
		reach := Server
		if k.Local {
			reach = Node
		}
		for n, list := range [][]Condition{nil, {of(k, 0)}} {
			b.Register("test", reach, reporting(list...))
			if b.Watch(); !has(k, fmt.Sprintln(n)) {
				t.Errorf("the metric of %s is not %d", k.Name, n)
			}
		}
		if term++; has(k, "") != k.Local {
			t.Errorf("%s is local: %t; a new term has its metric: %t", k.Name, k.Local, !k.Local)
		}
	}
}

func TestOperatorGetsCommandThatNamesTheAccount(t *testing.T) {
	f := func(scope Scope, command, want string) {
		t.Helper()
		c := of(QueuePaused, 7)
		c.Command = command
		if got := c.Show(&scope, "acc_7").NextStep.Command; (got == nil) != (want == "") || got != nil && *got != want {
			t.Errorf("%+v gets %v for %q, want %q", scope, got, command, want)
		}
	}
	f(Scope{Account: 7}, Command("queues resume", "a b"), "harepost queues resume 'a b'")
	f(Scope{Operator: true}, Command("queues resume", "a"), "harepost queues resume a --account-id acc_7")
	f(Scope{Operator: true}, Command("queues resume", "-a"), "harepost queues resume --account-id acc_7 -- -a")
	f(Scope{Portal: true}, Command("queues resume", "a"), "")
}
