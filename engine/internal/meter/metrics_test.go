package meter

import (
	"strings"
	"testing"

	"github.com/harepost/harepost/engine/delivery"
)

func TestAttemptsAreCountedByConnection(t *testing.T) {
	m := New()
	observe := func(n int, timing delivery.Timing, connected bool) {
		for range n {
			m.ObserveAttempt(&delivery.Attempt{Timing: timing}, connected)
		}
	}
	observe(1, delivery.Timing{Reused: true}, true)
	observe(2, delivery.Timing{Resumed: true}, true)
	observe(4, delivery.Timing{Resumed: true, Resent: true}, true)
	observe(8, delivery.Timing{}, true)
	observe(16, delivery.Timing{}, false)
	var page strings.Builder
	m.Set.WritePrometheus(&page)
	for _, want := range []string{`{connection="kept"} 1`, `{connection="resumed"} 6`, `{connection="new"} 8`, "harepost_requests_resent_total 4"} {
		if !strings.Contains(page.String(), want+"\n") {
			t.Errorf("the metrics lack %s", want)
		}
	}
}
