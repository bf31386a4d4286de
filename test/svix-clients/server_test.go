// Package svixclients tests a real server with Svix's client libraries: `make svix-clients`.
//
// It is a module of its own, so that Harepost does not depend on them.
package svixclients

import (
	"encoding/json"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/harnesstest"
)

// A login is what a library needs to reach a server.
type login struct{ url, token string }

// withEachToken runs test with an API key and with a JWT, each for an empty account.
func withEachToken(t *testing.T, test func(*testing.T, login)) {
	const secret = "--svix-jwt-secret=a-secret-for-the-client-library-tests"
	program := harnesstest.Program(t)
	// The libraries' tests register endpoints at public hosts. The empty name server ensures that
	// no delivery could reach them.
	server := must(harness.NewServer([]string{program}, t.TempDir(),
		"--dev", "--trusted-accounts", secret, "--svix-retry-schedule=none",
		"--dns-resolver="+harnesstest.NameServer(t).Addr()))
	t.Cleanup(server.Kill)
	check(server.Start(t.Context()))
	key := must(server.CreateAccount(t.Context(), "clients")).APIKey
	sign := exec.CommandContext(t.Context(), program, "svix", "token", secret)
	sign.Env = append(harness.Environment(), "HAREPOST_URL="+server.URL())
	jwt := strings.TrimSpace(string(must(sign.Output())))

	t.Run("API key", func(t *testing.T) { test(t, login{server.URL(), key}) })
	t.Run("JWT", func(t *testing.T) { test(t, login{server.URL(), jwt}) })
}

// run runs a command in dir with the login in its environment, and returns its output.
func (l login) run(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), "SVIX_SERVER_URL="+l.url, "SVIX_TOKEN="+l.token)
	output, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, output)
	}
	return string(output)
}

// call makes a request for which the Go library has no method, and returns the response's fields.
func (l login) call(t *testing.T, method, path, body string) (fields map[string]any) {
	t.Helper()
	r := must(http.NewRequestWithContext(t.Context(), method, l.url+path, strings.NewReader(body)))
	r.Header.Set("Authorization", "Bearer "+l.token)
	response := must(http.DefaultClient.Do(r))
	defer response.Body.Close()
	if err := json.NewDecoder(response.Body).Decode(&fields); err != nil || response.StatusCode > 299 {
		t.Fatalf("%s %s: %s, %v, %v", method, path, response.Status, fields, err)
	}
	return fields
}

// check panics if err is not nil. The stack names the call that failed.
func check(err error) {
	if err != nil {
		panic(err)
	}
}

// must is check for a call with a result.
func must[T any](result T, err error) T {
	check(err)
	return result
}
