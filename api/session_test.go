package api

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/harepost/harepost/api/internal/native"
	"github.com/harepost/harepost/api/internal/session"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
)

const consoleHeader = "X-Harepost-Console: 1"

func signInBody(key string) string { return `{"key":"` + key + `"}` }

// cookie returns the cookie that a response sets.
func (a *response) cookie() *http.Cookie {
	a.t.Helper()
	c, err := http.ParseSetCookie(a.header.Get("Set-Cookie"))
	if err != nil {
		a.t.Fatalf("%s: %d %s: %v", a.what, a.status, a.body, err)
	}
	return c
}

// signIn returns the Cookie header of a new session.
func (s *testServer) signIn(key string) string {
	s.t.Helper()
	c := s.do("POST", "/v1/session", "", signInBody(key)).cookie()
	return "Cookie: " + c.Name + "=" + c.Value
}

// inSession makes a request as the console does.
func (s *testServer) inSession(cookie, method, path, body string, headers ...string) *response {
	s.t.Helper()
	return s.do(method, path, "", body, append(headers, cookie, consoleHeader)...)
}

// accountWithQuery creates an account, and returns its key and the query that names it.
func (s *testServer) accountWithQuery() (key, query string) {
	created := s.do("POST", "/v1/accounts", adminToken, `{"name":"`+s.freeName("test")+`"}`).want(201)
	return created["api_key"].(string), "?account_id=" + created["account_id"].(string)
}

// sessions provokes the responses of /v1/session, and those that a cookie or account_id causes on
// the other routes.
func (r *tour) sessions() {
	s, off := startServer(r.t, Options{}, nil), startServer(r.t, Options{Console: ConsoleOptions{Disabled: true}}, nil)
	cookie := s.signIn(adminToken)
	r.ask(s, 200, "POST", "/v1/session", "", "", signInBody(adminToken))
	r.ask(s, 200, "GET", "/v1/session", "", "", "", cookie, consoleHeader)
	r.ask(s, 204, "DELETE", "/v1/session", "", "", "")
	for range 10 {
		r.ask(s, 401, "POST", "/v1/session", "", "", signInBody("wrong"))
	}
	r.ask(s, 429, "POST", "/v1/session", "", "", signInBody(adminToken))
	for _, route := range s.routesOf("/v1") {
		method, path := route.Method, route.Path
		if path == "/v1/session" {
			r.ask(off, 404, method, path, "", "", "")
		}
		if path == "/v1/session" || route.Access != web.Public {
			r.ask(s, 403, method, path, "x", "", "", cookie, consoleHeader, "Sec-Fetch-Site: same-site")
		}
		if route.Access == native.Account {
			r.ask(s, 404, method, path+"?account_id=acc_04t9qm2x7c3e0", "x", adminToken, "")
		}
	}
}

// Without a Path, the cookie belongs to the folder of /v1/session.
func TestSessionCookieIsRestricted(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	for header, secure := range map[string]bool{"Origin: http://" + s.addr: false, "Origin: https://" + s.addr: true, "X-Forwarded-Proto: https": true, "Forwarded: proto=https": true} {
		c := s.do("POST", "/v1/session", "", signInBody(key), header).cookie()
		if !c.HttpOnly || c.SameSite != http.SameSiteStrictMode || c.Secure != secure || c.Path != "" || c.MaxAge != 12*3600 {
			t.Errorf("%s: %s", header, c)
		}
	}
	if c := s.do("DELETE", "/v1/session", "", "").cookie(); c.Value != "" || c.MaxAge >= 0 || c.Path != "" {
		t.Errorf("signing out sets %s", c)
	}
}

