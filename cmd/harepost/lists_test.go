package main

import (
	"context"
	"encoding/json"
	"io"
	"strings"
	"testing"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/test/must"
)

func TestListsNameCustomersAndAccounts(t *testing.T) {
	s := openShop(t)
	s.run("send "+s.targetURL+" -d {} --max-attempts 1 --wait", exit.Undelivered)
	if out := s.run("deliveries list --app Acme-Shop --event-type order.paid", exit.OK, "Acme-Shop: POST "+s.targetURL); strings.Count(out, "hr_") != 1 {
		t.Errorf("want only the message's delivery:\n%s", out)
	}
	s.run("deliveries list --app acne", exit.NotFound, "acne")
	s.run("dead-letters list", exit.OK, "connection_refused")
	s.run("destinations list", exit.OK, "Acme-Shop: "+s.targetURL)
	s.run("dead-letters list --all-accounts", exit.OK, "ACCOUNT", " live ")
	s.run("deliveries list --all-accounts --account-id live", exit.Usage, "--all-accounts")
	s.run("deliveries list --follow --all", exit.Usage, "--follow")
	t.Setenv("HAREPOST_API_KEY", "")
	s.run("deliveries list --account-id live --app acme", exit.OK, "Acme-Shop")
	s.run("deliveries list --app acme", exit.OK, " live ", "Acme-Shop")
	s.run("destinations list --all", exit.OK, " live ", "Acme-Shop")
}

func TestFollowPrintsJSONLinesUntilInterrupted(t *testing.T) {
	s := openShop(t)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	r, w := io.Pipe()
	status := make(chan int, 1)
	go func() {
		defer w.Close()
		status <- run(&terminal.Shell{Ctx: ctx, In: strings.NewReader(""), Out: w, Err: w},
			strings.Fields("deliveries list --follow --since 1h --all-accounts --app acme --json"))
	}()
	lines := json.NewDecoder(r)
	next := func(want string) (d client.Summary) {
		t.Helper()
		must.NoError(t, lines.Decode(&d))
		if d.Status != want || d.MessageID != s.message {
			t.Fatalf("got %+v, want %s", d, want)
		}
		return d
	}
	s.run("deliveries cancel "+next("queued").QueueID, exit.OK)
	next("canceled")
	interrupt()
	if rest, _ := io.ReadAll(r); <-status != exit.OK || strings.TrimSpace(string(rest)) != "" {
		t.Errorf("the command does not end cleanly: %s", rest)
	}
}
