package main

import (
	"bufio"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/harepost/harepost/client"
)

// confirmFlags holds the confirmation flags of destructive bulk commands.
type confirmFlags struct {
	Yes    bool `name:"yes" short:"y" help:"Skip the confirmation prompt. Required when not on a terminal."`
	DryRun bool `name:"dry-run" help:"Only count the matching deliveries."`
}

// confirm prompts the user and returns nil if they confirm.
func (c confirmFlags) confirm(sh *shell, question string) error {
	if c.Yes {
		return nil
	}
	if !isTerminal(sh.in) || !isTerminal(sh.err) {
		return usagef("%s Cannot ask for confirmation without a terminal: use --yes to proceed", question)
	}
	fmt.Fprintf(sh.err, "%s [y/N] ", question)
	response, _ := bufio.NewReader(io.LimitReader(sh.input(), 64)).ReadString('\n') // EOF means no
	if sh.ctx.Err() != nil {
		fmt.Fprintln(sh.err)
		return fmt.Errorf("%w: nothing was done", errInterrupted)
	}
	switch strings.ToLower(strings.TrimSpace(response)) {
	case "y", "yes":
		return nil
	}
	return exitWith(exitFailed, fmt.Errorf("nothing was done"))
}

// A progressCounts is the progress of a bulk operation.
type progressCounts struct {
	matched int64 // -1: still being counted
	done    int64
	skipped int64
}

func jobCounts(j client.Job) progressCounts {
	t := progressCounts{matched: -1, done: j.Done, skipped: j.Skipped}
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

const (
	progressCells        = 30              // width of the bar
	progressLineInterval = 5 * time.Second // interval between lines when not on a terminal
	eraseLine            = "\r\x1b[K"
)

// A progress shows a progress bar on a terminal, and periodic lines elsewhere.
type progress struct {
	w        io.Writer
	terminal bool
	verb     string
	began    time.Time
	first    int64 // items already processed at the first update; -1 before it
	lastLine time.Time
}

func newProgress(w io.Writer, verb string, now time.Time) *progress {
	return &progress{w: w, terminal: isTerminal(w), verb: verb, began: now, first: -1, lastLine: now}
}

func (p *progress) show(t progressCounts, now time.Time) {
	if p.first < 0 {
		p.first = t.done + t.skipped
	}
	switch {
	case p.terminal:
		fmt.Fprint(p.w, eraseLine+p.bar(t)+" "+p.text(t, now))
	case now.Sub(p.lastLine) >= progressLineInterval:
		p.lastLine = now
		fmt.Fprintln(p.w, p.text(t, now))
	}
}

// end erases the bar, so that later output starts on an empty line.
func (p *progress) end() {
	if p.terminal {
		fmt.Fprint(p.w, eraseLine)
	}
}

func (p *progress) bar(t progressCounts) string {
	full := int(t.fraction() * progressCells)
	return "[" + strings.Repeat("#", full) + strings.Repeat(".", progressCells-full) + "]"
}

func (p *progress) text(t progressCounts, now time.Time) string {
	if t.matched < 0 {
		return p.verb + ": counting, " + countText(t.done) + " so far"
	}
	text := fmt.Sprintf("%s: %s of %s (%.0f %%)", p.verb, countText(t.done+t.skipped), countText(t.matched), 100*t.fraction())
	moved, took := t.done+t.skipped-p.first, now.Sub(p.began)
	if moved <= 0 || took <= 0 {
		return text
	}
	rate := float64(moved) / took.Seconds()
	left := time.Duration(float64(t.matched-t.done-t.skipped) / rate * float64(time.Second))
	return text + fmt.Sprintf(", %s/s, %s left", countText(int64(rate)), shortDuration(max(left, 0)))
}

// countText formats n with thousands separators.
func countText(n int64) string {
	digits := strconv.FormatInt(n, 10)
	sign := ""
	if n < 0 {
		sign, digits = "-", digits[1:]
	}
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return sign + digits
}

// deliveriesText formats a number of deliveries.
func deliveriesText(n int64) string {
	if n == 1 {
		return "1 delivery"
	}
	return countText(n) + " deliveries"
}
