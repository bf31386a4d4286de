package api

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json/v2"
	"fmt"
	"maps"
	"math"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

// publish publishes a message and returns its id.
func (s *testServer) publish(key, destination, body string, headers ...string) string {
	s.t.Helper()
	return s.do("POST", "/v2/publish/"+destination, key, body, headers...).want(200)["messageId"].(string)
}

// deliveryOf returns a message as /v1 shows it, with its payload.
func (s *testServer) deliveryOf(key, messageID string) map[string]any {
	s.t.Helper()
	return s.do("GET", "/v1/deliveries/hr_"+strings.TrimPrefix(messageID, "msg_")+"?include=payload", key, "").want(200)
}

const inAnHour = "Upstash-Delay: 1h"

func TestPublishKeepsTheDestinationAsWrittenOnEveryNode(t *testing.T) {
	t.Parallel()
	const public = "https://example.com/hooks"
	leader, follower := startProxiedPair(t, public, public)
	key := leader.trustedKey()
	const host, token = "http://127.0.0.1:9999", "qstash_token="
	for written, want := range map[string]string{
		host:                       host,
		host + "/a//b/../%2F%20c/": host + "/a//b/../%2F%20c/",
		host + "/?a=%26&&consistency=x&u=http://b/&":   host + "/?a=%26&&consistency=x&u=http://b/&",
		host + "/?" + token + key:                      host + "/",
		host + "/?a=1&" + token + key + "&b=2":         host + "/?a=1&b=2",
		host + "/?qstash%5Ftoken=" + key + "&b=2":      host + "/?b=2",
		"http:/127.0.0.1:9999/merged":                  host + "/merged",
		"http%3A%2F%2F127.0.0.1%3A9999%2F%3Fa%3D1?b=2": host + "/?a=1&b=2",
	} {
		for s, prefix := range map[*testServer]string{leader: "", follower: "/hooks"} {
			bearer := key
			if strings.Contains(written, key) {
				bearer = "of-another-service"
			}
			got := s.raw(rawRequest("POST", prefix+"/v2/publish/"+written, "{}", "Authorization: Bearer "+bearer, inAnHour))
			_, id, _ := strings.Cut(strings.TrimSuffix(got, `"}`), `{"messageId":"`)
			if id == "" {
				t.Fatalf("%s: %s", written, got)
			}
			if target := leader.deliveryOf(key, id)["target"]; target != want {
				t.Errorf("%s: the target is %s, want %s", written, target, want)
			}
		}
	}
}

// A token in a /v2 URL reaches no destination, error or log.
func TestQStashTokenIsAnAPIKeyAndIsNeverShown(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	const path = "/v2/publish/http://127.0.0.1:9999/"
	for _, token := range []string{"", key + "x", adminToken} {
		s.do("POST", path, token, "").refused(401, "QSTASH_TOKEN")
	}
	s.do("POST", path+"?qstash_token=wrong", key, "").refused(401)
	s.do("POST", path+"?qstash_token="+key, "", strings.Repeat("x", 100_000), inAnHour).want(200)
	for _, a := range []*response{
		s.do("POST", path+"?a=1?qstash_token="+key, key, ""),
		s.do("POST", path+"&qstash_token="+key, key, ""),
		s.do("POST", "/v2/publish/no/url?qstash_token="+key, "", ""),
		s.do("POST", "/v2/publish/http://a..b/?qstash_token="+key, "", ""),
	} {
		if fields(t, a.what, a.refused(400, "destination"), "error"); strings.Contains(a.body, key[:20]) {
			t.Errorf("the error has the token: %s", a.body)
		}
	}
	if strings.Contains(s.log.String()+s.do("GET", "/metrics", "", "").body, key) {
		t.Error("the log or the metrics have the token")
	}
}

// verifyQStash checks a request's signature as QStash's receivers do.
func verifyQStash(t *testing.T, got received, key, url string) {
	t.Helper()
	token := got.header.Get("Upstash-Signature")
	parts := strings.Split(token, ".")
	mac := hmac.New(sha256.New, []byte(key))
	mac.Write([]byte(token[:max(strings.LastIndexByte(token, '.'), 0)]))
	if len(parts) != 3 || parts[2] != base64.RawURLEncoding.EncodeToString(mac.Sum(nil)) {
		t.Fatalf("the signature %q is not made with the key", token)
	}
	text, err := base64.RawURLEncoding.DecodeString(parts[1])
	must.NoError(t, err)
	var claims map[string]any
	must.NoError(t, json.Unmarshal(text, &claims))
	hash := sha256.Sum256([]byte(got.body))
	if claims["iss"] != "Upstash" || claims["sub"] != url || claims["body"] != base64.URLEncoding.EncodeToString(hash[:]) {
		t.Errorf("claims %s for %s", text, url)
	}
}

