package api

import (
	"fmt"
	"strings"
	"testing"

	"github.com/harepost/harepost/engine/fanout"
)

// nameList returns a JSON list of n different names, each with at least chars characters.
func nameList(n, chars int) string {
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprintf(`"%0*d"`, chars, i)
	}
	return "[" + strings.Join(names, ",") + "]"
}

// Each row is a field for which Svix's cloud, by its OpenAPI document, or its open source server has a
// limit or pattern. It has values at the wider of the two, and values beyond both.
//
// Both documents show no lower bounds in a PATCH, although the server refuses an empty name, the rate
// 0 and an empty list there. Harepost follows the server.
func TestSvixLimitsAreTheWiderOfCloudAndServer(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, nil).newSvixScene()
	const (
		app       = `PUT /app/shop {"name":"a","uid":"shop",%s}`
		newApp    = `POST /app {"name":"a",%s}`
		endpoint  = `POST /app/shop/endpoint {"url":"https://your-app.com/","disabled":true,%s}`
		patch     = `PATCH /app/shop/endpoint/erp {%s}`
		rotate    = `POST /app/shop/endpoint/erp/secret/rotate {%s}`
		replay    = `POST /app/shop/endpoint/erp/bulk-replay {"since":"2020-01-01T00:00:00Z",%s}`
		message   = `POST /app/shop/msg {"eventType":"a","payload":{},%s}`
		newType   = `POST /event-type {"description":"",%s}`
		eventType = `PUT /event-type/a {"description":"",%s}`
		portal    = `POST /auth/app-portal-access/shop {%s}`
		expire    = `POST /auth/app/shop/expire-all {%s}`
	)
	text := func(n int) string { return `"` + strings.Repeat("a", n) + `"` }
	nested := func(n int) string { return `{"1":` + strings.Repeat(`{"not":`, n-1) + "true" + strings.Repeat("}", n) }
	type values = []string
	names, badNames := values{`"aZ0-_."`, text(256)}, values{`""`, `"a:b"`, `"a b"`, text(257)}
	channels := values{`["project:123","+49.30-a_Z"]`, nameList(10, 256)}
	badChannels := values{`[]`, `["a/b"]`, `["a b"]`, nameList(11, 1), nameList(1, 257)}
	rates, badRates := values{"1", "65535"}, values{"0", "65536"}
	metadata, badMetadata := values{`{"a":` + text(4088) + `}`}, values{`{"a":` + text(4089) + `}`}
	for _, row := range []struct {
		request, field string
		valid, invalid values
	}{
		{app, "name", values{`"a"`, text(10_000)}, values{`""`}},
		{app, "throttleRate", rates, badRates},
		{app, "metadata", metadata, badMetadata},
		{newApp, "uid", names, badNames},
		{endpoint, "uid", names, badNames},
		{endpoint, "channels", channels, badChannels},
		{endpoint, "eventTypes", values{`["order.paid"]`}, values{`[]`}},
		{endpoint, "throttleRate", rates, badRates},
		{endpoint, "version", rates, badRates},
		{endpoint, "metadata", metadata, badMetadata},
		{endpoint, "headers", values{`{"a":` + text(4096) + `}`}, values{`{"a":` + text(4097) + `}`}},
		{patch, "channels", channels, badChannels},
		{patch, "throttleRate", rates, badRates},
		{rotate, "gracePeriodSeconds", values{"0", "604800"}, values{"-1", "604801"}},
		{replay, "channel", values{`"project:1+2"`, text(256)}, values{`"a/b"`}},
		{replay, "status", values{"0", "4"}, values{"5"}},
		{replay, "statusCodeClass", values{"0", "500"}, values{"600"}},
		{message, "eventId", names, badNames},
		{message, "eventType", names, badNames},
		{message, "channels", channels, badChannels},
		{newType, "name", names, badNames},
		{eventType, "featureFlag", names, badNames},
		{eventType, "featureFlags", values{`[]`, nameList(100, 256)}, values{`["a b"]`}},
		{eventType, "groupName", values{text(256), `"a b"`}, values{"1", text(257)}},
		{eventType, "schemas", values{
			`{"1":{"minimum":0,"exclusiveMinimum":true,"properties":{"a":{"maximum":1,"exclusiveMaximum":false,"nullable":true}}}}`,
			`{"1":{"$schema":"http://json-schema.org/draft-04/schema#","exclusiveMinimum":0,"required":[],"items":true}}`,
			`{"1":{"$schema":"https://json-schema.org/draft/2020-12/schema","items":[{}],"deprecated":"soon","exclusiveMaximum":true}}`,
			`{"1":{"$schema":"draft-07"}}`, `{"1":{"description":` + text(300<<10) + `}}`, nested(128),
		}, values{`{"1":{"exclusiveMinimum":"0"}}`, `{"1":{"type":"file"}}`, nested(129)}},
		{portal, "expiry", values{"3600", "604800"}, values{"3599", "604801"}},
		{portal, "sessionId", values{text(64), `"a@b_c-d"`}, nil},
		{portal, "featureFlags", values{`[]`, nameList(25, 256), nameList(100, 1)}, values{`["a b"]`}},
		{expire, "expiry", values{"0", "259200"}, nil},
		{expire, "sessionIds", values{nameList(1000, 64)}, nil},
	} {
		request := strings.SplitN(row.request, " ", 3)
		for i, value := range append(row.valid, row.invalid...) {
			a := s.do(request[0], "/api/v1"+request[1], s.key, fmt.Sprintf(request[2], `"`+row.field+`":`+value))
			if refused := a.status == 422 && strings.Contains(a.body, `["body","`+row.field); i < len(row.valid) && !a.want2xx() || i >= len(row.valid) && !refused {
				t.Errorf("%s with the %s %.100s: %d %.200s", a.what, row.field, value, a.status, a.body)
			}
		}
	}
}

