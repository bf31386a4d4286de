package main

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/internal/harness/cmdtest"
)

// sent sends one delivery with args, and returns its id.
func (u user) sent(status int, args ...string) string {
	u.t.Helper()
	return strings.Fields(u.run(status, append([]string{"send"}, args...)...).Stdout)[0]
}

// jobOf returns the id of the bulk operation that a command has printed.
func jobOf(t *testing.T, r processResult) string {
	t.Helper()
	words := strings.Fields(r.Stdout)
	if len(words) == 0 || !strings.HasPrefix(words[0], "job_") {
		t.Fatalf("no bulk operation in\n%s%s", r.Stdout, r.Stderr)
	}
	return words[0]
}

// Deliveries that an endpoint has rejected are counted, replayed and delivered.
func TestDeadLettersAreReplayed(t *testing.T) {
	t.Parallel()
	l := startListen(t, "--fail-first", "1", "--fail-status", "422")
	s := startServer(t, "--dev")
	u := newUser(t, s.URL, s.devKey())
	var ids []string
	for range 3 {
		ids = append(ids, u.sent(exit.Undelivered, l.url, "--label", "orders", "-d", "{}", "--wait"))
	}
	other := u.sent(exit.Undelivered, l.url, "--label", "others", "-d", "{}", "--wait")
	u.prints(strings.Join(ids, "|")+"|rejected", exit.OK, "dead-letters", "list", "--label", "orders")
	u.prints("3 deliveries would be replayed", exit.OK, "dead-letters", "replay", "--label", "orders", "--dry-run")
	u.prints("0 deliveries would be", exit.OK, "dead-letters", "replay", "--label", "orders", "--until", "1h", "--dry-run")

	done := u.prints("replay|done|matched 3, done 3", exit.OK, "dead-letters", "replay", "--label", "orders")
	for _, id := range ids {
		u.prints("delivered|200", exit.OK, "deliveries", "get", id, "--wait")
	}
	u.prints("rejected", exit.OK, "deliveries", "get", other)
	id := jobOf(t, done)
	u.prints(id+"|replay|done", exit.OK, "replays", "list")
	u.prints(id+"|done 3", exit.OK, "replays", "get", id)
	u.prints(id, exit.OK, "replays", "watch", id)
	u.prints("409", exit.Conflict, "replays", "cancel", id)
	u.prints("404", exit.NotFound, "replays", "get", "job_0000000000000")
	u.prints("400", exit.Refused, "dead-letters", "replay", "--status", "delivered")

	u.prints(other+"|retrying", exit.OK, "deliveries", "replay", other)
	u.prints("delivered", exit.OK, "deliveries", "get", other, "--wait")
	u.prints("QUEUE_ID", exit.OK, "dead-letters", "list")
	l.end(t)
}

// A slow replay resumes after a restart, and can be watched and stopped.
func TestReplayResumesAfterRestartAndStops(t *testing.T) {
	t.Parallel()
	l := startListen(t, "--status", "422")
	data := filepath.Join(t.TempDir(), "data")
	s := startServer(t, "--dev", "--data-dir", data)
	u := newUser(t, s.URL, s.devKey())
	for range 4 {
		u.sent(exit.Undelivered, l.url, "-d", "{}", "--wait")
	}
	id := jobOf(t, u.prints("running", exit.OK, "dead-letters", "replay", "--rate", "1", "--detach", "--host", "127.0.0.1"))
	s.Kill()
	s = startServer(t, "--dev", "--data-dir", data)
	u = newUser(t, s.URL, s.devKey())
	u.prints(id+"|canceled", exit.OK, "replays", "cancel", id)
	u.prints("canceled before it finished", exit.Failed, "replays", "watch", id)
	l.end(t)
}

func TestPendingDeliveriesAreCanceled(t *testing.T) {
	t.Parallel()
	s := startServer(t, "--dev")
	u := newUser(t, s.URL, s.devKey())
	later := func(label string) string {
		return u.sent(exit.OK, refusingURL(), "--delay", "1h", "--label", label)
	}
	one := later("one")
	u.prints("409|pending", exit.Conflict, "deliveries", "replay", one)
	u.prints(one+"|canceled", exit.OK, "deliveries", "cancel", one)
	u.prints("409", exit.Conflict, "deliveries", "cancel", one)
	u.prints("404", exit.NotFound, "deliveries", "cancel", "hr_00000000000000000000000000")

	ids := []string{later("many"), later("many"), later("many")}
	kept := later("kept")
	u.prints("3 deliveries would be cancelled", exit.OK, "deliveries", "cancel", "--label", "many", "--dry-run")
	u.prints("This would cancel 3 deliveries.|--yes", exit.Usage, "deliveries", "cancel", "--label", "many")
	u.prints("queued", exit.OK, "deliveries", "get", ids[0])
	u.prints("done 3", exit.OK, "deliveries", "cancel", "--label", "many", "--yes")
	for _, id := range ids {
		u.prints("canceled", exit.OK, "deliveries", "get", id)
	}
	u.prints("queued", exit.OK, "deliveries", "get", kept)
}

