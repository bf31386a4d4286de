package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
)

// createKey creates another key for the account of key.
func (s *serverProcess) createKey(key string) string {
	s.t.Helper()
	status, text := s.request("POST", "/v1/keys", key, "{}")
	var created struct {
		APIKey string `json:"api_key"`
	}
	if err := json.Unmarshal([]byte(text), &created); err != nil || status != http.StatusCreated {
		s.t.Fatalf("create a key: %d %s", status, text)
	}
	return created.APIKey
}

// wantAccess checks the status with which the server responds to a key.
func (s *serverProcess) wantAccess(what, key string, want int) {
	s.t.Helper()
	if status, text := s.request("GET", "/v1/signing-secret", key, ""); status != want {
		s.t.Errorf("%s: %d %s, want %d", what, status, text, want)
	}
}

func TestAdminTokenIsTrimmedByServerAndCommands(t *testing.T) {
	t.Parallel()
	const token = "token-with-a-line-end\r\n"
	flags := []string{"--admin-token=" + token, "--admin-token-file=" + cmdtest.TempFile(t, token)}
	for _, serverFlag := range flags {
		s := startServer(t, serverFlag)
		for i, flag := range flags {
			for _, command := range [][]string{{"accounts", "create", fmt.Sprint("shop", i)}, {"accounts", "list"}} {
				if r := runProcess(t, nil, append(command, "--url", s.URL, flag)...); r.Status != exitOK {
					t.Errorf("serve %q, %v %q: %+v", serverFlag, command, flag, r)
				}
			}
		}
	}
}

func TestRestartWithNewAdminTokenRevokesOperatorKeys(t *testing.T) {
	t.Parallel()
	events := "--events-url=" + startReceiver(t, nil).URL()
	s := startServer(t, "--dev", events, "--admin-token=first")
	operator, customer := s.createKey("first"), s.createKey(s.devKey())
	restart := func(flags ...string) {
		s.Kill()
		s.Flags = append(flags, "--dev")
		s.start()
	}
	restart(events, "--admin-token=first")
	s.wantAccess("operator's key, same token", operator, http.StatusOK)
	restart(events, "--admin-token=second")
	s.wantAccess("operator's key, new token", operator, http.StatusUnauthorized)
	s.wantAccess("customer's key, new token", customer, http.StatusOK)
}
