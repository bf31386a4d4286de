package svixtest

import (
	"strings"
	"testing"
)

const schemas = `{"1":{"type":"object","properties":{"id":{"type":"string"}},"required":["id"]}}`

func TestCase54EventTypePatchChangesOnlyNamedFields(t *testing.T) {
	_, org := serve(t)
	org.newEventTypes("a")
	org.child("/event-type", "a").checkPatches(`{"description":"Other"}`, `{"schemas":`+schemas+`}`,
		`{"featureFlag":"beta"}`, `{"deprecated":true}`, `{"archived":true}`, `{}`, `{"archived":false}`,
		`{"schemas":null}`, `{"featureFlag":null}`)
	org.patch("/event-type/b", `{}`).notFound()
	org.put("/event-type/b", `{"description":"One","deprecated":true}`).is(201).has(`{"name":"b","deprecated":true}`)
	org.put("/event-type/b", `{"description":"Two"}`).is(200).has(`{"description":"Two","deprecated":false}`)
}

func TestCase55EventTypeIsCreatedArchivedAndExpunged(t *testing.T) {
	s, org := serve(t)
	types := org.child("", "event-type")
	created := types.post("", `{"name":"a.b","description":"One","schemas":%s}`, schemas).is(201)
	created.has(`{"name":"a.b","description":"One","archived":false,"deprecated":false,"schemas":%s}`, schemas)
	types.read("/a.b").hasFields(created.object)
	types.read("?with_content=true").only().hasFields(created.object)
	types.read("").only().has(`{"schemas":null}`)
	s.newOrg().get("/event-type/a.b").notFound()
	types.post("", `{"name":"a.b","description":"Two"}`).fails(409, "event_type_exists")
	types.post("", `{"name":"a b","description":"Two"}`).invalid("body", "name")

	types.delete("/a.b").is(204)
	types.read("").lists()
	types.read("?include_archived=true").only().has(`{"archived":true}`)
	types.post("", `{"name":"a.b","description":"Two"}`).is(201).has(`{"description":"Two","archived":false,"schemas":null}`)
	types.delete("/a.b?expunge=true").is(204)
	types.get("/a.b").notFound()
	types.read("?include_archived=true").lists()
}

func TestCase56FeatureFlagHidesEventTypeFromCustomers(t *testing.T) {
	_, org := serve(t)
	org.newEventTypes("a", "b", "c")
	org.patch("/event-type/b", `{"featureFlag":"beta"}`).is(200)
	org.patch("/event-type/c", `{"featureFlag":"gold"}`).is(200)
	app := org.newApp()
	plain, gold := org.as(app.customerToken()), org.as(app.customerToken(`"featureFlags":["gold","other"]`))
	org.read("/event-type").lists("a", "b", "c")
	plain.checkPaging("/event-type?", []string{"a"}, 1)
	gold.checkPaging("/event-type?", []string{"a", "c"}, 1)
	gold.read("/event-type/c")
	gold.get("/event-type/b").notFound()
	plain.get("/event-type/c").notFound()
}

func TestCase57EventTypeListAscendsByName(t *testing.T) {
	_, org := serve(t)
	names := strings.Fields("a a.b a.b.c ab b c d e f g")
	org.newEventTypes(reversed(names)...)
	org.checkPaging("/event-type?", names, 1, 6, 10, 50)
}

func TestCase58InvalidSchemaIsRefused(t *testing.T) {
	_, org := serve(t)
	org.newEventTypes("a")
	for _, schema := range []string{`{"type":"nothing"}`, `{"required":"id"}`, `{"properties":{"id":7}}`, `"text"`} {
		body := `{"name":"b","description":"d","schemas":{"1":` + schema + `}}`
		org.do("POST", "/event-type", body).invalid("body", "schemas")
		org.do("PUT", "/event-type/a", body).invalid("body", "schemas")
		org.do("PATCH", "/event-type/a", body).invalid("body", "schemas")
	}
	org.read("/event-type?with_content=true").only().has(`{"schemas":null}`)
}
