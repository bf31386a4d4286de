package svixtest

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

const endpointDefaults = `{"description":"","uid":null,"rateLimit":null,"version":1,"disabled":false,
	"eventTypes":null,"channels":null,"metadata":{}}`

func TestCase25EndpointHasDefaults(t *testing.T) {
	_, org := serve(t)
	app := org.NewApp()
	ep := app.NewEndpoint("http://SHOP.Example.test")
	ep.Read("").Has(endpointDefaults).Has(`{"url":"http://shop.example.test/"}`)
	ep.Read("/headers").Has(`{"headers":{},"sensitive":[]}`)
	app.NewEndpoint(svixuser.UnusedURL, `"channels":null,"metadata":null,"secret":null,"uid":null,"filterTypes":null`).Read("").Has(endpointDefaults)
	for _, bad := range []string{"", "shop.example.test", "ftp://shop.example.test", "https://"} {
		app.Post("/endpoint", `{"url":%q}`, bad).Invalid("body", "url")
	}
}

func TestCase26EndpointPatchChangesOnlyNamedFields(t *testing.T) {
	_, org := serve(t)
	org.NewEventTypes("a", "b")
	org.NewApp().NewEndpoint(svixuser.UnusedURL).CheckPatches(
		`{"description":"ERP"}`, `{"uid":"erp"}`, `{"rateLimit":5}`, `{"url":"https://b.example.test:8443/x?y=1"}`,
		`{"version":2}`, `{"disabled":true}`, `{"filterTypes":["a"]}`, `{"eventTypes":["b"]}`, `{"channels":["eu"]}`,
		`{"metadata":{"a":"1"}}`, `{"metadata":{"b":"2"}}`, `{}`, `{"uid":null}`, `{"throttleRate":null}`,
		`{"filterTypes":null}`, `{"channels":null}`, `{"disabled":false}`, `{"description":""}`)
}

func TestCase27EndpointBelongsToOneApplication(t *testing.T) {
	_, org := serve(t)
	app, other := org.NewApp(), org.NewApp()
	const fields = `"description":"ERP","uid":"erp","rateLimit":2,"disabled":true,"channels":["eu"],"metadata":{"a":"1"}`
	ep := app.NewEndpoint(svixuser.UnusedURL, fields, `"headers":{"X-A":"1"}`)
	foreign := other.Child("/endpoint", ep.ID)
	foreign.Get("").NotFound()
	foreign.Patch("", `{}`).NotFound()
	foreign.Delete("").NotFound()
	created := foreign.Put("", `{"url":%q}`, svixuser.UnusedURL).Is(201)
	foreign.Get("").NotFound()
	ep.Read("").Has("{%s}", fields)

	secret := ep.Secret()
	ep.Put("", `{"url":"https://b.example.test/"}`).Is(200)
	ep.Read("").Has(endpointDefaults).Has(`{"url":"https://b.example.test/"}`)
	must.Equal(t, "secret after a replace", ep.Secret(), secret)
	ep.Read("/headers").Has(`{"headers":{"X-A":"1"}}`)

	ep.Delete("").Is(204)
	ep.Get("").NotFound()
	ep.Get("/secret").NotFound()
	ep.Delete("").NotFound()
	other.Read("/endpoint").Lists(created.Text("id"))
}

func TestCase28EndpointListHasLiveEndpointsOfApplication(t *testing.T) {
	_, org := serve(t)
	app := org.NewApp()
	org.NewApp().NewEndpoint(svixuser.UnusedURL)
	app.Read("/endpoint").Lists()
	app.NewEndpoint(svixuser.UnusedURL).Delete("").Is(204)
	ep := app.NewEndpoint(svixuser.UnusedURL, `"disabled":true,"metadata":{"a":"1"}`)
	app.Read("/endpoint?limit=1").Has(`{"done":true}`).Only().HasFields(ep.Read("").Object)
	org.Get("/app/unknown/endpoint").NotFound()
}

func TestCase29EndpointListPagesInBothOrders(t *testing.T) {
	_, org := serve(t)
	app := org.NewApp()
	var ids []string
	for range 10 {
		ids = append(ids, app.NewEndpoint(svixuser.UnusedURL).ID)
	}
	app.CheckPaging("/endpoint?", svixuser.Reversed(ids), 1, 6, 10)
	app.CheckPaging("/endpoint?order=descending&", svixuser.Reversed(ids), 3)
	app.CheckPaging("/endpoint?order=ascending&", ids, 3, 50)
}

