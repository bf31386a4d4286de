package api

import (
	"cmp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/must"
)

// createMessage creates a message with the given fields and returns its id.
func (s *shopFixture) createMessage(more string) string {
	s.t.Helper()
	return s.do("POST", shopPath+"/msg?with_content=false", s.key, `{"eventType":"paid",`+more+`}`).want(202)["id"].(string)
}

func TestEndpointAndMessageRoutesNeedCapability(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	message := shopPath + "/msg/" + s.createMessage(`"payload":{}`)
	const all = `["ViewBase","ViewEndpointSecret","ManageEndpointSecret","ManageEndpoint","CreateAttempts"]`
	body := s.endpointBody(`"uid":"erp"`)
	for _, c := range []struct {
		needs, method, path, body string
		status                    int // with all capabilities
	}{
		{"ViewEndpointSecret", "GET", erpPath + "/secret", "", 200},
		{"ManageEndpointSecret", "POST", erpPath + "/secret/rotate", "", 204},
		{"ManageEndpointSecret", "POST", shopPath + "/endpoint", s.endpointBody(`"secret":"` + shopSecret + `"`), 201},
		{"CreateAttempts", "POST", message + "/endpoint/erp/resend", "", 202},
		{"CreateAttempts", "POST", erpPath + "/recover", `{"since":"` + time.Now().Format(time.RFC3339) + `"}`, 202},
		{"ManageEndpoint", "PUT", erpPath, body, 200},
		{"ManageEndpoint", "PATCH", erpPath, body, 200},
		{"ManageEndpoint", "PUT", erpPath + "/headers", `{"headers":{}}`, 204},
		{"ManageEndpoint", "PATCH", erpPath + "/headers", `{"headers":{}}`, 204},
		{"ManageEndpoint", "DELETE", erpPath, "", 204},
		{"ManageEndpoint", "POST", shopPath + "/endpoint", body, 201},
		{"", "POST", shopPath + "/msg", "", 403},
		{"", "POST", erpPath + "/send-example", "", 403},
		{"", "DELETE", message + "/content", "", 403},
		{"", "DELETE", message + "/attempt/1/content", "", 403},
		{"", "PUT", "/api/v1/import/app/shop/endpoint/erp", body, 403},
		{"", "GET", "/api/v1/operational-webhook/endpoint", "", 403},
	} {
		s.do(c.method, c.path, s.customerToken(strings.Replace(all, `,"`+c.needs+`"`, "", 1)), c.body).want(403)
		s.do(c.method, c.path, s.customerToken(all), c.body).want(c.status)
	}
	viewer := s.customerToken(`["ViewBase"]`)
	for _, path := range []string{
		erpPath, erpPath + "/headers", erpPath + "/stats", erpPath + "/health", erpPath + "?with_health=true", erpPath + "/msg", shopPath + "/msg",
		shopPath + "/attempt/endpoint/erp", message, message + "/endpoint", message + "/attempt",
	} {
		s.do("GET", path, viewer, "").want(200)
	}
}

func TestMessageValidationNamesField(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	for _, c := range []struct{ field, value string }{
		{"eventType", `null`}, {"eventType", `"a b"`}, {"eventId", `"msg_1"`}, {"eventId", `""`},
		{"payload", `null`}, {"payload", `[1]`}, {"payload", `"{}"`}, {"transformationsParams", `1`},
		{"channels", `[]`}, {"channels", `["a","b","c","d","e","f","g","h","i","j","k"]`}, {"application", `"shop"`},
		{"payloadRetentionPeriod", `0`}, {"payloadRetentionPeriod", `91`},
		{"payloadRetentionHours", `0`}, {"payloadRetentionHours", `2161`},
		{"tags", `"a"`}, {"tags", `["a","b","c","d","e","f"]`},
	} {
		s.do("POST", shopPath+"/msg", s.key, `{"eventType":"paid","payload":{},"`+c.field+`":`+c.value+`}`).wantInvalid("body." + c.field)
	}
	s.do("POST", shopPath+"/msg", s.key, `{"eventType":"paid","payload":{"a":}}`).wantParts(422, "jsondecode")
	s.do("GET", shopPath+"/msg", s.key, "").wantParts(200, `"data":[]`)

	for query, status := range map[string]int{
		"status=5": 400, "status_code_class=404": 400, "before=today": 400, "with_content=2": 400,
		"channel=a+b": 422, "event_types[0]=a,,b": 422, "iterator=ep_371bd409BBnY7ILwr4csxLstxKj": 422,
		"status=0&status_code_class=0&event_types=&tag=1&expanded_statuses=true": 200,
	} {
		s.do("GET", shopPath+"/attempt/endpoint/erp?"+query, s.key, "").want(status)
	}
	for _, query := range []string{"since=2001-01-01T00:00:00Z", "since=0001-01-01T00:00:01Z", "until=9999-01-01T00:00:00Z"} {
		s.do("GET", erpPath+"/stats?"+query, s.key, "").wantParts(400, "invalid_range")
	}
	s.do("POST", erpPath+"/recover", s.key, `{}`).wantInvalid("body.since")
}

