package api

import (
	"errors"
	"testing"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/resource"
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

func TestKeyRequestOvertakenByTokenChangeGetsNoKey(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, func(o *engine.Options) { o.Events.Target = new(engine.Target) })
	c := &call{Call: resource.Call{HTTP: new(fasthttp.RequestCtx)}}
	c.HTTP.Request.Header.Set("Authorization", "Bearer "+adminToken)
	if err := s.auth.authorize(c, account); err != nil {
		t.Fatal(err)
	}
	s.SetAdminToken("another")
	if err := s.resources.CreateKey(&c.Call); !errors.Is(err, engine.ErrUnauthorized) {
		t.Errorf("error %v, want unauthorized", err)
	}
	if keys, _ := s.engine.Keys(t.Context(), engine.OperatorAccount); len(keys) != 0 {
		t.Errorf("keys %+v, want none", keys)
	}
}