func TestCase30EndpointUIDIsUniqueWithinApplication(t *testing.T) {
	_, org := serve(t)
	for range 2 {
		org.NewApp().CheckUIDs("/endpoint", "ep_", svixuser.Member("url", svixuser.UnusedURL))
	}
}

func TestCase32RecoverRefusesLongWindow(t *testing.T) {
	s, org := serve(t)
	ep := org.NewApp().NewEndpoint(svixuser.UnusedURL)
	ep.Post("/recover", `{}`).Invalid("body")
	ep.Post("/recover", `{"since":%q}`, s.timeIn(-14*day-10*time.Minute)).Invalid("body")
	ep.Post("/recover", `{"since":%q}`, s.timeIn(-14*day)).Is(202).Has(`{"status":"running","task":"endpoint.recover"}`)
	ep.Post("/recover", `{"since":%q,"until":%q}`, s.timeIn(-20*day), s.timeIn(-10*day)).Is(202)
}

func TestCase33RecoverResendsFailuresOfItsWindowOnce(t *testing.T) {
	s, org := serve(t, svixuser.Retries("10ms"))
	app, ep, r := svixuser.Subscribe(org, 500, 500, 500, 500, 500, 200, 500)
	early := app.Deliver("a")
	since := s.mark()
	first, delivered := app.Deliver("a"), app.Deliver("a")
	other := app.NewEndpoint(svixuser.NewReceiver(t, 500).URL)
	second := app.Deliver("a")
	until := s.mark()
	late := app.Deliver("a")

	r.Respond(200)
	ep.Post("/recover", `{"since":%q,"until":%q}`, since, until).Is(202)
	for _, attempt := range ep.AwaitAttempts(12).Items()[:2] {
		attempt.Has(`{"status":0,"triggerType":1}`)
	}
	org.Settle()
	r.Got(early, early, first, first, first, delivered, delivered, second, second, second, late, late)
	other.AwaitAttempts(4)
}

func TestCase41StatsCountAttemptsOfTheirWindow(t *testing.T) {
	s, org := serve(t, svixuser.Retries("10ms"))
	app, ep, _ := svixuser.Subscribe(org, 500, 500, 500, 200)
	const counts = `{"success":%d,"fail":%d,"pending":0,"sending":0,"canceled":0}`
	ep.Read("/stats").Has(counts, 0, 0)
	app.Deliver("a")
	middle := s.mark()
	app.Deliver("a")
	s.advance(10 * day)
	app.Deliver("a")
	ep.Read("/stats").Has(counts, 2, 3)
	ep.Read("/stats?since="+middle).Has(counts, 2, 1)
	ep.Read("/stats?until="+middle).Has(counts, 0, 2)
	s.advance(20 * day)
	ep.Read("/stats").Has(counts, 1, 0)
	ep.Read("/stats?since="+middle+"&until="+s.timeIn(-25*day)).Has(counts, 1, 1)
	ep.Get("/stats?since="+middle).Fails(400, "invalid_range")
	ep.Get("/stats?until="+s.timeIn(day)).Fails(400, "invalid_range")
}

func TestCase44EndpointEventTypesMustExist(t *testing.T) {
	_, org := serve(t)
	org.NewEventTypes("a", "old")
	app := org.NewApp()
	ep := app.NewEndpoint(svixuser.UnusedURL, `"filterTypes":["old"]`)
	org.Delete("/event-type/old").Is(204)
	ep.Patch("", `{"description":"keeps an archived type"}`).Is(200).Has(`{"eventTypes":["old"]}`)
	ep.Put("", `{"url":%q,"eventTypes":["a"]}`, svixuser.UnusedURL).Is(200).Has(`{"eventTypes":["a"]}`)
	for _, name := range []string{"eventTypes", "filterTypes"} {
		checkRefused(app, ep, name, `[]`, `["unknown"]`, `["a","old"]`, `["a b"]`)
	}
	ep.Put("", `{"url":%q}`, svixuser.UnusedURL).Is(200).Has(endpointDefaults)
}

