package svixtest

import (
	"fmt"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

func TestCase21CustomerTokenReachesOnlyItsApplication(t *testing.T) {
	s, org := serve(t)
	org.NewEventTypes("a")
	// Each application has the same names below it, so that one path fits both.
	setUp := func(uid string) (app svixuser.Resource, attempt string) {
		app = org.NewApp(svixuser.Member("uid", uid))
		app.NewEndpoint(svixuser.NewReceiver(t, 200).URL, `"uid":"e"`)
		return app, app.Send("a", `"eventId":"m"`).AwaitAttempts(1).Keys()[0]
	}
	own, ownAttempt := setUp("own")
	other, otherAttempt := setUp("other")
	customer := org.As(own.CustomerToken())
	url := "{" + svixuser.Member("url", svixuser.UnusedURL) + "}"
	bodies := map[string]string{ // by the end of the path
		"endpoint": url, "new": url, "e": url, "headers": `{"headers":{}}`, "recover": fmt.Sprintf(`{"since":%q}`, s.timeIn(-time.Hour)),
	}
	call := func(r svixuser.Resource, route, attempt string) svixuser.Response {
		t.Helper()
		method, below, _ := strings.Cut(strings.Replace(route, "{attempt}", attempt, 1), " ")
		if method == "GET" || method == "DELETE" {
			return r.Do(method, below, "")
		}
		return r.Do(method, below, bodies[path.Base(below)])
	}
	for _, route := range []string{
		"GET /app", "POST /app", "PUT /app/own", "PATCH /app/own", "DELETE /app/own", "POST /app/own/msg",
		"POST /app/own/endpoint/e/send-example", "DELETE /app/own/msg/m/content",
		"DELETE /app/own/msg/m/attempt/{attempt}/content", "POST /event-type", "PUT /event-type/a",
		"PATCH /event-type/a", "DELETE /event-type/a", "POST /auth/app-portal-access/own",
		"POST /auth/dashboard-access/own", "POST /admin/redrive-dlq", "GET /operational-webhook/endpoint",
		"PUT /import/app/" + own.ID,
	} {
		call(customer, route, ownAttempt).Fails(403, "insufficient access")
	}
	for _, route := range []string{
		"GET ", "GET /endpoint", "GET /endpoint/e", "GET /endpoint/e/secret", "GET /endpoint/e/headers",
		"GET /endpoint/e/stats", "GET /endpoint/e/msg", "GET /msg", "GET /msg/m", "GET /msg/m/endpoint",
		"GET /msg/m/attempt", "GET /msg/m/attempt/{attempt}", "GET /msg/m/endpoint/e/attempt",
		"GET /attempt/msg/m", "GET /attempt/endpoint/e", "POST /msg/m/endpoint/e/resend",
		"POST /endpoint/e/recover", "POST /endpoint/e/secret/rotate", "PUT /endpoint/e/headers",
		"PATCH /endpoint/e/headers", "POST /endpoint", "PUT /endpoint/new", "PATCH /endpoint/e", "DELETE /endpoint/e",
	} {
		call(customer.Child("/app", other.ID), route, otherAttempt).NotFound()
		call(customer.Child("/app", "other"), route, otherAttempt).NotFound()
		got := call(customer.Child("/app", "own"), route, ownAttempt)
		got.Require(got.Status < 300, "want success")
	}
	ep, msg := other.Read("/endpoint/e").Text("id"), other.Read("/msg/m").Text("id")
	for _, foreign := range []string{"/endpoint/" + ep, "/attempt/endpoint/" + ep, "/msg/" + msg, "/attempt/msg/" + msg} {
		own.As(customer.Token).Get(foreign).NotFound()
	}
	customer.Root().Get("/v1/deliveries").Is(401)
}

func TestCase22DashboardAccessNeedsNoBody(t *testing.T) {
	_, org := serve(t)
	app := org.NewApp()
	access := org.Post("/auth/dashboard-access/"+app.ID, "").Is(200)
	token := access.Text("token")
	access.Require(strings.HasSuffix(access.Text("url"), "#key="+token), "the link lacks the token")
	app.As(token).Read("")
	org.As(token).Get("/app").Is(403)
	org.Post("/auth/dashboard-access/unknown", "").NotFound()
}

func TestCase23UnauthorizedResponsesExplainTheCause(t *testing.T) {
	s, org := serve(t)
	sub := svixuser.Member("sub", org.ID)
	for _, token := range []string{
		"", "nonsense", "a.b.c", svixuser.SignJWT("another secret", "{"+svixuser.ValidClaims+","+sub+"}"),
		svixuser.SignJWT(svixuser.JWTSecret, `{"iss":"svix-server","exp":1700000000,`+sub+"}"),
	} {
		s.api(token).Get("/app").Fails(401, "authentication_failed").Has(`{"detail":"Invalid token"}`)
	}
	s.api(svixuser.JWTSecret).Get("/app").Fails(401, "authentication_failed").Mentions("secret")
	with := func(claims string) svixuser.Response {
		return s.api(svixuser.SignJWT(svixuser.JWTSecret, "{"+svixuser.ValidClaims+claims+"}")).Get("/app")
	}
	with("").Fails(401, "authentication_failed").Mentions("sub")
	with(`,"sub":"user_1"`).Fails(400, "bad_token").Mentions("sub")
	with(`,"sub":"user_1",`+svixuser.Member("org", org.ID)).Fails(400, "bad token").Mentions("sub")
	with(`,"org":"team_1",`+svixuser.Member("sub", org.NewApp().ID)).Fails(400, "bad token").Mentions("org")
}

func TestCase24PortalAccessCreatesGivenApplication(t *testing.T) {
	_, org := serve(t)
	got := checkCreatesApplication(org, "/auth/app-portal-access/shop", `"featureFlags":[]`, 200)
	org.As(got.Text("token")).Read("/app/shop")
}

// checkCreatesApplication checks the member "application" on a route that names the uid "shop".
func checkCreatesApplication(org svixuser.Resource, route, members string, status int) svixuser.Response {
	org.T.Helper()
	const body = `{%s,"application":%s}`
	org.Post(route, "{%s}", members).NotFound()
	org.Post(route, body, members, `{"name":"A","uid":"other"}`).Is(422).Mentions("application_uid_mismatch")
	org.Post(route, body, members, `{"name":"A"}`).Is(422).Mentions("application_uid_missing")
	org.Read("/app").Lists()
	first := org.Post(route, body, members, `{"name":"A","uid":"shop"}`).Is(status)
	org.Post(route, body, members, `{"name":"B","uid":"shop"}`).Is(status)
	org.Read("/app").Only().Has(`{"name":"A","uid":"shop"}`)
	return first
}

func TestTokensOfSvixServerAreAccepted(t *testing.T) {
	s, org := serve(t)
	app := org.NewApp()
	token := svixuser.SignJWT(svixuser.JWTSecret, fmt.Sprintf(`{%s,"sub":%q,"org":%q}`, svixuser.ValidClaims, app.ID, org.ID))
	app.As(token).Read("")
	s.api(token).Get("/app").Is(403)
}

func TestCustomerTokenExpires(t *testing.T) {
	s, org := serve(t)
	app := org.NewApp()
	customer := app.As(app.CustomerToken(`"expiry":3600`))
	customer.Read("")
	s.advance(2 * time.Hour)
	customer.Get("").Is(401)
}

func TestAPIKeyOfUntrustedAccountNeedsVerifiedDomain(t *testing.T) {
	s, org := serve(t)
	account := func(trusted bool) svixuser.Resource {
		return s.api(org.Admin().Post("/v1/accounts", `{"name":"%t","trusted":%[1]t}`, trusted).Is(201).Text("api_key"))
	}
	account(false).NewApp().Post("/endpoint", `{"url":%q}`, svixuser.UnusedURL).Invalid("body", "url").Mentions("trusted")
	app, ep, r := svixuser.Subscribe(account(true), 200)
	r.AwaitMessage(app.Send("a")).SignedBy(ep.As(app.CustomerToken()).Secret())
}

func TestCustomerEndpointNeedsPortalEgressAllow(t *testing.T) {
	names := harnesstest.NameServer(t)
	must.NoError(t, names.SetType("inside.example", "A", "127.0.0.1"))
	s, org := serve(t, svixuser.Retries("none"), "--dns-resolver", names.Addr())
	app, changed, r := svixuser.Subscribe(org, 200)
	first, token := app.Deliver("a"), app.CustomerToken() // leaves an idle connection to the receiver
	changed.As(token).Patch("/headers", `{"headers":{"X-Original-Url":"/admin"}}`).Is(204)
	app.As(token).NewEndpoint(strings.Replace(r.URL, "127.0.0.1", "inside.example", 1))
	for _, attempt := range app.Deliver("a").AwaitAttempts(2).Items() {
		attempt.Has(`{"status":2,"responseStatusCode":0}`)
	}
	s.restart("--portal-egress-allow", "127.0.0.0/8")
	last := app.Deliver("a")
	r.Got(first, last, last)
}

func TestCustomerCannotMoveHiddenHeadersToAnotherURL(t *testing.T) {
	_, org := serve(t)
	app := org.NewApp()
	own := app.NewEndpoint("https://example.com/a", `"headers":{"X-API-Key":"hidden","X-Team":"shown"}`)
	ep := own.As(app.CustomerToken())
	for _, url := range []string{"http://example.com:443/a", "https://other.example.com/a", "https://example.com:8443/a", "https://example.com/b"} {
		ep.Patch("", `{"url":%q}`, url).Invalid("body", "url").Mentions("X-API-Key")
		ep.Put("", `{"url":%q}`, url).Invalid("body", "url")
	}
	ep.Read("").Has(`{"url":"https://example.com/a"}`)
	ep.Patch("", `{"url":"https://EXAMPLE.com:443/a"}`).Is(200)
	own.Patch("", `{"url":"https://second.example.com/"}`).Is(200)
	ep.Patch("/headers", `{"headers":{"X-API-Key":null}}`).Is(204)
	ep.Patch("", `{"url":"https://third.example.com/"}`).Is(200)
}

func TestConflictOfAUIDLetsNoCustomerGuessAHeader(t *testing.T) {
	_, org := serve(t)
	const body = `{"url":%q,"uid":"erp","headers":{"Authorization":%q}}`
	app := org.NewApp()
	app.Post("/endpoint", body, svixuser.UnusedURL, "hush").Is(201)
	app.Post("/endpoint", body, svixuser.UnusedURL, "guess").Is(409).Mentions("differs in the header Authorization")
	customer := app.As(app.CustomerToken())
	guess := func(value string) string {
		return customer.Post("/endpoint", body, svixuser.UnusedURL, value).Is(409).Text("detail")
	}
	if wrong, right := guess("guess"), guess("hush"); wrong != right {
		t.Errorf("a wrong guess gets %q, and the right one %q", wrong, right)
	}
}
