package api

import (
	"encoding/base64"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/account"
)

// keyWith creates an API key, and returns its text and its id.
func (s *testServer) keyWith(maker, options string) (key, id string) {
	s.t.Helper()
	created := s.do("POST", "/v1/keys", maker, options).want(201)
	return created["api_key"].(string), created["id"].(string)
}

// tokenWith creates an operator token, and returns its text and its id.
func (s *testServer) tokenWith(options string) (token, id string) {
	s.t.Helper()
	created := s.do("POST", "/v1/operator-tokens", adminToken, options).want(201)
	return created["token"].(string), created["id"].(string)
}

func TestKeyShowsItsOptionsInListAndSession(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Console: ConsoleOptions{Disabled: true}}, nil)
	full := s.account()
	key, _ := s.keyWith(full, `{"name":"help desk","scope":"support","payloads":false,"expires_at":"9000-01-01T02:00:00+02:00"}`)
	const options = `"name":"help desk","scope":"support","payloads":false,"expires_at":"9000-01-01T00:00:00Z","expired":false`
	s.do("GET", "/v1/keys", full, "").wantParts(200, options, `"last_used_at":null`, `"name":null,"scope":"full","payloads":true,"expires_at":null`)
	s.do("GET", "/v1/session", key, "").wantParts(200, `"role":"account"`, `"scope":"support","payloads":false,"key":{`, options)
	if list := s.do("GET", "/v1/keys", full, "").body; strings.Contains(list, `"last_used_at":null`) {
		t.Errorf("a used key has no last use: %s", list)
	}
	s.do("GET", "/v1/session", adminToken, "").wantParts(200, `"role":"operator"`, `"scope":"full","payloads":true,"key":null`)
}

func TestKeyRequestRefusesBadInput(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	for body, word := range map[string]string{
		`{"scope":"backup"}`: "full, send, read, support", `{"scope":""}`: "scope", `{"payloads":"no"}`: "payloads",
		`{"name":""}`: "name", `{"name":"` + strings.Repeat("a", 129) + `"}`: "128",
		`{"expires_at":"2020-01-01T00:00:00Z"}`: "2020-01-01", `{"expires_at":"0001-01-01T00:00:00Z"}`: "expires_at", `{"expires_at":"soon"}`: "RFC 3339",
		`{"scopes":["read"]}`: "scopes", `{"expiresAt":"9000-01-01T00:00:00Z"}`: "expiresAt", `{"until":1,"scope":"read"}`: "until",
	} {
		s.do("POST", "/v1/keys", key, body).refused(400, word)
	}
	s.do("POST", "/v1/keys", key, `{"read_only":true}`).refused(400, "read_only", "scope")
	s.do("POST", "/v1/keys", key, `{"scopes":null}`).refused(400, "scopes")
	s.do("POST", "/v1/keys", key, `{"comment":null}`).want(201)
	for _, name := range []string{"scope", "payloads", "expires_at", "Scopes"} {
		s.do("POST", "/v1/keys?"+name+"=read", key, "").refused(400, name, "body")
		s.do("POST", "/v1/operator-tokens?"+name+"=read", adminToken, `{"scope":"read"}`).refused(400, name, "body")
	}
	for body, word := range map[string]string{
		``: "read, backup", `{"scope":"full"}`: "read, backup", `{"scope":"backup","payloads":false}`: "payloads",
	} {
		s.do("POST", "/v1/operator-tokens", adminToken, body).refused(400, word)
	}
}

func TestScopeRefusalNamesBothScopes(t *testing.T) {
	t.Parallel()
	s, full := startSvix(t, nil)
	read, _ := s.keyWith(full, `{"scope":"read"}`)
	s.do("POST", "/v1/send", read, `{}`).refused(403, "has the scope read", "needs the scope send")
	s.inSession(s.signIn(read), "GET", "/v1/signing-secret", "").refused(403, "has the scope read", "needs the scope full")
	s.do("GET", "/api/v1/app/shop/endpoint/x/secret", read, "").wantCode(403, "insufficient access", "has the scope read", "needs the scope full")

	// A large body is refused before it takes the account's memory.
	for _, path := range []string{"/v1/send", "/api/v1/app/shop/msg"} {
		conn := s.dial()
		io.WriteString(conn, "POST "+path+" HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer "+read+"\r\nContent-Length: 99999\r\n\r\n")
		status := make([]byte, len("HTTP/1.1 403"))
		if _, err := io.ReadFull(conn, status); err != nil || string(status) != "HTTP/1.1 403" {
			t.Errorf("%s: %q, %v", path, status, err)
		}
		conn.Close()
	}
}

