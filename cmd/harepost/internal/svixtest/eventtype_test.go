package svixtest

import (
	"strings"
	"testing"

	"github.com/harepost/harepost/test/svixuser"
)

func TestCase54EventTypePatchChangesOnlyNamedFields(t *testing.T) {
	_, org := serve(t)
	org.NewEventTypes("a")
	org.Child("/event-type", "a").CheckPatches(`{"description":"Other"}`, `{"schemas":`+svixuser.Schemas+`}`,
		`{"featureFlag":"beta"}`, `{"deprecated":true}`, `{"archived":true}`, `{}`, `{"archived":false}`,
		`{"schemas":null}`, `{"featureFlag":null}`)
	org.Patch("/event-type/b", `{}`).NotFound()
	org.Put("/event-type/b", `{"description":"One","deprecated":true}`).Is(201).Has(`{"name":"b","deprecated":true}`)
	org.Put("/event-type/b", `{"description":"Two"}`).Is(200).Has(`{"description":"Two","deprecated":false}`)
}

func TestCase55EventTypeIsCreatedArchivedAndExpunged(t *testing.T) {
	s, org := serve(t)
	types := org.Child("", "event-type")
	created := types.Post("", `{"name":"a.b","description":"One","schemas":%s}`, svixuser.Schemas).Is(201)
	created.Has(`{"name":"a.b","description":"One","archived":false,"deprecated":false,"schemas":%s}`, svixuser.Schemas)
	types.Read("/a.b").HasFields(created.Object)
	types.Read("?with_content=true").Only().HasFields(created.Object)
	types.Read("").Only().Has(`{"schemas":null}`)
	s.newOrg().Get("/event-type/a.b").NotFound()
	types.Post("", `{"name":"a.b","description":"Two"}`).Fails(409, "event_type_exists")
	types.Post("", `{"name":"a b","description":"Two"}`).Invalid("body", "name")

	types.Delete("/a.b").Is(204)
	types.Read("").Lists()
	types.Read("?include_archived=true").Only().Has(`{"archived":true}`)
	types.Post("", `{"name":"a.b","description":"Two"}`).Is(201).Has(`{"description":"Two","archived":false,"schemas":%s}`, svixuser.Schemas)
	types.Delete("/a.b?expunge=true").Is(204)
	types.Get("/a.b").NotFound()
	types.Read("?include_archived=true").Lists()
}

func TestArchiveStatusSelectsEventTypesInPlaceOfIncludeArchived(t *testing.T) {
	_, org := serve(t)
	org.Post("/event-type", `{"name":"new","description":"New"}`).Is(201)
	org.Post("/event-type", `{"name":"old","description":"Old","archived":true}`).Is(201)
	org.Read("/event-type?archive_status=archived").Only().Has(`{"name":"old"}`)
	org.Read("/event-type?archive_status=active&include_archived=true").Only().Has(`{"name":"new"}`)
	org.Read("/event-type?archive_status=all&include_archived=false&limit=1").Only().Has(`{"name":"new"}`)
	org.Read("/event-type?archive_status=all&order=descending&limit=1").Only().Has(`{"name":"old"}`)
	org.Get("/event-type?archive_status=deleted").Is(400).Mentions("archive_status")
}

func TestCase56FeatureFlagHidesEventTypeFromCustomers(t *testing.T) {
	_, org := serve(t)
	org.NewEventTypes("a", "b", "c")
	org.Patch("/event-type/b", `{"featureFlag":"beta"}`).Is(200)
	org.Patch("/event-type/c", `{"featureFlag":"gold"}`).Is(200)
	app := org.NewApp()
	plain, gold := org.As(app.CustomerToken()), org.As(app.CustomerToken(`"featureFlags":["gold","other"]`))
	org.Read("/event-type").Lists("a", "b", "c")
	plain.CheckPaging("/event-type?", []string{"a"}, 1)
	gold.CheckPaging("/event-type?", []string{"a", "c"}, 1)
	gold.Read("/event-type/c")
	gold.Get("/event-type/b").NotFound()
	plain.Get("/event-type/c").NotFound()
}

func TestCase57EventTypeListAscendsByName(t *testing.T) {
	_, org := serve(t)
	names := strings.Fields("a a.b a.b.c ab b c d e f g")
	org.NewEventTypes(svixuser.Reversed(names)...)
	org.CheckPaging("/event-type?", names, 1, 6, 10, 50)
}

func TestCase58InvalidSchemaIsRefused(t *testing.T) {
	_, org := serve(t)
	org.NewEventTypes("a")
	for _, schema := range []string{`{"type":"nothing"}`, `{"required":"id"}`, `{"properties":{"id":7}}`, `"text"`} {
		body := `{"description":"d","schemas":{"1":` + schema + `}}`
		org.Do("POST", "/event-type", `{"name":"b",`+body[1:]).Invalid("body", "schemas")
		org.Do("PUT", "/event-type/a", body).Invalid("body", "schemas")
		org.Do("PATCH", "/event-type/a", body).Invalid("body", "schemas")
	}
	org.Read("/event-type?with_content=true").Only().Has(`{"schemas":null}`)
}

func TestEventTypesAreListedInEitherOrder(t *testing.T) {
	_, org := serve(t)
	org.NewEventTypes("b", "c", "a")
	org.CheckPaging("/event-type?order=descending&", []string{"c", "b", "a"}, 1, 2)
	org.Read("/event-type?order=ascending").Lists("a", "b", "c")
}
