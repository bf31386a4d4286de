package client_test

import (
	"testing"
	"time"

	"github.com/harepost/harepost/client"
)

func TestCreateAccountSendsAdminToken(t *testing.T) {
	s := serve(t, response{201, "", `{"account_id":"acc_1","name":"Ada","api_key":"hp_live_x","signing_secret":"whsec_x","created_at":"2026-06-10T14:22:10Z"}`})
	a, err := s.client(client.Options{AdminToken: "admin"}).CreateAccount(t.Context(), "Ada")
	same(t, a, err, client.NewAccount{AccountID: "acc_1", Name: "Ada", APIKey: "hp_live_x", SigningSecret: "whsec_x", CreatedAt: at("2026-06-10T14:22:10Z")})
	s.wants(request{"POST /v1/accounts", "Bearer admin", `{"name":"Ada"}`})
}

func TestSignUpWithoutAdminTokenSendsNoKey(t *testing.T) {
	s := serve(t, response{201, "", `{"account_id":"acc_1"}`})
	if _, err := s.client(client.Options{}).CreateAccount(t.Context(), "Ada"); err != nil {
		t.Fatal(err)
	}
	s.wants(request{"POST /v1/accounts", "", `{"name":"Ada"}`})
}

func TestKeysAndSecret(t *testing.T) {
	s := serve(t,
		response{200, "", `{"data":[{"id":"key_1","prefix":"hp_live_ab","created_at":"2026-06-10T14:22:10Z","last_used_at":null}]}`},
		response{201, "", `{"id":"key_2","prefix":"hp_live_cd","created_at":"2026-06-10T14:22:10Z","api_key":"hp_live_cdef"}`},
		response{204, "", ``},
		response{200, "", `{"signing_secret":"whsec_abc"}`})
	c := s.client(client.Options{})
	created := at("2026-06-10T14:22:10Z")
	keys, err := c.Keys(t.Context())
	same(t, keys, err, []client.Key{{ID: "key_1", Prefix: "hp_live_ab", CreatedAt: created}})
	made, err := c.CreateKey(t.Context())
	same(t, made, err, client.NewKey{Key: client.Key{ID: "key_2", Prefix: "hp_live_cd", CreatedAt: created}, APIKey: "hp_live_cdef"})
	if err := c.DeleteKey(t.Context(), "key_2/../x"); err != nil {
		t.Fatal(err)
	}
	secret, err := c.SigningSecret(t.Context())
	same(t, secret, err, "whsec_abc")
	s.wants(
		request{"GET /v1/keys", key, ""},
		request{"POST /v1/keys", key, ""},
		request{"DELETE /v1/keys/key_2%2F..%2Fx", key, ""},
		request{"GET /v1/signing-secret", key, ""})
}

func TestAccountCallsUseAdminToken(t *testing.T) {
	const account = `{"account_id":"acc_1","name":"Ada","rate_limit_per_minute":0,"suspended":true,"created_at":"2026-06-10T14:22:10Z"}`
	s := serve(t,
		response{200, "", `{"data":[` + account + `],"next_cursor":"acc_1"}`}, response{200, "", `{"data":[],"next_cursor":null}`},
		response{200, "", account}, response{200, "", account}, response{200, "", account}, response{204, "", ""})
	c := s.client(client.Options{AdminToken: "admin"})
	want := client.Account{AccountID: "acc_1", Name: "Ada", RateLimitPerMinute: ptr(0), Suspended: true, CreatedAt: at("2026-06-10T14:22:10Z")}
	n := 0
	for a, err := range c.Accounts(t.Context()) {
		same(t, a, err, want)
		n++
	}
	a, err := c.Account(t.Context(), "acc_1")
	same(t, a, err, want)
	for _, change := range []client.AccountChange{
		{Name: ptr("Ada"), Suspended: ptr(false), RateLimitPerMinute: ptr(0)}, {DefaultRateLimit: true},
	} {
		if _, err := c.ChangeAccount(t.Context(), "acc_1", change); err != nil {
			t.Error(err)
		}
	}
	if _, err := c.ChangeAccount(t.Context(), "acc_1", client.AccountChange{RateLimitPerMinute: ptr(1), DefaultRateLimit: true}); err == nil {
		t.Error("a rate limit and the default one are accepted")
	}
	if err := c.DeleteAccount(t.Context(), "acc_1"); err != nil || n != 1 {
		t.Errorf("%v, %d accounts", err, n)
	}
	const admin = "Bearer admin"
	s.wants(
		request{"GET /v1/accounts?limit=100", admin, ""}, request{"GET /v1/accounts?cursor=acc_1&limit=100", admin, ""},
		request{"GET /v1/accounts/acc_1", admin, ""},
		request{"PATCH /v1/accounts/acc_1", admin, `{"name":"Ada","rate_limit_per_minute":0,"suspended":false}`},
		request{"PATCH /v1/accounts/acc_1", admin, `{"rate_limit_per_minute":null}`},
		request{"DELETE /v1/accounts/acc_1", admin, ""})
}

func TestRotation(t *testing.T) {
	s := serve(t, response{200, "", `{"signing_secret":"whsec_b","previous_expire_at":"2026-06-10T14:22:10Z"}`})
	c := s.client(client.Options{})
	r, err := c.RotateSigningSecret(t.Context(), time.Hour)
	same(t, r, err, client.Rotation{SigningSecret: "whsec_b", PreviousExpireAt: at("2026-06-10T14:22:10Z")})
	for _, overlap := range []time.Duration{-time.Second, 500 * time.Millisecond} {
		if _, err := c.RotateSigningSecret(t.Context(), overlap); err == nil {
			t.Errorf("overlap %s is accepted: it would be rounded", overlap)
		}
	}
	s.wants(request{"POST /v1/signing-secret/rotate", key, `{"overlap_seconds":3600}`})
}
