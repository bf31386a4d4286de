package e2e

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
)

// startDevUser starts a development server and returns a user with its key.
func startDevUser(t *testing.T, flags ...string) (*serverProcess, user) {
	t.Helper()
	s := startServer(t, append(flags, "--dev")...)
	return s, newUser(t, s.URL, s.devKey())
}

// output runs a command that must succeed, and returns its trimmed standard output.
func (u user) output(args ...string) string {
	u.t.Helper()
	return strings.TrimSpace(u.run(exitOK, args...).Stdout)
}

// omits checks that a command succeeds without printing text.
func (u user) omits(text string, args ...string) {
	u.t.Helper()
	if out := u.output(args...); strings.Contains(out, text) {
		u.t.Errorf("%q: %q is in\n%s", args, text, out)
	}
}

// soonPrints repeats a command until it prints want.
func (u user) soonPrints(want string, args ...string) {
	u.t.Helper()
	cmdtest.Eventually(u.t, want, func() string { return u.output(args...) })
}

// windowsFile returns @FILE for a file with text in UTF-16 and with CRLF.
func windowsFile(t *testing.T, text string) string {
	return "@" + cmdtest.TempFile(t, cmdtest.UTF16(strings.ReplaceAll(text, "\n", "\r\n")))
}

func TestSvixCommandsManageAppsAndEventTypes(t *testing.T) {
	t.Parallel()
	s, u := startDevUser(t)
	u.prints("app_|Shop|plan=göld", exitOK, "apps", "create", "Shop", "--uid", "shop", "--metadata", windowsFile(t, "{\n\"plan\":\"göld\"}\n"))
	u.run(exitConflict, "apps", "create", "Other", "--uid", "shop")
	u.prints("Shop", exitOK, "apps", "create", "Other", "--uid", "shop", "--get-if-exists")
	u.prints("Store|shop|plan=göld", exitOK, "apps", "update", "shop", "--name", "Store")
	u.prints("nothing to change", exitUsage, "apps", "update", "shop")
	u.run(exitOK, "apps", "create", "Second")
	_, cursor, _ := strings.Cut(u.prints("Store", exitOK, "apps", "list", "--limit", "1").Stderr, "--cursor ")
	u.prints("Second", exitOK, "apps", "list", "--limit", "1", "--cursor", strings.TrimSpace(cursor))

	_, token, _ := strings.Cut(u.output("apps", "portal", "shop", "--read-only"), "#key=")
	customer := newUser(t, s.URL, token)
	customer.prints("Store", exitOK, "apps", "get", "shop")
	customer.run(exitNotAllowed, "endpoints", "create", "shop", cmdtest.RefusingURL())

	u.prints("Store|--yes", exitUsage, "apps", "delete", "shop")
	u.prints("is deleted", exitOK, "apps", "delete", "shop", "--yes")
	u.run(exitNotFound, "apps", "get", "shop")

	u.prints(`schema 1|{"type":"object"}`, exitOK, "event-types", "create", "paid", "--schema", "\ufeff"+`{"type": "object"}`)
	u.prints("422|schemas", exitRefused, "event-types", "update", "paid", "--schema", `{"type":7}`)
	u.prints("deprecated|beta|schema 2", exitOK, "event-types", "update", "paid", "--deprecated", "--feature-flag", "beta", "--schemas", `{"2":{}}`)
	u.run(exitOK, "event-types", "delete", "paid")
	u.omits("paid", "event-types", "list")
	u.prints("paid|archived", exitOK, "event-types", "list", "--archived")
	u.prints("deprecated", exitOK, "event-types", "update", "paid", "--no-archived")
	u.prints("--yes", exitUsage, "event-types", "delete", "paid", "--expunge")
	u.run(exitOK, "event-types", "delete", "paid", "--expunge", "--yes")
	u.run(exitNotFound, "event-types", "get", "paid")

	// A file as Windows saves it: UTF-16 with a byte order mark, and CRLF.
	file, wide := filepath.Join(t.TempDir(), "openapi.yaml"), []byte{0xff, 0xfe}
	for _, r := range "openapi: 3.1.0\r\nwebhooks:\r\n  sent:\r\n    post: {summary: Größe}\r\n" {
		wide = append(wide, byte(r), 0)
	}
	must.NoError(t, os.WriteFile(file, wide, 0o600))
	u.prints("create|sent|1 to create", exitOK, "event-types", "import", file, "--dry-run")
	u.prints("1 created", exitOK, "event-types", "import", file)
	u.prints(`"unchanged"|1`, exitOK, "event-types", "import", file, "--json")
	u.prints("Größe", exitOK, "event-types", "get", "sent")
	u.prints("event-types import", exitRefused, "event-types", "update", "sent", "--schema", `{"openapi":"3.1.0"}`)
	must.NoError(t, os.WriteFile(file, []byte("x-webhooks:\n  other: {post: {}}\n  bad: 1"), 0o600))
	u.prints("line 3|/x-webhooks/bad", exitRefused, "event-types", "import", file, "--replace-all")
	u.prints("active", exitOK, "event-types", "get", "sent")
}

