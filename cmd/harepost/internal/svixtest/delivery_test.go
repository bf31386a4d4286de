package svixtest

import (
	"net/http"
	"testing"
	"time"

	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

func TestCase76RedirectIsRecordedAndNotFollowed(t *testing.T) {
	_, org := serve(t, svixuser.Retries("10ms"))
	app, target := org.NewApp(), svixuser.NewReceiver(t, 200)
	app.NewEndpoint(svixuser.Listen(t, http.RedirectHandler(target.URL, http.StatusPermanentRedirect).ServeHTTP))
	for _, attempt := range app.Deliver("a").AwaitAttempts(2).Items() {
		attempt.Has(`{"status":2,"responseStatusCode":308}`)
	}
	target.Got()
}

// A failingEndpoint has used up the attempts of one message.
type failingEndpoint struct {
	*testServer
	app, ep  svixuser.Resource
	receiver *svixuser.Receiver
	operator *operator
}

func newFailingEndpoint(t *testing.T, flags ...string) *failingEndpoint {
	s, org := serve(t, append(flags, svixuser.Retries("none"))...)
	f := &failingEndpoint{testServer: s, operator: newOperator(s, org, `"filterTypes":["message.attempt.exhausted"]`)}
	f.app, f.ep, f.receiver = svixuser.Subscribe(org, 500)
	f.failAfter(0)
	return f
}

// failAfter steps the clock and lets one more message fail, which needs an enabled endpoint.
func (f *failingEndpoint) failAfter(d time.Duration) {
	f.t.Helper()
	f.advance(d)
	f.receiver.Respond(500)
	f.app.Send("a")
	f.operator.next("message.attempt.exhausted")
	f.app.Settle()
}

func (f *failingEndpoint) checkEnabled() {
	f.t.Helper()
	f.failAfter(0) // failures are handled in order, so the previous one has had its effect
	f.ep.Read("").Has(`{"disabled":false}`)
}

func (f *failingEndpoint) awaitDisabled() {
	f.t.Helper()
	svixuser.WaitFor(f.t, "the endpoint to be disabled", func() bool { return f.ep.Read("").Object["disabled"] == true })
	f.ep.AwaitViews()
}

func TestCase77LongFailureDisablesEndpoint(t *testing.T) {
	f := newFailingEndpoint(t, "--svix-disable-after=10h")
	events := svixuser.NewReceiver(t, 200)
	f.app.Org().Child("", "operational-webhook").NewEndpoint(events.URL, `"filterTypes":["endpoint.disabled"]`)
	f.restart()
	f.failAfter(11 * time.Hour)
	f.awaitDisabled()
	data := events.Await(1).JSON().Field("data").Has(`{"appId":%q,"endpointId":%q}`, f.app.ID, f.ep.ID)
	must.Equal(t, "age of failSince", f.now().Sub(data.Time("failSince")).Round(time.Hour), 11*time.Hour)
	f.app.Deliver("a")
	must.Equal(t, "requests", len(f.receiver.Arrivals()), 2)

	// Enabling the endpoint starts a new period.
	f.ep.Patch("", `{"disabled":false}`).Is(200)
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
	f.receiver.Respond(200)
	f.app.Deliver("a")
	f.failAfter(121 * time.Hour)
	f.checkEnabled()
}

func TestOldFailureDoesNotDisableEndpoint(t *testing.T) {
	f := newFailingEndpoint(t)
	f.failAfter(241 * time.Hour)
	f.checkEnabled()
}

// checkRetryDropped calls change while a retry is planned, and checks that nothing more is sent.
func checkRetryDropped(t *testing.T, change func(app, ep, msg svixuser.Resource)) (ep svixuser.Resource) {
	s, org := serve(t, svixuser.Retries("1h,1h"))
	app, ep, r := svixuser.Subscribe(org, 500)
	msg := app.Send("a")
	msg.AwaitAttempts(1)
	change(app, ep, msg)
	s.advance(2 * time.Hour)
	org.Settle()
	r.Got(msg)
	return ep
}

func TestCase80DeletedApplicationSendsNothing(t *testing.T) {
	checkRetryDropped(t, func(app, ep, msg svixuser.Resource) {
		app.Delete("").Is(204)
		app.Post("/msg", `{"eventType":"a","payload":{}}`).NotFound()
		for _, gone := range []svixuser.Resource{ep, msg, msg.Attempts()} {
			gone.Get("").NotFound()
		}
	})
}

func TestCase81DeletedEndpointGetsNothing(t *testing.T) {
	checkRetryDropped(t, func(app, ep, msg svixuser.Resource) {
		ep.Delete("").Is(204)
		app.Send("a")
		msg.Post("/endpoint/"+ep.ID+"/resend", "").NotFound()
	})
}

func TestDisabledEndpointGetsNoRetryOrResend(t *testing.T) {
	checkRetryDropped(t, func(app, ep, _ svixuser.Resource) {
		ep.Patch("", `{"disabled":true}`).Is(200)
		app.Send("a").Post("/endpoint/"+ep.ID+"/resend", "")
		ep.Post("/send-example", `{"eventType":"svix.ping"}`)
	})
}

func TestRetryIsDroppedWhenFiltersChange(t *testing.T) {
	ep := checkRetryDropped(t, func(_, ep, _ svixuser.Resource) { ep.Patch("", `{"channels":["eu"]}`).Is(200) })
	ep.AwaitAttempts(2).Items()[0].Has(`{"status":4,"responseStatusCode":0,"response":"canceled: not sent, because the endpoint no longer subscribes to the message"}`)
	ep.Read("/msg").Only().Has(`{"status":4,"nextAttempt":null}`)
}

func TestRetryUsesCurrentURLAndSecret(t *testing.T) {
	s, org := serve(t, svixuser.Retries("1h"))
	app, ep, old := svixuser.Subscribe(org, 500)
	msg, moved := app.Send("a"), svixuser.NewReceiver(t, 200)
	msg.AwaitAttempts(1)
	ep.Patch("", `{"url":%q}`, moved.URL).Is(200)
	ep.Post("/secret/rotate", `{"gracePeriodSeconds":0}`).Is(204)
	s.advance(2 * time.Hour)
	moved.AwaitMessage(msg).SignedBy(ep.Secret())
	attempts := msg.AwaitAttempts(2).Items()
	attempts[0].Has(`{"url":%q}`, moved.URL)
	attempts[1].Has(`{"url":%q}`, old.URL)
}

// checkDelay checks that a retry is planned after attempt number n, with up to 20 % of jitter.
func checkDelay(msg svixuser.Resource, n int, want time.Duration) {
	msg.T.Helper()
	last := msg.AwaitAttempts(n).Items()[0]
	got := msg.Read("/endpoint").Only().Time("nextAttempt").Sub(last.Time("timestamp"))
	last.Require((got-want).Abs() <= want/5+time.Second, "the retry is planned after %s, want %s", got, want)
}

func TestDefaultScheduleMakesEightAttempts(t *testing.T) {
	harnesstest.Long(t)
	s, org := serve(t)
	app, _, _ := svixuser.Subscribe(org, 500)
	msg := app.Send("a")
	attempts := msg.AwaitAttempts(2).Items()
	if gap := attempts[0].Time("timestamp").Sub(attempts[1].Time("timestamp")); gap < 4*time.Second {
		t.Errorf("the first retry came after %s, want about 5s", gap)
	}
	for i, delay := range []time.Duration{5 * time.Minute, 30 * time.Minute, 2 * time.Hour, 5 * time.Hour, 10 * time.Hour, 10 * time.Hour} {
		checkDelay(msg, 2+i, delay)
		s.advance(2 * delay)
	}
	org.Settle()
	msg.AwaitAttempts(8)
}

func TestTimeoutDelaysRetryByAMinute(t *testing.T) {
	_, org := serve(t, svixuser.Retries("10ms"), "--svix-timeout=100ms")
	app, _, _ := svixuser.Subscribe(org, svixuser.Hang)
	checkDelay(app.Send("a"), 1, time.Minute)
}

func TestRetryAfterAtMostDoublesDelay(t *testing.T) {
	_, org := serve(t, svixuser.Retries("10m"))
	for header, want := range map[string]time.Duration{"1": 10 * time.Minute, "960": 16 * time.Minute, "86400": 20 * time.Minute} {
		app := org.NewApp()
		app.NewEndpoint(svixuser.Listen(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Retry-After", header)
			w.WriteHeader(503)
		}))
		checkDelay(app.Send("a"), 1, want)
	}
}

