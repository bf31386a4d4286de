package e2e

import (
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/harepost/harepost/raftstore"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

// reload sends SIGHUP, waits for the reload and returns its log output.
func (s *serverProcess) reload() string {
	s.t.Helper()
	before := len(s.logs())
	logged := func() string {
		if !s.Running() {
			s.t.Fatalf("SIGHUP stopped the server:\n%s", s.logs())
		}
		return s.logs()[before:]
	}
	s.signal(syscall.SIGHUP)
	cmdtest.Eventually(s.t, "reload finished", logged)
	return logged()
}

func TestSIGHUPReloadsSecretFiles(t *testing.T) {
	t.Parallel()
	secret := func(c string) string {
		return "whsec_" + base64.StdEncoding.EncodeToString([]byte(strings.Repeat(c, 32)))
	}
	oldKey := runProcess(t, nil, "encryption-key", "--id", "old").Stdout
	newKey := runProcess(t, nil, "encryption-key", "--id", "new").Stdout
	tokenFile, secretFile, keyFile := cmdtest.TempFile(t, "first"), cmdtest.TempFile(t, secret("a")), cmdtest.TempFile(t, oldKey)
	s := startServer(t, "--dev", "--events-url", startReceiver(t, nil).URL(),
		"--admin-token-file", tokenFile, "--events-secret-file", secretFile, "--encryption-key-file", keyFile)
	operator := s.createKey("first")

	cmdtest.WriteFile(t, tokenFile, nil)
	cmdtest.WriteFile(t, secretFile, []byte(secret("b")))
	cmdtest.WriteFile(t, keyFile, []byte(newKey+oldKey))
	if logs := s.reload(); !strings.Contains(logs, tokenFile+" is empty") || !strings.Contains(logs, "needs a restart") {
		t.Errorf("the empty token file or the new master key is not reported:\n%s", logs)
	}
	s.wantAccess("old token, empty file", "first", http.StatusOK)
	s.wantAccess("operator's key, empty file", operator, http.StatusOK)

	cmdtest.WriteFile(t, tokenFile, []byte("second\n"))
	cmdtest.WriteFile(t, secretFile, []byte("not a secret"))
	s.reload()
	s.wantAccess("old token", "first", http.StatusUnauthorized)
	s.wantAccess("operator's key", operator, http.StatusUnauthorized)
	s.wantAccess("customer's key", s.devKey(), http.StatusOK)
	if status, text := s.request("GET", "/v1/signing-secret", "second", ""); !strings.Contains(text, secret("b")) {
		t.Errorf("events secret: %d %s, want the last valid one", status, text)
	}
	s.stop()
}

func TestReloadKeepsATokenThatCannotBeGuessed(t *testing.T) {
	t.Parallel()
	file := cmdtest.TempFile(t, testAdminToken)
	s := startServer(t, "--admin-token-file", file)
	cmdtest.WriteFile(t, file, []byte("changeme"))
	if logs := s.reload(); !strings.Contains(logs, "shorter than 16 characters") {
		t.Errorf("the short token is not reported:\n%s", logs)
	}
	for token, want := range map[string]int{testAdminToken: http.StatusOK, "changeme": http.StatusUnauthorized} {
		status, _ := s.request("GET", "/v1/accounts", token, "")
		must.Equal(t, "the status for "+token, status, want)
	}
}

func TestSIGHUPReloadsEgressCA(t *testing.T) {
	t.Parallel()
	ca, other := cmdtest.NewAuthority(t), cmdtest.NewAuthority(t)
	var fullHandshakes atomic.Int32
	target := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !r.TLS.DidResume {
			fullHandshakes.Add(1)
		}
		w.Header().Set("Connection", "close")
	}))
	target.TLS = &tls.Config{Certificates: []tls.Certificate{ca.Valid("127.0.0.1")}}
	target.StartTLS()
	defer target.Close()
	file := cmdtest.TempFile(t, string(other.PEM))
	s := startServer(t, "--dev", "--egress-ca", file)
	for _, step := range []struct {
		pem  []byte
		want string
	}{{ca.PEM, `"status":"delivered"`}, {[]byte("broken"), `"status":"delivered"`}, {ca.PEM, `"status":"delivered"`}, {other.PEM, "tls_"}} {
		cmdtest.WriteFile(t, file, step.pem)
		s.reload()
		id := s.send(s.devKey(), target.URL)
		cmdtest.Eventually(t, step.want, func() string {
			_, text := s.request("GET", "/v1/deliveries/"+id, s.devKey(), "")
			return text
		})
	}
	if n := fullHandshakes.Load(); n != 1 {
		t.Errorf("%d full handshakes, want 1: a reload of the same CAs must keep the TLS session", n)
	}
}

