package svixtest

import (
	"testing"

	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

func TestUnsupportedLocaleIsAWarningOfPreviewAndAttempt(t *testing.T) {
	_, org := serve(t)
	app, ep, r := svixuser.Subscribe(org, 200)
	setScript(ep, `w.payload = new Date("2027-02-01").toLocaleDateString(w.payload.locale, {timeZone: "Europe/London"})`)
	for i, c := range []struct{ locale, body, warning string }{
		{"th-TH", `"2/1/2027"`, "the locale th-TH, which is not supported"},
		{"en-GB", `"01/02/2027"`, ""},
		{"private-secret1", `"2/1/2027"`, "uses a locale, which is not supported"},
	} {
		msg := sendPayload(app, `{"locale":"`+c.locale+`"}`)
		must.Equal(t, "body in "+c.locale, r.Await(i+1).Body, c.body)
		attempt, preview := msg.AwaitAttempts(1).Only(), ep.Post("/transformation/simulate", `{"msgId":%q}`, msg.ID).Is(200)
		if c.warning != "" {
			attempt.Mentions(c.warning)
			preview.Mentions(c.warning)
		} else if warnings, _ := attempt.Object["warnings"].([]any); len(warnings) > 0 {
			t.Errorf("%s has the warnings %q", c.locale, warnings)
		}
	}
}

func TestScriptBuildsItsRequestWithURLAndBase64(t *testing.T) {
	_, org := serve(t, "--portal-egress-allow=127.0.0.1/32")
	app, ep, r := svixuser.Subscribe(org, 200)
	setScript(ep, `w.url = new URL("/rooms/a b", w.url); w.url.searchParams.set("id", w.payload.invoice)
		w.headers.Room = btoa("a:b"); w.rawPayload = new URLSearchParams({text: "1 €"}).toString()`)
	msg := app.Send("paid")
	got := r.Await(1)
	must.Equal(t, "request", []string{got.Header.Get("Room"), got.Body}, []string{"YTpi", "text=1+%E2%82%AC"})
	msg.AwaitAttempts(1).Only().Field("request").Mentions("/rooms/a%20b?id=in_1")
}
