package svixtest

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestCase01ApplicationPatchChangesOnlyNamedFields(t *testing.T) {
	s, org := serve(t)
	app := org.newApp()
	s.advance(time.Second)
	app.checkPatches(`{"name":"Other"}`, `{"uid":"shop"}`, `{"rateLimit":7}`, `{"throttleRate":9}`,
		`{"metadata":{"a":"1"}}`, `{}`, `{"uid":null}`, `{"rateLimit":null}`)
	got := app.read("")
	got.require(got.time("updatedAt").After(got.time("createdAt")), "updatedAt has not changed")
	app.patch("", `{"name":""}`).invalid("body", "name")
	org.patch("/app/new", `{"name":"New"}`).notFound()

	created := org.put("/app/new", `{"name":"New","uid":"new"}`).is(201)
	org.read("/app/new").hasFields(created.object)
	org.put("/app/unnamed", `{"name":"New"}`).is(201).has(`{"uid":null}`)
	const unknown = "app_371bcYp4X4mq1XUsH5MbXDGinue"
	org.put("/app/"+unknown, `{"name":"New"}`).is(201)
	org.get("/app/" + unknown).notFound()
}

func TestCase02ApplicationIsCreatedReplacedAndDeleted(t *testing.T) {
	_, org := serve(t)
	app, other := org.newApp(`"metadata":{"plan":"gold"},"rateLimit":3`), org.newApp()
	created := app.read("").has(`{"name":"Shop","uid":null,"metadata":{"plan":"gold"},"rateLimit":3}`)
	app.put("", `{"name":"Two","metadata":{"a":"1"}}`).is(200)
	app.read("").has(`{"name":"Two","metadata":{"a":"1"},"rateLimit":null,"createdAt":%q}`, created.text("createdAt"))
	app.checkPatches(`{"name":"Three"}`, `{"metadata":{"b":"2"}}`)
	app.put("", `{"name":"Four","metadata":null}`).is(200).has(`{"metadata":{}}`)
	app.delete("").is(204)
	app.get("").notFound()
	app.delete("").notFound()

	for _, body := range []string{`{}`, `{"name":""}`, `{"name":"a\u0001"}`, `{"name":1}`, `{"name":"a","metadata":{"n":1}}`} {
		org.do("POST", "/app", body).invalid("body")
	}
	org.post("/app", `{"name":"a","metadata":{"k":%q}}`, strings.Repeat("v", 4096)).invalid("body", "metadata")
	org.read("/app").lists(other.id)
}

func TestCase03ApplicationListPagesInBothOrders(t *testing.T) {
	_, org := serve(t)
	org.read("/app").lists().has(`{"done":true}`)
	var ids []string
	for range 10 {
		ids = append(ids, org.newApp().id)
	}
	equal(t, "ids ascend", slices.IsSorted(ids), true)
	org.checkPaging("/app?", ids, 1, 6, 10, 50)
	org.checkPaging("/app?order=ascending&", ids, 6)
	org.checkPaging("/app?order=descending&", reversed(ids), 1, 6, 250)
	org.get("/app?limit=251").is(422)
}

func TestCase04ApplicationUIDIsUniqueUntilReleased(t *testing.T) {
	_, org := serve(t)
	org.checkUIDs("/app", "app_", `"name":"Shop"`)
}

func TestCase05OrganizationsHaveSeparateUIDs(t *testing.T) {
	s, org := serve(t)
	other := s.newOrg()
	ours, theirs := org.newApp(`"uid":"shop"`), other.newApp(`"uid":"shop"`)
	org.read("/app/shop").has(`{"id":%q}`, ours.id)
	other.read("/app").lists(theirs.id)
	ours.as(other.token).get("").notFound()
	ours.as(other.token).delete("").notFound()
	org.delete("/app/shop").is(204)
	other.read("/app/shop").has(`{"id":%q}`, theirs.id)
}

func TestCase06GetIfExistsReturnsApplicationUnchanged(t *testing.T) {
	_, org := serve(t)
	const route = "/app?get_if_exists=true"
	first := org.post(route, `{"name":"First","uid":"shop"}`).is(201)
	org.post(route, `{"name":"Second","uid":"shop"}`).is(200).hasFields(first.object)
	org.post("/app?get_if_exists=false", `{"name":"Second","uid":"shop"}`).is(409)
	org.post(route, `{"name":"First"}`).is(201)
	org.post(route, `{"name":"First"}`).is(201)
	org.read("/app").count(3)
}

func TestCase07IdempotencyKeyCreatesOneApplication(t *testing.T) {
	_, org := serve(t)
	first := org.keyed("a").post("/app", `{"name":"First"}`).is(201)
	equal(t, "replayed body", org.keyed("a").post("/app", `{"name":"Second"}`).is(201).body, first.body)
	second := org.keyed("b").newApp()
	org.read("/app").lists(first.text("id"), second.id)
}
