package api

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/engine"
)

// The admin token, and no other credential, can list, change and delete accounts.
func TestAdminAccounts(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, nil)
	var ids []string
	keys := map[string]string{}
	for i := range 5 {
		created := s.do("POST", "/v1/accounts", adminToken, fmt.Sprintf(`{"name":"n%d"}`, i)).want(201)
		id := created["account_id"].(string)
		ids, keys[id] = append(ids, id), created["api_key"].(string)
	}
	slices.Sort(ids)
	page := func(query string) (got []string, next any) {
		t.Helper()
		p := s.do("GET", "/v1/accounts"+query, adminToken, "").want(200)
		for _, a := range p["data"].([]any) {
			fields(t, "account", a, "account_id", "name", "rate_limit_per_minute", "suspended", "trusted", "created_at")
			got = append(got, a.(map[string]any)["account_id"].(string))
		}
		return got, p["next_cursor"]
	}
	all, next := page("")
	if !slices.Equal(all, ids) || next != nil {
		t.Errorf("all accounts: %v, then %v; want %v", all, next, ids)
	}
	var walked []string
	for query, next := "?limit=2", any(""); next != nil; query = "?limit=2&cursor=" + fmt.Sprint(next) {
		var some []string
		some, next = page(query)
		walked = append(walked, some...)
		if len(some) == 0 || len(some) > 2 || len(walked) > 5 {
			t.Fatalf("a page of %d after %d", len(some), len(walked))
		}
	}
	if !slices.Equal(walked, ids) {
		t.Errorf("by pages: %v; want %v", walked, ids)
	}
	s.do("GET", "/v1/accounts?cursor=acc_x", adminToken, "").refused(400, "cursor")
	s.do("GET", "/v1/accounts?limit=x", adminToken, "").refused(400, "limit")
	s.do("GET", "/v1/accounts?limti=1", adminToken, "").refused(400, "limti", "limit")

	id := ids[2]
	path := "/v1/accounts/" + id
	s.do("GET", path, adminToken, "").wantBody(`{"account_id":"` + id + `","name":"n\d","rate_limit_per_minute":null,"suspended":false,"trusted":false,"created_at":"TIME"}`)
	change := func(body, want string) {
		t.Helper()
		s.do("PATCH", path, adminToken, body).wantBody(`{"account_id":"` + id + `",` + want + `}`)
		if !strings.Contains(body, "plan") {
			s.do("GET", path, adminToken, "").wantBody(`{"account_id":"` + id + `",` + want + `}`)
		}
	}
	change(`{"name":"renamed"}`, `"name":"renamed","rate_limit_per_minute":null,"suspended":false,"trusted":false,"created_at":"TIME"`)
	change(`{"rate_limit_per_minute":7}`, `"name":"renamed","rate_limit_per_minute":7,"suspended":false,"trusted":false,"created_at":"TIME"`)
	change(`{"suspended":true,"name":null,"plan":null}`, `"name":"renamed","rate_limit_per_minute":7,"suspended":true,"trusted":false,"created_at":"TIME"`)
	change(`{"rate_limit_per_minute":0}`, `"name":"renamed","rate_limit_per_minute":0,"suspended":true,"trusted":false,"created_at":"TIME"`)
	change(`{"rate_limit_per_minute":null,"suspended":false}`, `"name":"renamed","rate_limit_per_minute":null,"suspended":false,"trusted":false,"created_at":"TIME"`)
	change(`{}`, `"name":"renamed","rate_limit_per_minute":null,"suspended":false,"trusted":false,"created_at":"TIME"`)
	refuse := func(body string, words ...string) {
		t.Helper()
		s.do("PATCH", path, adminToken, body).refused(400, words...)
	}
	refuse(``, "empty")
	refuse(`[1]`, "an array")
	refuse(`{"name":""}`, "name")
	refuse(`{"name":4}`, "name", "a number")
	refuse(`{"suspended":"yes"}`, "suspended", "a string")
	refuse(`{"rate_limit_per_minute":-1}`, "rate_limit_per_minute", "-1")
	refuse(`{"rate_limit_per_minute":1.5}`, "rate_limit_per_minute", "1.5")
	refuse(`{"rate_limit_per_minute":99999999999999}`, "rate_limit_per_minute")
	refuse(`{"suspended":true,"suspended":false}`, "duplicate")

	if a := s.do("DELETE", path, adminToken, ""); a.status != 204 || a.body != "" {
		t.Errorf("delete: %d %s", a.status, a.body)
	}
	s.do("GET", "/v1/deliveries", keys[id], "").refused(401)
	s.do("GET", path, adminToken, "").refused(404)
	s.do("DELETE", path, adminToken, "").refused(404)
	s.do("PATCH", path, adminToken, `{}`).refused(404)
	s.do("GET", "/v1/deliveries", keys[ids[0]], "").want(200)

	for _, token := range []string{"", keys[ids[0]], adminToken + "x"} {
		for _, route := range []string{"GET /v1/accounts", "GET " + path, "PATCH " + path, "DELETE " + path} {
			method, path, _ := strings.Cut(route, " ")
			s.do(method, path, token, "{}").refused(401, "admin token")
		}
	}
}

