package e2e

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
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
