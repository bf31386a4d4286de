package api

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/must"
)

const (
	shopPath   = "/api/v1/app/shop"
	erpPath    = shopPath + "/endpoint/erp"
	shopSecret = "whsec_AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="
)

// A shopFixture is a trusted account with the application "shop" and its endpoint "erp".
type shopFixture struct {
	*testServer
	key      string
	receiver *receiver
}

func startShop(t testing.TB) *shopFixture {
	t.Helper()
	s := &shopFixture{receiver: startReceiver(t, 200), testServer: startServer(t, Options{}, ownEndpoints(nil))}
	s.key = s.trustedKey()
	s.do("POST", "/api/v1/app", s.key, `{"name":"Shop","uid":"shop"}`).want(201)
	s.do("POST", shopPath+"/endpoint", s.key, s.endpointBody(`"uid":"erp"`)).want(201)
	return s
}

// endpointBody returns an endpoint with the receiver's URL and further fields.
func (s *shopFixture) endpointBody(more string) string {
	return `{"url":"` + s.receiver.url + `",` + more + `}`
}

// customerToken returns a token of the application. capabilities is a JSON list, or null for all.
func (s *shopFixture) customerToken(capabilities string) string {
	s.t.Helper()
	return s.portalToken(s.key, "shop", `{"capabilities":`+capabilities+`}`)
}

func TestEndpointValidationNamesField(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	before := s.do("GET", shopPath+"/endpoint", s.key, "").body
	for _, c := range []struct{ field, value string }{
		{"url", `null`}, {"url", `7`}, {"url", `""`}, {"url", `"ftp://localhost"`}, {"url", `"http://a b@localhost"`},
		{"url", `"http://a@b@localhost/@c"`}, {"url", `"http://***@localhost"`}, {"url", `"http://localhost:0"`},
		{"url", `"http://` + strings.Repeat("u", 8192) + `@localhost"`},
		{"uid", `"ep_1"`}, {"uid", `"a/b"`}, {"description", `"\u0000"`}, {"disabled", `1`}, {"version", `0`},
		{"rateLimit", `0`}, {"throttleRate", `65536`}, {"metadata", `[1]`},
		{"filterTypes", `[]`}, {"eventTypes", `["unknown"]`},
		{"channels", `[]`}, {"channels", `["a","b","c","d","e","f","g","h","i","j","k"]`},
	} {
		body := s.endpointBody(`"` + c.field + `":` + c.value)
		s.do("POST", shopPath+"/endpoint", s.key, body).wantInvalid("body." + c.field)
		s.do("PUT", erpPath, s.key, body).wantInvalid("body." + c.field)
		s.do("PATCH", erpPath, s.key, body).wantInvalid("body." + c.field)
	}
	s.do("POST", shopPath+"/endpoint", s.key, s.endpointBody(`"secret":"whsec_AAAA"`)).wantInvalid("body.secret")
	s.do("POST", erpPath+"/secret/rotate", s.key, `{"gracePeriodSeconds":604801}`).wantInvalid("body.gracePeriodSeconds")
	s.do("GET", shopPath+"/endpoint", s.key, "").wantParts(200, before)

	s.do("PATCH", erpPath, s.customerToken("null"), `{"filterTypes":[]}`).wantParts(200, `"eventTypes":null`)
}