// Open sign-up opens POST /v1/accounts and nothing else.
func TestOpenSignupOpensNothingElse(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{OpenSignup: true}, nil)
	id := s.do("POST", "/v1/accounts", "", `{"name":"anyone"}`).want(201)["account_id"].(string)
	routes := []string{"GET /v1/accounts", "HEAD /v1/accounts", "GET /v1/accounts/" + id, "PATCH /v1/accounts/" + id, "DELETE /v1/accounts/" + id}
	for _, route := range routes {
		method, path, _ := strings.Cut(route, " ")
		if a := s.do(method, path, "", `{"suspended":true}`); a.status != 401 {
			t.Errorf("%s: %d", route, a.status)
		}
	}
	s.SetAdminToken("")
	for _, route := range routes {
		method, path, _ := strings.Cut(route, " ")
		if a := s.do(method, path, "", `{"suspended":true}`); a.status != 403 {
			t.Errorf("%s: %d", route, a.status)
		}
	}
}

// A suspended account can read, but not send.
func TestSuspended(t *testing.T) {
	t.Parallel()
	s, _ := startDev(t)
	to := startReceiver(t, 200)
	created := s.do("POST", "/v1/accounts", adminToken, `{"name":"x"}`).want(201)
	key, path := created["api_key"].(string), "/v1/accounts/"+created["account_id"].(string)
	s.do("PATCH", path, adminToken, `{"suspended":true}`).want(200)
	s.do("POST", "/v1/send", key, `{"target":"`+to.url+`"}`).refused(403, "account is suspended")
	s.do("GET", "/v1/deliveries", key, "").want(200)
	s.do("PATCH", path, adminToken, `{"suspended":false}`).want(200)
	s.sendOK(key, `{"target":"`+to.url+`"}`)
	to.next(t)
}

// An account's rate limit applies from the next send. Retry-After is the time until the next token.
func TestAccountRateLimit(t *testing.T) {
	t.Parallel()
	s, _ := startDev(t)
	to := startReceiver(t, 200)
	created := s.do("POST", "/v1/accounts", adminToken, `{"name":"x"}`).want(201)
	key, path := created["api_key"].(string), "/v1/accounts/"+created["account_id"].(string)
	s.do("PATCH", path, adminToken, `{"rate_limit_per_minute":1}`).want(200)
	s.sendOK(key, `{"target":"`+to.url+`"}`)
	a := s.do("POST", "/v1/send", key, `{"target":"`+to.url+`"}`)
	a.refused(429, "rate limit")
	if after := a.header.Get("Retry-After"); after != "60" && after != "59" && after != "58" {
		t.Errorf("Retry-After %q, want the rest of a minute", after)
	}
	s.do("GET", "/v1/deliveries", key, "").want(200) // only sends count
	s.do("PATCH", path, adminToken, `{"rate_limit_per_minute":null}`).want(200)
	s.sendOK(key, `{"target":"`+to.url+`"}`)
	to.next(t)
	to.next(t)
}

