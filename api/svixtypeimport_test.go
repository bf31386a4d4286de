package api

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/engine"
)

const typeImportPath = "/api/v1/event-type/import/openapi"

func TestOpenAPIImportCreatesReplacesAndArchives(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, nil).newSvixScene()
	const path = "/api/v1/event-type/"
	s.do("PUT", path+"old", s.key, `{"description":"","archived":true,"featureFlag":"beta"}`).want(201)
	const spec = `"spec":{"webhooks":{"old":{"post":{"summary":"Old"}},"new":{"post":{"requestBody":{"content":{"application/json":{"example":{"n":1}}}}}}}}`
	list := func() string { return s.do("GET", path+"?include_archived=true&with_content=true", s.key, "").body }
	post := func(body string, head ...string) *response { return s.do("POST", typeImportPath, s.key, body, head...) }
	before := list()

	post(`{"dryRun":true,"replaceAll":true,`+spec+`}`, "Idempotency-Key: k").wantParts(200, `"modified":["new","old","order.paid"]`,
		`"to_modify":[{"name":"new",`, `{"1":{"examples":[{"n":1}]}}`, `{"name":"old","description":"Old"`)
	post(`{"replaceAll":true,"specRaw":"webhooks:\n  a: {post: {}}\n  b: {}"}`).wantParts(422, `["body","specRaw"]`, "line 3: /webhooks/b has no operation")
	post(`{"replaceAll":true,"spec":{"paths":{}}}`).wantParts(422, `["body","spec"]`, "neither webhooks")
	post(`{}`).wantCode(400, "generic_error", "specRaw")
	post(`{"specRaw":"webhooks: {}",`+spec+`}`).wantCode(400, "generic_error", "specRaw")
	if after := list(); after != before {
		t.Fatalf("a dry run or a refusal has changed %s to %s", before, after)
	}

	post(`{`+spec+`}`, "Idempotency-Key: k").wantParts(200, `{"data":{"modified":["new","old"],"created":["new"],"updated":["old"],"archived":[],"unchanged":0}}`)
	s.do("GET", path+"old", s.key, "").wantParts(200, `"description":"Old"`, `"archived":false`, `"featureFlags":["beta"]`)
	example := s.do("POST", shopPath+"/endpoint/erp/send-example", s.key, `{"eventType":"new"}`).want(200)["id"].(string)
	s.do("GET", shopPath+"/msg/"+example, s.key, "").wantParts(200, `"payload":{"n":1}`)
	post(`{"replaceAll":true,`+spec+`}`).wantParts(200, `"modified":["order.paid"]`, `"archived":["order.paid"],"unchanged":2`)
	s.do("GET", path+"order.paid", s.key, "").wantParts(200, `"archived":true`)
	post(`{"replaceAll":true,`+spec+`}`).wantParts(200, `"modified":[]`)
}

func TestOpenAPIImportTakesALargeDocument(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{BatchBytes: 3 << 20, ReadTimeout: time.Hour, BodyBytesPerSecond: 1 << 10}, func(o *engine.Options) { o.LogSegmentBytes = 256 << 10 })
	key := s.account()
	body := func(text string) string {
		b, _ := json.Marshal(map[string]string{"specRaw": text})
		return string(b)
	}
	s.do("POST", typeImportPath, key, body(`{"webhooks":{"a":{"post":{}}}}`+strings.Repeat(" ", 2<<20))).wantParts(200, `"created":["a"]`)
	tooMuch := "x: &x {post: {summary: " + strings.Repeat("x", 60_000) + "}}\nwebhooks: {b: *x, c: *x, d: *x, e: *x, f: *x}"
	s.do("POST", typeImportPath, key, body(tooMuch)).wantCode(400, "limit_reached", "several parts")
	s.do("GET", "/api/v1/event-type/b", key, "").want(404)
}