func TestDamagedEgressCAIsReportedAtTheStartAndAtAReload(t *testing.T) {
	t.Parallel()
	const warning = "--egress-ca skips 1 damaged certificate"
	good := string(cmdtest.NewAuthority(t).PEM)
	s := startServer(t, "--dev", "--egress-ca", cmdtest.TempFile(t, good+strings.Replace(good, "MII", "MIJ", 1)))
	s.reload()
	if n := strings.Count(s.logs(), warning); n != 2 {
		t.Errorf("%d warnings in\n%s", n, s.logs())
	}
}

func TestSIGHUPReloadsCertificatesWithoutHandshake(t *testing.T) {
	t.Parallel()
	link := filepath.Join(t.TempDir(), "current")
	renew := func() {
		dir := t.TempDir()
		if _, err := raftstore.MakeCerts(raftstore.CertOptions{Dir: dir, Nodes: []string{"n1"}, Valid: 1000 * time.Hour, CAValid: 1000 * time.Hour, Now: time.Now()}); err != nil {
			t.Fatal(err)
		}
		os.Remove(link) // absent the first time
		if err := os.Symlink(dir, link); err != nil {
			t.Fatal(err)
		}
	}
	renew()
	cert, key := link+"/n1.pem", link+"/n1-key.pem"
	s := startServer(t, "--tls-cert", cert, "--tls-key", key, "--cluster-cert", cert, "--cluster-key", key, "--cluster-ca", link+"/ca.pem",
		"--node-id", "n1", "--cluster-addr", "127.0.0.1:0", "--bootstrap-expect", "1")
	renew()
	s.reload()
	s.waitLog("the TLS certificate was replaced")
	s.waitLog("the cluster certificate was replaced")
}

// A node joins with a reloaded join token. It reloads its admin token as a follower, and
// revokes the operator's keys when it becomes the leader.
func TestSIGHUPReloadsTokensInCluster(t *testing.T) {
	t.Parallel()
	events, peer := "--events-url="+startReceiver(t, nil).URL(), harnesstest.Address(t)
	joinFile, adminFile := cmdtest.TempFile(t, "old"), cmdtest.TempFile(t, "first")
	n1 := startServer(t, "--dev", events, "--node-id=n1", "--cluster-addr", peer, "--bootstrap-expect=1", "--admin-token=first", "--join-token-file", joinFile)
	cmdtest.Eventually(t, "whsec_", func() string { _, text := n1.request("GET", "/v1/signing-secret", "first", ""); return text })
	operator := n1.createKey("first")
	cmdtest.WriteFile(t, joinFile, []byte("new"))
	n1.reload()
	n2 := startServer(t, "--dev", events, "--node-id=n2", "--cluster-addr", harnesstest.Address(t), "--join", peer, "--join-token=new\n", "--admin-token-file", adminFile)
	cmdtest.WriteFile(t, adminFile, []byte("second"))
	n2.reload()
	cmdtest.Eventually(t, "status 401", func() string {
		n1.request("POST", "/v1/cluster/transfer", "first", "{}") // refused until n2 has a vote
		status, text := n2.request("GET", "/v1/signing-secret", operator, "")
		return fmt.Sprint("status ", status, text)
	})
}

func TestSIGHUPStopsServerOnTerminal(t *testing.T) {
	// Under nohup(1) the server would inherit an ignored SIGHUP. Installing a handler prevents
	// that.
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	defer signal.Stop(hangups)
	term := startAtTerminal(t, 200, nil, "serve", "--listen", "127.0.0.1:0", "--data-dir", filepath.Join(t.TempDir(), "data"))
	cmdtest.Eventually(t, "msg=serving", term.screen.String)
	if err := term.cmd.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	if status, screen := term.end(); status != exitOK {
		t.Errorf("exit status %d:\n%s", status, screen)
	}
}
