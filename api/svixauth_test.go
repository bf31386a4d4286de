package api

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/harepost/harepost/engine"
)

const (
	defaultOrgID = "org_23rb8YdGqMT0qIzpgGwdXfHirMu"
	foreignAppID = "app_371bcYp4X4mq1XUsH5MbXDGinue"
)

var pathParameter = regexp.MustCompile(`\{\w+\}`)

func signClaims(t testing.TB, claims jwt.MapClaims) string {
	t.Helper()
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(jwtSecret))
	if err != nil {
		t.Fatal(err)
	}
	return token
}

func defaultOrgToken(t testing.TB) string { return signClaims(t, jwt.MapClaims{"sub": defaultOrgID}) }

// eachSvixOperation calls visit for every operation that needs a token. do requests it with app as
// the application, and with a body that changes nothing.
func (s *testServer) eachSvixOperation(visit func(name string, do func(token, app string) *response)) {
	for _, op := range svixOperations(s.t) {
		if len(*op.Security) > 0 {
			visit(op.name, func(token, app string) *response {
				return s.do(op.method, pathParameter.ReplaceAllString(strings.Replace(op.path, "{app}", app, 1), "x"), token, "[]")
			})
		}
	}
}

func TestSvixTokenRefusals(t *testing.T) {
	t.Parallel()
	s, _ := startSvix(t, nil)
	get := func(token string) *response { return s.do("GET", "/api/v1/app", token, "") }
	get(jwtSecret).wantCode(401, "authentication_failed", "not a token")
	get("a.b.c").wantCode(401, "authentication_failed", "Invalid token")
	get(signClaims(t, jwt.MapClaims{})).wantCode(401, "authentication_failed", "sub")
	get(signClaims(t, jwt.MapClaims{"sub": foreignAppID})).wantCode(400, "bad_token", "sub")
	get(signClaims(t, jwt.MapClaims{"sub": foreignAppID, "org": "x"})).wantCode(400, "bad token", "org")
}

func TestOrganizationMayHaveAnyNameWithThePrefix(t *testing.T) {
	t.Parallel()
	s, _ := startSvix(t, nil)
	r := startReceiver(t, 200)
	tokenOf := func(org string) string { return signClaims(t, jwt.MapClaims{"sub": org}) }
	// The listener's uid is the name, also after the account is renamed.
	manager := tokenOf("org_00000000000SvixManagement00")
	s.do("POST", "/api/v1/app", manager, `{"name":"a","uid":"org_default"}`).want(201)
	s.do("POST", "/api/v1/app/org_default/endpoint", manager, `{"url":"`+r.url+`"}`).want(201)

	for _, org := range []string{defaultOrgID, "org_default", "org_Default", "org_0b1c7c1e-5d0a-4c59-9d3e-3f1f6f0a9b11"} {
		app := s.do("POST", "/api/v1/app", tokenOf(org), `{"name":"`+org+`","uid":"shop"}`).want(201)["id"]
		issued := s.do("POST", "/v1/svix/token", adminToken, `{"org_id":"`+org+`"}`).want(200)["token"].(string)
		for _, token := range []string{issued, s.portalToken(issued, "shop", ""), signClaims(t, jwt.MapClaims{"sub": app, "org": org})} {
			s.do("GET", shopPath, token, "").wantParts(200, `"name":"`+org+`"`)
		}
	}
	accounts, _ := s.engine.Accounts().List(0, 100)
	i := slices.IndexFunc(accounts, func(a engine.Account) bool { return a.Name == "org_default" })
	if i < 0 {
		t.Fatalf("no account has the organization's name: %v", accounts)
	}
	id := accounts[i].ID.String()
	s.do("PATCH", "/v1/accounts/"+id, adminToken, `{"name":"renamed"}`).want(200)
	s.do("POST", "/v1/svix/token", adminToken, `{"account_id":"`+id+`"}`).wantParts(200, `"org_id":"org_default"`)
	s.do("POST", shopPath+"/endpoint", tokenOf("org_default"), `{"url":"`+r.url+`"}`).want(201)
	s.do("GET", "/api/v1/app/org_default/msg", manager, "").wantParts(200, `"eventType":"endpoint.created"`)
	s.do("GET", "/api/v1/app", tokenOf("org_"+strings.Repeat("a", 125)), "").wantCode(400, "bad_token", "128 characters")
}

// A request with an invalid token writes nothing to the log.
func TestSvixRefusedRequestsWriteNothing(t *testing.T) {
	t.Parallel()
	appToken := signClaims(t, jwt.MapClaims{"sub": foreignAppID, "org": defaultOrgID})
	for _, secret := range []string{"", jwtSecret} {
		s := startServer(t, Options{Svix: SvixOptions{JWTSecret: secret}}, nil)
		s.eachSvixOperation(func(name string, do func(token, app string) *response) {
			if a := do(appToken, foreignAppID); a.status != 401 && a.status != 403 && a.status != 404 {
				t.Errorf("%s: %d %s", name, a.status, a.body)
			}
		})
		s.do("GET", "/v1/accounts", adminToken, "").wantParts(200, `"data":[]`)
		if _, err := s.engine.Catalog().StoredTokenSecret(t.Context()); err == nil {
			t.Error("a refused request created the server's secret")
		}
	}
}

