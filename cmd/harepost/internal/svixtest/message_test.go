package svixtest

import (
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

const expired = `{"payload":{"expired":true}}`

func TestCase61MessagesAreCreatedReadAndListed(t *testing.T) {
	_, org := serve(t)
	app := org.NewApp()
	a, b, c := app.Send("a"), app.Send("b", `"channels":["eu","us"],"eventId":"evt-1"`), app.Send("a", `"channels":["eu"]`)
	a.Read("").Has(`{"eventType":"a","eventId":null,"channels":null,"payload":%s}`, svixuser.Payload)
	app.Read("/msg/evt-1").Has(`{"id":%q,"eventId":"evt-1","channels":["eu","us"]}`, b.ID)
	org.NewApp().Get("/msg/" + a.ID).NotFound()
	for _, members := range []string{
		`"other":1`, `"payload":[1]`, `"payload":"text"`, `"payload":null`, `"payload":{},"channels":[]`,
		`"payload":{},"channels":["a","b","c","d","e","f","g","h","i","j","k"]`, `"payload":{},"eventId":"msg_1"`,
	} {
		app.Post("/msg", `{"eventType":"a",%s}`, members).Invalid("body")
	}
	app.Post("/msg", `{"eventType":"a b","payload":{}}`).Invalid("body", "eventType")
	app.CheckPaging("/msg?", []string{c.ID, b.ID, a.ID}, 1, 2, 3)
	app.CheckPaging("/msg?channel=eu&", []string{c.ID, b.ID}, 1)
	app.CheckPaging("/msg?event_types=a&", []string{c.ID, a.ID}, 1)
	app.Read("/msg?event_types=a&channel=us").Lists()
	app.Post("/msg", `{"eventType":"a","data":{"old":1}}`).Is(202).Has(`{"payload":{"old":1}}`)
}

func TestCase62WithContentSelectsPayload(t *testing.T) {
	_, org := serve(t)
	for query, want := range map[string]string{"": svixuser.Payload, "?with_content=true": svixuser.Payload, "?with_content=false": "{}"} {
		app := org.NewApp()
		created := app.Post("/msg"+query, `{"eventType":"a","payload":%s}`, svixuser.Payload).Is(202).Has(`{"payload":%s}`, want)
		app.Read("/msg/" + created.Text("id") + query).HasFields(created.Object)
		app.Read("/msg" + query).Only().HasFields(created.Object)
		app.Read("/msg").Only().Has(`{"payload":%s}`, svixuser.Payload)
	}
}

func TestCase63FailedAttemptIsRecorded(t *testing.T) {
	_, org := serve(t, svixuser.Retries("1h"))
	app, ep, r := svixuser.Subscribe(org, 502)
	msg := app.Send("a")
	msg.AwaitAttempts(1).Only().Has(`{"msgId":%q,"endpointId":%q,"url":%q,"status":2,"statusText":"fail",
		"responseStatusCode":502,"response":"Bad Gateway","triggerType":0}`, msg.ID, ep.ID, r.URL)
}

func TestCase64EndpointsAreServedIndependently(t *testing.T) {
	_, org := serve(t, svixuser.Retries("10ms"), "--svix-timeout=2m")
	app, stuck, hanging := svixuser.Subscribe(org, svixuser.Hang)
	healthy, flaky := svixuser.NewReceiver(t, 200), svixuser.NewReceiver(t, 500, 200)
	app.NewEndpoint(healthy.URL)
	app.NewEndpoint(flaky.URL)
	msg := app.Send("a")
	hanging.Await(1)
	msg.AwaitAttempts(3)
	healthy.Got(msg)
	flaky.Got(msg, msg)
	stuck.Attempts().Read("").Lists()
}

func TestCase65FailedMessageIsRetriedUntilItSucceeds(t *testing.T) {
	_, org := serve(t, svixuser.Retries("10ms,10ms,10ms"))
	app, ep, r := svixuser.Subscribe(org, 500, 404, 200)
	msg := app.Deliver("a")
	r.Got(msg, msg, msg)
	for i, attempt := range msg.AwaitAttempts(3).Items() {
		attempt.Has(`{"responseStatusCode":%d}`, []int{200, 404, 500}[i])
		must.Equal(t, "body", r.Await(i+1).SignedBy(ep.Secret()).Body, svixuser.Payload)
	}
}

func TestCase66PayloadExpiresAfterNinetyDays(t *testing.T) {
	s, org := serve(t, "--retention-messages=2400h")
	app, ep, r := svixuser.Subscribe(org, 200)
	msg := app.Deliver("a")
	s.advance(90*day - time.Hour)
	msg.Resend(ep)
	org.Settle()
	must.Equal(t, "body", r.Await(2).Body, svixuser.Payload)
	s.advance(2 * time.Hour)
	msg.Read("").Has(expired)
	msg.Post("/endpoint/"+ep.ID+"/resend", "").Fails(400, "missing_payload")

	// A list spans 90 days.
	app.Read("/msg").Lists()
	app.Read("/msg?before=" + s.timeIn(-day)).Only().Has(expired)
}

func TestCase67PayloadExpiresAfterItsOwnPeriod(t *testing.T) {
	s, org := serve(t)
	app := org.NewApp()
	short, long := app.Send("a", `"payloadRetentionPeriod":5`), app.Send("a", `"payloadRetentionPeriod":6`)
	s.advance(5*day - time.Hour)
	short.Read("").Has(`{"payload":%s}`, svixuser.Payload)
	s.advance(2 * time.Hour)
	short.Read("").Has(expired)
	long.Read("").Has(`{"payload":%s}`, svixuser.Payload)
	for _, days := range []int{0, 91} {
		app.Post("/msg", `{"eventType":"a","payload":{},"payloadRetentionPeriod":%d}`, days).Invalid("body", "payloadRetentionPeriod")
	}
}

func TestPayloadExpiresAfterHoursOrOneDay(t *testing.T) {
	s, org := serve(t)
	app := org.NewApp()
	hours := app.Send("a", `"payloadRetentionHours":2,"payloadRetentionPeriod":90`)
	oneDay := app.Send("a", `"payloadRetentionPeriod":1`)
	app.Send("a", `"payloadRetentionHours":1`, svixuser.Member("deliverAt", s.timeIn(day))) // as in release 0.2.0
	s.advance(time.Hour)
	hours.Read("").Has(`{"payload":%s}`, svixuser.Payload)
	s.advance(time.Hour)
	hours.Read("").Has(expired)
	oneDay.Read("").Has(`{"payload":%s}`, svixuser.Payload)
	s.advance(22 * time.Hour)
	oneDay.Read("").Has(expired)
}

func TestCase68ExpungedPayloadReadsAsExpired(t *testing.T) {
	checkRetryDropped(t, func(app, ep, msg svixuser.Resource) {
		msg.Delete("/content").Is(204)
		msg.Read("").Has(expired).Has(`{"eventType":"a"}`)
		app.Read("/msg").Only().Has(expired)
		ep.Read("/msg").Only().Has(expired)
		msg.Post("/endpoint/"+ep.ID+"/resend", "").Fails(400, "missing_payload")
		app.Delete("/msg/unknown/content").NotFound()
	})
}

func TestCase69EventIDIsUniqueWithinApplication(t *testing.T) {
	_, org := serve(t)
	app, _, r := svixuser.Subscribe(org, 200)
	msg := app.Send("a", `"eventId":"evt-1"`)
	app.Post("/msg", `{"eventType":"b","eventId":"evt-1","payload":{}}`).Fails(409, "conflict")
	org.NewApp().Deliver("a", `"eventId":"evt-1"`)
	r.Got(msg)
}

func TestCase70OversizedPayloadIsRefused(t *testing.T) {
	_, org := serve(t)
	app, _, r := svixuser.Subscribe(org, 200)
	sized := func(n int) string { return `{"text":"` + strings.Repeat("x", n) + `"}` }
	body := `{"eventType":"a","payload":` + sized(8<<20) + `}`
	app.Do("POST", "/msg", body, "Expect", "100-continue").Fails(413, "payload_too_large")
	app.Do("POST", "/msg", body).Fails(413, "payload_too_large")
	app.Post("/msg?with_content=false", `{"eventType":"a","payload":%s}`, sized(1_900_000)).Is(202)
	must.Equal(t, "a payload below the limit arrives whole", r.Await(1).Body == sized(1_900_000), true)
}

func TestCase71PayloadArrivesByteForByte(t *testing.T) {
	_, org := serve(t, svixuser.Retries("10ms"))
	const odd = "{ \"z\" :1.50,\n\t\"a\":[1e3, 12345678901234567890123], \"s\":\"\\u00e9é<\\/>\" }"
	const raw = "not JSON: \"é\",\n<a>"
	for want, members := range map[string]string{
		odd: `"payload": ` + odd + " ",
		raw: `"payload":{},"transformationsParams":{` + svixuser.Member("rawPayload", raw) + `}`,
	} {
		app, ep, r := svixuser.Subscribe(org, 500, 200)
		msg := app.Create("/msg", 202, `"eventType":"a"`, members)
		msg.AwaitAttempts(2)
		msg.Resend(ep)
		for i, what := range []string{"first attempt", "retry", "resend"} {
			must.Equal(t, what, r.Await(i+1).SignedBy(ep.Secret()).Body, want)
		}
		msg.Read("").Field("payload").Has(`{}`)
	}
}

func TestCase72MessageCreatesGivenApplication(t *testing.T) {
	_, org := serve(t)
	checkCreatesApplication(org, "/app/shop/msg", `"eventType":"a","payload":{}`, 202)
	org.Read("/app/shop/msg").Count(2)
}

func TestScheduledMessageWaitsOverRestart(t *testing.T) {
	const day = 24 * time.Hour
	s, org := serve(t)
	app, _, r := svixuser.Subscribe(org, 200)
	const body = `{"eventType":"a","payload":{},"deliverAt":%q,"payloadRetentionPeriod":%d}`
	app.Post("/msg", body, "tomorrow", 90).Invalid("body", "deliverAt")
	app.Post("/msg", body, s.timeIn(15*day), 90).Invalid("body", "deliverAt")
	app.Post("/msg", body, s.timeIn(4*day), 5).Invalid("body", "deliverAt")

	scheduled := app.Send("a", svixuser.Member("deliverAt", s.timeIn(13*day)))
	overdue := app.Send("a", svixuser.Member("deliverAt", s.timeIn(-day)))
	overdue.AwaitAttempts(1)
	s.restart()
	r.Got(overdue)
	s.advance(13 * day)
	s.restart() // timers do not follow the test's clock
	scheduled.AwaitAttempts(1)
	r.Got(overdue, scheduled)
}
