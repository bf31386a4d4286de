package api

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/must"
)

func TestApplicationValidation(t *testing.T) {
	t.Parallel()
	s, key := startSvix(t, nil)
	for body, location := range map[string]string{
		`{"name":"a"} x`:         "body",
		`{"name":""}`:            "body.name",
		`{"name":null}`:          "body.name",
		`{"name":"a\u0008"}`:     "body.name",
		`{"uid":""}`:             "body.uid",
		`{"uid":"app_1"}`:        "body.uid",
		`{"uid":"é"}`:            "body.uid",
		`{"rateLimit":0}`:        "body.rateLimit",
		`{"throttleRate":65536}`: "body.throttleRate",
		`{"metadata":{"a":1}}`:   "body.metadata.a",

		`{"metadata":{"a":"` + strings.Repeat("x", 4089) + `"}}`: "body.metadata",
		"{" + strings.Repeat(`"a":1,`, 4096) + `"name":"a"}`:     "body",
	} {
		s.do("POST", "/api/v1/app", key, body).wantInvalid(location)
		s.do("PATCH", "/api/v1/app/shop", key, body).wantInvalid(location)
	}
	s.do("GET", "/api/v1/app?limit=251", key, "").wantInvalid("query.limit")
	s.do("GET", "/api/v1/app?order=up", key, "").wantCode(400, "generic_error", "order")
	s.do("PATCH", "/api/v1/app/shop", key, `{"throttleRate":2}`).wantParts(200, `"rateLimit":2`, `"name":"Shop"`)
	s.do("PATCH", "/api/v1/app/shop", key, `{"throttleRate":null,"rateLimit":3}`).wantParts(200, `"throttleRate":3`)
	s.do("PATCH", "/api/v1/app/shop", key, `{"throttleRate":null}`).wantParts(200, `"rateLimit":null`)
}

func TestImportKeepsApplicationIDAndTime(t *testing.T) {
	t.Parallel()
	s, key := startSvix(t, nil)
	const path, created = "/api/v1/import/app/", `"createdAt":"2025-12-18T16:00:04.123Z"`
	s.do("PUT", path+foreignAppID, key, `{"name":"a",`+created+`}`).wantParts(201, foreignAppID, created)
	s.do("PUT", path+foreignAppID, key, `{"name":"b"}`).wantParts(200, foreignAppID, created, `"name":"b"`)
	s.do("PUT", path+foreignAppID, key, `{"name":"b","uid":"shop"}`).wantCode(409, "conflict")
	s.do("PUT", path+"shop", key, `{"name":"b"}`).wantInvalid("path.app_id")
}

func TestEventTypePagesPassNamesWithADash(t *testing.T) {
	t.Parallel()
	s, key := startSvix(t, nil)
	want := []string{"--a", "-b", "c"}
	for _, name := range want {
		s.do("PUT", "/api/v1/event-type/"+name, key, `{"description":"","schemas":{"1":{}}}`).want(201)
	}
	var got []string
	page := map[string]any{"iterator": ""}
	for _, link := range []string{"iterator", "iterator", "iterator", "prevIterator", "prevIterator"} {
		a := s.do("GET", "/api/v1/event-type?limit=1&iterator="+page[link].(string), key, "")
		a.wantParts(200, `"schemas":null`)
		page = a.want(200)
		got = append(got, page["data"].([]any)[0].(map[string]any)["name"].(string))
	}
	if want = append(want, "-b", "--a"); !slices.Equal(got, want) {
		t.Errorf("forward and back: %q, want %q", got, want)
	}
}

func TestFlaggedEventTypeLooksAbsent(t *testing.T) {
	t.Parallel()
	s, key := startSvix(t, nil)
	const path = "/api/v1/event-type/new"
	token := s.portalToken(key, "shop", "")
	absent := s.do("GET", path, token, "").body
	s.do("PUT", path, key, `{"description":"","featureFlags":["beta"]}`).want(201)
	s.do("GET", path, token, "").wantParts(404, absent)
	s.do("GET", "/api/v1/event-type", token, "").wantParts(200, `"data":[],"iterator":null`)
	s.do("GET", path, s.portalToken(key, "shop", `{"featureFlags":["beta"]}`), "").want(200)
}

