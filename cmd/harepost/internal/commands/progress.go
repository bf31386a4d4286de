package commands

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// A progressCounts is the progress of a bulk operation.
type progressCounts struct {
	matched int64 // -1: still being counted
	done    int64
	skipped int64

	throttled bool
}

func jobCounts(j client.Job) progressCounts {
	t := progressCounts{matched: -1, done: j.Done, skipped: j.Skipped, throttled: j.Resend != nil && j.Resend.Throttled}
	if j.Matched != nil {
		t.matched = *j.Matched
	}
	return t
}

// fraction returns the completed fraction, from 0 to 1.
func (t progressCounts) fraction() float64 {
	if t.matched <= 0 {
		return 0
	}
	return min(1, float64(t.done+t.skipped)/float64(t.matched))
}

// progressCells is the width of the bar.
const progressCells = 30

// A progress shows a progress bar on a terminal, and periodic lines elsewhere.
type progress struct {
	line  *terminal.StatusLine
	verb  string
	began time.Time
	first int64 // items already processed at the first update; -1 before it
}

func newProgress(w io.Writer, verb string, now time.Time) *progress {
	return &progress{line: terminal.NewStatusLine(w, now), verb: verb, began: now, first: -1}
}

func (p *progress) show(t progressCounts, now time.Time) {
	if p.first < 0 {
		p.first = t.done + t.skipped
	}
	p.line.Show(p.bar(t)+" ", p.text(t, now), now)
}

// end erases the bar, so that later output starts on an empty line.
func (p *progress) end() { p.line.Erase() }

func (p *progress) bar(t progressCounts) string {
	full := int(t.fraction() * progressCells)
	return "[" + strings.Repeat("#", full) + strings.Repeat(".", progressCells-full) + "]"
}

func (p *progress) text(t progressCounts, now time.Time) string {
	if t.matched < 0 {
		return p.verb + ": counting, " + terminal.CountText(t.done) + " so far"
	}
	text := fmt.Sprintf("%s: %s of %s (%.0f %%)", p.verb, terminal.CountText(t.done+t.skipped), terminal.CountText(t.matched), 100*t.fraction())
	if t.throttled {
		return text + ", throttled by the customer's budget"
	}
	moved, took := t.done+t.skipped-p.first, now.Sub(p.began)
	if moved <= 0 || took <= 0 {
		return text
	}
	rate := float64(moved) / took.Seconds()
	left := time.Duration(float64(t.matched-t.done-t.skipped) / rate * float64(time.Second))
	return text + fmt.Sprintf(", %s/s, %s left", terminal.CountText(int64(rate)), terminal.ShortDuration(max(left, 0)))
}

// deliveriesText formats a number of deliveries.
func deliveriesText(n int64) string { return terminal.Plural(n, "delivery", "deliveries") }
