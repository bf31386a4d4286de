package engine

import (
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/transport"
)

// A jobRoute is an engine in simulated time whose receiver treats each request as its body says.
type jobRoute struct {
	Egress
	t *testing.T
	e *Engine
	o Options
	a AccountID

	mu      sync.Mutex
	arrived map[string][]time.Time // by path, and by body
}

func withJobRoute(t *testing.T, change func(*Options), test func(*testing.T, *jobRoute)) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		r := &jobRoute{t: t, o: testOptions(t, vfs.NewMem()), arrived: make(map[string][]time.Time)}
		r.o.BreakerFailures, r.o.FanOut.Timeout = 10, 30*time.Second
		if r.Egress, r.o.Transport = r.o.Transport, r; change != nil {
			change(&r.o)
		}
		r.e = openEngine(t, r.o)
		if m, ok := r.o.Replica.(*member); ok {
			m.lead(t)
		}
		r.a = newAccount(t, r.e)
		test(t, r)
	})
}

func (r *jobRoute) Do(req *transport.Request, res *transport.Result) {
	how, _, _ := strings.Cut(strings.Trim(string(req.Body), `"`), " ")
	r.mu.Lock()
	for _, key := range []string{req.URI, string(req.Body)} {
		r.arrived[key] = append(r.arrived[key], time.Now())
	}
	r.mu.Unlock()
	*res = transport.Result{Started: time.Now(), Connected: true, Outcome: transport.Failed, Code: transport.CodeHTTPStatus}
	switch time.Sleep(20 * time.Millisecond); how {
	case "429", "503":
		res.RetryAfter, res.HasRetryAfter = time.Hour, true
		fallthrough
	case "500", "504":
		fmt.Sscan(how, &res.Status)
	case "timeout":
		time.Sleep(req.Timeout)
		res.Code, res.Detail, res.TimedOut = transport.CodeTimeout, "no response within the timeout", true
	case "off":
		time.Sleep(req.Timeout)
		res.Code, res.Detail, res.TimedOut, res.Connected = transport.CodeTimeout, "no connection within the timeout", true, false
		res.Tried = []netip.Addr{netip.IPv6Loopback()}
	case "unresolved":
		res.Code, res.Connected, res.ServiceName = transport.CodeDNSFailure, false, "orders.billing.svc"
	case "reset":
		res.Code = transport.CodeConnectionReset
	case "closed":
		res.Code, res.Connected = transport.CodeConnectionRefused, false
	default:
		res.Status, res.Outcome, res.Code = 200, transport.Delivered, ""
	}
	res.Latency = time.Since(res.Started)
}

// job returns a send as /v2 makes it, with three retries after a second.
func (r *jobRoute) job(body string) *Send {
	s := sendTo(targetOf(r.t, clinicHost+"/job"), body)
	s.QStash.Enabled, s.RetryDelay, s.Policy.MaxAttempts, s.Policy.Timeout = true, "1000", 4, 2*time.Second
	return s
}

func (r *jobRoute) send(s *Send) DeliveryID {
	r.t.Helper()
	receipt, err := r.e.Send(r.t.Context(), r.a, s)
	must.NoError(r.t, err)
	return receipt.ID
}

// sendV1 makes n sends of /v1 to the URL of the jobs, and returns the last.
func (r *jobRoute) sendV1(body string, n int) (last DeliveryID) {
	for range n {
		s := sendTo(targetOf(r.t, clinicHost+"/job"), body)
		s.Policy.MaxAttempts, s.Policy.MaxDelay = 25, time.Hour
		last = r.send(s)
	}
	return last
}

func (r *jobRoute) get(id DeliveryID) Delivery {
	r.t.Helper()
	d, err := r.e.Delivery(r.t.Context(), r.a, id, ReadOptions{})
	must.NoError(r.t, err)
	return d
}