// checkRefused checks that create, replace and patch refuse each value of an endpoint's field.
func checkRefused(app, ep svixuser.Resource, name string, values ...string) {
	app.T.Helper()
	before := app.Read("/endpoint")
	for _, value := range values {
		body := fmt.Sprintf(`{"url":%q,%q:%s}`, svixuser.UnusedURL, name, value)
		app.Do("POST", "/endpoint", body).Invalid("body")
		ep.Do("PUT", "", body).Invalid("body")
		ep.Do("PATCH", "", body).Invalid("body")
	}
	app.Read("/endpoint").HasFields(before.Object)
}

func TestCase45EndpointChannelsAreSetReplacedAndCleared(t *testing.T) {
	_, org := serve(t)
	app := org.NewApp()
	const ten = `"a","b","c","d","e","f","g","h","i","j"`
	ep := app.NewEndpoint(svixuser.UnusedURL, `"channels":[`+ten+`]`)
	ep.Read("").Has(`{"channels":[%s]}`, ten)
	ep.Put("", `{"url":%q,"channels":["eu"]}`, svixuser.UnusedURL).Is(200).Has(`{"channels":["eu"]}`)
	checkRefused(app, ep, "channels", `[]`, `["a b"]`, `[""]`, `[`+ten+`,"k"]`)
	ep.Put("", `{"url":%q}`, svixuser.UnusedURL).Is(200).Has(endpointDefaults)
}

func TestCase46EndpointRateIsSetAndCleared(t *testing.T) {
	_, org := serve(t)
	app := org.NewApp()
	ep := app.NewEndpoint(svixuser.UnusedURL, `"rateLimit":65535`)
	ep.Read("").Has(`{"throttleRate":65535}`)
	ep.Put("", `{"url":%q,"throttleRate":2,"rateLimit":null}`, svixuser.UnusedURL).Is(200).Has(`{"rateLimit":2}`)
	checkRefused(app, ep, "throttleRate", "0", "-1", "65536", `"1"`)
	ep.Put("", `{"url":%q}`, svixuser.UnusedURL).Is(200).Has(endpointDefaults)
}

func TestCase47MessagesReachEndpointsByEventType(t *testing.T) {
	_, org := serve(t)
	org.NewEventTypes("a", "b")
	app, _, all := svixuser.Subscribe(org, 200)
	one, two, none := svixuser.NewReceiver(t, 200), svixuser.NewReceiver(t, 200), svixuser.NewReceiver(t, 200)
	app.NewEndpoint(one.URL, `"eventTypes":["a"]`)
	app.NewEndpoint(two.URL, `"eventTypes":["a","b"]`)
	app.NewEndpoint(none.URL, `"disabled":true`)
	org.NewApp().NewEndpoint(none.URL)
	a, b, c := app.Send("a"), app.Send("b"), app.Deliver("a.c")
	all.Got(a, b, c)
	one.Got(a)
	two.Got(a, b)
	none.Got()
}

func TestCase48MessagesReachEndpointsByChannel(t *testing.T) {
	_, org := serve(t)
	org.NewEventTypes("a")
	app, _, all := svixuser.Subscribe(org, 200)
	west, typed := svixuser.NewReceiver(t, 200), svixuser.NewReceiver(t, 200)
	app.NewEndpoint(west.URL, `"channels":["eu","us"]`)
	app.NewEndpoint(typed.URL, `"channels":["eu"],"eventTypes":["a"]`)
	plain, asia := app.Send("a"), app.Send("a", `"channels":["asia"]`)
	a, b := app.Send("a", `"channels":["asia","eu"]`), app.Deliver("b", `"channels":["eu","us"]`)
	all.Got(plain, asia, a, b)
	west.Got(a, b)
	typed.Got(a)
}

func TestCase49HeadersAreSetPatchedAndHidden(t *testing.T) {
	_, org := serve(t)
	headers := org.NewApp().NewEndpoint(svixuser.UnusedURL).Child("", "headers")
	headers.Put("", `{"headers":{"X-A":"1","X-B":"2","X-C":"3"}}`).Is(204)
	headers.Patch("", `{"headers":{"X-A":"4","X-B":null,"X-D":"5"}}`).Is(204)
	headers.Read("").Has(`{"headers":{"X-A":"4","X-C":"3","X-D":"5"},"sensitive":[]}`)
	for _, name := range []string{"Authorization", "x-auth-token", "X-API-Key", "WWW-Authenticate"} {
		headers.Put("", `{"headers":{%q:"hidden"}}`, name).Is(204)
		headers.Read("").Has(`{"headers":{},"sensitive":[%q]}`, name)
	}
	for name := range strings.FieldsSeq(`User-Agent keep-alive proxy-authenticate proxy-authorization te trailers
		transfer-encoding upgrade age cache-control clear-site-data expires pragma warning content-length
		Content-Type content-encoding content-language content-location x-amz-a x-amzn-a x-google x-goog-a
		x-gfe x-azure-a x-fd-a x-svix-a Svix-Id a:b`) {
		headers.Put("", `{"headers":{%q:"1"}}`, name).Invalid("body")
		headers.Patch("", `{"headers":{%q:"1"}}`, name).Invalid("body")
	}
	for value, status := range map[string]int{strings.Repeat("v", 4096): 204, strings.Repeat("v", 4097): 422, "a\r\nb": 422} {
		headers.Put("", `{"headers":{"X-A":%q}}`, value).Is(status)
	}
}

