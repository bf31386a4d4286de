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
)

const endpointDefaults = `{"description":"","uid":null,"rateLimit":null,"version":1,"disabled":false,
	"eventTypes":null,"channels":null,"metadata":{}}`

func TestCase25EndpointHasDefaults(t *testing.T) {
	_, org := serve(t)
	app := org.newApp()
	ep := app.newEndpoint("http://SHOP.Example.test")
	ep.read("").has(endpointDefaults).has(`{"url":"http://shop.example.test/"}`)
	ep.read("/headers").has(`{"headers":{},"sensitive":[]}`)
	app.newEndpoint(unusedURL, `"channels":null,"metadata":null,"secret":null,"uid":null,"filterTypes":null`).read("").has(endpointDefaults)
	for _, bad := range []string{"", "shop.example.test", "ftp://shop.example.test", "https://"} {
		app.post("/endpoint", `{"url":%q}`, bad).invalid("body", "url")
	}
}

func TestCase26EndpointPatchChangesOnlyNamedFields(t *testing.T) {
	_, org := serve(t)
	org.newEventTypes("a", "b")
	org.newApp().newEndpoint(unusedURL).checkPatches(
		`{"description":"ERP"}`, `{"uid":"erp"}`, `{"rateLimit":5}`, `{"url":"https://b.example.test:8443/x?y=1"}`,
		`{"version":2}`, `{"disabled":true}`, `{"filterTypes":["a"]}`, `{"eventTypes":["b"]}`, `{"channels":["eu"]}`,
		`{"metadata":{"a":"1"}}`, `{"metadata":{"b":"2"}}`, `{}`, `{"uid":null}`, `{"throttleRate":null}`,
		`{"filterTypes":null}`, `{"channels":null}`, `{"disabled":false}`, `{"description":""}`)
}

func TestCase27EndpointBelongsToOneApplication(t *testing.T) {
	_, org := serve(t)
	app, other := org.newApp(), org.newApp()
	const fields = `"description":"ERP","uid":"erp","rateLimit":2,"disabled":true,"channels":["eu"],"metadata":{"a":"1"}`
	ep := app.newEndpoint(unusedURL, fields, `"headers":{"X-A":"1"}`)
	foreign := other.child("/endpoint", ep.id)
	foreign.get("").notFound()
	foreign.patch("", `{}`).notFound()
	foreign.delete("").notFound()
	created := foreign.put("", `{"url":%q}`, unusedURL).is(201)
	foreign.get("").notFound()
	ep.read("").has("{%s}", fields)

	secret := ep.secret()
	ep.put("", `{"url":"https://b.example.test/","secret":%q}`, newSecret()).is(200)
	ep.read("").has(endpointDefaults).has(`{"url":"https://b.example.test/"}`)
	equal(t, "secret after a replace", ep.secret(), secret)
	ep.read("/headers").has(`{"headers":{"X-A":"1"}}`)

	ep.delete("").is(204)
	ep.get("").notFound()
	ep.get("/secret").notFound()
	ep.delete("").notFound()
	other.read("/endpoint").lists(created.text("id"))
}

func TestCase28EndpointListHasLiveEndpointsOfApplication(t *testing.T) {
	_, org := serve(t)
	app := org.newApp()
	org.newApp().newEndpoint(unusedURL)
	app.read("/endpoint").lists()
	app.newEndpoint(unusedURL).delete("").is(204)
	ep := app.newEndpoint(unusedURL, `"disabled":true,"metadata":{"a":"1"}`)
	app.read("/endpoint?limit=1").has(`{"done":true}`).only().hasFields(ep.read("").object)
	org.get("/app/unknown/endpoint").notFound()
}

func TestCase29EndpointListPagesInBothOrders(t *testing.T) {
	_, org := serve(t)
	app := org.newApp()
	var ids []string
	for range 10 {
		ids = append(ids, app.newEndpoint(unusedURL).id)
	}
	app.checkPaging("/endpoint?", reversed(ids), 1, 6, 10)
	app.checkPaging("/endpoint?order=descending&", reversed(ids), 3)
	app.checkPaging("/endpoint?order=ascending&", ids, 3, 50)
}

