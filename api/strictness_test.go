package api

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/test/must"
)

const laterSend = `"target":"http://127.0.0.1:9999/","delay_ms":3600000`

func TestSerializersMarksAskForNothing(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	id := s.sendOK(key, `{`+laterSend+`}`)
	for _, request := range []string{
		`POST /v1/send {MARK,"target":"http://127.0.0.1:9999/","delayMs":3600000,"delivery":{MARK,"max_attempts":2}}`,
		`PATCH /v1/deliveries/` + id + ` {MARK,"delivery":{MARK,"max_attempts":2}}`,
		`POST /v1/deliveries/cancel {MARK,"filter":{MARK,"label":"none"}}`,
		`POST /v1/keys {MARK,"name":"a"}`,
		`POST /api/v1/app {MARK,"name":"a"}`,
		`DELETE /v2/messages {MARK,"label":"none"}`,
	} {
		parts := strings.SplitN(request, " ", 3)
		for mark, isAccepted := range map[string]bool{`"$type":"Shop.Send, Shop"`: true, `"$id":"1"`: true, `"$ref":"1"`: false, `"type":"a"`: false} {
			got := s.do(parts[0], parts[1], key, strings.ReplaceAll(parts[2], "MARK", mark))
			must.Equal(t, request+" with "+mark+": "+got.body, got.status/100 == 2, isAccepted)
		}
	}
	s.do("GET", "/v1/deliveries?_=179944", key, "").wantParts(200, id)
	s.do("DELETE", "/v2/messages?label=none&_=179944", key, "").want(200)
	s.do("GET", "/v1/deliveries?_status=queued", key, "").refused(400, "unknown query parameter")
}

func TestUsedIdempotencyKeyNeedsTheSameBodyOnEverySvixRoute(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, nil).newSvixScene()
	for _, c := range [][4]string{
		{"/api/v1/app", `{"name":"a","metadata":{}}`, `{ "metadata": {}, "name": "a" }`, `{"name":"b"}`},
		{shopPath + "/endpoint", `{"polling":true}`, `{"polling": true}`, `{"polling":true,"uid":"b"}`},
		{shopPath + "/endpoint/erp/secret/rotate", `{}`, `{ }`, `{"key":"whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"}`},
		{
			shopPath + "/msg", `{"eventType":"order.paid","payload":{"n":1.0,"id":9007199254740993}}`,
			`{"eventType":"order.paid","payload":{"id":9007199254740993,"n":1}}`, `{"eventType":"order.paid","payload":{"n":1.0,"id":9007199254740992}}`,
		},
	} {
		post := func(body string) *response { return s.do("POST", c[0], s.key, body, "Idempotency-Key: k") }
		first := post(c[1])
		if repeat := post(c[2]); first.status/100 != 2 || repeat.status != first.status || repeat.body != first.body {
			t.Errorf("%s: %s, and then %s", c[0], first.body, repeat.body)
		}
		post(c[3]).wantParts(409, "its own key")
	}
}

// otherDigest is how commands 10 begin the stored response to a request with some other body.
const otherDigest = "\x00\x000123456789abcdef"

// storeResponse stores the bytes that a request under /api/v1 with an idempotency key has left.
func (s *testServer) storeResponse(key, idempotencyKey, route, stored string) {
	account, err := engine.ParseAccountID(s.do("GET", "/v1/session", key, "").want(200)["account"].(map[string]any)["id"].(string))
	must.NoError(s.t, err)
	hash := web.HashParts([]byte(idempotencyKey), []byte(key), []byte(strings.TrimPrefix(route, "/api/v1/")), nil)
	must.NoError(s.t, s.engine.Catalog().SaveResponse(s.t.Context(), account, [16]byte(hash[:]), []byte(stored)))
}

func TestStoredResponseIsReadWithAndWithoutTheDigestOfItsRequest(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	first := s.do("POST", "/api/v1/app", key, `{"name":"a"}`).body
	for stored, status := range map[string]int{"\x00\xc9" + first: 201, otherDigest + "\x00\xc9" + first: 409} {
		name := fmt.Sprint(status)
		s.storeResponse(key, name, "/api/v1/app", stored)
		got := s.do("POST", "/api/v1/app", key, `{"name":"b"}`, "Idempotency-Key: "+name)
		got.want(status)
		must.Equal(t, "it is the first response", got.body == first, status == 201)
	}
}