// wantArrivals checks that a path or a body has had n requests, the last within a second after due.
func (r *jobRoute) wantArrivals(key string, n int, due time.Time) {
	r.t.Helper()
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	if got := r.arrived[key]; len(got) != n {
		r.t.Fatalf("%q has arrived %d times, want %d", key, len(got), n)
	} else if late := got[n-1].Sub(due); late < -time.Millisecond || late >= time.Second {
		r.t.Fatalf("%q has arrived %v after its time", key, late)
	}
}

func TestHangingJobsThatFillTheirRouteAreReported(t *testing.T) {
	withJobRoute(t, nil, func(t *testing.T, r *jobRoute) {
		for range 300 {
			s := r.job("timeout")
			s.Policy.Timeout = 15 * time.Minute
			r.send(s)
		}
		good := r.send(r.job("good"))
		synctest.Sleep(2 * time.Minute)
		found := r.e.conditions.Watch().Conditions
		if len(found) != 1 || found[0].Kind != condition.DestinationBehind || !strings.HasSuffix(found[0].Command, "--parallelism 320") {
			t.Errorf("the conditions are %+v, and a good job waits for %q", found, r.get(good).WaitingFor)
		}
	})
}

// An attempt of /v2 neither feeds nor obeys a breaker, a pace or a Retry-After.
func TestFailingJobsDoNotDelayTheOthersOfTheirRoute(t *testing.T) {
	for _, failure := range []string{"429", "503", "500", "504", "timeout", "reset"} {
		t.Run(failure, func(t *testing.T) {
			withJobRoute(t, nil, func(t *testing.T, r *jobRoute) {
				for i := range 30 {
					r.send(r.job(failure))
					r.send(r.job(failure))
					good, sent := fmt.Sprint("good ", i), time.Now()
					r.send(r.job(good))
					synctest.Sleep(400 * time.Millisecond)
					r.wantArrivals(good, 1, sent)
				}
				sent := time.Now()
				r.sendV1("good of /v1", 1)
				synctest.Sleep(time.Second)
				r.wantArrivals("good of /v1", 1, sent)
			})
		})
	}
}

// A route of /v2 that fails is still reported, although it has no breaker.
func TestJobsToAClosedPortFailOnTimeAndAreReported(t *testing.T) {
	withJobRoute(t, nil, func(t *testing.T, r *jobRoute) {
		sent := time.Now()
		for range 60 {
			s := r.job("closed")
			s.FailureCallback = &Callback{Target: targetOf(t, "http://127.0.0.1:10/failed"), Method: "POST", Policy: s.Policy}
			r.send(s)
		}
		synctest.Sleep(5 * time.Second)
		r.wantArrivals("closed", 4*60, sent.Add(3*time.Second))
		r.wantArrivals("/failed", 60, sent.Add(3*time.Second))

		_, lines := describeConditions(r.e, r.a)
		if all := strings.Join(lines, "\n"); !strings.Contains(all, clinicHost+" is failing: connection_refused") || !strings.Contains(all, "dead_letters 60") {
			t.Errorf("the conditions are:\n%s", all)
		}
		d, _, err := r.e.Destinations().List(r.a, DestinationQuery{State: FailingDestination, Limit: 10})
		must.NoError(t, err)
		if len(d) != 1 || d[0].Failures != 4*60 || d[0].Breaker.String() != "closed" || d[0].Pace != 0 {
			t.Errorf("the failing destinations are %+v", d)
		}
	})
}

