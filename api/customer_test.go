package api

import (
	"strings"
	"testing"
)

func TestFailingEndpointIsNamedInEveryList(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	url := startReceiver(t, 500).url
	s.do("PATCH", erpPath, s.key, `{"url":"`+strings.Replace(url, "://", "://ann:hidden@", 1)+`"}`).want(200)
	s.createMessage(`"payload":{}`)
	has := func(path, key, part string) bool {
		return strings.Contains(string(s.do("GET", path, key, "").body), part)
	}
	eventually(t, "the failure", func() bool { return has("/v1/top/failing-endpoints", s.key, `"state":"failing"`) })

	masked := `"uid":"erp","url":"` + strings.Replace(url, "://", "://***@", 1)
	for _, path := range []string{"/v1/destinations", "/v1/failures", "/v1/deliveries"} {
		s.do("GET", path, s.key, "").wantParts(200, `"customer":{"application":{"id":"app_`, `"uid":"shop","name":"Shop"`, masked)
		s.do("GET", path+"?account_id=all", adminToken, "").wantParts(200, masked)
	}
	s.do("GET", "/v1/destinations", s.key, "").wantParts(200, `"endpoint_state":"failing"`)
	s.do("GET", "/v1/top/failing-endpoints", adminToken, "").wantParts(200, masked, `"http_status":500`, `"exact":true`)
	s.do("GET", "/v1/top/applications", adminToken, "").wantParts(200, `"name":"Shop"},"messages":1`)
	s.do("GET", shopPath+"/endpoint?with_health=true", s.customerToken(`["ViewBase"]`), "").wantParts(200, `"state":"failing"`, `"responseStatusCode":500`)

	other := s.trustedKey()
	s.sendOK(other, `{"target":"`+url+`"}`)
	if has("/v1/deliveries", other, `"customer"`) {
		t.Error("a send has a customer")
	}
	for _, path := range []string{"/v1/top/applications", "/v1/top/failing-endpoints"} {
		s.do("GET", path, other, "").wantParts(200, `"data":[]`)
	}
	s.do("DELETE", shopPath, s.key, "").want(204)
	for _, path := range []string{"/v1/top/applications", "/v1/top/failing-endpoints"} {
		s.do("GET", path, adminToken, "").wantParts(200, `"data":[]`)
	}
}
