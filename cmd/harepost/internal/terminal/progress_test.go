package terminal

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// Without a terminal, progress is printed at intervals rather than at every poll.
func TestProgressIsPeriodicWithoutTerminal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		began := time.Now()
		p := NewProgress(&out, "replay", began)
		for time.Since(began) < 20*time.Second {
			p.Show(Counts{Total: 20_000, Done: time.Since(began).Milliseconds()}, time.Now())
			time.Sleep(100 * time.Millisecond)
		}
		p.End()
		lines := strings.Split(strings.TrimSpace(out.String()), "\n")
		if len(lines) != 3 {
			t.Errorf("%d lines in 20 s, want 3:\n%s", len(lines), out.String())
		}
		for _, want := range []string{"replay: ", " of 20,000 (", "/s, ", " left"} {
			if !strings.Contains(lines[0], want) {
				t.Errorf("%q is not in %q", want, lines[0])
			}
		}
	})
}