func TestPublishedMessageArrivesSignedWithTheCurrentKey(t *testing.T) {
	t.Parallel()
	s, r := startServer(t, Options{}, nil), startReceiver(t, 200)
	key, url := s.trustedKey(), r.url+"/hook?tenant=7"
	id := s.publish(key, url, "\x00\xff", "Content-Type: image/png", "Upstash-Method: put", "X-Own: 1", "Upstash-Telemetry-Sdk: x",
		"Upstash-Forward-X-Tenant: 7", "Upstash-Forward-Authorization: Basic eDp5", "Upstash-Forward-Webhook-Token: t", "Upstash-Forward-Host: a")
	got := r.next(t)
	for name, want := range map[string]string{
		"Content-Type": "image/png", "User-Agent": "Upstash-QStash", "X-Tenant": "7", "Authorization": "Basic eDp5", "Webhook-Token": "t",
		"Upstash-Message-Id": id, "Upstash-Retried": "0", "Upstash-Caller-Ip": "127.0.0.1", "X-Own": "", "Upstash-Method": "",
	} {
		if value := strings.Join(got.header[name], ","); value != want {
			t.Errorf("%s is %q, want %q", name, value, want)
		}
	}
	if got.method != "PUT" || got.path != "/hook?tenant=7" || got.body != "\x00\xff" {
		t.Errorf("%+v", got)
	}
	keys := s.do("GET", "/v2/keys", key, "").want(200) // they are first read after the delivery
	verifyQStash(t, got, keys["current"].(string), url)

	rotated := s.do("POST", "/v2/keys/rotate", key, "").want(200)
	if rotated["current"] != keys["next"] || s.do("GET", "/v1/qstash-keys", key, "").want(200)["next"] != rotated["next"] {
		t.Errorf("%v became %v", keys, rotated)
	}
	for body, want := range map[string]string{"kept": "kept", "null": "", "{}": ""} {
		s.publish(key, url, body, "Upstash-Method: GET")
		got := r.next(t)
		must.Equal(t, "the body of a GET", got.body, want)
		verifyQStash(t, got, keys["next"].(string), url)
	}
}

func TestRefusedMessageIsRetriedByItsExpression(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	r := startReceiver(t, 404)
	id := "hr_" + s.publish(key, r.url, "", "Upstash-Retries: 2", "Upstash-Retry-Delay: 1 + retried")[len("msg_"):]
	for _, want := range []string{"0", "1", "2"} {
		if got := r.next(t).header.Get("Upstash-Retried"); got != want {
			t.Errorf("Upstash-Retried is %s, want %s", got, want)
		}
	}
	if d := s.awaitFinal(key, id); d["status"] != "dead_letter" || len(d["attempts"].([]any)) != 3 {
		t.Errorf("%v", d)
	}
}

func TestRetryDelayOfASendReplacesItsBackoff(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	send := `{"target":"` + startReceiver(t, 500).url + `","retry_delay":`
	s.do("POST", "/v1/send", key, send+`"2 ^ retried"}`).refused(400, "retry_delay", "at character 3", "2 ^ retried")
	id := s.do("POST", "/v1/send", key, send+`"7200000 + retried"}`).want(202)["queue_id"].(string)
	var d engine.Delivery
	eventually(t, "the first attempt has ended", func() bool {
		d = s.stored(key, id)
		return len(d.Attempts) > 0
	})
	if delay := d.NextAttemptAt.Sub(d.UpdatedAt); delay != 2*time.Hour {
		t.Errorf("the retry is planned after %s", delay)
	}
	s.do("GET", "/v1/deliveries/"+id, key, "").wantParts(200, `"retry_delay":"7200000 + retried"`)
}

// stored returns a delivery as the engine has it.
func (s *testServer) stored(key, id string) engine.Delivery {
	s.t.Helper()
	a, err := s.engine.Authenticate([]byte(key))
	must.NoError(s.t, err)
	parsed, err := engine.ParseDeliveryID(id)
	must.NoError(s.t, err)
	d, err := s.engine.Delivery(s.t.Context(), a, parsed, engine.ReadOptions{Payload: true})
	must.NoError(s.t, err)
	return d
}

