package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/cmd/harepost/internal/cmdline"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/server"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

func TestUsageErrorsAreExplainedWithStatusTwo(t *testing.T) {
	t.Parallel()
	f := func(want string, args ...string) {
		t.Helper()
		status, _, stderr := runHere(t, args...)
		if status != exit.Usage || !strings.Contains(stderr, want) {
			t.Errorf("%q: status %d, stderr %q; want status 2 and %q", args, status, stderr, want)
		}
	}
	f("unknown flag --nope", "--nope")
	f("unexpected argument nonsense", "nonsense")
	f(`did you mean "show"?`, "endpoints", "transformation", "get", "a", "b")
	f(`did you mean "try"?`, "endpoints", "filter", "test", "a", "b")
	f("unknown flag --nope", "version", "--nope")
	f(`unknown flag --retain-messages; did you mean "--retention-messages"?`, "serve", "--retain-messages=8760h")
	f(`unknown flag --lane-concurrency; did you mean "--destination-concurrency"?`, "serve", "--lane-concurrency", "8")
	f("unknown flag --data-dri, did you mean \"--data-dir\"?\n", "serve", "--data-dri", "x")
	f("unknown flag --to-url\n", "send", "--to-url", "http://127.0.0.1/")
	f(`Run "harepost version --help"`, "version", "--nope")
	f(`Run "harepost domains add --help"`, "domains", "add")
	f("expected \"<target>\"", "send")
	f("uid or URL, from endpoints list", "endpoints", "get", "acme")
	f(`must be one of "failed",`, "messages", "list", "acme", "--status", "faild")
	f("must be whole seconds", "secret", "rotate", "--overlap", "1500ms")
	f("nothing to change", "accounts", "set", "acc_1")
	f("can't be used together", "accounts", "set", "acc_1", "--suspend", "--resume")
	f("can't be used together", "accounts", "set", "acc_1", "--rate-limit", "1", "--default-rate-limit")
	f("no admin token", "accounts", "list")
	f("from 1 to 100, not 0", "deliveries", "list", "--limit", "0", "--api-key", "k")
	f("from 1 to 100, not 101", "dead-letters", "list", "--limit", "101", "--api-key", "k")
	f("--wait-timeout requires --wait", "send", "http://127.0.0.1/", "--wait-timeout", "1m", "--api-key", "k")
	f("--wait-timeout requires --wait", "send", "--batch", "x", "--wait-timeout", "1s", "--api-key", "k")
	f("--wait-timeout requires --wait", "deliveries", "get", "hr_1", "--wait-timeout", "1s", "--api-key", "k")
	f("must not be empty", "deliveries", "list", "--label", "", "--api-key", "k")
	f("--batch cannot be combined", "send", "http://127.0.0.1/", "--batch", "x")
	f("--batch cannot be combined", "send", "--batch", "x", "--sign")
	f("--batch cannot be combined", "send", "--batch", "x", "--wait")
	f("--batch: open", "send", "--batch", "/nonexistent/file", "--api-key", "k")
	f("cannot be combined", "deliveries", "cancel", "hr_1", "--label", "x")
	f("cannot be combined", "deliveries", "change", "hr_1", "--delay", "0", "--label", "x")
	f("nothing to change", "deliveries", "change", "hr_1", "--replay")
	f("require each other", "deliveries", "change", "--to", "https://a.example")
	f("--new-target cannot be combined", "deliveries", "change", "--from", "a", "--to", "b", "--new-target", "c")
	f("must not be empty", "dead-letters", "purge", "--yes", "--label", "", "--api-key", "k")
	f("must not be negative", "dead-letters", "replay", "--rate=-1")
	f("must not be negative", "dead-letters", "replay", "--rate", "-1")
	f("must not be negative", "listen", "--delay", "-1s")
	f("must be above 0, not -1", "serve", "--data-dir", "x", "--max-in-flight", "-1")
	f("must be above 0, not -5s", "deliveries", "list", "--api-key", "k", "--timeout", "-5s")
	f("unknown flag -1", "deliveries", "list", "-1")
	f("no API key", "send", "http://127.0.0.1/")
	f("no API key", "deliveries", "list")
	f("is not a URL", "deliveries", "list", "--api-key", "k", "--url", "localhost:8080")
	f("--data and --data-file can't be used together", "send", "http://127.0.0.1/", "--data", "a", "--data-file", "b")
	f("is not NAME:VALUE", "send", "http://127.0.0.1/", "--api-key", "k", "-H", "nonsense")
	f("given twice", "send", "http://127.0.0.1/", "--api-key", "k", "-H", "a: 1", "-H", "A: 2")
	f("--metadata is not JSON", "send", "http://127.0.0.1/", "--api-key", "k", "--metadata", "{")
	f("must be from 0 to 1", "listen", "--fail", "2")
	f("--seed requires --fail", "listen", "--seed", "7")
	f("use --status", "listen", "--fail-status", "500")
	f("non-2xx responses", "listen", "--retry-after", "5")
	f("--status cannot be combined", "listen", "--forward", "http://127.0.0.1:3000", "--status", "503")
	f("is not a URL like", "listen", "--forward", "127.0.0.1:3000")
	f("must be whole seconds", "listen", "--fail", "1", "--retry-after", "1.5s")
	f("must be whole seconds", "listen", "--fail", "1", "--retry-after=-5")
	f("does not begin with whsec_", "listen", "--secret", "hp_live_x")
	f("endpoint's id", "listen", "--secret", "whpk_AAAA")
	f("--fail-status 200 is a success", "listen", "--fail-first", "1", "--fail-status", "200")
}