func TestCase30EndpointUIDIsUniqueWithinApplication(t *testing.T) {
	_, org := serve(t)
	for range 2 {
		org.newApp().checkUIDs("/endpoint", "ep_", member("url", unusedURL))
	}
}

func TestCase32RecoverRefusesLongWindow(t *testing.T) {
	s, org := serve(t)
	ep := org.newApp().newEndpoint(unusedURL)
	ep.post("/recover", `{}`).invalid("body")
	ep.post("/recover", `{"since":%q}`, s.timeIn(-14*day-10*time.Minute)).invalid("body")
	ep.post("/recover", `{"since":%q}`, s.timeIn(-14*day)).is(202).has(`{"status":"running","task":"endpoint.recover"}`)
	ep.post("/recover", `{"since":%q,"until":%q}`, s.timeIn(-20*day), s.timeIn(-10*day)).is(202)
}

func TestCase33RecoverResendsFailuresOfItsWindowOnce(t *testing.T) {
	s, org := serve(t, retries("10ms"))
	app, ep, r := subscribe(org, 500, 500, 500, 500, 500, 200, 500)
	early := app.deliver("a")
	since := s.mark()
	first, delivered := app.deliver("a"), app.deliver("a")
	other := app.newEndpoint(newReceiver(t, 500).url)
	second := app.deliver("a")
	until := s.mark()
	late := app.deliver("a")

	r.respond(200)
	ep.post("/recover", `{"since":%q,"until":%q}`, since, until).is(202)
	for _, attempt := range ep.awaitAttempts(12).items()[:2] {
		attempt.has(`{"status":0,"triggerType":1}`)
	}
	org.settle()
	r.got(early, early, first, first, first, delivered, delivered, second, second, second, late, late)
	other.awaitAttempts(4)
}

func TestCase41StatsCountAttemptsOfTheirWindow(t *testing.T) {
	s, org := serve(t, retries("10ms"))
	app, ep, _ := subscribe(org, 500, 500, 500, 200)
	const counts = `{"success":%d,"fail":%d,"pending":0,"sending":0,"canceled":0}`
	ep.read("/stats").has(counts, 0, 0)
	app.deliver("a")
	middle := s.mark()
	app.deliver("a")
	s.advance(10 * day)
	app.deliver("a")
	ep.read("/stats").has(counts, 2, 3)
	ep.read("/stats?since="+middle).has(counts, 2, 1)
	ep.read("/stats?until="+middle).has(counts, 0, 2)
	s.advance(20 * day)
	ep.read("/stats").has(counts, 1, 0)
	ep.read("/stats?since="+middle+"&until="+s.timeIn(-25*day)).has(counts, 1, 1)
	ep.get("/stats?since="+middle).fails(400, "invalid_range")
	ep.get("/stats?until="+s.timeIn(day)).fails(400, "invalid_range")
}

func TestCase44EndpointEventTypesMustExist(t *testing.T) {
	_, org := serve(t)
	org.newEventTypes("a", "old")
	app := org.newApp()
	ep := app.newEndpoint(unusedURL, `"filterTypes":["old"]`)
	org.delete("/event-type/old").is(204)
	ep.patch("", `{"description":"keeps an archived type"}`).is(200).has(`{"eventTypes":["old"]}`)
	ep.put("", `{"url":%q,"eventTypes":["a"]}`, unusedURL).is(200).has(`{"eventTypes":["a"]}`)
	for _, name := range []string{"eventTypes", "filterTypes"} {
		checkRefused(app, ep, name, `[]`, `["unknown"]`, `["a","old"]`, `["a b"]`)
	}
	ep.put("", `{"url":%q}`, unusedURL).is(200).has(endpointDefaults)
}

