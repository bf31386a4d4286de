package svixtest

import (
	"fmt"
	"testing"
	"time"

	"github.com/harepost/harepost/test/svixuser"
)

// runTask starts a task for the last hour, and returns its data once its attempts are made. more
// holds further members of the request, each after a comma.
func (s *testServer) runTask(ep svixuser.Resource, route, more string) svixuser.Response {
	s.t.Helper()
	id := ep.Post(route, `{"since":%q%s}`, s.timeIn(-time.Hour), more).Is(202).Has(`{"status":"running"}`).Text("id")
	return awaitTask(ep, id).Has(`{"status":"finished"}`).Field("data")
}

func awaitTask(r svixuser.Resource, id string) (task svixuser.Response) {
	r.T.Helper()
	svixuser.WaitFor(r.T, "the task to end", func() bool {
		task = r.Org().Read("/background-task/" + id)
		return task.Text("status") != "running"
	})
	r.AwaitViews()
	return task
}

func TestReplayMissingSendsWhatADisabledEndpointMissed(t *testing.T) {
	s, org := serve(t, svixuser.Retries("10ms"))
	org.NewEventTypes("a", "b")
	app, ep, r := svixuser.Subscribe(org, 200, 500, 500, 200)
	other := app.NewEndpoint(svixuser.NewReceiver(t, 200).URL)
	arrived, failed := app.Deliver("a"), app.Deliver("a")
	ep.Patch("", `{"disabled":true,"eventTypes":["a"]}`).Is(200)
	missed, expunged := app.Deliver("a"), app.Deliver("a")
	expunged.Delete("/content").Is(204)
	app.Deliver("b")
	other.Post("/send-test", `{"eventType":"a"}`).Is(202)
	other.Post("/send-example", `{"eventType":"svix.ping"}`).Is(200)
	for _, route := range []string{"/recover", "/replay-missing", "/bulk-replay"} {
		ep.Post(route, `{"since":%q}`, s.timeIn(-time.Hour)).Fails(400, "endpoint_disabled")
	}
	other.Delete("").Is(204)
	app.Send("a", svixuser.Member("deliverAt", s.timeIn(day)))

	ep.Patch("", `{"disabled":false}`).Is(200)
	s.runTask(ep, "/replay-missing", "").Has(`{"messagesMatched":2,"messagesSent":1,"messagesSkipped":1,"error":null}`)
	org.Settle()
	ep.Patch("", `{"eventTypes":null}`).Is(200)
	r.Got(arrived, failed, failed, missed)
	s.runTask(ep, "/replay-missing", "").Has(`{"messagesSent":1}`) // the message of type b, and no example
}

func TestReplayMissingLeavesPendingMessages(t *testing.T) {
	s, org := serve(t)
	app := org.NewApp()
	ep := app.NewEndpoint(svixuser.NewReceiver(t, 200).URL, `"throttleRate":1`)
	for range 20 {
		app.Send("a")
	}
	s.runTask(ep, "/replay-missing", "").Has(`{"messagesMatched":0,"messagesSent":0}`)
}

func TestRecoverLeavesMessagesThatArrivedAfterItsWindow(t *testing.T) {
	s, org := serve(t, svixuser.Retries("1h"))
	app, ep, r := svixuser.Subscribe(org, 500, 500, 200)
	arrived := app.Send("a")
	ep.AwaitAttempts(1)
	retrying := app.Send("a")
	ep.AwaitAttempts(2)
	until := s.mark()
	arrived.Resend(ep)
	ep.AwaitAttempts(3)
	s.runTask(ep, "/recover", fmt.Sprintf(`,"until":%q`, until)).Has(`{"messagesMatched":1,"messagesSent":1}`)
	org.Settle()
	r.Got(arrived, arrived, retrying, retrying)
}

func TestBulkReplayAppliesItsFilters(t *testing.T) {
	s, org := serve(t, svixuser.Retries("10ms"))
	app, ep, r := svixuser.Subscribe(org, 200, 200, 404, 404, 500, 500, 200)
	plain, european := app.Deliver("a"), app.Deliver("b", `"channels":["eu"]`)
	notFound, broken := app.Deliver("a"), app.Deliver("a")
	want := []svixuser.Resource{plain, european, notFound, notFound, broken, broken}
	f := func(filter string, resent ...svixuser.Resource) {
		t.Helper()
		s.runTask(ep, "/bulk-replay", filter).Has(`{"messagesMatched":%d,"messagesSent":%[1]d}`, len(resent))
		org.Settle()
		want = append(want, resent...)
		r.Got(want...)
	}
	f(`,"channel":"eu"`, european)
	f(`,"eventTypes":["b","c"]`, european)
	f(`,"status":0`, plain, european)
	f(`,"statusCodeClass":400`, notFound)
	f(`,"status":2`, broken)
	f(fmt.Sprintf(`,"until":%q`, s.timeIn(-time.Minute)))
	f("", plain, european, notFound, broken)
	ep.Post("/bulk-replay", `{"since":%q,"until":%q}`, s.timeIn(0), s.timeIn(-time.Hour)).Fails(400, "invalid_range")
	for field, value := range map[string]string{"tag": `"x y"`, "status": "9", "statusCodeClass": "404", "channel": `"a b"`} {
		ep.Post("/bulk-replay", `{"since":%q,%q:%s}`, s.timeIn(0), field, value).Invalid("body", field)
	}
}

