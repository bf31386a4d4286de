package engine

import (
	"bytes"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/scheduler"
	"github.com/harepost/harepost/transport"
)

// An outageShop is a shop whose requests need a proxy, except those to port 10.
type outageShop struct {
	*shop
	Egress

	mu       sync.Mutex
	cause    transport.Outage
	status   int
	tries    int      // that were postponed
	received []string // bodies
	log      bytes.Buffer
}

func (s *outageShop) Do(req *transport.Request, res *transport.Result) {
	s.mu.Lock()
	defer s.mu.Unlock()
	*res = transport.Result{Status: s.status, Connected: true, Started: time.Now(), Latency: time.Millisecond}
	switch {
	case s.cause != "" && req.Port != 10:
		s.tries++
		*res = transport.Result{Code: transport.CodeConnectionRefused, Detail: "it is down", Local: true, Postponed: true, Outage: s.cause, Started: time.Now()}
	case s.status == 200:
		res.Outcome, s.received = transport.Delivered, append(s.received, string(req.Body))
	default:
		res.Code = transport.CodeHTTPStatus
	}
}

// replyAfter returns the reply of a slow receiver, for use in simulate.
func replyAfter(d time.Duration) func(*transport.Result) {
	return func(*transport.Result) { time.Sleep(d) }
}

func (s *outageShop) Write(line []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.log.Write(line)
}

// run lets time pass with an outage, or with "" and a status. It returns the tries and the log of that time.
func (s *outageShop) run(d time.Duration, cause transport.Outage, status int, first func()) (tries int, log string) {
	s.mu.Lock()
	s.cause, s.status, s.tries = cause, status, 0
	s.log.Reset()
	s.mu.Unlock()
	if first != nil {
		first()
	}
	synctest.Sleep(d)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.tries, s.log.String()
}

func (s *outageShop) send(port int, body string, change func(*Send)) DeliveryID {
	s.t.Helper()
	send := sendTo(targetOf(s.t, fmt.Sprintf("http://127.0.0.1:%d/", port)), body)
	if change != nil {
		change(send)
	}
	r, err := s.e.Send(s.t.Context(), s.a, send)
	s.check(err)
	return r.ID
}

func (s *outageShop) get(id DeliveryID) Delivery {
	s.t.Helper()
	d, err := s.e.Delivery(s.t.Context(), s.a, id, ReadOptions{})
	s.check(err)
	return d
}

func simulateOutage(t *testing.T, test func(*testing.T, *outageShop)) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		s := new(outageShop)
		s.shop = newShop(t, func(o *Options) {
			s.Egress, o.Transport = o.Transport, s
			o.Logger = slog.New(slog.NewJSONHandler(s, &slog.HandlerOptions{Level: slog.LevelWarn}))
			o.FanOut.DisableAfter, o.Events.FailingAfter, o.Events.Lag = 10*time.Second, []time.Duration{10 * time.Second}, 10*time.Second
		}, time.Second)
		synctest.Wait() // for the first poll for events, which could otherwise log an outage at its very start
		test(t, s)
	})
}

