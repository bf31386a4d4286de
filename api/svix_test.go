package api

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/transport"
)

const jwtSecret = "test value"

// unresolved treats a customer's URL like a name that has not been resolved, which only its attempts refuse.
type unresolved struct{ engine.Egress }

func (u unresolved) CheckRequest(ctx context.Context, req *transport.Request, wait time.Duration) *transport.BlockedError {
	if req.Restricted {
		return nil
	}
	return u.Egress.CheckRequest(ctx, req, wait)
}

// ownEndpoints lets tests create endpoints on loopback, and then applies change.
func ownEndpoints(change func(*engine.Options)) func(*engine.Options) {
	return func(o *engine.Options) {
		o.Transport, o.FanOut.RestrictEndpoints = unresolved{o.Transport}, new(false)
		if change != nil {
			change(o)
		}
	}
}

// startSvix starts a server with the application "shop", and returns its account's API key.
func startSvix(t testing.TB, change func(*engine.Options)) (*testServer, string) {
	s := startServer(t, Options{Dev: true, Svix: SvixOptions{JWTSecret: jwtSecret}}, ownEndpoints(change))
	key := s.account()
	s.do("POST", "/api/v1/app", key, `{"name":"Shop","uid":"shop"}`).want(201)
	return s, key
}

// portalToken returns an application's token.
func (s *testServer) portalToken(key, app, body string) string {
	s.t.Helper()
	return s.do("POST", "/api/v1/auth/app-portal-access/"+app, key, body).want(200)["token"].(string)
}

// wantCode checks the status and code of an error under /api/v1, and that its body contains words.
func (a *response) wantCode(status int, code string, words ...string) {
	a.t.Helper()
	a.wantParts(status, append(words, `"code":"`+code+`"`)...)
}

// wantInvalid checks for a 422 at a location such as "body.url".
func (a *response) wantInvalid(location string) {
	a.t.Helper()
	a.wantParts(422, `"loc":["`+strings.ReplaceAll(location, ".", `","`)+`"]`)
}

// wantParts checks the status, and that the body contains each part.
func (a *response) wantParts(status int, parts ...string) {
	a.t.Helper()
	a.want(status)
	for _, part := range parts {
		if !strings.Contains(a.body, part) {
			a.t.Errorf("%s: %s, want %s in it", a.what, a.body, part)
		}
	}
}

func TestSvixRouting(t *testing.T) {
	t.Parallel()
	s, key := startSvix(t, nil)
	for _, path := range []string{"/api/v1/app/shop", "/api/v1/app/shop/", "//api/v1/app/shop", "/api/v1/app/sh%6Fp"} {
		s.do("GET", path, key, "").wantParts(200, `"uid":"shop"`)
	}
	for _, path := range []string{"/api/v1/", "/api/v1/stream", "/api/v1/app//", "/api/v1/app//endpoint", "/api/v1/app/shop/integration"} {
		s.do("GET", path, key, "").wantCode(404, "not_found", "cloud")
	}
	s.do("GET", "/api/v10/app", key, "").refused(404)
	s.do("POST", "/api/v1/app/shop", key, "").wantCode(405, "method_not_allowed", "GET, HEAD, PUT, PATCH, DELETE")
	const series = `harepost_api_requests_total{route="/api/v1/app/{app}",code="200"} 4` + "\n"
	if page := s.do("GET", "/metrics", "", "").body; !strings.Contains(page, series) || strings.Contains(page, "/api/v1/event-type") {
		t.Errorf("want the metric %s and none for unused routes", series)
	}
}

func TestSvixPreflightNeedsNoToken(t *testing.T) {
	t.Parallel()
	s := startNode(t, following(""))
	for _, path := range []string{"/api/v1/app", "/api/v1/stream"} {
		a := s.do("OPTIONS", path, "", "", "Access-Control-Request-Headers: authorization,svix-req-id")
		if a.status != 200 || a.header.Get("Access-Control-Allow-Headers") != "authorization,svix-req-id" || a.header.Get("Access-Control-Allow-Methods") != "*" {
			t.Errorf("%s: %d %v", a.what, a.status, a.header)
		}
	}
}

func TestSvixHealthFollowsReadiness(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, nil)
	s.do("GET", "/api/v1/health", "", "").wantParts(200, `"queue":{"status":"ok"}`)
	s.Drain()
	s.do("GET", "/api/v1/health", "", "").wantCode(500, "server_error", `"queue":{"status":"error"}`)
	s.do("HEAD", "/api/v1/health/ping", "", "").want(204)
}

