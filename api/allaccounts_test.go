package api

import (
	"slices"
	"strings"
	"testing"
)

// walk follows a list to its end, two items at a time, and returns one field of each item.
func (s *testServer) walk(path, key, field string) (values []string) {
	s.t.Helper()
	if !strings.HasPrefix(path, "/v1/failures") { // whose pages have one size
		path += "&limit=2"
	}
	for cursor := ""; ; {
		page := s.do("GET", path+"&cursor="+cursor, key, "").want(200)
		for _, item := range page["data"].([]any) {
			value, _ := item.(map[string]any)[field].(string)
			values = append(values, value)
		}
		if cursor, _ = page["next_cursor"].(string); cursor == "" {
			return values
		}
	}
}

func TestOperatorListsAllAccounts(t *testing.T) {
	t.Parallel()
	s, own := startWithoutBreakers(t)
	gone := startReceiver(t, 410).url
	var accounts, ids []string // newest first
	for range 3 {
		key, query := s.accountWithQuery()
		id := s.sendOK(key, `{"target":"`+gone+`"}`)
		s.awaitFinal(key, id)
		s.do("POST", "/v1/destinations/a.example/pause", key, "").want(200)
		accounts, ids = slices.Insert(accounts, 0, strings.TrimPrefix(query, "?account_id=")), slices.Insert(ids, 0, id)
	}
	sorted := slices.Sorted(slices.Values(accounts))
	for _, c := range []struct {
		path, field string
		want        []string
	}{
		{"/v1/deliveries?account_id=all", "queue_id", ids},
		{"/v1/dead-letters?account_id=all", "account_id", accounts},
		{"/v1/dead-letters?account_id=all", "account_name", []string{"test4", "test3", "test2"}},
		{"/v1/failures?account_id=all", "account_id", accounts}, // the same destination and cause
		{"/v1/destinations?account_id=all&state=paused", "account_id", sorted},
	} {
		if got := s.walk(c.path, adminToken, c.field); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", c.path, got, c.want)
		}
		s.do("GET", c.path, own, "").refused(401)
	}
	if got := idsOf(s.inSession(s.signIn(adminToken), "GET", "/v1/deliveries", "").want(200)); !slices.Equal(got, ids) {
		t.Errorf("the operator's session gets %v, want %v", got, ids)
	}
	s.do("DELETE", "/v1/dead-letters?all=true&account_id=all", adminToken, "").refused(400, "account_id")
	s.do("POST", "/v1/dead-letters/replay?account_id=all", adminToken, `{"filter":{}}`).refused(400, "account_id")
}

func TestDisabledConsoleListsOnlyDestinationsOfAllAccounts(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true, Console: ConsoleOptions{Disabled: true}}, nil)
	s.sendOK(s.account(), later("http://127.0.0.1:9001/", ""))
	token := s.do("POST", "/v1/operator-tokens", adminToken, `{"scope":"read"}`).want(201)["token"].(string)
	for _, key := range []string{adminToken, token} { // both are keys of the operator's own account
		for _, path := range []string{"/v1/deliveries?", "/v1/deliveries?account_id=all"} {
			if got := s.walk(path, key, "queue_id"); len(got) > 0 {
				t.Errorf("%s: %v", path, got)
			}
		}
		if got := s.walk("/v1/destinations?account_id=all", key, "destination"); len(got) != 1 {
			t.Errorf("destinations: %v", got)
		}
	}
}

func TestFiltersByCustomerSelectListsAndJobs(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	s.do("POST", "/api/v1/app", s.key, `{"name":"Other","uid":"other"}`).want(201)
	s.do("POST", "/api/v1/app/other/endpoint", s.key, s.endpointBody(`"uid":"erp"`)).want(201)
	crm := s.do("POST", shopPath+"/endpoint", s.key, s.endpointBody(`"uid":"crm"`)).want(201)["id"].(string)
	for _, app := range []string{"shop", "other"} {
		for _, ep := range s.do("GET", "/api/v1/app/"+app+"/endpoint", s.key, "").want(200)["data"].([]any) {
			s.do("POST", "/v1/destinations/flow:"+ep.(map[string]any)["id"].(string)+"/pause", s.key, "").want(200)
		}
	}
	message := func(app, eventType string) string {
		return s.do("POST", "/api/v1/app/"+app+"/msg", s.key, `{"eventType":"`+eventType+`","payload":{}}`).want(202)["id"].(string)
	}
	paid, foreign, sent := message("shop", "paid"), message("other", "paid"), message("shop", "sent")
	f := func(key, query string, want ...string) {
		t.Helper()
		if got := s.walk("/v1/deliveries?"+query, key, "message_id"); !slices.Equal(got, want) {
			t.Errorf("%s: %v, want %v", query, got, want)
		}
	}
	f(s.key, "app=shop", sent, sent, paid, paid)
	f(s.key, "app=shop&endpoint=erp&status=pending", sent, paid)
	f(s.key, "endpoint="+crm+"&event_type=paid", paid)
	f(s.key, "event_type=paid", foreign, paid, paid)
	f(s.key, "app=other&status=dead")
	f(adminToken, "account_id=all&app=other", foreign)
	s.do("GET", "/v1/deliveries?app=shpo", s.key, "").refused(404, "app", "shpo")
	s.do("GET", "/v1/deliveries?endpoint=erp", s.key, "").refused(400, "endpoint", "together with app")
	s.do("GET", "/v1/failures?app=other&endpoint=crm", s.key, "").refused(404, "endpoint", "crm")
	s.do("GET", "/v1/dead-letters?status=pending", s.key, "").refused(400, "status")
	s.do("POST", "/v1/deliveries/cancel", s.key, `{"filter":{"app":"shpo"}}`).refused(404, "shpo")
	stranger := s.trustedKey()
	s.do("GET", "/v1/deliveries?app=shop", stranger, "").refused(404, "no application")
	s.do("POST", "/api/v1/app", stranger, `{"name":"Shop","uid":"shop"}`).want(201)
	s.do("GET", "/v1/deliveries?app=shop&account_id=all", adminToken, "").refused(400, "several accounts")

	job := s.do("POST", "/v1/deliveries/cancel", s.key, `{"filter":{"app":"shop","endpoint":"crm","event_type":"paid"}}`).want(202)
	if done := s.awaitJob(s.key, job["job_id"].(string)); done["filter"].(map[string]any)["endpoint"] != crm {
		t.Errorf("the job is %v", done)
	}
	f(s.key, "status=canceled", paid)
}
