package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/transport"
)

func isRefusedChange(err error) bool {
	_, refused := errors.AsType[*ChangeRefusedError](err)
	return refused
}

// A steeredEgress passes each request to the test, which responds with a status. It has no sockets.
type steeredEgress struct {
	requests chan steeredRequest
}

type steeredRequest struct {
	port    uint16
	headers []transport.Header
	status  chan int
}

func (s steeredEgress) Do(req *transport.Request, res *transport.Result) {
	r := steeredRequest{req.Port, slices.Clone(req.Headers), make(chan int)}
	*res = transport.Result{Started: time.Now(), Connected: true, Outcome: transport.Delivered}
	s.requests <- r
	switch res.Status = <-r.status; {
	case res.Status == 410:
		res.Outcome, res.Code = transport.Rejected, transport.CodeHTTPStatus
	case res.Status != 200:
		res.Outcome, res.Code = transport.Failed, transport.CodeHTTPStatus
	}
}

func (steeredEgress) CheckKnown(string, uint16) (bool, error)             { return true, nil }
func (steeredEgress) CheckHost(context.Context, string, uint16) error     { return nil }
func (steeredEgress) LookupTXT(context.Context, string) ([]string, error) { return nil, nil }

func (steeredEgress) CheckRequest(context.Context, *transport.Request, time.Duration) *transport.BlockedError {
	return nil
}

// A changeScene is an engine in simulated time, with a receiver that moves from port 1 to port 2.
type changeScene struct {
	t        *testing.T
	e        *Engine
	o        Options
	a        AccountID
	old, new Target
	requests chan steeredRequest
}

func newChangeScene(t *testing.T, configure func(*Options)) *changeScene {
	s := &changeScene{
		t: t, o: testOptions(t, vfs.NewMem()), requests: make(chan steeredRequest, 100),
		old: targetOf(t, "http://localhost:1/hook"), new: targetOf(t, "http://localhost:2/hook"),
	}
	if s.o.Transport = (steeredEgress{s.requests}); configure != nil {
		configure(&s.o)
	}
	s.e = openEngine(t, s.o)
	s.a = newAccount(t, s.e)
	return s
}

// send sends to the old target. Its retries wait for a minute.
func (s *changeScene) send(edit func(*Send)) DeliveryID {
	send := sendTo(s.old, "x")
	if send.Policy.BaseDelay, send.Policy.MaxDelay = time.Minute, time.Minute; edit != nil {
		edit(send)
	}
	r, err := s.e.Send(s.t.Context(), s.a, send)
	must.NoError(s.t, err)
	return r.ID
}

func delayedByADay(s *Send) { s.NotBefore = time.Now().Add(24 * time.Hour) }

func (s *changeScene) change(id DeliveryID, c Change) {
	s.t.Helper()
	_, err := s.e.Jobs().Change(s.t.Context(), s.a, id, &c)
	must.NoError(s.t, err)
}

// expect returns the next request, which must go to a port after about that time.
func (s *changeScene) expect(port uint16, after time.Duration) steeredRequest {
	s.t.Helper()
	start := time.Now()
	select {
	case r := <-s.requests:
		if waited := time.Since(start); r.port != port || (waited-after).Abs() > time.Second {
			s.t.Errorf("a request goes to port %d after %v, want %d after %v", r.port, waited, port, after)
		}
		return r
	case <-time.After(after + time.Minute):
		s.t.Fatalf("no request goes to port %d", port)
		return steeredRequest{}
	}
}

// wantEnd waits for a delivery's status, and compares the ports and statuses of its attempts.
func (s *changeScene) wantEnd(id DeliveryID, status Status, attempts string) {
	s.t.Helper()
	d := await(s.t, s.e, s.a, id)
	var got []string
	for _, at := range d.Attempts {
		got = append(got, fmt.Sprint(targetOf(s.t, at.URL).Port, ":", at.HTTPStatus))
	}
	if text := strings.Join(got, " "); d.Status != status || text != attempts {
		s.t.Errorf("it is %s after %q, want %s after %q", d.Status, text, status, attempts)
	}
	verifyState(s.t, s.e)
}