// readResponse checks the shape of each error.
func TestSvixErrorsBeforeTheHandler(t *testing.T) {
	t.Parallel()
	s, key := startSvix(t, nil)
	f := func(status int, path, token, rest string) {
		t.Helper()
		conn := s.dial()
		defer conn.Close()
		request := "POST /api/v1" + path + " HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer " + token + "\r\n" + rest
		io.WriteString(conn, request)
		if resp, body := readResponse(t, request, bufio.NewReader(conn)); resp.StatusCode != status {
			t.Errorf("%q: %d %s, want %d", rest, resp.StatusCode, body, status)
		}
	}
	f(400, "/app", key, " folded: line\r\n\r\n")
	f(400, "/app", key, "Transfer-Encoding: chunked\r\n\r\nnonsense\r\n")
	f(401, "/app", "wrong", "Content-Length: 99999\r\n\r\n")
	f(404, "/stream", key, "Content-Length: 99999\r\n\r\n")
	f(413, "/app", key, "Content-Length: 2097153\r\n\r\n")
	f(413, "/app", key, "Expect: 100-continue\r\nContent-Length: 2097153\r\n\r\n")
	f(413, "/app", key, "Transfer-Encoding: chunked\r\n\r\n200001\r\n")
	f(413, "/app", s.portalToken(key, "shop", ""), "Content-Length: 131073\r\n\r\n")
	f(415, "/app", key, "Content-Encoding: gzip\r\n\r\n")
	f(100, "/app", key, "Expect: 100-continue\r\nContent-Length: 2097152\r\n\r\n")
	s.do("POST", "/api/v1/app", defaultOrgToken(t), `{"name":"a"}`+strings.Repeat(" ", 2<<20-12)).want(201)
}

func TestSvixRateLimitHasItsCode(t *testing.T) {
	t.Parallel()
	s, key := startSvix(t, func(o *engine.Options) { o.RatePerMinute = 1 })
	const message = `{"eventType":"a","payload":{}}`
	s.do("POST", "/api/v1/app/shop/msg", key, message).want(202)
	s.do("POST", "/api/v1/app/shop/msg", key, message).wantCode(429, "rate_limited")
}

func TestFollowerForwardsSvixRequests(t *testing.T) {
	t.Parallel()
	_, follower, c, _ := startPair(t)
	token := follower.do("POST", "/v1/svix/token", adminToken, "").want(200)["token"].(string)
	follower.do("POST", "//api/v1/app/", token, `{"name":"a","uid":"a"}`+strings.Repeat(" ", 1<<20)).want(201)
	follower.do("POST", "/api/v1/app", token, `{}`).wantInvalid("body.name")
	follower.do("POST", "/api/v1/auth/dashboard-access/a", token, "").wantParts(200, "http://"+follower.addr+"/console/")

	c.change(func() { c.standing.Leader = "" })
	follower.do("GET", "/api/v1/health/ping", "", "").want(204)
	a := follower.do("GET", "/api/v1/app", token, "")
	a.wantCode(503, "unavailable")
	if a.header.Get("Retry-After") == "" {
		t.Error("a 503 without Retry-After")
	}
}

func TestSvixReadsNeedALease(t *testing.T) {
	t.Parallel()
	c := leading()
	s := startNode(t, c)
	key := s.account()
	c.change(func() { c.uncertain = true })
	const app = `{"name":"a","uid":"a"}`
	s.do("POST", "/api/v1/app", key, app).want(201)
	s.do("GET", "/api/v1/app/a", key, "").wantCode(503, "unavailable")
	s.do("POST", "/api/v1/app", key, app).wantCode(503, "unavailable")
	s.do("POST", "/api/v1/app?get_if_exists=true", key, app).wantCode(503, "unavailable")
	s.do("POST", "/api/v1/auth/app-portal-access/a", key, "").wantCode(503, "unavailable")
}

func TestSvixIdempotency(t *testing.T) {
	t.Parallel()
	s, key := startSvix(t, nil)
	const header, app = "Idempotency-Key: one", `{"name":"a"}`
	s.do("POST", "/api/v1/app", key, `{}`, header).want(422) // an error is not stored
	var responses [8]*response
	var wg sync.WaitGroup
	for i := range responses {
		wg.Go(func() { responses[i] = s.do("POST", "/api/v1/app", key, app, header) })
	}
	wg.Wait()
	for _, a := range responses {
		a.wantParts(201, responses[0].body)
	}
	secondKey := s.do("POST", "/v1/keys", key, "").want(201)["api_key"].(string)
	s.do("POST", "/api/v1/app", secondKey, app, header).want(201)
	s.do("POST", "/api/v1/app?x=1", key, app, header).want(201)
	s.do("POST", "/api/v1/app", key, app, "Idempotency-Key: two").want(201)
	if apps := s.do("GET", "/api/v1/app", key, "", header).want(200)["data"].([]any); len(apps) != 5 {
		t.Errorf("%d applications, want the first and one for each key, token and query", len(apps))
	}

	s.do("POST", "/api/v1/auth/app/shop/expire-all", key, "{}", header).want(204)
	token := s.portalToken(key, "shop", "")
	s.do("POST", "/api/v1/auth/app/shop/expire-all", key, "{}", header).want(204)
	s.do("GET", "/api/v1/app/shop", token, "").want(200)
}

