package e2e

import (
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
)

// The --dev account and its deliveries survive a revoked key or a lost key file. The server prints
// a note when it creates a new key or account.
func TestDevAccountOutlivesItsKey(t *testing.T) {
	t.Parallel()
	data := filepath.Join(t.TempDir(), "data")
	file := filepath.Join(data, devAccountFile)
	start := func() *serverProcess {
		t.Helper()
		return startServer(t, "--dev", "--data-dir", data, "--admin-token", testAdminToken)
	}
	type account struct {
		AccountID string `json:"account_id"`
		APIKey    string `json:"api_key"`
	}
	kept := func() (a account) {
		t.Helper()
		text, err := os.ReadFile(file)
		if err == nil {
			err = json.Unmarshal(text, &a)
		}
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
	s := start()
	first, key := kept(), s.devKey()
	id := s.send(key, cmdtest.RefusingURL())
	_, text := s.request(http.MethodGet, "/v1/keys", key, "")
	var keys struct{ Data []struct{ ID string } }
	if err := json.Unmarshal([]byte(text), &keys); err != nil || len(keys.Data) != 1 {
		t.Fatalf("%v in %s", err, text)
	}
	s.request(http.MethodPost, "/v1/keys", key, "")
	if status, text := s.request(http.MethodDelete, "/v1/keys/"+keys.Data[0].ID, key, ""); status != http.StatusNoContent {
		t.Fatalf("revoked: %d %s", status, text)
	}
	s.stop()

	// same starts the server, which must have the same account and print note.
	same := func(why, note string) {
		t.Helper()
		s := start()
		now := s.devKey()
		if status, text := s.request(http.MethodGet, "/v1/deliveries/"+id, now, ""); status != http.StatusOK {
			t.Errorf("%s: its delivery: %d %s", why, status, text)
		}
		if a := kept(); a.AccountID != first.AccountID || a.APIKey != now || (now == key) != (note == "") {
			t.Errorf("%s: the file has %+v, %s was printed, it was %s; want account %s", why, a, now, key, first.AccountID)
		}
		if text := s.Process.Stdout.String(); !strings.Contains(text, note) || note == "" && strings.Contains(text, "acc_") {
			t.Errorf("%s: %q is not in\n%s", why, note, text)
		}
		if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%s: the file with the key: %v, %v", why, info, err)
		}
		if _, text := s.request(http.MethodGet, "/v1/accounts", testAdminToken, ""); strings.Count(text, `"account_id"`) != 1 {
			t.Errorf("%s: there are other accounts: %s", why, text)
		}
		key = now
		s.stop()
	}
	same("after its key was revoked", "The key of "+first.AccountID+" was revoked")
	same("started again", "")
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	same("restored without the file", "dev-account.json was missing: this is a new key for the existing account dev ("+first.AccountID+")")
	cmdtest.WriteFile(t, file, []byte(`{"account_id":"acc_0000000000000","api_key":"hp_live_00000000000000000000000000000000"}`))
	same("restored with the file of another account", "The account acc_0000000000000 in dev-account.json no longer exists: this is a new key for "+first.AccountID)

	s = start()
	if status, text := s.request(http.MethodDelete, "/v1/accounts/"+first.AccountID, testAdminToken, ""); status != http.StatusNoContent && status != http.StatusAccepted {
		t.Fatalf("deleted: %d %s", status, text)
	}
	s.stop()
	s = start()
	if status, text := s.request(http.MethodGet, "/v1/deliveries", s.devKey(), ""); status != http.StatusOK {
		t.Errorf("the new account's key: %d %s", status, text)
	}
	want := "The account " + first.AccountID + " in dev-account.json no longer exists: this is a new account"
	if text := s.Process.Stdout.String(); !strings.Contains(text, want) || kept().AccountID == first.AccountID {
		t.Errorf("%q is not in\n%s", want, text)
	}
}