func TestOnlyFullKeyCreatesApplicationAlongTheWay(t *testing.T) {
	t.Parallel()
	s, full := startSvix(t, nil)
	for scope, path := range map[string]string{"send": "/api/v1/app/%s/msg", "support": "/api/v1/auth/app-portal-access/%s"} {
		key, _ := s.keyWith(full, `{"scope":"`+scope+`"}`)
		call := func(uid string) *response {
			message := map[string]string{"send": `"eventType":"a","payload":{},`}[scope]
			return s.do("POST", fmt.Sprintf(path, uid), key, `{`+message+`"application":{"name":"a","uid":"`+uid+`"}}`)
		}
		if a := call("shop"); a.status/100 != 2 {
			t.Errorf("%s, an application that exists: %d %s", scope, a.status, a.body)
		}
		call("other").wantParts(403, "needs the scope full")
	}
	s.do("GET", "/api/v1/app/other", full, "").want(404)
}

func TestOnlyFullKeySendsInEndpointsFlow(t *testing.T) {
	t.Parallel()
	s, full := startSvix(t, nil)
	sender, _ := s.keyWith(full, `{"scope":"send"}`)
	target := startReceiver(t, 200).url
	id := s.do("POST", "/api/v1/app/shop/endpoint", full, `{"url":"`+target+`"}`).want(201)["id"].(string)
	send := func(flow string) string {
		return `{"target":"` + target + `","flow_key":"` + flow + `","rate":0.001,"delay_ms":3600000}`
	}
	s.do("POST", "/v1/send", sender, send(id)).refused(403, "flow_key", id, "needs the scope full")
	s.do("POST", "/v1/send/batch", sender, "["+send(id)+","+send("ep_own")+"]").wantParts(202, `"status":403`, "needs the scope full")
	if list := s.do("GET", "/v1/deliveries", full, "").want(200)["data"].([]any); len(list) != 1 || list[0].(map[string]any)["destination"] != "flow:ep_own" {
		t.Errorf("the deliveries are %v, want only the one in another flow", list)
	}
	s.do("POST", "/v1/send", full, send(id)).want(202)
	s.do("POST", "/v1/send/batch", full, "["+send(id)+"]").wantParts(202, `"results":[{"queue_id":`)
}

func TestSupportKeyStopsOnlyReplays(t *testing.T) {
	t.Parallel()
	s, full := startDev(t)
	support, _ := s.keyWith(full, `{"scope":"support"}`)
	purge := s.do("DELETE", "/v1/dead-letters?all=true", full, "").want(202)["job_id"].(string)
	s.do("POST", "/v1/jobs/"+purge+"/cancel", support, "").refused(403, "needs the scope full")
	replay := s.do("POST", "/v1/dead-letters/replay", support, `{"filter":{}}`).want(202)["job_id"].(string)
	if a := s.do("POST", "/v1/jobs/"+replay+"/cancel", support, ""); a.status != 200 && a.status != 409 { // it may have finished
		t.Errorf("%d %s", a.status, a.body)
	}
}