func TestEndpointHeadersAreCheckedAndMatchInAnyCase(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	const path = erpPath + "/headers"
	for name, value := range map[string]string{
		"Svix-Id": `"1"`, "Webhook-Signature": `"1"`, "HOST": `"1"`, "a b": `"1"`,
		"X-Null": `null`, "X-Break": `"1\r\nX: 2"`, "X-Long": `"` + strings.Repeat("x", 4097) + `"`,
	} {
		s.do("PUT", path, s.key, `{"headers":{"`+name+`":`+value+`}}`).wantInvalid("body.headers." + name)
	}
	// Patches cannot add up to more than the limits.
	for count, size := range map[int]int{64: 1, 3: 4096} {
		var headers []string
		for i := range count + 1 {
			headers = append(headers, fmt.Sprintf(`"X-%d":"%s"`, i, strings.Repeat("x", size)))
		}
		s.do("PUT", path, s.key, `{"headers":{`+strings.Join(headers[1:], ",")+`}}`).want(204)
		s.do("PATCH", path, s.key, `{"headers":{`+headers[0]+`}}`).wantInvalid("body.headers")
	}
	s.do("PUT", path, s.key, `{"headers":{"X-A":"1","X-B":"1","X-C":"1","X-Api-KEY":"1"}}`).want(204)
	s.do("PATCH", path, s.key, `{"headers":{"x-a":"2","x-b":null},"deleteHeaders":["x-c"]}`).want(204)
	s.do("GET", path, s.key, "").wantParts(200, `{"headers":{"x-a":"2"},"sensitive":["X-Api-KEY"]}`)
}

func TestEndpointOutsideVerifiedDomainsNeedsTrustedAccount(t *testing.T) {
	t.Parallel()
	s := &shopFixture{testServer: startServer(t, Options{}, ownEndpoints(nil))}
	s.key = s.account()
	s.addVerifiedDomain(s.key, "example.com")
	s.do("POST", "/api/v1/app", s.key, `{"name":"Shop","uid":"shop"}`).want(201)
	id := s.do("PUT", erpPath, s.key, `{"uid":"erp","url":"https://erp.example.com"}`).want(201)["id"].(string)
	customer := s.customerToken("null")
	for _, target := range []string{"https://example.org", "https://127.0.0.1", "https://erp.internal", "http://erp.example.com"} {
		for _, c := range []struct{ method, path, token string }{
			{"POST", shopPath + "/endpoint", s.key}, {"POST", shopPath + "/endpoint", customer},
			{"PUT", erpPath, s.key}, {"PATCH", erpPath, customer},
			{"PUT", "/api/v1/import/app/shop/endpoint/" + id, s.key},
			{"POST", "/api/v1/operational-webhook/endpoint", s.key},
		} {
			got := s.do(c.method, c.path, c.token, `{"url":"`+target+`"}`)
			got.wantParts(422, `["body","url"]`)
			must.Equal(t, "advice to trust the account in "+got.body, strings.Contains(got.body, "trusted"), c.token != customer)
		}
	}
}

func TestEndpointURLCredentialsNeedCapability(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	const full, masked = `"url":"http://me:p%40ss@localhost/"`, `"url":"http://***@localhost/"`
	s.do("PATCH", erpPath, s.key, `{"url":"HTTP://me:p%40ss@LocalHost:80"}`).wantParts(200, full)
	token := s.customerToken(`["ViewBase","ManageEndpoint"]`)
	s.do("GET", shopPath+"/endpoint", token, "").wantParts(200, masked)
	s.do("PATCH", erpPath, token, `{`+masked+`}`).wantParts(200, masked)
	s.do("PATCH", erpPath, token, `{"url":"http://***@localhost/other"}`).wantInvalid("body.url")
	s.do("GET", erpPath, s.customerToken("null"), "").wantParts(200, full)
}

func TestEndpointImportKeepsIDAndReplaces(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	const id, path = "ep_371bd409BBnY7ILwr4csxLstxKj", "/api/v1/import/app/shop/endpoint/"
	const kept = `"createdAt":"2025-12-18T16:00:08.123Z"`
	s.do("POST", "/api/v1/event-type", s.key, `{"name":"old","description":"","archived":true}`).want(201)
	s.do("PUT", path+id, s.key, s.endpointBody(kept+`,"filterTypes":["old"]`)).wantParts(201, id, kept, `"eventTypes":["old"]`)
	body := s.endpointBody(kept + `,"secret":"` + shopSecret + `","headers":{"X-A":"1"}`)
	s.do("PUT", path+id, s.key, body).wantParts(200, id, kept)
	s.do("GET", shopPath+"/endpoint/"+id+"/secret", s.key, "").wantParts(200, shopSecret)
	s.do("GET", shopPath+"/endpoint/"+id+"/headers", s.key, "").wantParts(200, `{"headers":{"X-A":"1"},"sensitive":[]}`)
	s.do("PUT", path+"erp", s.key, body).wantInvalid("path.id")
}