func TestPublishHeadersBecomeParameters(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	const url = "http://127.0.0.1:9999/"
	d := s.stored(key, s.publish(key, url, "", "Upstash-Delay: 1d10h30m"))
	if delay := d.NextAttemptAt.Sub(d.CreatedAt); d.MaxAttempts != 4 || d.Timeout != 15*time.Minute || delay > 34*time.Hour+30*time.Minute || delay < 34*time.Hour {
		t.Errorf("%+v", d)
	}
	at := time.Now().Add(24 * time.Hour).Unix()
	d = s.stored(key, s.publish(key, url, "", inAnHour, fmt.Sprint("Upstash-Not-Before: ", at, ".123"), "Upstash-Retries: 0", "Upstash-Timeout: 1.5s",
		"Upstash-Label: a, b,", "Upstash-Flow-Control-Key: shop", "Upstash-Flow-Control-Value: period=1m,rate=10 , parallelism=5",
		"Content-Type: text/plain", "Upstash-Forward-Content-Type: text/csv"))
	got := fmt.Sprint(d.NextAttemptAt.UnixMilli()-1000*at, d.MaxAttempts, d.Timeout, d.Labels, d.Headers, d.FlowKey)
	if want := "123 1 1.5s [a b] [{Content-Type text/csv}]shop"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	s.do("GET", "/v1/destinations/flow:shop", key, "").wantParts(200, `"parallelism":5`)

	for limit, want := range map[time.Duration]time.Duration{time.Minute: time.Minute, 2 * time.Hour: 15 * time.Minute} {
		s := startServer(t, Options{Dev: true, MaxTimeout: limit}, nil)
		key := s.account()
		s.publish(key, url, "", inAnHour, "Upstash-Timeout: "+limit.String())
		if got := s.stored(key, s.publish(key, url, "", inAnHour)).Timeout; got != want {
			t.Errorf("with --max-timeout %s, the default is %s", limit, got)
		}
	}
}

func TestPublishRefusalsSayWhatToDo(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	const publish = "/v2/publish/"
	for header, words := range map[string]string{
		"Upstash-Method: HEAD":                     "one of POST",
		"Upstash-Timeout: 16m":                     "--max-timeout",
		"Upstash-Retries: 25":                      "from 0 to 24",
		"Upstash-Retries: -1":                      "from 0 to 24",
		"Upstash-Retry-Delay: pow(2":               "at character 6",
		"Upstash-Delay: 10":                        "with units",
		"Upstash-Delay: 1d-1h":                     "with units",
		"Upstash-Delay: 366d":                      "to 365d",
		"Upstash-Not-Before: 1766073605123":        "in seconds",
		"Upstash-Not-Before: NaN":                  "in seconds",
		"Upstash-Cron: @daily":                     "/v2/schedules",
		"Upstash-Retry: 5":                         "did you mean Upstash-Retr",
		"Upstash-Dealy: 5s":                        "did you mean Upstash-Delay",
		"Upstash-Calback: http://127.0.0.1:9999/":  "did you mean Upstash-Callback",
		"Upstash-Callback-Retires: 1":              "did you mean Upstash-Callback-Retries",
		"Upstash-Retry-Delay: 5s":                  "give milliseconds",
		"Upstash-Label: 1,2,3,4,5,6,7,8,9":         "more than 8",
		"Upstash-Content-Based-Deduplication: yes": "true or false",
		"Upstash-Hide-Headers: yes":                "true or false",
		"Upstash-Flow-Control-Value: rate=1":       "needs Upstash-Flow-Control-Key",
		"Upstash-Flow-Control-Value: burst=1":      "like parallelism=5",
		"Upstash-Flow-Control-Value: rate=0.5":     "a whole number",
	} {
		name, _, _ := strings.Cut(header, ":")
		s.do("POST", publish+"http://127.0.0.1:9999/", key, "", header).refused(400, name, words)
	}
	s.do("POST", "/v2/queues", key, `{"queueName":"q","paralelism":2}`).refused(400, "paralelism", "parallelism")
	s.do("POST", "/v2/topics/g/endpoints", s.trustedKey(), `{"endpoints":[{"url":"https://10.1.2.3/"}]}`).refused(400, "--egress-allow")
	s.do("POST", publish+"http://127.0.0.1:9999/", key, "", "Upstash-Forward-Authorization: x").refused(403, "Authorization", "--trusted")
	s.do("POST", publish+"http://app:3000/", key, "").refused(400, "--trusted", "--egress-allow")
	s.do("POST", publish+"https://hooks.example.com/", key, "").refused(403, "Verify hooks.example.com", "--trusted")
	s.addVerifiedDomain(key, "example.com")
	s.setName("app.example.com", "A", "10.1.2.3")
	s.do("POST", publish+"https://app.example.com/", key, "").refused(400, "--egress-allow")
	s.do("POST", publish+"https://app.example.com/", s.trustedKey(), "").refused(400, "--egress-allow 127.0.0.0/8,10.0.0.0/8")
	s.do("POST", publish+"shop.example/hook", key, "").refused(400, "must begin with https://")
	s.do("POST", publish+"orders", key, "").refused(404, "URL group", "orders")
	for _, service := range []string{"api/llm", "api/email"} {
		s.do("POST", publish+service, key, "").refused(400, service+" is not supported")
	}
}