func TestCase50HeadersArriveAtReceiver(t *testing.T) {
	_, org := serve(t)
	app, ep, r := svixuser.Subscribe(org, 200)
	ep.Put("/headers", `{"headers":{"X-Region":"eu","Authorization":"Bearer theirs"}}`).Is(204)
	got := r.AwaitMessage(app.Send("a"))
	must.Equal(t, "X-Region", got.Header["X-Region"], []string{"eu"})
	must.Equal(t, "Authorization", got.Header["Authorization"], []string{"Bearer theirs"})

	ep.Put("/headers", `{"headers":{}}`).Is(204)
	ep.Patch("", `{"url":%q}`, strings.Replace(r.URL, "//", "//ann:p%40ss@", 1)).Is(200)
	got = r.AwaitMessage(app.Send("a"))
	user, password, _ := got.BasicAuth()
	must.Equal(t, "credentials from the URL", user+" "+password, "ann p@ss")
	must.Equal(t, "removed header", got.Header["X-Region"], nil)
}

func TestCase51HeaderNamesKeepTheirCase(t *testing.T) {
	_, org := serve(t, svixuser.Retries("none"))
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	must.NoError(t, err)
	defer ln.Close()
	must.NoError(t, ln.SetDeadline(time.Now().Add(cmdtest.Timeout)))
	app := org.NewApp()
	app.NewEndpoint("http://"+ln.Addr().String()).Put("/headers", `{"headers":{"x-MiXeD-cASE":"1"}}`).Is(204)
	app.Send("a")

	conn, err := ln.Accept()
	must.NoError(t, err)
	defer conn.Close()
	var raw strings.Builder
	_, err = http.ReadRequest(bufio.NewReader(io.TeeReader(conn, &raw)))
	must.NoError(t, err)
	if !strings.Contains(raw.String(), "\r\nx-MiXeD-cASE: 1\r\n") {
		t.Errorf("the header is missing or respelled:\n%s", &raw)
	}
}

func TestCase52HTTPSOnlyRefusesHTTP(t *testing.T) {
	_, org := serve(t, "--svix-https-only")
	app := org.NewApp()
	ep := app.NewEndpoint(svixuser.UnusedURL)
	const body = `{"url":"http://shop.example.test/"}`
	app.Post("/endpoint", body).Invalid("body", "url")
	ep.Put("", body).Invalid("body", "url")
	ep.Patch("", body).Invalid("body", "url")
}

func TestCase53ExampleAndPingReachOneEndpoint(t *testing.T) {
	_, org := serve(t)
	org.NewEventTypes("bare")
	org.Post("/event-type", `{"name":"a","description":"d","schemas":{"1":{"examples":[{"n":1},{"n":2}]}}}`).Is(201)
	app, ep, r := svixuser.Subscribe(org, 200)
	other := svixuser.NewReceiver(t, 200)
	app.NewEndpoint(other.URL)
	for eventType, want := range map[string]string{"a": `{"n":1}`, "svix.ping": `{"success":true}`} {
		sent := ep.Post("/send-example", `{"eventType":%q}`, eventType).Is(200).Has(`{"eventType":%q,"payload":{}}`, eventType)
		msg := app.Child("/msg", sent.Text("id"))
		r.AwaitMessage(msg).SignedBy(ep.Secret()).JSON().Has("%s", want)
		msg.Read("").Has(`{"payload":%s}`, want)
	}
	ep.Post("/send-example", `{"eventType":"unknown"}`).NotFound()
	ep.Post("/send-example", `{"eventType":"bare"}`).Fails(400, "invalid_scheme")
	org.Settle()
	other.Got()
}