func TestTasksAreListedAndCanceledWithinTheirApplication(t *testing.T) {
	s, org := serve(t)
	app, neighbour := org.NewApp(), org.NewApp()
	for range 60 {
		app.Send("a")
	}
	ep := app.NewEndpoint(svixuser.NewReceiver(t, 200).URL, `"throttleRate":1`)
	customer, stranger := org.As(app.CustomerToken()), org.As(neighbour.CustomerToken())
	start := func(ep svixuser.Resource, route string) svixuser.Response {
		s.advance(time.Millisecond)
		return ep.Post(route, `{"since":%q}`, s.timeIn(-time.Hour)).Is(202)
	}
	first := start(ep.As(customer.Token), "/replay-missing").Has(`{"task":"endpoint.replay"}`).Text("id")
	queued := start(ep.As(customer.Token), "/replay-missing")
	queued.Field("data").Has(`{"queued":true,"messagesMatched":null,"appId":%q,"endpointId":%q}`, app.ID, ep.ID)
	second, third := queued.Text("id"), start(neighbour.NewEndpoint(svixuser.UnusedURL), "/bulk-replay").Text("id")
	awaitTask(org, third)

	org.CheckPaging("/background-task?", []string{third, second, first}, 1, 2)
	org.CheckPaging("/background-task?order=ascending&", []string{first, second, third}, 2)
	org.Read("/background-task?status=finished").Lists(third)
	org.Read("/background-task?task=endpoint.replay").Lists(second, first)
	customer.Read("/background-task").Lists(second, first)
	stranger.Read("/background-task").Lists(third)
	stranger.Read("/background-task?endpoint_id=" + ep.ID).Lists()
	for _, outsider := range []svixuser.Resource{stranger, s.newOrg()} {
		outsider.Get("/background-task/" + first).NotFound()
		outsider.Post("/background-task/"+first+"/cancel", "").NotFound()
	}

	for range 2 {
		customer.Post("/background-task/"+first+"/cancel", "").Is(200).Has(`{"status":"failed"}`).Field("data").Has(`{"error":"canceled"}`)
	}
	ep.Patch("", `{"disabled":true}`).Is(200)
	awaitTask(org, second).Has(`{"status":"failed"}`).Field("data").Has(`{"error":"the endpoint was disabled"}`)
}

func TestDryRunCountsWhatTheTaskThenSends(t *testing.T) {
	s, org := serve(t, svixuser.Retries("1ms"))
	app, ep, r := svixuser.Subscribe(org, 200, 500)
	app.Deliver("a")
	app.Deliver("a")
	app.Deliver("a").Delete("/content").Is(204)
	ep.Patch("", `{"disabled":true}`).Is(200)
	for range 3 {
		app.Send("a")
	}
	customer, arrivals := ep.As(app.CustomerToken()), len(r.Arrivals())
	count := func(route string) svixuser.Response {
		return customer.Post(route+"?dry_run=true", `{"since":%q}`, s.timeIn(-time.Hour)).Is(200).Has(`{"exact":true,"iterator":null}`)
	}
	count("/replay-missing").Has(`{"count":3,"expired":0}`) // although the endpoint is disabled
	ep.Patch("", `{"disabled":false}`).Is(200)
	for _, value := range []string{"", "1", "yes"} {
		ep.Post("/recover?dry_run="+value, `{"since":%q}`, s.timeIn(-time.Hour)).Is(400)
	}
	count("/recover")
	org.Read("/background-task").Count(0)

	r.Respond(200)
	for _, c := range []struct {
		route         string
		sent, expired int
	}{{"/recover", 1, 1}, {"/replay-missing", 3, 0}, {"/bulk-replay", 5, 1}} {
		count(c.route).Has(`{"count":%d,"expired":%d}`, c.sent, c.expired)
		s.runTask(ep, c.route, "").Has(`{"messagesMatched":%d,"messagesSent":%d,"messagesSkipped":%d}`, c.sent+c.expired, c.sent, c.expired)
		org.Settle()
		if arrivals += c.sent; len(r.Arrivals()) != arrivals {
			t.Fatalf("after %s the receiver has %d requests, want %d", c.route, len(r.Arrivals()), arrivals)
		}
	}
}
