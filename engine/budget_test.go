package engine

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/limits/budget"
	"github.com/harepost/harepost/engine/internal/limits/space"
	"github.com/harepost/harepost/transport"
)

// A budget of testBudgetBytes pays for 32 attempts of tasks, of which 2 are the reserve. A trial adds
// one.
const testBudgetBytes, taskAttempts, failingTaskAttempts = 64 << 10, 33, 31

func withBudget(o *Options) { o.FanOut.BudgetBytes = testBudgetBytes }

func (s *shop) customer() context.Context { return WithCustomer(s.t.Context(), s.app) }

func (s *shop) startCustomersTask(kind fanout.SelectionKind, ep fanout.ID) JobID {
	s.t.Helper()
	j, err := s.e.Jobs().Tasks().Start(s.customer(), s.a, fanout.Selection{Kind: kind, App: s.app, Endpoint: ep})
	s.check(err)
	return j.ID
}

// awaitThrottle lets a task make all the attempts that it can, and checks that it then waits.
func (s *shop) awaitThrottle(id JobID) Job {
	s.t.Helper()
	synctest.Sleep(time.Minute)
	s.drain()
	j, err := s.e.Jobs().Tasks().Get(s.a, s.app, fanout.TaskID(s.job(id).CreatedAt, uint64(id)))
	if err != nil || j.Status != JobRunning || !j.Throttled {
		s.t.Fatalf("the task does not wait for its budget: %+v, %v", j, err)
	}
	if listed, err := s.e.Jobs().List(s.a); err != nil || !s.job(id).Throttled || !slices.ContainsFunc(listed, func(o Job) bool { return o.ID == id && o.Throttled }) {
		s.t.Errorf("the company does not see that the task waits: %+v, %v", listed, err)
	}
	return j
}

// pass steps the clock between two rounds of the jobs, and lets them notice.
func (s *shop) pass(d time.Duration) {
	synctest.Sleep(time.Second)
	s.skip(d)
	s.e.jobs.Wake()
	synctest.Sleep(time.Second)
}

func (s *shop) ping(ep fanout.ID) {
	s.t.Helper()
	_, err := s.e.Messages().SendTest(s.t.Context(), s.a, s.app, ep, &fanout.Message{EventType: "ping", Payload: []byte("{}")})
	s.check(err)
}

// wordyReceiver responds with 400 and n incompressible bytes.
func wordyReceiver(t *testing.T, n int) Target {
	var requests atomic.Int64
	return receiver(t, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusBadRequest)
		io.WriteString(w, noise(int(requests.Add(1)), n))
	})
}

func TestCustomersFailingTaskStaysWithinItsBudget(t *testing.T) {
	t.Parallel()
	const messages, responseBytes = 100, 2000
	target := wordyReceiver(t, responseBytes)
	simulate(t, func(t *testing.T) {
		s := newShop(t, withBudget)
		ep := s.addEndpoint(fanout.Endpoint{Target: target})
		var ids []fanout.ID
		for range messages {
			ids = append(ids, s.create("{}"))
		}
		s.drain()
		lastResponses := func() (bytes int) {
			for _, id := range ids[:failingTaskAttempts] {
				bytes += len(s.attempts(id)[0].Response)
			}
			return bytes
		}
		id := s.startCustomersTask(fanout.Failed, ep)
		if j := s.awaitThrottle(id); j.Done != failingTaskAttempts {
			t.Errorf("%d attempts, want %d", j.Done, failingTaskAttempts)
		}
		if n := lastResponses(); n > testBudgetBytes/4 || n < responseBytes {
			t.Errorf("%d bytes of responses are stored", n)
		}
		for _, part := range []string{"tasks", "responses"} {
			if metric(t, s.e, `harepost_customer_budget_exceeded_total{part="`+part+`"}`) == 0 {
				t.Errorf("the metric has not counted %s", part)
			}
		}
		if n := s.e.core.Metrics.Dead.Load(); n != 0 {
			t.Errorf("%d dead letters of a customer count towards the operator's alarm", n)
		}

		s.restart() // refills the budget
		if j := s.awaitThrottle(id); j.Done != 2*failingTaskAttempts {
			t.Errorf("%d attempts after a restart, want %d", j.Done, 2*failingTaskAttempts)
		}

		own := s.startTask(fanout.Failed, ep)
		awaitCondition(t, "the company's task to pass the customer's", func() bool { return s.job(own).Status == JobDone })
		if s.drain(); lastResponses() != failingTaskAttempts*responseBytes {
			t.Errorf("the company's task has stored %d bytes of responses", lastResponses())
		}

		s.skip(budget.Period / 2)
		if j := s.awaitThrottle(id); j.Done != 2*failingTaskAttempts+taskAttempts/2+1 {
			t.Errorf("%d attempts after half a period", j.Done)
		}
		s.verify()
	})
}

