package terminal

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/harepost/harepost/internal/phrase"
)

// Counts say how far a long operation has come.
type Counts struct {
	Done  int64
	Total int64  // -1: still being counted
	Note  string // replaces the rate and the remaining time
}

// fraction returns the completed fraction, from 0 to 1.
func (c Counts) fraction() float64 {
	if c.Total <= 0 {
		return 0
	}
	return min(1, float64(c.Done)/float64(c.Total))
}

// progressCells is the width of the bar.
const progressCells = 30

// A Progress shows a progress bar on a terminal, and periodic lines elsewhere.
type Progress struct {
	line  *StatusLine
	label string
	began time.Time
	first int64 // items already processed at the first update; -1 before it
}

// NewProgress returns the Progress of an operation that begins now.
func NewProgress(w io.Writer, label string, now time.Time) *Progress {
	return &Progress{line: NewStatusLine(w, now), label: label, began: now, first: -1}
}

// Show updates the bar.
func (p *Progress) Show(c Counts, now time.Time) {
	if p.first < 0 {
		p.first = c.Done
	}
	full := int(c.fraction() * progressCells)
	bar := "[" + strings.Repeat("#", full) + strings.Repeat(".", progressCells-full) + "] "
	p.line.Show(bar, p.text(c, now), now)
}

// End erases the bar, so that later output starts on an empty line.
func (p *Progress) End() { p.line.Erase() }

func (p *Progress) text(c Counts, now time.Time) string {
	if c.Total < 0 {
		return p.label + ": counting, " + phrase.Count(c.Done) + " so far"
	}
	text := fmt.Sprintf("%s: %s of %s (%.0f %%)", p.label, phrase.Count(c.Done), phrase.Count(c.Total), 100*c.fraction())
	if c.Note != "" {
		return text + ", " + c.Note
	}
	moved, took := c.Done-p.first, now.Sub(p.began)
	if moved <= 0 || took <= 0 {
		return text
	}
	rate := float64(moved) / took.Seconds()
	left := time.Duration(float64(c.Total-c.Done) / rate * float64(time.Second))
	return text + fmt.Sprintf(", %s/s, %s left", phrase.Count(int64(rate)), phrase.Duration(max(left, 0)))
}