// A changed delivery is in exactly one lane, at its new time. An attempt that the change overtakes keeps its URL, and
// its failure does not end a delivery that has a new target.
func TestChangeDuringAnAttempt(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		s := newChangeScene(t, nil)
		// f makes a change during an attempt that gets a status. The next attempt goes to a port
		// after a delay, unless the port is 0.
		f := func(status int, c Change, moveBy time.Duration, port uint16, after time.Duration, end Status, attempts string) {
			t.Helper()
			for _, key := range []string{"", "key"} {
				id := s.send(func(s *Send) { s.OrderingKey, s.SkipFailed = key, true })
				first := s.expect(1, 0)
				if moveBy != 0 {
					c.NextAttemptAt = time.Now().Add(moveBy)
				}
				s.change(id, c)
				if first.status <- status; port != 0 {
					s.expect(port, after).status <- 200
				}
				s.wantEnd(id, end, attempts)
			}
		}
		moved := Change{Target: s.new}
		f(200, moved, 0, 0, 0, StatusDelivered, "1:200")
		f(500, moved, 0, 2, time.Minute, StatusDelivered, "1:500 2:200")
		f(410, moved, 0, 2, 0, StatusDelivered, "1:410 2:200")
		f(410, moved, 20*time.Second, 2, 20*time.Second, StatusDelivered, "1:410 2:200")
		f(500, Change{}, 90*time.Second, 1, 90*time.Second, StatusDelivered, "1:500 1:200")
		f(500, Change{}, -time.Second, 1, 0, StatusDelivered, "1:500 1:200")
		f(500, Change{CountsRunning: true}, -time.Second, 1, time.Minute, StatusDelivered, "1:500 1:200")
		f(500, moved, -time.Second, 2, 0, StatusDelivered, "1:500 2:200")
		f(200, Change{}, -time.Second, 0, 0, StatusDelivered, "1:200")
		f(410, Change{}, -time.Second, 0, 0, StatusRejected, "1:410")
		f(410, Change{}, 20*time.Second, 0, 0, StatusRejected, "1:410")
		must.Equal(t, "further requests", len(s.requests), 0)
	})
}

// The record waits in the log's queue, so the change is decided without it and applied after it.
func TestChangeWhileARecordIsOnItsWay(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		s := newChangeScene(t, nil)
		f := func(status int, replay bool) (DeliveryID, error) {
			id := s.send(nil)
			s.expect(1, 0).status <- status
			synctest.Wait()
			_, err := s.e.Jobs().Change(t.Context(), s.a, id, &Change{Target: s.new, NextAttemptAt: time.Now(), Replay: replay})
			return id, err
		}
		for _, status := range []int{500, 410} {
			id, err := f(status, true)
			must.NoError(t, err)
			s.expect(2, 0).status <- 200
			s.wantEnd(id, StatusDelivered, fmt.Sprint("1:", status, " 2:200"))
		}
		for status, end := range map[int]Status{200: StatusDelivered, 410: StatusRejected} {
			id, err := f(status, status == 200)
			if !isRefusedChange(err) {
				t.Errorf("after a %d: %v, want a refusal", status, err)
			}
			s.wantEnd(id, end, fmt.Sprint("1:", status))
		}
	})
}

func TestLowerMaxAttemptsMakesTheNextAttemptTheLast(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		s := newChangeScene(t, nil)
		id := s.send(func(s *Send) { s.Policy.MaxAttempts = 9 })
		s.expect(1, 0).status <- 500
		s.expect(1, time.Minute).status <- 500
		time.Sleep(time.Second)
		s.change(id, Change{NextAttemptAt: time.Now(), PolicyFields: []string{"max_attempts"}, Policy: Policy{MaxAttempts: 1}})
		s.expect(1, 0).status <- 500
		s.wantEnd(id, StatusDeadLetter, "1:500 1:500 1:500")
	})
}

func TestRunNowProbesAnOpenBreakerButRespectsAPause(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		s := newChangeScene(t, func(o *Options) { o.BreakerFailures = 1 })
		id := s.send(nil)
		s.expect(1, 0).status <- 503
		time.Sleep(2 * time.Second)
		s.change(id, Change{NextAttemptAt: time.Now()})
		s.expect(1, 0).status <- 503 // the probe was 3 s away

		_, err := s.e.Destinations().Change(t.Context(), s.a, DestinationRef{Scheme: "http", Host: "localhost", Port: 1}, DestinationChange{Paused: new(true)})
		must.NoError(t, err)
		time.Sleep(time.Second)
		s.change(id, Change{NextAttemptAt: time.Now()})
		time.Sleep(time.Minute)
		s.change(id, Change{Target: s.new}) // only the old destination is paused
		s.expect(2, 0).status <- 200
		s.wantEnd(id, StatusDelivered, "1:503 1:503 2:200")
	})
}

