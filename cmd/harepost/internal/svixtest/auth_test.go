package svixtest

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestCase21CustomerTokenReachesOnlyItsApplication(t *testing.T) {
	s, org := serve(t)
	org.newEventTypes("a")
	// Each application has the same names below it, so that one path fits both.
	setUp := func(uid string) (app resource, attempt string) {
		app = org.newApp(member("uid", uid))
		app.newEndpoint(newReceiver(t, 200).url, `"uid":"e"`)
		return app, app.send("a", `"eventId":"m"`).awaitAttempts(1).keys()[0]
	}
	own, ownAttempt := setUp("own")
	other, otherAttempt := setUp("other")
	customer := org.as(own.customerToken())
	body := fmt.Sprintf(`{"name":"n","description":"d","url":%q,"headers":{},"since":%q,"eventType":"a","payload":{}}`,
		unusedURL, s.timeIn(-time.Hour))
	call := func(r resource, route, attempt string) response {
		t.Helper()
		method, below, _ := strings.Cut(strings.Replace(route, "{attempt}", attempt, 1), " ")
		if method == "GET" || method == "DELETE" {
			return r.do(method, below, "")
		}
		return r.do(method, below, body)
	}
	for _, route := range []string{
		"GET /app", "POST /app", "PUT /app/own", "PATCH /app/own", "DELETE /app/own", "POST /app/own/msg",
		"POST /app/own/endpoint/e/send-example", "DELETE /app/own/msg/m/content",
		"DELETE /app/own/msg/m/attempt/{attempt}/content", "POST /event-type", "PUT /event-type/a",
		"PATCH /event-type/a", "DELETE /event-type/a", "POST /auth/app-portal-access/own",
		"POST /auth/dashboard-access/own", "POST /admin/redrive-dlq", "GET /operational-webhook/endpoint",
		"PUT /import/app/" + own.id,
	} {
		call(customer, route, ownAttempt).fails(403, "insufficient access")
	}
	for _, route := range []string{
		"GET ", "GET /endpoint", "GET /endpoint/e", "GET /endpoint/e/secret", "GET /endpoint/e/headers",
		"GET /endpoint/e/stats", "GET /endpoint/e/msg", "GET /msg", "GET /msg/m", "GET /msg/m/endpoint",
		"GET /msg/m/attempt", "GET /msg/m/attempt/{attempt}", "GET /msg/m/endpoint/e/attempt",
		"GET /attempt/msg/m", "GET /attempt/endpoint/e", "POST /msg/m/endpoint/e/resend",
		"POST /endpoint/e/recover", "POST /endpoint/e/secret/rotate", "PUT /endpoint/e/headers",
		"PATCH /endpoint/e/headers", "POST /endpoint", "PUT /endpoint/new", "PATCH /endpoint/e", "DELETE /endpoint/e",
	} {
		call(customer.child("/app", other.id), route, otherAttempt).notFound()
		call(customer.child("/app", "other"), route, otherAttempt).notFound()
		got := call(customer.child("/app", "own"), route, ownAttempt)
		got.require(got.status < 300, "want success")
	}
	ep, msg := other.read("/endpoint/e").text("id"), other.read("/msg/m").text("id")
	for _, foreign := range []string{"/endpoint/" + ep, "/attempt/endpoint/" + ep, "/msg/" + msg, "/attempt/msg/" + msg} {
		own.as(customer.token).get(foreign).notFound()
	}
	customer.root().get("/v1/deliveries").is(401)
}

func TestCase22DashboardAccessNeedsNoBody(t *testing.T) {
	_, org := serve(t)
	app := org.newApp()
	access := org.post("/auth/dashboard-access/"+app.id, "").is(200)
	token := access.text("token")
	access.require(strings.HasSuffix(access.text("url"), "#key="+token), "the link lacks the token")
	app.as(token).read("")
	org.as(token).get("/app").is(403)
	org.post("/auth/dashboard-access/unknown", "").notFound()
}

func TestCase23UnauthorizedResponsesExplainTheCause(t *testing.T) {
	s, org := serve(t)
	sub := member("sub", org.id)
	for _, token := range []string{
		"", "nonsense", "a.b.c", signJWT("another secret", "{"+validClaims+","+sub+"}"),
		signJWT(jwtSecret, `{"iss":"svix-server","exp":1700000000,`+sub+"}"),
	} {
		s.api(token).get("/app").fails(401, "authentication_failed").has(`{"detail":"Invalid token"}`)
	}
	s.api(jwtSecret).get("/app").fails(401, "authentication_failed").mentions("secret")
	with := func(claims string) response { return s.api(signJWT(jwtSecret, "{"+validClaims+claims+"}")).get("/app") }
	with("").fails(401, "authentication_failed").mentions("sub")
	with(`,"sub":"user_1"`).fails(400, "bad_token").mentions("sub")
	with(`,"sub":"user_1",`+member("org", org.id)).fails(400, "bad token").mentions("sub")
	with(`,"org":"team_1",`+member("sub", org.newApp().id)).fails(400, "bad token").mentions("org")
}