// Only the scope full reads credentials, and a key without payload access reads no payload.
func TestRestrictedCallerSeesNoCredentialsAndBarredNoPayloads(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true}, nil)
	full, gone := s.trustedKey(), startReceiver(t, 410)
	const app, message = "/api/v1/app/shop", `{"eventType":"a","eventId":"m","payload":{"a":"PAYLOAD"}}`
	url := strings.Replace(gone.url, "://", "://CREDENTIAL:CREDENTIAL@", 1)
	s.do("POST", "/api/v1/app", full, `{"name":"Shop","uid":"shop"}`).want(201)
	s.do("POST", app+"/endpoint", full, `{"uid":"erp","url":"`+url+`"}`).want(201)
	s.do("PUT", app+"/endpoint/erp/headers", full, `{"headers":{"X-Tenant":"CREDENTIAL"}}`).want(204)
	s.do("POST", app+"/msg", full, message).want(202)
	var attempt string
	eventually(t, "the message is attempted", func() bool {
		for _, a := range s.do("GET", app+"/attempt/msg/m", full, "").want(200)["data"].([]any) {
			attempt = a.(map[string]any)["id"].(string)
		}
		return attempt != ""
	})
	id := s.do("POST", "/v1/send", full, `{"target":"`+url+`","headers":{"X-Tenant":"CREDENTIAL"},"body":"PAYLOAD"}`).want(202)["queue_id"].(string)
	s.awaitFinal(full, id)

	read, _ := s.keyWith(full, `{"scope":"read"}`)
	barred, _ := s.keyWith(full, `{"scope":"support","payloads":false}`)
	const response = "thank you"
	for path, words := range map[string][]string{
		"/v1/deliveries/" + id:                      {response},
		"/v1/deliveries/" + id + "?include=payload": {"PAYLOAD", "CREDENTIAL"},
		app + "/msg":                                {"PAYLOAD"},
		app + "/msg/m":                              {"PAYLOAD"},
		app + "/endpoint/erp/msg":                   {"PAYLOAD"},
		app + "/attempt/msg/m":                      {response},
		app + "/attempt/endpoint/erp":               {response},
		app + "/msg/m/attempt/" + attempt:           {response},
		app + "/msg/m/endpoint":                     {"CREDENTIAL"},
		app + "/endpoint":                           {"CREDENTIAL"},
		app + "/endpoint/erp":                       {"CREDENTIAL"},
		app + "/endpoint/erp/headers":               {"CREDENTIAL"},
	} {
		for _, word := range words {
			for name, c := range map[string]struct {
				key  string
				sees bool
			}{
				"full": {full, true}, "read": {read, word != "CREDENTIAL"}, "barred": {barred, false},
				"a barred key's customer": {s.portalToken(barred, "shop", `{}`), false},
			} {
				if a := s.do("GET", path, c.key, ""); strings.Contains(a.body, word) != c.sees {
					t.Errorf("%s, %s: want %s in the response to be %t: %s", path, name, word, c.sees, a.body)
				}
			}
		}
	}
	s.do("GET", "/v1/deliveries/"+id+"?include=payload", barred, "").refused(403, "barred")
	s.do("GET", app+"/msg/m", barred, "").wantParts(200, `"payload":{"hidden":true}`)
	s.do("GET", app+"/attempt/msg/m", barred, "").wantParts(200, `"response":"HIDDEN"`)
	if a := s.do("POST", "/v1/deliveries/"+id+"/replay", barred, ""); a.status != 202 || strings.Contains(a.body, response) {
		t.Errorf("a replay: %d %s", a.status, a.body)
	}
	// An idempotency key would otherwise read an earlier message.
	sender, _ := s.keyWith(full, `{"scope":"send","payloads":false}`)
	for range 2 {
		s.do("POST", app+"/msg", sender, `{"eventType":"a","payload":{"a":1}}`, "Idempotency-Key: 1").wantParts(202, `"payload":{"hidden":true}`)
	}
}

func TestKeyCannotCreateStrongerKey(t *testing.T) {
	t.Parallel()
	s, full := startDev(t)
	key, _ := s.keyWith(full, `{"payloads":false,"expires_at":"8000-01-01T00:00:00Z"}`)
	s.do("POST", "/v1/keys", key, "").wantParts(201, `"payloads":false,"expires_at":"8000-01-01T00:00:00Z"`)
	s.do("POST", "/v1/keys", key, `{"expires_at":"7000-01-01T00:00:00Z"}`).wantParts(201, `"expires_at":"7000-01-01T00:00:00Z"`)
	s.do("POST", "/v1/keys", key, `{"payloads":true}`).refused(403, "payloads")
	s.do("POST", "/v1/keys", key, `{"expires_at":"9000-01-01T00:00:00Z"}`).refused(403, "8000-01-01")
}

