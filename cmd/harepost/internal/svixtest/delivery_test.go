package svixtest

import (
	"net/http"
	"testing"
	"time"

	"github.com/harepost/harepost/internal/harness/harnesstest"
)

func TestCase76RedirectIsRecordedAndNotFollowed(t *testing.T) {
	_, org := serve(t, retries("10ms"))
	app, target := org.newApp(), newReceiver(t, 200)
	app.newEndpoint(listen(t, http.RedirectHandler(target.url, http.StatusPermanentRedirect).ServeHTTP))
	for _, attempt := range app.deliver("a").awaitAttempts(2).items() {
		attempt.has(`{"status":2,"responseStatusCode":308}`)
	}
	target.got()
}

// A failingEndpoint has used up the attempts of one message.
type failingEndpoint struct {
	*testServer
	app, ep  resource
	receiver *receiver
	operator *operator
}

func newFailingEndpoint(t *testing.T, flags ...string) *failingEndpoint {
	s, org := serve(t, append(flags, retries("none"))...)
	f := &failingEndpoint{testServer: s, operator: newOperator(s, org, `"filterTypes":["message.attempt.exhausted"]`)}
	f.app, f.ep, f.receiver = subscribe(org, 500)
	f.failAfter(0)
	return f
}

// failAfter steps the clock and lets one more message fail, which needs an enabled endpoint.
func (f *failingEndpoint) failAfter(d time.Duration) {
	f.t.Helper()
	f.advance(d)
	f.receiver.respond(500)
	f.app.send("a")
	f.operator.next("message.attempt.exhausted")
	f.app.settle()
}

func (f *failingEndpoint) checkEnabled() {
	f.t.Helper()
	f.failAfter(0) // failures are handled in order, so the previous one has had its effect
	f.ep.read("").has(`{"disabled":false}`)
}

func (f *failingEndpoint) awaitDisabled() {
	f.t.Helper()
	waitFor(f.t, "the endpoint to be disabled", func() bool { return f.ep.read("").object["disabled"] == true })
}

func TestCase77LongFailureDisablesEndpoint(t *testing.T) {
	f := newFailingEndpoint(t, "--svix-disable-after=10h")
	events := newReceiver(t, 200)
	f.app.org().child("", "operational-webhook").newEndpoint(events.url, `"filterTypes":["endpoint.disabled"]`)
	f.restart()
	f.failAfter(11 * time.Hour)
	f.awaitDisabled()
	data := events.await(1).json().field("data").has(`{"appId":%q,"endpointId":%q}`, f.app.id, f.ep.id)
	equal(t, "age of failSince", f.now().Sub(data.time("failSince")).Round(time.Hour), 11*time.Hour)
	f.app.deliver("a")
	equal(t, "requests", len(f.receiver.arrivals()), 2)

	// Enabling the endpoint starts a new period.
	f.ep.patch("", `{"disabled":false}`).is(200)
	f.failAfter(0)
	f.checkEnabled()
}

func TestCase78EndpointStaysEnabledWithinPeriod(t *testing.T) {
	f := newFailingEndpoint(t)
	f.failAfter(119 * time.Hour)
	f.checkEnabled()
	f.failAfter(2 * time.Hour)
	f.awaitDisabled()
}

func TestCase79SuccessKeepsEndpointEnabled(t *testing.T) {
	f := newFailingEndpoint(t)
	f.receiver.respond(200)
	f.app.deliver("a")
	f.failAfter(121 * time.Hour)
	f.checkEnabled()
}

func TestOldFailureDoesNotDisableEndpoint(t *testing.T) {
	f := newFailingEndpoint(t)
	f.failAfter(241 * time.Hour)
	f.checkEnabled()
}

// checkRetryDropped calls change while a retry is planned, and checks that nothing more is sent.
func checkRetryDropped(t *testing.T, change func(app, ep, msg resource)) (ep resource) {
	s, org := serve(t, retries("1h,1h"))
	app, ep, r := subscribe(org, 500)
	msg := app.send("a")
	msg.awaitAttempts(1)
	change(app, ep, msg)
	s.advance(2 * time.Hour)
	org.settle()
	r.got(msg)
	return ep
}

func TestCase80DeletedApplicationSendsNothing(t *testing.T) {
	checkRetryDropped(t, func(app, ep, msg resource) {
		app.delete("").is(204)
		app.post("/msg", `{"eventType":"a","payload":{}}`).notFound()
		for _, gone := range []resource{ep, msg, msg.attempts()} {
			gone.get("").notFound()
		}
	})
}

func TestCase81DeletedEndpointGetsNothing(t *testing.T) {
	checkRetryDropped(t, func(app, ep, msg resource) {
		ep.delete("").is(204)
		app.send("a")
		msg.post("/endpoint/"+ep.id+"/resend", "").notFound()
	})
}

func TestDisabledEndpointGetsNoRetryOrResend(t *testing.T) {
	checkRetryDropped(t, func(app, ep, _ resource) {
		ep.patch("", `{"disabled":true}`).is(200)
		app.send("a").post("/endpoint/"+ep.id+"/resend", "")
		ep.post("/send-example", `{"eventType":"svix.ping"}`)
	})
}

