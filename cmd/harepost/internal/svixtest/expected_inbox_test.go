package svixtest

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/expected"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

// TestIngestAPIIsAsExpected lists what the routes below /ingest/api/v1 do, which have no document.
func TestIngestAPIIsAsExpected(t *testing.T) {
	s, _ := serve(t, svixuser.Retries("1h"))
	o := &observer{t: t, server: s, target: svixuser.UnusedURL, items: expected.Items{}}
	o.samples = expected.Samples{Opaque: opaqueFields, Enums: []string{"type"}}
	o.stored = []*scene{o.newScene(), o.newScene()}
	o.stored[0].full = true
	for _, stored := range o.stored {
		stored.value("{forward}")
	}
	for _, r := range ingestRoutes() {
		o.observeRoute(r)
	}
	o.items.AddSamples(&o.samples)
	expected.File(t, "ingest-api.txt", o.items.String())
}

// sourceTypes are the types of a source that has a secret.
const sourceTypes = "stripe github shopify slack zoom meta hubspot svix beehiiv brex clerk guesty incident-io " +
	"lithic nash open-ai pleo psi-fi render replicate resend safebase sardine stych"

// endpointOfSource matches the routes of an application's endpoints that a source has too.
var endpointOfSource = regexp.MustCompile(`^\w+ /app/\{app\}/endpoint(/\{endpoint\}(/secret|/secret/rotate|/headers|/transformation)?)?$`)

func ingestRoutes() []route {
	const source = " /source/{source}"
	bodies := []string{
		`{"name":"Ads","uid":"ads","metadata":{"team":"billing"},"type":"meta","config":{"secret":"a","verifyToken":"b"}}`,
		`{"name":"Forms","type":"generic-webhook"}`,
	}
	var typed []string
	for name := range strings.FieldsSeq(sourceTypes) {
		typed = append(typed, fmt.Sprintf(`{"name":"Hooks","type":%q,"config":{"secret":%s}}`, name, exampleSecret))
	}
	routes := []route{
		{name: "GET /source", query: orderQuery},
		{name: "POST /source", bodies: append(bodies, typed...)},
		{name: "GET" + source},
		{name: "PUT" + source, bodies: bodies},
		{name: "PATCH" + source, bodies: bodies},
		{name: "DELETE" + source},
		{name: "POST" + source + "/token/rotate"},
		{name: "GET" + source + "/log"},
		{name: "POST" + source + "/dashboard", bodies: []string{`{"expiry":3600,"readOnly":true}`, ``}},
	}
	belowSource := strings.NewReplacer(" /app/{app}", source, "{endpoint}", "{forward}")
	for _, r := range svixRoutes() {
		if endpointOfSource.MatchString(r.name) {
			r.name = belowSource.Replace(r.name)
			routes = append(routes, r)
		}
	}
	return routes
}

// TestInboxURLsAreAsExpected lists the responses to each form of an inbox's public URL. The test of
// a release's data calls the URLs that the release has issued.
//
//	POST /in/{token}/: signed 200, signed has X-Harepost-Message, unsigned 401
func TestInboxURLsAreAsExpected(t *testing.T) {
	s, _ := serve(t)
	scene, items := newScene(s, svixuser.UnusedURL), expected.Items{}
	const body = `{"action":"opened"}`
	call := func(item, label string, public svixuser.Resource, method, suffix string, headers ...string) {
		res, err := public.Try(method, suffix, body, headers...)
		must.NoError(t, err)
		items.Add(item, fmt.Sprint(label, " ", res.Status))
		for _, name := range []string{"X-Harepost-Message", "X-Harepost-Duplicate"} {
			if res.Header.Get(name) != "" {
				items.Add(item, label+" has "+name)
			}
		}
	}
	token := regexp.MustCompile(`/[a-z0-9]+$`)
	public := scene.org.At(scene.call("GET", "/source/{source}", "").Text("ingestUrl"))
	path := token.ReplaceAllString(public.Path, "/{token}")
	for _, method := range []string{"POST", "PUT", "GET"} {
		for _, suffix := range []string{"", "/", "?a=b", "/?a=b"} {
			item := method + " " + path + suffix
			signed := svixuser.GitHubHeaders("a", method+suffix, body)
			call(item, "unsigned", public, method, suffix)
			call(item, "signed", public, method, suffix, signed...)
			call(item, "repeated", public, method, suffix, signed...)
		}
	}
	signed := svixuser.GitHubHeaders("a", "", body)
	call("POST "+path, "unknown token", public, "POST", "a", signed...)
	scene.call("POST", "/source/{source}/token/rotate", "")
	call("POST "+path, "just replaced", public, "POST", "", signed...)
	scene.call("DELETE", "/source/{source}", "")
	call("POST "+path, "deleted", public, "POST", "", signed...)
	expected.File(t, "inbox-urls.txt", items.String())
}