func TestSchemasAreCheckedWithoutLoadingReferences(t *testing.T) {
	t.Parallel()
	s, key := startSvix(t, nil)
	r := startReceiver(t, 200)
	s.do("PUT", "/api/v1/event-type/a", key, `{"description":""}`).want(201)
	set := func(schema string) *response {
		return s.do("PATCH", "/api/v1/event-type/a", key, `{"schemas":{"1":`+schema+`}}`)
	}
	for _, schema := range []string{
		`true`, `{"pattern":"^(?!x)"}`, `{"$schema":"` + r.url + `","$ref":"` + r.url + `"}`,
		`{"$schema":"http://json-schema.org/draft-04/schema#","minimum":1,"exclusiveMinimum":true}`,
		`{"$ref":"#/definitions/Page«Order Item»"}`,
	} {
		set(schema).wantParts(200, schema)
	}
	for _, schema := range []string{`1`, `null`, `{"type":"thing"}`, `{"properties":{"a":{"required":1}}}`} {
		set(schema).wantInvalid("body.schemas.1")
	}
	set(`{"allOf":[1`+strings.Repeat(",1", 10_000)+`]}`).wantParts(422, "/allOf/0 must be a schema")
	set(strings.Repeat(`{"not":`, 128) + "true" + strings.Repeat("}", 128)).wantInvalid("body.schemas")
	if len(r.got) > 0 {
		t.Error("the server requested a schema's URL")
	}
}

func TestListOfApplicationsExcludesByTheirEndpoints(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, nil)
	key := s.trustedKey()
	const on, off, play = `{"url":"https://your-app.com/"}`, `{"url":"https://your-app.com/","disabled":true}`, `{"url":"https://play.svix.com/in/a/"}`
	for name, endpoints := range map[string][]string{"none": nil, "off": {off}, "play": {play}, "mixed": {off, play, on}} {
		s.do("PUT", "/api/v1/app/"+name, key, `{"name":"`+name+`"}`).want(201)
		for _, endpoint := range endpoints {
			s.do("POST", "/api/v1/app/"+name+"/endpoint", key, endpoint).want(201)
		}
	}
	f := func(query, want string) {
		t.Helper()
		var names []string
		for page := (map[string]any{"iterator": ""}); page["done"] != true; {
			page = s.do("GET", "/api/v1/app?limit=1&"+query+"&iterator="+page["iterator"].(string), key, "").want(200)
			names = append(names, valuesOf(page, "data", "name")...)
		}
		slices.Sort(names)
		must.Equal(t, query, strings.Join(names, " "), want)
	}
	f("exclude_apps_with_no_endpoints=false", "mixed none off play")
	f("exclude_apps_with_no_endpoints=true", "mixed off play")
	f("exclude_apps_with_disabled_endpoints=true", "mixed none play")
	f("exclude_apps_with_svix_play_endpoints=true&exclude_apps_with_no_endpoints=true", "mixed off")
	s.do("GET", "/api/v1/app?exclude_apps_with_no_endpoints=maybe", key, "").wantParts(400, "exclude_apps_with_no_endpoints")
}

func TestInboxKeepsTenOldURLsForADay(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	s.do("POST", "/api/v1/inbox", key, `{"uid":"in","provider":"none"}`).want(201)
	const rotate = "/ingest/api/v1/source/in/token/rotate"
	for range 10 {
		s.do("POST", rotate, key, "{}").want(200)
	}
	s.do("POST", rotate, key, "{}").wantParts(400, "10 earlier URLs")
	end, err := time.Parse(time.RFC3339, s.do("GET", "/api/v1/inbox/in", key, "").want(200)["oldUrlExpiresAt"].(string))
	must.NoError(t, err)
	must.Equal(t, "the grace period", time.Until(end).Round(time.Hour), 24*time.Hour)
	s.do("POST", rotate, key, `{"gracePeriodSeconds":0}`).want(200)
}
