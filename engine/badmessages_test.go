package engine

import (
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/scheduler"
	"github.com/harepost/harepost/transport"
)

// pickyEgress stands in for the network, whose timeouts would take real time. A body names its
// result: an HTTP status, or 0 for no response.
type pickyEgress struct {
	Egress
	requests, delivered atomic.Int64
}

func (p *pickyEgress) Do(req *transport.Request, res *transport.Result) {
	p.requests.Add(1)
	status, _ := strconv.Atoi(string(req.Body))
	*res = transport.Result{Status: status, Code: transport.CodeHTTPStatus, Connected: true, Started: time.Now(), Latency: 5 * time.Millisecond}
	switch status {
	case 0:
		res.Code, res.Latency = transport.CodeTimeout, req.Timeout
	case 200:
		res.Outcome, res.Code = transport.Delivered, ""
		p.delivered.Add(1)
	case 401:
		if !req.NeverReject {
			res.Outcome = transport.Rejected
		}
	}
	time.Sleep(res.Latency)
}

// A pickyShop sends to one URL, by sends or by messages to an endpoint.
type pickyShop struct {
	*shop
	egress   pickyEgress
	target   Target
	endpoint fanout.ID     // zero for sends
	ttl      time.Duration // of sends; 0: they do not expire
}

// withSendsAndMessages runs a simulated test once with sends, and once with messages.
func withSendsAndMessages(t *testing.T, name string, test func(*testing.T, *pickyShop)) {
	for _, kind := range []string{"sends", "messages"} {
		t.Run(name+"/"+kind, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				s := &pickyShop{target: targetOf(t, "http://127.0.0.1:9/hook")}
				s.shop = newShop(t, func(o *Options) {
					s.egress.Egress = o.Transport
					o.Transport, o.BreakerFailures, o.FanOut.Timeout = &s.egress, 0, 30*time.Second
					o.State.InMemoryDeliveries = 20 // the others wait on disk
				}, 5*time.Second, 5*time.Minute)
				if kind == "messages" {
					s.endpoint = s.addEndpoint(fanout.Endpoint{Target: s.target})
				}
				test(t, s)
			})
		})
	}
}

// post adds n deliveries that get the given status.
func (s *pickyShop) post(n, status int) {
	s.t.Helper()
	for range n {
		if s.endpoint != (fanout.ID{}) {
			s.create(strconv.Itoa(status))
			continue
		}
		send := sendTo(s.target, strconv.Itoa(status))
		send.Policy.BaseDelay, send.Policy.Timeout = time.Second, 30*time.Second
		if s.ttl != 0 {
			send.ExpiresAt = s.clock.now().Add(s.ttl)
		}
		_, err := s.e.Send(s.t.Context(), s.a, send)
		s.check(err)
	}
}

func (s *pickyShop) destinations(state DestinationState) []Destination {
	s.t.Helper()
	list, _, err := s.e.Destinations().List(s.a, DestinationQuery{State: state, Limit: 10})
	s.check(err)
	return list
}

func (s *pickyShop) configure(c DestinationChange) {
	s.t.Helper()
	ref := DestinationRef{Scheme: s.target.Scheme, Host: s.target.Host, Port: s.target.Port}
	if s.endpoint != (fanout.ID{}) {
		ref = DestinationRef{FlowKey: fanout.EndpointPrefix.Format(s.endpoint)}
	}
	_, err := s.e.Destinations().Change(s.t.Context(), s.a, ref, c)
	s.check(err)
}

func (s *pickyShop) awaitGood(limit time.Duration) {
	s.t.Helper()
	poll(s.t, fmt.Sprint("the good delivery to arrive within ", limit), 100*time.Millisecond, limit, func() bool { return s.egress.delivered.Load() > 0 })
}

func TestGoodDeliveryPassesBadOnes(t *testing.T) {
	t.Parallel()
	const bad = 400 // more than the scheduler keeps in memory
	for _, status := range []int{500, 502, 0} {
		withSendsAndMessages(t, fmt.Sprint(status, " later"), func(t *testing.T, s *pickyShop) {
			s.post(bad, status)
			time.Sleep(40 * time.Second)
			if n := s.egress.requests.Load(); status != 500 && n > 25 {
				t.Errorf("%d requests while all fail, want only probes", n)
			}
			s.post(1, 200)
			s.awaitGood(20 * time.Second)
		})
		withSendsAndMessages(t, fmt.Sprint(status, " from disk after a restart"), func(t *testing.T, s *pickyShop) {
			s.configure(DestinationChange{Paused: new(true)})
			s.post(bad, status)
			s.post(1, 200)
			other := sendTo(s.target, "200") // another URL of the same host moves the good one to disk
			other.Target.URI = "/other"
			_, err := s.e.Destinations().Change(t.Context(), s.a, DestinationRef{Scheme: "http", Host: s.target.Host, Port: s.target.Port, Path: "/other"}, DestinationChange{Paused: new(true)})
			s.check(err)
			for range 2 * s.opts.State.InMemoryDeliveries {
				_, err := s.e.Send(t.Context(), s.a, other)
				s.check(err)
			}
			s.restart()
			s.configure(DestinationChange{Paused: new(false)})
			s.awaitGood(20 * time.Second)
		})
	}
}