func TestSvixCommandsManageEndpoints(t *testing.T) {
	t.Parallel()
	_, u := startDevUser(t)
	secret := fanout.NewSecret(false)
	u.run(exitOK, "apps", "create", "Shop", "--uid", "shop")
	u.prints("422|paid", exitRefused, "endpoints", "create", "shop", cmdtest.RefusingURL(), "--event-type", "paid")
	u.run(exitOK, "event-types", "create", "paid")
	u.prints("enabled|paid|5/s", exitOK, "endpoints", "create", "shop", cmdtest.RefusingURL(), "--uid", "erp", "--event-type", "paid", "--rate", "5",
		"--secret", windowsFile(t, secret+"\n"), "-H", windowsFile(t, "X-Region: eu\n\nAuthorization: Bearer x\n"))
	u.prints(secret, exitOK, "endpoints", "secret", "shop", "erp")
	if rotated := u.output("endpoints", "rotate-secret", "shop", "erp"); rotated == secret || rotated != u.output("endpoints", "secret", "shop", "erp") {
		t.Errorf("the rotation printed %q, which is not the new secret", rotated)
	}
	if note := u.run(exitOK, "endpoints", "secret", "shop", "erp").Stderr; !strings.Contains(note, "The old secret also signs until") {
		t.Errorf("after the rotation, standard error has %q", note)
	}
	u.prints("X-Region|X-New|Authorization  (hidden)", exitOK, "endpoints", "headers", "shop", "erp", "-H", "X-New: 1")
	u.omits("X-Region", "endpoints", "headers", "shop", "erp", "--remove", "x-region")
	u.prints("/new|paid|5/s", exitOK, "endpoints", "update", "shop", "erp", "--target", cmdtest.RefusingURL()+"/new")
	u.prints("svix.ping|(paid)", exitConflict, "endpoints", "test", "shop", "erp")
	u.omits("paid", "endpoints", "update", "shop", "erp", "--all-event-types", "--channel", "eu")
	u.prints("--channel", exitConflict, "endpoints", "test", "shop", "erp")
	u.run(exitOK, "endpoints", "disable", "shop", "erp")
	for _, command := range []string{"endpoints test shop erp", "endpoints recover shop erp --since 1h", "endpoints replay-missing shop erp --since 1h", "messages resend shop first erp"} {
		u.prints("endpoints enable shop erp", exitConflict, strings.Fields(command)...)
	}
	u.prints("erp|disabled", exitOK, "endpoints", "list", "shop")
	u.prints("enabled", exitOK, "endpoints", "enable", "shop", "erp")
	u.prints("/new|--yes", exitUsage, "endpoints", "delete", "shop", "erp")
	u.run(exitOK, "endpoints", "delete", "shop", "erp", "--yes")
	u.run(exitNotFound, "endpoints", "get", "shop", "erp")
}

