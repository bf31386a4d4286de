package api

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/test/must"
)

const (
	invalidSend  = `{"method":"s3cret"}`
	validMessage = `{"eventType":"a","eventId":"once","payload":{}}`
)

// delayedSend returns a valid send.
func delayedSend(url string) string { return `{"target":"` + url + `","delay_ms":3600000}` }

// steppedClock returns an engine's option, and a function that moves its clock forward.
func steppedClock() (option func(*engine.Options), step func(time.Duration)) {
	var later atomic.Int64
	start := time.Now()
	elapsed := func() time.Duration { return time.Since(start) + time.Duration(later.Load()) }
	option = func(o *engine.Options) {
		o.Now, o.Elapsed = func() time.Time { return start.Add(elapsed()) }, elapsed
	}
	return option, func(d time.Duration) { later.Add(int64(d)) }
}

// refusals returns the severity and the count of an account's messages_refused, or "none".
func (s *testServer) refusals(key string) string {
	s.t.Helper()
	for _, c := range s.do("GET", "/v1/conditions?kind=messages_refused", key, "").want(200)["data"].([]any) {
		return fmt.Sprint(c.(map[string]any)["severity"], " ", c.(map[string]any)["count"])
	}
	return "none"
}

// wantEngineMetrics checks that the engine's metrics have lines.
func (s *testServer) wantEngineMetrics(lines ...string) {
	s.t.Helper()
	var page strings.Builder
	s.engine.Conditions().Watch()
	s.engine.WriteMetrics(&page)
	for _, line := range lines {
		if !strings.Contains(page.String(), line+"\n") {
			s.t.Errorf("the metrics lack %s", line)
		}
	}
}

func refusedSends(reason string, n int) string {
	return fmt.Sprintf("harepost_sends_refused_total{reason=%q} %d", reason, n)
}

func TestRefusalsOfEveryAPIAreCountedWithoutTheirValues(t *testing.T) {
	t.Parallel()
	s, key := startSvix(t, nil)
	reader, _ := s.keyWith(key, `{"scope":"read","payloads":false}`)
	url, total := startReceiver(t, 200).url, 0
	validSend, acceptedItem := delayedSend(url), delayedItem(url)
	for _, c := range []struct {
		path, key, body, header string
		status, sends           int
		reason                  string
	}{
		{"/v1/send", key, invalidSend, "", 400, 1, "/v1/send: invalid method"},
		{"/v1/send", key, `{"target":"https://a.example.com/?s3cret"}`, "", 403, 1, "Verify a.example.com"},
		{"/v1/send", key, `{"headers":{"X-Key: s3cret":""}}`, "", 400, 1, "is not a legal header name"},
		{"/v1/send", reader, validSend, "", 403, 1, "scope"},
		{"/v1/send", key, validSend, "Content-Encoding: gzip", 415, 1, "request is encoded"},
		{"/v1/send/batch", key, "[1," + validSend + "," + invalidSend + "]", "", 202, 2, "/v1/send/batch: invalid method"},
		{"/v1/send/batch", key, "[s3cret", "", 400, 1, "malformed JSON"},
		{"/v2/publish/" + url + "?s3cret", key, "", "Upstash-Delay: s3cret", 400, 1, "invalid Upstash-Delay"},
		{"/v2/enqueue/q/missing", key, "", "", 404, 1, `URL group \"missing\"`},
		{"/v2/batch", key, "[" + acceptedItem + "," + invalidItem + "]", "", 400, 2, "/v2/batch: invalid destination"},
		{"/v2/batch", key, "[" + acceptedItem + "," + unverifiedItem + "]", "", 400, 2, "Verify a.example.com"},
		{"/api/v1/app/shop/msg", key, `{"payload":{"a":"s3cret"}}`, "", 422, 1, "eventType: is required"},
		{"/api/v1/app/gone/msg", key, validMessage, "", 404, 1, `\"gone\": not found`},
	} {
		must.Equal(t, c.path, s.do("POST", c.path, c.key, c.body, orNone(c.header)...).status, c.status)
		total += c.sends
		shown := s.do("GET", "/v1/conditions", reader, "")
		shown.wantParts(200, fmt.Sprintf(`"count":%d,`, total), c.reason)
		if strings.Contains(shown.body+s.log.String(), "s3cret") {
			t.Fatalf("a refused value is shown: %s\n%s", shown.body, s.log.String())
		}
	}
	s.wantEngineMetrics(refusedSends("invalid", total-1), refusedSends("target", 1))
	must.Equal(t, "the lines in the log", strings.Count(s.log.String(), "sends or messages were refused"), 1)
	must.Equal(t, "another account's refusals", s.refusals(s.account()), "none")
}

func orNone(header string) []string {
	if header == "" {
		return nil
	}
	return []string{header}
}

