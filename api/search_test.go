package api

import (
	"net/url"
	"strings"
	"testing"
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
		s := startServer(t, Options{Console: console}, nil)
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
