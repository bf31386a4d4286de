package svixtest

import (
	"strings"
	"testing"

	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

const (
	companysSecret = "xoxb-of-the-company"
	revealingCode  = "function handler(w) { w.payload = w.env; return w }"
)

func TestCustomerCannotGetTheCompanysVariables(t *testing.T) {
	s, org := serve(t, "--portal-egress-allow=127.0.0.0/8")
	app, ep, r := svixuser.Subscribe(org, 200)
	ep.Patch("/transformation", `{"variables":{"TOKEN":%q}}`, companysSecret).Is(204)
	setScript(ep, `w.payload = {token: w.env.TOKEN}; console.log(w.env.TOKEN)`)
	msg := app.Send("a")
	msg.AwaitAttempts(1).Mentions(companysSecret)
	ep.Read("/transformation").Mentions(companysSecret)

	token := app.CustomerToken()
	own := ep.As(token)
	wantHidden := func(got svixuser.Response) {
		t.Helper()
		got.Require(!strings.Contains(got.Body, companysSecret), "it has the company's secret")
	}
	shown := own.Read("/transformation").Has(`{"variables":{"TOKEN":"***"}}`)
	wantHidden(own.Post("/transformation/simulate", `{"msgId":%q}`, msg.ID).Is(200))
	wantHidden(own.Post("/transformation/simulate", `{"msgId":%q,"code":%q}`, msg.ID, revealingCode).Is(200))
	wantHidden(msg.As(token).AwaitAttempts(1))
	own.Patch("/transformation", `{"code":%q}`, revealingCode).Invalid("body", "code")
	own.Patch("/transformation", `{"variables":{"TOKEN":"***","TO":"me"}}`).Invalid("body", "variables")
	own.Patch("", `{"url":%q}`, r.URL+"/elsewhere").Invalid("body", "url")

	own.Patch("/transformation", "%s", shown.Body).Is(204)
	own.Patch("/transformation", `{"enabled":false}`).Is(204)
	own.Patch("", `{"url":%q}`, r.URL+"/elsewhere").Invalid("body", "url")
	own.Patch("/transformation", `{"enabled":true}`).Is(204)
	wantHidden(own.Read("/transformation"))
	app.Send("a")
	must.Equal(t, "the body after the customer's saves", r.Await(2).Body, `{"token":"`+companysSecret+`"}`)

	own.Patch("/transformation", `{"code":%q,"variables":{"TOKEN":"mine"}}`, revealingCode).Is(204)
	s.restart()
	wantHidden(msg.As(token).AwaitAttempts(1))
}

func TestCustomerKeepsItsOwnVariables(t *testing.T) {
	_, org := serve(t, "--portal-egress-allow=127.0.0.0/8")
	app, ep, r := svixuser.Subscribe(org, 200)
	token := app.CustomerToken()
	own := ep.As(token)
	own.Patch("/transformation", `{"enabled":true,"code":%q,"variables":{"ROOM":"billing"}}`, revealingCode).Is(204)
	own.Read("/transformation").Has(`{"variables":{"ROOM":"billing"}}`)
	own.Patch("", `{"url":%q}`, r.URL+"/elsewhere").Is(200)
	app.Send("a").As(token).AwaitAttempts(1).Mentions("billing")

	// The company must not hand a secret to code that it has not seen.
	ep.Patch("/transformation", `{"variables":{"TOKEN":%q}}`, companysSecret).Invalid("body", "variables")
	ep.Patch("/transformation", `{"variables":{"ROOM":"sales"},"byCustomer":true}`).Is(204)
	own.Read("/transformation").Has(`{"variables":{"ROOM":"sales"}}`)
}