func TestUnknownHeaderIsRefusedUnlessItAsksForNothing(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	const url = "http://127.0.0.1:9999/"
	for written, meant := range map[string]string{
		"Retrys": "Retries", "Max-Retries": "Retries", "Retry-Count": "Retries", "Delay-Seconds": "Delay", "Http-Method": "Method",
		"Callback-Url": "Callback", "Callbackurl": "Callback", "Calback-Url": "Callback", "Failure-Callback-Url": "Failure-Callback",
		"Callback-Retrys": "Callback-Retries", "Calback-Retries": "Callback-Retries", "Dedup-Key": "Deduplication-Id",
		"Flow-Control": "Flow-Control-Key", "Hide-Header": "Hide-Headers", "Scheduleid": "Schedule-Id", "Queue": "Queue-Name",
		"Deduplicate-Id": "Deduplication-Id", "Failed-Callback": "Failure-Callback", "Failure-Url": "Failure-Callback", "Flow-Key": "Flow-Control-Key", "Redact": "Redact-Fields",
		"Foward-X-Token": "Forward-X-Token", "Forwarded-X-Token": "Forward-X-Token", "Callback-Foward-X-Token": "Callback-Forward-X-Token",
	} {
		s.do("POST", "/v2/publish/"+url, key, "", "Upstash-"+written+": 1").refused(400, "Upstash-"+written, "did you mean Upstash-"+meant+"?")
	}
	for name, reason := range map[string]string{
		"Priority": "it is unknown; remove it", "Callback-Flow-Control-Key": "a callback has no such option", "Callback-Workflow-Init": "Workflow",
	} {
		s.do("POST", "/v2/publish/"+url, key, "", "Upstash-"+name+": 1").refused(400, reason)
	}
	for _, name := range strings.Fields("Message-Id Retried Signature Topic-Name Schedule-Id Caller-Ip Region Telemetry-Sdk Feature-Set Callback-Feature-Set") {
		s.publish(key, url, "", inAnHour, "Upstash-"+name+": 1")
	}
}

// With Upstash-Hide-Headers, the destination gets neither a signature nor the caller's address.
func TestHideHeadersSparesTheDestinationButNotTheCallback(t *testing.T) {
	t.Parallel()
	s, key := startSealed(t)
	customer, own := startReceiver(t, 200), startReceiver(t, 200)
	headers := []string{"Upstash-Hide-Headers: true", "Upstash-Forward-X-Signature: s", "Upstash-Forward-Upstash-Signature: forged", "Upstash-Callback: " + own.url}
	check := func() {
		t.Helper()
		if got := customer.next(t).header; strings.Contains(fmt.Sprint(slices.Collect(maps.Keys(got))), "Upstash-") || got.Get("X-Signature") != "s" {
			t.Errorf("the destination gets %v", got)
		}
		verifyQStash(t, own.next(t), s.do("GET", "/v2/keys", key, "").want(200)["current"].(string), own.url)
	}
	s.do("POST", "/v2/topics/g/endpoints", key, `{"endpoints":[{"url":"`+customer.url+`"}]}`).want(200)
	for _, destination := range []string{customer.url, "g"} {
		must.Equal(t, "the status", s.do("POST", "/v2/publish/"+destination, key, "{}", headers...).status, 200)
		check()
		s.do("POST", "/v2/schedules/"+destination, key, "{}", append(headers, "Upstash-Cron: "+rarely, "Upstash-Schedule-Id: s")...).want(200)
		must.Equal(t, "the status of the run", s.do("POST", "/v1/schedules/s/run", key, "").status/100, 2)
		check()
	}
	s.publish(key, customer.url, "", "Upstash-Hide-Headers: false")
	if got := customer.next(t).header; got.Get("Upstash-Signature") == "" {
		t.Errorf("with false, the destination gets %v", got)
	}
}