// Each way into the scheduler must tell a job from the sends of /v1 that hold its URL or its host.
func TestJobsPassTheWaitsOfSendsToTheirURL(t *testing.T) {
	for failure, waitsFor := range map[string]string{"429": "retry_after", "closed": "breaker"} {
		for _, event := range []string{"nothing", "restart", "change of leader"} {
			t.Run(failure+"/"+event, func(t *testing.T) {
				var m *member
				replicate := func(o *Options) {
					if event == "change of leader" {
						m = newSharedLog(1).member()
						o.Replica = m
					}
				}
				withJobRoute(t, replicate, func(t *testing.T, r *jobRoute) {
					held := r.sendV1(failure, 60)
					synctest.Sleep(time.Second)
					due := time.Now().Add(4 * time.Second)
					dead, moved, retried, reported := r.job("500 replayed"), r.job("moved"), r.job("500 retried"), r.job("reported")
					dead.Policy.MaxAttempts, moved.NotBefore, retried.RetryDelay, retried.Policy.MaxAttempts = 1, due.Add(time.Hour), "4000", 2
					reported.Callback = &Callback{Target: targetOf(t, clinicHost+"/job?done"), Method: "POST", Policy: reported.Policy, Delay: 4 * time.Second}
					deadID, movedID := r.send(dead), r.send(moved)
					r.send(retried)
					r.send(reported)
					_, _, err := r.e.Queues().Change(t.Context(), r.a, "q", lane.QueueChange{}, true)
					must.NoError(t, err)
					for i := range 30 {
						s := r.job("delayed")
						if s.NotBefore = due; i < 3 {
							s.Body, s.Queue = []byte("queued"), "q"
						}
						r.send(s)
					}
					switch synctest.Sleep(time.Second); event {
					case "restart":
						must.NoError(t, r.e.Close())
						r.e = openEngine(t, r.o)
					case "change of leader":
						m.follow(t)
						m.lead(t)
					}
					if event != "nothing" { // the scheduler has forgotten the wait
						held = r.sendV1(failure, 60)
					}
					synctest.Sleep(time.Until(due))
					succeeds(t)(r.e.Replay(t.Context(), r.a, deadID))
					succeeds(t)(r.e.Jobs().Change(t.Context(), r.a, movedID, &Change{NextAttemptAt: due}))
					synctest.Sleep(900 * time.Millisecond)
					for key, n := range map[string]int{"delayed": 27, "queued": 3, "moved": 1, "500 replayed": 2, "500 retried": 2, "/job?done": 1} {
						r.wantArrivals(key, n, due)
					}
					must.Equal(t, "what a send of /v1 waits for", r.get(held).WaitingFor, waitsFor)
					verifyState(t, r.e)
				})
			})
		}
	}
}

func TestRunsOfAQStashScheduleAreJobs(t *testing.T) {
	withJobRoute(t, nil, func(t *testing.T, r *jobRoute) {
		r.putSchedule(r.job("429 run"))
		r.sendV1("429", 1)
		for i := range 2 {
			synctest.Sleep(time.Second)
			sent := time.Now()
			succeeds(t)(r.e.Schedules().RunNow(t.Context(), r.a, "nightly"))
			synctest.Sleep(time.Second)
			r.wantArrivals("429 run", i+1, sent)
		}
	})
}

func (r *jobRoute) putSchedule(s *Send) {
	r.t.Helper()
	send, err := r.e.ScheduledSend(r.t.Context(), r.a, s, 0)
	must.NoError(r.t, err)
	_, _, err = r.e.Schedules().Update(r.t.Context(), r.a, "nightly", true, func(s *ScheduleSettings) error {
		s.Send, s.Cron = send, "@yearly"
		return nil
	})
	must.NoError(r.t, err)
}

// Pauses and configured limits hold for /v2 too, together with the sends to the same destination.
func TestJobsObeyPausesAndLimits(t *testing.T) {
	withJobRoute(t, nil, func(t *testing.T, r *jobRoute) {
		configure := func(path string, c DestinationChange) {
			succeeds(t)(r.e.Destinations().Change(t.Context(), r.a, DestinationRef{Scheme: "http", Host: "127.0.0.1", Port: 9, Path: path}, c))
		}
		for _, path := range []string{"", "/job"} {
			configure(path, DestinationChange{Paused: new(true), Rate: new(1.0)})
			r.send(r.job("limited " + path))
			r.sendV1("limited "+path, 2)
			last := r.send(r.job("limited " + path))
			synctest.Sleep(5 * time.Second)
			must.Equal(t, "a paused job waits for", r.get(last).WaitingFor, "paused")
			configure(path, DestinationChange{Paused: new(false)})
			resumed := time.Now()
			synctest.Sleep(500 * time.Millisecond)
			must.Equal(t, "a limited job waits for", r.get(last).WaitingFor, "rate")
			synctest.Sleep(5 * time.Second)
			r.wantArrivals("limited "+path, 4, resumed.Add(2900*time.Millisecond)) // a rate allows a small burst
			configure(path, DestinationChange{Rate: new(0.0)})
		}
		sent := time.Now()
		for range 4 {
			s := r.job("timeout of a flow")
			s.Flow, s.Policy.MaxAttempts = Flow{Key: "f", Parallelism: 2}, 1
			r.send(s)
		}
		synctest.Sleep(5 * time.Second)
		r.wantArrivals("timeout of a flow", 4, sent.Add(2*time.Second))
	})
}

