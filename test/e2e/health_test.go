package e2e

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
)

// A container runtime needs exit status 0 or 1, without an API key.
func TestHealthReportsReadiness(t *testing.T) {
	t.Parallel()
	s := startServer(t, "--dev")
	u := newUser(t, s.URL, "")
	u.prints("ready", exitOK, "health")
	u.prints(`{"status":"ready","accepting_sends":true}`, exitOK, "health", "--json")
	s.Kill()
	u.prints("refused", exitFailed, "health")
	u.run(exitUsage, "health", "--timeout", "0s")

	responds := func(wants string, exit, status int, body string) {
		t.Helper()
		other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			w.Write([]byte(body))
		}))
		defer other.Close()
		newUser(t, other.URL, "").prints(wants, exit, "health")
	}
	responds("503|shutting down", exitFailed, 503, `{"error":"not ready","detail":"the server is shutting down"}`)
	// Restarting such a server would not help.
	responds("ready, but not accepting sends|the disk is full", exitOK, 200, `{"status":"ready","accepting_sends":false,"detail":"the disk is full"}`)
	responds("ready", exitOK, 200, `{"status":"ready"}`)
}

// health finds the server through the environment variables of `harepost serve`.
func TestHealthReadsVariablesOfServe(t *testing.T) {
	t.Parallel()
	ready := func(env ...string) {
		t.Helper()
		user{t, env}.prints("ready", exitOK, "health")
	}
	plain := startServer(t, "--dev")
	address := strings.TrimPrefix(plain.URL, "http://")
	port := address[strings.LastIndexByte(address, ':'):]
	ready("HAREPOST_LISTEN=" + address)
	ready("HAREPOST_LISTEN=0.0.0.0" + port)
	ready("HAREPOST_LISTEN=" + port)
	ready("HAREPOST_LISTEN="+cmdtest.RefusingAddr().String(), "HAREPOST_URL="+plain.URL)

	files := cmdtest.NewMountedSecret(t)
	cert, key, _ := cmdtest.NewAuthority(t).Pair()
	files.Put(cert, key)
	secure := startServer(t, "--dev", "--tls-cert", files.Cert, "--tls-key", files.Key)
	ready("HAREPOST_LISTEN="+strings.TrimPrefix(secure.URL, "https://"), "HAREPOST_TLS_CERT="+files.Cert)
	newUser(t, secure.URL, "").prints("certificate", exitFailed, "health")

	socket := filepath.Join(cmdtest.SocketDir(t), "api.sock")
	startServer(t, "--dev", "--listen", "", "--unix-socket", socket)
	ready("HAREPOST_LISTEN=", "HAREPOST_UNIX_SOCKET="+socket)

	user{t, []string{"HAREPOST_LISTEN=8080"}}.prints("HAREPOST_LISTEN|HOST:PORT", exitUsage, "health")
}
