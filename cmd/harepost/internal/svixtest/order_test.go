package svixtest

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"testing"

	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/randtest"
	"github.com/harepost/harepost/test/svixuser"
)

func awaitFirst(ep, msg svixuser.Resource, state string) (order svixuser.Response) {
	ep.T.Helper()
	svixuser.WaitFor(ep.T, "the first message to be "+state, func() bool {
		order = ep.Read("/order")
		first := order.Field("first").Object
		return first["msgId"] == msg.ID && first["state"] == state
	})
	ep.AwaitViews()
	return order
}

func wantOrder(r *svixuser.Receiver, messages ...svixuser.Resource) {
	r.T.Helper()
	r.Await(len(messages))
	var got, want []string
	for _, a := range r.Arrivals() {
		got = append(got, a.ID())
	}
	for _, msg := range messages {
		want = append(want, msg.ID)
	}
	must.Equal(r.T, "requests", got, want)
}

// blocked returns an ordered endpoint whose first message has failed, with two behind it.
func blocked(org svixuser.Resource) (app, ep svixuser.Resource, r *svixuser.Receiver, messages []svixuser.Resource) {
	org.T.Helper()
	app, ep, r = svixuser.Subscribe(org, 500, 200)
	ep.Put("/order", `{"ordered":true}`).Is(204)
	messages = []svixuser.Resource{app.Send("a"), app.Send("a"), app.Send("a")}
	awaitFirst(ep, messages[0], "failed").Has(`{"waiting":2}`).Mentions("500")
	return app, ep, r, messages
}

func TestFailedMessageBlocksItsEndpointUntilItIsResent(t *testing.T) {
	s, _ := serve(t, svixuser.Retries("none"))
	app, ep, r, m := blocked(s.newAccount())
	s.restart()
	wantStatus(app, m[2], "pending", `{"pending":1}`).Has(`{"waitingFor":"order"}`)
	ep.Read("/stats").Has(`{"pending":2,"fail":1}`)
	ep.Read("/health").Has(`{"waiting":2,"waitingFor":"order"}`)
	app.Org().NewEventTypes("a")
	test := app.Child("/msg", ep.Post("/send-test", `{"eventType":"a"}`).Text("id"))
	r.AwaitMessage(test)
	ep.AwaitAttempts(2)
	ep.Read("/health").Has(`{"state":"failing"}`)
	root := app.Org().Root()
	root.Read("/v1/stats").Has(`{"pending":2}`)
	must.Equal(t, "the listed pending deliveries", len(root.Read("/v1/deliveries?status=pending&app="+app.ID).Items()), 2)
	m[2].Resend(ep) // it keeps its place
	m[0].Resend(ep)
	app.Settle()
	wantOrder(r, m[0], test, m[0], m[1], m[2])
	ep.Read("/order").Has(`{"first":null,"waiting":0}`)
	s.stopAndCheck()
}

func TestEachRemedyReleasesABlockedEndpoint(t *testing.T) {
	s, _ := serve(t, svixuser.Retries("none"))
	org := s.newAccount()
	for name, remedy := range map[string]func(ep, first svixuser.Resource){
		"skip":      func(ep, first svixuser.Resource) { ep.Post("/order/skip", `{"msgId":%q}`, first.ID).Is(204) },
		"unordered": func(ep, _ svixuser.Resource) { ep.Put("/order", `{"ordered":false}`).Is(204) },
		"onFailure": func(ep, _ svixuser.Resource) { ep.Put("/order", `{"ordered":true,"onFailure":"skip"}`).Is(204) },
		"purge": func(_, first svixuser.Resource) {
			org.Root().Delete("/v1/dead-letters?label=" + first.ID).Is(202)
		},
	} {
		t.Log(name)
		_, ep, r, m := blocked(org)
		ep.Post("/order/skip", `{"msgId":%q}`, m[1].ID).Fails(409, "conflict")
		remedy(ep, m[0])
		wantOrder(r, m...)
		ep.Post("/order/skip", `{"msgId":%q}`, m[0].ID).Fails(409, "conflict")
	}
	_, ep, r, m := blocked(org)
	s.runTask(ep, "/recover", "")
	wantOrder(r, m[0], m[0], m[1], m[2])
	s.stopAndCheck()
}

