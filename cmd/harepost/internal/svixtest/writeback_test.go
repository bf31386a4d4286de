package svixtest

import (
	"encoding/json"
	"maps"
	"path"
	"testing"
	"time"

	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

// edited returns the JSON of a response with some members replaced or added, and others removed.
func edited(r svixuser.Response, members string, removed ...string) string {
	r.T.Helper()
	object := maps.Clone(r.Object)
	must.NoError(r.T, json.Unmarshal([]byte("{"+members+"}"), &object))
	for _, name := range removed {
		delete(object, name)
	}
	text, err := json.Marshal(object)
	must.NoError(r.T, err)
	return string(text)
}

// wantAccepted makes a request that must succeed without a warning. The document of requests lacks
// the fields of responses, so it is not checked.
func wantAccepted(r svixuser.Resource, method, path, body string) svixuser.Response {
	r.T.Helper()
	got, err := r.Try(method, path, body)
	must.NoError(r.T, err)
	return got.Require(got.Status < 300 && warningOf(got) == "", "want success, and not the warning %q", warningOf(got))
}

func TestEveryObjectCanBeWrittenBackAndOntoAnother(t *testing.T) {
	s, _ := serve(t)
	org, url := s.newAccount(), svixuser.Member("url", svixuser.NewReceiver(t, 200).URL)
	org.NewEventTypes("paid")
	app := org.NewApp()
	for _, kind := range []struct {
		parent                     svixuser.Resource
		collection, members, query string
		methods                    []string
	}{
		{org, "/app", `"name":"Shop","rateLimit":5`, "", []string{"PUT", "PATCH"}},
		{app, "/endpoint", url + `,"trustUrl":true,"eventTypes":["paid"],"rateLimit":5`, "?with_health=true", []string{"PUT", "PATCH"}},
		{app, "/endpoint", `"polling":true`, "", []string{"PUT", "PATCH"}},
		{app, "/destination", `"type":"pollingEndpoint"`, "", []string{"PUT", "PATCH"}},
		{org, "/operational-webhook/endpoint", url + `,"disabled":true`, "", []string{"PUT"}},
		{org, "/inbox", `"name":"Own","rules":{"check":"token","header":"X-Token"}`, "", []string{"PATCH"}},
		{org.Root().Child("", "ingest/api/v1"), "/source", `"name":"Code","type":"github"`, "", []string{"PUT", "PATCH"}},
	} {
		one, other := kind.parent.Create(kind.collection, 201, kind.members), kind.parent.Create(kind.collection, 201, kind.members)
		read := one.Read(kind.query)
		for _, body := range []string{read.Body, edited(read, "", "id", "createdAt", "updatedAt")} {
			for _, method := range kind.methods {
				wantAccepted(one, method, "", body).Has(`{"id":%q}`, one.ID)
				wantAccepted(other, method, "", body).Has(`{"id":%q}`, other.ID)
			}
			wantAccepted(kind.parent, "POST", kind.collection, body)
		}
	}

	org.Patch("/event-type/paid", `{"featureFlags":["a","b"]}`).Is(200)
	paid := org.Read("/event-type/paid?with_example=true&with_subscribers=true")
	for _, body := range []string{paid.Body, edited(paid, "", "createdAt", "updatedAt")} {
		for _, name := range []string{"paid", "settled"} {
			for _, method := range []string{"PUT", "PATCH"} {
				wantAccepted(org, method, "/event-type/"+name, body).Has(`{"name":%q,"featureFlags":["a","b"]}`, name)
			}
		}
	}
	wantAccepted(org, "POST", "/event-type", edited(paid, `"name":"new"`))
}

func TestMessagesAndSettingsCanBeWrittenBack(t *testing.T) {
	s, _ := serve(t)
	org := s.newAccount()
	app, ep, _ := svixuser.Subscribe(org, 200)
	poller := app.Create("/endpoint", 201, `"polling":true`)
	msg := app.Deliver("a")
	for _, read := range []svixuser.Response{msg.Read("?with_status=true"), ep.Read("/msg").Only(), wantAccepted(app, "GET", "/poller/"+poller.ID, "").Only()} {
		wantAccepted(app, "POST", "/msg", edited(read, ""))
	}
	wantAccepted(app, "POST", "/msg", `{"eventType":"a","payload":{},"application":`+app.Read("").Body+`}`)
	wantAccepted(ep, "PUT", "", edited(msg.Read("/endpoint").Items()[0], ""))

	setScript(ep, `w.method = "PUT"`)
	ep.Put("/headers", `{"headers":{"Authorization":"s3cret","A":"b"}}`).Is(204)
	ep.Put("/oauth", `{"tokenUrl":%q,"clientId":"c","clientSecret":"s"}`, svixuser.NewReceiver(t, 200).URL).Is(204)
	for _, c := range []struct{ method, setting, action, secrets string }{
		{"PUT", "/headers", "", ""}, {"PATCH", "/headers", "", ""}, {"PUT", "/filter", "", ""}, {"PUT", "/order", "", ""}, {"PUT", "/ca", "", ""},
		{"PATCH", "/transformation", "", ""}, {"POST", "/secret", "/rotate", ""},
		{"PUT", "/signature-secret", "", `"secret":"s"`},
	} {
		wantAccepted(ep, c.method, c.setting+c.action, edited(ep.Read(c.setting), c.secrets))
	}
	wantAccepted(ep, "PUT", "/oauth", edited(ep.Read("/oauth").Field("config"), `"clientSecret":"s"`))
	ep.Read("/headers").Has(`{"headers":{"A":"b"},"sensitive":["Authorization"]}`)

	withheld := ep.As(app.CustomerToken(`"readOnly":true`)).Read("/transformation")
	ep.Patch("/transformation", edited(withheld, `"enabled":false`)).Invalid("body", "hidden")
}

func TestIDAndNameCannotBeChosenOrChanged(t *testing.T) {
	_, org := serve(t)
	org.NewEventTypes("paid", "sent")
	app := org.NewApp(`"uid":"shop"`)
	ep := app.NewEndpoint(svixuser.UnusedURL)
	for _, c := range []struct {
		object                   svixuser.Resource
		field, same, other, rest string
	}{
		{app, "id", "shop", org.NewApp().ID, `"name":"New"`},
		{ep, "id", ep.ID, app.NewEndpoint(svixuser.UnusedURL).ID, `"description":"New"`},
		{org.Child("/event-type", "paid"), "name", "paid", "sent", `"description":"New"`},
	} {
		before := c.object.Read("").Body
		c.object.Patch("", `{%q:%q}`, c.field, c.other).Invalid("body", c.field).Mentions("cannot be changed")
		c.object.Patch("", `{%q:"mine",%s}`, c.field, c.rest).Invalid("body", c.field)
		must.Equal(t, "the object after the refusals", c.object.Read("").Body, before)
		wantAccepted(c.object, "PATCH", "", "{"+svixuser.Member(c.field, c.same)+"}")
		wantAccepted(c.object, "PATCH", "", "{"+svixuser.Member(c.field, c.other)+","+c.rest+"}").Has("{%s}", c.rest)
	}
	org.Post("/app", `{"id":"mine","name":"New"}`).Invalid("body", "id").Mentions("uid")
}

func TestEndpointTakesNoSecretThatItLacks(t *testing.T) {
	s, org := serve(t)
	app, first := org.NewApp(), svixuser.NewSecret()
	const change = `{"url":"` + svixuser.UnusedURL + `","secret":%q}`
	for _, status := range []int{201, 200} {
		app.Put("/endpoint/erp", change, first).Is(status)
	}
	ep := app.Child("/endpoint", "erp")
	must.Equal(t, "the secret from a PUT", ep.Secret(), first)
	app.Put("/endpoint/new", change, "placeholder").Invalid("body", "secret")
	ep.Patch("", change, svixuser.NewSecret()).Invalid("body", "secret").Mentions("/secret/rotate")

	ep.Post("/secret/rotate", "").Is(204)
	current := ep.Secret()
	for _, secret := range []string{current, first, "***", ""} {
		ep.Patch("", change, secret).Is(200)
	}
	ep.Patch("", `{"secret":%q}`, first).Invalid("body", "secret")
	s.advance(2 * day)
	ep.Put("", change, first).Invalid("body", "secret")

	ep.As(app.CustomerToken(`"capabilities":["ManageEndpoint","ViewEndpointSecret"]`)).Put("", change, current).Is(200)
	guesser := app.As(app.CustomerToken(`"capabilities":["ManageEndpoint"]`))
	must.Equal(t, "the response to a right guess", guesser.Put("/endpoint/erp", change, current).Is(422).Body, guesser.Put("/endpoint/erp", change, first).Body)
	guesser.Put("/endpoint/new", change, first).Is(403)
	must.Equal(t, "the secret", ep.Secret(), current)
}

func TestEndpointTakesHeadersAndNoMask(t *testing.T) {
	_, org := serve(t)
	app := org.NewApp()
	ep := app.NewEndpoint(svixuser.UnusedURL, `"headers":{"Authorization":"s3cret","A":"1","B":"2"}`)
	const put = `{"url":"` + svixuser.UnusedURL + `","headers":%s}`
	ep.Patch("", `{"headers":{"A":null,"C":"3"}}`).Is(200)
	ep.Put("", put, "{}").Is(200)
	ep.Read("/headers").Has(`{"headers":{"B":"2","C":"3"},"sensitive":["Authorization"]}`)
	ep.Put("", put, `{"B":"***","D":"4"}`).Is(200)
	ep.Read("/headers").Has(`{"headers":{"B":"2","D":"4"},"sensitive":["Authorization"]}`)
	ep.Patch("", `{"description":"New","headers":{"Host":"a"}}`).Invalid("body", "headers", "Host")
	ep.Read("").Has(`{"description":""}`)
	app.Post("/endpoint", put, `{"Authorization":"***"}`).Invalid("body", "headers", "Authorization")

	wantHeaderWarning(ep.Put("/headers", `{"headers":{}}`).Is(204), "the hidden header Authorization is removed")
	wantHeaderWarning(ep.Put("/headers", `{"headers":{},"sensitive":["Authorization"]}`).Is(204), "does not have")
}

func TestChangedOneOfTwoNamesIsApplied(t *testing.T) {
	s, org := serve(t)
	org.NewEventTypes("a", "b", "c")
	app := org.NewApp()
	ep := app.NewEndpoint(svixuser.UnusedURL)
	for _, c := range []struct {
		object                        svixuser.Resource
		newer, older                  string
		stored, changed, third, shown string
	}{
		{ep, "eventTypes", "filterTypes", `["a"]`, `["b"]`, `["c"]`, `["b"]`},
		{ep, "throttleRate", "rateLimit", "1", "2", "3", "2"},
		{app, "throttleRate", "rateLimit", "1", "2", "3", "2"},
		{org.Child("/event-type", "a"), "featureFlags", "featureFlag", `["x","y"]`, `"z"`, `["w"]`, `["z"]`},
	} {
		for _, method := range []string{"PUT", "PATCH"} {
			write := func(name, value string) (body string, got svixuser.Response) {
				body = edited(c.object.Patch("", `{%q:%s}`, c.newer, c.stored).Is(200), `"`+name+`":`+value)
				s.advance(time.Second)
				return body, wantAccepted(c.object, method, "", body)
			}
			for _, change := range [][3]string{{c.newer, c.third, c.third}, {c.newer, "null", "null"}, {c.older, "null", "null"}, {c.older, c.changed, c.shown}} {
				body, got := write(change[0], change[1])
				got.Has(`{%q:%s}`, c.newer, change[2])
				c.object.Do(method, "", body).Invalid("body", c.older) // a repeat must not undo the change
			}
			read := c.object.Patch("", `{%q:%s}`, c.newer, c.stored).Is(200)
			c.object.Do(method, "", edited(read, `"`+c.newer+`":`+c.third+`,"`+c.older+`":`+c.changed)).Invalid("body", c.older)
		}
	}
	for range 2 { // a typed client sends null for the name that it does not use
		ep.Put("", `{"url":%q,"eventTypes":null,"filterTypes":["b"]}`, svixuser.UnusedURL).Is(200).Has(`{"eventTypes":["b"]}`)
	}
	ep.Patch("", `{"eventTypes":["b"],"filterTypes":null}`).Invalid("body", "filterTypes")
	const withoutTime = `{"eventTypes":["c"],"filterTypes":["b"]}`
	ep.Patch("", withoutTime).Is(200).Has(`{"eventTypes":["c"]}`)
	ep.Patch("", withoutTime).Invalid("body", "filterTypes") // a repeat must not undo the change
	org.Post("/app", `{"name":"New","throttleRate":1,"rateLimit":2}`).Invalid("body", "rateLimit")
	app.Post("/destination", `{"type":"pollingEndpoint","filterTypes":["missing"]}`).Is(422).Mentions("does not exist")
}

func TestPutByUIDCanBeRepeated(t *testing.T) {
	_, org := serve(t)
	app, url := org.NewApp(), "{"+svixuser.Member("url", svixuser.UnusedURL)+"}"
	for collection, body := range map[string]string{
		"/api/v1/app": `{"name":"Shop"}`, app.Path + "/endpoint": url, app.Path + "/destination": `{"type":"pollingEndpoint"}`,
		"/api/v1/operational-webhook/endpoint": url, "/ingest/api/v1/source": `{"name":"Code","type":"github"}`,
	} {
		all := org.Root().Child("", collection[1:])
		uid := "main-" + path.Base(collection)
		id := all.Put("/"+uid, body).Is(201).Text("id")
		for range 2 {
			all.Put("/"+uid, body).Is(200).Has(`{"id":%q,"uid":%q}`, id, uid)
		}
		all.Put("/no!uid", body).Invalid("path")
		wantHeaderWarning(all.Put("/"+id, body).Is(200).Has(`{"uid":null}`), "is erased")
	}
}
