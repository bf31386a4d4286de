package svixtest

import (
	"strings"
	"testing"
	"time"
)

const expired = `{"payload":{"expired":true}}`

func TestCase61MessagesAreCreatedReadAndListed(t *testing.T) {
	_, org := serve(t)
	app := org.newApp()
	a, b, c := app.send("a"), app.send("b", `"channels":["eu","us"],"eventId":"evt-1"`), app.send("a", `"channels":["eu"]`)
	a.read("").has(`{"eventType":"a","eventId":null,"channels":null,"payload":%s}`, payload)
	app.read("/msg/evt-1").has(`{"id":%q,"eventId":"evt-1","channels":["eu","us"]}`, b.id)
	org.newApp().get("/msg/" + a.id).notFound()
	for _, members := range []string{
		`"other":1`, `"payload":[]`, `"payload":"text"`, `"payload":null`, `"payload":{},"channels":[]`,
		`"payload":{},"channels":["a","b","c","d","e","f"]`, `"payload":{},"eventId":"msg_1"`,
	} {
		app.post("/msg", `{"eventType":"a",%s}`, members).invalid("body")
	}
	app.post("/msg", `{"eventType":"a b","payload":{}}`).invalid("body", "eventType")
	app.checkPaging("/msg?", []string{c.id, b.id, a.id}, 1, 2, 3)
	app.checkPaging("/msg?channel=eu&", []string{c.id, b.id}, 1)
	app.checkPaging("/msg?event_types=a&", []string{c.id, a.id}, 1)
	app.read("/msg?event_types=a&channel=us").lists()
	app.post("/msg", `{"eventType":"a","data":{"old":1}}`).is(202).has(`{"payload":{"old":1}}`)
}

func TestCase62WithContentSelectsPayload(t *testing.T) {
	_, org := serve(t)
	for query, want := range map[string]string{"": payload, "?with_content=true": payload, "?with_content=false": "{}"} {
		app := org.newApp()
		created := app.post("/msg"+query, `{"eventType":"a","payload":%s}`, payload).is(202).has(`{"payload":%s}`, want)
		app.read("/msg/" + created.text("id") + query).hasFields(created.object)
		app.read("/msg" + query).only().hasFields(created.object)
		app.read("/msg").only().has(`{"payload":%s}`, payload)
	}
}

func TestCase63FailedAttemptIsRecorded(t *testing.T) {
	_, org := serve(t, retries("1h"))
	app, ep, r := subscribe(org, 502)
	msg := app.send("a")
	msg.awaitAttempts(1).only().has(`{"msgId":%q,"endpointId":%q,"url":%q,"status":2,"statusText":"fail",
		"responseStatusCode":502,"response":"Bad Gateway","triggerType":0}`, msg.id, ep.id, r.url)
}

func TestCase64EndpointsAreServedIndependently(t *testing.T) {
	_, org := serve(t, retries("10ms"), "--svix-timeout=2m")
	app, stuck, hanging := subscribe(org, hang)
	healthy, flaky := newReceiver(t, 200), newReceiver(t, 500, 200)
	app.newEndpoint(healthy.url)
	app.newEndpoint(flaky.url)
	msg := app.send("a")
	hanging.await(1)
	msg.awaitAttempts(3)
	healthy.got(msg)
	flaky.got(msg, msg)
	stuck.attempts().read("").lists()
}

func TestCase65FailedMessageIsRetriedUntilItSucceeds(t *testing.T) {
	_, org := serve(t, retries("10ms,10ms,10ms"))
	app, ep, r := subscribe(org, 500, 404, 200)
	msg := app.deliver("a")
	r.got(msg, msg, msg)
	for i, attempt := range msg.awaitAttempts(3).items() {
		attempt.has(`{"responseStatusCode":%d}`, []int{200, 404, 500}[i])
		equal(t, "body", r.await(i+1).signedBy(ep.secret()).body, payload)
	}
}

func TestCase66PayloadExpiresAfterNinetyDays(t *testing.T) {
	s, org := serve(t, "--retain-messages=2400h")
	app, ep, r := subscribe(org, 200)
	msg := app.deliver("a")
	s.advance(90*day - time.Hour)
	msg.resend(ep)
	org.settle()
	equal(t, "body", r.await(2).body, payload)
	s.advance(2 * time.Hour)
	msg.read("").has(expired)
	msg.post("/endpoint/"+ep.id+"/resend", "").fails(400, "missing_payload")

	// A list spans 90 days.
	app.read("/msg").lists()
	app.read("/msg?before=" + s.timeIn(-day)).only().has(expired)
}

