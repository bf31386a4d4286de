package destinations

import (
	"net/http"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/delivery"
)

func TestPolicysLongerDelayIsNotTakenForTheReceiversPause(t *testing.T) {
	failedAt := time.Date(2026, 6, 10, 14, 0, 0, 0, time.UTC)
	for _, header := range []string{"2", failedAt.Add(2 * time.Second).Format(http.TimeFormat)} {
		var d pendingRow
		d.record.Policy.RespectRetryAfter = true
		d.Attempts = []delivery.Attempt{{CreatedAt: failedAt, NextAttemptAt: failedAt.Add(time.Hour), ResponseHeaders: []byte("Retry-After: " + header + "\n")}}
		if got := d.retryAfter(); got != 2*time.Second {
			t.Errorf("Retry-After: %s has asked for %s", header, got)
		}
	}
}