// checkRefused checks that create, replace and patch refuse each value of an endpoint's field.
func checkRefused(app, ep resource, name string, values ...string) {
	app.t.Helper()
	before := app.read("/endpoint")
	for _, value := range values {
		body := fmt.Sprintf(`{"url":%q,%q:%s}`, unusedURL, name, value)
		app.do("POST", "/endpoint", body).invalid("body")
		ep.do("PUT", "", body).invalid("body")
		ep.do("PATCH", "", body).invalid("body")
	}
	app.read("/endpoint").hasFields(before.object)
}

func TestCase45EndpointChannelsAreSetReplacedAndCleared(t *testing.T) {
	_, org := serve(t)
	app := org.newApp()
	const ten = `"a","b","c","d","e","f","g","h","i","j"`
	ep := app.newEndpoint(unusedURL, `"channels":[`+ten+`]`)
	ep.read("").has(`{"channels":[%s]}`, ten)
	ep.put("", `{"url":%q,"channels":["eu"]}`, unusedURL).is(200).has(`{"channels":["eu"]}`)
	checkRefused(app, ep, "channels", `[]`, `["a b"]`, `[""]`, `[`+ten+`,"k"]`)
	ep.put("", `{"url":%q}`, unusedURL).is(200).has(endpointDefaults)
}

func TestCase46EndpointRateIsSetAndCleared(t *testing.T) {
	_, org := serve(t)
	app := org.newApp()
	ep := app.newEndpoint(unusedURL, `"rateLimit":65535`)
	ep.read("").has(`{"throttleRate":65535}`)
	ep.put("", `{"url":%q,"throttleRate":2,"rateLimit":3}`, unusedURL).is(200).has(`{"rateLimit":2}`)
	checkRefused(app, ep, "throttleRate", "0", "-1", "65536", `"1"`)
	ep.put("", `{"url":%q}`, unusedURL).is(200).has(endpointDefaults)
}

func TestCase47MessagesReachEndpointsByEventType(t *testing.T) {
	_, org := serve(t)
	org.newEventTypes("a", "b")
	app, _, all := subscribe(org, 200)
	one, two, none := newReceiver(t, 200), newReceiver(t, 200), newReceiver(t, 200)
	app.newEndpoint(one.url, `"eventTypes":["a"]`)
	app.newEndpoint(two.url, `"eventTypes":["a","b"]`)
	app.newEndpoint(none.url, `"disabled":true`)
	org.newApp().newEndpoint(none.url)
	a, b, c := app.send("a"), app.send("b"), app.deliver("a.c")
	all.got(a, b, c)
	one.got(a)
	two.got(a, b)
	none.got()
}

func TestCase48MessagesReachEndpointsByChannel(t *testing.T) {
	_, org := serve(t)
	org.newEventTypes("a")
	app, _, all := subscribe(org, 200)
	west, typed := newReceiver(t, 200), newReceiver(t, 200)
	app.newEndpoint(west.url, `"channels":["eu","us"]`)
	app.newEndpoint(typed.url, `"channels":["eu"],"eventTypes":["a"]`)
	plain, asia := app.send("a"), app.send("a", `"channels":["asia"]`)
	a, b := app.send("a", `"channels":["asia","eu"]`), app.deliver("b", `"channels":["eu","us"]`)
	all.got(plain, asia, a, b)
	west.got(a, b)
	typed.got(a)
}

func TestCase49HeadersAreSetPatchedAndHidden(t *testing.T) {
	_, org := serve(t)
	headers := org.newApp().newEndpoint(unusedURL).child("", "headers")
	headers.put("", `{"headers":{"X-A":"1","X-B":"2","X-C":"3"}}`).is(204)
	headers.patch("", `{"headers":{"X-A":"4","X-B":null,"X-D":"5"}}`).is(204)
	headers.read("").has(`{"headers":{"X-A":"4","X-C":"3","X-D":"5"},"sensitive":[]}`)
	for _, name := range []string{"Authorization", "x-auth-token", "X-API-Key", "WWW-Authenticate"} {
		headers.put("", `{"headers":{%q:"hidden"}}`, name).is(204)
		headers.read("").has(`{"headers":{},"sensitive":[%q]}`, name)
	}
	for name := range strings.FieldsSeq(`User-Agent keep-alive proxy-authenticate proxy-authorization te trailers
		transfer-encoding upgrade age cache-control clear-site-data expires pragma warning content-length
		Content-Type content-encoding content-language content-location x-amz-a x-amzn-a x-google x-goog-a
		x-gfe x-azure-a x-fd-a x-svix-a Svix-Id a:b`) {
		headers.put("", `{"headers":{%q:"1"}}`, name).invalid("body")
		headers.patch("", `{"headers":{%q:"1"}}`, name).invalid("body")
	}
	for value, status := range map[string]int{strings.Repeat("v", 4096): 204, strings.Repeat("v", 4097): 422, "a\r\nb": 422} {
		headers.put("", `{"headers":{"X-A":%q}}`, value).is(status)
	}
}

