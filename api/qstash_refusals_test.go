package api

import (
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/transport"
)

// Bad items of a batch.
const (
	invalidItem    = `{"destination":"shop.example/?token=s3cret"}`
	unverifiedItem = `{"destination":"https://a.example.com/?token=s3cret"}`
)

// delayedItem returns a valid item of a batch.
func delayedItem(url string) string {
	return `{"destination":"` + url + `","headers":{"Upstash-Delay":"1h"}}`
}

func (s *testServer) publishBatch(key string, items ...string) *response {
	s.t.Helper()
	return s.do("POST", "/v2/batch", key, "["+strings.Join(items, ",")+"]")
}

// No message of /v2 is refused unseen: its request fails, or the log and a condition report the refusal.
func TestOneBadMessageRefusesTheWholeBatch(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true, RequestBytes: 20_000}, nil)
	key := s.account()
	to := `{"destination":"` + startReceiver(t, 200).url + `",`
	good := to + `"queue":"q","headers":{"Upstash-Delay":"1h","Upstash-Flow-Control-Key":"f","Upstash-Flow-Control-Value":"rate=1"}}`
	for item, reason := range map[string]string{
		invalidItem:                 "must begin with https://",
		unverifiedItem:              "Verify a.example.com",
		`{"destination":"missing"}`: "URL group",
		"1":                         "invalid batch[1]",
		to + `"queue":"a b"}`:       "invalid queue",
		to + `"headers":{"Upstash-Retries":"x"}}`:                       "invalid Upstash-Retries",
		to + `"headers":{"Upstash-Callback":"https://b.example.com/"}}`: "callback: Verify b.example.com",
		to + `"body":"` + strings.Repeat("x", 20_001) + `"}`:            "--max-request-bytes",
	} {
		s.publishBatch(key, good, item, good).refused(400, "no message of the batch was accepted: batch[1]: ", reason)
	}
	stored := func() (kinds []string) {
		for _, path := range []string{"/v2/logs", "/v2/queues", "/v2/flowControl"} {
			if strings.Contains(s.do("GET", path, key, "").body, "[{") {
				kinds = append(kinds, path)
			}
		}
		return kinds
	}
	must.Equal(t, "the lists with an item", len(stored()), 0)
	s.publishBatch(key, good).wantMessages(200, `[{"messageId":"ID"}]`)
	must.Equal(t, "the lists with an item after a good batch", len(stored()), 3)
}

func TestBlockedAddressRefusesTheWholeBatch(t *testing.T) {
	t.Parallel()
	publicOnly, err := transport.New(transport.Options{Resolver: harnesstest.NameServer(t).Addr()})
	must.NoError(t, err)
	t.Cleanup(publicOnly.Close)
	s := startServer(t, Options{}, func(o *engine.Options) { o.Transport = publicOnly })
	key, unresolved := s.trustedKey(), delayedItem("https://a.example.com/")
	s.publishBatch(key, unresolved, delayedItem(startReceiver(t, 200).url)).refused(400, "batch[1]", "not allowed")
	s.publishBatch(key, unresolved).wantMessages(200, `[{"messageId":"ID"}]`)
}

func TestBatchOverTheRateLimitIsAWarningIfItSucceeds(t *testing.T) {
	t.Parallel()
	now := time.Now()
	s := startServer(t, Options{Dev: true}, func(o *engine.Options) {
		o.RatePerMinute, o.Now, o.Elapsed = 1, func() time.Time { return now }, func() time.Duration { return 0 }
	})
	key, acceptedItem := s.account(), delayedItem(startReceiver(t, 200).url)
	s.publishBatch(key, acceptedItem, acceptedItem, unverifiedItem).refused(400, "batch[2]")
	must.Equal(t, "the refusals", s.refusals(key), "notice 3")
	s.publishBatch(key, acceptedItem, acceptedItem).wantMessages(200, `[{"messageId":"ID"},{"error":"rate limit…"}]`)
	s.publishBatch(key, acceptedItem).refused(429, "rate limit")
	must.Equal(t, "the refusals", s.refusals(key), "warning 4")
}

func TestRefusedEndpointOfAURLGroupIsAWarningForADay(t *testing.T) {
	t.Parallel()
	clock, step := steppedClock()
	s := startServer(t, Options{Dev: true}, clock)
	key := s.trustedKey()
	s.do("POST", "/v2/topics/g/endpoints", key, `{"endpoints":[{"url":"`+startReceiver(t, 200).url+`"},{"url":"https://a.example.com/"}]}`).want(200)
	owner, err := s.engine.Authenticate([]byte(key))
	must.NoError(t, err)
	_, err = s.engine.Accounts().Change(t.Context(), owner, engine.AccountChange{Trusted: new(false)})
	must.NoError(t, err)

	for range 2 {
		partly := s.do("POST", "/v2/publish/g", key, "")
		must.Equal(t, "the status", partly.status, 200)
		must.Equal(t, "the log has the request", strings.Contains(s.log.String(), partly.header.Get("X-Request-Id")), true)
	}
	s.do("GET", "/v1/conditions", key, "").wantParts(200, "Verify a.example.com", "QStash's libraries do not report")
	step(23 * time.Hour)
	s.do("POST", "/v1/send", key, invalidSend).want(400)
	must.Equal(t, "on the same day", s.refusals(key), "warning 3")
	step(time.Hour)
	must.Equal(t, "a day later", s.refusals(key), "notice 3")
}
