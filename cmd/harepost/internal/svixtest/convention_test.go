package svixtest

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

func checkHealth(t *testing.T, suffix string) {
	s, _ := serve(t)
	anonymous := s.api("")
	for _, method := range []string{"GET", "HEAD"} {
		anonymous.Do(method, "/health/ping"+suffix, "").Is(204)
		anonymous.Do(method, "/health"+suffix, "").Is(200)
	}
	anonymous.Read("/health" + suffix).Has(`{"database":{"status":"ok"},"queue":{"status":"ok"},"cache":{"status":"ok"}}`)
}

func TestCase59PingRespondsWithSlash(t *testing.T) { checkHealth(t, "/") }

func TestCase60PingRespondsWithoutSlash(t *testing.T) { checkHealth(t, "") }

func TestExtraSlashesAreNotRedirected(t *testing.T) {
	_, org := serve(t)
	for _, form := range []string{"%s/", "/%s", "/%s/"} {
		app := org.Child("/app", org.Root().Post(fmt.Sprintf(form, "/api/v1/app"), `{"name":"Shop"}`).Is(201).Text("id"))
		messages := fmt.Sprintf(form, app.Path+"/msg")
		id := org.Root().Post(messages, `{"eventType":"a","payload":{}}`).Is(202).Text("id")
		org.Root().Read(messages + "?limit=1").Lists(id)
		org.Root().Delete(fmt.Sprintf(form, app.Path)).Is(204)
	}
}

func TestEveryErrorHasJSONBody(t *testing.T) {
	_, org := serve(t)
	org.Get("/unknown").NotFound()
	org.Delete("/app").Is(405)
	org.Post("/app", `{"name":`).Invalid("body").Mentions("value_error.jsondecode")
	org.NewApp().Get("/msg?before=yesterday").Is(400)
	org.Post("/auth/logout", "").Fails(501, "not_implemented")
}

func TestRedriveIsAccepted(t *testing.T) {
	_, org := serve(t)
	org.Post("/admin/redrive-dlq", "").Is(204)
}

func TestRouteWithoutBodyAcceptsABlankOne(t *testing.T) {
	_, org := serve(t)
	for _, body := range []string{"\n", "null\n", `""`, "[]", "{}"} {
		org.NewApp().Do("DELETE", "", body).Is(204)
	}
	org.NewApp().Do("DELETE", "", `"all"`).Invalid("body")
}

func TestUnknownParametersAndNullFieldsAreIgnored(t *testing.T) {
	_, org := serve(t)
	app := org.NewApp(`"future":null`)
	msg := app.Send("a", `"future":null,"tags":[],"payloadRetentionHours":null,"eventId":null,"channels":null,"application":null`)
	app.Read("/msg?expanded_statuses=true&future=1").Lists(msg.ID)
}

func TestPreflightNeedsNoToken(t *testing.T) {
	s, _ := serve(t)
	got := s.api("").Do("OPTIONS", "/app/shop/endpoint", "", "Origin", "https://shop.example.test",
		"Access-Control-Request-Method", "PATCH", "Access-Control-Request-Headers", "authorization,svix-req-id").Is(200)
	for name, want := range map[string]string{"Allow-Methods": "*", "Allow-Headers": "authorization,svix-req-id", "Max-Age": "600"} {
		must.Equal(t, name, got.Header.Get("Access-Control-"+name), want)
	}
}

func TestListsDefaultToFiftyItems(t *testing.T) {
	_, org := serve(t)
	app := org.NewApp()
	for range 51 {
		app.Send("a")
	}
	app.Read("/msg").Count(50).Has(`{"done":false}`)
}

func TestIdempotentResponseIsReplayedForTwelveHours(t *testing.T) {
	s, org := serve(t)
	keyed := org.Keyed("one key for all routes")
	otherToken := keyed.As(svixuser.SignJWT(svixuser.JWTSecret, "{"+svixuser.Member("sub", org.ID)+","+svixuser.ValidClaims+"}"))
	for route, status := range svixuser.CreateRoutes(org) {
		keyed.Post(route, `{}`).Is(422) // an error is not stored
		first := keyed.Post(route, svixuser.CreateBody(route)).Is(status)
		checkNew := func(r svixuser.Response) {
			t.Helper()
			r.Require(r.Is(status).Text("id") != first.Text("id"), "the response was replayed")
		}
		checkNew(otherToken.Post(route, svixuser.CreateBody(route)))
		checkNew(keyed.Post(route+"?other=query", svixuser.CreateBody(route)))
		s.advance(11 * time.Hour)
		s.restart()
		must.Equal(t, "replay", keyed.Do("POST", route, svixuser.CreateBody(route)).Is(status).Body, first.Body)
		s.advance(2 * time.Hour)
		checkNew(keyed.Post(route, svixuser.CreateBody(route)))
	}
}

// postConcurrently makes the same request eight times.
func postConcurrently(r svixuser.Resource, route, body string) []svixuser.Response {
	responses, errs := make([]svixuser.Response, 8), make([]error, 8)
	var requests sync.WaitGroup
	for i := range responses {
		requests.Go(func() { responses[i], errs[i] = r.Try("POST", route, body) })
	}
	requests.Wait()
	must.NoError(r.T, errors.Join(errs...))
	return responses
}

func TestConcurrentRequestsWithOneKeyCreateOnce(t *testing.T) {
	_, org := serve(t)
	for route, status := range svixuser.CreateRoutes(org) {
		before := len(org.Read(route).Items())
		responses := postConcurrently(org.Keyed("key"), route, svixuser.CreateBody(route))
		for _, r := range responses {
			must.Equal(t, "body", r.Is(status).Body, responses[0].Body)
		}
		org.Read(route).Count(before + 1)
	}
}

func TestConcurrentRequestsWithOneUIDCreateOnce(t *testing.T) {
	s, org := serve(t)
	check := func(org svixuser.Resource, route string, status int) {
		statuses, uid := map[int]int{}, `{"uid":"u",`
		if strings.HasSuffix(route, "/msg") {
			uid = `{"eventId":"u",`
		}
		for _, r := range postConcurrently(org, route, uid+svixuser.CreateBody(route)[1:]) {
			statuses[r.Status]++
		}
		must.Equal(t, "statuses of "+route, statuses, map[int]int{status: 1, 409: 7})
	}
	for route, status := range svixuser.CreateRoutes(org) {
		check(org, route, status)
	}
	check(s.newOrg(), "/app", 201) // these requests also create the account
}
