package api

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

// kindsFound returns the kinds of a search's hits.
func (s *testServer) kindsFound(key, text, more string) string {
	s.t.Helper()
	got := s.do("GET", "/v1/search?q="+url.QueryEscape(text)+more, key, "")
	var kinds []string
	for _, hit := range got.want(200)["data"].([]any) {
		kinds = append(kinds, hit.(map[string]any)["kind"].(string))
	}
	if strings.Contains(got.body, "sesame") {
		s.t.Errorf("%q shows a password: %s", text, got.body)
	}
	return strings.Join(kinds, " ")
}

func TestSearchShowsOnlyWhatTheCallerCanRead(t *testing.T) {
	t.Parallel()
	for _, console := range []ConsoleOptions{{}, {Disabled: true}} {
		s := startServer(t, Options{Console: console}, ownEndpoints(nil))
		created := s.do("POST", "/v1/accounts", adminToken, `{"name":"tea","trusted":true}`).want(201)
		key, account := created["api_key"].(string), "&account_id="+created["account_id"].(string)
		reader := s.do("POST", "/v1/keys", key, `{"name":"tea","scope":"read"}`).want(201)
		readKey, stranger := reader["api_key"].(string), s.accountWithoutRequest()
		target := strings.Replace(startReceiver(t, 200).url, "://", "://ann:sesame@", 1)
		s.do("POST", "/api/v1/app", key, `{"name":"Tea","uid":"shop"}`).want(201)
		s.do("POST", "/api/v1/event-type", key, `{"name":"tea","description":""}`).want(201)
		s.do("POST", shopPath+"/msg", key, `{"eventType":"tea","eventId":"tea","payload":{"a":"oolong"}}`).want(202)
		s.do("POST", shopPath+"/endpoint", key, `{"uid":"tea","url":"`+target+`"}`).want(201)
		sent := s.do("POST", "/v1/send", key, `{"target":"`+target+`","flow_key":"tea","delay_ms":3600000}`).want(202)["queue_id"].(string)
		s.do("POST", "/v1/destinations/flow:tea/pause", key, "").want(200)
		job := s.do("POST", "/v1/dead-letters/replay", key, `{"filter":{"label":"none"}}`).want(202)["job_id"].(string)

		const readable = "application message endpoint destination event_type"
		everything, aDelivery := "account "+readable+" key", "delivery"
		if console.Disabled {
			everything, aDelivery = "account destination", ""
			s.do("GET", "/v1/search?q=tea&app=shop"+account, adminToken, "").refused(404, "--no-console")
		}
		for _, c := range []struct{ key, text, more, want string }{
			{key, "tea", "", readable + " key"},
			{key, "tea", "&kind=endpoint", "endpoint"},
			{key, "shop tea", "&kind=message", "message"},
			{key, "tea", "&app=shop", "application message endpoint"},
			{key, "tea", "&limit=2", "application message"},
			{key, reader["id"].(string), "", "key"},
			{readKey, reader["id"].(string), "", ""},
			{readKey, "tea", "", readable},
			{readKey, target, "", "endpoint"},
			{readKey, sent, "", "delivery"},
			{readKey, job, "", "job"},
			{key, "sesame", "", ""},
			{key, "oolong", "", ""},
			{stranger, "tea", "", ""},
			{stranger, sent, "", ""},
			{adminToken, "tea", "", everything},
			{adminToken, "tea", account, everything},
			{adminToken, sent, "", aDelivery},
		} {
			if got := s.kindsFound(c.key, c.text, c.more); got != c.want {
				t.Errorf("%+v: %s%s with %.12s finds %q, want %q", console, c.text, c.more, c.key, got, c.want)
			}
		}
		s.do("GET", "/v1/search?q=tea"+account, stranger, "").want(401)
		s.do("GET", "/v1/search?q=tea&app=shop", stranger, "").want(404)
	}
}

func TestSearchExplainsBadInput(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, nil)
	key := s.accountWithoutRequest()
	for query, want := range map[string]string{
		"":                               "q is missing",
		"q=+%22%22+":                     "q is missing",
		"q=%ff":                          "UTF-8",
		"q=" + strings.Repeat("a+", 17):  "17 words",
		"q=" + strings.Repeat("a", 2049): "2049 bytes",
		"q=a&kind=customer":              "application",
		"q=a&cursor=7":                   "next_cursor",
	} {
		s.do("GET", "/v1/search?"+query, key, "").refused(400, want)
	}
	s.do("GET", "/v1/search?q=a&app=shop", adminToken, "").refused(400, "account_id")
}