func TestSupportKeySkipsOnlyAMessageThatHasFailed(t *testing.T) {
	s, _ := serve(t, svixuser.Retries("none"))
	org := s.newAccount()
	support := org.Root().Post("/v1/keys", `{"scope":"support"}`).Is(201).Text("api_key")
	app, ep, r, m := blocked(org)
	skip := func(msg svixuser.Resource) svixuser.Response {
		return ep.As(support).Post("/order/skip", `{"msgId":%q}`, msg.ID)
	}
	org.Root().Post("/v1/destinations/flow:"+ep.ID+"/pause", "").Is(200)
	skip(m[1]).Fails(409, "conflict")
	ep.As(app.As(support).CustomerToken()).Post("/order/skip", `{"msgId":%q}`, m[0].ID).Is(403)
	skip(m[0]).Is(204)
	skip(m[0]).Fails(409, "conflict")
	awaitFirst(ep, m[1], "pending")
	skip(m[1]).Is(403).Mentions("has not failed")
	org.Root().Post("/v1/destinations/flow:"+ep.ID+"/resume", "").Is(200)
	wantOrder(r, m...)
}

func TestBlockedMessagesEndWithTheirEndpoint(t *testing.T) {
	s, org := serve(t, svixuser.Retries("none"))
	_, disabled, r, m := blocked(org)
	disabled.Patch("", `{"disabled":true}`).Is(200)
	org.Settle()
	disabled.Patch("", `{"disabled":false}`).Is(200)
	s.runTask(disabled, "/recover", "")
	wantOrder(r, m[0], m[0], m[1], m[2])

	_, deleted, _, _ := blocked(org)
	deleted.Delete("").Is(204)
	app, _, _, _ := blocked(org)
	app.Delete("").Is(204)
	org.Settle()
	s.stopAndCheck()
}

func TestRetryingMessageCanBeSkipped(t *testing.T) {
	s, _ := serve(t, svixuser.Retries("1h"))
	org := s.newAccount()
	app, ep, r := svixuser.Subscribe(org, 500, 500, 200)
	ep.Put("/order", `{"ordered":true}`).Is(204)
	first, second, third := app.Send("a"), app.Send("a"), app.Send("a")
	awaitFirst(ep, first, "retrying").Field("first").Time("nextAttempt")
	ep.As(app.CustomerToken()).Post("/order/skip", `{"msgId":%q}`, first.ID).Is(204)
	awaitFirst(ep, second, "retrying")
	ep.As(org.Root().Post("/v1/keys", `{"scope":"support"}`).Text("api_key")).Post("/order/skip", `{"msgId":%q}`, second.ID).Is(204)
	wantOrder(r, first, second, third)
}

// An ordered endpoint has one request at a time, in order.
func TestOrderHoldsThroughFailuresResendsAndRestarts(t *testing.T) {
	s, org := serve(t, svixuser.Retries("1ms"), "--breaker-failures=0")
	seed := randtest.Seed(t)
	var mu sync.Mutex
	var arrived []string // each message's first success
	inFlight, faults, steps := 0, rand.New(rand.NewPCG(seed, 1)), rand.New(rand.NewPCG(seed, 2))
	app := org.NewApp()
	ep := app.NewEndpoint(svixuser.Listen(t, func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		if inFlight++; inFlight > 1 {
			t.Error("two requests are in flight")
		}
		if id := r.Header.Get("svix-id"); faults.IntN(3) == 0 {
			w.WriteHeader(http.StatusInternalServerError)
		} else if !slices.Contains(arrived, id) {
			arrived = append(arrived, id)
		}
		mu.Unlock()
		_, _ = org.Root().Try("GET", "/healthz", "") // gives another request the time to arrive
		mu.Lock()
		inFlight--
		mu.Unlock()
	}))
	ep.Put("/order", `{"ordered":true}`).Is(204)
	var sent []string
	unblock := func() bool {
		first := ep.Read("/order").Field("first").Object
		if first["state"] == "failed" {
			app.Child("/msg", fmt.Sprint(first["msgId"])).Resend(ep)
		}
		return first == nil
	}
	for step := range 150 {
		switch n := steps.IntN(10); {
		case step%50 == 49:
			s.stopAndCheck()
			s.start()
		case n < 6 || len(sent) == 0:
			sent = append(sent, app.Send("a").ID)
		case n < 8:
			unblock()
		default:
			app.Child("/msg", sent[steps.IntN(len(sent))]).Resend(ep)
		}
	}
	svixuser.WaitFor(t, "the order to empty", unblock)
	s.stopAndCheck()
	mu.Lock()
	defer mu.Unlock()
	must.Equal(t, "successes", arrived, sent)
}
