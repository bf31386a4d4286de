package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
)

// completionWords returns the completions for a line without their descriptions.
func completionWords(t *testing.T, line ...string) []string {
	t.Helper()
	status, stdout, stderr := runHere(t, append([]string{"completion", "words", "--"}, line...)...)
	if status != exit.OK || stderr != "" {
		t.Fatalf("%q: status %d, %s", line, status, stderr)
	}
	var words []string
	for offer := range strings.Lines(stdout) {
		word, _, _ := strings.Cut(strings.TrimSuffix(offer, "\n"), "\t")
		words = append(words, word)
	}
	return words
}

func TestCompletionMatchesParser(t *testing.T) {
	if testing.Short() {
		t.Skip("long: make test-long runs it")
	}
	f := func(want string, line ...string) {
		t.Helper()
		if got := strings.Join(completionWords(t, line...), " "); got != want {
			t.Errorf("%q: %q, want %q", line, got, want)
		}
	}
	f("dead-letters deliveries demo destinations", "de")
	f("secret send serve servers", "se")
	f("recover replay-missing rotate-secret", "endpoints", "r")
	f("success fail canceled", "messages", "attempts", "shop", "msg_1", "--status", "")
	f(":files", "import", "svix", "--secrets", "")
	f(":files", "endpoints", "mtls", "set", "shop", "erp", "--cert", "")
	f("completion", "comp")
	f("github gitlab gitlab-token", "inboxes", "create", "ci", "--provider", "git")
	f(":files", "inboxes", "update", "ci", "--secret-file", "")
	f("list", "help", "keys", "l")
	f("limits", "serve", "--help", "li")
	f("send support", "keys", "create", "--scope", "s")
	f("read backup", "operator-tokens", "create", "--scope", "")
	f("bash fish zsh", "completion", "")
	f("--max-attempts --max-delay", "send", "http://a/", "--max-")
	f("exponential", "send", "--backoff", "e")
	f("exponential", "send", "--backoff", "=", "e")
	f("exponential fixed", "send", "--backoff", "=")
	f("debug", "serve", "--dev", "--log-level", "d")
	f("--log-format --log-level", "serve", "--dev", "--log-")
	f(":files", "send", "--data-file", "x")
	f(":files", "serve", "--tls-cert", "")
	f(":files", "serve", "--config", "")
	f(":files", "serve", "--encryption-key-file", "=", "")
	f(":files", "serve", "--unix-socket", "")
	f(":files", "check", "")
	f(":files", "check", "--json", "mon")
	f(":files", "check", "--data-dir", "")
	f("", "check", "monday.tar", "")
	f(":files", "restore", "")
	f(":files", "restore", "monday.tar", "")
	f(":files", "restore", "-", "")
	f(":files", "restore", "--", "")
	f("", "restore", "monday.tar", "dir", "")
	f(":files", "backup", "--timeout", "1s", "")
	f("", "domains", "add", "")
	f("queued retrying delivered rejected dead_letter canceled", "deliveries", "list", "--status", "")
	f("delivered dead_letter", "dead-letters", "purge", "--yes", "--status", "de")
	f("--status=delivered", "deliveries", "list", "--status=del")
	f("--backoff=fixed", "send", "--backoff=f")
	f("", "serve", "--config=x")
	f("", "send", "--nonsense=x")
	f("", "listen", "--status", "")
	f("", "send", "--label", "x")
	f("", "send", "--", "--la")
	f("--label", "send", "--wait", "--la")
	f("", "nonsense", "zzz")
	if all := completionWords(t, ""); !slices.Contains(all, "serve") || slices.Contains(all, "words") {
		t.Errorf("top-level completions: %q", all)
	}
}