func TestFollowerForwardsASearch(t *testing.T) {
	t.Parallel()
	leader, follower := startProxiedPair(t, "", "")
	key := leader.account()
	leader.do("POST", "/api/v1/app", key, `{"name":"Tea Shop"}`).want(201)
	if got := follower.kindsFound(key, "tea shop", ""); got != "application" {
		t.Errorf("a follower finds %q", got)
	}
}

func TestSearchFindsASendByItsMarksInItsOwnAccount(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true}, nil)
	key, stranger := s.account(), s.account()
	s.do("POST", "/v1/send", key, `{"target":"http://localhost:19999/","delay_ms":3600000,"idempotency_key":"Order/7","ordering_key":"cus_1","labels":["night run","acme"]}`).want(202)
	s.do("POST", "/api/v1/app", key, `{"name":"Shop","uid":"acme"}`).want(201)
	for text, want := range map[string]string{
		"order/7": "idempotency_key true", "cus_1": "ordering_key true", `"Night Run"`: "label true", "where is Order/7?": "idempotency_key false",
	} {
		hits := s.do("GET", "/v1/search?q="+url.QueryEscape(text), key, "").want(200)["data"].([]any)
		if len(hits) != 1 || fmt.Sprint(hits[0].(map[string]any)["match"], " ", hits[0].(map[string]any)["exact"]) != want {
			t.Errorf("%q finds %v, want a hit by %s", text, hits, want)
		}
		must.Equal(t, "the operator and a stranger find", []string{s.kindsFound(adminToken, text, ""), s.kindsFound(stranger, text, "")}, []string{"delivery", ""})
	}
	must.Equal(t, "a label that is a uid too finds", []string{s.kindsFound(key, "acme", ""), s.kindsFound(key, "acme", "&kind=delivery")}, []string{"application", "delivery"})
	must.Equal(t, "a part of a key, or a key in an application, finds", s.kindsFound(key, "order/", "")+s.kindsFound(key, "cus_1", "&app=acme"), "")

	nothing := s.do("GET", "/v1/search?q=4bf92f3577b34da6a3ce929d0e0e4736", key, "").want(200)
	for field, place := range map[string]string{"searched": "trace ids of deliveries]", "not_searched": "while tracing is off"} {
		if !strings.Contains(fmt.Sprint(nothing[field]), place) || nothing["complete"] != true {
			t.Errorf("%s lacks %q: %v", field, place, nothing)
		}
	}
}

// The server examines 50,000 deliveries for one request.
func TestSearchContinuesWithOlderDeliveries(t *testing.T) {
	t.Parallel()
	harnesstest.Long(t)
	s := startServer(t, Options{Dev: true}, func(o *engine.Options) { o.RatePerMinute = engine.NoRateLimit })
	key := s.account()
	const send = `{"target":"http://localhost:19999/","delay_ms":3600000,"labels":["all"]`
	s.do("POST", "/v1/send", key, send+`,"ordering_key":"oldest","idempotency_key":"indexed"}`).want(202)
	for range 51 {
		s.do("POST", "/v1/send/batch", key, "["+strings.Repeat(send+"},", 999)+send+"}]").want(202)
	}
	began := time.Now()
	first := s.do("GET", "/v1/search?q=oldest", key, "").want(200)
	t.Log("a search took", time.Since(began))
	if len(first["data"].([]any)) > 0 || first["complete"] != false || !strings.Contains(fmt.Sprint(first["not_searched"]), "the deliveries before 2") {
		t.Fatalf("the first search: %v", first)
	}
	second := s.do("GET", fmt.Sprint("/v1/search?q=oldest&cursor=", first["next_cursor"]), key, "").want(200)
	must.Equal(t, "the second search", []any{len(second["data"].([]any)), second["complete"], second["next_cursor"]}, []any{1, true, nil})
	must.Equal(t, "an idempotency key finds", s.kindsFound(key, "indexed", ""), "delivery")
	common := s.do("GET", "/v1/search?q=all", key, "").want(200)
	must.Equal(t, "a common label", []any{len(common["data"].([]any)), common["more"], common["complete"]}, []any{25, true, true})
}
