package main

import (
	"encoding/json"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
)

// tempFile writes text to a new file and returns its name.
func tempFile(t *testing.T, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "file")
	writeFile(t, name, []byte(text))
	return name
}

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
	flags := []string{"--admin-token=" + token, "--admin-token-file=" + tempFile(t, token)}
	for _, serverFlag := range flags {
		s := startServer(t, serverFlag)
		for _, flag := range flags {
			for _, command := range [][]string{{"accounts", "create", "shop"}, {"accounts", "list"}} {
				if r := runProcess(t, nil, append(command, "--url", s.URL, flag)...); r.Status != exitOK {
					t.Errorf("serve %q, %v %q: %+v", serverFlag, command, flag, r)
				}
			}
		}
	}
}

func TestAdminTokenErrorsNameTheFlag(t *testing.T) {
	f := func(want string, args ...string) {
		t.Helper()
		c := mustParseServe(t, append(args, "--data-dir", t.TempDir())...)
		_, err := c.config(t.Output())
		if statusOf(err) != exitUsage || !strings.HasPrefix(err.Error(), "--admin-token") ||
			!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%q: error %v, want the flag and %q, without the token", args, err, want)
		}
	}
	f("only white space", "--admin-token", " \n")
	f("line break", "--admin-token", "s3cret\ns3cret")
	f("line break", "--admin-token-file", tempFile(t, "s3cret\ns3cret"))
	f("is empty", "--admin-token-file", tempFile(t, "\n"))
	f("-file: open", "--admin-token-file", filepath.Join(t.TempDir(), "absent"))
	f("cannot be used together", "--admin-token", "s3cret", "--admin-token-file", tempFile(t, "s3cret"))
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
