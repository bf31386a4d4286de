package svixtest

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

func TestCase01ApplicationPatchChangesOnlyNamedFields(t *testing.T) {
	s, org := serve(t)
	app := org.NewApp()
	s.advance(time.Second)
	app.CheckPatches(`{"name":"Other"}`, `{"uid":"shop"}`, `{"rateLimit":7}`, `{"throttleRate":9}`,
		`{"metadata":{"a":"1"}}`, `{}`, `{"uid":null}`, `{"rateLimit":null}`)
	got := app.Read("")
	got.Require(got.Time("updatedAt").After(got.Time("createdAt")), "updatedAt has not changed")
	app.Patch("", `{"name":""}`).Invalid("body", "name")
	org.Patch("/app/new", `{"name":"New"}`).NotFound()

	created := org.Put("/app/new", `{"name":"New","uid":"new"}`).Is(201)
	org.Read("/app/new").HasFields(created.Object)
	org.Put("/app/unnamed", `{"name":"New"}`).Is(201).Has(`{"uid":"unnamed"}`)
	const unknown = "app_371bcYp4X4mq1XUsH5MbXDGinue"
	org.Put("/app/"+unknown, `{"name":"New"}`).Is(201)
	org.Get("/app/" + unknown).NotFound()
}

func TestCase02ApplicationIsCreatedReplacedAndDeleted(t *testing.T) {
	_, org := serve(t)
	app, other := org.NewApp(`"metadata":{"plan":"gold"},"rateLimit":3`), org.NewApp()
	created := app.Read("").Has(`{"name":"Shop","uid":null,"metadata":{"plan":"gold"},"rateLimit":3}`)
	app.Put("", `{"name":"Two","metadata":{"a":"1"}}`).Is(200)
	app.Read("").Has(`{"name":"Two","metadata":{"a":"1"},"rateLimit":null,"createdAt":%q}`, created.Text("createdAt"))
	app.CheckPatches(`{"name":"Three"}`, `{"metadata":{"b":"2"}}`)
	app.Put("", `{"name":"Four","metadata":null}`).Is(200).Has(`{"metadata":{}}`)
	app.Delete("").Is(204)
	app.Get("").NotFound()
	app.Delete("").NotFound()

	for _, body := range []string{`{}`, `{"name":""}`, `{"name":"a\u0001"}`, `{"name":1}`, `{"name":"a","metadata":{"n":1}}`} {
		org.Do("POST", "/app", body).Invalid("body")
	}
	org.Post("/app", `{"name":"a","metadata":{"k":%q}}`, strings.Repeat("v", 4096)).Invalid("body", "metadata")
	org.Read("/app").Lists(other.ID)
}

func TestCase03ApplicationListPagesInBothOrders(t *testing.T) {
	_, org := serve(t)
	org.Read("/app").Lists().Has(`{"done":true}`)
	var ids []string
	for range 10 {
		ids = append(ids, org.NewApp().ID)
	}
	must.Equal(t, "ids ascend", slices.IsSorted(ids), true)
	org.CheckPaging("/app?", ids, 1, 6, 10, 50)
	org.CheckPaging("/app?order=ascending&", ids, 6)
	org.CheckPaging("/app?order=descending&", svixuser.Reversed(ids), 1, 6, 250)
	org.Get("/app?limit=251").Is(422)
}

func TestCase04ApplicationUIDIsUniqueUntilReleased(t *testing.T) {
	_, org := serve(t)
	org.CheckUIDs("/app", "app_", `"name":"Shop"`)
}

func TestCase05OrganizationsHaveSeparateUIDs(t *testing.T) {
	s, org := serve(t)
	other := s.newOrg()
	ours, theirs := org.NewApp(`"uid":"shop"`), other.NewApp(`"uid":"shop"`)
	org.Read("/app/shop").Has(`{"id":%q}`, ours.ID)
	other.Read("/app").Lists(theirs.ID)
	ours.As(other.Token).Get("").NotFound()
	ours.As(other.Token).Delete("").NotFound()
	org.Delete("/app/shop").Is(204)
	other.Read("/app/shop").Has(`{"id":%q}`, theirs.ID)
}

func TestCase06GetIfExistsReturnsApplicationUnchanged(t *testing.T) {
	_, org := serve(t)
	const route = "/app?get_if_exists=true"
	first := org.Post(route, `{"name":"First","uid":"shop"}`).Is(201)
	org.Post(route, `{"name":"Second","uid":"shop"}`).Is(200).HasFields(first.Object)
	org.Post("/app?get_if_exists=false", `{"name":"Second","uid":"shop"}`).Is(409)
	org.Post(route, `{"name":"First"}`).Is(201)
	org.Post(route, `{"name":"First"}`).Is(201)
	org.Read("/app").Count(3)
}

func TestCase07IdempotencyKeyCreatesOneApplication(t *testing.T) {
	_, org := serve(t)
	first := org.Keyed("a").Post("/app", `{"name":"First"}`).Is(201)
	must.Equal(t, "replayed body", org.Keyed("a").Post("/app", `{"name":"First"}`).Is(201).Body, first.Body)
	org.Keyed("a").Post("/app", `{"name":"Second"}`).Is(409) // Svix's server replays the first response
	second := org.Keyed("b").NewApp()
	org.Read("/app").Lists(first.Text("id"), second.ID)
}