func TestSetSigningSecretTakesOnlyAValidOneAndRepeatsNone(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, nil)
	key := s.account()
	for _, secret := range []string{"whsec_" + strings.Repeat("hush", 8), "whsec_" + strings.Repeat("hush", 21) + "AA=="} {
		for range 5 { // more than the live secrets of an account
			s.do("PUT", "/v1/signing-secret", key, `{"signing_secret":"`+secret+`"}`).want(200)
		}
		if shown := s.do("GET", "/v1/signing-secret", key, "").want(200)["signing_secret"]; shown != secret {
			t.Errorf("the secret is %v, want %s", shown, secret)
		}
	}
	for _, text := range []string{"hush", "whsec_hush", strings.Repeat("hush", 8), "whsec_" + strings.Repeat("hush", 22), "whsec_" + strings.Repeat("hush", 8) + `\n`} {
		a := s.do("PUT", "/v1/signing-secret", key, `{"signing_secret":"`+text+`"}`)
		if a.refused(400, "signing_secret", "24 to 64"); strings.Contains(a.body, "hush") {
			t.Errorf("the error repeats the secret: %s", a.body)
		}
	}
	s.do("PUT", "/v1/signing-secret", key, `{"secret":"x"}`).refused(400, "signing_secret")
}

// A rotation returns a new secret and the expiry of the old one.
func TestRotateSigningSecret(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, nil)
	key := s.account()
	first := s.do("GET", "/v1/signing-secret", key, "").want(200)["signing_secret"]
	rotate := func(body string, overlap time.Duration) any {
		t.Helper()
		before := time.Now()
		a := s.do("POST", "/v1/signing-secret/rotate", key, body)
		created := a.want(200)
		if a.header.Get("Cache-Control") != "no-store" {
			t.Error("a cache may keep the secret")
		}
		ends, err := time.Parse(time.RFC3339, created["previous_expire_at"].(string))
		if err != nil || ends.Before(before.Add(overlap-time.Second)) || ends.After(time.Now().Add(overlap)) {
			t.Errorf("%s: the earlier secrets end at %v", body, created["previous_expire_at"])
		}
		if shown := s.do("GET", "/v1/signing-secret", key, "").want(200)["signing_secret"]; shown != created["signing_secret"] {
			t.Errorf("%s: another secret is shown", body)
		}
		return created["signing_secret"]
	}
	second := rotate("", 24*time.Hour)
	third := rotate(`{"overlap_seconds":null}`, 24*time.Hour)
	fourth := rotate(`{"overlap_seconds":2592000}`, 30*24*time.Hour)
	if first == second || second == third || third == fourth {
		t.Error("a rotation repeated a secret")
	}
	s.do("POST", "/v1/signing-secret/rotate", key, "").refused(400, "too many", "4")
	rotate(`{"overlap_seconds":0}`, 0)
	refuse := func(body string, words ...string) {
		t.Helper()
		s.do("POST", "/v1/signing-secret/rotate", key, body).refused(400, words...)
	}
	refuse(`{"overlap_seconds":2592001}`, "overlap_seconds", "2592000")
	refuse(`{"overlap_seconds":-1}`, "overlap_seconds", "-1")
	refuse(`{"overlap_seconds":"1"}`, "overlap_seconds", "a string")
	refuse(`{"overlap_seconds":0.5}`, "overlap_seconds")
	refuse(`[1]`)
	s.do("POST", "/v1/signing-secret/rotate", key, `{"overlap":1}`).refused(400, "overlap_seconds")
}

// refusedAdmin provokes the errors of the admin routes.
func (r *tour) refusedAdmin(s, closed *testServer) {
	created := s.do("POST", "/v1/accounts", adminToken, `{"name":"x"}`).want(http.StatusCreated)
	for _, operation := range []string{"GET /v1/accounts", "GET /v1/accounts/{id}", "PATCH /v1/accounts/{id}", "DELETE /v1/accounts/{id}"} {
		method, path, _ := strings.Cut(operation, " ")
		r.ask(closed, 403, method, path, created["account_id"].(string), adminToken, "{}")
		if path != "/v1/accounts" {
			r.ask(s, 404, method, path, engine.AccountID(7).String(), adminToken, "{}")
		}
	}
}