func TestChangeJobResumesAfterARestartAndKeepsTheOrder(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		s := newChangeScene(t, nil)
		var ids []DeliveryID
		for i := range 6 {
			ids = append(ids, s.send(func(s *Send) { s.OrderingKey, s.Headers = "key", []Header{{Name: "X-N", Value: fmt.Sprint(i)}} }))
		}
		s.expect(1, 0).status <- 410 // blocks the others
		s.wantEnd(ids[0], StatusRejected, "1:410")
		s.send(func(s *Send) { s.Headers = []Header{{Name: "Cookie", Value: "a"}}; delayedByADay(s) })
		s.send(func(send *Send) { send.Target = targetOf(t, "http://localhost:3/hook"); delayedByADay(send) })

		c := Change{From: targetOf(t, "http://localhost:1"), Target: targetOf(t, "http://localhost:2"), Replay: true}
		n, err := s.e.Jobs().CountChanges(t.Context(), s.a, Filter{}, &c)
		if err != nil || n.Matched != 7 || n.Skipped != 1 || !strings.Contains(n.Reason, "Cookie") {
			t.Errorf("the dry run finds %+v, %v; want 7, and one to skip for its cookie", n, err)
		}
		j, err := s.e.Jobs().StartChange(t.Context(), s.a, Filter{}, &c, 1)
		must.NoError(t, err)
		time.Sleep(2500 * time.Millisecond)
		if j, _ = s.e.Jobs().Get(s.a, j.ID); j.Done != 2 || j.Skipped != 1 {
			t.Errorf("at one a second, the job is %+v after 2.5 s", j)
		}
		closeEngine(t, s.e)
		s.e = openEngine(t, s.o)
		if j = awaitJob(t, s.e, s.a, j.ID); j.Matched != 7 || j.Done != 6 || j.Skipped != 1 {
			t.Errorf("the job ends as %+v", j)
		}
		for i := range ids {
			r := s.expect(2, 0)
			r.status <- 200
			must.Equal(t, "the next in order", r.headers[0].Value, fmt.Sprint(i))
		}
		s.wantEnd(ids[0], StatusDelivered, "1:410 2:200")
	})
}

func TestChangedHeadersAreNowhereInClearText(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		s := newChangeScene(t, nil)
		unsealed := s.send(delayedByADay)
		closeEngine(t, s.e)
		s.o.Keyring = newKeyring(t, newKeyLine(t, "a"))
		s.e = openEngine(t, s.o)
		one := s.send(func(s *Send) { s.Headers = []Header{{Name: "X-Mark", Value: markHeader}}; delayedByADay(s) })
		c := Change{SetHeaders: []Header{{Name: "X-One", Value: markBody}}}
		if _, err := s.e.Jobs().Change(t.Context(), s.a, unsealed, &c); !isRefusedChange(err) {
			t.Errorf("a delivery from before encryption gets new headers: %v", err)
		}
		s.change(one, c)
		j, err := s.e.Jobs().StartChange(t.Context(), s.a, Filter{}, &Change{SetHeaders: []Header{{Name: "X-All", Value: markBody}}, NextAttemptAt: time.Now()}, 0)
		must.NoError(t, err)
		r := s.expect(1, 0)
		r.status <- 200
		must.Equal(t, "the headers", fmt.Sprint(r.headers), fmt.Sprint([]Header{{Name: "X-Mark", Value: markHeader}, {Name: "X-One", Value: markBody}, {Name: "X-All", Value: markBody}}))
		awaitJob(t, s.e, s.a, j.ID)
		must.NoError(t, s.e.state().Flush())
		must.Equal(t, "files with a value", holds(t, s.o.FS, "data", markHeader, markBody), nil)
	})
}

