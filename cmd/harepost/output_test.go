package main

import (
	"bytes"
	"net/http/httptest"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/test/cmdtest"
)

// A fullDisk accepts a number of writes, and fails all others as a full device does.
type fullDisk struct {
	writes int
	err    error
}

func (d *fullDisk) Write(p []byte) (int, error) {
	if d.writes--; d.writes < 0 {
		return 0, &os.PathError{Op: "write", Path: "/dev/stdout", Err: d.err}
	}
	return len(p), nil
}

func TestCommandFailsWhenOutputIsLost(t *testing.T) {
	page := `200 {"data":[{"queue_id":"hr_1","target":"https://your-app.com/","method":"POST","status":"delivered","created_at":"2025-06-10T14:22:10Z","updated_at":"2025-06-10T14:22:12Z","attempts":1}],"next_cursor":null}`
	account := `{"account_id":"acc_1","name":"zz","api_key":"hp_live_x","signing_secret":"whsec_x","created_at":"2025-06-10T14:22:10Z"}`
	api := &cmdtest.CannedServer{ResponsesByRoute: map[string][]string{
		"POST /v1/keys":               {`201 {"id":"key_1","prefix":"hp_live_abcd","api_key":"hp_live_abcdefgh","created_at":"2025-06-10T14:22:10Z"}`},
		"POST /v1/accounts":           {"201 " + account},
		"GET /v1/accounts/acc_1":      {"200 " + account},
		"GET /v1/signing-secret":      {`200 {"signing_secret":"whsec_abc"}`},
		"POST /v1/send":               {`202 {"queue_id":"hr_1","status":"queued"}`},
		"GET /v1/deliveries?limit=25": {page},
		"GET /v1/jobs":                {`200 {"data":[]}`},
		"GET /v1/domains":             {`200 {"data":[]}`},
	}}
	server := httptest.NewServer(cmdtest.AsHarepost(api))
	defer server.Close()
	t.Setenv("HAREPOST_URL", server.URL)
	t.Setenv("HAREPOST_API_KEY", "hp_live_test")
	t.Setenv("HAREPOST_ADMIN_TOKEN", "test-token")
	f := func(want string, args ...string) {
		t.Helper()
		for _, c := range []struct {
			err  error
			want string
		}{{syscall.ENOSPC, want + "the output could not be written: no space left on device\n"}, {syscall.EPIPE, ""}} {
			var errs bytes.Buffer
			status := run(&terminal.Shell{Ctx: t.Context(), In: strings.NewReader(""), Out: &fullDisk{err: c.err}, Err: &errs}, args)
			if status != exit.Failed || errs.String() != c.want {
				t.Errorf("%q, %v: status %d, want 1\n%q, want\n%q", args, c.err, status, errs.String(), c.want)
			}
		}
	}
	const us = "harepost: "
	f(us+"key key_1 was created but is lost, revoke it (harepost keys revoke key_1): ", "keys", "create")
	f(us+"key key_1 was created but is lost, revoke it (harepost keys revoke key_1): ", "keys", "create", "--json")
	f(us+"account acc_1 was created but its key is lost, delete it (harepost accounts delete acc_1): ", "accounts", "create", "zz")
	f(us+"account acc_1 was created but its key is lost, delete it (harepost accounts delete acc_1): ", "accounts", "create", "zz", "--json")
	f(us, "accounts", "get", "acc_1")
	f(us, "secret", "show")
	f(us, "secret", "show", "--json")
	f(us, "send", "https://your-app.com/")
	f(us, "deliveries", "list", "--limit", "25")
	f(us, "jobs", "list")
	f(us, "domains", "list")
	f(us, "version")
	f(us, "version", "--json")
	f(us, "encryption-key")
	f(us, "completion", "bash")
	f(us, "completion", "words", "--", "se")
	f(us, "send", "--help")
	f(us, "--help")
}

// A list of many pages is not read further once its output fails.
func TestListEndsWhenOutputFails(t *testing.T) {
	const page = `200 {"data":[{"queue_id":"hr_1","target":"https://your-app.com/","method":"POST","status":"delivered","created_at":"2025-06-10T14:22:10Z","updated_at":"2025-06-10T14:22:12Z","attempts":1}],"next_cursor":"c1"}`
	api := &cmdtest.CannedServer{ResponsesByRoute: map[string][]string{"GET /v1/deliveries?limit=100": {page}, "GET /v1/deliveries?cursor=c1&limit=100": {page}}}
	server := httptest.NewServer(cmdtest.AsHarepost(api))
	defer server.Close()
	var errs bytes.Buffer
	sh := &terminal.Shell{Ctx: t.Context(), In: strings.NewReader(""), Out: &fullDisk{writes: 2, err: syscall.ENOSPC}, Err: &errs}
	status := run(sh, []string{"deliveries", "list", "--all", "--limit", "100", "--url", server.URL, "--api-key", "k"})
	if status != exit.Failed || !strings.Contains(errs.String(), "no space left on device") {
		t.Errorf("status %d\n%s", status, errs.String())
	}
	if asked := api.TakeRequests(); len(asked) != 2 {
		t.Errorf("requests %q, although the second page could not be printed", asked)
	}
}