func TestCase67PayloadExpiresAfterItsOwnPeriod(t *testing.T) {
	s, org := serve(t)
	app := org.newApp()
	short, long := app.send("a", `"payloadRetentionPeriod":5`), app.send("a", `"payloadRetentionPeriod":6`)
	s.advance(5*day - time.Hour)
	short.read("").has(`{"payload":%s}`, payload)
	s.advance(2 * time.Hour)
	short.read("").has(expired)
	long.read("").has(`{"payload":%s}`, payload)
	for _, days := range []int{4, 91} {
		app.post("/msg", `{"eventType":"a","payload":{},"payloadRetentionPeriod":%d}`, days).invalid("body", "payloadRetentionPeriod")
	}
}

func TestCase68ExpungedPayloadReadsAsExpired(t *testing.T) {
	checkRetryDropped(t, func(app, ep, msg resource) {
		msg.delete("/content").is(204)
		msg.read("").has(expired).has(`{"eventType":"a"}`)
		app.read("/msg").only().has(expired)
		ep.read("/msg").only().has(expired)
		msg.post("/endpoint/"+ep.id+"/resend", "").fails(400, "missing_payload")
		app.delete("/msg/unknown/content").notFound()
	})
}

func TestCase69EventIDIsUniqueWithinApplication(t *testing.T) {
	_, org := serve(t)
	app, _, r := subscribe(org, 200)
	msg := app.send("a", `"eventId":"evt-1"`)
	app.post("/msg", `{"eventType":"b","eventId":"evt-1","payload":{}}`).fails(409, "conflict")
	org.newApp().deliver("a", `"eventId":"evt-1"`)
	r.got(msg)
}

func TestCase70OversizedPayloadIsRefused(t *testing.T) {
	_, org := serve(t)
	app, _, r := subscribe(org, 200)
	sized := func(n int) string { return `{"text":"` + strings.Repeat("x", n) + `"}` }
	body := `{"eventType":"a","payload":` + sized(8<<20) + `}`
	app.do("POST", "/msg", body, "Expect", "100-continue").fails(413, "payload_too_large")
	app.do("POST", "/msg", body).fails(413, "payload_too_large")
	app.post("/msg?with_content=false", `{"eventType":"a","payload":%s}`, sized(1_900_000)).is(202)
	equal(t, "a payload below the limit arrives whole", r.await(1).body == sized(1_900_000), true)
}

func TestCase71PayloadArrivesByteForByte(t *testing.T) {
	_, org := serve(t, retries("10ms"))
	const odd = "{ \"z\" :1.50,\n\t\"a\":[1e3, 12345678901234567890123], \"s\":\"\\u00e9é<\\/>\" }"
	const raw = "not JSON: \"é\",\n<a>"
	for want, members := range map[string]string{
		odd: `"payload": ` + odd + " ",
		raw: `"payload":{},"transformationsParams":{` + member("rawPayload", raw) + `}`,
	} {
		app, ep, r := subscribe(org, 500, 200)
		msg := app.create("/msg", 202, `"eventType":"a"`, members)
		msg.awaitAttempts(2)
		msg.resend(ep)
		for i, what := range []string{"first attempt", "retry", "resend"} {
			equal(t, what, r.await(i+1).signedBy(ep.secret()).body, want)
		}
		msg.read("").field("payload").has(`{}`)
	}
}

func TestCase72MessageCreatesGivenApplication(t *testing.T) {
	_, org := serve(t)
	checkCreatesApplication(org, "/app/shop/msg", `"eventType":"a","payload":{}`, 202)
	org.read("/app/shop/msg").count(2)
}

func TestScheduledMessageWaitsOverRestart(t *testing.T) {
	const day = 24 * time.Hour
	s, org := serve(t)
	app, _, r := subscribe(org, 200)
	const body = `{"eventType":"a","payload":{},"deliverAt":%q,"payloadRetentionPeriod":%d}`
	app.post("/msg", body, "tomorrow", 90).invalid("body", "deliverAt")
	app.post("/msg", body, s.timeIn(15*day), 90).invalid("body", "deliverAt")
	app.post("/msg", body, s.timeIn(4*day), 5).invalid("body", "deliverAt")

	scheduled := app.send("a", member("deliverAt", s.timeIn(13*day)))
	overdue := app.send("a", member("deliverAt", s.timeIn(-day)))
	overdue.awaitAttempts(1)
	s.restart()
	r.got(overdue)
	s.advance(13 * day)
	s.restart() // timers do not follow the test's clock
	scheduled.awaitAttempts(1)
	r.got(overdue, scheduled)
}
