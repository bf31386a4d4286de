package main

import (
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/test/cmdtest"
)

func TestServeReadsPastedValues(t *testing.T) {
	t.Setenv("HAREPOST_MAX_BATCH_BYTES", "32 MiB\r")
	t.Setenv("HAREPOST_MAX_HEADERS", "7\r")
	config := cmdtest.TempFile(t, "data-dir = x\nmax-data-bytes = 1.5GB\nevents-lag = PT2M\n")
	c := parsedServe(t, "serve", "--config", config, "--max-request-bytes", "2Mi", "--events-url", "https://x.example/a\u200b", "--admin-token", `"a"`)
	if c.MaxBatchBytes != 32<<20 || c.MaxHeaders != 7 || c.MaxDataBytes.String() != "1500000000" || c.EventsLag != 2*time.Minute || c.MaxRequestBytes != 2<<20 ||
		c.EventsURL != "https://x.example/a" || c.AdminToken != `"a"` {
		t.Errorf("%+v", c)
	}
	if status, _, stderr := runHere(t, "serve", "--max-data-bytes", "20G"); status != exit.Usage || !strings.Contains(stderr, "write GiB") {
		t.Errorf("status %d: %s", status, stderr)
	}
}

func TestCommandsReadPastedValues(t *testing.T) {
	api, env := cmdtest.CannedAPI(t, map[string][]string{
		"POST /v1/send":       {`202 {"queue_id":"hr_1","status":"queued"}`},
		"POST /v1/send/batch": {`202 {"results":[{"error":"malformed JSON","detail":"after offset 7","status":400}]}`},
	})
	t.Setenv("HAREPOST_URL", `"`+strings.TrimPrefix(env[0], "HAREPOST_URL=")+"\"\r")
	t.Setenv("HAREPOST_API_KEY", "hp_live_test\r\n")
	f := func(want string, args ...string) {
		t.Helper()
		_, stdout, stderr := runHere(t, args...)
		if got := stdout + stderr + strings.Join(api.TakeRequests(), "\n"); !strings.Contains(got, want) {
			t.Errorf("%q: %s\nwant %s", args, got, want)
		}
	}
	const target = "https://x.example/"
	headers := cmdtest.TempFile(t, cmdtest.UTF16("C: 3 \r\n\r\nD:4\r\n"))
	f(`{"A":"1","B":"","C":"3","D":"4"}`, "send", target, "-H", "‘A:\u00a01\u200b’", "-H", "B;", "-H", "@"+headers)
	f(`"metadata":{"a":1}`, "send", target, "--metadata", "@"+cmdtest.TempFile(t, "\ufeff{\"a\":1}\r\n"))
	f("can read the standard input", "send", target, "-H", "@-", "--data", "-")

	const wrong, explained = `{"a":1,}`, "line 1, column 7: invalid character ','"
	file := cmdtest.TempFile(t, wrong)
	f("sent unchanged, but is not JSON: "+explained, "send", target, "--data", wrong)
	f(explained, "send", target, "--metadata", wrong)
	f(explained, "send", "--batch", file)
	f(explained, "send", "--batch", file, "--json")
	f(explained, "messages", "send", "shop", "order.paid", "--data", wrong)
	f(explained, "event-types", "create", "order.paid", "--schema", "@"+file)
	f(explained, "cluster", "recover", "--data-dir", t.TempDir(), "--node-id", "a", "--peers", file)
	unmarked := cmdtest.TempFile(t, cmdtest.UTF16(`{"a":1}`)[2:])
	for _, args := range [][]string{
		{"send", "--batch", unmarked}, {"send", target, "--metadata", "@" + unmarked}, {"send", target, "--data", "@" + unmarked}, {"serve", "--config", unmarked},
		{"serve", "--check", "--data-dir", t.TempDir(), "--admin-token-file", unmarked}, {"serve", "--check", "--data-dir", t.TempDir(), "--encryption-key-file", unmarked},
	} {
		f("like UTF-16 without a byte order mark: save it as UTF-8", args...)
	}
	if _, _, stderr := runHere(t, "send", target, "--data", "{}\n{}", "-H", "Content-Type: application/x-ndjson"); stderr != "" {
		t.Errorf("a warning for a body that is not meant as JSON: %s", stderr)
	}
}

func TestURLInBracketsAndKeyWithSchemeAreNamed(t *testing.T) {
	f := func(want string, args ...string) {
		t.Helper()
		if status, _, stderr := runHere(t, args...); status != exit.Usage || !strings.Contains(stderr, want) {
			t.Errorf("%q: status %d: %s\nwant %s", args, status, stderr, want)
		}
	}
	f("--egress-proxy: it has '<' at position 1: give the URL alone", "serve", "--check", "--data-dir", t.TempDir(), "--egress-proxy", "<http://127.0.0.1:1>")
	f("--url: it has '[' at position 1", "status", "--url", "[here](http://127.0.0.1:1)")
	f("--url: it has a quotation mark at position 1", "status", "--url", `"http://127.0.0.1:1"`)
	f("must not be empty", "listen", "--forward-to", "[::1]:1/hook", "--app", "")

	t.Setenv("HAREPOST_API_KEY", "Bearer hp_live_test")
	f(`begins with "Bearer"`, "deliveries", "list", "--url", "http://127.0.0.1:1")
	t.Setenv("HAREPOST_URL", "<your server>")
	parsedServe(t, "serve", "--data-dir", "x") // it reads neither variable
}