func TestPeriodIsShownWithoutARate(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	const url = "http://127.0.0.1:9999/"
	for value, want := range map[string]string{"parallelism=2": `"parallelism":2,"period":1`, "parallelism=2,period=1m": `"parallelism":2,"period":60`} {
		headers := []string{inAnHour, "Upstash-Flow-Control-Key: k", "Upstash-Flow-Control-Value: " + value}
		s.do("GET", "/v2/messages/"+s.publish(key, url, "", headers...), key, "").wantParts(200, want+",")
		s.do("POST", "/v2/schedules/"+url, key, "", append(headers, "Upstash-Cron: "+rarely, "Upstash-Schedule-Id: s")...).want(200)
		s.do("GET", "/v2/schedules/s", key, "").wantParts(200, want+",")
	}
}

func TestPathsOfTheGoLibraryWorkOnEveryNode(t *testing.T) {
	t.Parallel()
	leader, follower := startProxiedPair(t, "", "")
	key := leader.trustedKey()
	const url = "http://127.0.0.1:9999/v2/Schedules?a=B"
	for s, body := range map[*testServer]string{leader: strings.Repeat("x", 100_000), follower: "{}"} {
		id := s.do("POST", "/v2/Schedules/"+url, key, body, "Upstash-Cron: "+rarely).want(200)["scheduleId"].(string)
		must.Equal(t, "the destination", s.do("GET", "/v2/Schedules/"+id, key, "").want(200)["destination"], any(url))
		s.do("GET", "/v2/Schedules/"+id, "", "").refused(401)
		next := s.do("GET", "/v2/keys", key, "").want(200)["next"]
		must.Equal(t, "the current key", s.do("POST", "/v2/rotate", key, "").want(200)["current"], next)
	}
}

func TestWorkflowIsRefusedAsAWhole(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	const refusal, item = "Workflow is not supported", `{"destination":"http://127.0.0.1:9999/"`
	s.do("POST", "/v2/publish/http://127.0.0.1:9999/", key, "", "Upstash-Workflow-RunId: wfr_1").refused(400, refusal)
	s.do("POST", "/v2/batch", key, "["+item+"},"+item+`,"headers":{"upstash-forward-cookie":"a","upstash-workflow-runid":"wfr_1"}}]`).refused(400, refusal)
	for _, path := range []string{"trigger/https://a.example/", "batch/trigger", "workflows/runs/wfr_1?cancel=true", "notify/a", "wait/a", "waiters/a"} {
		s.do("POST", "/v2/"+path, key, "").refused(404, refusal)
	}
	s.do("GET", "/v1/deliveries", key, "").wantParts(200, `"data":[]`)
}

func TestDuplicateMessageGets202WithTheFirstID(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	for _, header := range []string{"Upstash-Deduplication-Id: a", "Upstash-Content-Based-Deduplication: true"} {
		id := s.publish(key, "http://127.0.0.1:9999/", "x", inAnHour, header)
		s.do("POST", "/v2/publish/http://127.0.0.1:9999/", key, "x", header).wantParts(202, `{"messageId":"`+id+`","deduplicated":true}`)
	}
}

func TestRateLimitHasQStashHeaders(t *testing.T) {
	t.Parallel()
	now := time.Now()
	s := startServer(t, Options{Dev: true}, func(o *engine.Options) {
		o.RatePerMinute, o.Now, o.Elapsed = 1, func() time.Time { return now }, func() time.Duration { return 0 }
	})
	key := s.account()
	s.publish(key, "http://127.0.0.1:9999/", "", inAnHour)
	for path, body := range map[string]string{"/v2/publish/http://127.0.0.1:9999/": "", "/v2/batch": `[{"destination":"http://127.0.0.1:9999/"}]`} {
		a := s.do("POST", path, key, body)
		a.refused(429, "rate limit")
		for name, want := range map[string]any{
			"Burst-RateLimit-Limit": 1, "Burst-RateLimit-Remaining": 0, "Burst-RateLimit-Reset": now.Unix() + 61, "RateLimit-Limit": "",
		} {
			if got := a.header.Get(name); got != fmt.Sprint(want) {
				t.Errorf("%s: %s is %q, want %v", path, name, got, want)
			}
		}
	}
}

