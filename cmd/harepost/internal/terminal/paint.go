package terminal

import (
	"io"
	"os"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/engine"
)

// A Painter escapes control characters and, if enabled, colours text. It uses only the
// basic ANSI colours, which follow the user's theme.
type Painter bool

// PainterFor enables colour if w is a terminal and NO_COLOR (no-color.org) is unset or empty.
func PainterFor(w io.Writer) Painter {
	return Painter(IsTerminal(w) && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb")
}

func (p Painter) code(sgr, s string) string {
	s = Printable(s)
	if !p || s == "" {
		return s
	}
	return "\x1b[" + sgr + "m" + s + "\x1b[0m"
}

// Bold returns s in bold.
func (p Painter) Bold(s string) string { return p.code("1", s) }

// Dim returns s dimmed.
func (p Painter) Dim(s string) string { return p.code("2", s) }

// Red returns s in red.
func (p Painter) Red(s string) string { return p.code("31", s) }

// Green returns s in green.
func (p Painter) Green(s string) string { return p.code("32", s) }

// Yellow returns s in yellow.
func (p Painter) Yellow(s string) string { return p.code("33", s) }

// Status colours a status, such as a delivery's or an endpoint's, by severity.
func (p Painter) Status(s string) string {
	switch s {
	case engine.StatusDelivered.String(), "verified", client.JobDone, "active", "enabled", "success":
		return p.Green(s)
	case engine.StatusRejected.String(), engine.StatusDeadLetter.String(), "suspended", "disabled", "fail":
		return p.Red(s)
	case engine.StatusQueued.String(), engine.StatusRetrying.String(), engine.OutcomeFailed.String(), "pending", "running", "throttled":
		return p.Yellow(s)
	}
	return Printable(s)
}