func TestSessionCookieIsSecureOverTLS(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	issuer := httptest.NewTLSServer(nil) // provides a certificate and a client that trusts it
	defer issuer.Close()
	ln, err := tls.Listen("tcp", "127.0.0.1:0", issuer.TLS)
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error)
	go func() { served <- s.Serve(ln) }()
	defer func() { s.Shutdown(t.Context()); <-served }()
	resp, err := issuer.Client().Post("https://"+ln.Addr().String()+"/v1/session", "application/json", strings.NewReader(signInBody(key)))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if cookies := resp.Cookies(); len(cookies) != 1 || !cookies[0].Secure {
		t.Errorf("cookies %v", cookies)
	}
}

func TestSessionHasThePermissionsOfItsKey(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{OpenSignup: true}, nil)
	key, query := s.accountWithQuery()
	user, operator := s.signIn(key), s.signIn(adminToken)
	s.inSession(user, "GET", "/v1/session", "").wantBody(`{"role":"account","account":{"id":"acc_\w+","name":"test"},"scope":"full","payloads":true,"key":{.*}}`)
	s.inSession(operator, "GET", "/v1/session", "").wantBody(`{"role":"operator","account":null,"scope":"full","payloads":true,"key":null}`)
	s.inSession(user, "GET", "/v1/accounts", "").refused(401)
	s.inSession(user, "POST", "/v1/accounts", `{"name":"x","trusted":true}`).refused(403)
	s.inSession(operator, "POST", "/v1/accounts", `{"name":"x","trusted":true}`, "Origin: https://a.example", "Sec-Fetch-Site: same-origin").want(201)
	s.inSession(operator, "POST", "/v1/keys"+query, "").want(201)
	if a := s.inSession(user, "GET", "/v1/keys", ""); len(a.want(200)["data"].([]any)) != 2 || a.header.Get("Cache-Control") != "no-store" {
		t.Errorf("%v %s", a.header, a.body)
	}
	s.do("GET", "/v1/keys", "hp_live_wrong", "", user, consoleHeader).refused(401) // a key comes first
	s.do("GET", "/v1/keys", key, "", user).want(200)
	s.do("GET", "/api/v1/app", key, "").want(200)
	s.inSession(user, "GET", "/api/v1/app", "").want(401)
}

func TestSessionIsRefusedForOtherOrigins(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	cookie := s.signIn(key)
	s.do("POST", "/v1/keys", "", "", cookie).refused(403, "X-Harepost-Console")
	s.inSession(cookie, "POST", "/v1/keys", "", "Origin: http://"+s.addr).want(201)
	for _, header := range []string{"Sec-Fetch-Site: cross-site", "Origin: null", "Origin: http://127.0.0.1:1"} {
		s.inSession(cookie, "POST", "/v1/keys", "", header).refused(403, "another origin")
		s.do("POST", "/v1/session", "", signInBody(key), header).refused(403, "another origin")
	}
	preflight := s.do("OPTIONS", "/v1/keys", "", "", "Origin: https://a.example", "Access-Control-Request-Method: POST")
	if allowed := preflight.header.Get("Access-Control-Allow-Origin"); allowed != "" {
		t.Errorf("the preflight allows %s", allowed)
	}
}

func TestSessionEndsWithItsKeyOrItsLifetime(t *testing.T) {
	t.Parallel()
	var ahead atomic.Int64
	s := startServer(t, Options{}, func(o *engine.Options) {
		o.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	})
	f := func(key, path string, end func()) {
		t.Helper()
		cookie := s.signIn(key)
		s.inSession(cookie, "GET", path, "").want(200)
		end()
		s.inSession(cookie, "GET", path, "").refused(401, "not signed in")
	}
	key := s.account()
	second := s.do("POST", "/v1/keys", key, "").want(201)
	f(second["api_key"].(string), "/v1/keys", func() { s.do("DELETE", "/v1/keys/"+second["id"].(string), key, "").want(204) })
	f(adminToken, "/v1/accounts", func() { s.SetAdminToken("another") })
	f("another", "/v1/accounts", func() { s.SetAdminToken("") })
	s.do("POST", "/v1/session", "", signInBody("")).refused(401)
	f(key, "/v1/keys", func() { ahead.Store(int64(session.Lifetime)) })
}

