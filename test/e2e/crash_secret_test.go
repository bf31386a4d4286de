package e2e

import (
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/client/webhook"
	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/test/cmdtest"
)

// A signingAccount is an account, and the signing secrets that its receivers know.
type signingAccount struct {
	s       *crashServer
	name    string
	key     string
	secrets []string // the valid secrets, newest first
}

func (s *crashServer) createAccount(name string) *signingAccount {
	s.t.Helper()
	created := s.callUntil("POST", "/v1/accounts", fmt.Sprintf(`{"name":%q}`, name), func(status int, _ map[string]any) bool { return status == http.StatusCreated })
	return &signingAccount{s, name, created["api_key"].(string), []string{created["signing_secret"].(string)}}
}

// call makes one request and checks its status.
func (a *signingAccount) call(method, path, body string, status int) map[string]any {
	a.s.t.Helper()
	r := a.s.callAs(a.key, method, path, body, nil)
	if r.status != status {
		a.s.t.Fatalf("%s: %s %s: %d %v", a.name, method, path, r.status, r.response)
	}
	return r.response
}

// checkSignatures sends one signed delivery. Every valid secret must have signed it, and no
// other.
func (a *signingAccount) checkSignatures() {
	a.s.t.Helper()
	const body = "to be signed"
	id := a.call("POST", "/v1/send", sendBody(a.s.target("/signed"), fmt.Sprintf(`"body":%q,"sign":true`, body)), http.StatusAccepted)["queue_id"].(string)
	a.s.waitArrived("the signed delivery", []string{id})
	header := a.s.attemptsOf(id)[0].header
	for i, secret := range a.secrets {
		if err := webhook.Verify(header, []byte(body), []string{secret}, -1, time.Now()); err != nil {
			a.s.t.Errorf("%s: of %d valid secrets, the one that is %d rotations old: %v", a.name, len(a.secrets), i, err)
		}
	}
	if n := strings.Count(header.Get("X-Harepost-Signature"), "v1="); n != len(a.secrets) {
		a.s.t.Errorf("%s: %d secrets have signed, want %d", a.name, n, len(a.secrets))
	}
}

func (a *signingAccount) rotate() callResult {
	return a.s.callAs(a.key, "POST", "/v1/signing-secret/rotate", `{"overlap_seconds":86400}`, nil)
}

// readRotated reads the current secret after a rotation and reports whether it is new. It must
// match the rotation's response; if there was no response, it may be new or unchanged.
func (a *signingAccount) readRotated(rotation callResult) (rotated bool) {
	a.s.t.Helper()
	current := a.call("GET", "/v1/signing-secret", "", http.StatusOK)["signing_secret"].(string)
	rotated = !slices.Contains(a.secrets, current)
	switch returned, _ := rotation.response["signing_secret"].(string); {
	case rotation.status == http.StatusOK && (current != returned || !rotated):
		a.s.t.Errorf("%s: the rotation returned one secret, and another is current; new: %v", a.name, rotated)
	case rotation.status != http.StatusOK && rotation.status != 0:
		a.s.t.Errorf("%s: %d %v", a.name, rotation.status, rotation.response)
	case rotation.status == 0 && !rotated && current != a.secrets[0]:
		a.s.t.Errorf("%s: after a rotation without a response, an older secret than the last is current", a.name)
	}
	if rotated {
		a.secrets = append([]string{current}, a.secrets...)
	}
	return rotated
}

