package api

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/test/must"
)

// Items of a batch.
const (
	acceptedItem   = `{"destination":"http://127.0.0.1:9999/","headers":{"Upstash-Delay":"1h"}}`
	invalidItem    = `{"destination":"shop.example/?token=s3cret"}`
	unverifiedItem = `{"destination":"https://a.example.com/?token=s3cret"}`
)

func (s *testServer) publishBatch(key string, items ...string) *response {
	s.t.Helper()
	return s.do("POST", "/v2/batch", key, "["+strings.Join(items, ",")+"]")
}

func TestBatchOfWhichNothingIsAcceptedFails(t *testing.T) {
	t.Parallel()
	now := time.Now()
	s := startServer(t, Options{Dev: true}, func(o *engine.Options) {
		o.RatePerMinute, o.Now, o.Elapsed = 1, func() time.Time { return now }, func() time.Duration { return 0 }
	})
	key := s.account()
	for item, reason := range map[string]string{
		invalidItem: "must begin with https://", unverifiedItem: "Verify a.example.com", `{"destination":"missing"}`: "URL group", "1": "invalid batch[0]",
	} {
		s.publishBatch(key, item, invalidItem).refused(400, "no message of the batch was accepted: batch[0]: ", reason)
	}
	key = s.account()
	s.publishBatch(key, acceptedItem).wantMessages(200, `[{"messageId":"ID"}]`)
	s.publishBatch(key, invalidItem, unverifiedItem, acceptedItem).refused(429, "rate limit")
	must.Equal(t, "the conditions", s.kindsAt("/v1/conditions", adminToken), "ok")
}

func TestRefusalsInAnAcceptedRequestAreLoggedAndACondition(t *testing.T) {
	t.Parallel()
	var later atomic.Int64
	start := time.Now()
	elapsed := func() time.Duration { return time.Since(start) + time.Duration(later.Load()) }
	s := startServer(t, Options{Dev: true}, func(o *engine.Options) {
		o.Now, o.Elapsed = func() time.Time { return start.Add(elapsed()) }, elapsed
	})
	key, stranger := s.trustedKey(), s.account()
	url := startReceiver(t, 200).url
	s.do("POST", "/v2/topics/g/endpoints", key, `{"endpoints":[{"url":"`+url+`"},{"url":"https://a.example.com/"}]}`).want(200)
	owner, err := s.engine.Authenticate([]byte(key))
	must.NoError(t, err)
	_, err = s.engine.Accounts().Change(t.Context(), owner, engine.AccountChange{Trusted: new(false)})
	must.NoError(t, err)
	conditions := func() *response { return s.do("GET", "/v1/conditions", key, "") }
	good := `{"destination":"` + url + `"}`

	must.Equal(t, "the status", s.publishBatch(key, good, good).status, 200)
	must.Equal(t, "the conditions", s.kindsAt("/v1/conditions", key), "ok")
	partly := s.publishBatch(key, invalidItem, good, unverifiedItem)
	partly.wantMessages(200, `[{"error":"…"},{"messageId":"ID"},{"error":"…"}]`)
	conditions().wantParts(200, `"kind":"messages_refused"`, `"count":2,`, "2 messages were refused", "must begin with https://")
	for _, part := range []string{partly.header.Get("X-Request-Id"), "item 0: invalid destination", "item 2: destination domain is not verified"} {
		if part == "" || !strings.Contains(s.log.String(), part) {
			t.Errorf("the log lacks %q:\n%s", part, s.log.String())
		}
	}
	if shown := s.log.String() + conditions().body; strings.Contains(shown, "s3cret") {
		t.Errorf("a destination's query is shown: %s", shown)
	}
	must.Equal(t, "another account's conditions", s.kindsAt("/v1/conditions", stranger), "ok")

	for _, step := range []struct {
		after time.Duration
		count string
	}{{23 * time.Hour, `"count":3,`}, {23 * time.Hour, `"count":4,`}, {24 * time.Hour, `"count":1,`}} {
		later.Add(int64(step.after))
		must.Equal(t, "the status", s.do("POST", "/v2/publish/g", key, "").status, 200)
		conditions().wantParts(200, step.count, "Verify a.example.com")
	}
	later.Add(int64(24 * time.Hour))
	if kinds := s.kindsAt("/v1/conditions", key); strings.Contains(kinds, "messages_refused") {
		t.Errorf("a day later, the conditions are %s", kinds)
	}
}
