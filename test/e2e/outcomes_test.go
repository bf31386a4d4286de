package e2e

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/cmdtest"
)

// twoAttempts is a policy with two quick attempts.
const twoAttempts = `"delivery":{"max_attempts":2,"base_delay_ms":100,"jitter":"none"}`

// historySummary returns a delivery's status and attempts in one line, such as
//
//	dead_letter: failed 500 http_status, failed - timeout
func historySummary(h history) string {
	var b strings.Builder
	b.WriteString(h.Status + ":")
	for i, a := range h.Attempts {
		if i > 0 {
			b.WriteString(",")
		}
		status, code := "-", ""
		if a.HTTPStatus != nil {
			status = fmt.Sprint(*a.HTTPStatus)
		}
		if a.Error != nil {
			code, _, _ = strings.Cut(*a.Error, ":")
			code = " " + code
		}
		b.WriteString(" " + a.Outcome + " " + status + code)
	}
	return b.String()
}

// A target that cannot be reached, or breaks the protocol, gets all attempts. The test has one case
// for each error code; the tests of transport have the others.
func TestOutcomesWithoutResponse(t *testing.T) {
	t.Parallel()
	w := startWorld(t)
	acme := w.tenant(t, "acme").verified(t, "your-app.com")
	f := func(code, url, policy string, minLatency time.Duration) {
		t.Helper()
		h := acme.final(t, acme.queue(t, url, policy))
		want := fmt.Sprintf("dead_letter: failed - %s, failed - %s", code, code)
		if historySummary(h) != want {
			t.Errorf("%s\nwant %s\n%s", historySummary(h), want, h.text)
		}
		if h.LastStatus != nil {
			t.Errorf("%s: last_status is %d, want none", code, *h.LastStatus)
		}
		for _, a := range h.Attempts {
			if took := time.Duration(a.LatencyMillis) * time.Millisecond; took < minLatency {
				t.Errorf("%s: attempt %d ended after %s, want at least %s", code, a.Attempt, took, minLatency)
			}
		}
	}
	f("connection_refused", w.name("refused.your-app.com", cmdtest.RefusingAddr()), twoAttempts, 0)
	f("connection_reset", w.target(t, "closed.your-app.com", writeAndClose("")), twoAttempts, 0)
	f("invalid_response", w.target(t, "mail.your-app.com", writeAndWait("220 mail.your-app.com ESMTP\r\n")), twoAttempts, 0)
	f("tls_failure", w.targetWith(t, "wrong.your-app.com", w.ca.Valid("right.your-app.com"), writeAndClose("")), twoAttempts, 0)
	f("dns_failure", "https://no-such-name.your-app.com", twoAttempts, 0)

	// The timeout is raised to its minimum of a second.
	const shortTimeout = `"delivery":{"max_attempts":2,"base_delay_ms":100,"timeout_ms":1}`
	f("timeout", w.target(t, "silent.your-app.com", writeAndWait("")), shortTimeout, 950*time.Millisecond)
}

// The address is checked again at every attempt: a name that resolved to an allowed address when
// the send was accepted may resolve to a private one later.
func TestRebindingOpensNoConnection(t *testing.T) {
	t.Parallel()
	w := startWorld(t, "--egress-allow", "127.0.0.1/32")
	acme := w.tenant(t, "acme").verified(t, "your-app.com")
	in := w.inbox(t, "your-app.com", respondWith(200))
	_, port, err := net.SplitHostPort(strings.TrimPrefix(in.url, "https://"))
	if err != nil {
		t.Fatal(err)
	}
	trapped := make(chan struct{}, 16)
	serveConns(t, "127.0.0.2:"+port, func(net.Conn) { trapped <- struct{}{} })

	// The address changes between the accepted send and its attempt, which comes when the
	// cached address has expired.
	late := acme.queue(t, in.url, `"delay_ms":1200`)
	w.setDNS("your-app.com", "A", "127.0.0.2")
	h := acme.final(t, late)
	if got, want := historySummary(h), "rejected: rejected - address_blocked"; got != want {
		t.Errorf("%s\nwant %s\n%s", got, want, h.text)
	}
	if h.Attempts[0].RemoteIP != nil || strings.Contains(h.text, "127.0.0.2") {
		t.Errorf("the response contains a private address: %s", h.text)
	}
	// A new send is refused, without the address.
	refusal := acme.call(t, "POST", "/v1/send", sendBody(in.url, ""))
	refusal.refused(400, "not allowed")
	if strings.Contains(string(refusal.body), "127.") {
		t.Errorf("the error contains the address: %s", refusal.body)
	}
	in.empty(t)
	select {
	case <-trapped:
		t.Error("a connection was made to an address that is not allowed")
	default:
	}
}

// A failed attempt and a successful one have every documented field.
func TestAttemptsHaveEveryField(t *testing.T) {
	t.Parallel()
	w := startWorld(t)
	acme := w.tenant(t, "acme").verified(t, "your-app.com")
	in := w.inbox(t, "your-app.com", func(n int, rw http.ResponseWriter, _ *http.Request) {
		if n == 1 {
			rw.WriteHeader(500)
			io.WriteString(rw, "come back later")
		}
	})
	id := acme.queue(t, in.url, `"body":"four","metadata":{"order":[1,2, 3]},"labels":["red","blau"],`+twoAttempts)
	h := acme.final(t, id)
	whole := acme.call(t, "GET", "/v1/deliveries/"+id, "").want(200)
	wantKeys(t, "a delivery", whole, "queue_id", "target", "method", "status", "last_status", "cause", "destination", "idempotency_key", "key_id",
		"created_at", "updated_at", "attempts", "metadata", "labels", "max_attempts", "next_attempt_at", "expires_at", "body_bytes", "flow_key")
	attempts := whole["attempts"].([]any)
	if len(attempts) != 2 {
		t.Fatalf("attempts: %s", h.text)
	}
	always := []string{"attempt", "outcome", "http_status", "latency_ms", "error", "created_at", "started_at", "next_attempt_at", "timing", "remote_ip"}
	first, second := attempts[0].(map[string]any), attempts[1].(map[string]any)
	wantKeys(t, "a failed attempt", first, append([]string{"response_body", "response_body_truncated", "response_headers"}, always...)...)
	wantKeys(t, "the attempt that delivered", second, always...)
	wantKeys(t, "timing", first["timing"].(map[string]any), "dns_ms", "connect_ms", "tls_ms", "first_byte_ms", "reused", "resumed", "resent")
	if first["error"] != "http_status: 500 Internal Server Error" || first["response_body"] != "come back later" || first["remote_ip"] != "127.0.0.1" {
		t.Errorf("the failed attempt: %v", first)
	}
	if second["error"] != nil || second["next_attempt_at"] != nil || second["attempt"] != 2.0 || second["outcome"] != "delivered" {
		t.Errorf("the attempt that delivered: %v", second)
	}
	if timing := first["timing"].(map[string]any); timing["tls_ms"].(float64) <= 0 || timing["connect_ms"].(float64) <= 0 || timing["reused"] != false {
		t.Errorf("timing of a first attempt: %v", timing)
	}
	if timing := second["timing"].(map[string]any); timing["reused"] != true || timing["tls_ms"] != 0.0 {
		t.Errorf("timing on a reused connection: %v", timing)
	}
	if string(h.Metadata) != `{"order":[1,2, 3]}` || strings.Join(h.Labels, " ") != "red blau" || h.MaxAttempts != 2 || h.BodyBytes != 4 || h.NextAttemptAt != nil {
		t.Errorf("recorded: %s", h.text)
	}
}