// The server is killed during signing secret rotations. A rotation is brief, so many accounts
// rotate concurrently. A secret returned in a response must be current, and earlier secrets must
// still sign whether or not the rotation took effect.
func TestKillDuringARotation(t *testing.T) {
	t.Parallel()
	s := startCrashServer(t)
	accounts := make([]*signingAccount, 12)
	for i := range accounts {
		accounts[i] = s.createAccount(fmt.Sprint("account ", i))
	}
	rotations := make([]callResult, len(accounts))
	began := time.Now()
	race(len(accounts), func(i int) { rotations[i] = accounts[i].rotate() })
	took := max(time.Since(began), 2*time.Millisecond)
	for i, a := range accounts {
		a.readRotated(rotations[i])
	}

	answered, unanswered, made := 0, 0, 0
	s.repeatKill("a rotation", 4, func(round int) (inside bool) {
		for i, a := range accounts {
			if len(a.secrets) == account.MaxSecrets {
				accounts[i] = s.createAccount(fmt.Sprint("account ", i, " of round ", round))
			}
		}
		done := make(chan struct{})
		go func() {
			defer close(done)
			race(len(accounts), func(i int) { rotations[i] = accounts[i].rotate() })
		}()
		s.pauseUpTo(took)
		s.kill()
		<-done
		s.restart()
		for i, a := range accounts {
			rotated := a.readRotated(rotations[i])
			a.checkSignatures()
			switch r := rotations[i]; {
			case r.status != 0:
				answered++
			case r.written:
				inside = true
				unanswered++
				if rotated {
					made++
				}
			}
		}
		return inside
	})
	t.Logf("%d rotations got a response before a kill, %d did not, and %d of these had been made", answered, unanswered, made)

	// The limit of valid secrets holds after the kills.
	a := accounts[0]
	for len(a.secrets) < account.MaxSecrets {
		a.readRotated(a.rotate())
	}
	if r := a.rotate(); r.status != http.StatusBadRequest {
		t.Errorf("with %d valid secrets another rotation gets %d", len(a.secrets), r.status)
	}
	a.checkSignatures()
	s.stopAndCheck()
}

// newKeyLine returns a new line for --encryption-key-file.
func newKeyLine(t *testing.T, id string) string {
	t.Helper()
	r := runProcess(t, nil, "encryption-key", "--id", id)
	if r.Status != exitOK {
		t.Fatalf("exit status %d: %s", r.Status, r.Stderr)
	}
	return r.Stdout
}

// The server is killed during a master key rotation, both at startup and under load. Data encrypted
// under the old key stays readable, and the old key is not needed once the server has served with
// the new one.
func TestKillDuringAMasterKeyRotation(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "keys")
	writeKeys := func(lines ...string) { cmdtest.WriteFile(t, file, []byte(strings.Join(lines, ""))) }
	old := newKeyLine(t, "k0")
	writeKeys(old)
	s := startCrashServer(t, "--encryption-key-file", file)
	for i := range 20 { // a data key each
		s.createAccount(fmt.Sprint("account ", i))
	}
	secret := s.get("/v1/signing-secret")["signing_secret"]
	bodies := map[string]string{} // by id
	send := func(n int) {
		for i := range n {
			body := fmt.Sprintf("sealed %d %d", len(bodies), i)
			if r := s.callAs(s.key, "POST", "/v1/send", sendBody(s.target("/later"), fmt.Sprintf(`"body":%q,"delay_ms":3600000`, body)), nil); r.status == http.StatusAccepted {
				bodies[r.response["queue_id"].(string)] = body
			}
		}
	}
	checkReadable := func(when string) {
		t.Helper()
		if got := s.get("/v1/signing-secret")["signing_secret"]; got != secret {
			t.Errorf("%s: the signing secret has changed", when)
		}
		for id, body := range bodies {
			if d := s.get("/v1/deliveries/" + id + "?include=payload"); d["body"] != body {
				t.Fatalf("%s: the body of %s is %v, want %q", when, id, d["body"], body)
			}
		}
	}
	send(20)
	s.repeatKill("the start with a new master key", 3, func(round int) (inside bool) {
		began := time.Now()
		s.kill()
		s.restart()
		took := time.Since(began)
		s.kill()

		line := newKeyLine(t, fmt.Sprintf("k%d", round+1))
		writeKeys(line, old)
		inside = s.restartAndKill(time.Duration(s.random.Int64N(int64(took))))
		s.restart()
		checkReadable("after a kill at the start")
		stop := s.sendInBackground(2, "/beside")
		send(10)
		s.kill() // it has served once, under load
		s.restart()
		fresh := stop()
		checkReadable("after a kill under load")
		s.waitArrived("sent during the rotation", fresh)
		s.kill()

		writeKeys(line)
		s.restart()
		checkReadable("without the old master key")
		old = line
		return inside
	})
	s.stopAndCheck()
}
