package api

import (
	"context"
	"io"
	"strconv"
	"strings"
	"testing"

	"github.com/valyala/fasthttp"
)

// startProxiedPair starts a leader and a follower, each with its own public URL.
func startProxiedPair(t *testing.T, leaderURL, followerURL string) (leader, follower *testServer) {
	t.Helper()
	leader, c := startServer(t, Options{Cluster: leading(), NodeID: "n2", PublicURL: leaderURL}, nil), following("n2")
	c.reply = func(_ context.Context, req *fasthttp.Request, resp *fasthttp.Response) error {
		var ctx fasthttp.RequestCtx
		req.CopyTo(&ctx.Request)
		leader.PeerHandler()(&ctx)
		ctx.Response.Header.CopyTo(&resp.Header)
		resp.SetBody(ctx.Response.Body())
		return nil
	}
	return leader, startServer(t, Options{Cluster: c, NodeID: "n1", PublicURL: followerURL}, nil)
}

// rawRequest returns a request that ends its connection. headers are "Name: value".
func rawRequest(method, target, body string, headers ...string) string {
	headers = append(headers, "Host: svix:8071", "Connection: close", "Content-Length: "+strconv.Itoa(len(body)))
	return method + " " + target + " HTTP/1.1\r\n" + strings.Join(headers, "\r\n") + "\r\n\r\n" + body
}

// wantRaw makes a request, and checks the status and the words of its response.
func (s *testServer) wantRaw(request string, status int, words ...string) {
	s.t.Helper()
	c := s.dial() // not s.raw, which expects a path and a status from the OpenAPI documents
	defer c.Close()
	go io.WriteString(c, request) // fails when refused early
	got := readAll(s.t, c)
	for _, word := range append(words, "HTTP/1.1 "+strconv.Itoa(status)) {
		if !strings.Contains(got, word) {
			s.t.Errorf("%.80q: want %q in\n%.600s", request, word, got)
		}
	}
}

const portalAccess, portalAccessBody = "/api/v1/auth/app-portal-access/shop", `{"application":{"name":"Shop","uid":"shop"}}`

func TestPortalLinkHasThePublicURLOnEveryNode(t *testing.T) {
	t.Parallel()
	const public, byHeaders = "https://example.com/hooks", "https://a.example:8443/x"
	for _, c := range []struct{ leader, follower, want string }{{"", "", byHeaders}, {public + "/", "", public}, {"", public, public}} {
		leader, follower := startProxiedPair(t, c.leader, c.follower)
		follower.do("POST", portalAccess, leader.account(), portalAccessBody, "Forwarded: proto=https;host=a.example",
			"X-Forwarded-Port: 8443", "X-Forwarded-Prefix: /x").wantParts(200, `"`+c.want+"/console/portal#key=ey")
	}
}

func TestRoutesAreAlsoServedBelowThePublicPath(t *testing.T) {
	t.Parallel()
	leader, follower := startProxiedPair(t, "https://example.com/hooks", "https://example.com/hooks")
	key := "Authorization: Bearer " + leader.account()
	for _, s := range []*testServer{leader, follower} {
		for _, prefix := range []string{"", "/hooks"} {
			s.wantRaw(rawRequest("GET", prefix+"/console", "", key), 200, `"console/assets/`)
			s.wantRaw(rawRequest("GET", prefix+"/v1/deliveries?limit=x", "", key), 400, "limit")
			s.wantRaw(rawRequest("POST", prefix+"/v1/send", "{}"+strings.Repeat(" ", 20_000), key), 400, "target")
			s.wantRaw(rawRequest("POST", prefix+portalAccess, portalAccessBody, key), 200, `"https://example.com/hooks/console/portal#`)
			s.wantRaw(rawRequest("GET", prefix+"/api/v1/app", ""), 401, "authentication_failed")
		}
		for _, path := range []string{"/hooks/hooks/v1/keys", "/hooksv1/keys"} {
			s.wantRaw(rawRequest("GET", path, "", key), 404)
		}
	}
	var ctx fasthttp.RequestCtx
	ctx.Request.SetRequestURI("/hooks/healthz")
	ctx.URI() // as fasthttp's server does
	if leader.Handler()(&ctx); ctx.Response.StatusCode() != 200 {
		t.Errorf("under another server: %s", &ctx.Response)
	}
}

// A proxy's rules for paths would be worthless if a client could choose another spelling.
func TestHeadersSelectNoRoute(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, nil)
	headers := []string{"X-Forwarded-Prefix: /x", "X-Harepost-Public-Url: https://a.example/x", "Authorization: Bearer " + adminToken}
	s.wantRaw(rawRequest("GET", "/x/metrics", "", headers...), 404)
	s.wantRaw(rawRequest("GET", "/x/v1/accounts", "", headers...), 404, "--public-url")
	s.wantRaw(rawRequest("GET", "/x/console", "", headers...), 404, "--public-url")
}

func TestSessionAcceptsThePublicOrigin(t *testing.T) {
	t.Parallel()
	f := func(setting, header string) {
		t.Helper()
		leader, follower := startProxiedPair(t, "", setting)
		key := leader.account()
		cookie := follower.signIn(key)
		if c := follower.do("POST", "/v1/session", "", signInBody(key), header, "Origin: http://a.example:81").cookie(); c.Secure {
			t.Errorf("the cookie is %s", c)
		}
		follower.inSession(cookie, "POST", "/v1/keys", "", header, "Origin: http://a.example:81").want(201)
		follower.inSession(cookie, "POST", "/v1/keys", "", header, "Origin: http://a.example:81", "Sec-Fetch-Site: same-site").refused(403)
		for _, origin := range []string{"http://a.example", "http://b.example:81", "null"} {
			follower.inSession(cookie, "POST", "/v1/keys", "", header, "Origin: "+origin).refused(403, "another origin")
		}
	}
	f("", "X-Forwarded-Host: a.example:81")
	f("http://a.example:81/hooks", "X-Forwarded-Host: b.example:81")

	s := startServer(t, Options{PublicURL: "https://a.example"}, nil)
	for header, secure := range map[string]bool{"Accept: */*": true, "Origin: http://" + s.addr: false} {
		if c := s.do("POST", "/v1/session", "", signInBody(adminToken), header).cookie(); c.Secure != secure {
			t.Errorf("%s: %s", header, c)
		}
	}
}

func TestBareAddressLeadsToTheConsole(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, nil)
	s.wantRaw(rawRequest("GET", "/", ""), 302, "Location: console\r\n")
	s.wantRaw(rawRequest("POST", "/", ""), 404)
	s = startServer(t, Options{PublicURL: "https://example.com/hooks"}, nil)
	for _, path := range []string{"/", "/hooks", "/hooks/"} {
		s.wantRaw(rawRequest("GET", path, ""), 302, "Location: /hooks/console\r\n")
	}
	startServer(t, Options{Console: ConsoleOptions{Disabled: true}}, nil).wantRaw(rawRequest("GET", "/", ""), 404)
}