func TestMessagePayloadKeepsItsBytes(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	const odd = "{ \"b\" : 1.0e0,\n\t\"a\":\"\\u00e9<\\ud83d\", \"b\":18446744073709551616 }"
	const raw = `"payload":{},"transformationsParams":{"rawPayload":`
	for _, c := range []struct{ fields, sent, shown string }{
		{`"payload": ` + odd + ` `, odd, odd},
		{`"data":` + odd, odd, odd},
		{raw + `"a=1\n"}`, "a=1\n", `{"raw":"a=1\n"}`},
		{raw + `"{}}"}`, "{}}", `{"raw":"{}}"}`},
		{raw + `""}`, "", `{"raw":""}`},
		{raw + `"{\"a\": 1}"}`, `{"a": 1}`, `{"a": 1}`},
	} {
		id := s.createMessage(c.fields)
		if got := s.receiver.next(t).body; got != c.sent {
			t.Errorf("received %q, want %q", got, c.sent)
		}
		if got := s.do("GET", shopPath+"/msg/"+id, s.key, "").body; !strings.HasSuffix(got, `"payload":`+c.shown+`}`) {
			t.Errorf("read %s, want the payload %s", got, c.shown)
		}
	}
}

func TestMessageArrivesWithTheContentTypeThatWasNamed(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	const head = `{"eventType":"paid","payload":{},"transformationsParams":{`
	for params, want := range map[string]string{
		`"rawPayload":"a,b","headers":{"content-type":"text/csv","x-other":"1"}`:  "text/csv",
		`"rawPayload":"","headers":{"Content-Type":" text/xml; charset=utf-8\n"}`: "text/xml; charset=utf-8",
		`"headers":{"content-type":"application/cloudevents+json"}`:               "application/cloudevents+json",
		`"rawPayload":"a","headers":{"content-type":null}`:                        "",
		`"rawPayload":"a","headers":["for a transformation"]`:                     "",
	} {
		created := s.do("POST", shopPath+"/msg", s.key, head+params+`}}`)
		read := s.do("GET", shopPath+"/msg/"+created.want(202)["id"].(string), s.key, "")
		if shown, _ := read.want(200)["contentType"].(string); shown != want || read.body != created.body {
			t.Errorf("%s: created as %s and read as %s", params, created.body, read.body)
		}
		got := s.receiver.next(t).header
		if !slices.Equal(got["Content-Type"], []string{cmp.Or(want, "application/json")}) || got.Get("X-Other") != "" {
			t.Errorf("%s: received %v", params, got)
		}
	}
	for _, value := range []string{`1`, `"text/xml\r\nX-Other: 1"`, `"tëxt/xml"`, `"` + strings.Repeat("a", 257) + `"`} {
		s.do("POST", shopPath+"/msg", s.key, head+`"headers":{"content-type":`+value+`}}}`).
			wantInvalid("body.transformationsParams.headers.content-type")
	}
}

func TestOnlyTheSameMessageGetsTheFirstResponseOfItsKey(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	const body = `{"eventType":"a","eventId":"e","channels":["eu","us"],"tags":["t"],"payload":{"n":1,"id":9007199254740993}}`
	send := func(old, changed string) *response {
		return s.do("POST", shopPath+"/msg", s.key, strings.Replace(body, old, changed, 1), "Idempotency-Key: k")
	}
	first := send("", "")
	id := first.want(202)["id"].(string)
	send(`"eu","us"`, `"us","eu"`).wantParts(202, first.body)
	send(`"n":1,"id":9007199254740993`, `"id": 9007199254740993, "n": 1`).wantParts(202, first.body)
	send(`9007199254740993`, `9007199254740992`).wantCode(409, "conflict", id)
	send(`"n":1`, `"n":2`).wantCode(409, "conflict", id, "its own key")
	refuseOthers := func() {
		for old, changed := range map[string]string{`"a"`: `"b"`, `"e"`: `"f"`, `"us"`: `"ca"`, `["t"]`: `[]`} {
			send(old, changed).wantCode(409, "conflict", id)
		}
	}
	refuseOthers()
	s.do("DELETE", shopPath+"/msg/e/content", s.key, "").want(204)
	send("", "").wantParts(202, id, `"expired":true`)
	refuseOthers()
	if ids := s.do("GET", shopPath+"/msg", s.key, "").want(200)["data"].([]any); len(ids) != 1 {
		t.Errorf("%d messages are stored", len(ids))
	}
}

func TestExampleIsChosenByIndex(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	s.do("POST", "/api/v1/event-type", s.key, `{"name":"paid","description":"","schemas":{"1":{"examples":[{"n":0},{"n":1}]}}}`).want(201)
	s.do("POST", erpPath+"/send-example", s.key, `{"eventType":"paid","exampleIndex":2}`).wantParts(400, "invalid_scheme")
	s.do("POST", erpPath+"/send-example", s.key, `{"eventType":"paid","exampleIndex":1}`).want(200)
	if got := s.receiver.next(t).body; got != `{"n":1}` {
		t.Errorf("received %s", got)
	}
}

