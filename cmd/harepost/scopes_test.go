package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/live"
	"github.com/harepost/harepost/test/must"
)

// A command that reads must make no request that needs more, and a refusal names the scopes.
func TestCommandsNeedOnlyTheScopeOfTheirJob(t *testing.T) {
	server, err := live.Start()
	must.NoError(t, err)
	defer func() { must.NoError(t, server.Close()) }()
	t.Setenv("HAREPOST_URL", server.URL)
	t.Setenv("HAREPOST_API_KEY", server.APIKey)
	t.Setenv("HAREPOST_ADMIN_TOKEN", live.AdminToken)
	ok := func(line string) []string {
		t.Helper()
		status, stdout, stderr := runHere(t, strings.Fields(line)...)
		if status != exit.OK {
			t.Fatalf("%s: status %d: %s", line, status, stderr)
		}
		return strings.Fields(stdout)
	}
	refused := func(line, have, need string) {
		t.Helper()
		status, _, stderr := runHere(t, strings.Fields(line)...)
		if status != exit.NotAllowed || !strings.Contains(stderr, "scope "+have+", and the request needs the scope "+need) || !strings.Contains(stderr, "create --scope") {
			t.Errorf("%s: status %d: %s", line, status, stderr)
		}
	}
	send := "send " + cmdtest.RefusingURL() + " --delay 1h"
	delivery := ok(send)[0]
	ok("apps create Shop --uid shop")
	ok("endpoints create shop " + cmdtest.RefusingURL() + " --uid erp")
	ok("messages send shop paid --data {} --event-id one")
	ok("inboxes create ci --provider github")
	ok("endpoints create ci --polling --uid pull")
	ok("messages send ci push --data {} --event-id one")
	account := ok("accounts create other")[1]
	key := func(flags string) string { return ok("keys create " + flags)[1] }
	token := func(flags string) string { return ok("operator-tokens create " + flags)[1] }
	sender, reader, support := key("--scope send"), key("--scope read --no-payloads --expires 90d"), key("--scope support")
	monitor, nightly := token("--scope read"), token("--scope backup")

	t.Setenv("HAREPOST_API_KEY", reader)
	for _, line := range []string{
		"deliveries list", "deliveries get " + delivery, "dead-letters list", "jobs list", "destinations list", "queues list", "domains list", "audit list",
		"apps list", "apps get shop", "apps portal shop", "event-types list", "endpoints list shop", "endpoints get shop erp",
		"apps top", "endpoints failing", "endpoints failing --all-accounts", "endpoints headers shop erp", "endpoints stats shop erp", "endpoints attempts shop erp",
		"credentials list", "credentials expiring", "endpoints filter show shop erp", "endpoints filter try shop erp --event-type paid --data {}",
		"endpoints transformation show shop erp", "endpoints oauth show shop erp", "endpoints mtls show shop erp", "endpoints order show shop erp",
		"endpoints signature-secret show shop erp",
		"inboxes list", "inboxes get ci", "inboxes requests ci", "inboxes providers", "consumers list ci pull", "messages get ci one",
		"messages list shop", "messages get shop one", "messages endpoints shop one", "messages attempts shop one",
	} {
		ok(line)
	}
	refused(send, "read", "send")
	refused("endpoints secret shop erp", "read", "full")

	t.Setenv("HAREPOST_API_KEY", support)
	ok("dead-letters replay --all")
	ok("inboxes requests ci --clear")
	ok("consumers seek ci pull worker --since 1h")
	ok("messages resend shop one erp")
	ok("endpoints recover shop erp --since 1h")

	t.Setenv("HAREPOST_API_KEY", sender)
	ok(send)
	ok("messages send shop paid --data {}")
	wantRun(t, send+" --wait", exit.NotAllowed, "nothing was sent")

	t.Setenv("HAREPOST_API_KEY", "")
	t.Setenv("HAREPOST_ADMIN_TOKEN", monitor)
	for _, line := range []string{"accounts list", "accounts get " + account, "destinations list --account-id " + account} {
		ok(line)
	}
	backup := "backup " + filepath.Join(t.TempDir(), "nightly.tar")
	refused(backup, "read", "backup")
	t.Setenv("HAREPOST_ADMIN_TOKEN", nightly)
	ok(backup)
	refused("accounts list", "backup", "read")
}