// Like TestServeSendAllocations, this counts no attempt.
func TestPublishAllocatesLittleMoreThanASend(t *testing.T) {
	harnesstest.Long(t)
	if raceEnabled {
		t.Skip("the race detector makes sync.Pool drop items")
	}
	s := startServer(t, Options{Dev: true}, inMemory)
	key := s.account()
	count := func(ctx *fasthttp.RequestCtx, status int) float64 {
		fewest := math.Inf(1)
		for range 10 { // a round may include the warm-up, or a flush in the background
			fewest = min(fewest, testing.AllocsPerRun(100, func() { mustServe(t, s, ctx, status) }))
		}
		return fewest
	}
	const same = `{"target":"http://127.0.0.1:18080/?a=1","body":{},"sign":true,"delay_ms":3600000,"labels":["a","b"],"headers":{"X-Tenant":"7"}}`
	send := count(parsedRequest(t, "POST /v1/send", key, same), 202)
	ctx := parsedRequest(t, "POST /v2/publish/http://127.0.0.1:18080/?a=1", key, "{}")
	for name, value := range map[string]string{"Delay": "1h", "Method": "POST", "Retries": "5", "Label": "a,b", "Forward-X-Tenant": "7", "Retry-Delay": "pow(2, retried)"} {
		ctx.Request.Header.Set("Upstash-"+name, value)
	}
	const more = 3 // two encodings of Params, and the text of the delay
	if got := count(ctx, 200); got > send+more {
		t.Errorf("%.0f allocations, and %.0f for a send", got, send)
	}
}

func TestPublishTakesOptionsFromTheQuery(t *testing.T) {
	t.Parallel()
	s, key := startSealed(t)
	read := func(destination string, headers ...string) *response {
		return s.do("GET", "/v2/messages/"+s.publish(key, destination, "", headers...), key, "")
	}
	got := read(nowhere + "?a=1&upstash-delay=100s&%55pstash-Retries=5&upstash-forward-x-shop=a%20b&b=%2F")
	got.wantParts(200, `"url":"`+nowhere+`?a=1&b=%2F"`, `"maxRetries":5`, `"X-Shop":["a b"]`)
	if m := got.want(200); m["notBefore"].(float64)-m["createdAt"].(float64) < 90_000 {
		t.Errorf("the message is not delayed: %s", got.body)
	}
	read(nowhere+"?upstash-delay=1h", inAnHour).wantParts(200, `"url":"`+nowhere+`"`)

	// These parameters belong to the destination.
	read(nowhere+"?upstash=1&x=upstash-delay", inAnHour).wantParts(200, `?upstash=1&x=upstash-delay"`)
	read(url.QueryEscape(nowhere+"?upstash-retries=5"), inAnHour).wantParts(200, `?upstash-retries=5"`, `"maxRetries":3`)

	publish := "/v2/publish/" + nowhere
	s.do("POST", publish+"?upstash-retrys=5", key, "").refused(400, "Upstash-Retries")
	s.do("POST", publish+"?upstash-delay=1s", key, "", inAnHour).refused(400, "upstash-delay", "two values")
	s.do("POST", publish+"?upstash-forward-x=a%0D%0Ab", key, "").refused(400, "upstash-forward-x")
	s.do("POST", publish+"?upstash-header-forward=true", key, "").refused(400, "Upstash-Forward-")
	s.do("POST", "/v2/batch?upstash-delay=1h", key, `[{"destination":"`+nowhere+`"}]`).refused(400, "Upstash-Delay")

	s.do("POST", "/v2/schedules/"+nowhere+"?upstash-cron=0+0+1+1+*&upstash-schedule-id=yearly", key, "")
	s.do("GET", "/v2/schedules/yearly", key, "").wantParts(200, `"cron":"0 0 1 1 *"`, `"destination":"`+nowhere+`"`)
}