func TestReplacementKeepsAProtectionOrIsRefused(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	const hidden = "/api/v1/event-type/beta"
	s.do("PUT", hidden, key, `{"description":"","featureFlags":["a","b"]}`).want(201)
	s.do("PUT", hidden, key, `{"description":"Put"}`).wantParts(200, `"featureFlags":["a","b"]`)
	s.do("POST", typeImportPath, key, `{"dryRun":true,"spec":{"webhooks":{"beta":{"post":{"summary":"New"}}}}}`).wantParts(200, `["a","b"]`)
	s.do("POST", typeImportPath, key, `{"spec":{"webhooks":{"beta":{"post":{"summary":"New"}}}}}`).want(200)
	s.do("GET", hidden, key, "").wantParts(200, `"description":"New"`, `"featureFlags":["a","b"]`)
	s.do("POST", typeImportPath, key, `{"spec":{"webhooks":{"beta":{"post":{"x-svix-feature-flags":[]}}}}}`).want(200)
	s.do("GET", hidden, key, "").wantParts(200, `"featureFlags":null`)

	for _, none := range []string{`"featureFlags":[]`, `"featureFlag":null`} { // the second is what a copy from another server has
		s.do("PUT", hidden, key, `{"description":"","featureFlags":["a","b"]}`).want(200)
		s.do("PUT", hidden, key, `{"description":"",`+none+`}`).wantParts(200, `"featureFlags":null`)
	}

	fromV2 := func(id string, headers ...string) *response {
		return s.do("POST", "/v2/schedules/http://127.0.0.1:9999/", key, "private", append(headers, "Upstash-Cron: @yearly", "Upstash-Schedule-Id: "+id)...)
	}
	fromV2("v2", "Upstash-Redact-Fields: body")
	s.do("PATCH", "/v1/schedules/v2", key, `{"send":{"target":"http://127.0.0.1:9999/","body":null}}`).wantParts(400, "would lose QStash's", "send_change")
	must.Equal(t, "the replacement succeeds", fromV2("v2").want2xx(), true)
	s.do("GET", "/v2/schedules/v2", key, "").wantParts(200, "REDACTED:")

	put := func(members string) *response {
		return s.do("PUT", "/v1/schedules/v1", key, `{"cron":"@yearly","send":{"target":"http://127.0.0.1:9999/"`+members+`}}`)
	}
	put(`,"sign":true`).want(201)
	put("").wantParts(400, "sign is missing")
	fromV2("v1").wantParts(400, "would lose their signature")
	put(`,"sign":false`).want(200)
	put("").want(200)
}

func TestScheduleAcceptsTheIDThatAnotherHasShown(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	for _, id := range []string{"a", "b"} {
		s.do("PUT", "/v1/schedules/"+id, key, `{"cron":"@yearly","send":{"target":"http://127.0.0.1:9999/"}}`).want(201)
	}
	s.do("PATCH", "/v1/schedules/b", key, `{"id":"a","paused":true}`).wantParts(200, `"id":"b"`, `"paused":true`)
	s.do("GET", "/v1/schedules/a", key, "").wantParts(200, `"paused":false`)
	s.do("PATCH", "/v1/schedules/b", key, `{"id":"renamed"}`).wantParts(400, "only the path names a schedule")
}

func TestDuplicateIsLostOnlyIfItsOriginalHasNeverArrived(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	target := startReceiver(t, 200)
	send := `{"target":"` + target.url + `","idempotency_key":"k"}`
	id := s.sendOK(key, send)
	s.awaitFinal(key, id)
	s.do("POST", "/v1/destinations/127.0.0.1/pause", key, "").want(200)
	s.do("POST", "/v1/deliveries/"+id+"/replay", key, "").want(202)
	for range 2 {
		s.do("POST", "/v1/deliveries/"+id+"/cancel", key, "", "Idempotency-Key: once").want(200)
	}
	s.do("POST", "/v1/send", key, send).wantParts(202, id)

	publish := func() *response {
		return s.do("POST", "/v2/publish/"+target.url, key, "", "Upstash-Deduplication-Id: a")
	}
	message := publish().want(200)["messageId"].(string)
	publish().want(202)
	s.wantEngineMetrics("harepost_sends_duplicate_dropped_total 0")
	s.do("DELETE", "/v2/messages/"+message, key, "")
	publish().want(202)
	s.wantEngineMetrics("harepost_sends_duplicate_dropped_total 1")
}

func TestPrivateEndpointGetsAdviceThatItsCallerCanFollow(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, func(o *engine.Options) { o.FanOut.RestrictEndpoints = new(true) })
	key := s.trustedKey()
	s.do("POST", "/api/v1/app", key, `{"name":"Shop","uid":"shop"}`).want(201)
	for agent, asksForField := range map[string]bool{"curl/8.14.1": true, "svix-libs/2.12.0/javascript": false} {
		got := s.do("POST", shopPath+"/endpoint", key, `{"url":"http://10.1.2.3/"}`, "User-Agent: "+agent)
		got.wantParts(422, "--trust-target")
		must.Equal(t, got.body, strings.Contains(got.body, "trustUrl"), asksForField)
	}
}

func TestChunkedRequestsWithPausesShareAnInbox(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{bodyWait: time.Millisecond}, nil)
	inbox := s.do("POST", "/api/v1/inbox", s.account(), `{"provider":"github","uid":"github","secret":"0f3a9c1d7b2e4a68"}`).want(201)
	route, half := "/in/"+path.Base(inbox["url"].(string)), strings.Repeat(" ", 15_000)
	var clients []net.Conn
	for range 3 {
		c := s.dial()
		fmt.Fprintf(c, "POST %s HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n%x\r\n{}%s\r\n%x\r\n%s", route, 2+len(half), half, len(half), half)
		clients = append(clients, c)
	}
	// A request that ends after them shows that they have begun.
	s.do("POST", route, "", "{}"+half+half).want(401)
	for _, c := range slices.Backward(clients) { // while the earlier ones still pause
		fmt.Fprint(c, "\r\n0\r\n\r\n")
		resp, err := http.ReadResponse(bufio.NewReader(c), nil)
		must.NoError(t, err)
		must.Equal(t, "the status of a request that was read whole, and has no signature", resp.StatusCode, 401)
	}
	s.awaitBodyBytes("after the responses", 0)
}
