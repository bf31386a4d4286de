package api

import (
	"strings"
	"testing"

	"github.com/harepost/harepost/engine"
)

func TestAccounts(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, nil)
	a := s.do("POST", "/v1/accounts", adminToken, `{"name":"Acme \"Hooks\""}`)
	created := a.want(201)
	a.wantBody(`{"account_id":"acc_[0-9a-z]{13}","name":"Acme \\"Hooks\\"","api_key":"hp_live_[0-9A-Za-z]{32}",` +
		`"signing_secret":"whsec_[0-9A-Za-z+/]{43}=","created_at":"TIME"}`)
	if a.header.Get("Cache-Control") != "no-store" {
		t.Error("a cache may keep the key")
	}
	secret := s.do("GET", "/v1/signing-secret", created["api_key"].(string), "").want(200)
	fields(t, "signing secret", secret, "signing_secret")
	if secret["signing_secret"] != created["signing_secret"] {
		t.Error("GET returned a different signing secret")
	}
	refuse := func(body string, words ...string) {
		t.Helper()
		s.do("POST", "/v1/accounts", adminToken, body).refused(400, words...)
	}
	refuse(``, "empty")
	refuse(`{}`, "name is missing")
	refuse(`{"name":null}`, "name is missing")
	refuse(`{"name":5}`, "name", "a number", "a string")
	refuse(`{"name":""}`, "name")
	refuse(`{"name":" x"}`, "name")
	refuse(`{"name":"a\nb"}`, "name")
	refuse(`{"name":"`+strings.Repeat("x", 129)+`"}`, "name", "128")
	refuse(`{"name":"a","name":"b"}`, "duplicate")
	s.do("POST", "/v1/accounts", adminToken, `{"name":"x","plan":"free"}`).refused(400, "plan")
	s.do("POST", "/v1/accounts", adminToken, `{"name":"x","plan":null}`).want(201)
}

// A key works from its creation until its deletion.
func TestKeys(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, func(o *engine.Options) { o.KeysPerAccount = 3 })
	first := s.account()
	a := s.do("POST", "/v1/keys", first, "")
	second := a.want(201)
	a.wantBody(`{"id":"key_[0-9a-z]{13}","prefix":"hp_live_[0-9A-Za-z]+","name":null,"scope":"full","payloads":true,` +
		`"expires_at":null,"expired":false,"created_at":"TIME","last_used_at":null,"api_key":"hp_live_[0-9A-Za-z]{32}"}`)
	key, id := second["api_key"].(string), second["id"].(string)
	if prefix := second["prefix"].(string); !strings.HasPrefix(key, prefix) || len(prefix) > 16 {
		t.Errorf("prefix %q", prefix)
	}
	list := s.do("GET", "/v1/keys", key, "").want(200)["data"].([]any)
	if len(list) != 2 {
		t.Fatalf("%d keys", len(list))
	}
	for _, k := range list {
		fields(t, "key", k, "id", "prefix", "name", "scope", "payloads", "expires_at", "expired", "created_at", "last_used_at")
		if k.(map[string]any)["last_used_at"] == nil {
			t.Errorf("a key in use was never used: %v", k)
		}
	}
	for _, body := range []string{`{`, `[1]`, `null`, `{"name":"a","name":"b"}`, `{} {}`} {
		s.do("POST", "/v1/keys", first, body).refused(400)
	}
	s.do("POST", "/v1/keys", first, `{"label":"ci"}`).refused(400, "label", "name")
	s.do("POST", "/v1/keys", first, `{"name":"ci"}`).want(201)
	s.do("POST", "/v1/keys", first, "").refused(400, "too many", "3")
	other := s.account()
	s.do("DELETE", "/v1/keys/"+id, other, "").refused(404)
	s.do("DELETE", "/v1/keys/key_nonsense", first, "").refused(404)
	if a := s.do("DELETE", "/v1/keys/"+id, first, ""); a.status != 204 || a.body != "" {
		t.Errorf("delete: %d %s", a.status, a.body)
	}
	s.do("GET", "/v1/keys", key, "").refused(401)
	s.do("DELETE", "/v1/keys/"+id, first, "").refused(404)
}