func TestLastUnrestrictedKeyNeedsForce(t *testing.T) {
	t.Parallel()
	s, first := startDev(t)
	firstID := s.do("GET", "/v1/session", first, "").want(200)["key"].(map[string]any)["id"].(string)
	s.keyWith(first, `{"expires_at":"9000-01-01T00:00:00Z"}`)
	s.do("DELETE", "/v1/keys/"+firstID, first, "").refused(409, "last unrestricted key", "force=true")
	second, secondID := s.keyWith(first, `{"name":"second"}`)
	s.do("DELETE", "/v1/keys/"+firstID, first, "").want(204)
	s.do("DELETE", "/v1/keys/"+secondID+"?force=yes", second, "").refused(400, "force")
	s.do("DELETE", "/v1/keys/"+secondID+"?force=true", second, "").want(204)
}

func TestKeyExpiresByTheTrustedTime(t *testing.T) {
	t.Parallel()
	start := time.Now().UTC().Truncate(time.Second)
	var elapsed, wrong atomic.Int64
	s, full := startSvix(t, func(o *engine.Options) {
		// One value moves both clocks, and a reading between two steps is doubted only until the next.
		o.Elapsed = func() time.Duration { return time.Duration(elapsed.Load()) }
		o.Now = func() time.Time { return start.Add(time.Duration(elapsed.Load() + wrong.Load())) }
	})
	end := start.Add(2 * time.Hour).Format(time.RFC3339)
	key, id := s.keyWith(full, `{"expires_at":"`+end+`"}`)
	cookie, customer := s.signIn(key), s.portalToken(key, "shop", `{}`)
	claims, _ := base64.RawURLEncoding.DecodeString(strings.Split(customer, ".")[1])
	if want := fmt.Sprintf(`"exp":%d`, start.Add(2*time.Hour).Unix()); !strings.Contains(string(claims), want) {
		t.Errorf("the portal token has the claims %s, want %s", claims, want)
	}

	wrong.Store(int64(1000 * time.Hour))
	s.do("GET", "/v1/deliveries", key, "").want(200)
	s.keyWith(full, `{"expires_at":"`+end+`"}`)
	wrong.Store(0)
	elapsed.Store(int64(2*time.Hour - time.Millisecond))
	s.inSession(cookie, "GET", "/v1/deliveries", "").want(200)
	s.do("GET", "/api/v1/app/shop", customer, "").want(200)

	elapsed.Store(int64(2 * time.Hour))
	s.do("GET", "/v1/deliveries", key, "").refused(401, "has expired", id, end)
	s.do("GET", "/api/v1/app", key, "").wantCode(401, "authentication_failed", "has expired", end)
	s.inSession(cookie, "GET", "/v1/deliveries", "").refused(401, "has expired")
	s.inSession(cookie, "GET", "/v1/session", "").refused(401, "has expired")
	s.do("POST", "/v1/session", "", signInBody(key)).refused(401, "has expired")
	s.do("GET", "/api/v1/app/shop", customer, "").want(401)
	s.do("GET", "/v1/keys", full, "").wantParts(200, `"expired":true`)
}

func TestPortalTokenNeverExceedsItsKey(t *testing.T) {
	t.Parallel()
	s, full := startSvix(t, nil)
	const endpoint, since = "/api/v1/app/shop/endpoint/erp", `{"since":"2020-01-01T00:00:00Z"}`
	s.do("POST", "/api/v1/app/shop/endpoint", full, `{"uid":"erp","url":"http://localhost:19999/"}`).want(201)
	for scope, replayStatus := range map[string]int{"read": 403, "support": 202} {
		key, id := s.keyWith(full, `{"scope":"`+scope+`"}`)
		const access = "/api/v1/auth/app-portal-access/shop"
		s.do("POST", access, key, `{"capabilities":["ManageEndpoint"]}`).wantParts(403, "leave ManageEndpoint out")
		token := s.portalToken(key, "shop", `{}`)
		for _, token := range []string{token, s.portalToken(key, "shop", `{"capabilities":["ViewBase"]}`)} {
			s.do("GET", endpoint, token, "").want(200)
			s.do("GET", endpoint+"/secret", token, "").want(403)
			s.do("PATCH", endpoint, token, `{}`).want(403)
			s.do("POST", endpoint+"/send-test", token, `{"eventType":"svix.ping"}`).want(403)
		}
		s.do("POST", endpoint+"/replay-missing", token, since).want(replayStatus)
		s.do("DELETE", "/v1/keys/"+id, full, "").want(204)
		s.do("GET", endpoint, token, "").want(401)
		if c := s.newCall(parsedRequest(t, "GET "+endpoint, token, "")); c.Dialect.Identify(&c.HTTP.Request.Header).IsCustomer() {
			t.Error("a token that has ended still uses its application's share")
		}
	}
	// Rotating an unrestricted key does not end the links that customers have.
	key, id := s.keyWith(full, `{"name":"backend"}`)
	token := s.portalToken(key, "shop", `{}`)
	s.do("DELETE", "/v1/keys/"+id, full, "").want(204)
	s.do("GET", endpoint+"/secret", token, "").want(200)
}

