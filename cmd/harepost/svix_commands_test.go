package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/internal/fanout"
	"github.com/harepost/harepost/internal/harness/cmdtest"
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
	return strings.TrimSpace(u.run(exit.OK, args...).Stdout)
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
	eventually(u.t, want, func() string { return u.output(args...) })
}

// windowsFile returns @FILE for a file with text in UTF-16 and with CRLF.
func windowsFile(t *testing.T, text string) string {
	return "@" + cmdtest.TempFile(t, cmdtest.UTF16(strings.ReplaceAll(text, "\n", "\r\n")))
}

func TestSvixCommandsManageAppsAndEventTypes(t *testing.T) {
	t.Parallel()
	s, u := startDevUser(t)
	u.prints("app_|Shop|plan=göld", exit.OK, "apps", "create", "Shop", "--uid", "shop", "--metadata", windowsFile(t, "{\n\"plan\":\"göld\"}\n"))
	u.run(exit.Conflict, "apps", "create", "Other", "--uid", "shop")
	u.prints("Shop", exit.OK, "apps", "create", "Other", "--uid", "shop", "--get-if-exists")
	u.prints("Store|shop|plan=göld", exit.OK, "apps", "update", "shop", "--name", "Store")
	u.prints("nothing to change", exit.Usage, "apps", "update", "shop")
	u.run(exit.OK, "apps", "create", "Second")
	_, cursor, _ := strings.Cut(u.prints("Store", exit.OK, "apps", "list", "--limit", "1").Stderr, "--cursor ")
	u.prints("Second", exit.OK, "apps", "list", "--limit", "1", "--cursor", strings.TrimSpace(cursor))

	_, token, _ := strings.Cut(u.output("apps", "portal", "shop", "--read-only"), "#key=")
	customer := newUser(t, s.URL, token)
	customer.prints("Store", exit.OK, "apps", "get", "shop")
	customer.run(exit.NotAllowed, "endpoints", "create", "shop", refusingURL())

	u.prints("Store|--yes", exit.Usage, "apps", "delete", "shop")
	u.prints("is deleted", exit.OK, "apps", "delete", "shop", "--yes")
	u.run(exit.NotFound, "apps", "get", "shop")

	u.prints(`schema 1|{"type":"object"}`, exit.OK, "event-types", "create", "paid", "--schema", "\ufeff"+`{"type": "object"}`)
	u.prints("422|schemas", exit.Refused, "event-types", "update", "paid", "--schema", `{"type":7}`)
	u.prints("deprecated|beta|schema 2", exit.OK, "event-types", "update", "paid", "--deprecated", "--feature-flag", "beta", "--schemas", `{"2":{}}`)
	u.run(exit.OK, "event-types", "delete", "paid")
	u.omits("paid", "event-types", "list")
	u.prints("paid|archived", exit.OK, "event-types", "list", "--archived")
	u.prints("deprecated", exit.OK, "event-types", "update", "paid", "--no-archived")
	u.prints("--yes", exit.Usage, "event-types", "delete", "paid", "--expunge")
	u.run(exit.OK, "event-types", "delete", "paid", "--expunge", "--yes")
	u.run(exit.NotFound, "event-types", "get", "paid")
}

