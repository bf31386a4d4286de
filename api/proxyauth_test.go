package api

import (
	"strings"
	"testing"

	"github.com/harepost/harepost/engine/audit"
)

// proxyCredentials are what nginx's auth_basic passes on, and what oauth2-proxy adds.
var proxyCredentials = []string{"Authorization: Basic YW5uOnNlc2FtZQ==", "Authorization: Bearer eyJhbGciOiJSUzI1NiJ9.e30.c2ln"}

func TestSessionIgnoresAuthorizationOfProxy(t *testing.T) {
	t.Parallel()
	leader, follower := startProxiedPair(t, "", "")
	key := leader.account()
	cookie := follower.signIn(key)
	for _, foreign := range proxyCredentials {
		follower.do("POST", "/v1/session", "", signInBody(key), foreign, consoleHeader).want(200)
		follower.inSession(cookie, "GET", "/v1/session", "", foreign).wantParts(200, `"role":"account"`)
		follower.inSession(cookie, "POST", "/v1/keys", "", foreign).want(201)
		leader.inSession(cookie, "POST", "/v1/send", "{}"+strings.Repeat(" ", 20_000), foreign).refused(400, "target")

		follower.inSession(cookie, "GET", "/v1/accounts", "", foreign).refused(401)
		follower.inSession(cookie, "POST", "/v1/keys", "", foreign, "Sec-Fetch-Site: cross-site").refused(403)
		follower.do("GET", "/v1/keys", "", "", foreign, consoleHeader).refused(401)
		if a := follower.do("POST", "/v1/keys", "", "", foreign, cookie); a.want2xx() {
			t.Errorf("the cookie works without the console's header, with %s", foreign)
		}
	}
	// A proxy may also add one of this server's own.
	follower.inSession(cookie, "GET", "/v1/session", "", "Authorization: Bearer "+adminToken).wantParts(200, `"role":"operator"`)
}

func TestPortalTokenHasAHeaderOfItsOwn(t *testing.T) {
	t.Parallel()
	leader, follower := startProxiedPair(t, "", "")
	key := leader.account()
	token := leader.do("POST", portalAccess, key, portalAccessBody).want(200)["token"].(string)
	own, endpoint := "X-Harepost-Token: "+token, `{"url":"https://your-app.com/"}`
	leader.addVerifiedDomain(key, "your-app.com")
	for _, foreign := range proxyCredentials {
		follower.do("POST", "/api/v1/app/shop/endpoint", "", endpoint, foreign, own).want(201)
		leader.do("POST", "/api/v1/app/shop/endpoint", "", endpoint+strings.Repeat(" ", 20_000), foreign, own).want(201)
		follower.do("GET", "/api/v1/app/shop", "", "", foreign).want(401)
	}
	// Its limits hold, whatever Authorization says.
	follower.do("GET", "/api/v1/app", key, "", own).want(403)
	follower.do("GET", "/api/v1/app", key, "", "X-Harepost-Token: wrong").want(401)

	actor := `"actor":{"type":"portal_token","id":"` + audit.TokenID([]byte(token)) + `"`
	if trail := leader.do("GET", "/v1/audit", key, "").body; strings.Count(trail, actor) != 2*len(proxyCredentials) {
		t.Errorf("want %s for each endpoint in %s", actor, trail)
	}
}

func TestPageCanAvoid401(t *testing.T) {
	t.Parallel()
	leader, follower := startProxiedPair(t, "", "")
	for _, s := range []*testServer{leader, follower} {
		for _, path := range []string{"/v1/session", "/api/v1/app"} {
			s.wantRaw(rawRequest("GET", path, "", "X-Harepost-Avoid-401: 1"), 403, `Bearer realm="harepost"`)
		}
	}
	for range 10 {
		follower.wantRaw(rawRequest("POST", "/v1/session", signInBody("wrong"), "X-Harepost-Avoid-401: 1"), 403)
	}
	follower.do("POST", "/v1/session", "", signInBody(adminToken)).refused(429) // the failures have counted
}