func TestCase24PortalAccessCreatesGivenApplication(t *testing.T) {
	_, org := serve(t)
	got := checkCreatesApplication(org, "/auth/app-portal-access/shop", `"featureFlags":[]`, 200)
	org.as(got.text("token")).read("/app/shop")
}

// checkCreatesApplication checks the member "application" on a route that names the uid "shop".
func checkCreatesApplication(org resource, route, members string, status int) response {
	org.t.Helper()
	const body = `{%s,"application":%s}`
	org.post(route, "{%s}", members).notFound()
	org.post(route, body, members, `{"name":"A","uid":"other"}`).is(422).mentions("application_uid_mismatch")
	org.post(route, body, members, `{"name":"A"}`).is(422).mentions("application_uid_missing")
	org.read("/app").lists()
	first := org.post(route, body, members, `{"name":"A","uid":"shop"}`).is(status)
	org.post(route, body, members, `{"name":"B","uid":"shop"}`).is(status)
	org.read("/app").only().has(`{"name":"A","uid":"shop"}`)
	return first
}

func TestTokensOfSvixServerAreAccepted(t *testing.T) {
	s, org := serve(t)
	app := org.newApp()
	token := signJWT(jwtSecret, fmt.Sprintf(`{%s,"sub":%q,"org":%q}`, validClaims, app.id, org.id))
	app.as(token).read("")
	s.api(token).get("/app").is(403)
}

func TestCustomerTokenExpires(t *testing.T) {
	s, org := serve(t)
	app := org.newApp()
	customer := app.as(app.customerToken(`"expiry":3600`))
	customer.read("")
	s.advance(2 * time.Hour)
	customer.get("").is(401)
}

func TestAPIKeyOfUntrustedAccountNeedsVerifiedDomain(t *testing.T) {
	s, org := serve(t)
	account := func(trusted bool) resource {
		return s.api(org.admin().post("/v1/accounts", `{"name":"a","trusted":%t}`, trusted).is(201).text("api_key"))
	}
	account(false).newApp().post("/endpoint", `{"url":%q}`, unusedURL).invalid("body", "url").mentions("trusted")
	app, ep, r := subscribe(account(true), 200)
	r.awaitMessage(app.send("a")).signedBy(ep.as(app.customerToken()).secret())
}

func TestCustomerEndpointNeedsPortalEgressAllow(t *testing.T) {
	s, org := serve(t, retries("none"))
	app, changed, r := subscribe(org, 200)
	first, token := app.deliver("a"), app.customerToken() // leaves an idle connection to the receiver
	changed.as(token).patch("", `{"url":"%s/changed"}`, r.url).is(200)
	app.as(token).newEndpoint(r.url)
	for _, attempt := range app.deliver("a").awaitAttempts(2).items() {
		attempt.has(`{"status":2,"responseStatusCode":0}`)
	}
	s.restart("--portal-egress-allow", "127.0.0.0/8")
	last := app.deliver("a")
	r.got(first, last, last)
}

func TestCustomerCannotMoveHiddenHeadersToAnotherOrigin(t *testing.T) {
	_, org := serve(t)
	app := org.newApp()
	own := app.newEndpoint("https://example.com/a", `"headers":{"X-API-Key":"hidden","X-Team":"shown"}`)
	ep := own.as(app.customerToken())
	for _, url := range []string{"http://example.com:443/a", "https://other.example.com/a", "https://example.com:8443/a"} {
		ep.patch("", `{"url":%q}`, url).invalid("body", "url").mentions("X-API-Key")
		ep.put("", `{"url":%q}`, url).invalid("body", "url")
	}
	ep.read("").has(`{"url":"https://example.com/a"}`)
	ep.patch("", `{"url":"https://EXAMPLE.com:443/b"}`).is(200)
	own.patch("", `{"url":"https://second.example.com/"}`).is(200)
	ep.patch("/headers", `{"headers":{"X-API-Key":null}}`).is(204)
	ep.patch("", `{"url":"https://third.example.com/"}`).is(200)
}
