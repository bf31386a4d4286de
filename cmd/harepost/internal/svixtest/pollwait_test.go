package svixtest

import (
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

const longWait = "?wait_ms=30000"

func awaitWaitingPolls(r svixuser.Resource, n float64) {
	r.T.Helper()
	svixuser.WaitFor(r.T, fmt.Sprint(n, " waiting polls"), func() bool { return r.Metric("harepost_api_polls_waiting") == n })
}

// wait begins a poll that waits, and returns a function that requires its response before its timeout.
func (p poller) wait() (result func() svixuser.Response) {
	t := p.app.T
	t.Helper()
	var res svixuser.Response
	before, began, done := p.app.Metric("harepost_api_polls_waiting"), time.Now(), make(chan error, 1)
	go func() {
		var err error
		res, err = p.app.Try("GET", "/polling-endpoint/"+p.id+"/consumer/c"+longWait, "")
		done <- err
	}()
	awaitWaitingPolls(p.app, before+1)
	return func() svixuser.Response {
		t.Helper()
		must.NoError(t, <-done)
		return res.Require(len(res.Header["X-Harepost-Wait"]) == 0, "want no internal header").Require(time.Since(began) < 30*time.Second, "the wait has timed out")
	}
}

func TestEmptyPollWritesNothing(t *testing.T) {
	_, org := serve(t)
	p := newPoller(org.NewApp())
	page := p.drain("c", p.send(1)...)
	idle, iterator := newPoller(p.app), "?iterator="+page.Text("iterator")
	const entries = "harepost_log_commit_entries_sum"
	svixuser.WaitFor(t, "empty polls without a write", func() bool { // a background task may write during one round
		before := org.Metric(entries)
		p.poll("c?wait_ms=1").Lists()
		p.get("/poller/@/consumer/c" + iterator).Lists()
		p.get("/poller/@" + iterator).Lists()
		p.commit("c", page.Only()).Is(204)
		idle.poll("new").Lists()
		return before > 0 && org.Metric(entries) == before
	})
	idle.get(consumersPath).Count(0)
}

// A waiting poll gets no page once its token has ended.
func TestWaitingPollEnds(t *testing.T) {
	s, org := serve(t)
	p := newPoller(org.NewApp())
	began := time.Now()
	p.poll("c?wait_ms=50").Lists().Has(`{"done":true}`).Require(time.Since(began) >= 50*time.Millisecond, "want a wait")

	own := p.token("")
	result, id := own.wait(), p.send(1)[0]
	p.commit("c", result().Is(200).Lists(id).Only()).Is(204)

	result = own.wait()
	p.token(`{"oldTokenExpiry":0}`)
	id = p.send(1)[0]
	result().Is(401).Has(`{"data":null}`)
	p.drain("c", id)

	result = p.wait()
	s.stop()
	result().Is(200).Lists()
}

func TestDisconnectedPollTakesNoLease(t *testing.T) {
	s, org := serve(t)
	p := newPoller(org.NewApp())
	conn, err := net.Dial("tcp", s.address)
	must.NoError(t, err)
	fmt.Fprintf(conn, "GET %s/polling-endpoint/%s/consumer/c%s HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer %s\r\n\r\n", p.app.Path, p.id, longWait, org.Token)
	awaitWaitingPolls(org, 1)
	must.NoError(t, conn.Close())
	id := p.send(1)[0]
	awaitWaitingPolls(org, 0)
	p.poll("c").Lists(id)
}

// Waiting polls are bounded, and leave connections to senders.
func TestWaitingPollsAreBoundedAndLeaveConnections(t *testing.T) {
	s, org := serve(t, "--max-connections=24") // an application may have 1, an account 12, and all 18
	var waiting []poller
	var results []func() svixuser.Response
	// All writes of the setup come first, because a poll waits for 30 s at most.
	newPollers := func(org svixuser.Resource, n int) (pollers []poller) {
		for range n {
			pollers = append(pollers, newPoller(org.NewApp()))
		}
		return pollers
	}
	for _, pollers := range [][]poller{newPollers(org, 1+12), newPollers(s.newOrg(), 1+6)} {
		beyond := pollers[0]
		for i, p := range pollers[1:] {
			if waiting, results = append(waiting, p), append(results, p.wait()); i == 0 {
				p.do("GET", "/poller/@"+longWait, "").Is(429)
			}
		}
		beyond.do("GET", "/poller/@"+longWait, "").Is(429).Mentions("too many polls")
		beyond.get("/poller/@").Lists()
	}
	for i, p := range waiting {
		id := p.send(1)[0]
		results[i]().Is(200).Lists(id)
	}
	awaitWaitingPolls(org, 0)
}