func TestSvixCommandsSendAndRecoverMessages(t *testing.T) {
	t.Parallel()
	_, u := startDevUser(t, "--svix-retry-schedule", "none")
	var requests atomic.Int32
	bodies := make(chan string, 10)
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) == 1 {
			http.Error(w, "out of order", http.StatusInternalServerError)
		}
		body, _ := io.ReadAll(r.Body)
		bodies <- string(body)
	}))
	defer receiver.Close()
	delivers := func(want string, args ...string) {
		t.Helper()
		u.run(exitOK, args...)
		select {
		case got := <-bodies:
			if got != want {
				t.Errorf("%q delivered %q, want %q", args, got, want)
			}
		case <-cmdtest.Context(t).Done():
			t.Fatalf("%q delivered nothing", args)
		}
	}
	u.run(exitOK, "apps", "create", "Shop", "--uid", "shop")
	u.run(exitOK, "endpoints", "create", "shop", receiver.URL, "--uid", "erp")
	u.run(exitOK, "event-types", "create", "sample", "--schema", `{"examples":[{"a":1}]}`)

	const payload = "{ \"b\": 1.50,\r\n\"a\": \"<é\" }"
	delivers(payload, "messages", "send", "shop", "paid", "--event-id", "first", "--channel", "eu", "-d", "@"+cmdtest.TempFile(t, cmdtest.UTF16(payload+"\r\n")))
	u.run(exitConflict, "messages", "send", "shop", "paid", "--event-id", "first", "-d", "{}")
	u.soonPrints("out of order", "messages", "attempts", "shop", "first", "--endpoint", "erp")
	u.prints("fail|"+receiver.URL, exitOK, "messages", "endpoints", "shop", "first")
	u.prints("would send 1 message", exitOK, "endpoints", "recover", "shop", "erp", "--since", "1h", "--dry-run")
	u.prints("first|Searched back to", exitOK, "messages", "list", "shop", "--payload", "<é")
	delivers(payload, "endpoints", "recover", "shop", "erp", "--since", "1h")
	u.soonPrints("1 attempt succeeded, 1 failed", "endpoints", "stats", "shop", "erp")
	u.omits("out of order", "endpoints", "attempts", "shop", "erp", "--status", "success")
	delivers(payload, "messages", "resend", "shop", "first", "erp")
	u.soonPrints("2 attempts succeeded", "endpoints", "stats", "shop", "erp")
	delivers(payload, "endpoints", "bulk-replay", "shop", "erp", "--since", "1h", "--status", "success", "--response", "2xx", "--event-type", "paid", "--channel", "eu")
	u.prints("harepost jobs watch job_", exitOK, "endpoints", "replay-missing", "shop", "erp", "--since", "1h")
	u.prints("resend|done", exitOK, "jobs", "list")
	delivers(`{"a":1}`, "endpoints", "test", "shop", "erp", "sample")
	delivers("a=1&b\n", "messages", "send", "shop", "form.sent", "--raw", "-d", "a=1&b\n")

	u.prints("form.sent|--cursor", exitOK, "messages", "list", "shop", "--since", "1h", "--limit", "1")
	u.omits("form.sent", "messages", "list", "shop", "--event-type", "paid,sample")
	u.prints("1.50", exitOK, "messages", "list", "shop", "--channel", "eu", "--include-payload", "--json")
	u.prints("--yes", exitUsage, "messages", "expunge", "shop", "first")
	u.prints("1.50", exitOK, "messages", "get", "shop", "first")
	u.run(exitOK, "messages", "expunge", "shop", "first", "--yes")
	u.prints("expired", exitOK, "messages", "get", "shop", "first")
	u.run(exitRefused, "messages", "resend", "shop", "first", "erp")
}

func TestSvixTokenOpensTheSameOrganizationOfflineAndOnline(t *testing.T) {
	t.Parallel()
	const secret, adminToken = "a JWT secret that is long enough", "a-long-and-secret-token"
	s := startServer(t, "--svix-jwt-secret", secret, "--admin-token", adminToken)
	offline := user{t, []string{"HAREPOST_URL=" + cmdtest.RefusingURL()}}
	admin := user{t, []string{"HAREPOST_URL=" + s.URL, "HAREPOST_ADMIN_TOKEN=" + adminToken}}
	withToken := func(u user, args ...string) user {
		return newUser(t, s.URL, u.output(append([]string{"svix", "token"}, args...)...))
	}
	withToken(offline, "--svix-jwt-secret-file", windowsFile(t, secret+"\n")[1:]).run(exitOK, "apps", "create", "Shop")
	withToken(admin).prints("Shop", exitOK, "apps", "list")
	withToken(admin, "org_371bcYp4X4mq1XUsH5MbXDGinue").omits("Shop", "apps", "list")
	withToken(offline, "--svix-jwt-secret", "wrong").run(exitNotAllowed, "apps", "list")
	offline.prints("HAREPOST_ADMIN_TOKEN|HAREPOST_SVIX_JWT_SECRET", exitUsage, "svix", "token")
	admin.prints("not an organization's id", exitUsage, "svix", "token", "")

	made := admin.output("accounts", "create", "team")
	newUser(t, s.URL, regexp.MustCompile(`hp_live_\w+`).FindString(made)).run(exitOK, "apps", "create", "Team")
	withToken(admin, "--account-id", regexp.MustCompile(`acc_\w+`).FindString(made)).prints("Team", exitOK, "apps", "list")
}