func TestRetryIsDroppedWhenFiltersChange(t *testing.T) {
	ep := checkRetryDropped(t, func(_, ep, _ resource) { ep.patch("", `{"channels":["eu"]}`).is(200) })
	ep.awaitAttempts(1)
	ep.read("/msg").only().has(`{"status":2,"nextAttempt":null}`)
}

func TestRetryUsesCurrentURLAndSecret(t *testing.T) {
	s, org := serve(t, retries("1h"))
	app, ep, old := subscribe(org, 500)
	msg, moved := app.send("a"), newReceiver(t, 200)
	msg.awaitAttempts(1)
	ep.patch("", `{"url":%q}`, moved.url).is(200)
	ep.post("/secret/rotate", `{"gracePeriodSeconds":0}`).is(204)
	s.advance(2 * time.Hour)
	moved.awaitMessage(msg).signedBy(ep.secret())
	attempts := msg.awaitAttempts(2).items()
	attempts[0].has(`{"url":%q}`, moved.url)
	attempts[1].has(`{"url":%q}`, old.url)
}

// checkDelay checks that a retry is planned after attempt number n, with up to 20 % of jitter.
func checkDelay(msg resource, n int, want time.Duration) {
	msg.t.Helper()
	last := msg.awaitAttempts(n).items()[0]
	got := msg.read("/endpoint").only().time("nextAttempt").Sub(last.time("timestamp"))
	last.require((got-want).Abs() <= want/5+time.Second, "the retry is planned after %s, want %s", got, want)
}

func TestDefaultScheduleMakesEightAttempts(t *testing.T) {
	harnesstest.Long(t)
	s, org := serve(t)
	app, _, _ := subscribe(org, 500)
	msg := app.send("a")
	attempts := msg.awaitAttempts(2).items()
	if gap := attempts[0].time("timestamp").Sub(attempts[1].time("timestamp")); gap < 4*time.Second {
		t.Errorf("the first retry came after %s, want about 5s", gap)
	}
	for i, delay := range []time.Duration{5 * time.Minute, 30 * time.Minute, 2 * time.Hour, 5 * time.Hour, 10 * time.Hour, 10 * time.Hour} {
		checkDelay(msg, 2+i, delay)
		s.advance(2 * delay)
	}
	org.settle()
	msg.awaitAttempts(8)
}

func TestTimeoutDelaysRetryByAMinute(t *testing.T) {
	_, org := serve(t, retries("10ms"), "--svix-timeout=100ms")
	app, _, _ := subscribe(org, hang)
	checkDelay(app.send("a"), 1, time.Minute)
}

func TestRetryAfterAtMostDoublesDelay(t *testing.T) {
	_, org := serve(t, retries("10m"))
	for header, want := range map[string]time.Duration{"1": 10 * time.Minute, "960": 16 * time.Minute, "86400": 20 * time.Minute} {
		app := org.newApp()
		app.newEndpoint(listen(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Retry-After", header)
			w.WriteHeader(503)
		}))
		checkDelay(app.send("a"), 1, want)
	}
}

func TestEventIsDeliveredFromEndToEnd(t *testing.T) {
	s, org := serve(t, retries("1h"))
	const secret = "whsec_AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="
	org.keyed("auto_1").post("/app?get_if_exists=true", `{"name":"Shop 17","uid":"shop-17"}`).is(201)
	org.keyed("auto_2").post("/app?get_if_exists=true", `{"name":"Shop 17","uid":"shop-17"}`).is(200)
	org.newEventTypes("order.paid", "order.refunded")
	app, erp, refunds := org.child("/app", "shop-17"), newReceiver(t, 503, 200), newReceiver(t, 200)
	ep := app.newEndpoint(erp.url, `"eventTypes":["order.paid"]`, member("secret", secret))
	app.newEndpoint(refunds.url, `"eventTypes":["order.refunded"]`)
	id := app.post("/msg?with_content=false", `{"eventType":"order.paid","eventId":"evt-991","payload":%s}`, payload).
		is(202).has(`{"payload":{}}`).text("id")

	got := erp.await(1).signedBy(secret)
	equal(t, "request", []string{got.Method, got.RequestURI, got.Proto, got.Header.Get("Content-Type"), got.id(), got.body},
		[]string{"POST", "/hooks", "HTTP/1.1", "application/json", id, payload})
	msg := app.child("/msg", "evt-991")
	checkDelay(msg, 1, time.Hour)
	msg.read("/endpoint").only().has(`{"id":%q,"status":2,"statusText":"fail"}`, ep.id)
	ep.read("/msg").only().has(`{"status":3,"statusText":"sending"}`)

	s.advance(2 * time.Hour)
	attempts := msg.awaitAttempts(2).has(`{"done":true}`).items()
	attempts[0].has(`{"msgId":%q,"statusText":"success","responseStatusCode":200,"response":"OK"}`, id)
	attempts[1].has(`{"msgId":%q,"statusText":"fail","responseStatusCode":503,"response":"Service Unavailable"}`, id)
	msg.read("/endpoint").only().has(`{"status":0,"statusText":"success","nextAttempt":null}`)
	refunds.got()
}
