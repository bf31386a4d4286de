package e2e

import (
	"strings"
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

func TestFailedConnectNamesPrivateAddressesToTheCompanyOnly(t *testing.T) {
	t.Parallel()
	dns := harnesstest.NameServer(t)
	s := startServer(t, "--admin-token", svixuser.AdminToken, "--dns-resolver", dns.Addr(), "--trusted-accounts", svixuser.Retries("1h"), "--egress-allow", "127.0.0.0/8", svixuser.OwnEndpoints)
	org := svixuser.DefaultOrg(t, s.Address)
	key := org.Admin().Post("/v1/accounts", `{"name":"a"}`).Is(201).Text("api_key")
	for host, addrs := range map[string][]string{"one.example.com": {"127.0.9.1"}, "two.example.com": {"127.0.9.2", "127.0.9.3"}} {
		must.NoError(t, dns.SetType(host, "A", addrs...))
		_, port, _ := strings.Cut(s.Address, ":") // taken at 127.0.0.1, so no test can listen on it for all addresses
		target := "http://" + host + ":" + port + "/hook"

		app := org.NewApp()
		app.NewEndpoint(target)
		message, send := app.Send("paid"), "/v1/deliveries/"+s.send(key, target)
		cmdtest.Eventually(t, "connection_refused", func() string { return org.Root().As(key).Read(send).Body })
		for _, attempt := range []svixuser.Response{message.AwaitAttempts(1).Only(), org.Root().As(key).Read(send).Objects("attempts")[0]} {
			_, tried, _ := strings.Cut(attempt.Text("error"), " (tried ")
			for _, addr := range addrs {
				attempt.Require(strings.Contains(tried, addr), "the error does not name %s", addr)
			}
		}
		if seen := message.As(app.CustomerToken()).AwaitAttempts(1).Body; strings.Contains(seen, "127.0.9") || strings.Contains(seen, "tried") {
			t.Errorf("a customer reads %s", seen)
		}
	}
}
