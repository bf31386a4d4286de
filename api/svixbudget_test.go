package api

import (
	"strings"
	"testing"

	"github.com/harepost/harepost/engine"
)

func TestSvixChargesOnlyTheCustomerWhoStoresData(t *testing.T) {
	t.Parallel()
	s, key := startSvix(t, func(o *engine.Options) { o.FanOut.BudgetBytes = 100_000 })
	s.do("POST", "/api/v1/app", key, `{"name":"Other","uid":"other"}`).want(201)
	customer, neighbour := s.portalToken(key, "shop", `{}`), s.portalToken(key, "other", `{}`)
	body := `{"url":"http://127.0.0.1:9000/","description":"` + strings.Repeat("x", 10_000) + `"}`
	first := s.do("POST", shopPath+"/endpoint", customer, body).want(201)["id"].(string)
	s.do("POST", shopPath+"/endpoint", customer, body).want(201)
	refused := s.do("POST", shopPath+"/endpoint", customer, body)
	refused.wantCode(429, "rate_limited", "25000 bytes", "30 days", "retry in")
	if refused.header.Get("Retry-After") == "" {
		t.Error("the refusal has no Retry-After")
	}
	s.do("DELETE", shopPath+"/endpoint/"+first, customer, "").want(204)
	s.do("POST", shopPath+"/endpoint", key, body).want(201)
	s.do("POST", "/api/v1/app/other/endpoint", neighbour, body).want(201)
}

func TestOperatorSeesThatACustomersTaskIsThrottled(t *testing.T) {
	t.Parallel()
	s, key := startSvix(t, func(o *engine.Options) { o.FanOut.BudgetBytes = 4 << 10 })
	for range 10 {
		s.do("POST", shopPath+"/msg", key, `{"eventType":"order.paid","payload":{}}`).want(202)
	}
	ep := s.do("POST", shopPath+"/endpoint", key, `{"url":"`+startReceiver(t, 400).url+`"}`).want(201)["id"].(string)
	s.do("POST", shopPath+"/endpoint/"+ep+"/replay-missing", s.portalToken(key, "shop", `{}`), `{"since":"2020-01-01T00:00:00Z"}`).want(202)
	eventually(t, "the job to be throttled", func() bool {
		return strings.Contains(s.do("GET", "/v1/jobs", key, "").body, `"throttled":true`)
	})
}