// The curl line that --dev prints works as it is, over TCP, a Unix socket and TLS.
func TestDevPrintsWorkingCurlLine(t *testing.T) {
	t.Parallel()
	harnesstest.Need(t, "curl")
	ca := cmdtest.NewAuthority(t)
	tls := func(host string) []string {
		cert, key := ca.PairFor(ca.Sign(host, time.Now().Add(time.Hour)))
		dir := filepath.Join(t.TempDir(), "it's here")
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		cmdtest.WriteFile(t, filepath.Join(dir, "cert.pem"), cert)
		cmdtest.WriteFile(t, filepath.Join(dir, "key.pem"), key)
		return []string{"--tls-cert", filepath.Join(dir, "cert.pem"), "--tls-key", filepath.Join(dir, "key.pem")}
	}
	f := func(name string, args ...string) {
		t.Helper()
		s := startServer(t, append([]string{"--dev"}, args...)...)
		s.devKey()
		cmdtest.Eventually(t, `"sign":true}'`, s.Process.Stdout.String)
		_, text, _ := strings.Cut(s.Process.Stdout.String(), "Send in another:")
		text, _, _ = strings.Cut(text, "Sign in to the console")
		cmd := exec.CommandContext(t.Context(), "sh", "-c", text)
		cmd.Env = append(harness.Environment(), "no_proxy=*")
		answer, err := cmd.CombinedOutput()
		if err != nil || !strings.Contains(string(answer), `"queue_id":"hr_`) {
			t.Errorf("%s: %v: %s\nafter%s", name, err, answer, text)
		}
		s.stop()
	}
	f("over TCP")
	f("over TCP and a Unix socket", "--unix-socket", filepath.Join(cmdtest.SocketDir(t), "api.sock"))
	f("over a Unix socket", "--listen", "", "--unix-socket", filepath.Join(cmdtest.SocketDir(t), "our api.sock"))
	f("over TLS", tls("127.0.0.1")...)
	f("over TLS with a name", tls("harepost.example")...)
	f("over TLS with any name", tls("*.harepost.example")...)
}

const (
	givenKey    = "hp_live_0123456789abcdefghijABCDEFGHIJxy"
	givenSecret = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"
)

// restartWith stops the server if it runs, and starts it with a key and a secret in its environment.
func (s *serverProcess) restartWith(key, secret string) {
	s.t.Helper()
	if s.URL != "" {
		s.stop()
	}
	s.Env = []string{"HAREPOST_API_KEY=" + key, "HAREPOST_SIGNING_SECRET=" + secret}
	s.start()
}

func TestDevAccountGetsAGivenKeyAndSecretAndNeverShowsThem(t *testing.T) {
	t.Parallel()
	s := newServer(t, "--dev")
	file := filepath.Join(s.DataDir, devAccountFile)
	// f restarts the server, which must then accept key and sign with the given secret.
	f := func(keyValue, secretValue, key string) {
		t.Helper()
		s.restartWith(keyValue, secretValue)
		if _, text := s.request(http.MethodGet, "/v1/signing-secret", key, ""); !strings.Contains(text, givenSecret) {
			t.Errorf("the secret: %s", text)
		}
		cmdtest.Eventually(t, `"sign":true}'`, s.Process.Stdout.String)
		kept, err := os.ReadFile(file)
		if shown := s.Process.Stdout.String() + s.logs() + string(kept); err != nil || strings.Contains(shown, key) || strings.Contains(shown, givenSecret) {
			t.Errorf("%v, or a given value is in\n%s", err, shown)
		}
	}
	f(givenKey, givenSecret, givenKey)
	f(`"`+givenKey+`"`, givenSecret, givenKey)
	f("", "", givenKey)
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	otherKey := strings.Replace(givenKey, "xy", "yz", 1)
	f(otherKey, "", otherKey)
	s.wantAccess("the replaced key", givenKey, http.StatusUnauthorized)
}

func TestDevServerIgnoresAValueThatItsAccountCannotHave(t *testing.T) {
	t.Parallel()
	s := startServer(t, "--dev", "--admin-token", givenKey)
	_, created := s.request(http.MethodPost, "/v1/accounts", "", `{"name":"other"}`)
	othersKey := created[strings.Index(created, "hp_live_"):][:len(givenKey)]
	for _, value := range []string{givenKey, othersKey, "hp_live_hush", "hp_oper_" + givenKey[len("hp_live_"):]} {
		s.restartWith(value, value)
		cmdtest.Eventually(t, "HAREPOST_API_KEY is ignored", s.logs)
		cmdtest.Eventually(t, "HAREPOST_SIGNING_SECRET is ignored", s.logs)
		cmdtest.Eventually(t, "whsec_", s.Process.Stdout.String)
		if _, keys := s.request(http.MethodGet, "/v1/keys", s.devKey(), ""); strings.Count(keys, `"key_`) != 1 || strings.Contains(s.logs(), value) {
			t.Errorf("with %s, the keys are %s, and the log is\n%s", value, keys, s.logs())
		}
	}
}

func TestGivenKeyHasNoEffectWithoutDev(t *testing.T) {
	t.Parallel()
	s := newServer(t, "--admin-token", testAdminToken)
	s.restartWith(givenKey, givenSecret)
	s.wantAccess("the given key", givenKey, http.StatusUnauthorized)
	if _, accounts := s.request(http.MethodGet, "/v1/accounts", testAdminToken, ""); strings.Contains(accounts, "acc_") || strings.Contains(s.logs(), "is ignored") {
		t.Errorf("the accounts are %s, and the log is\n%s", accounts, s.logs())
	}
}