// A new target may be what drains the backlog that has filled the storage.
func TestOnlySmallChangesPassWhileStorageIsFull(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		s := newChangeScene(t, nil)
		id := s.send(delayedByADay)
		closeEngine(t, s.e)
		s.o.MaxDataBytes = 1
		s.e = openEngine(t, s.o)
		awaitSpace(t, "the limit is noticed", func() bool { return s.e.Ready() != nil })
		large := Change{SetHeaders: []Header{{Name: "X-A", Value: strings.Repeat("x", 300)}}}
		if _, err := s.e.Jobs().Change(t.Context(), s.a, id, &large); !errors.Is(err, ErrStorageFull) {
			t.Errorf("a large header: %v", err)
		}
		s.change(id, Change{Target: s.new, NextAttemptAt: time.Now()})
		s.expect(2, 0).status <- 200
	})
}

// Six tries of a repair neither use up the three attempts nor move them, whatever the receiver responds.
func TestRunThatKeepsRetriesLeavesThePlan(t *testing.T) {
	t.Parallel()
	for name, edit := range map[string]func(*Send){"plain": func(*Send) {}, "queue": inQueue, "key": withKey} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				s := newChangeScene(t, nil)
				id := s.send(edit)
				s.expect(1, 0).status <- 500
				for _, status := range []int{500, 410, 500, 500, 500, 500} {
					synctest.Sleep(5 * time.Second)
					s.change(id, Change{NextAttemptAt: time.Now(), KeepRetries: true})
					running := s.expect(1, 0)
					s.change(id, Change{NextAttemptAt: time.Now(), KeepRetries: true}) // the running attempt counts
					running.status <- status
				}
				synctest.Wait()
				must.NoError(t, s.e.Close())
				s.e = openEngine(t, s.o)
				s.expect(1, 30*time.Second).status <- 500
				s.expect(1, time.Minute).status <- 500
				s.wantEnd(id, StatusDeadLetter, "1:500 1:500 1:410 1:500 1:500 1:500 1:500 1:500 1:500")
			})
		})
	}
}

func TestJobThatKeepsRetriesCountsItsResults(t *testing.T) {
	withClinic(t, nil, func(c *clinic) {
		c.reply("/a", replyUnavailable)
		c.reply("/b", replyUnavailable)
		ep := c.addEndpoint(fanout.Endpoint{Target: targetOf(c.t, clinicHost+"/b")})
		msg := c.create("{}")
		c.send("/a", 2, nil)
		planned := c.delivery(msg, ep).NextAttemptAt
		try := func() job.Attempts {
			j, err := c.e.Jobs().StartChange(c.t.Context(), c.a, Filter{}, &Change{NextAttemptAt: time.Now(), KeepRetries: true}, 0)
			c.check(err)
			synctest.Sleep(5 * time.Second)
			return *c.job(j.ID).Attempts
		}
		c.reply("/a", nil)
		must.Equal(c.t, "the results", try(), job.Attempts{Delivered: 2, Failed: 1})
		d := c.delivery(msg, ep)
		must.Equal(c.t, "the message's plan, and whether its attempt was manual", []any{d.NextAttemptAt, d.Attempts[1].Manual}, []any{planned, true})
		c.wantListed(ep, map[fanout.Status]int{fanout.Sending: 1})
		c.reply("/b", nil)
		must.Equal(c.t, "the results after the repair", try(), job.Attempts{Delivered: 1})
		c.wantListed(ep, map[fanout.Status]int{fanout.Success: 1})
		c.verify()
	})
}

func TestRunThatKeepsRetriesSendsNothingUnsubscribed(t *testing.T) {
	withClinic(t, nil, func(c *clinic) {
		c.reply("/a", replyUnavailable)
		ep := c.addEndpoint(fanout.Endpoint{Target: targetOf(c.t, clinicHost+"/a")})
		msg := c.create("{}")
		synctest.Sleep(time.Second)
		c.reply("/a", nil)
		c.setPaused(ep, true)
		_, err := c.e.Jobs().Change(c.t.Context(), c.a, c.delivery(msg, ep).ID, &Change{NextAttemptAt: time.Now(), KeepRetries: true})
		c.check(err)
		c.changeEndpoint(ep, func(e *fanout.Endpoint) { e.Channels = []string{"other"} })
		c.setPaused(ep, false)
		synctest.Sleep(time.Second)
		must.Equal(c.t, "the status after the run", c.delivery(msg, ep).Status, StatusCanceled)
		c.resend(msg, ep)
		synctest.Sleep(time.Second)
		must.Equal(c.t, "the status after a resend, which names the endpoint", c.delivery(msg, ep).Status, StatusDelivered)
		c.verify()
	})
}