func TestCase50HeadersArriveAtReceiver(t *testing.T) {
	_, org := serve(t)
	app, ep, r := subscribe(org, 200)
	ep.put("/headers", `{"headers":{"X-Region":"eu","Authorization":"Bearer theirs"}}`).is(204)
	got := r.awaitMessage(app.send("a"))
	equal(t, "X-Region", got.Header["X-Region"], []string{"eu"})
	equal(t, "Authorization", got.Header["Authorization"], []string{"Bearer theirs"})

	ep.put("/headers", `{"headers":{}}`).is(204)
	ep.patch("", `{"url":%q}`, strings.Replace(r.url, "//", "//ann:p%40ss@", 1)).is(200)
	got = r.awaitMessage(app.send("a"))
	user, password, _ := got.BasicAuth()
	equal(t, "credentials from the URL", user+" "+password, "ann p@ss")
	equal(t, "removed header", got.Header["X-Region"], nil)
}

func TestCase51HeaderNamesKeepTheirCase(t *testing.T) {
	_, org := serve(t, retries("none"))
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	must(t, err)
	defer ln.Close()
	must(t, ln.SetDeadline(time.Now().Add(patience)))
	app := org.newApp()
	app.newEndpoint("http://"+ln.Addr().String()).put("/headers", `{"headers":{"x-MiXeD-cASE":"1"}}`).is(204)
	app.send("a")

	conn, err := ln.Accept()
	must(t, err)
	defer conn.Close()
	var raw strings.Builder
	_, err = http.ReadRequest(bufio.NewReader(io.TeeReader(conn, &raw)))
	must(t, err)
	if !strings.Contains(raw.String(), "\r\nx-MiXeD-cASE: 1\r\n") {
		t.Errorf("the header is missing or respelled:\n%s", &raw)
	}
}

func TestCase52HTTPSOnlyRefusesHTTP(t *testing.T) {
	_, org := serve(t, "--svix-https-only")
	app := org.newApp()
	ep := app.newEndpoint(unusedURL)
	const body = `{"url":"http://shop.example.test/"}`
	app.post("/endpoint", body).invalid("body", "url")
	ep.put("", body).invalid("body", "url")
	ep.patch("", body).invalid("body", "url")
}

func TestCase53ExampleAndPingReachOneEndpoint(t *testing.T) {
	_, org := serve(t)
	org.newEventTypes("bare")
	org.post("/event-type", `{"name":"a","description":"d","schemas":{"1":{"examples":[{"n":1},{"n":2}]}}}`).is(201)
	app, ep, r := subscribe(org, 200)
	other := newReceiver(t, 200)
	app.newEndpoint(other.url)
	for eventType, want := range map[string]string{"a": `{"n":1}`, "svix.ping": `{"success":true}`} {
		sent := ep.post("/send-example", `{"eventType":%q}`, eventType).is(200).has(`{"eventType":%q,"payload":{}}`, eventType)
		msg := app.child("/msg", sent.text("id"))
		r.awaitMessage(msg).signedBy(ep.secret()).json().has("%s", want)
		msg.read("").has(`{"payload":%s}`, want)
	}
	ep.post("/send-example", `{"eventType":"unknown"}`).notFound()
	ep.post("/send-example", `{"eventType":"bare"}`).fails(400, "invalid_scheme")
	org.settle()
	other.got()
}
