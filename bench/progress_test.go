package bench

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/report"
)

// progressOutput returns the progress output of one round.
func progressOutput(terminal bool) string {
	var out bytes.Buffer
	p := &Progress{w: &out, terminal: terminal}
	at := report.Load{Axis: "connections", Value: 64, Variant: strings.Repeat("long ", 20)}
	notify := p.Watch(Plan{System: report.Engine, Load: at, Generator: load.Options{Duration: 2 * time.Second}}, 1)
	notify(report.Sample{AtMS: 500, Values: map[string]float64{report.AcceptedRate: 10}})
	p.Round(report.Round{System: report.Engine, Load: at, Number: 1, Values: map[string]float64{report.DeliveredRate: 1234, report.Lost: 2}})
	return out.String()
}

func TestProgressIsALineForEachRound(t *testing.T) {
	got := progressOutput(false)
	if strings.Count(got, "\n") != 1 || strings.Contains(got, "\x1b") || !strings.Contains(got, "1234 delivered/s") || !strings.Contains(got, "2 lost") {
		t.Errorf("%q", got)
	}
}

// A status line can be overwritten only if it does not wrap.
func TestProgressOnATerminalIsOneLine(t *testing.T) {
	got := progressOutput(true)
	lines := strings.Split(got, clearLine)
	if len(lines) != 4 || lines[0] != "" || strings.Count(got, "\n") != 1 || !strings.HasSuffix(got, "\n") {
		t.Fatalf("%q", got)
	}
	for _, line := range lines[1:3] {
		if n := len([]rune(line)); n > statusRunes {
			t.Errorf("a line of %d characters: %q", n, line)
		}
	}
}

func TestProgressAllowsNilWriter(t *testing.T) {
	p := new(Progress)
	p.Watch(Plan{}, 1)(report.Sample{})
	p.Line("nothing")
}
