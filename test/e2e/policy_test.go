package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// gap returns the time from the end of an attempt until the next is due. The API truncates times to
// seconds, so a gap of whole seconds is exact and any other is off by at most a second.
func (a attemptRecord) gap(t testing.TB) time.Duration {
	t.Helper()
	if a.NextAttemptAt == nil {
		t.Fatalf("attempt %d is not followed by another", a.Attempt)
	}
	return a.NextAttemptAt.Sub(a.CreatedAt)
}

// Without jitter, the delay before the next attempt is exactly that of the policy. The test reads
// when the attempt is due, and does not wait for it.
func TestBackoffFollowsPolicy(t *testing.T) {
	t.Parallel()
	w := startWorld(t)
	acme := w.tenant(t, "acme").verified(t, "your-app.com")
	n := 0
	f := func(policy string, want ...time.Duration) {
		n++
		host := fmt.Sprintf("policy-%d.your-app.com", n)
		t.Run(strings.NewReplacer(`"`, "", "{", "", "}", "").Replace(policy), func(t *testing.T) {
			t.Parallel()
			in := w.inbox(t, host, respondWith(500))
			h := acme.attempted(t, acme.queue(t, in.url, `"delivery":`+policy), len(want))
			if h.Status != "retrying" || h.LastStatus == nil || *h.LastStatus != 500 {
				t.Errorf("between attempts: %s", h.text)
			}
			for i, a := range h.Attempts[:len(want)] {
				if got := a.gap(t); got != want[i] {
					t.Errorf("%s after attempt %d, want %s", got, a.Attempt, want[i])
				}
			}
			if last := h.Attempts[len(h.Attempts)-1]; h.NextAttemptAt == nil || !h.NextAttemptAt.Equal(*last.NextAttemptAt) {
				t.Errorf("the delivery and its last attempt disagree on the next attempt: %s", h.text)
			}
		})
	}
	const s = time.Second
	f(`{"jitter":"none","max_attempts":25}`, 1*s, 2*s) // the default delays
	f(`{"jitter":"none","max_attempts":25,"backoff":"fixed"}`, 1*s, 1*s)
	f(`{"jitter":"none","base_delay_ms":60000}`, 60*s)
	f(`{"jitter":"none","base_delay_ms":60000,"max_delay_ms":30000}`, 30*s)
}