func TestCustomersRecoveryFinishesAlthoughItsBudgetIsSpent(t *testing.T) {
	t.Parallel()
	for name, notice := range map[string]func(s *shop, ep fanout.ID){
		"by itself":           func(s *shop, _ fanout.ID) { s.pass(budget.TrialInterval) },
		"after a test event":  func(s *shop, ep fanout.ID) { s.ping(ep) },
		"after a new message": func(s *shop, _ fanout.ID) { s.create("{}") },
	} {
		t.Run(name, func(t *testing.T) {
			box := newPostbox(t, 400)
			simulate(t, func(t *testing.T) {
				s := newShop(t, withBudget)
				ep := s.addEndpoint(fanout.Endpoint{Target: box.target})
				s.createMany(2 * taskAttempts)
				s.drain()
				first := s.startCustomersTask(fanout.Failed, ep)
				s.awaitThrottle(first)
				for range 20 { // these must not spend the part for requests
					_, err := s.e.Jobs().CancelJob(t.Context(), s.a, s.startCustomersTask(fanout.Failed, ep))
					s.check(err)
				}
				s.startCustomersTask(fanout.Failed, ep)
				s.awaitThrottle(first)
				box.status.Store(200)
				notice(s, ep)
				start := time.Now()
				s.awaitJobs()
				if d := time.Since(start); d > time.Minute {
					t.Errorf("the tasks have ended after %s", d)
				}
				if s.drain(); len(s.listed(ep, fanout.Fail)) != 0 {
					t.Errorf("%d messages have still failed", len(s.listed(ep, fanout.Fail)))
				}
			})
		})
	}
}

// The receiver accepts only test events, so each of them suggests that it works again.
func TestTrialsOfThrottledTasksAreBoundedAndShared(t *testing.T) {
	t.Parallel()
	const trials = 6
	target := receiver(t, func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); string(body) != "{}" {
			w.WriteHeader(http.StatusBadRequest)
		}
	})
	simulate(t, func(t *testing.T) {
		s := newShop(t, withBudget)
		one, other := s.addEndpoint(fanout.Endpoint{Target: target}), s.addEndpoint(fanout.Endpoint{Target: target})
		s.createMany(2 * taskAttempts)
		s.drain()
		first := s.startCustomersTask(fanout.Failed, one)
		s.awaitThrottle(first)
		second := s.startCustomersTask(fanout.Failed, other)
		for range trials {
			s.ping(one)
			s.drain()
			s.pass(budget.TrialInterval)
			s.drain()
		}
		a, b := s.job(first), s.job(second)
		if a.Done+b.Done > taskAttempts+trials || b.Done < trials/2 {
			t.Errorf("%d and %d attempts, want at most %d in all, and %d trials for each", a.Done, b.Done, taskAttempts+trials, trials/2)
		}
	})
}

func TestSuccessesThatACustomerCanRepeatAreNotRefunded(t *testing.T) {
	t.Parallel()
	const messages = taskAttempts + 5
	for name, prepare := range map[string]func(s *shop, box *postbox) (fanout.SelectionKind, fanout.ID){
		"arrived before": func(s *shop, box *postbox) (fanout.SelectionKind, fanout.ID) {
			ep := s.addEndpoint(fanout.Endpoint{Target: box.target})
			s.createMany(messages)
			return fanout.Attempted, ep
		},
		"later endpoint": func(s *shop, box *postbox) (fanout.SelectionKind, fanout.ID) {
			s.createMany(messages)
			synctest.Sleep(time.Second)
			return fanout.Missing, s.addEndpoint(fanout.Endpoint{Target: box.target})
		},
		"test events": func(s *shop, box *postbox) (fanout.SelectionKind, fanout.ID) {
			box.status.Store(400)
			ep := s.addEndpoint(fanout.Endpoint{Target: box.target})
			for range messages {
				s.ping(ep)
			}
			return fanout.Attempted, ep
		},
	} {
		t.Run(name, func(t *testing.T) {
			box := newPostbox(t, 200)
			simulate(t, func(t *testing.T) {
				s := newShop(t, withBudget)
				kind, ep := prepare(s, box)
				s.drain()
				box.status.Store(200)
				if j := s.awaitThrottle(s.startCustomersTask(kind, ep)); j.Done != taskAttempts {
					t.Errorf("%d attempts, want %d", j.Done, taskAttempts)
				}
			})
		})
	}
}

func TestResponsesOfACustomersEndpointCountAgainstItsBudget(t *testing.T) {
	t.Parallel()
	const responseBytes = testBudgetBytes / 8
	target := wordyReceiver(t, responseBytes)
	s := newShop(t, func(o *Options) {
		withBudget(o)
		loopback := []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
		tr, err := transport.New(transport.Options{EgressAllow: loopback, PortalEgressAllow: loopback, Logger: quiet})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(tr.Close)
		o.Transport = tr
	})
	s.addEndpoint(fanout.Endpoint{Target: target})
	customers := s.addEndpoint(fanout.Endpoint{Target: target, ByCustomer: true})
	for _, whole := range []bool{true, false} {
		msg := s.create("{}")
		s.drain()
		for _, at := range s.attempts(msg) {
			if n := len(at.Response); whole || at.Endpoint != customers {
				if n != responseBytes {
					t.Errorf("a response has %d bytes, want all", n)
				}
			} else if n == 0 || n > space.ResponseBytes {
				t.Errorf("a response beyond the budget has %d bytes, want its start", n)
			}
		}
	}
}

