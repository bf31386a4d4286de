package commands

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/client"
)

// Without a terminal, progress is printed at intervals rather than at every poll.
func TestProgressIsPeriodicWithoutTerminal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		began := time.Now()
		p := newProgress(&out, "replay", began)
		for time.Since(began) < 20*time.Second {
			p.show(progressCounts{matched: 20_000, done: time.Since(began).Milliseconds()}, time.Now())
			time.Sleep(100 * time.Millisecond)
		}
		p.end()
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

func TestProgressSaysThatAJobIsThrottled(t *testing.T) {
	matched := int64(2000)
	j := client.Job{Matched: &matched, Done: 1500, Resend: &client.JobResend{Throttled: true}}
	p := progress{verb: "resend"}
	if got, want := p.text(jobCounts(j), time.Now()), "resend: 1,500 of 2,000 (75 %), throttled by the customer's budget"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