func TestLargeMessagesAreListedInShortPages(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	after := time.Now().Add(-time.Hour).UTC().Format(time.RFC3339)
	var want []string
	for range 7 { // small when stored, and large as JSON
		id := s.createMessage(`"payload":{},"transformationsParams":{"rawPayload":"` + strings.Repeat(`\u001f`, 60_000) + `"}`)
		want = slices.Insert(want, 0, id)
	}
	for query, iterator := range map[string]string{"limit=50": "iterator", "after=" + after: "prevIterator"} {
		if got := s.walkPages(shopPath+"/msg?"+query, iterator, ""); !slices.Equal(got, want) {
			t.Errorf("%s: %v, want %v", query, got, want)
		}
	}
}

func TestRequestsHaveTheStatedDepth(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	// The request and the payload are objects.
	payload := func(levels int) string {
		return `{"a":` + strings.Repeat("[", levels-2) + strings.Repeat("]", levels-2) + "}"
	}
	send := `{"target":"` + s.receiver.url + `","body":`
	s.createMessage(`"payload":` + payload(10_000))
	s.do("POST", "/v1/send", s.key, send+payload(10_000)+"}").want(202)
	s.do("POST", shopPath+"/msg", s.key, `{"eventType":"paid","payload":`+payload(10_001)+"}").wantParts(422, "10000 levels", "flatten")
	s.do("POST", "/v1/send", s.key, send+payload(10_001)+"}").wantParts(400, "10000 levels", "flatten")
}

func TestEveryListAndBulkReplayFilterByTag(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	const tagged, query = `"tags":["p/1#a\\b","all"]`, "?tag=p%2F1%23a%5Cb"
	s.do("POST", shopPath+"/msg", s.key, `{"eventType":"a","eventId":"e1","payload":{},`+tagged+`}`).wantParts(202, tagged)
	s.createMessage(`"payload":{},"eventId":"e2","tags":["all"],"channels":["eu"]`)
	eventually(t, "both attempts", func() bool { return len(s.listed(s.key, shopPath+"/attempt/endpoint/erp?tag=all")) == 2 })
	for path, want := range map[string]int{"/msg": 1, "/endpoint/erp/msg": 1, "/attempt/endpoint/erp": 1, "/attempt/msg/e1": 1, "/attempt/msg/e2": 0} {
		if got := s.listed(s.key, shopPath+path+query); len(got) != want {
			t.Errorf("%s lists %v", path, got)
		}
		if got := s.listed(s.key, shopPath+path+query+"&channel=eu"); len(got) != 0 {
			t.Errorf("%s lists %v in the other message's channel", path, got)
		}
		s.do("GET", shopPath+path+"?tag=a%20b", s.key, "").wantInvalid("query.tag")
	}
	s.do("GET", erpPath+"/msg"+query, s.key, "").wantParts(200, tagged)
	s.do("POST", shopPath+"/msg", s.key, `{"eventType":"a","payload":{},"tags":["`+strings.Repeat("a", 129)+`"]}`).wantInvalid("body.tags.[0]")

	task := s.do("POST", erpPath+"/bulk-replay", s.key, `{"since":"2020-01-01T00:00:00Z","tag":"p/1#a\\b"}`).want(202)
	if j := s.awaitJob(s.key, task["data"].(map[string]any)["jobId"].(string)); j["done"] != 1.0 {
		t.Errorf("the replay is %v", j)
	}
}

func TestBulkExpungeErasesOnlyTheNamedMessagesOfItsApplication(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	send := func(app, eventID string) string {
		s.do("PUT", "/api/v1/app/"+app, key, `{"name":"Shop"}`)
		return s.do("POST", "/api/v1/app/"+app+"/msg", key, `{"eventType":"a","eventId":"`+eventID+`","payload":{"n":1}}`).want(202)["id"].(string)
	}
	first, _, _, foreign := send("shop", "first"), send("shop", "second"), send("shop", "kept"), send("other", "foreign")
	expunge := func(ids ...string) *response {
		return s.do("POST", shopPath+"/msg/bulk-expunge", key, `{"ids":["`+strings.Join(ids, `","`)+`"]}`)
	}
	expunge(slices.Repeat([]string{"kept"}, 251)...).wantParts(422, "ids", "250")
	expunge("kept", "no id").wantParts(422, "ids")
	s.do("POST", shopPath+"/msg/bulk-expunge", key, `{}`).wantParts(200, `{"results":{}}`)

	must.Equal(t, "the results", expunge(first, "first", "second", "none", foreign).want(200)["results"], any(map[string]any{
		first: "expunged", "first": "expunged", "second": "expunged", "none": "not-found", foreign: "not-found",
	}))
	expunge("second").wantParts(200, `{"second":"not-found"}`)
	for path, want := range map[string]string{"shop/msg/first": "expired", "shop/msg/second": "expired", "shop/msg/kept": "n", "other/msg/foreign": "n"} {
		s.do("GET", "/api/v1/app/"+path+"?with_content=true", key, "").wantParts(200, `"payload":{"`+want+`"`)
	}
}