func TestSvixCommandsManageEndpoints(t *testing.T) {
	t.Parallel()
	_, u := startDevUser(t)
	secret := fanout.NewSecret(false)
	u.run(exit.OK, "apps", "create", "Shop", "--uid", "shop")
	u.prints("422|paid", exit.Refused, "endpoints", "create", "shop", refusingURL(), "--event-type", "paid")
	u.run(exit.OK, "event-types", "create", "paid")
	u.prints("enabled|paid|5/s", exit.OK, "endpoints", "create", "shop", refusingURL(), "--uid", "erp", "--event-type", "paid", "--rate", "5",
		"--secret", windowsFile(t, secret+"\n"), "-H", windowsFile(t, "X-Region: eu\n\nAuthorization: Bearer x\n"))
	u.prints(secret, exit.OK, "endpoints", "secret", "shop", "erp")
	if rotated := u.output("endpoints", "rotate-secret", "shop", "erp"); rotated == secret || rotated != u.output("endpoints", "secret", "shop", "erp") {
		t.Errorf("the rotation printed %q, which is not the new secret", rotated)
	}
	u.prints("X-Region|X-New|Authorization  (hidden)", exit.OK, "endpoints", "headers", "shop", "erp", "-H", "X-New: 1")
	u.omits("X-Region", "endpoints", "headers", "shop", "erp", "--remove", "x-region")
	u.prints("/new|paid|5/s", exit.OK, "endpoints", "update", "shop", "erp", "--target", refusingURL()+"/new")
	u.prints("svix.ping|(paid)", exit.Conflict, "endpoints", "test", "shop", "erp")
	u.omits("paid", "endpoints", "update", "shop", "erp", "--all-event-types", "--channel", "eu")
	u.prints("--channel", exit.Conflict, "endpoints", "test", "shop", "erp")
	u.run(exit.OK, "endpoints", "disable", "shop", "erp")
	for _, command := range []string{"endpoints test shop erp", "endpoints recover shop erp --since 1h", "messages resend shop first erp"} {
		u.prints("endpoints enable shop erp", exit.Conflict, strings.Fields(command)...)
	}
	u.prints("erp|disabled", exit.OK, "endpoints", "list", "shop")
	u.prints("enabled", exit.OK, "endpoints", "enable", "shop", "erp")
	u.prints("/new|--yes", exit.Usage, "endpoints", "delete", "shop", "erp")
	u.run(exit.OK, "endpoints", "delete", "shop", "erp", "--yes")
	u.run(exit.NotFound, "endpoints", "get", "shop", "erp")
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
		u.run(exit.OK, args...)
		select {
		case got := <-bodies:
			if got != want {
				t.Errorf("%q delivered %q, want %q", args, got, want)
			}
		case <-timeoutContext(t).Done():
			t.Fatalf("%q delivered nothing", args)
		}
	}
	u.run(exit.OK, "apps", "create", "Shop", "--uid", "shop")
	u.run(exit.OK, "endpoints", "create", "shop", receiver.URL, "--uid", "erp")
	u.run(exit.OK, "event-types", "create", "sample", "--schema", `{"examples":[{"a":1}]}`)

	const payload = "{ \"b\": 1.50,\r\n\"a\": \"<é\" }"
	delivers(payload, "messages", "send", "shop", "paid", "--event-id", "first", "--channel", "eu", "-d", "@"+cmdtest.TempFile(t, cmdtest.UTF16(payload+"\r\n")))
	u.run(exit.Conflict, "messages", "send", "shop", "paid", "--event-id", "first", "-d", "{}")
	u.soonPrints("out of order", "messages", "attempts", "shop", "first", "--endpoint", "erp")
	u.prints("fail|"+receiver.URL, exit.OK, "messages", "endpoints", "shop", "first")
	delivers(payload, "endpoints", "recover", "shop", "erp", "--since", "1h")
	u.soonPrints("1 attempt succeeded, 1 failed", "endpoints", "stats", "shop", "erp")
	u.omits("out of order", "endpoints", "attempts", "shop", "erp", "--status", "success")
	delivers(payload, "messages", "resend", "shop", "first", "erp")
	delivers(`{"a":1}`, "endpoints", "test", "shop", "erp", "sample")
	delivers("a=1&b\n", "messages", "send", "shop", "form.sent", "--raw", "-d", "a=1&b\n")

	u.prints("form.sent|--cursor", exit.OK, "messages", "list", "shop", "--since", "1h", "--limit", "1")
	u.omits("form.sent", "messages", "list", "shop", "--event-type", "paid,sample")
	u.prints("1.50", exit.OK, "messages", "list", "shop", "--channel", "eu", "--payload", "--json")
	u.prints("--yes", exit.Usage, "messages", "expunge", "shop", "first")
	u.prints("1.50", exit.OK, "messages", "get", "shop", "first")
	u.run(exit.OK, "messages", "expunge", "shop", "first", "--yes")
	u.prints("expired", exit.OK, "messages", "get", "shop", "first")
	u.run(exit.Refused, "messages", "resend", "shop", "first", "erp")
}

func TestSvixTokenOpensTheSameOrganizationOfflineAndOnline(t *testing.T) {
	t.Parallel()
	const secret, adminToken = "a JWT secret that is long enough", "a-long-and-secret-token"
	s := startServer(t, "--svix-jwt-secret", secret, "--admin-token", adminToken)
	offline := user{t, []string{"HAREPOST_URL=" + refusingURL()}}
	admin := user{t, []string{"HAREPOST_URL=" + s.URL, "HAREPOST_ADMIN_TOKEN=" + adminToken}}
	withToken := func(u user, args ...string) user {
		return newUser(t, s.URL, u.output(append([]string{"svix", "token"}, args...)...))
	}
	withToken(offline, "--svix-jwt-secret-file", windowsFile(t, secret+"\n")[1:]).run(exit.OK, "apps", "create", "Shop")
	withToken(admin).prints("Shop", exit.OK, "apps", "list")
	withToken(admin, "org_371bcYp4X4mq1XUsH5MbXDGinue").omits("Shop", "apps", "list")
	withToken(offline, "--svix-jwt-secret", "wrong").run(exit.NotAllowed, "apps", "list")
	offline.prints("HAREPOST_ADMIN_TOKEN|HAREPOST_SVIX_JWT_SECRET", exit.Usage, "svix", "token")
	admin.prints("not an organization id", exit.Usage, "svix", "token", "")

	made := admin.output("accounts", "create", "team")
	newUser(t, s.URL, regexp.MustCompile(`hp_live_\w+`).FindString(made)).run(exit.OK, "apps", "create", "Team")
	withToken(admin, "--account-id", regexp.MustCompile(`acc_\w+`).FindString(made)).prints("Team", exit.OK, "apps", "list")
}
