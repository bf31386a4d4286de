package svixtest

import (
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/svixuser"
)

func TestMetricsShowNamesOnlyToTheOperator(t *testing.T) {
	s, _ := serve(t, "--trusted-accounts", "--allow-http-targets", "--metrics-customers", "--source=nats://127.0.0.1:1?account=shop&stream=ORDERS")
	org, down := s.newAccount().Root(), svixuser.NewReceiver(t, 500)
	org.Post("/v1/send", `{"target":%q,"flow_key":"jane@example.com","delay_ms":3600000}`, down.URL).Is(202)
	org.Post("/v1/send", `{"target":%q,"queue":"invoices","delay_ms":3600000}`, down.URL).Is(202)
	app := org.Org().NewApp()
	app.NewEndpoint(down.URL)
	app.Send("a").AwaitAttempts(1)
	s.advance(2 * time.Minute)
	s.restart() // which collects the series of destinations and endpoints immediately

	newToken := func() svixuser.Response {
		return org.Admin().Post("/v1/operator-tokens", `{"scope":"read","payloads":false}`).Is(201)
	}
	valid, revoked := newToken(), newToken()
	org.Admin().Delete("/v1/operator-tokens/" + revoked.Text("id"))
	names := []string{"jane@example.com", "invoices", "127.0.0.1", "acc_", app.ID, "ORDERS"}
	for _, token := range []string{svixuser.AdminToken, valid.Text("token")} {
		for _, name := range names {
			svixuser.WaitFor(t, "the name "+name, func() bool { return strings.Contains(org.As(token).Get("/metrics").Body, name) })
		}
	}
	for _, token := range []string{"", "mistyped", org.Token, revoked.Text("token")} {
		page := org.As(token).Get("/metrics").Is(200).Mentions("\nharepost_deliveries_pending 3\n").Mentions(`harepost_source_up{source="1"} 0`)
		for _, name := range names {
			page.Require(!strings.Contains(page.Body, name), "it names %s", name)
		}
	}
}