func TestCustomersRequestsAreRefusedBeyondItsBudget(t *testing.T) {
	t.Parallel()
	box := newPostbox(t, 200)
	type call func(ctx context.Context, s *shop, msg, ep fanout.ID) error
	update := func(ctx context.Context, s *shop, ep fanout.ID, description string) error {
		_, _, err := s.e.Catalog().UpdateEndpoint(ctx, s.a, s.app, fanout.EndpointPrefix.Format(ep), false, func(ep *fanout.Endpoint) error {
			ep.Description = description
			return nil
		})
		return err
	}
	for name, c := range map[string]struct {
		maxCalls int
		call     call
	}{
		"resend": {16, func(ctx context.Context, s *shop, msg, ep fanout.ID) error {
			defer s.drain()
			return s.e.Messages().Resend(ctx, s.a, s.app, msg, ep)
		}},
		"test event": {3, func(ctx context.Context, s *shop, _, ep fanout.ID) error {
			_, err := s.e.Messages().SendTest(ctx, s.a, s.app, ep, &fanout.Message{EventType: "ping", Payload: make([]byte, 4000)})
			return err
		}},
		"endpoint": {4, func(ctx context.Context, s *shop, _, _ fanout.ID) error {
			ep, err := s.e.Catalog().CreateEndpoint(ctx, s.a, s.app, fanout.Endpoint{Target: box.target, Description: strings.Repeat("x", 3700)})
			if err == nil {
				s.check(s.e.Catalog().DeleteEndpoint(ctx, s.a, s.app, fanout.EndpointPrefix.Format(ep.ID)))
			}
			return err
		}},
		"change with an operational webhook": {8, func(ctx context.Context, s *shop, _, ep fanout.ID) error {
			hidden, err := s.e.Catalog().OperationalApp(s.t.Context(), s.a, true)
			s.check(err)
			_, _, err = s.e.Catalog().UpdateEndpoint(s.t.Context(), s.a, hidden.ID, "ops", true, func(ep *fanout.Endpoint) error {
				ep.UID, ep.Target = "ops", box.target
				return nil
			})
			s.check(err)
			return s.e.Catalog().RotateSecret(ctx, s.a, s.app, fanout.EndpointPrefix.Format(ep), "", 0, false)
		}},
		"stored response": {4, func(ctx context.Context, s *shop, _, ep fanout.ID) error {
			if err := update(ctx, s, ep, ""); err != nil {
				return err
			}
			s.check(s.e.Catalog().SaveResponse(ctx, s.a, [16]byte{}, make([]byte, 5000)))
			return nil
		}},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				s := newShop(t, withBudget)
				ep := s.addEndpoint(fanout.Endpoint{Target: box.target})
				msg := s.create("{}")
				var refusal *BudgetError
				for calls := 0; refusal == nil; calls++ {
					if err := c.call(s.customer(), s, msg, ep); !errors.As(err, &refusal) && (err != nil || calls == c.maxCalls) {
						t.Fatalf("call %d: %v", calls+1, err)
					}
				}
				s.check(c.call(t.Context(), s, msg, ep)) // the company's
				s.skip(refusal.RetryAfter)
				s.check(c.call(s.customer(), s, msg, ep))
				s.drain()
			})
		})
	}
}

func TestCustomersTasksLeaveTheCompanyItsOwn(t *testing.T) {
	t.Parallel()
	box := newPostbox(t, 200)
	simulate(t, func(t *testing.T) {
		s := newShop(t, nil)
		s.createMany(3)
		ep := s.addEndpoint(fanout.Endpoint{Target: box.target, Rate: 1})
		for range 100 {
			s.startCustomersTask(fanout.Missing, ep)
		}
		if _, err := s.e.Jobs().Tasks().Start(s.customer(), s.a, fanout.Selection{Kind: fanout.Failed, App: s.app, Endpoint: ep}); !errors.Is(err, ErrTooMany) {
			t.Errorf("the customer's 101st task: %v", err)
		}
		if j, err := s.tryTask(fanout.Failed, ep); err != nil || j.Queued {
			t.Errorf("the company's task: %+v, %v", j, err)
		}
		s.drain()
	})
}

func TestCustomersTaskHasAPaceAndTheCompanysHasNone(t *testing.T) {
	t.Parallel()
	const messages = 200
	box := newPostbox(t, 400)
	simulate(t, func(t *testing.T) {
		s := newShop(t, nil)
		ep := s.addEndpoint(fanout.Endpoint{Target: box.target})
		s.createMany(messages)
		s.drain()
		for name, start := range map[string]func(fanout.SelectionKind, fanout.ID) JobID{"customer": s.startCustomersTask, "company": s.startTask} {
			id := start(fanout.Failed, ep)
			synctest.Sleep(time.Second)
			if done := s.job(id).Done; name == "customer" && (done < 50 || done > 110) || name == "company" && done != messages {
				t.Errorf("the %s's task has made %d of %d attempts in a second", name, done, messages)
			}
			awaitCondition(t, "the task to end", func() bool { return s.job(id).Status == JobDone })
			s.drain()
		}
	})
}