func TestDeadLettersArePurged(t *testing.T) {
	t.Parallel()
	l := startListen(t, "--status", "422")
	s := startServer(t, "--dev")
	u := newUser(t, s.URL, s.devKey())
	for n := range 3 {
		u.sent(exit.Undelivered, l.url, "-d", "{}", "--wait", "--label", fmt.Sprint("label-", n))
	}
	u.prints("This would purge 3 deliveries.", exit.Usage, "dead-letters", "purge")
	u.prints("done 1", exit.OK, "dead-letters", "purge", "--label", "label-0", "--yes")
	var list struct{ Data []json.RawMessage }
	if err := json.Unmarshal([]byte(u.run(exit.OK, "dead-letters", "list", "--json").Stdout), &list); err != nil || len(list.Data) != 2 {
		t.Errorf("%d are left, want 2: %v", len(list.Data), err)
	}
	u.prints("done 2", exit.OK, "dead-letters", "purge", "--yes")
	if all := u.run(exit.OK, "dead-letters", "list", "--all", "--json"); all.Stdout != "" {
		t.Errorf("after the purge of everything:\n%s", all.Stdout)
	}
	l.end(t)
}

// A file is sent in batches of 1,000. Refused sends are reported by line number.
func TestSendBatchNamesRefusedLines(t *testing.T) {
	t.Parallel()
	s := startServer(t, "--dev")
	u := newUser(t, s.URL, s.devKey())
	var text strings.Builder
	for n := range 2500 {
		fmt.Fprintf(&text, `{"target":%q,"body": {"n": %d}, "delay_ms":3600000, "labels":["batch"]}`+"\n", refusingURL(), n)
	}
	text.WriteString("\nnonsense\n" + `{"target":17}` + "\n" + `{"target":"https://not-verified.example/"}` + "\n")
	file := filepath.Join(t.TempDir(), "sends.ndjson")
	cmdtest.WriteFile(t, file, []byte(text.String()))

	r := u.prints("accepted 2,500, duplicates 0, refused 3|line 2502: |line 2503: |line 2504: ", exit.Refused, "send", "--batch", file)
	ids := strings.Fields(r.Stdout)
	if len(ids) != 2500 {
		t.Fatalf("%d ids", len(ids))
	}
	u.prints(`{"n": 2499}`, exit.OK, "deliveries", "get", ids[2499], "--payload")
	u.prints("2,500 deliveries would be cancelled", exit.OK, "deliveries", "cancel", "--label", "batch", "--dry-run")

	once := filepath.Join(t.TempDir(), "once.ndjson")
	cmdtest.WriteFile(t, once, []byte(sendBody(refusingURL(), `"idempotency_key":"k","delay_ms":3600000`)+"\n"))
	u.prints("accepted 1, duplicates 0, refused 0", exit.OK, "send", "--batch", once)
	again := u.prints("accepted 0, duplicates 1, refused 0", exit.OK, "send", "--batch", once, "--json")
	var line struct {
		Line   int
		Result struct {
			QueueID   string `json:"queue_id"`
			Duplicate bool
		}
	}
	if err := json.Unmarshal([]byte(again.Stdout), &line); err != nil || line.Line != 1 || !line.Result.Duplicate {
		t.Errorf("%v in\n%s", err, again.Stdout)
	}
}

// A line above the request size limit is refused, and the other lines are sent.
func TestSendBatchRefusesHugeLineAlone(t *testing.T) {
	t.Parallel()
	s := startServer(t, "--dev")
	u := newUser(t, s.URL, s.devKey())
	line := func(n int) string {
		return sendBody(refusingURL(), `"delay_ms":3600000,"body":"`+strings.Repeat("x", n)+`"`) + "\n"
	}
	file := filepath.Join(t.TempDir(), "sends.ndjson")
	cmdtest.WriteFile(t, file, []byte(strings.Repeat(line(10), 3)+line(17<<20)+line(2<<20)+line(10)))
	r := u.prints("accepted 4, duplicates 0, refused 2|line 4: request body is too large|line 5: send is too large", exit.Refused, "send", "--batch", file)
	if ids := strings.Fields(r.Stdout); len(ids) != 4 {
		t.Errorf("%d ids, want 4", len(ids))
	}
}
