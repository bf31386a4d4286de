package bench

import (
	"fmt"
	"io"
	"sync"

	"github.com/harepost/harepost/bench/report"
)

// A progress prints a line for each round and, on a terminal, a status line while a round runs.
type progress struct {
	w        io.Writer // nil: print nothing
	terminal bool

	mu sync.Mutex // guards w, which samplers write to
}

const (
	clearLine    = "\r\x1b[2K" // moves to the start of the line and clears it
	passingRunes = 79
)

// line prints a permanent line.
func (p *progress) line(format string, args ...any) {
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

// passing prints a status line that the next line overwrites.
func (p *progress) passing(format string, args ...any) {
	if p.w == nil || !p.terminal {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	text := []rune(fmt.Sprintf(format, args...))
	// A line that wraps cannot be overwritten.
	fmt.Fprint(p.w, clearLine+string(text[:min(len(text), passingRunes)]))
}

// watch returns a function that shows a round's samples in the status line.
func (p *progress) watch(of plan, number int) func(report.Sample) {
	about := fmt.Sprintf("%s, round %d, %s", of.load, number, of.name())
	p.passing("%s: starting", about)
	length := (of.generator.Warmup + of.generator.Duration).Milliseconds()
	return func(s report.Sample) {
		left := "finishing"
		if ms := length - s.AtMS; ms > 0 {
			left = fmt.Sprintf("%.0f s left", float64(ms)/1000)
		}
		p.passing("%s: %s, %.0f accepted/s, %.0f delivered/s", about, left, s.Values[report.AcceptedRate], s.Values[report.DeliveredRate])
	}
}

// round prints the results of a round.
func (p *progress) round(r report.Round) {
	v := r.Values
	text := fmt.Sprintf("%-30s round %d  %-9s %9.0f accepted/s %9.0f delivered/s", r.Load, r.Number, r.System, v[report.AcceptedRate], v[report.DeliveredRate])
	if cpu, ok := v[report.CPU]; ok {
		text += fmt.Sprintf("  %6.1f µs CPU", cpu)
	}
	if a, ok := r.Latencies[latencyArrival]; ok {
		text += fmt.Sprintf("  arrival p50 %.2f ms, p99 %.2f ms", quantile(a, 50), quantile(a, 99))
	}
	for _, name := range []string{report.Refused, report.Failed, report.Lost, report.Duplicates} {
		if v[name] > 0 {
			text += fmt.Sprintf("  %.0f %s", v[name], name)
		}
	}
	p.line("%s", text)
}
