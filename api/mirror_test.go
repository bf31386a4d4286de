package api

import (
	"strings"
	"testing"
)

// TestPermissionMatrix tries every route of the mirror with every credential.

func TestMirrorIsClosedToOtherOrigins(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	cookie := s.signIn(key)
	const apps, shop = "/v1/fan-out/app", `{"name":"Shop"}`
	s.inSession(cookie, "POST", apps, shop).want(201)
	s.do("POST", apps, "", shop, cookie).wantParts(403, "X-Harepost-Console")
	for _, a := range []*response{
		s.inSession(cookie, "POST", apps, shop, "Sec-Fetch-Site: cross-site"),
		s.inSession(cookie, "GET", apps, "", "Origin: https://a.example"),
	} {
		if a.wantParts(403, "another origin"); a.header.Get("Access-Control-Allow-Origin") != "" {
			t.Errorf("%s allows another origin", a.what)
		}
	}
}

func TestOperatorNamesTheAccountOfTheMirror(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, nil)
	key, query := s.accountWithQuery()
	large := `{"name":"Shop","uid":"shop"` + strings.Repeat(" ", 100<<10) + `}`
	first := s.do("POST", "/v1/fan-out/app"+query, adminToken, large, "Idempotency-Key: once").want(201)
	if again := s.do("POST", "/v1/fan-out/app"+query, adminToken, large, "Idempotency-Key: once").want(201); again["id"] != first["id"] {
		t.Errorf("the repeated request created %v beside %v", again["id"], first["id"])
	}
	s.do("GET", "/api/v1/app/shop", key, "").want(200)
	s.do("GET", "/v1/fan-out/app", adminToken, "").wantParts(403, "account_id")

	closed := startServer(t, Options{Console: ConsoleOptions{Disabled: true}}, nil)
	key, query = closed.accountWithQuery()
	closed.do("GET", "/v1/fan-out/app"+query, adminToken, "").wantParts(403, "--no-console")
	closed.do("GET", "/v1/fan-out/app", key, "").want(200)
}

func TestPortalLinkOfAnOperatorTokenHasItsLimitsAndEndsWithIt(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, nil)
	key, query := s.accountWithQuery()
	s.do("POST", "/api/v1/app", key, `{"name":"Shop","uid":"shop"}`).want(201)
	s.do("POST", "/api/v1/app/shop/msg", key, `{"eventType":"paid","eventId":"e1","payload":{"card":"4242"}}`).want(202)
	operator := s.do("POST", "/v1/operator-tokens", adminToken, `{"scope":"read","payloads":false}`).want(201)
	portal := s.do("POST", "/v1/fan-out/auth/app-portal-access/shop"+query, operator["token"].(string), `{}`).want(200)["token"].(string)

	if a := s.do("GET", "/api/v1/app/shop/msg/e1", portal, ""); a.status != 200 || strings.Contains(a.body, "4242") {
		t.Errorf("got %d %s, want the message without its payload", a.status, a.body)
	}
	s.do("POST", "/api/v1/app/shop/endpoint", portal, `{"url":"https://a.example/"}`).want(403)
	s.do("DELETE", "/v1/operator-tokens/"+operator["id"].(string), adminToken, "").want(204)
	s.do("GET", "/api/v1/app/shop", portal, "").want(401)
}
