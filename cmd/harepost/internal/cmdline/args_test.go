package cmdline

import (
	"os"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

func TestFlagsMayPrecedeCommand(t *testing.T) {
	var c struct {
		Help  HelpFlag `short:"h"`
		Serve struct {
			Concurrency int
		} `cmd:""`
		Send struct {
			Method string `short:"X"`
			Data   string `short:"d"`
		} `cmd:""`
		Deliveries struct {
			List struct {
				URL, APIKey string
				JSON        bool
			} `cmd:""`
		} `cmd:""`
	}
	k, err := kong.New(&c, Options(&terminal.Shell{Out: os.Stdout, Err: os.Stderr})...)
	if err != nil {
		t.Fatal(err)
	}
	f := func(want string, args ...string) {
		t.Helper()
		if got := strings.Join(orderArgs(k.Model.Node, args), " "); got != want {
			t.Errorf("%q: %s, want %s", args, got, want)
		}
	}
	f("deliveries list --url http://x --json --limit 3", "--url", "http://x", "--json", "deliveries", "list", "--limit", "3")
	f("deliveries list --url=http://x --api-key list", "--url=http://x", "deliveries", "--api-key", "list", "list")
	f("send -X PUT send --json", "-X", "PUT", "send", "send", "--json")
	f("send https://a.example/ -d x", "send", "https://a.example/", "-d", "x")
	f("send -- --url", "send", "--", "--url")
	f("serve --concurrency 3", "--concurrency", "3", "serve")
	f("--nope x", "--nope", "x")
	f("--help")
	f("--help", "help")
	f("dead-letters replay --help", "help", "dead-letters", "replay")
	f("send --help", "--help", "send")
	f("version --json", "--version", "--json")
}

func TestNegativeValueIsJoinedToFlag(t *testing.T) {
	f := func(want string, args ...string) {
		t.Helper()
		if got := strings.Join(joinNegatives(args), " "); got != want {
			t.Errorf("%q: %s, want %s", args, got, want)
		}
	}
	f("send --delay=-1s -d-5 u", "send", "--delay", "-1s", "-d", "-5", "u")
	f("send --delay=1s -1 -", "send", "--delay=1s", "-1", "-")
	f("send --sign -d x", "send", "--sign", "-d", "x")
	f("words -- --rate -1", "words", "--", "--rate", "-1")
	f("-1", "-1")
}
