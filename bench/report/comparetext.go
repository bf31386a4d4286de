package report

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/harepost/harepost/internal/phrase"
)

// WriteJSON writes the whole comparison as JSON, including unchanged values.
func (c Comparison) WriteJSON(w io.Writer) error {
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	if err := enc.Encode(c); err != nil {
		return fmt.Errorf("report: write the comparison as JSON: %w", err)
	}
	return nil
}

// WriteText writes the changes: ratios before absolute values, regressions before improvements.
func (c Comparison) WriteText(w io.Writer) error {
	var b strings.Builder
	fmt.Fprintf(&b, "%s: changes from A to B\n\n", c.Scenario)
	wrap(&b, "A", c.A.String())
	wrap(&b, "B", c.B.String())
	wrap(&b, "rule", fmt.Sprintf("a change counts if the median differs by more than %.0f %% and p is below %.2f in a "+
		"two-sided Mann-Whitney U test; with fewer than %d rounds, the ranges must not overlap instead",
		100*minShift, alpha, enoughRounds))
	wrapAll(&b, "WARNING", c.Warnings)
	writeChanges(&b, "relative to the baselines of the same run", c.Ratios)
	writeChanges(&b, "absolute values, which drift with the machine", c.Values)
	fmt.Fprintf(&b, "\nAmong %s tested, expect up to %.1f false positives.\n",
		phrase.Plural(judged(c.Ratios)+judged(c.Values), "number", "numbers"), c.ByChance)
	if len(c.Findings) > 0 {
		b.WriteString("\nfindings (single values, not tested)\n")
		for _, f := range c.Findings {
			fmt.Fprintf(&b, "  %s: %s, %s\n", displayName(f.Name), quantity(f.A, f.Unit), quantity(f.B, f.Unit))
		}
	}
	wrapAll(&b, "NOTE", c.OnlyIn)
	if _, err := io.WriteString(w, printable(b.String())); err != nil {
		return fmt.Errorf("report: write the comparison as text: %w", err)
	}
	return nil
}

// String describes the run in one line.
func (s Side) String() string {
	text := s.Started + ", " + s.Versions.String()
	if s.Against != nil {
		text += "; against " + s.Against.Versions.String()
	}
	return text
}

// writeChanges writes a table of regressions and improvements, and counts the other verdicts.
func writeChanges(b *strings.Builder, title string, changes []Change) {
	if len(changes) == 0 {
		return
	}
	fmt.Fprintf(b, "\n%s\n", title)
	of := map[Verdict][]Change{}
	for _, c := range changes {
		of[c.Verdict] = append(of[c.Verdict], c)
	}
	if moved := slices.Concat(of[Worsened], of[Improved]); len(moved) > 0 {
		changeTable(moved).write(b)
	}
	fmt.Fprintf(b, "  %d worse, %d better, %d within the noise", len(of[Worsened]), len(of[Improved]), len(of[Same]))
	if n := len(of[Moved]); n > 0 {
		fmt.Fprintf(b, ", %d changed but neither better nor worse", n)
	}
	if n := len(of[Unjudged]); n > 0 {
		fmt.Fprintf(b, ", %d not tested (only one round)", n)
	}
	b.WriteByte('\n')
}

func changeTable(changes []Change) table {
	verdict, load, what, metric := column{}, column{title: "load"}, column{title: "system"}, column{title: "metric"}
	shift, p, from, to := column{title: "change"}, column{title: "p"}, column{title: "A"}, column{title: "B"}
	for _, c := range changes {
		s := scaleFor(c.Unit, []float64{c.A.Median, c.A.Max, c.B.Median, c.B.Max})
		verdict.cells = append(verdict.cells, strings.ToUpper(string(c.Verdict)))
		load.cells = append(load.cells, c.Load.String())
		what.cells = append(what.cells, c.label())
		metric.cells = append(metric.cells, s.title(c.Title))
		shift.cells = append(shift.cells, c.shiftText())
		p.cells = append(p.cells, fmt.Sprintf("%.3f", c.P))
		from.cells = append(from.cells, s.rangeText(c.A))
		to.cells = append(to.cells, s.rangeText(c.B))
	}
	return table{[]column{verdict, load, what, metric}, []column{shift, p, from, to}}
}

// label returns the row label: the system and its baseline, if any.
func (c Change) label() string {
	switch {
	case c.Against == "":
		return c.System
	case c.Added:
		return c.System + " - " + c.Against
	default:
		return c.System + " / " + c.Against
	}
}

func (c Change) shiftText() string {
	if c.Shift == nil {
		return "from 0"
	}
	return fmt.Sprintf("%+.1f %%", 100**c.Shift)
}

func judged(changes []Change) (n int) {
	for _, c := range changes {
		if c.Verdict != Unjudged {
			n++
		}
	}
	return n
}
