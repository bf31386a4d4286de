package main

import (
	"bufio"
	"encoding/json"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/harepost/harepost/transport"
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
	eventually(t, `"status":"delivered"`, func() string {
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

// At startup the server logs which proxy it uses, and that it ignores proxy environment variables.
func TestAnnounceProxy(t *testing.T) {
	proxy, err := transport.ParseProxy("http://u:secret@proxy:3128")
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		proxy    *transport.Proxy
		resolves bool
		variable string
		want     []string // in the log, nothing else
	}{
		{nil, false, "", nil},
		{nil, false, "HTTPS_PROXY", []string{"set --egress-proxy", "HTTPS_PROXY"}},
		{nil, false, "http_proxy", []string{"set --egress-proxy", "http_proxy"}},
		{proxy, false, "HTTPS_PROXY", []string{"through the egress proxy", "http://proxy:3128"}},
		{proxy, true, "", []string{"through the egress proxy", "the server cannot check"}},
	} {
		var log strings.Builder
		p := &program{log: slog.New(slog.NewTextHandler(&log, nil))}
		p.cfg.egressProxy, p.cfg.EgressProxyDNS = tc.proxy, tc.resolves
		p.announceProxy(func(name string) string {
			if name == tc.variable {
				return "http://u:secret@proxy:3128"
			}
			return ""
		})
		for _, want := range tc.want {
			if !strings.Contains(log.String(), want) {
				t.Errorf("%+v: logged %q, want %q", tc, log.String(), want)
			}
		}
		if tc.want == nil && log.Len() > 0 || strings.Contains(log.String(), "secret") {
			t.Errorf("%+v: logged %q", tc, log.String())
		}
	}
}