// An outage of the server's proxy, resolver or sockets uses no attempt, and blames no receiver.
func TestOutageUsesNoAttemptAndBlamesNoReceiver(t *testing.T) {
	for _, cause := range []transport.Outage{transport.OutageProxy, transport.OutageResolver, transport.OutageSockets} {
		t.Run(string(cause), func(t *testing.T) {
			simulateOutage(t, func(t *testing.T, s *outageShop) {
				const seconds, urls = 40, 3
				gauge := `harepost_outage{cause="` + string(cause) + `"}`
				ep := s.addEndpoint(fanout.Endpoint{Target: targetOf(t, "http://127.0.0.1:9/endpoint")})
				var ids []DeliveryID
				var ordered []string
				var message fanout.ID
				s.run(0, cause, 200, func() {
					message = s.create("{}")
					for i := range 30 {
						ordered = append(ordered, fmt.Sprint("ordered ", i))
						s.send(11, ordered[i], func(send *Send) { send.OrderingKey = "key" })
						ids = append(ids, s.send(9, "backlog", nil))
					}
				})
				logged := metric(t, s.e, "harepost_log_bytes")
				tries, log := s.run(seconds*time.Second, cause, 200, nil)
				if tries == 0 || tries > 2*urls*seconds {
					t.Errorf("%d tries in %d s at %d URLs", tries, seconds, urls)
				}
				if strings.Count(log, "\n") != 1 || !strings.Contains(log, `"outage.began"`) || !strings.Contains(log, `"cause":"`+string(cause)+`","detail":"it is down"`) {
					t.Errorf("want one line about the outage:\n%s", log)
				}
				if now := metric(t, s.e, "harepost_log_bytes"); now != logged || metric(t, s.e, gauge) != 1 {
					t.Errorf("the log has grown from %v to %v bytes, and %s is %v", logged, now, gauge, metric(t, s.e, gauge))
				}
				for _, d := range []Delivery{s.get(ids[0]), s.get(ids[len(ids)-1]), s.delivery(message, ep)} {
					if d.Status.Final() || len(d.Attempts) != 0 || d.WaitingFor != string(cause) {
						t.Errorf("%v with %d attempts, waiting for %q", d.Status, len(d.Attempts), d.WaitingFor)
					}
				}
				s.e.dispatcher().Inspector().EachLane(func(l *scheduler.LaneView) {
					if l.Breaker != scheduler.Closed || l.FailingSince != 0 || l.Pace != 0 {
						t.Errorf("a receiver is blamed: %+v", l)
					}
				})

				var direct DeliveryID
				if s.run(0, cause, 200, func() { direct = s.send(10, "direct", nil) }); !slices.Contains(s.received, "direct") {
					t.Errorf("a delivery that needs no proxy waits for %q", s.get(direct).WaitingFor)
				}

				s.restart()
				s.run(time.Second, cause, 200, nil)
				s.run(2*time.Second, "", 200, nil)
				if n := s.e.state().Pending(); n != 0 || len(s.get(ids[0]).Attempts) != 1 || len(s.delivery(message, ep).Attempts) != 1 {
					t.Errorf("%d deliveries are pending 2 s after the outage; the first is %+v", n, s.get(ids[0]))
				}
				if got := slices.DeleteFunc(s.received, func(body string) bool { return !strings.HasPrefix(body, "ordered") }); !slices.Equal(got, ordered) {
					t.Errorf("the order of arrival is %q", got)
				}
				if _, log := s.run(5*time.Second, "", 200, nil); strings.Count(log, "\n") != 1 || !strings.Contains(log, `"outage.ended"`) || metric(t, s.e, gauge) != 0 {
					t.Errorf("%s is %v, and the log has:\n%s", gauge, metric(t, s.e, gauge), log)
				}
			})
		})
	}
}

func TestOutageDoesNotProlongAReceiversFailure(t *testing.T) {
	simulateOutage(t, func(t *testing.T, s *outageShop) {
		s.addEndpoint(fanout.Endpoint{Target: targetOf(t, "http://127.0.0.1:9/endpoint")})
		s.run(0, "", 503, func() { s.create("{}") })
		if _, log := s.run(40*time.Second, transport.OutageProxy, 200, nil); strings.Count(log, "\n") != 1 || !strings.Contains(log, `"outage.began"`) {
			t.Errorf("want one line about the outage:\n%s", log)
		}
	})
}

func TestSendExpiresDuringOutage(t *testing.T) {
	simulateOutage(t, func(t *testing.T, s *outageShop) {
		var expiring, lasting DeliveryID
		s.run(5*time.Second, transport.OutageProxy, 200, func() {
			expiring = s.send(9, "expiring", func(send *Send) { send.ExpiresAt = time.Now().Add(2 * time.Second) })
			lasting = s.send(9, "lasting", nil)
		})
		if d := s.get(expiring); d.Status != StatusDeadLetter || !strings.HasPrefix(d.Attempts[0].Error, "expired") {
			t.Errorf("%+v", d)
		}
		if d := s.get(lasting); len(d.Attempts) != 0 || d.WaitingFor != "proxy" {
			t.Errorf("%+v", d)
		}
	})
}
