package e2e

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/harepost/harepost/client/webhook"
	"github.com/harepost/harepost/test/cmdtest"
)

// Dead letters trigger a signed webhook to the operator. The webhook is a delivery in the account
// that the admin token opens, and its generated secret survives a restart.
func TestDeadLettersSendOperatorEvent(t *testing.T) {
	t.Parallel()
	type inboxRequest struct {
		header http.Header
		body   []byte
	}
	requests := make(chan inboxRequest, 16)
	operator := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			t.Error(err)
		}
		requests <- inboxRequest{r.Header, body}
	}))
	defer operator.Close()
	customer := httptest.NewServer(http.NotFoundHandler())
	defer customer.Close()

	const token = "the-operator-s-token"
	args := []string{
		"--dev", "--admin-token", token, "--data-dir", filepath.Join(t.TempDir(), "data"),
		"--events-url", operator.URL + "/events", "--events-dead-letters", "2",
	}
	var secret string
	for _, run := range []string{"first", "second"} {
		s := startServer(t, append(args, "--breaker-failures", "10")...)
		key := s.devKey()
		for range 3 {
			if status, text := s.request("POST", "/v1/send", key, sendBody(customer.URL+"/", "")); status != http.StatusAccepted {
				t.Fatalf("%d %s", status, text)
			}
		}
		status, shown := s.request("GET", "/v1/signing-secret", token, "")
		var answer struct {
			SigningSecret string `json:"signing_secret"`
		}
		if err := json.Unmarshal([]byte(shown), &answer); err != nil || status != http.StatusOK || secret != "" && answer.SigningSecret != secret {
			t.Fatalf("the signing secret is shown as %d %s, it was %q: %v", status, shown, secret, err)
		}
		secret = answer.SigningSecret
		select {
		case l := <-requests:
			if err := webhook.Verify(l.header, l.body, []string{secret}, 5*time.Minute, time.Now()); err != nil {
				t.Error(err)
			}
			if !strings.Contains(string(l.body), `"type":"dead_letters.many"`) || !strings.Contains(string(l.body), `"dead_letters_last_hour":3`) {
				t.Errorf("%s run: event %s", run, l.body)
			}
		case <-time.After(cmdtest.Timeout):
			t.Fatalf("%s run: no event:\n%s", run, s.logs())
		}
		if status, text := s.request("GET", "/v1/deliveries?label=dead_letters.many", token, ""); status != http.StatusOK || !strings.Contains(text, operator.URL+"/events") {
			t.Errorf("the event as a delivery: %d %s", status, text)
		}
		s.stop()
	}
}

func TestEventsTestReportsItsAttemptAndLeavesNoAlarm(t *testing.T) {
	t.Parallel()
	var isRevoked atomic.Bool
	slack := startReceiver(t, func(w http.ResponseWriter, r *http.Request) {
		var message struct{ Text string }
		if json.NewDecoder(r.Body).Decode(&message) != nil || message.Text == "" {
			http.Error(w, "no_text", http.StatusBadRequest)
		} else if isRevoked.Load() {
			http.Error(w, "no_service", http.StatusNotFound)
		}
	})
	run := func(s *serverProcess, status int, text string, args ...string) {
		t.Helper()
		r := runProcess(t, []string{"HAREPOST_URL=" + s.URL, "HAREPOST_ADMIN_TOKEN=" + testAdminToken}, args...)
		if out := r.Stdout + r.Stderr; r.Status != status || !strings.Contains(out, text) || strings.Contains(out+s.logs(), "T0/B0") {
			t.Errorf("%v exits with %d, want %d and %q:\n%s", args, r.Status, status, text, out)
		}
	}
	s := startServer(t, "--dev", "--admin-token", testAdminToken, "--events-url", slack.URL()+"/services/T0/B0/secret")
	isRevoked.Store(true)
	run(s, 6, "no_service", "events", "test")
	isRevoked.Store(false)
	run(s, 0, "has accepted the test event", "events", "test")
	run(s, 0, "no error and no warning", "status", "--strict")
	run(startServer(t, "--dev", "--admin-token", testAdminToken), 9, "start it with --events-url", "events", "test")
}

func TestCommandsLeadFromOneFailingReceiverToItsBacklog(t *testing.T) {
	t.Parallel()
	var isFixed atomic.Bool
	handler := startReceiver(t, func(w http.ResponseWriter, _ *http.Request) {
		if !isFixed.Load() {
			w.WriteHeader(http.StatusInternalServerError)
		}
	})
	s := startServer(t, "--dev")
	run := func(args ...string) string {
		r := runProcess(t, []string{"HAREPOST_URL=" + s.URL, "HAREPOST_API_KEY=" + s.devKey()}, args...)
		return r.Stdout + r.Stderr
	}
	await := func(text string, args ...string) (out string) {
		t.Helper()
		cmdtest.Eventually(t, text, func() string { out = run(args...); return out })
		return out
	}
	id, _, _ := strings.Cut(run("send", handler.URL(), "--data={}", "--base-delay=1m", "--jitter=none"), " ")
	await("retrying", "deliveries", "list")
	run("deliveries", "change", id, "--delay=30m") // as after several failures
	await("1 delivery is still retrying. To retry now, run `harepost deliveries run --keep-retries --status retrying`", "dead-letters", "replay")
	run("send", handler.URL(), "--data={}", "--max-attempts=1", "--wait")
	if out := await("Same cause: The account dev has 1 dead letter.", "status"); strings.Count(out, "warning ") != 1 {
		t.Errorf("want one warning:\n%s", out)
	}

	isFixed.Store(true)
	run("dead-letters", "replay")
	_, command, _ := strings.Cut(await("accepts deliveries, but 1 delivery waits for a retry", "status"), "harepost deliveries run")
	command, _, _ = strings.Cut(command, "\n")
	run(strings.Fields("deliveries run" + command)...)
	await("2 delivered", "status")
	if out := run("status"); strings.Contains(out, "accepts deliveries") {
		t.Errorf("the notice stays:\n%s", out)
	}
}