// Each token is used first, so that it is in the cache.
func TestApplicationTokenEnds(t *testing.T) {
	t.Parallel()
	var ahead atomic.Int64
	s, key := startSvix(t, func(o *engine.Options) {
		o.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	})
	f := func(status int, end func()) {
		t.Helper()
		token := s.portalToken(key, "shop", `{"expiry":3600}`)
		s.do("GET", "/api/v1/app/shop", token, "").want(200)
		end()
		s.do("GET", "/api/v1/app/shop", token, "").want(status)
		s.do("GET", "/api/v1/event-type", token, "").want(401)
	}
	f(401, func() { ahead.Add(int64(time.Hour)) })
	f(401, func() {
		s.do("POST", "/api/v1/auth/app/shop/expire-all", key, "{}").want(204)
		s.do("PUT", "/api/v1/app/shop", key, `{"name":"Shop","uid":"shop"}`).want(200)
	})
	f(404, func() {
		s.do("DELETE", "/api/v1/app/shop", key, "").want(204)
		s.do("POST", "/api/v1/app", key, `{"name":"Successor","uid":"shop"}`).want(201)
	})
}

func TestOrganizationGetsATrustedAccount(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, nil)
	token := s.do("POST", "/v1/svix/token", adminToken, "").want(200)["token"].(string)
	for range 2 { // the second time, the cached account has been deleted
		s.do("POST", "/api/v1/app", token, `{"name":"a","uid":"a"}`).want(201)
		accounts, _ := s.engine.Accounts().List(0, 10)
		if len(accounts) != 1 || !accounts[0].Trusted {
			t.Fatalf("accounts %+v", accounts)
		}
		id := accounts[0].ID.String()
		s.do("POST", "/v1/svix/token", adminToken, `{"account_id":"`+id+`"}`).wantParts(200, defaultOrgID)
		s.do("DELETE", "/v1/accounts/"+id, adminToken, "").want(204)
	}
	for _, body := range []string{`{"org_id":""}`, `{"account_id":"x"}`, `{"org_id":"` + defaultOrgID + `","account_id":"acc_04t9qm2x7c3e0"}`} {
		s.do("POST", "/v1/svix/token", adminToken, body).refused(400)
	}
}

func TestAccountTokenEndsWithItsAccount(t *testing.T) {
	t.Parallel()
	s, key := startSvix(t, nil)
	id, _ := s.engine.Authenticate([]byte(key))
	token := s.do("POST", "/v1/svix/token", adminToken, `{"account_id":"`+id.String()+`"}`).want(200)["token"].(string)
	s.do("GET", "/api/v1/app/shop", token, "").want(200)
	s.do("DELETE", "/v1/accounts/"+id.String(), adminToken, "").want(204)
	s.do("GET", "/api/v1/app", token, "").wantCode(401, "authentication_failed")
}

func TestRevokedTokenGetsNoStoredResponse(t *testing.T) {
	t.Parallel()
	s, key := startSvix(t, nil)
	token, body := s.portalToken(key, "shop", ""), `{"url":"`+startReceiver(t, 200).url+`"}`
	s.do("POST", "/api/v1/app/shop/endpoint", token, body, "Idempotency-Key: one").want(201)
	s.do("POST", "/api/v1/auth/app/shop/expire-all", key, "").want(204)
	s.do("POST", "/api/v1/app/shop/endpoint", token, body, "Idempotency-Key: one").want(401)
}

func TestPortalAccessWorksWithAPublicKey(t *testing.T) {
	t.Parallel()
	public, private, _ := ed25519.GenerateKey(nil)
	der, _ := x509.MarshalPKIXPublicKey(public)
	publicPEM := pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})
	s := startServer(t, Options{Svix: SvixOptions{JWTSecret: string(publicPEM), JWTAlgorithm: "EdDSA"}}, nil)
	claims := jwt.MapClaims{"sub": defaultOrgID}
	org, _ := jwt.NewWithClaims(jwt.SigningMethodEdDSA, claims).SignedString(private)
	token := s.portalToken(org, "new", `{"application":{"name":"New","uid":"new"}}`)
	s.do("GET", "/api/v1/app/new", token, "").want(200)

	wrongAlgorithm, _ := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString(publicPEM)
	s.do("GET", "/api/v1/app", wrongAlgorithm, "").want(401)
}

func TestConfiguredSecretRevokesTheServersOwn(t *testing.T) {
	t.Parallel()
	s, _ := startSvix(t, nil)
	own, err := s.engine.Catalog().TokenSecret(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	token, _ := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{"sub": defaultOrgID}).SignedString(own)
	s.do("GET", "/api/v1/app", token, "").want(401)
}

func TestPortalAccessValidation(t *testing.T) {
	t.Parallel()
	s, key := startSvix(t, nil)
	const path = "/api/v1/auth/app-portal-access/"
	s.do("POST", path+"shop", key, "", "X-Forwarded-Proto: https").wantParts(200, `"https://`+s.addr+"/console/portal#key=ey")
	s.do("POST", path+"shop", key, `{"expiry":3599}`).wantInvalid("body.expiry")
	s.do("POST", path+"shop", key, `{"capabilities":["Organization"]}`).wantInvalid("body.capabilities")
	s.do("POST", path+"shop", key, `{"featureFlags":["a","b c"]}`).wantInvalid("body.featureFlags.[1]")
	s.do("POST", path+"new", key, `{"application":{"name":"a"}}`).wantParts(422, "application_uid_missing")
	s.do("POST", path+"new", key, `{"application":{"name":"a","uid":"b"}}`).wantParts(422, "application_uid_mismatch")
	s.do("POST", path+"new", key, "").want(404)

	withFlags := func(n int) string { return `{"featureFlags":` + nameList(n, 252) + `}` }
	s.do("GET", "/api/v1/app/shop", s.portalToken(key, "shop", withFlags(32)), "").want(200)
	s.do("POST", path+"shop", key, withFlags(33)).wantInvalid("body.featureFlags")
}