func TestSvixLimitsTheWritesOfEachCustomer(t *testing.T) {
	t.Parallel()
	now := time.Now()
	s, key := startSvix(t, func(o *engine.Options) { o.Now = func() time.Time { return now } })
	const path = "/api/v1/app/shop/endpoint/none"
	token := s.portalToken(key, "shop", "")
	for range 300 {
		s.do("DELETE", path, token, "").want(404)
	}
	refused := s.do("DELETE", path, s.portalToken(key, "shop", `{"expiry":3600}`), "")
	refused.wantCode(429, "rate_limited")
	if got := refused.header.Get("Retry-After"); got != "1" {
		t.Errorf("Retry-After is %q, want 1", got)
	}
	s.do("GET", path, token, "").want(404)
	s.do("DELETE", path, key, "").want(404)
	other := s.portalToken(key, "other", `{"application":{"name":"Other","uid":"other"}}`)
	s.do("DELETE", "/api/v1/app/other/endpoint/none", other, "").want(404)
}

func TestSvixLimitsTheReadsOfEachCustomer(t *testing.T) {
	t.Parallel()
	now := time.Now()
	s, key := startSvix(t, func(o *engine.Options) { o.Now = func() time.Time { return now } })
	const path = "/api/v1/app/shop/endpoint"
	token := s.portalToken(key, "shop", "")
	for range 1000 {
		s.do("GET", path, token, "").want(200)
	}
	s.do("GET", path, token, "").wantCode(429, "rate_limited")
	s.do("DELETE", path+"/none", token, "").want(404)
	s.do("GET", path, key, "").want(200)
	other := s.portalToken(key, "other", `{"application":{"name":"Other","uid":"other"}}`)
	s.do("GET", "/api/v1/app/other/endpoint", other, "").want(200)
}

// FuzzSvixRequests sends each input to every operation. No input creates an endpoint that is
// reachable, because the account has no verified domain.
func FuzzSvixRequests(f *testing.F) {
	for _, body := range []string{
		"", "null", "[]", `{"name":`, "{\"name\":\"\xff\"}", `{"name":"\ud800"}`, strings.Repeat(`{"a":`, 200),
		`{"name":"a","description":"","schemas":{"1":{"minimum":1e999}},"metadata":{"":null},"application":{}}`,
		`{"url":1,"headers":[],"channels":[[]],"capabilities":[null],"payload":{},"eventType":"a","since":"0000-01-01T00:00:00Z"}`,
	} {
		f.Add("shop", "", body)
	}
	f.Add("%00%ff%", "limit=-1&iterator=-&order=%ff&before=x", `{"name":"a","description":""}`)
	f.Add("shop", "\x06", "")
	f.Add(strings.Repeat("a", 5000), "", `{"name":"a","description":""}`)
	s := startServer(f, Options{}, nil)
	key := s.account()
	f.Fuzz(func(t *testing.T, param, query, body string) {
		send := func(method, target, body string) {
			var ctx fasthttp.RequestCtx
			ctx.Request.Header.SetMethod(method)
			ctx.Request.Header.SetHost("x")
			ctx.Request.Header.Set("Authorization", "Bearer "+key)
			ctx.Request.SetRequestURI(target)
			ctx.Request.SetBodyString(body)
			s.Handler()(&ctx)
			resp := &http.Response{StatusCode: ctx.Response.StatusCode(), Header: http.Header{}}
			for name, value := range ctx.Response.Header.All() {
				resp.Header.Add(string(name), string(value))
			}
			if resp.StatusCode == 500 {
				t.Errorf("%s %.200q: 500 %s", method, target, ctx.Response.Body())
			}
			target, _, _ = strings.Cut(target, "#")
			checkDocumented(t, method, target, resp, ctx.Response.Body())
		}
		for _, op := range s.routesOf("/api/v1") {
			send(op.Method, pathParameter.ReplaceAllLiteralString(op.Path, param)+"?"+query, body)
			if op.Method == "DELETE" {
				send("POST", "/api/v1/app", `{"name":"Shop","uid":"shop"}`) // it may have been deleted
			}
		}
	})
}
