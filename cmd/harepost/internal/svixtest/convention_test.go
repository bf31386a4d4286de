package svixtest

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"
)

func checkHealth(t *testing.T, suffix string) {
	s, _ := serve(t)
	anonymous := s.api("")
	for _, method := range []string{"GET", "HEAD"} {
		anonymous.do(method, "/health/ping"+suffix, "").is(204)
		anonymous.do(method, "/health"+suffix, "").is(200)
	}
	anonymous.read("/health" + suffix).has(`{"database":{"status":"ok"},"queue":{"status":"ok"},"cache":{"status":"ok"}}`)
}

func TestCase59PingRespondsWithSlash(t *testing.T) { checkHealth(t, "/") }

func TestCase60PingRespondsWithoutSlash(t *testing.T) { checkHealth(t, "") }

func TestExtraSlashesAreNotRedirected(t *testing.T) {
	_, org := serve(t)
	for _, form := range []string{"%s/", "/%s", "/%s/"} {
		app := org.child("/app", org.root().post(fmt.Sprintf(form, "/api/v1/app"), `{"name":"Shop"}`).is(201).text("id"))
		messages := fmt.Sprintf(form, app.path+"/msg")
		id := org.root().post(messages, `{"eventType":"a","payload":{}}`).is(202).text("id")
		org.root().read(messages + "?limit=1").lists(id)
		org.root().delete(fmt.Sprintf(form, app.path)).is(204)
	}
}

func TestEveryErrorHasJSONBody(t *testing.T) {
	_, org := serve(t)
	org.get("/unknown").notFound()
	org.delete("/app").is(405)
	org.post("/app", `{"name":`).invalid("body").mentions("value_error.jsondecode")
	org.newApp().get("/msg?before=yesterday").is(400)
	org.post("/auth/logout", "").fails(501, "not_implemented")
}

func TestRedriveIsAccepted(t *testing.T) {
	_, org := serve(t)
	org.post("/admin/redrive-dlq", "").is(204)
}

func TestUnknownFieldsAndParametersAreIgnored(t *testing.T) {
	_, org := serve(t)
	app := org.newApp(`"future":{"a":[1]}`)
	msg := app.send("a", `"future":1,"tags":["t"],"payloadRetentionHours":null,"eventId":null,"channels":null,"application":null`)
	app.read("/msg?expanded_statuses=true&future=1").lists(msg.id)
}

func TestPreflightNeedsNoToken(t *testing.T) {
	s, _ := serve(t)
	got := s.api("").do("OPTIONS", "/app/shop/endpoint", "", "Origin", "https://shop.example.test",
		"Access-Control-Request-Method", "PATCH", "Access-Control-Request-Headers", "authorization,svix-req-id").is(200)
	for name, want := range map[string]string{"Allow-Methods": "*", "Allow-Headers": "authorization,svix-req-id", "Max-Age": "600"} {
		equal(t, name, got.header.Get("Access-Control-"+name), want)
	}
}

func TestListsDefaultToFiftyItems(t *testing.T) {
	_, org := serve(t)
	app := org.newApp()
	for range 51 {
		app.send("a")
	}
	app.read("/msg").count(50).has(`{"done":false}`)
}

// anyCreate is a valid body for applications, endpoints and messages.
const anyCreate = `{"name":"Shop","url":"` + unusedURL + `","disabled":true,"eventType":"a","payload":{"n":1}}`

// createRoutes returns the routes that accept anyCreate, with their statuses.
func createRoutes(org resource) map[string]int {
	app := "/app/" + org.newApp().id
	return map[string]int{"/app": 201, app + "/endpoint": 201, app + "/msg": 202}
}

func TestIdempotentResponseIsReplayedForTwelveHours(t *testing.T) {
	s, org := serve(t)
	keyed := org.keyed("one key for all routes")
	otherToken := keyed.as(signJWT(jwtSecret, "{"+member("sub", org.id)+","+validClaims+"}"))
	for route, status := range createRoutes(org) {
		keyed.post(route, `{}`).is(422) // an error is not stored
		first := keyed.post(route, anyCreate).is(status)
		checkNew := func(r response) {
			t.Helper()
			r.require(r.is(status).text("id") != first.text("id"), "the response was replayed")
		}
		checkNew(otherToken.post(route, anyCreate))
		checkNew(keyed.post(route+"?other=query", anyCreate))
		s.advance(11 * time.Hour)
		s.restart()
		equal(t, "replay", keyed.do("POST", route, strings.Replace(anyCreate, `"n":1`, `"n":2`, 1)).is(status).body, first.body)
		s.advance(2 * time.Hour)
		checkNew(keyed.post(route, anyCreate))
	}
}

// postConcurrently makes the same request eight times.
func postConcurrently(r resource, route, body string) []response {
	responses, errs := make([]response, 8), make([]error, 8)
	var requests sync.WaitGroup
	for i := range responses {
		requests.Go(func() { responses[i], errs[i] = r.try("POST", route, body) })
	}
	requests.Wait()
	must(r.t, errors.Join(errs...))
	return responses
}

func TestConcurrentRequestsWithOneKeyCreateOnce(t *testing.T) {
	_, org := serve(t)
	for route, status := range createRoutes(org) {
		before := len(org.read(route).items())
		responses := postConcurrently(org.keyed("key"), route, anyCreate)
		for _, r := range responses {
			equal(t, "body", r.is(status).body, responses[0].body)
		}
		org.read(route).count(before + 1)
	}
}

func TestConcurrentRequestsWithOneUIDCreateOnce(t *testing.T) {
	s, org := serve(t)
	check := func(org resource, route string, status int) {
		statuses := map[int]int{}
		for _, r := range postConcurrently(org, route, `{"uid":"u","eventId":"u",`+anyCreate[1:]) {
			statuses[r.status]++
		}
		equal(t, "statuses of "+route, statuses, map[int]int{status: 1, 409: 7})
	}
	for route, status := range createRoutes(org) {
		check(org, route, status)
	}
	check(s.newOrg(), "/app", 201) // these requests also create the account
}
