package e2e

import (
	"bufio"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

// Deliveries go through --egress-proxy, whose credentials are in no log and no response.
func TestDeliveryThroughEgressProxy(t *testing.T) {
	t.Parallel()
	asked := make(chan string, 16)
	proxy := serveConns(t, "127.0.0.1:0", func(c net.Conn) {
		br := bufio.NewReader(c)
		r, err := http.ReadRequest(br)
		if err != nil {
			return
		}
		user, password, _ := (&http.Request{Header: http.Header{"Authorization": r.Header["Proxy-Authorization"]}}).BasicAuth()
		asked <- r.Method + " " + r.RequestURI + " " + user + " " + password
		io.WriteString(c, "HTTP/1.1 200 OK\r\n\r\n")
		if _, err := http.ReadRequest(br); err == nil {
			io.WriteString(c, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
		}
	}).String()
	s := startServer(t, "--admin-token", worldAdminToken, "--trusted-accounts", "--log-level", "debug", "--egress-allow", "203.0.113.0/24", "--egress-proxy", "http://hare:sesame@"+proxy)
	status, text := s.request(http.MethodPost, "/v1/accounts", worldAdminToken, `{"name":"a"}`)
	var account struct {
		APIKey string `json:"api_key"`
	}
	if err := json.Unmarshal([]byte(text), &account); status != http.StatusCreated || err != nil {
		t.Fatalf("%d %s", status, text)
	}
	id := s.send(account.APIKey, "http://203.0.113.1:8080/hook")
	if got := <-asked; got != "CONNECT 203.0.113.1:8080 hare sesame" {
		t.Errorf("the proxy was asked for %s", got)
	}
	cmdtest.Eventually(t, `"status":"delivered"`, func() string {
		_, text := s.request(http.MethodGet, "/v1/deliveries/"+id, account.APIKey, "")
		if strings.Contains(text, "sesame") {
			t.Errorf("the response has the password: %s", text)
		}
		return text
	})
	s.stop()
	if log := s.logs(); !strings.Contains(log, "http://"+proxy) || strings.Contains(log, "sesame") || strings.Contains(log, "aGFyZTpzZXNhbWU=") {
		t.Errorf("logged: %s", log)
	}
}

// Smokescreen's reason reaches every reader. The address in it is only for the log and for the sends
// of a trusted account, because customers read the attempts of messages.
func TestProxysReasonHidesAddressesFromCustomers(t *testing.T) {
	t.Parallel()
	proxy := serveConns(t, "127.0.0.1:0", func(c net.Conn) {
		if _, err := http.ReadRequest(bufio.NewReader(c)); err == nil {
			io.WriteString(c, "HTTP/1.1 407 Request rejected by proxy\r\nX-Smokescreen-Error: 10.9.8.7 denied by rule 'Deny: Private Range'\r\n\r\n")
		}
	}).String()
	dns := harnesstest.NameServer(t)
	must.NoError(t, dns.SetType("hooks.example.com", "A", "203.0.113.1"))
	s := startServer(t, "--admin-token", svixuser.AdminToken, "--dns-resolver", dns.Addr(), "--trusted-accounts", svixuser.Retries("1h"),
		"--egress-proxy", "http://hare:sesame@"+proxy, "--egress-proxy-dns", "--portal-egress-allow", "203.0.113.0/24")
	const target = "https://hooks.example.com/hook"
	org := svixuser.DefaultOrg(t, s.Address)

	app := org.NewApp()
	customer := app.As(app.CustomerToken())
	app.NewEndpoint(target)
	customer.NewEndpoint(target)
	for _, attempt := range app.Send("paid").As(customer.Token).AwaitAttempts(2).Items() {
		text := attempt.Mentions("*** denied by rule").Text("response")
		for _, hidden := range []string{"10.9.8.7", proxy, "sesame", "credentials"} {
			if strings.Contains(text, hidden) {
				t.Errorf("a customer reads %q", text)
			}
		}
	}

	key := org.Admin().Post("/v1/accounts", `{"name":"a"}`).Is(201).Text("api_key")
	id := s.send(key, target)
	cmdtest.Eventually(t, "10.9.8.7 denied by rule", func() string { return org.Root().As(key).Read("/v1/deliveries/" + id).Body })
	s.stop()
	if log := s.logs(); !strings.Contains(log, "10.9.8.7 denied by rule") || strings.Contains(log, "sesame") {
		t.Errorf("logged: %s", log)
	}
}