func TestSvixFiltersAcceptWhatCloudOrServerAccepts(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, nil).newSvixScene()
	get := func(path string) *response { return s.do("GET", "/api/v1"+path, s.key, "") }
	last := strings.Replace(nameList(9, 1), "]", `,"project:1+2"]`, 1)
	id := s.do("POST", shopPath+"/msg", s.key, `{"eventType":"a","payload":{},"channels":`+last+`}`).want(202)["id"].(string)
	get("/app/shop/msg?channel=project%3A1%2B2").wantParts(200, id, last)
	get("/app/shop/msg?channel=project%3A1").wantParts(200, `"data":[]`)
	for _, list := range []string{"/app/shop/endpoint/erp/msg", "/app/shop/attempt/endpoint/erp", "/app/shop/attempt/msg/order-1"} {
		get(list).wantParts(200, s.ids["msg"])
		get(list+"?status=4").wantParts(200, `"data":[]`, `"done":true`)
		get(list+"?limit=0").wantParts(200, `"data":[]`, `"done":false`)
	}
	get("/app?limit=0").wantParts(200, `"data":[]`, `"done":false`)
	get("/app/"+s.others["app"]+"/endpoint?limit=0").wantParts(200, `"data":[]`, `"done":true`)
}

func TestAnyOfAnEventTypesFlagsShowsIt(t *testing.T) {
	t.Parallel()
	s, key := startSvix(t, nil)
	const path = "/api/v1/event-type/a"
	first, second, other := s.portalToken(key, "shop", `{"featureFlags":["a"]}`), s.portalToken(key, "shop", `{"featureFlags":["b"]}`), s.portalToken(key, "shop", `{"featureFlags":["c"]}`)
	s.do("PUT", path, key, `{"description":"","featureFlags":["a","b"],"groupName":"Orders"}`).want(201)
	s.do("PATCH", path, key, `{"description":"new"}`).want(200)
	s.do("GET", path, first, "").wantParts(200, `"featureFlag":"a","featureFlags":["a","b"],"groupName":"Orders"`)
	s.do("GET", path, second, "").want(200)
	s.do("GET", path, other, "").want(404)
	s.do("PATCH", path, key, `{"featureFlag":"a","groupName":null}`).wantParts(200, `"featureFlags":["a"],"groupName":null`)
	s.do("GET", path, second, "").want(404)
}

func TestRefusedURLHasThePhrasesOfSvix(t *testing.T) {
	t.Parallel()
	const scheme, httpsOnly = "must be http or https", "endpoint_https_only"
	strict, plain := startServer(t, Options{Svix: SvixOptions{HTTPSOnly: true}}, nil).newSvixScene(), startServer(t, Options{}, nil)
	for _, request := range []string{"POST /app/shop/endpoint", "PUT /app/shop/endpoint/erp", "PATCH /app/shop/endpoint/erp", "POST /operational-webhook/endpoint"} {
		method, path, _ := strings.Cut(request, " ")
		for url, phrase := range map[string]string{
			"ftp://your-app.com/": scheme, "mailto:me@your-app.com": scheme, "localhost:3000/hook": scheme,
			"http://your-app.com/": httpsOnly, "https://your-app.com:99999/": "port",
		} {
			a := strict.do(method, "/api/v1"+path, strict.key, `{"url":"`+url+`"}`)
			a.wantParts(422, `"loc":["body","url"]`, `"type":"value_error"`, phrase)
			if strings.Contains(a.body, scheme) != (phrase == scheme) || strings.Contains(a.body, httpsOnly) != (phrase == httpsOnly) {
				t.Errorf("%s for %s: %s has the phrase of another mistake", request, url, a.body)
			}
		}
	}
	plain.do("POST", "/api/v1/operational-webhook/endpoint", plain.account(), `{"url":"http://your-app.com/"}`).wantParts(422, "trusted account", httpsOnly)
}

func TestWholeOpenAPIDocumentIsRefusedAsSchema(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, nil)
	key := s.account()
	const document = `{"openapi":"3.1.0","info":{"title":"a"},"webhooks":{}}`
	const path, advice = "/api/v1/event-type/", "harepost event-types import"
	s.do("PUT", path+"a", key, `{"description":"","schemas":{"1":{"properties":{"openapi":{}}}}}`).want(201)
	s.do("PUT", path+"a", key, `{"description":"","schemas":{"1":{"openapi":"3.1.0","$ref":"#/components/a","components":{"a":{}}}}}`).want(200)
	for _, schemas := range []string{`{"1":` + document + `}`, `{"1":{},"2":{"swagger":"2.0"}}`, document} {
		s.do("POST", path, key, `{"name":"b","description":"","schemas":`+schemas+`}`).wantParts(422, advice)
		s.do("PUT", path+"b", key, `{"description":"","schemas":`+schemas+`}`).wantParts(422, advice)
		s.do("PATCH", path+"a", key, `{"schemas":`+schemas+`}`).wantParts(422, advice)
	}

	k, err := s.engine.AuthenticateKey([]byte(key))
	if err == nil {
		_, err = s.engine.Catalog().CreateEventType(t.Context(), k.Account, fanout.EventType{Name: "old", Schemas: []byte(`{"1":` + document + `}`)})
	}
	if err != nil {
		t.Fatal(err)
	}
	s.do("PATCH", path+"old", key, `{"description":"new"}`).wantParts(200, document)
	s.do("PUT", path+"old", key, s.do("GET", path+"old", key, "").body).wantParts(200, document)
	s.do("PATCH", path+"old", key, `{"schemas":{"1":{}}}`).want(200)
}