func TestEventIsDeliveredFromEndToEnd(t *testing.T) {
	s, org := serve(t, svixuser.Retries("1h"))
	const secret = "whsec_AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="
	org.Keyed("auto_1").Post("/app?get_if_exists=true", `{"name":"Shop 17","uid":"shop-17"}`).Is(201)
	org.Keyed("auto_2").Post("/app?get_if_exists=true", `{"name":"Shop 17","uid":"shop-17"}`).Is(200)
	org.NewEventTypes("order.paid", "order.refunded")
	app, erp, refunds := org.Child("/app", "shop-17"), svixuser.NewReceiver(t, 503, 200), svixuser.NewReceiver(t, 200)
	ep := app.NewEndpoint(erp.URL, `"eventTypes":["order.paid"]`, svixuser.Member("secret", secret))
	app.NewEndpoint(refunds.URL, `"eventTypes":["order.refunded"]`)
	id := app.Post("/msg?with_content=false", `{"eventType":"order.paid","eventId":"evt-991","payload":%s}`, svixuser.Payload).
		Is(202).Has(`{"payload":{}}`).Text("id")

	got := erp.Await(1).SignedBy(secret)
	must.Equal(t, "request", []string{got.Method, got.RequestURI, got.Proto, got.Header.Get("Content-Type"), got.ID(), got.Body},
		[]string{"POST", "/hooks", "HTTP/1.1", "application/json", id, svixuser.Payload})
	msg := app.Child("/msg", "evt-991")
	checkDelay(msg, 1, time.Hour)
	msg.Read("/endpoint").Only().Has(`{"id":%q,"status":2,"statusText":"fail"}`, ep.ID)
	ep.Read("/msg").Only().Has(`{"status":3,"statusText":"sending"}`)

	s.advance(2 * time.Hour)
	attempts := msg.AwaitAttempts(2).Has(`{"done":true}`).Items()
	attempts[0].Has(`{"msgId":%q,"statusText":"success","responseStatusCode":200,"response":"OK"}`, id)
	attempts[1].Has(`{"msgId":%q,"statusText":"fail","responseStatusCode":503,"response":"Service Unavailable"}`, id)
	msg.Read("/endpoint").Only().Has(`{"status":0,"statusText":"success","nextAttempt":null}`)
	refunds.Got()
}