func TestFollowerForwardsSessionsAndLimitsSignIns(t *testing.T) {
	t.Parallel()
	leader, follower := startProxiedPair(t, "", "")
	key := leader.account()
	for range 11 { // successes do not count
		leader.inSession(follower.signIn(key), "GET", "/v1/keys", "").want(200)
	}
	for range 10 {
		follower.do("POST", "/v1/session", "", signInBody("wrong")).refused(401)
	}
	follower.do("POST", "/v1/session", "", signInBody(key)).refused(429)
	follower.inSession(leader.signIn(key), "POST", "/v1/keys", "", "Origin: http://"+follower.addr).want(201)
}

func TestNodeWithoutLeaderServesPagesAndSignsOut(t *testing.T) {
	t.Parallel()
	s := startNode(t, following(""))
	for _, method := range []string{"HEAD", "GET"} {
		if a := s.do(method, "/console/deliveries", "", ""); a.status != 200 || strings.Contains(a.body, "</html>") != (method == "GET") {
			t.Errorf("%s: %d %s", method, a.status, a.body)
		}
	}
	s.do("POST", "/console", "", "").refused(405)
	s.do("GET", "/consoles", "", "").refused(404)
	s.do("POST", "/v1//session/", "", "").refused(404) // a proxy may restrict it by path
	s.do("DELETE", "/v1/session", "", "").want(204)
}

func TestOnlyOperatorActsForAnotherAccount(t *testing.T) {
	t.Parallel()
	s, other := startDev(t)
	key, query := s.accountWithQuery()
	large := `{"target":"` + startReceiver(t, 200).url + `","body":"` + strings.Repeat("x", 20_000) + `"}`
	id := s.do("POST", "/v1/send"+query, adminToken, large, "Expect: 100-continue").want(202)["queue_id"].(string)
	s.do("GET", "/v1/deliveries/"+id, key, "").want(200)
	s.do("GET", "/v1/deliveries/"+id+query, other, "").refused(400, "its own account")
	if page := s.do("GET", "/v1/deliveries"+query, adminToken, "").want(200); len(idsOf(page)) != 1 || page["warnings"] != nil {
		t.Errorf("the operator gets %v", page)
	}
	purge := "/v1/dead-letters" + query + "&all=true&dry_run=true"
	s.do("DELETE", purge, adminToken, "").want(200)
	s.do("DELETE", purge, other, "").refused(400, "account_id")
	s.do("GET", "/v1/keys?account_id=x", adminToken, "").refused(400, "account_id")
}

func TestRequestKeepsItsAccountWhenHandledAgain(t *testing.T) {
	t.Parallel()
	c := leading()
	s := startServer(t, Options{Cluster: c, NodeID: "n1", LeaderPatience: time.Minute}, nil)
	key, query := s.accountWithQuery()
	c.change(func() {
		c.certain = func() { // a new term begins during the first run
			c.certain, c.term = nil, c.term+1
			close(c.changed)
			c.changed = make(chan struct{})
		}
	})
	if got, want := s.do("GET", "/v1/signing-secret"+query, adminToken, ""), s.do("GET", "/v1/signing-secret", key, ""); got.body != want.body {
		t.Errorf("got %s, want %s", got.body, want.body)
	}
}

func TestDisabledConsoleRefusesCookiesAndActingForAccounts(t *testing.T) {
	t.Parallel()
	cookie := startServer(t, Options{}, nil).signIn(adminToken)
	startServer(t, Options{}, nil).inSession(cookie, "GET", "/v1/accounts", "").want(200) // any server with the token
	s := startServer(t, Options{Console: ConsoleOptions{Disabled: true}}, nil)
	s.inSession(cookie, "GET", "/v1/accounts", "").refused(401)
	_, query := s.accountWithQuery()
	s.do("GET", "/v1/signing-secret"+query, adminToken, "").refused(401)
	s.do("GET", "/v1/destinations"+query, adminToken, "").want(200)
}