func TestVersionFlag(t *testing.T) {
	t.Parallel()
	if status, stdout, stderr := runHere(t, "--version"); status != exit.OK || !strings.HasPrefix(stdout, "harepost ") {
		t.Errorf("status %d, stdout %q, stderr %q", status, stdout, stderr)
	}
}

func TestHelpExitsWithStatusZero(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{nil, {"--help"}, {"-h"}, {"version", "--help"}, {"serve", "-h"}, {"domains", "--help"}} {
		status, stdout, stderr := runHere(t, args...)
		if status != exit.OK || stderr != "" || !strings.Contains(stdout, "Usage: harepost") {
			t.Errorf("%q: status %d, stdout %q, stderr %q", args, status, stdout, stderr)
		}
	}
}

// Every flag has an environment variable. Commands share a variable only if a tag names it
// explicitly.
func TestEveryFlagHasItsVariable(t *testing.T) {
	shared := map[string]bool{
		"HAREPOST_URL": true, "HAREPOST_TIMEOUT": true, "HAREPOST_JSON": true, "HAREPOST_CA_FILE": true, "HAREPOST_ADMIN_TOKEN_FILE": true,
		"HAREPOST_API_KEY": true, "HAREPOST_ADMIN_TOKEN": true, "HAREPOST_DATA_DIR": true, "HAREPOST_NODE_ID": true, "HAREPOST_ENCRYPTION_KEY_FILE": true, "HAREPOST_ACCOUNT_ID": true,
		"HAREPOST_SVIX_JWT_SECRET": true, "HAREPOST_SVIX_JWT_SECRET_FILE": true, "HAREPOST_SVIX_JWT_ALGORITHM": true,
		"HAREPOST_TO_URL": true, "HAREPOST_TO_ADMIN_TOKEN": true, "HAREPOST_SERVERS": true,
	}
	owner := make(map[string]string)
	var c cli
	k, err := kong.New(&c, cmdline.Options(&terminal.Shell{Out: os.Stdout, Err: os.Stderr})...)
	if err != nil {
		t.Fatal(err)
	}
	visitFlags(k, func(n *kong.Node, f *kong.Flag) {
		if f.Name == "help" {
			return
		}
		if len(f.Envs) != 1 || !strings.HasPrefix(f.Envs[0], "HAREPOST_") {
			t.Errorf("%s --%s: variables %q", n.FullPath(), f.Name, f.Envs)
			return
		}
		if other, taken := owner[f.Envs[0]]; taken && !shared[f.Envs[0]] {
			t.Errorf("%s belongs to %s and %s", f.Envs[0], other, n.FullPath())
		}
		owner[f.Envs[0]] = n.FullPath()
	})
	for env, want := range map[string]string{
		"HAREPOST_LISTEN": "harepost serve", "HAREPOST_DRAIN_TIMEOUT": "harepost serve",
		"HAREPOST_SEND_DATA": "harepost send", "HAREPOST_LISTEN_ADDR": "harepost listen",
		"HAREPOST_DELIVERIES_LIST_STATUS": "harepost deliveries list",
	} {
		if owner[env] != want {
			t.Errorf("%s belongs to %q, want %q", env, owner[env], want)
		}
	}
}

func TestHelpShowsDefaultsAndVariables(t *testing.T) {
	t.Parallel()
	_, help, _ := runHere(t, "serve", "--help", "all")
	for _, want := range []string{`--listen="127.0.0.1:8080"`, "$HAREPOST_LISTEN", "30s", "$HAREPOST_DRAIN_TIMEOUT", "$HAREPOST_ADMIN_TOKEN"} {
		if !strings.Contains(help, want) {
			t.Errorf("serve --help does not show %s:\n%s", want, help)
		}
	}
}

