package main

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/test/cmdtest"
)

// A key of several lines is reported as a usage error, not a server error.
func TestKeyWithLineBreakIsUsageError(t *testing.T) {
	f := func(variable, flag string, args ...string) {
		t.Helper()
		t.Setenv("HAREPOST_API_KEY", "hp_live_x\ry")
		t.Setenv("HAREPOST_ADMIN_TOKEN", "open\nsesame")
		status, _, stderr := runHere(t, args...)
		if status != exit.Usage || !strings.Contains(stderr, variable) || !strings.Contains(stderr, flag) || !strings.Contains(stderr, "line break") {
			t.Errorf("%q: status %d\n%s", args, status, stderr)
		}
		if strings.Contains(stderr, "hp_live_x") || strings.Contains(stderr, "sesame") {
			t.Errorf("%q: the key is shown\n%s", args, stderr)
		}
	}
	f("HAREPOST_API_KEY", "--api-key", "deliveries", "list")
	f("HAREPOST_API_KEY", "--api-key", "send", "https://a.example/")
	f("HAREPOST_ADMIN_TOKEN", "--admin-token", "accounts", "list")
	f("HAREPOST_ADMIN_TOKEN", "--admin-token", "accounts", "create", "shop")
	f("HAREPOST_ADMIN_TOKEN", "--admin-token", "backup", t.TempDir()+"/x.tar")
}

// Plain HTTP to a TLS port yields only a closed connection, so the error suggests https.
func TestPlainHTTPToTLSPortSuggestsHTTPS(t *testing.T) {
	hangUp, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer hangUp.Close()
	go func() {
		for {
			conn, err := hangUp.Accept()
			if err != nil {
				return
			}
			conn.Read(make([]byte, 1<<16)) // closing with unread data would reset the connection
			conn.Close()
		}
	}()
	alert, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return nil, nil }})
	if err != nil {
		t.Fatal(err)
	}
	defer alert.Close()
	go func() {
		for {
			conn, err := alert.Accept()
			if err != nil {
				return
			}
			conn.(*tls.Conn).Handshake()
			conn.Close()
		}
	}()
	silent := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer silent.Close()
	f := func(url string, hinted bool) {
		t.Helper()
		status, _, stderr := runHere(t, "deliveries", "list", "--api-key", "k", "--url", url)
		if status != exit.Temporary || strings.Contains(stderr, "must start with https://") != hinted {
			t.Errorf("%s: status %d\n%s", url, status, stderr)
		}
	}
	f("http://"+hangUp.Addr().String(), true)
	f("http://"+alert.Addr().String(), true)
	f(silent.URL, true)
	f(cmdtest.RefusingURL(), false)
}

// The base URL that the API's documentation shows ends in /v1.
func TestURLMayEndInVersion(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(cmdtest.AsHarepost(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/deliveries" && r.URL.Path != "/readyz" {
			w.WriteHeader(http.StatusNotFound)
		}
		w.Write([]byte(`{"data":[],"status":"ready"}`))
	})))
	defer server.Close()
	for _, end := range []string{"", "/", "/v1", "/v1/", "//v1//"} {
		if status, _, stderr := runHere(t, "deliveries", "list", "--api-key", "k", "--url", server.URL+end); status != exit.OK {
			t.Errorf("%q: status %d\n%s", end, status, stderr)
		}
		if status, _, stderr := runHere(t, "health", "--url", server.URL+end); status != exit.OK {
			t.Errorf("health, %q: status %d\n%s", end, status, stderr)
		}
	}
}
