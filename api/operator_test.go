package api

import (
	"errors"
	"testing"

	"github.com/harepost/harepost/engine"
)

// The admin token is an API key of the operator's account only, and only if that account exists.
func TestAdminTokenOpensTheOperatorsAccount(t *testing.T) {
	t.Parallel()
	without := startServer(t, Options{}, nil)
	without.do("GET", "/v1/deliveries", adminToken, "").refused(401)
	with := startServer(t, Options{}, func(o *engine.Options) {
		target, err := OperatorTarget("https://ops.example.com/harepost", false)
		if err != nil {
			t.Fatal(err)
		}
		o.Events.Target = &target
	})
	with.do("GET", "/v1/deliveries", adminToken, "").want(200)
	with.do("GET", "/v1/deliveries", adminToken+"x", "").refused(401)
	with.do("GET", "/v1/accounts/"+engine.OperatorAccount.String(), adminToken, "").want(200)
	closed := startServer(t, Options{AdminToken: "-"}, func(o *engine.Options) { o.Events.Target = new(engine.Target) })
	closed.do("GET", "/v1/deliveries", "", "").refused(401)
}

func TestAdminTokenForAnotherAccountNeverOpensTheOperatorsOwn(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Console: ConsoleOptions{Disabled: true}}, func(o *engine.Options) { o.Events.Target = new(engine.Target) })
	_, query := s.accountWithQuery()
	s.do("POST", "/v1/keys"+query, adminToken, "").refused(403)
	s.do("GET", "/v1/keys?account_id="+engine.OperatorAccount.String(), adminToken, "").want(200)
}

func TestKeyRequestOvertakenByTokenChangeGetsNoKey(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, func(o *engine.Options) { o.Events.Target = new(engine.Target) })
	c := s.newCall(parsedRequest(t, "POST /v1/keys", adminToken, ""))
	if err := c.Authenticate(); err != nil {
		t.Fatal(err)
	}
	s.SetAdminToken("another")
	if err := c.Route.Handle(c); !errors.Is(err, engine.ErrUnauthorized) {
		t.Errorf("error %v, want unauthorized", err)
	}
	if keys := s.engine.Accounts().Keys(engine.OperatorAccount); len(keys) != 0 {
		t.Errorf("keys %+v, want none", keys)
	}
}
