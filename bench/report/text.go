package report

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/internal/phrase"
)

// manyLoads is the number of loads from which one table replaces the tables per load.
const manyLoads = 4

// WriteText writes a short report for a terminal: the summary, warnings, the main columns
// of each load, the findings, and the conditions of the run.
func (r *Report) WriteText(w io.Writer) error {
	var b strings.Builder
	r.writeSummary(&b)
	wrapAll(&b, "WARNING", r.Warnings())
	r.writeTables(&b)
	for i, f := range r.explainSystems() {
		if i == 0 {
			b.WriteByte('\n')
		}
		wrap(&b, f.Name, f.Text)
	}
	if lines := r.intervals(); len(lines) > 0 {
		b.WriteString("\nmedian ratios\n  " + strings.Join(lines, "\n  ") + "\n")
	}
	if len(r.Findings) > 0 {
		b.WriteString("\nfindings\n")
		for _, f := range r.Findings {
			fmt.Fprintf(&b, "  %s: %s%s\n", displayName(f.Name), quantity(f.Value, f.Unit), f.Interval.suffix())
		}
	}
	wrapAll(&b, "NOTE", slices.Concat(r.Notes, r.remarks()))
	b.WriteByte('\n')
	if len(r.Command) > 0 {
		b.WriteString("$ " + commandLine(r.Command) + "\n")
	}
	for _, f := range r.facts() {
		wrap(&b, f.Name, f.Text)
	}
	if _, err := io.WriteString(w, printable(b.String())); err != nil {
		return fmt.Errorf("report: write as text: %w", err)
	}
	return nil
}

// A fact is a labelled line of text.
type fact struct{ Name, Text string }

// facts describes the build, the machine and the load.
func (r *Report) facts() []fact {
	facts := []fact{{"measured", r.Started.UTC().Format(time.DateTime) + " UTC"}}
	if r.Started.IsZero() {
		facts[0].Text = "at an unknown time"
	}
	add := func(name, text string) {
		if text != "" {
			facts = append(facts, fact{name, text})
		}
	}
	add("versions", r.Versions.String())
	if r.Against != nil {
		add(Against, r.Against.Versions.String()+", "+r.Against.Path)
	}
	add("machine", r.Machine.String())
	add("durability", r.Durability)
	var settings []string
	for _, s := range r.Settings {
		settings = append(settings, s.text())
	}
	add("load", strings.Join(settings, "; "))
	if c := r.Ceiling; c != nil {
		text := "at most " + quantity(c.RequestsPerSecond, "/s") + " to a trivial server"
		if c.Connections > 0 {
			text += fmt.Sprintf(" over %s", phrase.Plural(c.Connections, "connection", "connections"))
		}
		if c.CPUSecondsPerMillion > 0 {
			text += ", " + quantity(c.CPUSecondsPerMillion, "µs") + " of CPU each"
		}
		add("generator", text)
	}
	return facts
}

// loopWords rewords the setting "loop". The JSON keeps its short values, which a comparison matches.
var loopWords = strings.NewReplacer(
	"loop: closed", "the generator runs a closed loop",
	"loop: open, Poisson", "the generator runs an open loop with Poisson arrivals",
	"loop: open,", "the generator runs an open loop at",
	"/s, Poisson", "/s, with Poisson arrivals",
	"/s, evenly", "/s, evenly spaced",
)

// text describes the setting for a reader.
func (s Setting) text() string {
	if s.Name == "payload" && strings.TrimRight(s.Value, "0123456789") != s.Value {
		s.Value += " bytes"
	}
	return loopWords.Replace(s.Name + ": " + s.Value)
}

func (r *Report) title() string {
	title := cmp.Or(r.Scenario, "unnamed scenario")
	if r.Quick {
		title += " (quick)"
	}
	if r.Incomplete != "" {
		title += " (incomplete)"
	}
	return title
}

// String returns the versions in one line.
func (v Versions) String() string {
	text := "harepost " + cmp.Or(v.Harepost, "of unknown version")
	if v.Commit != "" {
		text += " (" + v.Commit + ")"
	}
	return text + ", " + cmp.Or(v.Go, "unknown Go")
}

// String describes the machine in one line.
func (m Machine) String() string {
	memory := "memory unknown"
	if m.MemoryBytes > 0 {
		memory = quantity(float64(m.MemoryBytes), "B")
	}
	text := fmt.Sprintf("%s, %s, %s, %s, data on %s (%s), load average before %s",
		cmp.Or(m.CPU, "unknown CPU"), phrase.Plural(m.CPUs, "CPU", "CPUs"), memory, cmp.Or(m.Kernel, "unknown kernel"),
		cmp.Or(m.Filesystem, "unknown filesystem"), cmp.Or(m.Disk, "unknown disk"), cmp.Or(m.LoadAverage, "unknown"))
	switch m.LoadPolicy {
	case "":
		return text
	case BatchPolicy:
		return text + ", generator and receiver run as " + BatchPolicy
	default:
		return text + ", generator and receiver run with the normal scheduling policy"
	}
}

// commandLine quotes args for a shell.
func commandLine(args []string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_=+,./:@%"
	quoted := make([]string, len(args))
	for i, arg := range args {
		quoted[i] = arg
		if arg == "" || strings.Trim(arg, plain) != "" {
			quoted[i] = "'" + strings.ReplaceAll(arg, "'", `'\''`) + "'"
		}
	}
	return strings.Join(quoted, " ")
}

func (r *Report) writeTables(b *strings.Builder) {
	loads, of := r.loads(), r.rows()
	var all []row
	for _, load := range loads {
		rows := slices.DeleteFunc(of[load], row.minor)
		all = append(all, rows...)
		if len(loads) < manyLoads {
			fmt.Fprintf(b, "\n%s; %s\n", load, caption(rows))
			r.textTable(rows, false).write(b)
		}
	}
	if len(loads) >= manyLoads {
		fmt.Fprintf(b, "\n%s; medians\n", phrase.Plural(len(loads), "load", "loads"))
		r.textTable(all, true).write(b)
	}
	for _, name := range r.latencyNames() {
		if t := latencyTable(all, name); len(t.columns) > 0 {
			fmt.Fprintf(b, "\nlatency %s; over all rounds\n", cmp.Or(latencyTitles[name], "of "+name))
			t.write(b)
		}
	}
}