// kong shows a flag's default as its placeholder, so a custom placeholder would hide the default.
func TestHelpHidesNoDefault(t *testing.T) {
	var c cli
	k, err := kong.New(&c, cmdline.Options(&terminal.Shell{Out: os.Stdout, Err: os.Stderr})...)
	if err != nil {
		t.Fatal(err)
	}
	visitFlags(k, func(n *kong.Node, f *kong.Flag) {
		if f.Default != "" && f.PlaceHolder != "" {
			t.Errorf("%s --%s: the help shows %s and not the default %s", n.FullPath(), f.Name, f.PlaceHolder, f.Default)
		}
	})
}

// The help lists only the statuses that the server accepts for that command.
func TestHelpListsValidStatuses(t *testing.T) {
	t.Parallel()
	f := func(want string, args ...string) {
		t.Helper()
		_, help, _ := runHere(t, append(args, "--help")...)
		if help = strings.Join(strings.Fields(help), " "); !strings.Contains(help, "Only this status: "+want+" (") {
			t.Errorf("%q: want %q in\n%s", args, want, help)
		}
	}
	f("queued, retrying, delivered, rejected, dead_letter, canceled; pending for queued and retrying, or dead for rejected and dead_letter", "deliveries", "list")
	f("queued, retrying", "deliveries", "cancel")
	f("dead_letter, rejected", "dead-letters", "list")
	f("dead_letter, rejected", "dead-letters", "replay")
	f("dead_letter, rejected", "dead-letters", "purge")
}

// Setting the environment variable of --wait-timeout does not imply --wait.
func TestWaitTimeoutVariableDoesNotImplyWait(t *testing.T) {
	t.Setenv("HAREPOST_SEND_WAIT_TIMEOUT", "5m")
	if status, _, stderr := runHere(t, "send", "http://127.0.0.1/"); !strings.Contains(stderr, "no API key") {
		t.Errorf("status %d\n%s", status, stderr)
	}
}

func visitFlags(k *kong.Kong, see func(*kong.Node, *kong.Flag)) {
	var walk func(n *kong.Node)
	walk = func(n *kong.Node) {
		for _, f := range n.Flags {
			see(n, f)
		}
		for _, child := range n.Children {
			walk(child)
		}
	}
	walk(k.Model.Node)
}

// parsedServe parses a whole command line, environment and file included.
func parsedServe(t *testing.T, args ...string) *server.Cmd {
	t.Helper()
	var c cli
	k, err := kong.New(&c, cmdline.Options(&terminal.Shell{Out: os.Stdout, Err: os.Stderr})...)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := k.Parse(args); err != nil {
		t.Fatal(err)
	}
	return &c.Serve
}

func TestParserBuildsOnlyTheSelectedCommand(t *testing.T) {
	commandsFor := func(args ...string) []*kong.Node {
		return kong.Must(new(cli), append(cmdline.Options(&terminal.Shell{}), skipOtherCommands(args))...).Model.Children
	}
	all := commandsFor("deadletters")
	if len(all) < 2 {
		t.Fatalf("a misspelled command leaves %d commands to suggest", len(all))
	}
	for _, command := range all {
		if got := commandsFor(command.Name); command.Name != "completion" && (len(got) != 1 || got[0].Name != command.Name) {
			t.Errorf("%s: the model has %d commands", command.Name, len(got))
		}
	}
}

func TestSettingPrecedence(t *testing.T) {
	file := filepath.Join(t.TempDir(), "harepost.conf")
	text := "# a comment\n\n data-dir = /from/file\nrate-limit=7\n drain-timeout = 9s \nallow-http-targets = true\negress-allow = 10.0.0.0/8, 192.0.2.0/24\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("HAREPOST_RATE_LIMIT", "8")
	t.Setenv("HAREPOST_DRAIN_TIMEOUT", "10s")
	c := parsedServe(t, "serve", "--config", file, "--drain-timeout", "11s")
	if c.DataDir != "/from/file" || !c.AllowHTTPTargets || len(c.EgressAllow) != 2 {
		t.Errorf("from the file: %+v", c)
	}
	if c.RateLimit != 8 {
		t.Errorf("rate limit %d: the environment must override the file", c.RateLimit)
	}
	if c.DrainTimeout != 11*time.Second {
		t.Errorf("drain timeout %s: the command line must override the environment and the file", c.DrainTimeout)
	}
	if c.LaneConcurrency != 160 {
		t.Errorf("lane concurrency %d, want the default", c.LaneConcurrency)
	}

	t.Setenv("HAREPOST_CONFIG", file)
	if c := parsedServe(t, "serve"); c.DataDir != "/from/file" {
		t.Errorf("HAREPOST_CONFIG was not read: %+v", c)
	}
}
