package main

import (
	"fmt"
	"io"
	"os"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/engine"
)

// A painter escapes control characters and, if enabled, colours text. It uses only the
// basic ANSI colours, which follow the user's theme.
type painter bool

// painterFor enables colour if w is a terminal and NO_COLOR (no-color.org) is unset or empty.
func painterFor(w io.Writer) painter {
	return painter(isTerminal(w) && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb")
}

func (p painter) code(sgr, s string) string {
	s = printable(s)
	if !p || s == "" {
		return s
	}
	return "\x1b[" + sgr + "m" + s + "\x1b[0m"
}

// bold returns s in bold.
func (p painter) bold(s string) string { return p.code("1", s) }

// dim returns s dimmed.
func (p painter) dim(s string) string { return p.code("2", s) }

// red returns s in red.
func (p painter) red(s string) string { return p.code("31", s) }

// green returns s in green.
func (p painter) green(s string) string { return p.code("32", s) }

// yellow returns s in yellow.
func (p painter) yellow(s string) string { return p.code("33", s) }

// status colours the status of a delivery, attempt, domain, bulk operation or account by severity.
func (p painter) status(s string) string {
	switch s {
	case engine.StatusDelivered.String(), "verified", client.JobDone, "active":
		return p.green(s)
	case engine.StatusRejected.String(), engine.StatusDeadLetter.String(), "suspended":
		return p.red(s)
	case engine.StatusQueued.String(), engine.StatusRetrying.String(), engine.OutcomeFailed.String(), "pending", "running":
		return p.yellow(s)
	}
	return printable(s)
}

// shortDuration formats d with about three digits and one unit.
func shortDuration(d time.Duration) string {
	switch {
	case d < time.Millisecond:
		return "<1 ms"
	case d < time.Second:
		return fmt.Sprintf("%d ms", d.Milliseconds())
	case d < time.Minute:
		return fmt.Sprintf("%.1f s", d.Seconds())
	case d < time.Hour:
		return fmt.Sprintf("%.1f min", d.Minutes())
	case d < 48*time.Hour:
		return fmt.Sprintf("%.1f h", d.Hours())
	}
	return fmt.Sprintf("%.1f days", d.Hours()/24)
}

// bytesText formats a size in binary units.
func bytesText(n int64) string {
	switch {
	case n < 1<<10:
		return fmt.Sprintf("%d B", n)
	case n < 1<<20:
		return fmt.Sprintf("%.1f KiB", float64(n)/(1<<10))
	case n < 1<<30:
		return fmt.Sprintf("%.1f MiB", float64(n)/(1<<20))
	}
	return fmt.Sprintf("%.1f GiB", float64(n)/(1<<30))
}

// bodyText formats at most limit bytes of a body, indenting each line. For a binary body it returns
// only the size.
func bodyText(p painter, indent string, body []byte, limit int) string {
	if len(body) == 0 {
		return indent + p.dim("(no body)")
	}
	if !utf8.Valid(body) {
		return indent + p.dim(fmt.Sprintf("(%s, not text)", bytesText(int64(len(body)))))
	}
	shown := body[:min(limit, len(body))]
	for !utf8.Valid(shown) { // cut inside a character
		shown = shown[:len(shown)-1]
	}
	var text strings.Builder
	for line := range strings.Lines(string(shown)) {
		text.WriteString(indent + printable(strings.TrimRight(line, "\r\n")) + "\n")
	}
	if n := len(body) - len(shown); n > 0 {
		text.WriteString(indent + p.dim(fmt.Sprintf("(and %s more)", bytesText(int64(n)))) + "\n")
	}
	return strings.TrimRight(text.String(), "\n")
}
