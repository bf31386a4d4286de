package terminal

import (
	"fmt"
	"io"
	"time"
)

const (
	statusInterval = 5 * time.Second // interval between lines when not on a terminal
	eraseLine      = "\r\x1b[K"
)

// A StatusLine shows progress: in place on a terminal, and as periodic lines elsewhere.
type StatusLine struct {
	w        io.Writer
	terminal bool
	lastLine time.Time
}

// NewStatusLine returns a status line for work that begins now.
func NewStatusLine(w io.Writer, now time.Time) *StatusLine {
	return &StatusLine{w: w, terminal: IsTerminal(w), lastLine: now}
}

// Show replaces the text. Only a terminal shows bar, before the text.
func (s *StatusLine) Show(bar, text string, now time.Time) {
	switch {
	case s.terminal:
		fmt.Fprint(s.w, eraseLine+bar+text)
	case now.Sub(s.lastLine) >= statusInterval:
		s.lastLine = now
		fmt.Fprintln(s.w, text)
	}
}

// Erase removes the text from a terminal, so that later output starts on an empty line.
func (s *StatusLine) Erase() {
	if s.terminal {
		fmt.Fprint(s.w, eraseLine)
	}
}