func TestDeliveriesWithoutRequestTakeNoPace(t *testing.T) {
	t.Parallel()
	for name, status := range map[string]int{"open breaker": 502, "configured rate": 401} {
		withSendsAndMessages(t, name, func(t *testing.T, s *pickyShop) {
			s.ttl = 10 * time.Second
			if status == 401 {
				s.configure(DestinationChange{Rate: new(1.0)})
			}
			s.post(330, status)
			time.Sleep(s.ttl) // the sends expire
			if s.endpoint != (fanout.ID{}) {
				s.changeEndpoint(s.endpoint, func(ep *fanout.Endpoint) { ep.Disabled = true })
			}
			requests := s.egress.requests.Load()
			poll(t, "the next turn", 100*time.Millisecond, 20*time.Second, func() bool { return s.e.state().Pending() < 300 })
			poll(t, "the others to end within a second", 100*time.Millisecond, time.Second, func() bool { return s.e.state().Pending() < 30 })
			if n := s.egress.requests.Load(); n > requests+1 || requests > 30 {
				t.Fatalf("%d requests, then %d", requests, n)
			}
			if status == 502 { // it could fall due just before the good delivery, and become the next probe
				poll(t, "the retry of the last probe to end", 100*time.Millisecond, 2*time.Second, func() bool { return s.e.state().Pending() == 0 })
			}
			if s.endpoint != (fanout.ID{}) {
				s.changeEndpoint(s.endpoint, func(ep *fanout.Endpoint) { ep.Disabled = false })
			}
			limit := time.Second
			if status == 401 { // each remaining retry may fall due just now, and take its turn first
				limit += time.Duration(s.e.state().Pending()) * time.Second
			}
			s.post(1, 200)
			s.awaitGood(limit)
		})
	}
}

// Only a 2xx counts as a destination's success. A rejection does not throttle the destination.
func TestUnauthorizedDestinationIsFailingButNotThrottled(t *testing.T) {
	t.Parallel()
	withSendsAndMessages(t, "401", func(t *testing.T, s *pickyShop) {
		s.post(228, 401)
		synctest.Sleep(time.Second)
		list := s.destinations(FailingDestination)
		if len(list) != 1 {
			t.Fatalf("%d destinations are failing, want 1", len(list))
		}
		if d := list[0]; d.Successes != 0 || d.Failures != 228 || d.Breaker != scheduler.Closed || d.Pace != 0 {
			t.Errorf("%+v, want 228 failures and no throttling", d)
		}
		var metrics strings.Builder
		s.e.destinations.UpdateMetrics()
		if s.e.WriteMetrics(&metrics); !strings.Contains(metrics.String(), "\nharepost_destinations_failing 1\n") {
			t.Error("harepost_destinations_failing is not 1")
		}
		s.post(1, 200)
		synctest.Sleep(time.Second)
		if list := s.destinations(FailingDestination); len(list) != 0 {
			t.Errorf("still failing after a success: %+v", list)
		}
	})
}

// Each send is rejected, so nothing is pending between them.
func TestEventsReportDestinationThatRejectsEverySend(t *testing.T) {
	t.Parallel()
	var m statusReceiver
	m.status.Store(401)
	box, target := newMailbox(t), receiver(t, m.serve)
	simulate(t, func(t *testing.T) {
		w := watch(t, box, func(o *Options) { o.DevLoopback, o.Events.FailingAfter = true, []time.Duration{5 * time.Minute} })
		a := newAccount(t, w.Engine)
		send := func() {
			r, err := w.Send(t.Context(), a, sendTo(target, "x"))
			if err != nil {
				t.Fatal(err)
			}
			await(t, w.Engine, a, r.ID)
		}
		for minutes := range 4 {
			w.clock.set(time.Duration(2*minutes) * time.Minute)
			time.Sleep(2 * time.Second) // the scheduler's timer follows the clock
			send()
		}
		w.arrives(eventFailing, 1)
		m.status.Store(200)
		send()
		w.arrives(eventRecovered, 1)
		if n := w.log.count(eventBreakerOpened); n != 0 {
			t.Errorf("the breaker opened %d times", n)
		}
	})
}
