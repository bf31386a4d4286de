package commands

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/test/cmdtest"
)

// The body is sent unchanged, from an argument, a file or standard input.
func TestSendKeepsBodyUnchanged(t *testing.T) {
	text := func(s string) *string { return &s }
	f := func(name string, c sendFlags, stdin string, want any, contentType string) {
		t.Helper()
		got, err := c.build(&terminal.Shell{Ctx: t.Context(), In: strings.NewReader(stdin)}, "")
		if err != nil || got.Body != want || got.Headers["Content-Type"] != contentType {
			t.Errorf("%s: %+v, %v; want body %q and Content-Type %q", name, got, err, want, contentType)
		}
	}
	f("none", sendFlags{}, "unread", nil, "")
	f("empty", sendFlags{Data: text("")}, "", "", "")
	f("JSON with its blanks", sendFlags{Data: text(" {\"a\": 1}\n")}, "", " {\"a\": 1}\n", "application/json")
	f("no JSON", sendFlags{Data: text("a=1")}, "", "a=1", "")
	f("the caller's type", sendFlags{Data: text("{}"), Headers: []string{"content-type: text/x"}}, "", "{}", "")
	file := filepath.Join(t.TempDir(), "body")
	cmdtest.WriteFile(t, file, []byte("[2]\n"))
	f("a file", sendFlags{Data: text("@" + file)}, "", "[2]\n", "application/json")
	f("standard input as data", sendFlags{Data: text("-")}, "[1]\n", "[1]\n", "application/json")
	f("standard input with an @", sendFlags{Data: text("@-")}, "[1]\n", "[1]\n", "application/json")
	f("standard input", sendFlags{DataFile: "-"}, "[1]\n", "[1]\n", "application/json")

	f("bytes that are not text", sendFlags{DataFile: "-"}, "\x89PNG\r\n\x00\xff", "\x89PNG\r\n\x00\xff", "")
	if _, err := (&sendFlags{DataFile: filepath.Join(t.TempDir(), "absent")}).build(&terminal.Shell{Ctx: t.Context()}, ""); err == nil {
		t.Error("a file that does not exist was accepted")
	}
}

// sendAPI accepts every send.
func sendAPI(t *testing.T, get http.HandlerFunc) *httptest.Server {
	t.Helper()
	server := httptest.NewServer(cmdtest.AsHarepost(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/session" || r.URL.Path == "/v1/default-policy" {
			io.WriteString(w, `{"role":"account","scope":"full"}`)
			return
		}
		if r.Method == http.MethodGet {
			get(w, r)
			return
		}
		w.WriteHeader(http.StatusAccepted)
		io.WriteString(w, `{"queue_id":"hr_1","status":"queued"}`)
	})))
	t.Cleanup(server.Close)
	return server
}

// Without --data - a piped body is not read, because the input may belong to a shell loop.
func TestSendRefusesUnreadInput(t *testing.T) {
	t.Parallel()
	server := sendAPI(t, nil)
	f := func(name string, in *os.File, isRefused bool, args ...string) {
		t.Helper()
		var out, errs strings.Builder
		args = append([]string{"send", "https://a.example/", "--url", server.URL, "--api-key", "k"}, args...)
		status := run(&terminal.Shell{Ctx: t.Context(), In: in, Out: &out, Err: &errs}, args)
		if isRefused && (status != exit.Usage || !strings.Contains(errs.String(), "--data ''")) || !isRefused && (status != exit.OK || errs.Len() > 0) {
			t.Errorf("%s: status %d, stderr %q", name, status, errs.String())
		}
	}
	pipe := func(text string) *os.File {
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		io.WriteString(w, text)
		w.Close()
		t.Cleanup(func() { r.Close() })
		return r
	}
	full := pipe(`{"a":1}`)
	f("a pipe", full, true)
	if rest, err := io.ReadAll(full); string(rest) != `{"a":1}` || err != nil {
		t.Errorf("left in the pipe: %q, %v", rest, err)
	}
	f("an empty pipe", pipe(""), false)
	f("a pipe that is read", pipe(`{"a":1}`), false, "--data", "-")
	f("a pipe beside a body", pipe(`{"a":1}`), false, "--data", "x")
	f("a pipe beside no body", pipe(`{"a":1}`), false, "--data", "")
	f("a pipe beside GET", pipe(`{"a":1}`), false, "-X", "get")
	f("a pipe with headers", pipe("A: b"), false, "-H", "-")

	name := filepath.Join(t.TempDir(), "body.json")
	cmdtest.WriteFile(t, name, []byte("one\ntwo\n"))
	file, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	f("a file", file, true)
	if _, err := file.Seek(4, io.SeekStart); err != nil {
		t.Fatal(err)
	}
	f("a file that a loop reads", file, false)
	null, err := os.Open(os.DevNull)
	if err != nil {
		t.Fatal(err)
	}
	defer null.Close()
	f("nothing", null, false)
	null.Close()
	f("a closed input", null, false)
}

// A byte order mark is sent unchanged, with a warning because the target may not expect it.
func TestSendWarnsOfByteOrderMark(t *testing.T) {
	t.Parallel()
	server := sendAPI(t, nil)
	for body, warned := range map[string]bool{"\ufeff{}": true, cmdtest.UTF16("{}"): true, "{}": false, "\ufefftext": false} {
		file := filepath.Join(t.TempDir(), "body")
		cmdtest.WriteFile(t, file, []byte(body))
		status, _, stderr := runHere(t, "send", "https://a.example/", "--data-file", file, "--url", server.URL, "--api-key", "k")
		if status != exit.OK || strings.Contains(stderr, "byte order mark") != warned {
			t.Errorf("%q: status %d, stderr %q", body, status, stderr)
		}
	}
}

// The delivery id is printed before waiting, so that the user has it after an interrupt.
func TestInterruptedWaitNamesDelivery(t *testing.T) {
	t.Parallel()
	ctx, interrupt := context.WithCancel(t.Context())
	var errs strings.Builder
	printed := ""
	server := sendAPI(t, func(http.ResponseWriter, *http.Request) {
		printed = errs.String()
		interrupt()
	})
	status := run(&terminal.Shell{Ctx: ctx, In: strings.NewReader(""), Out: io.Discard, Err: &errs},
		[]string{"send", "https://a.example/", "--wait", "--json", "--url", server.URL, "--api-key", "k"})
	if status != exit.Failed || !strings.Contains(printed, "hr_1 is queued") || !strings.Contains(errs.String(), "interrupted; ") {
		t.Errorf("status %d, stderr %q before the interrupt\n%s", status, printed, errs.String())
	}
}
