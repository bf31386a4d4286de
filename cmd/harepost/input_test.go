package main

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/datadir"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/test/cmdtest"
)

// A stalledReader returns some data and then blocks until the test ends.
type stalledReader struct {
	first   io.Reader
	waiting func()          // called when Read is about to block
	ended   <-chan struct{} // closed when the test ends
}

func (s *stalledReader) Read(p []byte) (int, error) {
	if n, err := s.first.Read(p); n > 0 || err != io.EOF {
		return n, err
	}
	s.waiting()
	<-s.ended
	return 0, io.EOF
}

// interruptedAt runs a command and interrupts it when it waits for its input.
func interruptedAt(t *testing.T, input string, args ...string) (status int, stderr string) {
	t.Helper()
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	ended := make(chan struct{})
	defer close(ended)
	var out, errs bytes.Buffer
	sh := &terminal.Shell{Ctx: ctx, In: &stalledReader{strings.NewReader(input), interrupt, ended}, Out: &out, Err: &errs}
	status = run(sh, args)
	return status, errs.String()
}

// Ctrl-C stops a command that is blocked reading its input.
func TestInterruptStopsBlockedRead(t *testing.T) {
	api, env := cmdtest.CannedAPI(t, map[string][]string{
		"POST /v1/send/batch": {`202 {"results":[{"queue_id":"hr_1","status":"queued"}]}`},
	})
	for _, e := range env {
		name, value, _ := strings.Cut(e, "=")
		t.Setenv(name, value)
	}
	dir := filepath.Join(t.TempDir(), "restored")
	f := func(input, want string, args ...string) {
		t.Helper()
		if status, stderr := interruptedAt(t, input, args...); status != exit.Failed || !strings.Contains(stderr, want) {
			t.Errorf("%q: status %d\n%s", args, status, stderr)
		}
	}
	const target = "https://your-app.com/"
	f("half a bo", "interrupted", "send", target, "--data", "-")
	f("", "interrupted", "send", target, "--data", "@-")
	f("half a bo", "interrupted", "send", target, "--data-file", "-")
	f(`{"target":"https://a.exam`, "interrupted; nothing was sent", "send", "--batch", "-")
	f(`{"target":"https://a.example/"}`+"\n", "interrupted; nothing was sent", "send", "--batch", "-")
	if asked := api.TakeRequests(); len(asked) != 0 {
		t.Errorf("after an interrupt: %q", asked)
	}
	f("", "interrupted: nothing was restored", "restore", "-", dir)
	for _, name := range []string{dir, dir + datadir.RestoringSuffix} {
		if _, err := os.Stat(name); err == nil {
			t.Errorf("%s was left", name)
		}
	}
}

// An interrupted check stops and does not report damage.
func TestInterruptStopsCheck(t *testing.T) {
	dir := t.TempDir()
	if err := datadir.Prepare(dir); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "x.tar")
	cmdtest.WriteFile(t, file, []byte("anything"))
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	for _, path := range []string{dir, file} {
		var out, errs bytes.Buffer
		status := run(&terminal.Shell{Ctx: ctx, In: strings.NewReader(""), Out: &out, Err: &errs}, []string{"check", path})
		if status != exit.Failed || out.Len() != 0 || errs.String() != "harepost: interrupted\n" {
			t.Errorf("%s: status %d\n%s%s", path, status, out.String(), errs.String())
		}
	}
}