func TestOperationalEndpointRoutes(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	const all = "/api/v1/operational-webhook/endpoint"
	const one = all + "/ops"
	s.do("GET", all, s.key, "").wantParts(200, `"data":[]`, `"done":true`)
	s.do("GET", one, s.key, "").want(404)
	s.do("POST", all, s.key, s.endpointBody(`"uid":"ops","filterTypes":["endpoint.disabled"]`)).want(201)
	s.do("PUT", one, s.key, s.endpointBody(`"uid":"ops","description":"pager"`)).want(200)
	s.do("GET", one, s.key, "").wantParts(200, "pager")
	s.do("GET", all, s.key, "").wantParts(200, "pager")
	s.do("POST", one+"/secret/rotate", s.key, `{"key":"`+shopSecret+`"}`).want(204)
	s.do("GET", one+"/secret", s.key, "").wantParts(200, shopSecret)
	s.do("PUT", one+"/headers", s.key, `{"headers":{"X-A":"1"}}`).want(204)
	s.do("GET", one+"/headers", s.key, "").wantParts(200, `"X-A":"1"`)
	s.do("GET", all+"/erp", s.key, "").want(404)
	s.do("GET", one, s.trustedKey(), "").want(404)
	s.do("DELETE", one, s.key, "").want(204)
	s.do("GET", one, s.key, "").want(404)
}

// walkPages follows one of a list's iterators from the given value, and returns the ids. It fails
// unless the list needs several pages and each is below 2 MiB.
func (s *shopFixture) walkPages(path, iterator, from string) (ids []string) {
	s.t.Helper()
	for pages := 1; ; pages++ {
		r := s.do("GET", path+"&iterator="+url.QueryEscape(from), s.key, "")
		page := r.want(200)
		var more []string
		for _, item := range page["data"].([]any) {
			more = append(more, item.(map[string]any)["id"].(string))
		}
		if iterator == "prevIterator" {
			ids, more = more, ids
		}
		ids = append(ids, more...)
		if len(r.body) > 2<<20 || page["done"] == true && pages == 1 {
			s.t.Fatalf("%s: page %d has %d bytes, done %v", path, pages, len(r.body), page["done"])
		}
		if page["done"] == true {
			return ids
		}
		from = page[iterator].(string)
	}
}

func TestLargeEndpointsAreListedInShortPages(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	want := []string{s.do("GET", erpPath, s.key, "").want(200)["id"].(string)}
	body := s.endpointBody(`"description":"` + strings.Repeat(`\u001f`, 60_000) + `"`)
	for range 7 {
		want = append(want, s.do("POST", shopPath+"/endpoint", s.key, body).want(201)["id"].(string))
	}
	const path = shopPath + "/endpoint?order=ascending"
	if got := s.walkPages(path, "iterator", ""); !slices.Equal(got, want) {
		t.Errorf("forward: %v, want %v", got, want)
	}
	if got := s.walkPages(path, "prevIterator", "-"+want[7]); !slices.Equal(got, want[:7]) {
		t.Errorf("back: %v, want %v", got, want[:7])
	}
}

func TestDeleteHeadersTakesAnyLegalName(t *testing.T) {
	t.Parallel()
	s, path := startShop(t), erpPath+"/headers"
	s.do("PUT", path, s.key, `{"headers":{"X+A!":"1"}}`).want(204)
	s.do("PATCH", path, s.key, `{"deleteHeaders":["x a"]}`).want(422)
	s.do("PATCH", path, s.key, `{"deleteHeaders":["x+a!"]}`).want(204)
	s.do("GET", path, s.key, "").wantParts(200, `"headers":{}`)
}

func TestRepeatedEndpointCreateGetsTheFirstResponse(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	create := func() *response {
		return s.do("POST", shopPath+"/endpoint", s.key, s.endpointBody(`"description":"a"`), "Idempotency-Key: one")
	}
	first := create()
	create().wantParts(201, first.body)
}