func TestOperatorTokenOnlyReadsOrOnlyBacksUp(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{OpenSignup: true}, nil)
	_, ofAccount := s.accountWithQuery()
	read, readID := s.tokenWith(`{"scope":"read"}`)
	backup, _ := s.tokenWith(`{"scope":"backup","name":"nightly"}`)
	for _, path := range []string{"/v1/accounts", "/v1/stats", "/v1/deliveries" + ofAccount, "/v1/destinations" + ofAccount} {
		s.do("GET", path, read, "").want(200)
		s.do("GET", path, backup, "").refused(403, "has the scope backup", "needs the scope read")
	}
	for _, path := range []string{"/v1/backup", "/v1/operator-tokens", "/v1/keys", "/v1/signing-secret" + ofAccount} {
		s.do("GET", path, read, "").refused(403, "has the scope read")
	}
	s.do("GET", "/v1/backup", read, "").refused(403, "needs the scope backup")
	s.do("GET", "/v1/operator-tokens", read, "").refused(403, "needs the admin token")
	s.do("POST", "/v1/send"+ofAccount, read, `{}`).refused(403, "needs the admin token")
	s.do("POST", "/v1/accounts", read, `{"name":"a","trusted":true}`).refused(403)
	s.do("GET", "/api/v1/app", read, "").want(401)
	if a := s.do("GET", "/v1/backup", backup, ""); a.status != 200 {
		t.Errorf("backup: %d %s", a.status, a.body)
	}
	s.inSession(s.signIn(read), "GET", "/v1/session", "").wantParts(200, `"role":"operator","account":null,"scope":"read"`)

	// A key of the operator's account is no token, and cannot manage the tokens.
	key, keyID := s.keyWith(adminToken, "")
	s.do("GET", "/v1/accounts", key, "").refused(401)
	s.do("DELETE", "/v1/keys/"+readID, key, "").refused(404)
	s.do("DELETE", "/v1/operator-tokens/"+keyID, adminToken, "").refused(404)
	if list := s.do("GET", "/v1/keys", key, "").want(200)["data"].([]any); len(list) != 1 {
		t.Errorf("the keys of the operator's account are %v", list)
	}

	s.do("DELETE", "/v1/operator-tokens/"+readID, adminToken, "").want(204)
	s.do("GET", "/v1/accounts", read, "").refused(401, "operator token")
	s.SetAdminToken("")
	s.do("GET", "/v1/backup", backup, "").refused(403, "closed")
	s.do("GET", "/v1/session", backup, "").refused(401)
}

func TestFollowerAsksTheLeaderAboutAnOperatorToken(t *testing.T) {
	t.Parallel()
	leader, _, cluster, _ := startPair(t)
	follower := startServer(t, Options{Cluster: cluster, NodeID: "n1"}, nil) // with a state of its own
	token, _ := leader.tokenWith(`{"scope":"backup"}`)
	if a := follower.do("GET", "/v1/backup", token, ""); a.status != 200 {
		t.Errorf("a token that the follower does not know yet: %d %s", a.status, a.body)
	}
	if leader.engine.Accounts().OperatorTokens()[0].LastUsed.IsZero() {
		t.Error("the leader has not recorded the use")
	}
	follower.do("GET", "/v1/cluster", token, "").refused(403, "has the scope backup")

	_, revoked, err := follower.engine.Accounts().CreateOperatorToken(t.Context(), engine.KeyOptions{Scope: account.ScopeRead})
	if err != nil {
		t.Fatal(err)
	}
	follower.do("GET", "/v1/cluster", revoked, "").refused(401)
	cluster.change(func() { cluster.standing.Leader = "" }) // the node's own state decides
	follower.do("GET", "/v1/cluster", revoked, "").want(200)
	follower.do("GET", "/v1/backup", token, "").refused(401)
}