func TestUnreadBodyAndExpiredKeyAreCountedAsRefusals(t *testing.T) {
	t.Parallel()
	clock, step := steppedClock()
	s, key := startSvix(t, clock)
	announce := func(path, key string) {
		s.wantRaw("POST "+path+" HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer "+key+"\r\nContent-Length: 99000000\r\n\r\n", 413)
	}
	announce("/v1/schedules", key)
	must.Equal(t, "after a large schedule", s.refusals(key), "none")
	for _, path := range []string{"/v1/send", "/v2/batch", "/api/v1/app/shop/msg"} {
		announce(path, key)
	}
	s.do("GET", "/v1/conditions", key, "").wantParts(200, `"count":3,`, "request body is too large")

	expiring, id := s.keyWith(key, `{"expires_at":"`+time.Now().Add(time.Hour).Format(time.RFC3339)+`"}`)
	step(2 * time.Hour)
	for _, path := range []string{"/v1/send", "/v2/batch", "/api/v1/app/shop/msg"} {
		s.do("POST", path, expiring, "{}").want(401)
	}
	s.do("GET", "/v1/conditions", key, "").wantParts(200, `"count":6,`, id+" expired")
}

func TestStrangersDuplicatesAndTemporaryRefusalsRaiseNoCondition(t *testing.T) {
	t.Parallel()
	now := time.Now()
	s, key := startSvix(t, func(o *engine.Options) {
		o.RatePerMinute, o.Now, o.Elapsed = 3, func() time.Time { return now }, func() time.Duration { return 0 }
	})
	validSend := delayedSend(startReceiver(t, 200).url)
	s.do("POST", "/v1/send", "hp_live_unknown", validSend).want(401)
	s.do("POST", "/v1/send", "", validSend, "Content-Encoding: gzip").want(415)
	s.do("POST", "/api/v1/app/shop/msg", s.portalToken(key, "shop", "{}"), validMessage).want(403)
	s.do("POST", "/v1/keys", key, `{"scope":1}`).want(400)
	s.do("POST", "/api/v1/app/shop/msg", key, validMessage).want(202)
	s.do("POST", "/api/v1/app/shop/msg", key, validMessage).want(409)
	s.do("POST", "/v1/send/batch", key, "["+validSend+","+validSend+","+validSend+"]").wantParts(202, `"status":429`)
	s.do("POST", "/v1/send", key, validSend).want(429)
	owner, err := s.engine.Authenticate([]byte(key))
	must.NoError(t, err)
	_, err = s.engine.Accounts().Change(t.Context(), owner, engine.AccountChange{Suspended: new(true)})
	must.NoError(t, err)
	s.do("POST", "/v1/send", key, validSend).want(403)
	must.Equal(t, "the refusals", s.refusals(adminToken), "none")
	s.wantEngineMetrics(refusedSends("invalid", 0))
}

func TestKeyThatWouldSwallowAWebhookIsCountedAsARefusal(t *testing.T) {
	t.Parallel()
	s, key := startSvix(t, nil)
	keyed := `{"target":"` + startReceiver(t, 200).url + `","delay_ms":3600000,"idempotency_key":"k"}`
	s.do("POST", "/v1/deliveries/"+s.sendOK(key, keyed)+"/cancel", key, "").want(200)
	s.do("POST", "/v1/send", key, keyed).want(409)
	s.do("POST", "/v1/send/batch", key, "["+keyed+"]").refused(400, `"status":409`)
	s.do("POST", "/api/v1/app/shop/msg", key, `{"eventType":"a","payload":{"n":1}}`, "Idempotency-Key: k").want(202)
	s.do("POST", "/api/v1/app/shop/msg", key, `{"eventType":"a","payload":{"n":2}}`, "Idempotency-Key: k").want(409)
	must.Equal(t, "the refusals", s.refusals(key), "notice 3")
}

func TestRefusalsAreAWarningOnlyWhileTheyLast(t *testing.T) {
	t.Parallel()
	clock, step := steppedClock()
	s := startServer(t, Options{Dev: true}, clock)
	key := s.account()
	refuseEvery := func(pause time.Duration, times int) {
		for range times {
			s.do("POST", "/v1/send", key, invalidSend).want(400)
			step(pause)
		}
	}
	const series = `harepost_conditions{kind="messages_refused",severity=`
	refuseEvery(time.Second, 3)
	step(time.Hour)
	refuseEvery(time.Hour, 5)
	must.Equal(t, "after occasional mistakes", s.refusals(key), "notice 8")
	must.Equal(t, "the conditions", s.kindsAt("/v1/conditions", key), "notice messages_refused")
	s.wantEngineMetrics(series+`"notice"} 1`, series+`"warning"} 0`)

	refuseEvery(10*time.Minute, 5)
	must.Equal(t, "while a program is refused", s.refusals(key), "warning 13")
	s.wantEngineMetrics(series + `"warning"} 1`)
	step(5 * time.Minute)
	must.Equal(t, "after its repair", s.refusals(key), "notice 13")
	step(24 * time.Hour)
	must.Equal(t, "a day later", s.refusals(key), "none")
}

func TestLeaderCountsTheRefusalsThatAFollowerForwards(t *testing.T) {
	t.Parallel()
	leader, follower, _, _ := startPair(t)
	key := follower.account()
	follower.do("POST", "/v1/send", key, invalidSend).want(400)
	must.Equal(t, "the refusals", follower.refusals(key), "notice 1")
	leader.wantEngineMetrics(refusedSends("invalid", 1))
	follower.wantEngineMetrics(refusedSends("invalid", 0))
}
