package bench

import (
	"fmt"
	"io"
	"sync"

	"github.com/harepost/harepost/bench/internal/histogram"
	"github.com/harepost/harepost/bench/report"
)

// A Progress prints a line for each round and, on a terminal, a status line while a round runs.
type Progress struct {
	w        io.Writer // nil: print nothing
	terminal bool

	mu sync.Mutex // guards w, which samplers write to
}

const (
	clearLine   = "\r\x1b[2K" // moves to the start of the line and clears it
	statusRunes = 79
)

// Line prints a permanent line.
func (p *Progress) Line(format string, args ...any) {
	if p.w == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.terminal {
		fmt.Fprint(p.w, clearLine)
	}
	fmt.Fprintf(p.w, format+"\n", args...)
}

// Status prints a status line that the next line overwrites.
func (p *Progress) Status(format string, args ...any) {
	if p.w == nil || !p.terminal {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	text := []rune(fmt.Sprintf(format, args...))
	// A line that wraps cannot be overwritten.
	fmt.Fprint(p.w, clearLine+string(text[:min(len(text), statusRunes)]))
}

// Watch returns a function that shows a round's samples in the status line.
func (p *Progress) Watch(of Plan, number int) func(report.Sample) {
	about := fmt.Sprintf("%s, round %d, %s", of.Load, number, of.name())
	p.Status("%s: starting", about)
	length := (of.Generator.Warmup + of.Generator.Duration).Milliseconds()
	return func(s report.Sample) {
		left := "finishing"
		if ms := length - s.AtMS; ms > 0 {
			left = fmt.Sprintf("%.0f s left", float64(ms)/1000)
		}
		p.Status("%s: %s, %.0f accepted/s, %.0f delivered/s", about, left, s.Values[report.AcceptedRate], s.Values[report.DeliveredRate])
	}
}

// Round prints the results of a round.
func (p *Progress) Round(r report.Round) {
	v := r.Values
	text := fmt.Sprintf("%-30s round %d  %-9s %9.0f accepted/s %9.0f delivered/s", r.Load, r.Number, r.System, v[report.AcceptedRate], v[report.DeliveredRate])
	if cpu, ok := v[report.CPU]; ok {
		text += fmt.Sprintf("  %6.1f µs CPU", cpu)
	}
	if a, ok := r.Latencies[LatencyArrival]; ok {
		text += fmt.Sprintf("  arrival p50 %.2f ms, p99 %.2f ms", histogram.Quantile(a, 50), histogram.Quantile(a, 99))
	}
	for _, name := range []string{report.Refused, report.Failed, report.Lost, report.Duplicates} {
		if v[name] > 0 {
			if name == report.Lost && r.ExplainsMissing() {
				text += fmt.Sprintf("  %.0f missing", v[name])
				continue
			}
			text += fmt.Sprintf("  %.0f %s", v[name], name)
		}
	}
	p.Line("%s", text)
}