func TestJobsWaitForTheServersOwnOutage(t *testing.T) {
	simulateOutage(t, func(t *testing.T, s *outageShop) {
		var last DeliveryID
		s.run(20*time.Second, transport.OutageProxy, 200, func() {
			for range 10 {
				last = s.send(9, "job", func(send *Send) { send.QStash.Enabled = true })
			}
		})
		if d := s.get(last); len(d.Attempts) != 0 || d.WaitingFor != "proxy" {
			t.Errorf("%d attempts, waiting for %q", len(d.Attempts), d.WaitingFor)
		}
		s.run(2*time.Second, "", 200, nil)
		must.Equal(t, "pending jobs after the outage", s.e.state().Pending(), 0)
	})
}

func TestAttemptNamesItsTimeoutAndHowToRaiseIt(t *testing.T) {
	withJobRoute(t, nil, func(t *testing.T, r *jobRoute) {
		const named = "timeout: no response within the timeout of "
		f := func(qstash, scheduled bool, timeout time.Duration, want string) {
			t.Helper()
			s := r.job("timeout")
			s.QStash.Enabled, s.Policy.MaxAttempts, s.Policy.Timeout = qstash, 1, timeout
			var id DeliveryID
			if scheduled {
				var err error
				r.putSchedule(s)
				id, err = r.e.Schedules().RunNow(t.Context(), r.a, "nightly")
				must.NoError(t, err)
			} else {
				id = r.send(s)
			}
			synctest.Sleep(timeout + time.Second)
			must.Equal(t, "the error", r.get(id).Attempts[0].Error, named+want)
		}
		f(false, false, 1500*time.Millisecond, "1.5 s; raise the send's delivery.timeout_ms (--attempt-timeout)")
		f(false, false, 30*time.Second, "30 s; raise the send's delivery.timeout_ms (--attempt-timeout), which the server's --max-timeout limits")
		const ownToo = "; this run keeps its own until you change that too (harepost deliveries change --attempt-timeout)"
		f(false, true, 10*time.Second, "10 s; raise the schedule's send.delivery.timeout_ms (harepost schedules set nightly --attempt-timeout)"+ownToo)
		f(true, false, time.Minute, "1 min; publish with a higher Upstash-Timeout")
		f(true, true, 5*time.Second, "5 s; create the schedule again with a higher Upstash-Timeout"+ownToo)

		s := &shop{t: t, e: r.e, opts: r.o}
		s.addApp()
		ep := s.addEndpoint(fanout.Endpoint{Target: targetOf(t, clinicHost+"/endpoint")})
		message := s.create(`"timeout of a message"`)
		synctest.Sleep(time.Minute)
		if got := s.delivery(message, ep).Attempts[0].Error; !strings.HasPrefix(got, named) || !strings.HasSuffix(got, "; respond before doing slow work") {
			t.Errorf("a message's attempt has the error %q", got)
		}
	})
}

func TestConnectThatTimesOutAdvisesNoLongerTimeout(t *testing.T) {
	withJobRoute(t, nil, func(t *testing.T, r *jobRoute) {
		id := r.send(r.job("off"))
		synctest.Sleep(time.Minute)
		must.Equal(t, "the error", r.get(id).Attempts[0].Error,
			"timeout: no connection within the timeout of 2 s; check that the receiver's machine is running, and that no firewall drops the connection")
	})
}
