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
