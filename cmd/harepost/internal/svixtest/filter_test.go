package svixtest

import (
	"strings"
	"testing"

	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

// sendPayload creates a message with a payload, and further members of the request.
func sendPayload(app svixuser.Resource, payload string, members ...string) svixuser.Resource {
	app.T.Helper()
	return app.Create("/msg", 202, append(members, `"eventType":"a"`, `"payload":`+payload)...)
}

func TestFilterSkipsAnEndpointAndTheMessageSaysWhy(t *testing.T) {
	s, org := serve(t)
	app, ep, r := svixuser.Subscribe(org, 200)
	const filter = `{"data":{"id":9007199254740993}}`
	ep.Put("/filter", `{"filter":%s}`, filter).Is(204)
	ep.Put("", `{"url":%q}`, r.URL).Is(200).Has(`{"features":["filter"]}`) // as Svix's libraries replace it
	passing, neighbor := sendPayload(app, `{"id":9007199254740993}`), sendPayload(app, `{"id":9007199254740992}`)
	org.Settle()
	must.Equal(t, "filtered", org.Metric("harepost_deliveries_filtered_total"), 1)
	s.restart()

	r.Got(passing)
	ep.Read("/filter").Mentions(filter)
	wantStatus(app, neighbor, "skipped", `{"skipped":1}`)
	neighbor.Read("/endpoint?with_skipped=true").Only().Has(`{"id":%q,"skipped":"filter"}`, ep.ID)
	ep.Post("/filter/simulate", `{"msgId":%q}`, neighbor.ID).Is(200).Has(`{"matches":false,"field":"data.id"}`)
	ep.Post("/filter/simulate", `{"msgId":%q,"filter":{"topic":"a"}}`, neighbor.ID).Is(200).Has(`{"matches":true,"field":null}`)

	s.runTask(ep, "/replay-missing", "")
	org.Settle()
	r.Got(passing)
	ep.Delete("/filter").Is(204)
	s.runTask(ep, "/replay-missing", "")
	org.Settle()
	r.Got(passing, neighbor)
}

func TestInvalidFilterLeavesTheStoredOne(t *testing.T) {
	_, org := serve(t)
	ep := org.NewApp().NewEndpoint(svixuser.UnusedURL)
	ep.Put("/filter", `{"filter":{"topic":"a"}}`).Is(204)
	ep.Put("/filter", `{"filter":{"data":{"n":{"$gtee":1}}}}`).Invalid("body", "filter").Mentions("did you mean $gte?")
	ep.Put("/filter", `{"filter":{"topic":%q}}`, strings.Repeat("a", 9000)).Invalid("body", "filter").Mentions("8192")
	ep.Put("/filter", `{"topic":"b"}`).Invalid("body", "filter")
	ep.Read("/filter").Has(`{"filter":{"topic":"a"}}`)
}

func TestMisspelledFilterIsRefusedUnlessItIsLiteralOrStored(t *testing.T) {
	_, org := serve(t)
	_, ep, r := svixuser.Subscribe(org, 200)
	const sample = `"eventType":"a","payload":{"n":"5"}`
	for filter, spelling := range map[string]string{
		`{"topic":["a","b"]}`: "$in", `{"topic":"order.*"}`: "$startsWith", `{"data":{"a.b":{"gte":1}}}`: "$gte",
		`{"metadata":{"channels":{"$in":["eu"]}}}`: "$or", `{"time":{"$gte":"2030-01-31T09:00:00+09:00"}}`: "2030-01-31T00:00:00Z",
	} {
		ep.Put("/filter", `{"filter":%s}`, filter).Invalid("body", "filter").Mentions(spelling)
		ep.Post("/filter/simulate", `{"filter":%s,%s}`, filter, sample).Invalid("body", "filter").Mentions(spelling)
		ep.Put("/filter", `{"filter":%s,"literal":true}`, filter).Is(204)
		ep.Put("/filter", `{"filter":%s}`, filter).Is(204)
		ep.Put("", `{"url":%q}`, r.URL).Is(200)
		ep.Read("/filter").Has(`{"filter":%s}`, filter)
		ep.Post("/filter/simulate", `{%s}`, sample).Is(200).Has(`{"matches":false}`)
	}
	ep.Post("/filter/simulate", `{"filter":{"data":{"n":5}},%s}`, sample).Is(200).
		Has(`{"field":"data.n","reason":"data.n is text, and the filter compares it with a number"}`)
}

func TestFilterWithDottedKeyIsAcceptedWithWarning(t *testing.T) {
	_, org := serve(t)
	app, ep, r := svixuser.Subscribe(org, 200)
	const (
		filter   = `{"data":{"user.id":7}}`
		warnings = `["the filter's name \"user.id\" is no path, and matches only a key with that dot: for nested fields write {\"user\":{\"id\":…}}"]`
	)
	ep.Post("/filter/simulate", `{"filter":%s,"eventType":"a","payload":{"user.id":7}}`, filter).Is(200).
		Has(`{"matches":true,"warnings":%s}`, warnings)
	stored := ep.Put("/filter", `{"filter":%s}`, filter).Is(204)
	stored.Require(strings.Contains(stored.Header.Get("X-Harepost-Warning"), "no path"), "want a warning")
	ep.Read("/filter").Has(`{"filter":%s,"warnings":%s}`, filter, warnings)

	dotted := sendPayload(app, `{"user.id":7}`)
	sendPayload(app, `{"user":{"id":7}}`)
	org.Settle()
	r.Got(dotted)

	ep.Put("/filter", `{"filter":{"data.user.id":7}}`).Invalid("body", "filter").Mentions("with a dot")
	stored = ep.Put("/filter", `{"filter":{"data":{"user":{"id":7}}}}`).Is(204)
	must.Equal(t, "the header without a dot", stored.Header.Get("X-Harepost-Warning"), "")
	must.Equal(t, "the warnings without a dot", ep.Read("/filter").Object["warnings"], nil)
}
