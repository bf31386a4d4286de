package api

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/test/must"
)

var messageIDs = regexp.MustCompile(`msg_\w{26}`)

// wantMessages checks a response in which each message id is written as ID, and returns these ids.
func (a *response) wantMessages(status int, want string) []string {
	a.t.Helper()
	if got := messageIDs.ReplaceAllString(a.body, "ID"); a.status != status || !regexp.MustCompile("^"+strings.ReplaceAll(regexp.QuoteMeta(want), "…", `.*?`)+"$").MatchString(got) {
		a.t.Fatalf("%s:\n got %d %s\nwant %d %s", a.what, a.status, got, status, want)
	}
	return messageIDs.FindAllString(a.body, -1)
}

func TestURLGroupIsChangedByNameOrURL(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, nil)
	key := s.trustedKey()
	change := func(method, endpoints string) *response {
		return s.do(method, "/v2/topics/g/endpoints", key, `{"endpoints":[`+endpoints+`]}`)
	}
	has := func(endpoints string) {
		t.Helper()
		s.do("GET", "/v2/topics/g", key, "").wantMessages(200, `{"name":"g","createdAt":1…,"updatedAt":1…,"endpoints":[`+endpoints+`]}`)
	}
	s.do("GET", "/v2/topics", key, "").wantMessages(200, "[]")
	change("POST", `{"name":"a","url":"https://a.example/"},{"url":"https://u:secret@b.example/"},{"name":"c","url":"https://a.example/"}`).want(200)
	change("POST", `{"name":"a","url":"https://new.example/"},{"url":"https://u:other@b.example/"}`).want(200)
	has(`{"name":"a","url":"https://new.example/"},{"url":"https://***@b.example/"},{"name":"c","url":"https://a.example/"}`)
	change("DELETE", `{"name":"a"},{"url":"https://u:other@b.example/"},{"name":"unknown"}`).want(200)
	has(`{"name":"c","url":"https://a.example/"}`)

	change("POST", ``).refused(400, "at least one")
	change("POST", `{"url":"https://a.example/"},{"name":"x"}`).refused(400, "endpoints[1].url")
	change("POST", `{"name":"a b","url":"https://a.example/"}`).refused(400, "endpoints[0].name")
	change("DELETE", `{}`).refused(400, "a name or a url")
	s.do("POST", "/v2/topics/a:b/endpoints", key, `{}`).refused(400, "name of the URL group")
	var many []string
	for i := range 100 {
		many = append(many, fmt.Sprintf(`{"url":"https://a.example/%d"}`, i))
	}
	change("POST", strings.Join(many, ",")).refused(412, "at most 100 endpoints")
	change("DELETE", `{"url":"https://a.example/"}`).want(200)
	has(``)
	s.do("POST", "/v2/publish/g", key, "").refused(404, "endpoint")

	for i := range 101 { // more than one page
		s.do("POST", fmt.Sprintf("/v2/topics/h%d/endpoints", i), key, `{"endpoints":[`+many[0]+`]}`).want(200)
	}
	for range 2 {
		s.do("DELETE", "/v2/topics/g", key, "").want(200)
	}
	s.do("GET", "/v2/topics/g", key, "").refused(404)
	if n := strings.Count(s.do("GET", "/v2/topics", key, "").body, `"name"`); n != 101 {
		t.Errorf("the list has %d groups", n)
	}
	s.do("GET", "/v2/topics", s.account(), "").wantMessages(200, "[]")
}

func TestMessageToAGroupReachesEachEndpoint(t *testing.T) {
	t.Parallel()
	s, first, second := startServer(t, Options{}, nil), startReceiver(t, 200), startReceiver(t, 200)
	key := s.trustedKey()
	s.do("POST", "/v2/topics/g/endpoints", key, `{"endpoints":[{"url":"`+first.url+`"},{"url":"`+strings.Replace(second.url, "//", "//x:y@", 1)+`"}]}`).want(200)
	const once = "Upstash-Deduplication-Id: 1"
	ids := s.do("POST", "/v2/publish/g", key, "hello", once).wantMessages(200, `[{"messageId":"ID","url":"`+first.url+`"},{"messageId":"ID","url":"…"}]`)
	for i, r := range []*receiver{first, second} {
		got := r.next(t)
		if h := got.header; got.body != "hello" || h.Get("Upstash-Message-Id") != ids[i] || h.Get("Upstash-Topic-Name") != "g" ||
			h.Get("Authorization") != []string{"", "Basic eDp5"}[i] {
			t.Errorf("endpoint %d: %+v", i, got)
		}
	}
	const duplicate = `{"messageId":"ID","url":"…","deduplicated":true}`
	if again := s.do("POST", "/v2/publish/g", key, "other", once).wantMessages(202, "["+duplicate+","+duplicate+"]"); !slices.Equal(again, ids) {
		t.Errorf("%v, and then %v", ids, again)
	}
}

func TestBatchHasMessagesToURLsGroupsAndQueues(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true, BatchSends: 8}, nil)
	key := s.account()
	url, unverified := startReceiver(t, 200).url+"/", "https://a.example.com/"
	trust := func(on bool) {
		a, err := s.engine.AuthenticateKey([]byte(key))
		must.NoError(t, err)
		_, err = s.engine.Accounts().Change(t.Context(), a.Account, engine.AccountChange{Trusted: &on})
		must.NoError(t, err)
	}
	trust(true)
	s.do("POST", "/v2/topics/g/endpoints", key, `{"endpoints":[{"url":"`+url+`"},{"url":"`+url+`2"}]}`).want(200)
	s.do("POST", "/v2/topics/bad/endpoints", key, `{"endpoints":[{"url":"`+unverified+`"}]}`).want(200)
	trust(false)
	s.do("POST", "/v2/publish/bad", key, "").refused(403, "not verified")
	to := func(destination, rest string) string { return `{"destination":"` + destination + `"` + rest + `}` }
	const later = `,"headers":{"upstash-delay":"1h"}`
	ids := s.do("POST", "/v2/batch", key, "["+strings.Join([]string{
		to(url, `,"body":"a\nb","headers":{"upstash-delay":"1h","upstash-forward-x-tenant":"\u00e9","content-type":"text/plain"}`),
		to("g", later), to(url, later+`,"queue":"q"`),
	}, ",")+"]").wantMessages(200, `[{"messageId":"ID"},[{"messageId":"ID","url":"`+url+`"},{"messageId":"ID","url":"`+url+`2"}],{"messageId":"ID"}]`)
	if d := s.stored(key, ids[0]); fmt.Sprint(string(d.Body), d.Headers, d.QStash.CallerIP) != "a\nb[{X-Tenant é} {Content-Type text/plain}]127.0.0.1" {
		t.Errorf("%+v", d)
	}
	if d := s.stored(key, ids[3]); d.Queue != "q" {
		t.Errorf("%+v", d)
	}
	s.do("POST", "/v2/batch", key, "["+strings.Repeat(to("g", "")+",", 4)+to("g", "")+"]").refused(413, "--max-batch-sends")
	s.publishBatch(key, to("g", later), to("bad", later)).refused(400, "batch[1]", "not verified")
	s.do("POST", "/v2/batch", key, "[]").wantMessages(200, "[]")
}
