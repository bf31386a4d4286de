package svixtest

import (
	"fmt"
	"testing"
	"time"

	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

// countTask makes the dry run of runTask.
func (s *testServer) countTask(ep svixuser.Resource, route, more string) svixuser.Response {
	s.t.Helper()
	return ep.Post(route+"?dry_run=true", `{"since":%q%s}`, s.timeIn(-time.Hour), more).Is(200)
}

func TestTaskSendsOnlyWhatItsDryRunHasCounted(t *testing.T) {
	s, _ := serve(t, svixuser.Retries("none"))
	org := s.newAccount()
	for _, c := range [][2]string{{"/recover", ""}, {"/bulk-replay", ""}, {"/bulk-replay", `,"status":2`}, {"/replay-missing", `,"catchUp":true`}} {
		route, more := c[0], c[1]
		app, ep, _ := svixuser.Subscribe(org, 500)
		app.Deliver("a")
		org.Root().Post("/v1/destinations/flow:"+ep.ID+"/pause", "").Is(200)
		app.Send("a")
		asOf := s.countTask(ep, route, more).Has(`{"count":1}`).Text("asOf")
		org.Root().Post("/v1/destinations/flow:"+ep.ID+"/resume", "").Is(200)
		app.Deliver("a")
		s.countTask(ep, route, more).Has(`{"count":3}`)
		s.runTask(ep, route, fmt.Sprintf(`%s,"asOf":%q`, more, asOf)).Has(`{"messagesSent":1}`)
	}
	s.stopAndCheck()
}

func TestCatchUpSendsAllThatWasMissedAndNothingThatWasSkipped(t *testing.T) {
	s, _ := serve(t, svixuser.Retries("none"))
	org := s.newAccount()
	org.NewEventTypes("a", "b")
	app, ep, r := svixuser.Subscribe(org, 200, 500, 500, 500, 200)
	disable := func(is bool) { ep.Patch("", `{"disabled":%t}`, is).Is(200) }
	ep.Patch("", `{"eventTypes":["a"]}`).Is(200)
	ep.Put("/order", `{"ordered":true}`).Is(204)
	app.Deliver("b")
	disable(true)
	first := app.Deliver("a")
	disable(false)
	arrived := app.Deliver("a")
	test := app.Child("/msg", ep.Post("/send-test", `{"eventType":"a"}`).Text("id"))
	org.Settle()
	skipped := app.Deliver("a")
	ep.Post("/order/skip", `{"msgId":%q}`, skipped.ID).Is(204)
	blocker, behind := app.Deliver("a"), app.Send("a")
	disable(true)
	last := app.Deliver("a")
	s.countTask(ep, "/replay-missing", `,"catchUp":true`).Has(`{"count":4}`)
	s.countTask(ep, "/recover", "").Has(`{"count":3}`) // not the test event

	ep.Patch("", `{"disabled":false,"eventTypes":null}`).Is(200)
	id := ep.Post("/replay-missing", `{"since":%q,"catchUp":true}`, s.timeIn(-time.Hour)).Is(202).Text("id")
	awaitTask(ep, id)
	org.Settle()
	wantOrder(r, arrived, test, skipped, blocker, first, blocker, behind, last)
	app.Deliver("a")
	awaitTask(ep, id).Field("data").Field("attempts").Has(`{"delivered":4,"failed":0,"waiting":0}`)
	s.countTask(ep, "/replay-missing", `,"catchUp":true`).Has(`{"count":0}`)
	s.stopAndCheck()
}

func TestTaskCountsAFailedResendOfADeliveredMessageAsFailed(t *testing.T) {
	s, org := serve(t)
	app, ep, _ := svixuser.Subscribe(org, 200, 500)
	app.Deliver("a")
	s.runTask(ep, "/bulk-replay", "")
	org.Settle()
	org.Read("/background-task").Only().Field("data").Field("attempts").Has(`{"delivered":0,"failed":1,"waiting":0}`)
}

func TestUnsentMessageIsNoFailedAttempt(t *testing.T) {
	s, _ := serve(t, svixuser.Retries("none"))
	org := s.newAccount()
	app, ep, _, _ := blocked(org)
	ep.Patch("", `{"disabled":true}`).Is(200)
	org.Settle()
	ep.AwaitAttempts(3)
	ep.Patch("", `{"disabled":false}`).Is(200)
	expunged := app.Send("a", svixuser.Member("deliverAt", s.timeIn(time.Hour)))
	expunged.Delete("/content").Is(204)
	ep.AwaitAttempts(4)
	ep.Read("/stats").Has(`{"fail":1}`) // from the index
	s.advance(2 * time.Minute)
	ep.Read("/stats").Has(`{"fail":1}`) // from the counters
	org.Root().Read("/v1/stats").Field("totals").Has(`{"failed":3,"failed_attempts":1}`)
	must.Equal(t, "the rejected attempts", org.Metric(`harepost_attempts_total{outcome="rejected"}`), 0.0)
}

func TestDeletingAnEndpointEndsItsWaitingMessages(t *testing.T) {
	_, org := serve(t, svixuser.Retries("10h"))
	for i, isOrdered := range []bool{false, true} {
		app, ep, _ := svixuser.Subscribe(org, 500)
		ep.Put("/order", `{"ordered":%t}`, isOrdered).Is(204)
		kept := app.NewEndpoint(svixuser.NewReceiver(t, 500).URL)
		first := app.Send("a")
		app.Send("a")
		ep.AwaitAttempts(2 - i)
		kept.AwaitAttempts(2)
		ep.Delete("").Is(204)
		svixuser.WaitFor(t, "only the other endpoint's messages to wait", func() bool { return org.Metric("harepost_deliveries_pending") == 2 })
		first.AwaitAttempts(3).Mentions("the endpoint was deleted")
		kept.Delete("").Is(204)
		org.Settle()
		first.Read("?with_status=true").Field("delivery").Has(`{"status":"canceled"}`)
	}
}

func TestCreatingAnArchivedEventTypeKeepsTheOmittedFields(t *testing.T) {
	_, org := serve(t)
	org.Post("/event-type", `{"name":"a","description":"old","groupName":"g","featureFlags":["f"],"schemas":{"1":{"type":"object"}}}`).Is(201)
	org.Delete("/event-type/a").Is(204)
	org.Post("/event-type", `{"name":"a","description":"new","groupName":null}`).Is(201).
		Has(`{"archived":false,"description":"new","groupName":null,"featureFlags":["f"],"schemas":{"1":{"type":"object"}}}`)
}

func TestRepeatedCreationUnderV1GetsTheFirstResponse(t *testing.T) {
	s, _ := serve(t, svixuser.EncryptionFlag(t))
	v1 := s.newAccount().Root()
	v1.Put("/v1/schedules/s", `{"cron":"0 0 1 1 *","send":{"target":%q}}`, svixuser.NewReceiver(t, 200).URL).Is(201)
	for _, c := range []struct {
		caller            svixuser.Resource
		path, body, field string
	}{
		{v1, "/v1/keys", `{}`, "api_key"},
		{v1, "/v1/signing-secret/rotate", `{}`, "signing_secret"},
		{v1, "/v1/schedules/s/run", `{}`, "queue_id"},
		{v1, "/v1/dead-letters/replay", `{"filter":{}}`, "job_id"},
		{v1.Admin(), "/v1/operator-tokens", `{"scope":"read"}`, "token"},
	} {
		post := func(key string) string { return c.caller.Keyed(key).Post(c.path, "%s", c.body).Text(c.field) }
		first := post("one")
		must.Equal(t, "the repeat of "+c.path, post("one"), first)
		must.Equal(t, "another key at "+c.path+" is a repeat", post("two") == first, false)
	}
	create := func(key string) svixuser.Response { return v1.Admin().Keyed(key).Post("/v1/accounts", `{"name":"b"}`) }
	must.Equal(t, "the repeat of a new account", create("one").Is(201).Text("api_key"), create("one").Text("api_key"))
	create("two").Is(409)
	s.stopAndCheck()
}

func TestStoredResponseDoesNotRevealItsAPIKey(t *testing.T) {
	s, _ := serve(t)
	v1 := s.newAccount().Root().Keyed("one")
	key := v1.Post("/v1/keys", `{}`).Is(201).Text("api_key")
	must.Equal(t, "another credential gets the response", v1.As(key).Post("/v1/keys", `{}`).Text("api_key") == key, false)
	s.restart()
	must.Equal(t, "the repeat after a restart", v1.Post("/v1/keys", `{}`).Text("api_key"), key)
	s.stop()
	must.Equal(t, "the key is on disk", svixuser.OnDisk(t, s.dir, key), false)
}
